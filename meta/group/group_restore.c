/* Replicas from a backup (meta_restore in meta/backup.h).
 *
 * The root's replica is built beside its final place and gets the entries of a forced recovery
 * (group_survey.h). It then takes that place atomically (meta/replacement.h). The other groups are
 * built before it, under ids that only the new root knows. */
#include "meta/backup.h"

#include "backup_rows.h"
#include "base/mem.h"
#include "group_clone.h"
#include "group_reconcile.h"
#include "group_replace.h"
#include "group_survey.h"
#include "meta/settings.h"
#include "split_rows.h"
#include "state_range_recovery.h"
#include "state_recovery.h"

#include <assert.h>
#include <inttypes.h>

/* One section on its way into a replica. */
struct restore {
    struct group_clone clone;
    const struct meta_restore_options *options;
    const struct meta_section *section;
    uint64_t base_group; /* a group's new id is this plus its rank */
    struct meta_restored record;
};

static struct restore *restore_of(struct group_clone *clone)
{
    return CONTAINER_OF(clone, struct restore, clone);
}

static uint64_t group_of_rank(const struct restore *restore, uint32_t rank)
{
    if (rank == restore->options->census->section_count)
        return 0;
    return rank == 0 ? META_ROOT_GROUP : restore->base_group + rank;
}

static struct key_range renumber(const struct restore *restore, const struct meta_section *section)
{
    struct key_range range = section->range;
    range.group = group_of_rank(restore, section->rank);
    range.next_group = group_of_rank(restore, section->rank + 1);
    return range;
}

static bool renumbers(const struct restore *restore)
{
    return restore->options->census->section_count > 1 && !restore->options->is_root_only;
}

/* --- which rows of the snapshot are kept --- */

static bool is_setting(struct slice key, enum setting_kind kind)
{
    struct row_key prefix = row_key_1(TABLE_SETTING, kind);
    return slice_starts_with(key, row_key_slice(&prefix));
}

/* Leases belong to hosts of the old incarnation, which are fenced. */
static bool is_dropped(const struct restore *restore, struct slice key)
{
    bool is_directory = key.data[0] == TABLE_DIRECTORY || key.data[0] == TABLE_DIRECTORY_HEAD;
    return key.data[0] == TABLE_LEASE || (is_directory && renumbers(restore)) ||
           is_setting(key, SETTING_BACKUP_STATUS) || is_setting(key, SETTING_NEWER_CATALOG) ||
           (restore->options->catalog != NULL && catalog_is_layout(key));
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
    holds.released_through = restore->section->position.index;
    holds_row_encode(&encoded, &holds);
    kv_batch_put(batch, key, bytes_slice(&encoded));
    return OK;
}

static enum err put_root_row(struct lane *lane, struct restore *restore, struct kv_batch *batch,
                             struct slice key, struct slice value)
{
    bool keeps = !is_dropped(restore, key);
    if (restore->options->catalog == NULL)
        TRY(catalog_hash_volume(&restore->record.map_hash, key, value));
    else if (key.data[0] == TABLE_REPAIR)
        TRY(is_repair_current(lane, restore->clone.kv, key, &keeps));
    if (keeps)
        kv_batch_put(batch, key, value);
    return OK;
}

/* Blocks on the free list are found as orphans once the loss is accepted. */
static enum err put_row(struct lane *lane, struct group_clone *clone, struct kv_batch *batch,
                        struct slice key, struct slice value)
{
    struct restore *restore = restore_of(clone);
    if (key.data[0] == TABLE_FREE)
        return OK;
    if (key.data[0] == TABLE_HOLDS)
        return put_holds(restore, batch, key, value);
    if (clone->range.group == META_ROOT_GROUP)
        return put_root_row(lane, restore, batch, key, value);
    kv_batch_put(batch, key, value);
    return OK;
}

/* Keys and buckets are merged once the servers run (meta/catalog.h). */
static enum err put_layout_row(struct lane *lane, struct group_clone *clone, struct kv_batch *batch,
                               struct slice key, struct slice value)
{
    (void)lane, (void)clone;
    if (catalog_is_layout(key))
        kv_batch_put(batch, key, value);
    return OK;
}

/* --- filling the store --- */

