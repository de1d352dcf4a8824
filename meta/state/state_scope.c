/* The root's side of scopes: versions, pending marks and decisions; see state_install.h. */
#include "state_install.h"

#include "apply.h"
#include "bucket_changes.h"
#include "state_bucket.h"
#include "state_events.h"
#include "state_recovery.h"
#include "state_site.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"

#include <assert.h>

enum err scope_read(struct change *change, uint64_t scope, struct scope_row *out_row)
{
    struct row_key key = row_key_1(TABLE_SCOPE, scope);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    *out_row = (struct scope_row){0};
    enum err err = CHANGE_READ(change, &key, scope_row, &value, out_row);
    return err == ERR_NOT_FOUND ? OK : err;
}

void scope_write(struct change *change, uint64_t scope, const struct scope_row *row)
{
    struct row_key key = row_key_1(TABLE_SCOPE, scope);
    CHANGE_WRITE(change, &key, scope_row, row);
}

/* --- marks --- */

/* A root that splits later passes its rows on by itself, so there is nothing to mark before. */
static bool has_split(const struct change *change)
{
    const struct key_range *range = &change->bounds->range;
    return range->group == META_ROOT_GROUP && !key_range_is_whole(range);
}

static enum err require_split(const struct change *change)
{
    return has_split(change) ? OK : FAIL(ERR_INVALID, "the root has not split");
}

/* A new stamp, unless the scope has overtaken an abandoned root of a later epoch. The stamp is then
 * moved to that epoch or the next. Raising the counter itself would repeat that root's ids. */
static uint64_t next_version(struct change *change, uint64_t version)
{
    uint64_t stamp = change_stamp(change);
    if (stamp > version)
        return stamp;
    return stamp + ((((version - stamp) >> EPOCH_STAMP_BITS) + 1) << EPOCH_STAMP_BITS);
}

static enum err mark(struct change *change, uint64_t scope)
{
    struct scope_row row;
    TRY(scope_read(change, scope, &row));
    row.version = next_version(change, row.version);
    scope_write(change, scope, &row);
    struct row_key key = row_key_1(TABLE_PENDING_SCOPE, scope);
    CHANGE_WRITE(change, &key, number_row, change->wall_ms);
    return OK;
}

/* The round has the number of the latest stamp. */
static enum err mark_with_round(struct change *change, uint64_t bucket_id)
{
    TRY(mark(change, bucket_id));
    return usage_begin_round(change, bucket_id, change->applied.stamp);
}

static enum err mark_config(struct change *change, const struct command_config *config)
{
    if (config->kind == BUCKET_CONFIG_NOTIFICATION)
        TRY(mark(change, CLUSTER_SCOPE)); /* for apply_target_remove_swept */
    for (unsigned i = 0; i < INSTALLED_CONFIG_COUNT; i++) {
        if (installed_configs[i] == config->kind)
            return mark(change, config->bucket_id); /* I98 */
    }
    return OK;
}

static bool concerns_cluster(const struct command *command)
{
    enum command_type type = command->type;
    if (type == COMMAND_SETTING_PUT)
        return command->setting.kind == SETTING_FEATURE_LEVEL ||
               command->setting.kind == SETTING_RECOVERY;
    if (type == COMMAND_HOLDS)
        return command->holds.action == HOLDS_ENABLE || command->holds.action == HOLDS_DISABLE;
    return type == COMMAND_TARGET_PUT || type == COMMAND_TARGET_REMOVE_SWEPT;
}

/* Also if the command changed nothing: it may repeat one whose install is incomplete. */
static enum err mark_command(struct change *change, const struct command *command)
{
    enum command_type type = command->type;
    if (type == COMMAND_BUCKET_OPEN || type == COMMAND_DELETION_COMMIT)
        return mark(change, command->bucket.id);
    if (type == COMMAND_DELETION_ABORT)
        return mark(change, command->scope.scope);
    if (type == COMMAND_BUCKET_CONFIG || type == COMMAND_BUCKET_CONFIG_REPLACE)
        return mark_config(change, &command->config);
    if (type == COMMAND_SNAPSHOT) { /* a range needs only to know which ones exist */
        enum snapshot_action action = command->snapshot.action;
        bool marks = action != SNAPSHOT_COMPLETE && action != SNAPSHOT_LOCK;
        return marks ? mark(change, command->snapshot.bucket_id) : OK;
    }
    if (type == COMMAND_QUOTA_PUT)
        return mark_with_round(change, command->quota.bucket_id);
    if (type == COMMAND_QUOTA_ROUND)
        return mark_with_round(change, command->scope.scope);
    return concerns_cluster(command) ? mark(change, CLUSTER_SCOPE) : OK;
}

