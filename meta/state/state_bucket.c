/* Buckets: the name in the cluster role, the permission to put objects in the object role.
 *
 *     create:  CREATE (live)
 *              CREATE (creating) -> OPEN -> SETTLE (live)            if the root has split
 *              TAKE (creating) -> OPEN -> CONFIG ... -> SETTLE       below feature level 12
 *     delete:  MARK (deleting, attempt n) -> CLOSE (attempt n) -> FORGET
 *                                            not empty         -> SETTLE (attempt n: live again)
 *
 * Any step may be repeated, and anyone may go on from where another stopped. Two deleters may
 * interleave: MARK counts attempts, only the last one may bring the bucket back to life, and a
 * CLOSE that found objects refuses the CLOSE of earlier attempts. So a closed bucket never stays
 * live. What was set for the bucket goes with CLOSE.
 *
 * A root that has split deletes buckets by another protocol: state_install.h. */
#include "state_bucket.h"

#include "apply.h"
#include "state_events.h"
#include "state_install.h"
#include "state_replication.h"
#include "state_site.h"
#include "state_snapshot.h"
#include "state_split.h"
#include "state_usage.h"

#include <assert.h>

enum err bucket_name_read(struct change *change, struct slice name, struct bucket_row *out_row)
{
    struct row_key key = row_key_bytes(TABLE_BUCKET_NAME, name);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, bucket_row, &value, out_row);
}

static void name_write(struct change *change, struct slice name, const struct bucket_row *row)
{
    struct row_key key = row_key_bytes(TABLE_BUCKET_NAME, name);
    CHANGE_WRITE(change, &key, bucket_row, row);
}

static void text_set(char *text, struct slice value)
{
    if (value.bytes > 0)
        memcpy(text, value.data, value.bytes);
    text[value.bytes] = '\0';
}

static enum err apply_bucket_take(struct change *change, const struct command_bucket *command,
                                  struct result *result)
{
    if (command->name.bytes == 0)
        return FAIL(ERR_INVALID, "bucket without a name");
    result->kind = RESULT_BUCKET;
    enum err err = bucket_name_read(change, command->name, &result->bucket);
    if (err == OK)
        return FAIL(ERR_EXISTS, "bucket name is taken");
    if (err != ERR_NOT_FOUND)
        return err;
    struct bucket_row row = {
        .state = BUCKET_CREATING,
        .bucket = {.id = ++change->applied.bucket_id,
                   .created_ms = change->wall_ms,
                   .group = command->group},
    };
    text_set(row.bucket.name, command->name);
    text_set(row.bucket.owner, command->owner);
    text_set(row.bucket.region, command->region);
    name_write(change, command->name, &row);
    result->bucket = row;
    return OK;
}

/* No effect when others went on meanwhile. */
enum err apply_bucket_settle(struct change *change, const struct command_bucket *command)
{
    struct bucket_row row;
    enum err err = bucket_name_read(change, command->name, &row);
    if (err == ERR_NOT_FOUND || (err == OK && row.bucket.id != command->id))
        return OK;
    TRY(err);
    bool mine = row.state == BUCKET_CREATING ||
                (row.state == BUCKET_DELETING && row.attempt == command->attempt);
    if (!mine)
        return OK;
    row.state = BUCKET_LIVE;
    name_write(change, command->name, &row);
    return OK;
}

enum err bucket_find_deletable(struct change *change, const struct command_bucket *command,
                               struct bucket_row *out_row)
{
    TRY(bucket_name_read(change, command->name, out_row));
    if (out_row->state == BUCKET_CREATING)
        return FAIL(ERR_NOT_FOUND, "bucket is being created");
    if (command->wanted_id != 0 && command->wanted_id != out_row->bucket.id &&
        change_has_feature(change, FEATURE_ACCOUNTS))
        return FAIL(ERR_NOT_FOUND, "another bucket has the name");
    bool resumes = command->id != 0 && change_has_feature(change, FEATURE_INITIAL_SETTINGS);
    if (resumes && (out_row->bucket.id != command->id || out_row->state != BUCKET_DELETING))
        return FAIL(ERR_STALE, "the deletion has ended");
    return OK;
}

