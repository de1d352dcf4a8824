/* See state_catalog.h. */
#include "state_catalog.h"

#include "apply.h"
#include "backup_rows.h"
#include "state_bucket.h"
#include "state_install.h"
#include "state_recovery.h"

#include <inttypes.h>
#include <stdio.h>

enum { CLASS_NAMES_HEAD_BYTES = 2 }; /* the version and the count */

/* --- the layout --- */

/* A drive that is online registers by itself. */
static enum err merge_drive(struct change *change, struct slice key, struct slice value)
{
    struct drive_id id;
    struct drive_row row;
    if (key.bytes != 1 + sizeof id.bytes || drive_row_decode(value, &row) != OK)
        return FAIL(ERR_INVALID, "invalid drive in a catalog");
    memcpy(id.bytes, key.data + 1, sizeof id.bytes);
    struct row_key own = row_key_bytes(TABLE_DRIVE, slice_skip(key, 1));
    if (change_has(change, &own) == ERR_NOT_FOUND && drive_has_slot(change, &id))
        CHANGE_WRITE(change, &own, drive_row, &row);
    return change->broken;
}

/* Objects name their storage class by its position in a list that only grows. */
static enum err merge_setting(struct change *change, struct slice key, struct slice value)
{
    uint64_t numbers[2];
    struct slice lost;
    if (row_key_read_numbers(key, TABLE_SETTING, 2, numbers) != OK ||
        (numbers[0] != SETTING_PROFILE && numbers[0] != SETTING_CLASS_NAMES) ||
        bytes_row_decode(value, &lost) != OK || lost.bytes > META_SETTING_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid setting in a catalog");
    struct row_key own_key = row_key_2(TABLE_SETTING, numbers[0], numbers[1]);
    AUTO_VALUE(bytes) stored = {.max = ROW_VALUE_BYTES_MAX};
    struct slice own;
    if (CHANGE_READ(change, &own_key, bytes_row, &stored, &own) != OK ||
        (numbers[0] == SETTING_CLASS_NAMES &&
         slice_starts_with(slice_skip(lost, CLASS_NAMES_HEAD_BYTES),
                           slice_skip(own, CLASS_NAMES_HEAD_BYTES))))
        CHANGE_WRITE(change, &own_key, bytes_row, lost);
    return change->broken;
}

/* --- buckets --- */

static enum err name_for_root(struct change *change, const struct bucket_row *row)
{
    struct row_key key = row_key_bytes(TABLE_BUCKET_NAME, slice_of_text(row->bucket.name));
    CHANGE_WRITE(change, &key, bucket_row, row);
    return bucket_config_write(change, row->bucket.id, BUCKET_CONFIG_POLICY,
                               SLICE_LITERAL(ROOT_ONLY_POLICY));
}

static enum err choose_other_name(struct change *change, struct bucket *bucket)
{
    enum { TRIES_MAX = 1000 };
    struct bucket former = *bucket;
    struct bucket_row taken;
    for (unsigned i = 1; i < TRIES_MAX; i++) {
        (void)snprintf(bucket->name, sizeof bucket->name, "recovered-%u-%.48s", i,
                       strlen(former.name) <= 48 ? former.name : "bucket");
        if (bucket_name_read(change, slice_of_text(bucket->name), &taken) != OK)
            return change->broken;
    }
    return FAIL(ERR_LIMIT, "no name is free for bucket=%" PRIu64, bucket->id);
}

/* Of two buckets with one name, the later one keeps it. */
static enum err merge_bucket(struct change *change, struct slice value)
{
    struct bucket_row lost;
    struct bucket_row named;
    if (bucket_row_decode(value, &lost) != OK || lost.bucket.name[0] == '\0' ||
        lost.bucket.id == 0 || lost.bucket.id > change->applied.bucket_id)
        return FAIL(ERR_INVALID, "invalid bucket in a catalog");
    uint64_t id = lost.bucket.id;
    struct row_key opened = row_key_1(TABLE_BUCKET, id);
    bool is_taken = bucket_name_read(change, slice_of_text(lost.bucket.name), &named) == OK;
    bool is_incomplete = is_taken && named.bucket.id == id && named.state == BUCKET_CREATING;
    if (change_has(change, &opened) != ERR_NOT_FOUND && !is_incomplete)
        return change->broken;
    if (is_taken && named.bucket.id > id)
        TRY(choose_other_name(change, &lost.bucket));
    if (is_taken && named.bucket.id < id) {
        TRY(choose_other_name(change, &named.bucket));
        TRY(name_for_root(change, &named));
    }
    lost.state = BUCKET_LIVE;
    TRY(apply_bucket_open(change, &(struct command_bucket){.id = id}));
    TRY(name_for_root(change, &lost));
    return scopes_note_bucket(change, id);
}

static bool protects_more(enum bucket_config_kind kind, struct slice lost, struct slice own)
{
    struct lock_default a;
    struct lock_default b;
    if (kind == BUCKET_CONFIG_VERSIONING)
        return lost.bytes == 1 && lost.data[0] == VERSIONING_ENABLED && !slice_equal(lost, own);
    return kind == BUCKET_CONFIG_OBJECT_LOCK && lock_default_decode(lost, &a) == OK &&
           lock_default_decode(own, &b) == OK &&
           (a.mode != b.mode ? a.mode > b.mode : a.days > b.days);
}

/* Only for a bucket that a merge has brought back, until the operator replaces its policy. */
static enum err merge_config(struct change *change, struct slice key, struct slice value)
{
    struct decoder in = decoder_of(slice_skip(key, 1));
    struct command_config lost = {.bucket_id = decode_key_u64(&in),
                                  .kind = (enum bucket_config_kind)key.data[key.bytes - 1]};
    if (in.failed || !catalog_has_key(key) || catalog_is_access(key) ||
        bytes_row_decode(value, &lost.value) != OK ||
        lost.value.bytes > META_BUCKET_CONFIG_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid bucket configuration in a catalog");
    struct row_key policy = row_key_bucket_config(lost.bucket_id, BUCKET_CONFIG_POLICY);
    struct row_key own_key = row_key_bucket_config(lost.bucket_id, lost.kind);
    AUTO_VALUE(bytes) stored = {.max = ROW_VALUE_BYTES_MAX};
    struct slice own;
    if (change_expect(change, &policy, SLICE_LITERAL(ROOT_ONLY_POLICY)) != OK ||
        (CHANGE_READ(change, &own_key, bytes_row, &stored, &own) == OK &&
         !protects_more(lost.kind, lost.value, own)) ||
        apply_bucket_config(change, &lost) != OK)
        return change->broken;
    return scopes_note_bucket(change, lost.bucket_id);
}

/* --- the command --- */

static enum err merge_row(struct change *change, uint64_t term, struct slice key,
                          struct slice value)
{
    switch (key.data[0]) {
    case TABLE_VOLUME:
        return catalog_merge_volume(change, term, value);
    case TABLE_RANGE:
        return catalog_merge_stranded(change, key, value);
    case TABLE_DRIVE:
        return merge_drive(change, key, value);
    case TABLE_SETTING:
        return merge_setting(change, key, value);
    case TABLE_BUCKET_NAME:
        return merge_bucket(change, value);
    case TABLE_BUCKET_CONFIG:
        return merge_config(change, key, value);
    default: /* any byte of a catalog */
        return FAIL(ERR_INVALID, "cannot merge a row of table=%u", key.data[0]);
    }
}

enum err catalog_require_hold(struct change *change)
{
    bool holds = false;
    TRY(recovery_holds_any(change, &holds));
    return holds ? OK : FAIL(ERR_PRECONDITION, "the recovery has been accepted");
}

/* COMMAND_CATALOG_MERGE. ERR_PRECONDITION: the hold is off. ERR_INVALID: a row is malformed.
 * ERR_MISMATCH: a volume conflicts with the root's, and only the other rows were merged. */
static enum err apply_catalog_merge(struct change *change, const struct command_catalog *command)
{
    TRY(catalog_require_hold(change)); /* or the collector may have acted on the map as it is */
    enum err verdict = OK;
    for (struct slice rows = command->rows; rows.bytes > 0;) {
        struct slice key;
        struct slice value;
        if (meta_rows_next(&rows, &key, &value) != OK)
            return ERR_INVALID;
        enum err err = merge_row(change, command->position.term, key, value);
        if (err == ERR_MISMATCH)
            verdict = err;
        else
            TRY(err);
    }
    change->keep = true;
    return verdict;
}

DEFINE_APPLY(CATALOG_MERGE, apply_catalog_merge(change, &command->catalog))