/* Hosts have copies of the root's buckets too. The leader must have known to revoke them. */
static bool respects_bucket_leases(const struct change *change, enum command_type type)
{
    return change->bounds->range.group != META_ROOT_GROUP || command_changes_live_buckets(type) ||
           type == COMMAND_BUCKET_TAKE || type == COMMAND_BUCKET_OPEN ||
           type == COMMAND_BUCKET_SETTLE || type == COMMAND_BUCKET_CREATE ||
           !(change_has_table(change, TABLE_BUCKET_NAME) ||
             change_has_table(change, TABLE_BUCKET_CONFIG));
}

enum err scopes_commit(struct change *change, const struct command *command, struct result *result)
{
    assert(respects_bucket_leases(change, command->type)); /* I160 */
    if (!has_split(change))
        return OK;
    uint64_t before = change->applied.stamp;
    TRY(mark_command(change, command));
    if (change->applied.stamp != before && result->kind == RESULT_NOTHING)
        result_stamp(result, change->applied.stamp, change->wall_ms);
    return OK;
}

enum err scopes_note_recovered(struct change *change)
{
    return has_split(change) ? mark(change, CLUSTER_SCOPE) : OK;
}

enum err scopes_note_bucket(struct change *change, uint64_t bucket_id)
{
    return has_split(change) ? mark_with_round(change, bucket_id) : OK;
}

/* A range has a version from a root that was recovered independently and then given up. The scope
 * continues after all versions of that epoch (I98). */
static enum err overtake(struct change *change, const struct scope_version *found,
                         struct scope_row row)
{
    uint64_t epoch = found->version >> EPOCH_STAMP_BITS;
    if (epoch >= UINT64_MAX >> EPOCH_STAMP_BITS >> 1)
        return FAIL(ERR_INVALID, "invalid version of a scope");
    row.version = (epoch + 1) << EPOCH_STAMP_BITS;
    assert(row.version > found->version); /* I98 */
    scope_write(change, found->scope, &row);
    return mark(change, found->scope);
}

/* Clear the mark, if the scope still has this version and no undecided deletion. If the version is
 * higher than the scope's, a range has it from another root: mark the scope with one above it. */
static enum err apply_install_done(struct change *change, const struct scope_version *command)
{
    struct scope_row row;
    TRY(require_split(change));
    TRY(scope_read(change, command->scope, &row));
    if (command->version > row.version)
        return overtake(change, command, row);
    struct row_key key = row_key_1(TABLE_PENDING_SCOPE, command->scope);
    if (row.version == command->version && row.deletion == 0)
        change_delete(change, &key);
    return OK;
}

/* Closed buckets are included, since a range may have lost the close. A range may also have gone
 * back to an allowance that was spent, hence the new rounds.
 * Mark the scopes from `first` on. The result's stamp is the next `first`, or 0 at the end. */
static enum err apply_install_all(struct change *change, uint64_t first, struct result *result)
{
    uint64_t next = 0;
    result_stamp(result, 0, change->wall_ms);
    if (!has_split(change))
        return OK;
    struct row_key buckets = row_key_table(TABLE_BUCKET);
    struct change_scan scan;
    change_scan_init(&scan, change, &buckets);
    if (first == CLUSTER_SCOPE) {
        (void)mark(change, CLUSTER_SCOPE); /* fails only if the change is broken */
    } else {
        struct row_key previous = row_key_1(TABLE_BUCKET, first - 1);
        change_scan_after(&scan, &previous);
    }
    for (unsigned count = 0; next == 0 && change_scan_next(&scan); count++) {
        uint64_t id = 0;
        if (change_check(change, row_key_read_numbers(scan.key, TABLE_BUCKET, 1, &id)) != OK)
            break;
        if (count == INSTALL_MARKS_PER_ENTRY)
            next = id;
        else
            (void)mark_with_round(change, id); /* likewise */
    }
    change_scan_deinit(&scan);
    result_stamp(result, next, change->wall_ms);
    return change->broken;
}

/* A round cancels the grants of the one before, so concurrent writers could starve each other. The
 * clock affects only that, never the quota.
 * ERR_NOT_FOUND. ERR_BUSY: another round is in progress. */
