/* See meta/bucket_snapshots.h. Listings are in client_list.c. */
#include "meta/bucket_snapshots.h"

#include "install_calls.h"
#include "meta/catalog.h"
#include "meta/recovery_points.h"
#include "query_bucket.h"
#include "query_snapshot.h"

enum { WITHDRAW_WAIT_MS = 5000, NAMESAKES_PAGE = 1000 };

/* --- taking and deleting --- */

static struct command command_for(enum snapshot_action action, uint64_t bucket_id,
                                  uint64_t generation)
{
    return (struct command){
        .type = COMMAND_SNAPSHOT,
        .snapshot = {.action = action, .bucket_id = bucket_id, .snapshot.generation = generation}};
}

/* Only a catalog can tell a recovered root about a snapshot or a lock that it has missed (I256). */
static enum err commit_to_catalogs(struct io *io, struct meta_client *client,
                                   const struct command *command)
{
    TRY(client_command(io, client, command));
    enum err err = meta_catalog_flush(io, client);
    if (err == OK || err == ERR_CANCELED)
        return err;
    return FAIL(ERR_OUTCOME_UNKNOWN, "cannot store the snapshot in the catalogs: %s",
                err_text(err));
}

/* A range that is down learns of it later, and only keeps some rows for longer. */
static enum err remove_snapshot(struct io *io, struct meta_client *client, struct command command)
{
    TRY(client_command(io, client, &command));
    client_install_available(io, client, command.snapshot.bucket_id);
    return OK;
}

enum err meta_snapshot_withdraw(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                uint64_t generation)
{
    enum err err =
        remove_snapshot(io, client, command_for(SNAPSHOT_WITHDRAW, bucket_id, generation));
    return err == ERR_NOT_FOUND || err == ERR_EXISTS ? OK : err;
}

enum err meta_snapshot_delete(struct io *io, struct meta_client *client, uint64_t bucket_id,
                              uint64_t generation)
{
    return remove_snapshot(io, client, command_for(SNAPSHOT_DELETE, bucket_id, generation));
}

enum err meta_snapshot_lock(struct io *io, struct meta_client *client, uint64_t bucket_id,
                            uint64_t generation, uint64_t until_ms)
{
    struct command command = command_for(SNAPSHOT_LOCK, bucket_id, generation);
    command.snapshot.snapshot.locked_until_ms = until_ms;
    return commit_to_catalogs(io, client, &command);
}

static enum err complete(struct io *io, struct meta_client *client, uint64_t bucket_id,
                         uint64_t generation)
{
    struct command command = command_for(SNAPSHOT_COMPLETE, bucket_id, generation);
    enum err err = client_install(io, client, bucket_id);
    TRY(err == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : err); /* it will never be complete */
    err = commit_to_catalogs(io, client, &command);
    return err == ERR_NOT_FOUND ? FAIL(ERR_TIMEOUT, "the snapshot has been withdrawn") : err;
}

/* A retry must not hear that its snapshot exists while that can still be withdrawn. */
static enum err confirm_existing(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                 const char *name)
{
    AUTO(snapshot_list) list = NULL;
    TRY(meta_snapshot_list(io, client, bucket_id, &list));
    const struct bucket_snapshot *found = snapshot_list_find(list, slice_of_text(name));
    if (found == NULL)
        return FAIL(ERR_BUSY, "a snapshot of this name has just been removed");
    if (!found->is_complete)
        TRY(complete(io, client, bucket_id, found->generation));
    return ERR_EXISTS;
}

enum err meta_snapshot_create(struct io *io, struct meta_client *client,
                              const struct bucket *bucket, struct bucket_snapshot *snapshot)
{
    struct command command = command_for(SNAPSHOT_BEGIN, bucket->id, 0);
    struct result result;
    command.snapshot.bucket_name = slice_of_text(bucket->name);
    command.snapshot.snapshot = *snapshot;
    enum err err = client_propose(io, client, &command, &result);
    TRY(err == ERR_EXISTS ? confirm_existing(io, client, bucket->id, snapshot->name) : err);
    snapshot->generation = result.written.stamp;
    snapshot->created_ms = result.written.modified_ms;
    err = complete(io, client, bucket->id, snapshot->generation);
    snapshot->is_complete = err == OK;
    if (err == OK)
        return OK;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + WITHDRAW_WAIT_MS * IO_NS_PER_MS);
    (void)meta_snapshot_withdraw(io, client, bucket->id, snapshot->generation); /* or a task does */
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    return err;
}

