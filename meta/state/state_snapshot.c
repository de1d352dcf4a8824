/* The root's list of a bucket's snapshots, and its copy in each range; see state_snapshot.h. */
#include "state_snapshot.h"

#include "state_added_keys.h"
#include "state_bucket.h"
#include "state_cut.h"
#include "state_install.h"
#include "state_split.h"

/* --- what a range knows --- */

enum err snapshots_read(struct change *change, uint64_t bucket_id, struct bytes *value,
                        struct snapshots_row *out_row)
{
    *out_row = (struct snapshots_row){0};
    if (!change_may_have(change, BUCKET_CONFIG_SNAPSHOTS))
        return OK;
    struct row_key key = row_key_1(TABLE_SNAPSHOTS, bucket_id);
    enum err err = CHANGE_READ(change, &key, snapshots_row, value, out_row);
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err snapshots_write(struct change *change, uint64_t bucket_id,
                                const struct snapshots_row *row)
{
    struct row_key key = row_key_1(TABLE_SNAPSHOTS, bucket_id);
    change_note_kind(change, BUCKET_CONFIG_SNAPSHOTS);
    CHANGE_WRITE(change, &key, snapshots_row, row);
    return change->broken;
}

enum err generation_read(struct change *change, uint64_t bucket_id, uint64_t *out_generation)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct snapshots_row row;
    TRY(snapshots_read(change, bucket_id, &value, &row));
    *out_generation = row.generation;
    return OK;
}

enum err generation_raise(struct change *change, uint64_t bucket_id, uint64_t generation)
{
    if (generation == 0 || bucket_check_open(change, bucket_id) != OK)
        return change->broken;
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct snapshots_row row;
    TRY(snapshots_read(change, bucket_id, &value, &row));
    if (generation <= row.generation)
        return OK;
    row.generation = generation;
    added_keys_begin(change, bucket_id, generation);
    return snapshots_write(change, bucket_id, &row);
}

enum err change_continue_rename(struct change *change, uint64_t bucket_id,
                                struct rename_commit_point commit)
{
    change->continues_rename = true;
    change->rename_commit = commit;
    cut_observe(change, commit.site_generation);
    return generation_raise(change, bucket_id, commit.generation);
}

/* --- installing a list --- */

/* Every range had a complete snapshot, and a range forgets only deleted ones. So one that is new
 * here, and complete or older than the range's list, means that a recovery has turned back the
 * range or the root (I253). */
static struct known_snapshot learn(const struct snapshots_row *old,
                                   const struct bucket_snapshot *listed)
{
    uint32_t at = known_snapshot_seek(old, listed->generation);
    if (at < known_snapshot_count(old) &&
        known_snapshot_at(old, at).generation == listed->generation)
        return known_snapshot_at(old, at);
    return (struct known_snapshot){.generation = listed->generation,
                                   .is_damaged =
                                       listed->is_complete || listed->generation <= old->issued};
}

/* Also keeps those that a recovered root may get back from a catalog (I256). */
static void merge_known(const struct snapshots_row *old, const struct snapshot_list *list,
                        struct bytes *known)
{
    uint32_t room = RANGE_SNAPSHOTS_MAX - list->count;
    for (uint32_t i = 0, at = 0; i <= list->count; i++) {
        uint64_t next = i < list->count ? list->of[i].generation : UINT64_MAX;
        for (; at < known_snapshot_count(old) && known_snapshot_at(old, at).generation <= next;
             at++) {
            struct known_snapshot own = known_snapshot_at(old, at);
            if (own.generation < next && room > 0 && snapshot_list_may_lack(list, own.generation)) {
                known_snapshot_append(known, own);
                room--;
            }
        }
        if (i < list->count)
            known_snapshot_append(known, learn(old, &list->of[i]));
    }
}