/* The root's own directory can differ from the sections, which were taken at other times. */
static enum err write_directory(struct io *io, struct restore *restore, struct bytes *rows)
{
    const struct meta_census *census = restore->options->census;
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    for (uint32_t i = 0; i < census->section_count; i++) {
        struct range_entry entry = {.range = renumber(restore, &census->sections[i])};
        struct row_key key = row_key_1(TABLE_DIRECTORY, entry.range.group);
        bytes_clear(&value);
        range_entry_encode(&value, &entry);
        rows_append(rows, row_key_slice(&key), bytes_slice(&value));
        TRY(group_clone_write(io, &restore->clone, bytes_slice(rows), NULL));
        bytes_clear(rows);
    }
    struct directory_row head = {.version = restore->base_group >> EPOCH_ID_BITS
                                                                       << EPOCH_STAMP_BITS,
                                 .last_group = restore->base_group + census->section_count,
                                 .count = census->section_count};
    struct row_key key = row_key_table(TABLE_DIRECTORY_HEAD);
    bytes_clear(&value);
    directory_row_encode(&value, &head);
    rows_append(rows, row_key_slice(&key), bytes_slice(&value));
    return OK;
}

static void append_setting(struct bytes *rows, enum setting_kind kind, uint64_t id,
                           struct slice content)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_2(TABLE_SETTING, kind, id);
    bytes_row_encode(&value, content);
    rows_append(rows, row_key_slice(&key), bytes_slice(&value));
}

static void append_record(const struct restore *restore, struct bytes *rows)
{
    static const uint8_t no_position[] = {0, 0};
    AUTO_VALUE(bytes) record = {.max = META_SETTING_BYTES_MAX};
    restored_encode(&record, &restore->record);
    append_setting(rows, SETTING_RESTORED, 0, bytes_slice(&record));
    if (restore->options->lacks_catalog)
        append_setting(rows, SETTING_NEWER_CATALOG, META_CATALOG_MISSING_ID,
                       slice_of(no_position, sizeof no_position));
}

static enum err fill_section(struct io *io, struct group_clone *clone)
{
    const struct restore *restore = restore_of(clone);
    return group_clone_write_section(io, clone, restore->section, restore->options->next,
                                     restore->options->context,
                                     clone->tail == NULL ? put_row : NULL);
}

static enum err fill_root(struct io *io, struct group_clone *clone)
{
    struct restore *restore = restore_of(clone);
    const struct meta_catalog *catalog = restore->options->catalog;
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    if (clone->tail != NULL) /* the entries must find the rows that they were applied to */
        return fill_section(io, clone);
    if (catalog != NULL)
        TRY(group_clone_write(io, clone, bytes_slice(&catalog->rows), put_layout_row));
    TRY(fill_section(io, clone));
    if (renumbers(restore))
        TRY(write_directory(io, restore, &rows));
    /* All ranges return to the backup, so the root must not adopt the groups that survive. */
    if (!restore->options->is_root_only)
        append_setting(&rows, SETTING_ADOPTION, ADOPTION_FORBIDDEN, slice_of_text("1"));
    append_record(restore, &rows);
    return group_clone_write(io, clone, bytes_slice(&rows), NULL);
}

/* --- the replicas --- */

static uint64_t base_group_of(const struct group_survey *survey)
{
    return survey->incarnation.lineage[0].term >> META_EPOCH_TERM_BITS << EPOCH_ID_BITS;
}

static enum err build(struct io *io, const struct meta_restore_options *options,
                      const struct group_survey *survey, const struct meta_section *section,
                      const char *directory, uint64_t id)
{
    const struct meta_catalog *catalog = options->catalog;
    struct restore restore = {
        .clone = {.position = section->position,
                  .state_hash = section->state_hash,
                  .upgrades = options->upgrades,
                  .tail = options->tail,
                  .keeps_bounds = options->tail != NULL,
                  .fill = section->rank == 0 ? fill_root : fill_section},
        .options = options,
        .section = section,
        .base_group = base_group_of(survey),
        .record = {.recovery_id = survey->incarnation.lineage[0].id,
                   .backup_ms = options->backup_ms,
                   .map_position = catalog != NULL ? catalog->position : section->position,
                   .map_hash = catalog != NULL ? catalog->map_hash : 0},
    };
    restore.clone.range = renumbers(&restore) ? renumber(&restore, section) : section->range;
    struct meta_server_options with = {.directory = directory,
                                       .replica_id = id,
                                       .kv = options->kv,
                                       .log_segment_bytes = options->log_segment_bytes};
    memcpy(with.cluster_id, options->snapshot.cluster_id, sizeof with.cluster_id);
    return group_clone_create(io, &restore.clone, &with, &survey->incarnation);
}