static enum err apply_bucket_mark(struct change *change, const struct command_bucket *command,
                                  struct result *result)
{
    struct bucket_row row;
    TRY(bucket_find_deletable(change, command, &row));
    row.state = BUCKET_DELETING;
    row.attempt++;
    name_write(change, command->name, &row);
    result->kind = RESULT_BUCKET;
    result->bucket = row;
    return OK;
}

/* Whoever asks has seen the object role close the bucket, and that is for ever. */
enum err apply_bucket_forget(struct change *change, const struct command_bucket *command)
{
    struct bucket_row row;
    enum err err = bucket_name_read(change, command->name, &row);
    if (err == ERR_NOT_FOUND || (err == OK && row.bucket.id != command->id))
        return OK;
    TRY(err);
    struct row_key key = row_key_bytes(TABLE_BUCKET_NAME, command->name);
    change_delete(change, &key);
    return OK;
}

/* See meta_bucket_rename. A deletion finds its bucket by name, so none may be under way. */
static enum err apply_bucket_rename(struct change *change, const struct command_bucket *command)
{
    struct bucket_row row, other;
    struct scope_row scope;
    struct slice name = command->new_name;
    if (name.bytes == 0 || slice_find(name, 0) < name.bytes)
        return FAIL(ERR_INVALID, "invalid name of a bucket");
    TRY(bucket_name_read(change, command->name, &row));
    TRY(scope_read(change, command->id, &scope));
    if (row.bucket.id != command->id)
        return FAIL(ERR_NOT_FOUND, "another bucket has the name");
    if (row.state != BUCKET_LIVE || scope.deletion != 0)
        return FAIL(ERR_BUSY, "the bucket is being created or deleted");
    if (bucket_name_read(change, name, &other) == OK)
        return FAIL(ERR_EXISTS, "bucket name is taken");
    text_set(row.bucket.name, name);
    name_write(change, name, &row);
    return apply_bucket_forget(change, command);
}

/* --- object role --- */

static uint64_t *open_slot(struct change *change, uint64_t bucket_id)
{
    return &change->open_buckets->ids[bucket_id % OPEN_BUCKETS_MAX];
}

static enum err open_read(struct change *change, uint64_t bucket_id,
                          struct bucket_open_row *out_row)
{
    struct row_key key = row_key_1(TABLE_BUCKET, bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, bucket_open_row, &value, out_row);
}

static void open_write(struct change *change, uint64_t bucket_id, const struct bucket_open_row *row)
{
    struct row_key key = row_key_1(TABLE_BUCKET, bucket_id);
    *open_slot(change, bucket_id) = 0;
    CHANGE_WRITE(change, &key, bucket_open_row, row);
}

static enum err versioning_read(struct change *change, uint64_t bucket_id,
                                enum bucket_versioning *out)
{
    struct row_key key = row_key_bucket_config(bucket_id, BUCKET_CONFIG_VERSIONING);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice config;
    *out = VERSIONING_NEVER;
    enum err err = CHANGE_READ(change, &key, bytes_row, &value, &config);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    if (config.bytes != 1 || config.data[0] == 0 || config.data[0] > VERSIONING_SUSPENDED)
        return change_check(change, FAIL(ERR_CORRUPT, "invalid bucket versioning state"));
    *out = (enum bucket_versioning)config.data[0];
    return OK;
}

/* ERR_NOT_FOUND: the bucket has no object lock. */
static enum err lock_read(struct change *change, uint64_t bucket_id, struct lock_default *out)
{
    struct row_key key = row_key_bucket_config(bucket_id, BUCKET_CONFIG_OBJECT_LOCK);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice config;
    TRY(CHANGE_READ(change, &key, bytes_row, &value, &config));
    return change_check(change, lock_default_decode(config, out));
}

enum err bucket_check_open(struct change *change, uint64_t bucket_id)
{
    struct bucket_open_row row;
    uint64_t *slot = open_slot(change, bucket_id);
    if (bucket_id != 0 && *slot == bucket_id)
        return OK;
    TRY(open_read(change, bucket_id, &row));
    if (!row.open)
        return FAIL(ERR_NOT_FOUND, "bucket is closed");
    if (change->count > 0)
        return OK; /* perhaps this entry's word, and not yet the store's */
    struct open_buckets *known = change->open_buckets;
    unsigned at = bucket_id % OPEN_BUCKETS_MAX;
    TRY(versioning_read(change, bucket_id, &known->versioning[at]));
    known->locks[at] = (struct lock_default){.mode = LOCK_NONE};
    enum err err = lock_read(change, bucket_id, &known->locks[at]);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *slot = bucket_id;
    return OK;
}