/* A row that died at or after a later snapshot is in that one too, so it need not be examined. */
static enum err sweep_removed(struct change *change, uint64_t bucket_id,
                              const struct snapshots_row *old, const struct snapshots_row *row)
{
    for (uint32_t i = 0; i < known_snapshot_count(old); i++) {
        uint64_t generation = known_snapshot_at(old, i).generation;
        uint32_t next = known_snapshot_seek(row, generation);
        uint64_t end =
            next < known_snapshot_count(row) ? known_snapshot_at(row, next).generation : UINT64_MAX;
        if (end != generation)
            TRY(sweep_schedule(change, bucket_id, generation, end));
    }
    /* These were preserved for a generation whose snapshot may have been withdrawn since. */
    return old->generation > old->issued
               ? sweep_schedule(change, bucket_id, old->issued + 1, UINT64_MAX)
               : OK;
}

static enum err install_list(struct change *change, uint64_t bucket_id,
                             const struct snapshot_list *list)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO_VALUE(bytes) known = {.max = RANGE_SNAPSHOTS_MAX * sizeof(uint64_t)};
    struct snapshots_row old;
    TRY(snapshots_read(change, bucket_id, &value, &old));
    merge_known(&old, list, &known);
    uint64_t newest = list->count > 0 ? list->of[list->count - 1].generation : 0;
    struct snapshots_row row = {.generation = newest > old.generation ? newest : old.generation,
                                .issued = list->issued > old.issued ? list->issued : old.issued,
                                .known = bytes_slice(&known)};
    TRY(snapshots_write(change, bucket_id, &row));
    if (row.generation > old.generation)
        added_keys_begin(change, bucket_id, row.generation);
    TRY(added_keys_prune(change, bucket_id, &row));
    return sweep_removed(change, bucket_id, &old, &row);
}

/* Requests read this small configuration instead of the list. Once a snapshot is complete, every
 * range has its generation, and writes need not carry it. */
static enum err publish_generation(struct change *change, uint64_t bucket_id,
                                   const struct snapshot_list *list)
{
    AUTO_VALUE(bytes) value = {.max = sizeof(uint64_t)};
    if (list->count > 0 && !list->of[list->count - 1].is_complete)
        encode_u64(&value, list->of[list->count - 1].generation);
    return bucket_config_write(change, bucket_id, BUCKET_CONFIG_GENERATION, bytes_slice(&value));
}

enum err snapshots_install(struct change *change, uint64_t bucket_id, struct slice value)
{
    AUTO(snapshot_list) list = NULL;
    if (snapshot_list_decode(value, &list) != OK)
        return FAIL(ERR_INVALID, "malformed list of snapshots");
    if (change->bounds->range.group == META_ROOT_GROUP)
        TRY(publish_generation(change, bucket_id, list));
    return install_list(change, bucket_id, list);
}

enum err snapshots_close(struct change *change, uint64_t bucket_id)
{
    struct row_key key = row_key_1(TABLE_SNAPSHOTS, bucket_id);
    uint64_t first = 0;
    if (change_has(change, &key) != OK && !retained_find_first(change, bucket_id, &first))
        return change->broken;
    change_delete(change, &key);
    TRY(added_keys_prune(change, bucket_id, NULL));
    /* Without its row the sweep could not tell these from rows of unknown generations. */
    return sweep_schedule(change, bucket_id, 0, UINT64_MAX);
}

static enum err mark_row_damaged(struct change *change, uint64_t bucket_id, struct slice value)
{
    AUTO_VALUE(bytes) known = {.max = RANGE_SNAPSHOTS_MAX * sizeof(uint64_t)};
    struct snapshots_row row;
    TRY(snapshots_row_decode(value, &row));
    for (uint32_t i = 0; i < known_snapshot_count(&row); i++)
        known_snapshot_append(&known,
                              (struct known_snapshot){known_snapshot_at(&row, i).generation, true});
    row.known = bytes_slice(&known);
    TRY(snapshots_write(change, bucket_id, &row));
    TRY(added_keys_prune(change, bucket_id, NULL));
    return sweep_schedule(change, bucket_id, 0, UINT64_MAX); /* earlier ones skipped these rows */
}

