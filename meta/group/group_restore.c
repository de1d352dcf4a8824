/* A replica from a backup (meta_restore in meta/backup.h).
 *
 * The replica is built beside its final place and gets the entries of a forced recovery
 * (group_survey.h). One rename then makes it exist, so a crash leaves either no replica or all of
 * it. */
#include "meta/backup.h"

#include "backup_rows.h"
#include "base/mem.h"
#include "group_core.h"
#include "group_survey.h"
#include "meta/settings.h"
#include "server_core.h"
#include "server_group.h"

#include <assert.h>
#include <inttypes.h>

enum { GROUP_ID = 1, FLUSH_BYTES = 16 << 20 };

struct restore {
    struct server_seed seed;
    const struct meta_restore_options *options;
    struct meta_restored record;
    /* Arguments and result of a job on the lane. */
    struct kv *kv;
    struct slice rows;
    enum err err;
};

/* --- which rows of the snapshot are kept --- */

static bool is_setting(struct slice key, enum setting_kind kind)
{
    struct row_key prefix = row_key_1(TABLE_SETTING, kind);
    return slice_starts_with(key, row_key_slice(&prefix));
}

/* Leases belong to hosts of the old incarnation, which are fenced. Blocks on the free list are
 * found as orphans once the loss is accepted. */
static bool is_dropped(const struct restore *restore, struct slice key)
{
    return key.data[0] == TABLE_LEASE || key.data[0] == TABLE_FREE ||
           is_setting(key, SETTING_BACKUP_STATUS) || is_setting(key, SETTING_NEWER_CATALOG) ||
           (restore->options->catalog != NULL && catalog_has_key(key));
}

/* A row of the repair list names slots of one volume. It is void once the block has been re-encoded
 * into another. The catalog is in the store already. */