enum err bucket_versioning(struct change *change, uint64_t bucket_id, enum bucket_versioning *out)
{
    if (bucket_id == 0 || *open_slot(change, bucket_id) != bucket_id)
        return versioning_read(change, bucket_id, out);
    *out = change->open_buckets->versioning[bucket_id % OPEN_BUCKETS_MAX];
    return OK;
}

enum err bucket_lock_default(struct change *change, uint64_t bucket_id, struct lock_default *out)
{
    *out = (struct lock_default){.mode = LOCK_NONE};
    if (bucket_id == 0 || *open_slot(change, bucket_id) != bucket_id) {
        enum err err = lock_read(change, bucket_id, out);
        return err == ERR_NOT_FOUND ? OK : err;
    }
    *out = change->open_buckets->locks[bucket_id % OPEN_BUCKETS_MAX];
    return OK;
}

/* Object lock stays for ever, and needs versions. */
static enum err check_lock(struct change *change, const struct command_config *command)
{
    struct lock_default lock;
    if (command->kind == BUCKET_CONFIG_OBJECT_LOCK) {
        enum bucket_versioning versioning = VERSIONING_NEVER;
        TRY(versioning_read(change, command->bucket_id, &versioning));
        if (versioning != VERSIONING_ENABLED || command->value.bytes == 0 ||
            lock_default_decode(command->value, &lock) != OK)
            return FAIL(ERR_INVALID, "invalid object lock configuration");
        return OK;
    }
    if (command->kind != BUCKET_CONFIG_VERSIONING || command->value.data[0] == VERSIONING_ENABLED)
        return OK;
    enum err err = lock_read(change, command->bucket_id, &lock);
    if (err == OK)
        return FAIL(ERR_LOCKED, "versioning cannot be suspended with object lock");
    return err == ERR_NOT_FOUND ? OK : err;
}

void bucket_open(struct change *change, uint64_t bucket_id)
{
    open_write(change, bucket_id, &(struct bucket_open_row){.open = true});
}

enum err apply_bucket_open(struct change *change, const struct command_bucket *command)
{
    struct bucket_open_row row;
    enum err err = open_read(change, command->id, &row);
    if (err == OK && !row.open)
        return FAIL(ERR_NOT_FOUND, "bucket is already closed");
    if (err != ERR_NOT_FOUND)
        return err;
    bucket_open(change, command->id);
    return usage_bucket_opened(change, command->id);
}

/* Foreign rows lie before or after all others, so the first row from the start decides. */
static bool owns_row(struct change *change, enum row_table table, uint64_t bucket_id)
{
    struct key_position start = key_bound_position(&change->bounds->range.start);
    struct row_key prefix = row_key_1(table, bucket_id);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    if (start.bucket_id == bucket_id) {
        struct row_key before = row_key_name_prefix(table, bucket_id, start.key);
        change_scan_after(&scan, &before);
    }
    struct slice key;
    uint64_t stamp = 0;
    uint64_t *suffix = table == TABLE_CURRENT ? NULL : &stamp;
    bool owns = change_scan_next(&scan) &&
                change_check(change, row_key_read_name(scan.key, table, &key, suffix)) == OK &&
                change_owns(change, bucket_id, key);
    change_scan_deinit(&scan);
    return owns;
}

enum err bucket_is_empty(struct change *change, uint64_t bucket_id, bool *out_empty)
{
    bool has_snapshots = false;
    TRY(snapshots_keep_bucket(change, bucket_id, &has_snapshots));
    *out_empty = !has_snapshots && !owns_row(change, TABLE_CURRENT, bucket_id) &&
                 !owns_row(change, TABLE_HISTORY, bucket_id);
    return change->broken;
}