void snapshots_mark_damaged(struct change *change, uint64_t first_bucket, uint64_t last_bucket)
{
    struct row_key prefix = row_key_table(TABLE_SNAPSHOTS);
    struct change_scan scan;
    uint64_t id = 0;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan) &&
           change_check(change, row_key_read_numbers(scan.key, TABLE_SNAPSHOTS, 1, &id)) == OK) {
        if (id >= first_bucket && id <= last_bucket)
            (void)change_check(change, mark_row_damaged(change, id, scan.value)); /* ends it */
    }
    change_scan_deinit(&scan);
}

/* --- the root's list --- */

enum err snapshot_list_read(struct change *change, uint64_t bucket_id,
                            struct snapshot_list **out_list)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice config;
    TRY(bucket_config_read(change, bucket_id, BUCKET_CONFIG_SNAPSHOTS, &value, &config));
    return change_check(change, snapshot_list_decode(config, out_list));
}

enum err snapshot_list_write(struct change *change, uint64_t bucket_id,
                             const struct snapshot_list *list)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    snapshot_list_encode(&value, list);
    return bucket_config_write(change, bucket_id, BUCKET_CONFIG_SNAPSHOTS, bytes_slice(&value));
}

enum err snapshots_keep_bucket(struct change *change, uint64_t bucket_id, bool *out_keep)
{
    AUTO(snapshot_list) list = NULL;
    TRY(snapshot_list_read(change, bucket_id, &list));
    *out_keep = list->count > 0 && !(snapshot_list_ends_with_bucket(list) &&
                                     change_has_feature(change, FEATURE_REJOIN_SNAPSHOTS));
    return OK;
}

/* ERR_MISMATCH: the bucket has a snapshot of this name, with this alias. */
static enum err check_other_bucket(struct change *change, const struct bucket *bucket,
                                   struct slice name, struct slice alias)
{
    if (!slice_equal_text(alias, snapshot_alias_of(slice_of_text(bucket->name), name).text))
        return OK;
    AUTO(snapshot_list) list = NULL;
    TRY(snapshot_list_read(change, bucket->id, &list));
    return snapshot_list_find(list, name) == NULL
               ? OK
               : FAIL(ERR_MISMATCH, "the alias is taken bucket=%s", bucket->name);
}

static enum err check_shortened(struct change *change, const struct alias_reading *reading,
                                struct slice alias)
{
    struct row_key prefix = row_key_bytes(TABLE_BUCKET_NAME, reading->prefix);
    struct change_scan scan;
    struct bucket_row row;
    enum err err = OK;
    change_scan_init(&scan, change, &prefix);
    while (err == OK && change_scan_next(&scan) &&
           change_check(change, bucket_row_decode(scan.value, &row)) == OK)
        err = check_other_bucket(change, &row.bucket, reading->name, alias);
    change_scan_deinit(&scan);
    return err != OK ? err : change->broken;
}

/* Both parts of an alias can have hyphens. */
static enum err check_alias_is_free(struct change *change, struct slice bucket, struct slice name)
{
    struct snapshot_alias own = snapshot_alias_of(bucket, name);
    struct slice alias = slice_of_text(own.text);
    for (struct alias_reading reading = {0}; alias_next_reading(alias, &reading);) {
        struct bucket_row row;
        if (reading.prefix.bytes > 0)
            TRY(check_shortened(change, &reading, alias));
        else if (bucket_name_read(change, reading.stem, &row) == OK)
            TRY(check_other_bucket(change, &row.bucket, reading.name, alias));
    }
    return change->broken;
}

/* Generations are stamps, so they also rise across a forced recovery. The scope's version is above
 * those of an abandoned root with a later epoch, which a range may have followed (I98). */
