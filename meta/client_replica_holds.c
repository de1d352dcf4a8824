/* See meta/replica_holds.h. */
#include "meta/replica_holds.h"

#include "base/mem.h"
#include "client_core.h"
#include "group_core.h"
#include "group_holds.h"
#include "install_calls.h"
#include "meta/iterators.h"
#include "meta/settings.h"
#include "state_backup.h"

enum { REPORT_AFTER_MS = 3000 };

/* --- reports --- */

struct reports {
    struct {
        uint64_t group;
        struct replica_holds holds;
    } of[META_RANGES_MAX];
    uint32_t count;
};
DEFINE_AUTO(reports, mem_free)

static enum err read_reports(struct io *io, struct meta_client *client, struct reports *reports)
{
    AUTO_VALUE(setting_iterator) rows = {.client = client, .kind = SETTING_REPLICA_HOLDS};
    while (reports->count < META_RANGES_MAX && setting_iterator_next(io, &rows)) {
        struct decoder in = decoder_of(rows.value);
        reports->of[reports->count].group = rows.id;
        reports->of[reports->count].holds.bytes = decode_varint(&in);
        reports->of[reports->count++].holds.host = decode_varint(&in);
    }
    return rows.err;
}

static struct replica_holds find_report(const struct reports *reports, uint64_t group)
{
    for (uint32_t i = 0; i < reports->count; i++) {
        if (reports->of[i].group == group)
            return reports->of[i].holds;
    }
    return (struct replica_holds){0};
}

static enum err put_report(struct io *io, struct meta_client *client, uint64_t group,
                           struct replica_holds holds)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    if (holds.bytes > 0) {
        encode_varint(&value, holds.bytes);
        encode_varint(&value, holds.host);
    }
    uint64_t former_ns = client_limit_wait(io, client, META_ROOT_GROUP);
    enum err err =
        meta_setting_put(io, client, SETTING_REPLICA_HOLDS, group, NULL, bytes_slice(&value));
    (void)io_set_deadline(io, former_ns);
    return err;
}

/* A group that a recovery or restore has replaced cannot withdraw its report. */
static enum err remove_obsolete_reports(struct io *io, struct meta_client *client,
                                        const struct reports *reports)
{
    AUTO(range_directory) ranges = NULL;
    TRY(meta_ranges_list(io, client, &ranges));
    for (uint32_t i = 0; i < reports->count; i++) {
        bool is_listed = false;
        for (uint32_t j = 0; j < ranges->count && !is_listed; j++)
            is_listed = ranges->entries[j].range.group == reports->of[i].group;
        if (!is_listed)
            TRY(put_report(io, client, reports->of[i].group, (struct replica_holds){0}));
    }
    return OK;
}

/* --- releasing --- */

static enum err release(struct io *io, struct meta_client *client, uint64_t group, uint64_t through)
{
    struct command command = {.type = COMMAND_HOLDS,
                              .holds = {.action = HOLDS_RELEASE_REPLACED, .through = through}};
    struct result result;
    uint64_t former_ns = client_limit_wait(io, client, group);
    enum err err = client_propose_to(io, client, group, &command, &result);
    (void)io_set_deadline(io, former_ns);
    return err;
}

static bool can_release(const struct group_holds *found)
{
    const struct replica_holds_row *holds = &found->replaced.holds;
    uint64_t oldest = found->replaced.oldest_index;
    uint64_t awaited = holds->removal_index != 0 ? holds->removal_index : oldest;
    return (oldest != 0 && oldest <= holds->released_through) ||
           (awaited != 0 && awaited <= found->replicated_through);
}

static enum err serve_group(struct io *io, struct meta_client *client,
                            const struct group_holds *found, struct replica_holds reported,
                            bool *has_more)
{
    struct replica_holds holds = {0};
    if (can_release(found)) {
        TRY(release(io, client, found->group, found->replicated_through));
        *has_more |= found->replaced.holds.count > HOLDS_RELEASED_PER_ENTRY;
    } else if (found->replaced.oldest_index != 0 &&
               io_wall_ms(io) - found->replaced.oldest_ms >= REPORT_AFTER_MS) {
        holds = (struct replica_holds){found->replaced.holds.bytes, found->lagging_host};
    }
    if (holds.bytes == reported.bytes && holds.host == reported.host)
        return OK;
    return put_report(io, client, found->group, holds);
}

enum err meta_replica_holds_step(struct io *io, struct meta_client *client,
                                 struct replica_holds *out_holds, bool *out_has_more)
{
    AUTO(reports) reports = mem_new(struct reports);
    TRY(read_reports(io, client, reports));
    *out_has_more = false;
    enum err err = OK;
    for (uint32_t i = 0; err != ERR_NOT_FOUND && !io_canceled(io); i++) {
        struct group_holds found;
        err = group_holds_find(io, client->root, i, &found);
        if (err == OK) /* a failure concerns only this group, and the next step tries again */
            (void)serve_group(io, client, &found, find_report(reports, found.group), out_has_more);
    }
    if (reports->count > 0 && group_leads(client->root))
        (void)remove_obsolete_reports(io, client, reports); /* likewise */
    *out_holds = (struct replica_holds){0};
    for (uint32_t i = 0; i < reports->count; i++) {
        out_holds->bytes += reports->of[i].holds.bytes;
        if (out_holds->host == 0)
            out_holds->host = reports->of[i].holds.host;
    }
    return OK;
}

enum err meta_replica_holds_give_up(struct io *io, struct meta_client *client)
{
    AUTO(range_directory) ranges = NULL;
    TRY(client_ranges(io, client, &ranges));
    enum err failure = OK;
    for (uint32_t i = 0; i < ranges->count; i++) {
        enum err err = release(io, client, ranges->entries[i].range.group, UINT64_MAX);
        failure = err != OK ? err : failure;
    }
    return failure;
}
