/* Recording the former values of meta/access_history.h; see state_site.h. */
#include "state_site.h"

#include "apply.h"
#include "base/codec.h"
#include "meta/access_history.h"
#include "meta/settings.h"

/* Empty if there is no such row. The result points into `row`. */
static struct slice read_bytes(struct change *change, struct row_key key, struct bytes *row)
{
    struct slice value = {0};
    row->max = ROW_VALUE_BYTES_MAX;
    return CHANGE_READ(change, &key, bytes_row, row, &value) == OK ? value : slice_of(NULL, 0);
}

static uint64_t read_horizon(struct change *change)
{
    AUTO_VALUE(bytes) row = {0};
    struct access_horizon horizon = {.generation = HORIZON_NONE};
    struct codec codec = codec_reader(
        read_bytes(change, row_key_2(TABLE_SETTING, SETTING_SITE, SITE_ROW_HORIZON), &row));
    if (row.bytes > 0)
        codec_access_horizon(&codec, &horizon);
    return horizon.generation;
}

/* Only the name of a bucket is the same at both sites, and no index leads to it from the id. */
static enum err find_bucket_name(struct change *change, uint64_t id, struct access_history *history)
{
    struct row_key prefix = row_key_table(TABLE_BUCKET_NAME);
    AUTO_VALUE(change_scan) scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan)) {
        struct bucket_row row;
        TRY(change_check(change, bucket_row_decode(scan.value, &row)));
        if (row.bucket.id != id)
            continue;
        struct slice name = slice_skip(scan.key, prefix.bytes);
        assert(name.bytes < sizeof history->name);
        memcpy(history->name, name.data, name.bytes);
        break;
    }
    return change->broken;
}

/* Held values stay so: an edit that withdraws one right must not confirm the others. */
static void append(struct change *change, struct access_history *history,
                   struct former_value former)
{
    struct history_name name = access_history_name(history->kind, slice_of_text(history->name));
    struct row_key key = row_key_access(ACCESS_HISTORY, slice_of_text(name.text));
    struct slice stored = read_bytes(change, key, &history->stored);
    if (stored.bytes > 0 && change_check(change, access_history_decode(stored, history)) != OK)
        return;
    history->of[history->count++] = former;
    history->changed_ms = change->wall_ms;
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    access_history_encode(history, &value);
    CHANGE_WRITE(change, &key, bytes_row, bytes_slice(&value));
}

enum err history_note_command(struct change *change, const struct command *command, bool is_paired)
{
    uint64_t horizon = read_horizon(change), generation = change->applied.cuts.generation;
    if (!is_paired && horizon == HORIZON_NONE)
        return change->broken;
    /* The root has no generation before the first cut, and an old one during a promotion. */
    uint64_t least = horizon < HORIZON_HELD ? horizon : HORIZON_PAIRING;
    generation = generation > least ? generation : least;
    struct former_value former = {.replaced = {generation, change->index}, .until = generation};
    AUTO_VALUE(access_history) history = {.kind = ACCESS_OF_BUCKET};
    AUTO_VALUE(bytes) row = {0};
    struct slice wanted;
    if (command->type == COMMAND_ACCESS_PUT || command->type == COMMAND_ACCESS_REPLACE) {
        const struct command_access *access = &command->access;
        history.kind = access->kind;
        memcpy(history.name, access->name.data, access->name.bytes);
        former.value = read_bytes(change, row_key_access(access->kind, access->name), &row);
        wanted = access->value;
    } else {
        const struct command_config *config = &command->config;
        TRY(find_bucket_name(change, config->bucket_id, &history));
        former.setting = config->kind;
        former.value =
            read_bytes(change, row_key_bucket_config(config->bucket_id, config->kind), &row);
        wanted = config->value;
    }
    if (history.kind == ACCESS_KEY) {
        former.value = former_key_encode(former.value);
        wanted = former_key_encode(wanted);
    }
    if (history.name[0] != '\0' && !slice_equal(former.value, wanted))
        append(change, &history, former);
    return change->broken;
}