static enum err begin(struct change *change, const struct command_snapshot *command,
                      struct snapshot_list *list, struct result *result)
{
    struct bucket_snapshot snapshot = command->snapshot;
    struct slice name = slice_of_text(snapshot.name);
    struct scope_row scope;
    if (!snapshot_name_is_valid(name))
        return FAIL(ERR_INVALID, "invalid name of a snapshot");
    if (snapshot_list_find(list, name) != NULL)
        return FAIL(ERR_EXISTS, "the snapshot exists name=%s", snapshot.name);
    if (list->count == BUCKET_SNAPSHOTS_MAX)
        return FAIL(ERR_LIMIT, "the bucket has too many snapshots");
    TRY(check_alias_is_free(change, command->bucket_name, name));
    TRY(scope_read(change, command->bucket_id, &scope));
    if (scope.deletion != 0) /* its ranges may have been frozen already */
        return FAIL(ERR_BUSY, "the bucket is being deleted");
    uint64_t stamp = change_stamp(change);
    uint64_t used = scope.version > list->issued ? scope.version : list->issued;
    snapshot.generation = list->issued = stamp > used ? stamp : used + 1;
    snapshot.created_ms = change->wall_ms;
    snapshot.is_complete = false;
    list->of[list->count++] = snapshot;
    result_stamp(result, snapshot.generation, snapshot.created_ms);
    return OK;
}

static void remove_at(struct snapshot_list *list, uint32_t index)
{
    list->count--;
    memmove(&list->of[index], &list->of[index + 1], (list->count - index) * sizeof list->of[0]);
}

static enum err change_one(const struct change *change, const struct command_snapshot *command,
                           struct snapshot_list *list)
{
    const struct bucket_snapshot *found = snapshot_list_at(list, command->snapshot.generation);
    if (found == NULL)
        return FAIL(ERR_NOT_FOUND, "no such snapshot");
    uint32_t index = (uint32_t)(found - list->of);
    switch (command->action) {
    case SNAPSHOT_COMPLETE:
        if (generation_precedes_epoch(found->generation, change->applied.stamp))
            return FAIL(ERR_NOT_FOUND, "a recovery has interrupted the snapshot");
        list->of[index].is_complete = true;
        return OK;
    case SNAPSHOT_LOCK:
        if (command->snapshot.locked_until_ms < found->locked_until_ms)
            return FAIL(ERR_LOCKED, "the lock of a snapshot cannot be shortened");
        list->of[index].locked_until_ms = command->snapshot.locked_until_ms;
        return OK;
    case SNAPSHOT_WITHDRAW:
        if (found->is_complete)
            return FAIL(ERR_EXISTS, "the snapshot is complete");
        break;
    case SNAPSHOT_DELETE:
        if (found->is_complete && found->locked_until_ms > change->wall_ms) /* I254 */
            return FAIL(ERR_LOCKED, "the snapshot is locked");
        break;
    case SNAPSHOT_BEGIN:
        assert(false);
    }
    remove_at(list, index);
    return OK;
}

/* A deletion that has begun does not look at the locks again (I254). */
static enum err check_lockable(struct change *change, uint64_t bucket_id)
{
    struct scope_row scope;
    TRY(scope_read(change, bucket_id, &scope));
    return scope.deletion != 0 && change_has_feature(change, FEATURE_REJOIN_SNAPSHOTS)
               ? FAIL(ERR_BUSY, "the bucket is being deleted")
               : OK;
}

/* See meta_snapshot_create and the calls after it. */
static enum err apply_snapshot(struct change *change, const struct command_snapshot *command,
                               struct result *result)
{
    AUTO(snapshot_list) list = NULL;
    TRY(bucket_check_open(change, command->bucket_id));
    if (command->action == SNAPSHOT_LOCK)
        TRY(check_lockable(change, command->bucket_id));
    TRY(snapshot_list_read(change, command->bucket_id, &list));
    TRY(snapshot_list_note_recovery(change, list));
    TRY(command->action == SNAPSHOT_BEGIN ? begin(change, command, list, result)
                                          : change_one(change, command, list));
    return snapshot_list_write(change, command->bucket_id, list);
}

DEFINE_APPLY(SNAPSHOT, apply_snapshot(change, &command->snapshot, result))
