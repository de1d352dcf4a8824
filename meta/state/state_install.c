/* Installing scopes in a key range; see state_install.h. */
#include "state_install.h"

#include "apply.h"
#include "backup_rows.h"
#include "state_backup.h"
#include "state_bucket.h"
#include "state_events.h"
#include "state_recovery.h"
#include "state_split.h"
#include "state_usage.h"

static bool is_root(const struct change *change)
{
    return change->bounds->range.group == META_ROOT_GROUP;
}

/* --- a bucket --- */

/* A later entry would take a malformed row for damage, and stop the replica. */
static enum err check_config(enum bucket_config_kind kind, struct slice value)
{
    struct lock_default lock;
    struct event_rules rules;
    if (value.bytes == 0)
        return OK;
    if (kind == BUCKET_CONFIG_VERSIONING)
        return bucket_check_versioning(value);
    if ((kind == BUCKET_CONFIG_OBJECT_LOCK && lock_default_decode(value, &lock) != OK) ||
        (kind == BUCKET_CONFIG_NOTIFICATION && event_rules_decode(value, &rules) != OK))
        return FAIL(ERR_INVALID, "malformed bucket configuration kind=%d", kind);
    return OK;
}

/* Versioning and object lock are never taken away, and object lock keeps versioning enabled. Only a
 * root that lost entries in a recovery asks for that, and a write would then destroy versions. */
static bool is_irreversible(struct change *change, uint64_t bucket_id, enum bucket_config_kind kind,
                            struct slice value)
{
    struct row_key lock = row_key_bucket_config(bucket_id, BUCKET_CONFIG_OBJECT_LOCK);
    if (kind == BUCKET_CONFIG_VERSIONING)
        return value.bytes == 0 ||
               (value.data[0] != VERSIONING_ENABLED && change_has(change, &lock) == OK);
    return kind == BUCKET_CONFIG_OBJECT_LOCK && value.bytes == 0;
}

static enum err install_bucket_rows(struct change *change, const struct bucket_install *install)
{
    uint64_t id = install->bucket_id;
    if (!install->is_open)
        return bucket_close(change, id);
    if (bucket_check_open(change, id) != OK)
        bucket_open(change, id);
    for (unsigned i = 0; i < INSTALLED_CONFIG_COUNT; i++) {
        enum bucket_config_kind kind = installed_configs[i];
        TRY(check_config(kind, install->configs[i]));
        if (!is_irreversible(change, id, kind, install->configs[i]))
            TRY(bucket_config_write(change, id, kind, install->configs[i]));
    }
    return usage_install(change, install);
}

static enum err freeze(struct change *change, uint64_t bucket_id)
{
    bool is_empty = false;
    TRY(bucket_is_empty(change, bucket_id, &is_empty));
    if (is_empty)
        return usage_set_frozen(change, bucket_id, true);
    change->keep = true; /* the version is installed all the same */
    return FAIL(ERR_NOT_EMPTY, "bucket has objects");
}

/* Here and for the cluster, the result is the version that the group has afterwards, as a stamp.
 * With `freezes`, ERR_NOT_EMPTY, or ERR_STALE if the group has a later version. */
static enum err apply_install_bucket(struct change *change, const struct bucket_install *install,
                                     struct result *result)
{
    uint64_t id = install->bucket_id;
    if (id == CLUSTER_SCOPE || key_range_is_whole(&change->bounds->range) ||
        (install->freezes && !install->is_deleting))
        return FAIL(ERR_INVALID, "invalid install of a bucket");
    result_stamp(result, install->version, change->wall_ms);
    if (!key_range_meets_scope(&change->bounds->range, id))
        return OK; /* the cleanup may have passed its rows */
    struct scope_row row;
    TRY(scope_read(change, id, &row));
    if (install->version > row.version && !is_root(change)) {
        TRY(install_bucket_rows(change, install));
        row = (struct scope_row){.version = install->version};
        scope_write(change, id, &row);
    }
    result_stamp(result, row.version, change->wall_ms);
    if (!install->freezes)
        return OK;
    if (install->version != row.version)
        return FAIL(ERR_STALE, "the bucket has changed");
    return freeze(change, id);
}

/* --- the cluster --- */

static enum err install_setting(struct change *change, enum setting_kind kind, struct slice value)
{
    return apply_setting_put(change,
                             &(struct command_setting){.kind = (uint8_t)kind, .value = value});
}

/* Only the flag is copied: the indexes and the counters are the group's own. */
static enum err install_holds(struct change *change, bool are_on)
{
    struct row_key key = row_key_table(TABLE_HOLDS);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct meta_holds holds = {.enabled = false};
    enum err err = CHANGE_READ(change, &key, holds_row, &value, &holds);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (holds.enabled == are_on)
        return OK;
    struct command_holds command = {.action = are_on ? HOLDS_ENABLE : HOLDS_DISABLE};
    struct result unused;
    return apply_holds(change, &command, &unused);
}

static enum err check_recovery(struct slice value)
{
    if (value.bytes == 0)
        return OK;
    struct meta_recovery recovery;
    struct codec codec = codec_reader(value);
    recovery_walk(&codec, &recovery);
    return codec_finish(&codec, "recovery record") == OK ? OK : ERR_INVALID;
}

/* ERR_WOULD_BLOCK: a bounded step was made; propose it again. */
static enum err apply_install_cluster(struct change *change, const struct cluster_install *install,
                                      struct result *result)
{
    struct scope_row row;
    TRY(scope_read(change, CLUSTER_SCOPE, &row));
    if (is_root(change) || install->version <= row.version) {
        result_stamp(result, row.version, change->wall_ms);
        return OK;
    }
    TRY(check_recovery(install->recovery));
    enum err err = events_install_targets(change, install->targets, install->target_count);
    change->keep = err == ERR_WOULD_BLOCK;
    TRY(err);
    TRY(install_holds(change, install->holds));
    TRY(install_setting(change, SETTING_FEATURE_LEVEL, install->feature_level));
    TRY(install_setting(change, SETTING_RECOVERY, install->recovery));
    scope_write(change, CLUSTER_SCOPE, &(struct scope_row){.version = install->version});
    result_stamp(result, install->version, change->wall_ms);
    return OK;
}

DEFINE_APPLY(INSTALL_BUCKET, apply_install_bucket(change, &command->bucket_install, result))
DEFINE_APPLY(INSTALL_CLUSTER, apply_install_cluster(change, &command->cluster_install, result))