static enum err apply_quota_round(struct change *change, uint64_t bucket_id)
{
    TRY(require_split(change));
    TRY(bucket_check_open(change, bucket_id));
    struct row_key key = row_key_1(TABLE_PENDING_SCOPE, bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    uint64_t marked_ms = 0;
    enum err err = CHANGE_READ(change, &key, number_row, &value, &marked_ms);
    if (err == OK && mark_age_ms(marked_ms, change->wall_ms) < QUOTA_ROUND_MS)
        return FAIL(ERR_BUSY, "a quota round is in progress");
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- deleting a bucket --- */

/* A deletion that began before the first split cannot close the bucket any more. ERR_NOT_FOUND: it
 * had done so, and only the name was left. */
static enum err end_unsplit_deletion(struct change *change, const struct command_bucket *command,
                                     const struct bucket_row *row)
{
    struct command_bucket step = {
        .name = command->name, .id = row->bucket.id, .attempt = row->attempt};
    enum err err = bucket_check_open(change, step.id);
    if (err == OK)
        return apply_bucket_settle(change, &step);
    TRY(apply_bucket_forget(change, &step));
    change->keep = true;
    return err;
}

/* The name stays live until the decision, so lookups do not depend on the ranges.
 * Join the undecided attempt, or begin one. The result has its number. ERR_NOT_FOUND. */
static enum err apply_deletion_begin(struct change *change, const struct command_bucket *command,
                                     struct result *result)
{
    struct bucket_row row;
    TRY(require_split(change));
    TRY(bucket_find_deletable(change, command, &row));
    if (row.state == BUCKET_DELETING)
        TRY(end_unsplit_deletion(change, command, &row));
    bool has_snapshots = false;
    TRY(snapshots_keep_bucket(change, row.bucket.id, &has_snapshots));
    if (has_snapshots)
        return FAIL(ERR_NOT_EMPTY, "bucket has snapshots");
    struct scope_row scope;
    TRY(scope_read(change, row.bucket.id, &scope));
    if (scope.deletion == 0) {
        scope.deletion = change_stamp(change);
        scope_write(change, row.bucket.id, &scope);
        TRY(mark(change, row.bucket.id));
    }
    result->kind = RESULT_BUCKET;
    result->bucket = row;
    result->bucket.attempt = scope.deletion;
    return OK;
}

static enum err decide(struct change *change, uint64_t bucket_id, uint64_t attempt)
{
    struct scope_row scope;
    TRY(require_split(change));
    TRY(scope_read(change, bucket_id, &scope));
    if (attempt == 0 || scope.deletion != attempt) /* I99 */
        return FAIL(ERR_STALE, "the attempt to delete the bucket has been decided");
    scope.deletion = 0;
    scope_write(change, bucket_id, &scope);
    return OK;
}

/* The proposer has frozen every range. ERR_STALE: the attempt has been decided. */
static enum err apply_deletion_commit(struct change *change, const struct command_bucket *command)
{
    TRY(decide(change, command->id, command->attempt));
    TRY(bucket_close_or_hide(change, command));
    return apply_bucket_forget(change, command);
}

/* `version` is the attempt. ERR_STALE: it has been decided. */
static enum err apply_deletion_abort(struct change *change, const struct scope_version *command)
{
    TRY(decide(change, command->scope, command->version));
    return usage_set_frozen(change, command->scope, false);
}

/* --- removing a target --- */

/* The proposer found no backlog in any range after it read this version of the cluster's scope.
 * ERR_STALE: a rule or a target has changed since. Otherwise as apply_target_remove. */
static enum err apply_target_remove_swept(struct change *change,
                                          const struct command_target *command)
{
    struct scope_row row;
    TRY(require_split(change));
    TRY(scope_read(change, CLUSTER_SCOPE, &row));
    if (row.version != command->version)
        return FAIL(ERR_STALE, "targets or notification rules have changed");
    return apply_target_remove(change, command);
}

DEFINE_APPLY(TARGET_REMOVE_SWEPT, apply_target_remove_swept(change, &command->target))
DEFINE_APPLY(INSTALL_DONE, apply_install_done(change, &command->scope))
DEFINE_APPLY(INSTALL_ALL, apply_install_all(change, command->scope.scope, result))
DEFINE_APPLY(DELETION_BEGIN, apply_deletion_begin(change, &command->bucket, result))
DEFINE_APPLY(DELETION_COMMIT, apply_deletion_commit(change, &command->bucket))
DEFINE_APPLY(DELETION_ABORT, apply_deletion_abort(change, &command->scope))
DEFINE_APPLY(QUOTA_ROUND, apply_quota_round(change, command->scope.scope))
