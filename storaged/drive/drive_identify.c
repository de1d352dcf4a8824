/* See drive_identify.h. */
#include "drive_identify.h"

#include "base/mem.h"
#include "base/text_list.h"
#include "segment.h"
#include <assert.h>

enum { NAMES_BYTES_MAX = 64 << 20, SEGMENTS_TRIED_MAX = 8 };

static enum err read_header(struct io *io, const char *folder, const char *name,
                            struct segment_header *out_header)
{
    AUTO_STRING path = mem_format("%s/%s", folder, name);
    AUTO(buf) buf = buf_new(SEGMENT_HEADER_BYTES);
    AUTO(file) file = NULL;
    size_t bytes = 0;
    TRY(io_open(io, path, 0, &file));
    TRY(io_read(io, file, buf, 0, SEGMENT_HEADER_BYTES, 0, &bytes));
    assert(bytes <= SEGMENT_HEADER_BYTES);
    return segment_header_decode(slice_of(buf->data, bytes), out_header);
}

enum err drive_identify(struct io *io, const char *directory, struct superblock *out_identity)
{
    AUTO_STRING segments = mem_format("%s/segments", directory);
    AUTO_STRING index = mem_format("%s/index", directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    unsigned tries = 0;
    TRY(io_list_directory(io, segments, &names));
    TEXT_LIST_EACH (name, &names) {
        struct segment_header header;
        if (tries++ == SEGMENTS_TRIED_MAX)
            break;
        if (read_header(io, segments, name, &header) != OK)
            continue;
        memset(out_identity, 0, sizeof *out_identity);
        out_identity->drive = header.identity.drive;
        static_assert(sizeof out_identity->node.cluster_id == sizeof header.identity.cluster_id);
        memcpy(out_identity->node.cluster_id, header.identity.cluster_id,
               sizeof header.identity.cluster_id);
        return OK;
    }
    TRY(io_stat(io, index, &(struct file_info){0}));
    return FAIL(ERR_CORRUPT, "no segment identifies the drive directory=%s", directory);
}
