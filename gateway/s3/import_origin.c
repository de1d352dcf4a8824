/* See s3/import_origin.h. */
#include "s3/import_origin.h"

#include "base/hash.h"
#include "base/mem.h"

#include <ctype.h>
#include <inttypes.h>

enum { UUID_CHARS = 36 };

char *import_origin_version_part(const char *id, uint64_t modified_ms, const char *etag)
{
    AUTO_STRING identity = mem_format("%s %" PRIu64 " %s", id, modified_ms, etag);
    return mem_format("-%" PRIx64 "-%08" PRIx32, modified_ms / 1000,
                      (uint32_t)hash64_of(slice_of_text(identity)));
}

bool import_origin_is_own(struct slice origin, uint64_t modified_ms)
{
    AUTO_STRING time = mem_format("-%" PRIx64 "-", modified_ms / 1000);
    return slice_starts_with(slice_skip(origin, IMPORT_ORIGIN_SERVICE_CHARS), slice_of_text(time));
}

bool import_id_is_minios(struct slice id)
{
    if (id.bytes != UUID_CHARS)
        return false;
    for (size_t i = 0; i < id.bytes; i++) {
        bool is_hyphen = i == 8 || i == 13 || i == 18 || i == 23;
        if (is_hyphen ? id.data[i] != '-' : !isxdigit(id.data[i]))
            return false;
    }
    return true;
}

bool import_origin_has_id(struct slice origin, uint64_t modified_ms, struct slice id)
{
    AUTO_STRING text = slice_to_text(id);
    AUTO_STRING part = import_origin_version_part(text, modified_ms, "");
    struct slice stored = slice_skip(origin, slice_find(origin, IMPORT_ORIGIN_ID[0]) + 1);
    return slice_starts_with(slice_skip(origin, IMPORT_ORIGIN_SERVICE_CHARS),
                             slice_of_text(part)) &&
           (stored.bytes == 0 || slice_starts_with(stored, id));
}