enum err meta_snapshot_restore(struct io *io, struct meta_client *client, uint64_t bucket_id,
                               struct slice key, uint64_t generation, uint64_t backup,
                               bool drops_acl)
{
    TRY(client_check_key(key));
    struct command command = {.type = COMMAND_SNAPSHOT_RESTORE,
                              .restore = {bucket_id, key, generation, backup, drops_acl}};
    return client_command(io, client, &command);
}

/* --- reading --- */

enum err meta_snapshot_list(struct io *io, struct meta_client *client, uint64_t bucket_id,
                            struct snapshot_list **out_list)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = meta_bucket_config_find(io, client, bucket_id, BUCKET_CONFIG_SNAPSHOTS, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    return snapshot_list_decode(bytes_slice(&value), out_list);
}

/* The generation in which to read the bucket as of this time. ERR_NOT_FOUND. */
static enum err find_generation(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                uint64_t time_ms, uint64_t *out_generation)
{
    AUTO_VALUE(point_list) points = {0};
    struct point_settings settings;
    struct site_cuts cuts;
    TRY(meta_point_list(io, client, &points));
    TRY(meta_site_cuts_find(io, client, &cuts));
    if (point_list_misses(&points, &cuts, time_ms))
        return ERR_NOT_FOUND;
    const struct recovery_point *point = point_list_at(&points, time_ms);
    *out_generation = point_generation(point != NULL ? point->generation + 1 : time_ms);
    if (point != NULL) {
        struct discarded_bucket discarded;
        TRY(meta_discarded_find(io, client, bucket_id, &discarded));
        return point_has_bucket(point, bucket_id, &discarded) ? OK : ERR_NOT_FOUND;
    }
    TRY(meta_point_settings_find(io, client, &settings));
    bool has_copies = points.count > 0 ? points.of[0].ends_copies : cuts.pair_id == 0;
    return has_copies && settings.oldest_ms != 0 && time_ms >= settings.oldest_ms ? OK
                                                                                  : ERR_NOT_FOUND;
}

/* ERR_NOT_FOUND unless it names a recovery point that this site has. */
static enum err find_point(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice name, struct bucket_snapshot *out_point)
{
    uint64_t time_ms = 0, generation = 0;
    if (!point_name_parse(name, &time_ms))
        return ERR_NOT_FOUND;
    TRY(find_generation(io, client, bucket_id, time_ms, &generation));
    *out_point = (struct bucket_snapshot){
        .generation = generation, .created_ms = time_ms, .is_complete = true};
    memcpy(out_point->name, name.data, name.bytes);
    return OK;
}

/* ERR_NOT_FOUND unless the bucket has a complete snapshot or a point with this name and alias. */
static enum err try_bucket(struct io *io, struct meta_client *client, struct slice bucket_name,
                           struct slice name, struct slice alias, struct bucket *out_bucket,
                           struct bucket_snapshot *out_snapshot)
{
    if (!slice_equal_text(alias, snapshot_alias_of(bucket_name, name).text))
        return ERR_NOT_FOUND;
    struct bucket bucket;
    AUTO(snapshot_list) list = NULL;
    TRY(meta_bucket_find(io, client, bucket_name, &bucket));
    TRY(meta_snapshot_list(io, client, bucket.id, &list));
    const struct bucket_snapshot *snapshot = snapshot_list_find(list, name);
    if (snapshot != NULL && snapshot->is_complete)
        *out_snapshot = *snapshot;
    else
        TRY(find_point(io, client, bucket.id, name, out_snapshot));
    *out_bucket = bucket;
    out_bucket->snapshot = out_snapshot->generation;
    return OK;
}