static enum err is_repair_current(struct lane *lane, struct kv *kv, struct slice key,
                                  bool *out_current)
{
    uint64_t block[2];
    TRY(row_key_read_numbers(key, TABLE_REPAIR, 2, block));
    struct row_key volume_key = row_key_1(TABLE_VOLUME, block[0]);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct volume_row row;
    *out_current = false;
    enum err err = kv_get(lane, kv, row_key_slice(&volume_key), &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(volume_row_decode(bytes_slice(&value), &row));
    struct volume_range range = volume_range(&row.volume);
    *out_current =
        row.volume.state != VOLUME_RETIRED && range.from <= block[1] && block[1] < range.to;
    return OK;
}

/* Completing the backup released the blocks that were held at the time of its snapshot. */
static enum err put_holds(const struct restore *restore, struct kv_batch *batch, struct slice key,
                          struct slice value)
{
    struct meta_holds holds;
    AUTO_VALUE(bytes) encoded = {.max = ROW_VALUE_BYTES_MAX};
    TRY(holds_row_decode(value, &holds));
    holds.released_through = restore->seed.index;
    holds_row_encode(&encoded, &holds);
    kv_batch_put(batch, key, bytes_slice(&encoded));
    return OK;
}

static enum err put_snapshot_row(struct lane *lane, struct restore *restore, struct kv_batch *batch,
                                 struct slice key, struct slice value)
{
    bool keeps = !is_dropped(restore, key);
    if (key.data[0] == TABLE_HOLDS)
        return put_holds(restore, batch, key, value);
    if (restore->options->catalog == NULL)
        TRY(catalog_hash_volume(&restore->record.map_hash, key, value));
    else if (key.data[0] == TABLE_REPAIR)
        TRY(is_repair_current(lane, restore->kv, key, &keeps));
    if (keeps)
        kv_batch_put(batch, key, value);
    return OK;
}

/* --- filling the store --- */

static enum err write_rows(struct lane *lane, struct restore *restore, bool of_snapshot)
{
    AUTO(kv_batch) batch = kv_batch_new(restore->kv);
    size_t total = restore->rows.bytes;
    while (restore->rows.bytes > 0 && total - restore->rows.bytes < META_ROWS_BYTES_MAX) {
        struct slice key;
        struct slice value;
        TRY(meta_rows_next(&restore->rows, &key, &value));
        if (of_snapshot)
            TRY(put_snapshot_row(lane, restore, batch, key, value));
        else
            kv_batch_put(batch, key, value);
    }
    TRY(kv_write(lane, restore->kv, batch));
    return kv_unflushed_bytes(restore->kv) >= FLUSH_BYTES ? kv_flush(lane, restore->kv) : OK;
}

static void write_filtered(struct lane *lane, void *argument)
{
    struct restore *restore = argument;
    restore->err = write_rows(lane, restore, true);
}

static void write_unfiltered(struct lane *lane, void *argument)
{
    struct restore *restore = argument;
    restore->err = write_rows(lane, restore, false);
}

static void flush(struct lane *lane, void *argument)
{
    struct restore *restore = argument;
    restore->err = kv_flush(lane, restore->kv);
}

static enum err write_all(struct io *io, struct restore *restore, struct lane *lane, lane_fn *write,
                          struct slice rows)
{
    for (restore->rows = rows; restore->rows.bytes > 0;) {
        TRY(lane_run(io, lane, write, restore));
        TRY(restore->err);
    }
    return OK;
}

static void append_record(const struct restore *restore, struct bytes *rows)
{
    AUTO_VALUE(bytes) record = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_2(TABLE_SETTING, SETTING_RESTORED, 0);
    restored_encode(&record, &restore->record);
    bytes_row_encode(&value, bytes_slice(&record));
    rows_append(rows, row_key_slice(&key), bytes_slice(&value));
    if (!restore->options->lacks_catalog)
        return;
    static const uint8_t no_position[] = {0, 0};
    key = row_key_2(TABLE_SETTING, SETTING_NEWER_CATALOG, META_CATALOG_MISSING_ID);
    bytes_clear(&value);
    bytes_row_encode(&value, slice_of(no_position, sizeof no_position));
    rows_append(rows, row_key_slice(&key), bytes_slice(&value));
}

static enum err fill(struct io *io, struct server_seed *seed, struct meta_server *server)
{
    struct restore *restore = CONTAINER_OF(seed, struct restore, seed);
    const struct meta_restore_options *options = restore->options;
    struct lane *lane = server->apply_lane;
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    restore->kv = server->kv;
    if (options->catalog != NULL)
        TRY(write_all(io, restore, lane, write_unfiltered, bytes_slice(&options->catalog->rows)));
    for (bool ended = false; !ended; bytes_clear(&rows)) {
        TRY(options->next(io, options->context, &rows, &ended));
        TRY(write_all(io, restore, lane, write_filtered, bytes_slice(&rows)));
    }
    append_record(restore, &rows);
    TRY(write_all(io, restore, lane, write_unfiltered, bytes_slice(&rows)));
    TRY(lane_run(io, lane, flush, restore));
    return restore->err;
}

/* --- the replica --- */

static enum err create_replica(struct io *io, const struct meta_restore_options *options,
                               uint64_t recovery_id, const char *directory, uint64_t id)
{
    const struct meta_snapshot_info *snapshot = &options->snapshot;
    const struct meta_catalog *catalog = options->catalog;
    struct restore restore = {
        .seed = {.index = snapshot->position.index,
                 .term = snapshot->position.term,
                 .state_hash = snapshot->state_hash,
                 .membership = {.voters = {id}, .voter_count = 1},
                 .fill = fill},
        .options = options,
        .record = {.recovery_id = recovery_id,
                   .backup_ms = options->backup_ms,
                   .map_position = catalog != NULL ? catalog->position : snapshot->position,
                   .map_hash = catalog != NULL ? catalog->map_hash : 0},
    };
    AUTO(metrics) metrics = metrics_new();
    struct meta_server_options with = {.directory = directory,
                                       .create = true,
                                       .replica_id = id,
                                       .group_id = GROUP_ID,
                                       .kv = options->kv,
                                       .log_segment_bytes = options->log_segment_bytes,
                                       .metrics = metrics};
    memcpy(with.cluster_id, snapshot->cluster_id, sizeof with.cluster_id);
    struct server_seams seams = {.seed = &restore.seed};
    struct meta_server *server = NULL;
    struct meta_group *group = mem_new(struct meta_group);
    group_init(io, group, metrics);
    enum err err = server_start_in(io, &with, &seams, group, &server);
    if (err == OK) {
        group_end_calls(io, group);
        group_detach(group, server);
        server_stop_replica(io, server);
    }
    group_deinit(group);
    mem_free(group);
    return err;
}

static enum err build(struct io *io, const struct meta_restore_options *options,
                      const struct group_survey *survey, const char *directory, uint64_t id)
{
    AUTO_VALUE(group_survey) made = {0};
    TRY(create_replica(io, options, survey->incarnation.lineage[0].id, directory, id));
    TRY(group_survey_load(io, &directory, 1, &made));
    if (!made.replicas[0].whole)
        return FAIL(ERR_IO, "cannot read back the new replica directory=%s", directory);
    assert(!survey->complete); /* which turns the recovery hold on */
    return group_recovery_append(io, survey, &made.replicas[0], options->log_segment_bytes);
}

static enum err install(struct io *io, const struct meta_restore_options *options,
                        const struct survey_replica *place, const char *built, uint64_t id)
{
    struct file_info info;
    if (io_stat(io, place->directory, &info) == OK) /* the remains of a replica */
        TRY(group_put_aside(io, place));
    AUTO_STRING from = mem_format("%s/state/%016" PRIx64, built, id);
    AUTO_STRING to = mem_format("%s/state/%016" PRIx64, place->directory, id);
    if (options->copy_store != NULL)
        TRY(options->copy_store(io, options->context, from, to));
    return io_rename(io, built, place->directory);
}

/* Also removes what an interrupted restore has left. */
static enum err choose_drive(struct io *io, struct group_survey *survey)
{
    uint64_t most_bytes = 0;
    survey->best = 0;
    for (uint32_t i = 0; i < survey->count; i++) {
        const char *directory = survey->replicas[i].directory;
        AUTO_STRING built = mem_format("%s.restoring", directory);
        AUTO_STRING drive = mem_copy(directory, (size_t)(strrchr(directory, '/') - directory));
        struct space_info space;
        TRY(io_remove_tree(io, built));
        if (io_space(io, drive, &space) == OK && space.free_bytes > most_bytes) {
            most_bytes = space.free_bytes;
            survey->best = i;
        }
    }
    return OK;
}

static enum err restore_replica(struct io *io, const struct meta_restore_options *options,
                                struct group_survey *survey)
{
    const struct meta_snapshot_info *snapshot = &options->snapshot;
    TRY(choose_drive(io, survey));
    struct survey_replica *place = &survey->replicas[survey->best];
    memcpy(place->log.found.cluster_id, snapshot->cluster_id, sizeof snapshot->cluster_id);
    /* The new incarnation must lie above every term that is known to have been used (I35). */
    uint64_t catalog_term = options->catalog != NULL ? options->catalog->position.term : 0;
    place->log.found.last_term =
        catalog_term > options->term_max ? catalog_term : options->term_max;
    TRY(group_recovery_begin(io, survey, snapshot->position.term, snapshot->position.index));
    AUTO_STRING built = mem_format("%s.restoring", place->directory);
    uint64_t id = 0;
    io_random(io, &id, sizeof id);
    id |= 1; /* never 0 */
    enum err err = build(io, options, survey, built, id);
    if (err == OK)
        return install(io, options, place, built, id);
    (void)io_remove_tree(io, built); /* or the next attempt removes it */
    return err;
}

/* The drives hold the result of this very restore, and no server has run on it. */
static bool is_restored(const struct group_survey *survey, struct meta_position snapshot)
{
    const struct meta_fork *fork = &survey->incarnation.lineage[0];
    return survey->found == 1 && survey->best < survey->count && survey->incarnation.number > 0 &&
           fork->last_term == snapshot.term && fork->last_index == snapshot.index &&
           survey->replicas[survey->best].log.found.last_term == fork->term;
}

enum err meta_restore(struct io *io, const struct meta_restore_options *options,
                      uint64_t *out_incarnation)
{
    const struct meta_snapshot_info *snapshot = &options->snapshot;
    assert(options->count > 0);
    assert(options->catalog == NULL ||
           meta_position_before(snapshot->position, options->catalog->position));
    AUTO_VALUE(group_survey) survey = {0};
    TRY(group_survey_load(io, options->directories, options->count, &survey));
    survey.incarnation = snapshot->incarnation;
    TRY(group_survey_load_incarnation(io, &survey, snapshot->cluster_id));
    bool exists = is_restored(&survey, snapshot->position);
    if (survey.found > 0 && !exists)
        return FAIL(ERR_EXISTS, "the drives have replicas count=%" PRIu32, survey.found);
    if (options->dry_run) {
        *out_incarnation = survey.incarnation.number + !exists;
        return OK;
    }
    if (!exists)
        TRY(restore_replica(io, options, &survey));
    TRY(io_sync_parent(io, survey.replicas[survey.best].directory));
    for (uint32_t i = 0; i < survey.count; i++)
        survey.replicas[i].found = true; /* every directory is on a drive, and gets the file */
    TRY(group_recovery_end(io, &survey));
    *out_incarnation = survey.incarnation.number;
    return OK;
}