static void config_delete_all(struct change *change, uint64_t bucket_id)
{
    for (int kind = 1; kind <= BUCKET_CONFIG_KIND_MAX; kind++) {
        struct row_key key = row_key_bucket_config(bucket_id, (enum bucket_config_kind)kind);
        if (change_has(change, &key) == OK)
            change_delete(change, &key);
    }
}

enum err bucket_close(struct change *change, uint64_t bucket_id)
{
    open_write(change, bucket_id, &(struct bucket_open_row){.open = false});
    TRY(snapshots_close(change, bucket_id));
    TRY(replication_install(change, bucket_id, slice_of(NULL, 0)));
    config_delete_all(change, bucket_id);
    TRY(usage_bucket_closed(change, bucket_id));
    struct row_key uploads = row_key_1(TABLE_UPLOAD, bucket_id);
    if (!change_empty(change, &uploads))
        TRY(job_add(change, &(struct job_row){.kind = JOB_UPLOADS, .id = bucket_id}));
    return change->broken;
}

static enum err apply_bucket_close(struct change *change, const struct command_bucket *command)
{
    struct bucket_open_row row;
    TRY(open_read(change, command->id, &row));
    if (!row.open)
        return OK;
    if (command->attempt < row.attempt)
        return FAIL(ERR_STALE, "bucket deletion was superseded by a later attempt");
    bool empty = false;
    TRY(bucket_is_empty(change, command->id, &empty));
    if (!empty) {
        row.attempt = command->attempt;
        open_write(change, command->id, &row);
        change->keep = true;
        return FAIL(ERR_NOT_EMPTY, "bucket has objects");
    }
    return bucket_close_or_hide(change, command);
}

enum err bucket_check_versioning(struct slice value)
{
    if (value.bytes != 1 || value.data[0] == 0 || value.data[0] > VERSIONING_SUSPENDED)
        return FAIL(ERR_INVALID, "invalid bucket versioning state");
    return OK;
}

