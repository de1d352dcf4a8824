/* The steps of a split; see meta/ranges.h. They keep no state: each call reads where the split
 * is. */
#include "calls.h"
#include "install_calls.h"
#include "meta/catalog.h"
#include "query_split.h"

#include <inttypes.h>

static enum err find_entry(struct io *io, struct meta_client *client, uint64_t group,
                           struct range_entry *out_entry)
{
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, client, &directory));
    for (uint32_t i = 0; i < directory->count; i++) {
        if (directory->entries[i].range.group == group) {
            *out_entry = directory->entries[i];
            return OK;
        }
    }
    return FAIL(ERR_NOT_FOUND, "no key range has group=%" PRIu64, group);
}

enum err meta_range_split_begin(struct io *io, struct meta_client *client, uint64_t group,
                                struct key_position at, uint64_t *out_child)
{
    if (at.key.bytes > META_KEY_BYTES_MAX || slice_find(at.key, 0) < at.key.bytes)
        return FAIL(ERR_INVALID, "cannot split at an invalid key");
    struct range_entry entry;
    struct bounds_query query = {0};
    TRY(find_entry(io, client, group, &entry));
    TRY(client_query_at(io, client, group, &bounds_query, &query));
    if (query.bounds.splitting != 0 || query.bounds.is_cleaning)
        return FAIL(ERR_BUSY, "the last split of group=%" PRIu64 " is not complete", group);
    bool is_counted = false; /* apply refuses the split until it is */
    TRY(meta_bucket_usage_count(io, client, &is_counted));
    struct command command = {.type = COMMAND_SPLIT_BEGIN, .split = {.parent = group, .at = at}};
    struct result result;
    TRY(client_propose(io, client, &command, &result));
    *out_child = result.written.stamp;
    return OK;
}

/* Rule 1: the directory changes only after the parent has confirmed the Split. */
static enum err commit(struct io *io, struct meta_client *client, const struct range_entry *entry)
{
    struct command command = {.type = COMMAND_SPLIT,
                              .split = {.parent = entry->range.group,
                                        .child = entry->pending_child,
                                        .at = key_bound_position(&entry->pending_at)}};
    struct result result;
    enum err err = client_propose_to(io, client, entry->range.group, &command, &result);
    if (err == ERR_STALE)
        return FAIL(ERR_BUSY, "group=%" PRIu64 " has split meanwhile", entry->range.group);
    TRY(err);
    if (entry->range.group == META_ROOT_GROUP)
        TRY(meta_catalog_flush(io, client)); /* buckets need it from the first split on (I118) */
    command.type = COMMAND_SPLIT_COMMIT;
    command.split.at = KEY_POSITION_FIRST;
    return client_command(io, client, &command);
}

/* Rule 6. */
static enum err end(struct io *io, struct meta_client *client, const struct bounds *bounds)
{
    struct range_report child;
    uint64_t former_ns = client_limit_wait(io, client, bounds->splitting);
    enum err err = meta_range_report(io, client, bounds->splitting, &child);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    if (err_is_unavailable(err))
        return FAIL(ERR_BUSY, "group=%" PRIu64 " is unavailable", bounds->splitting);
    TRY(err);
    if (!child.have_voters_started)
        return FAIL(ERR_BUSY, "a voter of group=%" PRIu64 " has not started", bounds->splitting);
    struct command command = {.type = COMMAND_SPLIT_END,
                              .split = {.parent = bounds->range.group, .child = bounds->splitting}};
    struct result result;
    return client_propose_to(io, client, bounds->range.group, &command, &result);
}

static enum err clean(struct io *io, struct meta_client *client, uint64_t group)
{
    struct result result;
    enum err err =
        client_propose_to(io, client, group, &(struct command){.type = COMMAND_CLEANUP}, &result);
    return err == ERR_EXISTS ? OK : err;
}

enum err meta_range_advance(struct io *io, struct meta_client *client, uint64_t group,
                            bool *out_done)
{
    struct range_entry entry;
    struct bounds_query query = {0};
    TRY(find_entry(io, client, group, &entry));
    TRY(client_query_at(io, client, group, &bounds_query, &query));
    const struct bounds *bounds = &query.bounds;
    bool is_complete = bounds->splitting == 0 && !bounds->is_cleaning;
    *out_done = is_complete && entry.pending_child == 0;
    if (*out_done)
        return OK;
    if (entry.pending_child != 0 &&
        (is_complete || bounds->range.next_group == entry.pending_child))
        return commit(io, client, &entry);
    /* The cleanup does not depend on the child, so it continues while the end has to wait. */
    if (bounds->splitting == 0 ||
        (bounds->is_cleaning && !client_group_is_ready(client, bounds->splitting)))
        return clean(io, client, group);
    enum err err = end(io, client, bounds);
    return err != OK && bounds->is_cleaning ? clean(io, client, group) : err;
}