/* Returns the index of the drive with the most free space. */
static uint32_t choose_drive(struct io *io, const struct group_survey *survey)
{
    uint64_t most_bytes = 0;
    uint32_t best = 0;
    for (uint32_t i = 0; i < survey->count; i++) {
        const char *directory = survey->replicas[i].directory;
        AUTO_STRING drive = mem_copy(directory, (size_t)(strrchr(directory, '/') - directory));
        struct space_info space;
        if (io_space(io, drive, &space) == OK && space.free_bytes > most_bytes) {
            most_bytes = space.free_bytes;
            best = i;
        }
    }
    return best;
}

static enum err build_ranges(struct io *io, const struct meta_restore_options *options,
                             const struct group_survey *survey, char **directories)
{
    for (uint32_t i = 0; i + 1 < options->census->section_count; i++) {
        const struct meta_section *section = &options->census->sections[i];
        TRY(group_clone_make_place(io, survey->replicas[choose_drive(io, survey)].directory,
                                   base_group_of(survey) + section->rank, &directories[i]));
        TRY(build(io, options, survey, section, directories[i], group_new_replica_id(io)));
    }
    return OK;
}

static enum err skip_ranges(struct io *io, const struct meta_restore_options *options)
{
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    for (uint32_t i = 0; i + 1 < options->census->section_count; i++) {
        for (uint64_t j = 0; j < options->census->sections[i].batch_count; j++) {
            bool ended = false;
            bytes_clear(&rows);
            TRY(options->next(io, options->context, &rows, &ended));
            if (ended)
                return FAIL(ERR_CORRUPT, "the backup is shorter than when it was verified");
        }
    }
    return OK;
}

/* What a crash leaves of the ranges belongs to no root, and the next start sets it aside. */
static enum err build_all(struct io *io, const struct meta_restore_options *options,
                          const struct group_survey *survey, const char *root, uint64_t root_id)
{
    uint32_t last = options->census->section_count - 1;
    char **directories = (char **)mem_alloc_array(last + 1, sizeof(char *));
    enum err err = options->is_root_only ? skip_ranges(io, options)
                                         : build_ranges(io, options, survey, directories);
    if (err == OK)
        err = build(io, options, survey, &options->census->sections[last], root, root_id);
    for (uint32_t i = 0; directories[i] != NULL; i++) {
        if (err != OK)
            group_clone_remove_place(io, directories[i]);
        mem_free(directories[i]);
    }
    mem_free((void *)directories);
    return err;
}

static enum err remove_remains(struct io *io, const struct group_survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        AUTO_STRING built = group_replacement_path(survey->replicas[i].directory);
        TRY(io_remove_tree(io, built));
    }
    return OK;
}

/* The new incarnation must lie above every term that is known to have been used (I35). */
static uint64_t highest_term(const struct meta_restore_options *options)
{
    uint64_t term = options->term_max;
    if (options->catalog != NULL && options->catalog->position.term > term)
        term = options->catalog->position.term;
    for (uint32_t i = 0; i < options->census->section_count; i++) {
        if (options->census->sections[i].position.term > term)
            term = options->census->sections[i].position.term;
    }
    return term;
}

static struct meta_position last_kept(const struct meta_restore_options *options)
{
    return options->tail != NULL ? options->tail->last : options->snapshot.position;
}

static enum err restore_replica(struct io *io, const struct meta_restore_options *options,
                                struct group_survey *survey)
{
    const struct meta_snapshot_info *snapshot = &options->snapshot;
    TRY(remove_remains(io, survey));
    survey->best = choose_drive(io, survey);
    struct survey_replica *place = &survey->replicas[survey->best];
    memcpy(place->log.found.cluster_id, snapshot->cluster_id, sizeof snapshot->cluster_id);
    place->log.found.last_term = highest_term(options);
    TRY(group_recovery_begin(io, survey, last_kept(options).term, last_kept(options).index));
    AUTO_STRING built = group_replacement_path(place->directory);
    uint64_t id = group_new_replica_id(io);
    enum err err = build_all(io, options, survey, built, id);
    if (err == OK)
        return group_replace(io, options->kv, place->directory, group_aside_word(place));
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
    assert(options->tail == NULL || options->is_root_only);
    assert(options->catalog == NULL ||
           meta_position_before(snapshot->position, options->catalog->position));
    AUTO_VALUE(group_survey) survey = {0};
    for (uint32_t i = 0; i < options->count; i++)
        TRY(meta_replacement_finish(io, options->kv, options->directories[i]));
    TRY(group_survey_load(io, options->directories, options->count, &survey));
    survey.incarnation = snapshot->incarnation;
    TRY(group_survey_load_incarnation(io, &survey, snapshot->cluster_id));
    bool exists = is_restored(&survey, last_kept(options));
    if (survey.found > 0 && !exists && !options->replaces_replicas)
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