enum err bucket_config_read(struct change *change, uint64_t bucket_id, enum bucket_config_kind kind,
                            struct bytes *value, struct slice *out_config)
{
    struct row_key key = row_key_bucket_config(bucket_id, kind);
    *out_config = slice_of(NULL, 0);
    enum err err = CHANGE_READ(change, &key, bytes_row, value, out_config);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err bucket_config_write(struct change *change, uint64_t bucket_id,
                             enum bucket_config_kind kind, struct slice value)
{
    if (kind == BUCKET_CONFIG_SNAPSHOTS && value.bytes > 0)
        TRY(snapshots_install(change, bucket_id, value));
    if (kind == BUCKET_CONFIG_REPLICATION)
        TRY(replication_install(change, bucket_id, value));
    assert(kind != BUCKET_CONFIG_VERSIONING || value.bytes > 0);  /* I19 */
    assert(kind != BUCKET_CONFIG_OBJECT_LOCK || value.bytes > 0); /* I29 */
    struct row_key key = row_key_bucket_config(bucket_id, kind);
    *open_slot(change, bucket_id) = 0;
    if (value.bytes > 0) {
        change_note_kind(change, kind);
        CHANGE_WRITE(change, &key, bytes_row, value);
        return OK;
    }
    enum err err = change_has(change, &key);
    if (err == OK)
        change_delete(change, &key);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Without version ids, a target could not tell which writes it has. */
static enum err check_replication(struct change *change, const struct command_config *command)
{
    AUTO_VALUE(bytes) stored = {.max = ROW_VALUE_BYTES_MAX};
    struct slice value = command->value;
    enum bucket_versioning versioning = VERSIONING_NEVER;
    struct replication_config config;
    if (command->kind == BUCKET_CONFIG_VERSIONING) {
        versioning = (enum bucket_versioning)value.data[0];
        TRY(bucket_config_read(change, command->bucket_id, BUCKET_CONFIG_REPLICATION, &stored,
                               &value));
    } else if (command->kind == BUCKET_CONFIG_REPLICATION) {
        TRY(versioning_read(change, command->bucket_id, &versioning));
    } else {
        return OK;
    }
    if (replication_config_decode(value, &config) != OK)
        return FAIL(ERR_INVALID, "malformed replication configuration");
    if (versioning == VERSIONING_ENABLED || !replication_needs_versioning(&config))
        return OK;
    return FAIL(command->kind == BUCKET_CONFIG_VERSIONING ? ERR_LOCKED : ERR_INVALID,
                "replication needs versioning");
}

enum err apply_bucket_config(struct change *change, const struct command_config *command)
{
    TRY(bucket_check_open(change, command->bucket_id));
    if (command->kind == BUCKET_CONFIG_VERSIONING)
        TRY(bucket_check_versioning(command->value));
    TRY(check_lock(change, command));
    TRY(check_replication(change, command));
    if (command->kind == BUCKET_CONFIG_NOTIFICATION)
        TRY(events_replace_rules(change, command->bucket_id, command->value));
    return bucket_config_write(change, command->bucket_id, command->kind, command->value);
}

/* Only a merge of catalogs may pass the kinds that the state machine writes itself (I254). */
static enum err put_config(struct change *change, const struct command_config *command)
{
    if (command->kind == BUCKET_CONFIG_SNAPSHOTS || command->kind == BUCKET_CONFIG_GENERATION)
        return FAIL(ERR_INVALID, "cannot set the configuration kind=%d", command->kind);
    return apply_bucket_config(change, command);
}

static enum err replace_config(struct change *change, const struct command_config *command)
{
    struct row_key key = row_key_bucket_config(command->bucket_id, command->kind);
    TRY(bucket_check_open(change, command->bucket_id));
    TRY(change_expect(change, &key, command->expected));
    return put_config(change, command);
}

/* I310. In a split cluster, the bucket stays invisible until its key ranges have installed it. */
static enum err apply_bucket_create(struct change *change, const struct new_bucket *bucket,
                                    struct result *result)
{
    struct command_bucket take = {.name = bucket->name,
                                  .owner = bucket->owner,
                                  .region = bucket->region,
                                  .group = META_ROOT_GROUP};
    struct bucket_row *row = &result->bucket;
    if (bucket->configs[BUCKET_CONFIG_NOTIFICATION].bytes > 0) /* they concern another scope too */
        return FAIL(ERR_INVALID, "a new bucket cannot have notification rules");
    TRY(apply_bucket_take(change, &take, result));
    TRY(apply_bucket_open(change, &(struct command_bucket){.id = row->bucket.id}));
    static_assert(BUCKET_CONFIG_VERSIONING < BUCKET_CONFIG_OBJECT_LOCK);
    for (unsigned kind = 1; kind <= INITIAL_CONFIG_KIND_MAX; kind++) {
        struct command_config config = {
            .bucket_id = row->bucket.id, .kind = kind, .value = bucket->configs[kind]};
        if (config.value.bytes > 0)
            TRY(put_config(change, &config));
    }
    if (bucket->slash_rule != 0)
        TRY(bucket_config_write(change, row->bucket.id, BUCKET_CONFIG_SLASHES,
                                slice_of(&bucket->slash_rule, 1)));
    row->attempt = BUCKET_ATTEMPT_CONFIGURED;
    if (key_range_is_whole(&change->bounds->range))
        row->state = BUCKET_LIVE;
    name_write(change, bucket->name, row);
    return OK;
}

DEFINE_APPLY(BUCKET_CREATE, apply_bucket_create(change, &command->new_bucket, result))
DEFINE_APPLY(BUCKET_TAKE, apply_bucket_take(change, &command->bucket, result))
DEFINE_APPLY(BUCKET_SETTLE, apply_bucket_settle(change, &command->bucket))
DEFINE_APPLY(BUCKET_MARK, apply_bucket_mark(change, &command->bucket, result))
DEFINE_APPLY(BUCKET_FORGET, apply_bucket_forget(change, &command->bucket))
DEFINE_APPLY(BUCKET_RENAME, apply_bucket_rename(change, &command->bucket))
DEFINE_APPLY(BUCKET_OPEN, apply_bucket_open(change, &command->bucket))
DEFINE_APPLY(BUCKET_CLOSE, apply_bucket_close(change, &command->bucket))
DEFINE_APPLY(BUCKET_CONFIG, put_config(change, &command->config))
DEFINE_APPLY(BUCKET_CONFIG_REPLACE, replace_config(change, &command->config))
