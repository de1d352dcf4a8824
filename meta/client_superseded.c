/* The list of superseded replicas of key ranges; see meta/superseded.h. */
#include "meta/superseded.h"

#include "base/mem.h"
#include "base/text_list.h"
#include "calls.h"
#include "group_survey.h"
#include "replica_path.h"

#include <stdio.h>

enum { NAMES_BYTES_MAX = 1 << 20 };

void superseded_ranges_walk(struct codec *codec, struct superseded_ranges *row)
{
    codec_version(codec, 1);
    codec_u64(codec, &row->host);
    CODEC_NUMBER(codec, row->count, UINT32_MAX);
    codec_text(codec, row->directory, sizeof row->directory);
    codec_text(codec, row->names, sizeof row->names);
}

static enum err list_drive(struct io *io, const char *directory, struct superseded_ranges *row)
{
    AUTO_STRING ranges = replica_path_ranges(directory);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    enum err err = io_list_directory(io, ranges, &names);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    (void)snprintf(row->directory, sizeof row->directory, "%s", ranges); /* it may be cut */
    TEXT_LIST_EACH (name, &names) {
        size_t used = strlen(row->names);
        if (strstr(name, "." ASIDE_SUPERSEDED "-") == NULL)
            continue;
        row->count++;
        if (used + strlen(name) + 1 < sizeof row->names)
            (void)snprintf(row->names + used, sizeof row->names - used, "%s/", name); /* it fits */
    }
    return OK;
}

enum err meta_superseded_report(struct io *io, struct meta_client *client, const char *directory,
                                const struct drive_id *drive, uint64_t host)
{
    struct superseded_ranges row = {.host = host};
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    uint64_t id = load_u64(drive->bytes);
    TRY(list_drive(io, directory, &row));
    struct codec codec = codec_writer(&value);
    if (row.count > 0)
        superseded_ranges_walk(&codec, &row);
    enum err err = meta_setting_find(io, client, SETTING_SUPERSEDED_RANGES, id, &stored);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    if (slice_equal(bytes_slice(&stored), bytes_slice(&value)))
        return OK;
    return meta_setting_put(io, client, SETTING_SUPERSEDED_RANGES, id, NULL, bytes_slice(&value));
}