static enum err try_shortened(struct io *io, struct meta_client *client,
                              const struct alias_reading *reading, struct slice alias,
                              struct bucket *out_bucket, struct bucket_snapshot *out_snapshot)
{
    for (struct bucket last = {.id = 0};;) { /* its name rises */
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(io, client, reading->prefix, slice_of_text(last.name), NAMESAKES_PAGE,
                             &page));
        for (uint32_t i = 0; i < page->count; i++) {
            last = page->buckets[i];
            enum err err = try_bucket(io, client, slice_of_text(last.name), reading->name, alias,
                                      out_bucket, out_snapshot);
            if (err != ERR_NOT_FOUND)
                return err;
        }
        if (!page->truncated)
            return ERR_NOT_FOUND;
    }
}

enum err meta_snapshot_resolve(struct io *io, struct meta_client *client, struct slice alias,
                               struct bucket *out_bucket, struct bucket_snapshot *out_snapshot)
{
    enum err err = ERR_NOT_FOUND;
    for (struct alias_reading reading = {0};
         err == ERR_NOT_FOUND && alias_next_reading(alias, &reading);)
        err = reading.prefix.bytes > 0
                  ? try_shortened(io, client, &reading, alias, out_bucket, out_snapshot)
                  : try_bucket(io, client, reading.stem, reading.name, alias, out_bucket,
                               out_snapshot);
    return err;
}

enum err meta_snapshot_buckets(struct io *io, struct meta_client *client, struct slice after,
                               uint32_t max, struct bucket_page **out_page)
{
    assert(max > 0 && max <= BUCKET_LIST_MAX);
    struct bucket_list_query query = {.after = after, .max = max};
    TRY(client_query(io, client, &snapshot_buckets_query, &query));
    *out_page = query.page;
    return OK;
}

/* --- space --- */

void snapshot_usage_free(struct snapshot_usage *usage)
{
    mem_free(usage);
}

struct usage_sweep {
    uint64_t bucket_id;
    const struct snapshot_list *list;
    struct snapshot_usage *usage;
};

static void add_quota(struct bucket_quota *sum, const struct bucket_quota *part)
{
    sum->objects += part->objects;
    sum->bytes += part->bytes;
}

static enum err add_range(struct io *io, struct meta_client *client, const struct key_range *range,
                          void *context)
{
    struct usage_sweep *sweep = context;
    struct snapshot_usage_query query = {.bucket_id = sweep->bucket_id};
    const struct range_snapshots *report = &query.report;
    TRY(client_query_in(io, client, range, &snapshot_usage_query, &query));
    sweep->usage->is_sweeping |= report->is_sweeping;
    add_quota(&sweep->usage->total, &report->total);
    for (uint32_t i = 0, at = 0; i < sweep->list->count; i++) {
        const struct bucket_snapshot *listed = &sweep->list->of[i];
        while (at < report->count && report->of[at].known.generation < listed->generation)
            at++;
        bool is_known = at < report->count && report->of[at].known.generation == listed->generation;
        if (is_known)
            add_quota(&sweep->usage->of[i].held, &report->of[at].held);
        sweep->usage->of[i].is_damaged |=
            is_known ? report->of[at].known.is_damaged : listed->is_complete;
    }
    snapshot_usage_query.release(&query);
    return OK;
}

static void skip_range(const struct key_range *range, void *context)
{
    (void)range;
    ((struct usage_sweep *)context)->usage->has_skipped = true;
}

enum err meta_snapshot_usage(struct io *io, struct meta_client *client, uint64_t bucket_id,
                             const struct snapshot_list *list, struct snapshot_usage **out_usage)
{
    AUTO(snapshot_usage) usage = mem_alloc(sizeof *usage + list->count * sizeof usage->of[0]);
    struct usage_sweep sweep = {.bucket_id = bucket_id, .list = list, .usage = usage};
    TRY(client_sweep_available(io, client, scope_start(bucket_id), scope_end(bucket_id), add_range,
                               skip_range, &sweep));
    *out_usage = TAKE(usage);
    return OK;
}
