/* Versions of objects: put, copy, tag, delete. */
#include "apply.h"
#include "meta/features.h"
#include "meta/unchanged.h"
#include "prefix_locks.h"
#include "sharing.h"
#include "state_cut.h"
#include "state_events.h"
#include "state_pack.h"
#include "state_replication.h"
#include "state_split.h"

#include <assert.h>

#define DAY_MS UINT64_C(86400000)

void version_deinit(struct version *version)
{
    bytes_deinit(&version->value);
}

enum err version_read(struct change *change, uint64_t bucket_id, struct slice key,
                      struct version *out_version)
{
    *out_version = (struct version){.value = {.max = ROW_VALUE_BYTES_MAX}};
    struct key_position position = {bucket_id, key};
    if (prefix_locks_cover(change->prefix_locks, position, MATCH_KEY))
        change->prefix_lock = position;
    struct row_key row_key = row_key_current(bucket_id, key);
    enum err err =
        CHANGE_READ(change, &row_key, version_row, &out_version->value, &out_version->row);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    out_version->exists = true;
    if (out_version->row.has_rename_lock)
        change->rename_lock = position;
    return OK;
}

enum err version_judge(const struct version *version, const struct write_conditions *conditions)
{
    const struct version_row *row = &version->row;
    bool holds = true;
    bool on_present = conditions->modified_ms != 0 || conditions->has_bytes;
    switch (conditions->kind) {
    case CONDITION_NONE:
    case CONDITION_IMPORT: /* import_admit checks it, since it also concerns delete markers */
        break;
    case CONDITION_ABSENT:
        holds = !version->exists;
        break;
    case CONDITION_PRESENT:
        on_present = true;
        break;
    case CONDITION_ETAG:
        on_present = true;
        holds = object_etag_equal(&row->etag, &conditions->etag);
        break;
    case CONDITION_STAMP:
        on_present = true;
        holds = row->stamp == conditions->stamp;
        break;
    case CONDITION_UNCHANGED:
        on_present = true;
        holds = row->stamp == conditions->stamp &&
                unchanged_hash(row->attributes, row->tags) == conditions->attributes_hash;
        break;
    }
    if (on_present && !version->exists)
        return FAIL(ERR_NOT_FOUND, "condition on a missing key");
    if (conditions->modified_ms != 0)
        holds = holds && row->modified_ms / 1000 == conditions->modified_ms / 1000;
    if (conditions->has_bytes)
        holds = holds && row->bytes == conditions->bytes;
    return holds ? OK : FAIL(ERR_PRECONDITION, "precondition failed");
}

enum err manifest_unlink(struct change *change, uint64_t manifest, uint64_t serial)
{
    struct row_key own = row_key_2(TABLE_MANIFEST_REFERRER, manifest, serial);
    change_delete(change, &own);
    struct row_key all = row_key_1(TABLE_MANIFEST_REFERRER, manifest);
    if (change_empty(change, &all))
        return job_release_parts(change, manifest);
    TRY(change->broken);
    struct row_key mark = sharing_manifest_key(manifest);
    return sharing_note_drop(change, &mark);
}

enum err version_release(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *row)
{
    switch (row->layout) {
    case LAYOUT_INLINE: {
        struct row_key at = row_key_inline(bucket_id, row);
        if (version_row_has_inline_row(row))
            change_delete(change, &at);
        return pack_dequeue_inline(change, bucket_id, key, row);
    }
    case LAYOUT_PACKED:
        return pack_remove_member(change, bucket_id, key, row);
    case LAYOUT_BLOCKS:
        TRY(pack_dequeue_inline(change, bucket_id, key, row));
        return blocks_unlink(change, row->blocks, version_row_referrer(row));
    case LAYOUT_PARTS:
        return manifest_unlink(change, row->manifest, version_row_serial(row));
    }
    return change_check(change, FAIL(ERR_CORRUPT, "unexpected version layout=%d", row->layout));
}

static uint64_t time_of_successor(const struct change *change, const struct version *old,
                                  const struct write_conditions *conditions)
{
    if (conditions->kind == CONDITION_IMPORT)
        return conditions->import.modified_ms;
    return change_time_ms(change, old->exists ? old->row.modified_ms : 0);
}

enum err version_replace(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version *old, const struct write_conditions *conditions,
                         struct version_row *row, struct result *result)
{
    assert(version_row_serial(row) == change->applied.stamp); /* I14 */
    bool is_import = conditions->kind == CONDITION_IMPORT;
    if (is_import && conditions->import.is_repair)
        return import_repair(change, bucket_id, key, &conditions->import, row, result);
    row->modified_ms = time_of_successor(change, old, conditions);
    row->renamed_ms = 0;
    row->origin_session = change->session;
    row->origin_sequence = change->sequence;
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(bucket_versioning(change, bucket_id, &versioning));
    if (is_import)
        TRY(import_admit(change, bucket_id, key, old, &conditions->import, &versioning));
    row->has_id = versioning == VERSIONING_ENABLED;
    assert(!is_import || row->has_id != conditions->import.is_null); /* I73 */
    struct lock_default lock = {.mode = LOCK_NONE};
    if (versioning == VERSIONING_ENABLED && !is_import)
        TRY(bucket_lock_default(change, bucket_id, &lock));
    bool retains = lock.mode != LOCK_NONE;
    row->lock = (struct object_lock){
        /* a copy has none of its source */
        .mode = lock.mode,
        .until_ms = retains ? row->modified_ms + lock.days * DAY_MS : 0,
    };
    struct row_key row_key = row_key_current(bucket_id, key);
    TRY(replication_note_new(change, bucket_id, key, row));
    version_store(change, bucket_id, key, &row_key, old->exists ? &old->row : NULL, row);
    TRY(version_make_way(change, bucket_id, key, old, versioning));
    TRY(pack_enqueue_inline(change, bucket_id, key, row));
    event_note(change, row->upload_id != 0 ? EVENT_CREATED_MULTIPART : EVENT_CREATED_PUT, bucket_id,
               key, row);
    result_version(result, row->stamp, row->modified_ms, versioning);
    return OK;
}

/* --- put --- */

enum err put_contents(struct change *change, const struct command_put *command,
                      struct version_row *row, struct bytes *blocks)
{
    if (command->use_count == 0) {
        row->layout = LAYOUT_INLINE;
        struct row_key key = row_key_inline(command->bucket_id, row);
        if (command->bytes > 0 && command->inline_bytes.bytes <= ROW_BODY_BYTES_MAX &&
            change_has_feature(change, FEATURE_BODIES_IN_ROWS))
            row->body = command->inline_bytes;
        if (version_row_has_inline_row(row))
            CHANGE_WRITE(change, &key, bytes_row, command->inline_bytes);
        /* An object may turn out empty or short after an intent was made for it. */
        return blocks_claim(change, command, (struct referrer){0});
    }
    assert(command->inline_bytes.bytes == 0); /* I21 */
    row->layout = LAYOUT_BLOCKS;
    row->write_id = command->uses[0].ref.id;
    blocks_encode(blocks, command);
    row->blocks = bytes_slice(blocks);
    return blocks_claim(change, command, version_row_referrer(row));
}

struct version_row put_row(struct change *change, const struct command_put *command)
{
    struct version_row row = {.bytes = command->bytes,
                              .etag = command->etag,
                              .checksum = command->checksum,
                              .attributes = command->attributes,
                              .tags = command->tags,
                              .encryption = command->encryption,
                              .storage_class = command->storage_class,
                              .acl = command->protection.acl};
    version_number(change, &row);
    return row;
}

static enum err put_version(struct change *change, const struct command_put *command,
                            const struct version *old, struct result *result)
{
    TRY(version_judge(old, &command->conditions));
    struct version_row row = put_row(change, command);
    TRY(import_repair_number(change, command->bucket_id, command->key, &command->conditions, &row));
    AUTO_VALUE(bytes) blocks = {.max = META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES};
    TRY(put_contents(change, command, &row, &blocks));
    TRY(version_replace(change, command->bucket_id, command->key, old, &command->conditions, &row,
                        result));
    return version_lock_new(change, command->bucket_id, command->key, row.stamp,
                            &command->protection.lock);
}

static enum err apply_object_put(struct change *change, const struct command_put *command,
                                 struct result *result)
{
    TRY(put_check(command));
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) old;
    TRY(version_read(change, command->bucket_id, command->key, &old));
    return put_version(change, command, &old, result);
}

/* --- copy --- */

enum err copy_contents(struct change *change, const struct command_copy *command,
                       const struct version_row *source, const struct version_row *row)
{
    assert(change_owns(change, command->source_bucket_id, command->source_key)); /* I92 */
    switch (row->layout) {
    case LAYOUT_INLINE: {
        if (!version_row_has_inline_row(row))
            return OK;
        struct row_key from = row_key_inline(command->source_bucket_id, source);
        struct row_key to = row_key_inline(command->bucket_id, row);
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        enum err err = change_get(change, &from, &value);
        if (err != OK)
            return change_check(change, err == ERR_NOT_FOUND ? ERR_CORRUPT : err);
        change_put(change, &to, &value);
        return OK;
    }
    case LAYOUT_PACKED:
        return pack_add_member(change, command->bucket_id, command->key, row);
    case LAYOUT_BLOCKS:
        return blocks_share(change, row->blocks, command->bucket_id, command->key,
                            version_row_referrer(row));
    case LAYOUT_PARTS: {
        struct row_key key = row_key_manifest_referrer(row);
        CHANGE_WRITE(change, &key, bytes_row, slice_of(NULL, 0));
        return OK;
    }
    }
    return change_check(change, FAIL(ERR_CORRUPT, "unexpected version layout=%d", row->layout));
}

static enum err copy_version(struct change *change, const struct command_copy *command,
                             const struct version *source, const struct version *old,
                             struct result *result)
{
    if (!source->exists || source->row.is_marker)
        return FAIL(ERR_STALE, "copy source was deleted");
    if (command->source_serial != 0 && command->source_serial != version_row_serial(&source->row))
        return FAIL(ERR_STALE, "copy source was repaired");
    if (version_row_has_blocks(&source->row) && source->row.storage_class != command->storage_class)
        return FAIL(ERR_STALE, "copy source is in another storage class");
    TRY(version_judge(old, &command->conditions));
    struct version_row row = source->row;
    row.storage_class = command->storage_class;
    version_number(change, &row);
    row.upload_id = 0;
    if (command->replace_etag)
        row.etag = command->etag;
    row.checksum = command->checksum;
    row.attributes = command->attributes;
    if (command->replace_tags)
        row.tags = command->tags;
    row.acl = command->protection.acl;
    TRY(copy_contents(change, command, &source->row, &row));
    TRY(version_replace(change, command->bucket_id, command->key, old, &command->conditions, &row,
                        result));
    event_note_copied(change);
    return version_lock_new(change, command->bucket_id, command->key, row.stamp,
                            &command->protection.lock);
}

static enum err apply_object_copy(struct change *change, const struct command_copy *command,
                                  struct result *result)
{
    if (!change_owns(change, command->source_bucket_id, command->source_key))
        return ERR_MOVED; /* only a group that owns both keys can share their blocks (I92) */
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) source = {.exists = false};
    struct version_ref ref = version_ref_of_stored(command->source_stamp);
    struct row_key at;
    TRY(version_find(change, command->source_bucket_id, command->source_key, &ref, &source, &at));
    AUTO_VALUE(version) old;
    TRY(version_read(change, command->bucket_id, command->key, &old));
    return copy_version(change, command, &source, &old, result);
}

/* --- tag --- */

/* The version stays the one it is: same stamp, time and contents. */
static enum err apply_object_tag(struct change *change, const struct command_tag *command)
{
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key key;
    TRY(version_find_object(change, command->bucket_id, command->key, &command->ref, &version,
                            &key));
    event_note(change, command->tags.bytes > 0 ? EVENT_TAGGING_PUT : EVENT_TAGGING_DELETE,
               command->bucket_id, command->key, &version.row);
    struct version_row row = version.row;
    row.tags = command->tags;
    return version_amend(change, command->bucket_id, command->key, &key, &version.row, &row);
}

static enum err apply_version_acl(struct change *change, const struct command_acl *command)
{
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key key;
    TRY(version_find_object(change, command->bucket_id, command->key, &command->ref, &version,
                            &key));
    if (!slice_equal(version.row.acl, command->acl)) /* as at Amazon */
        event_note(change, EVENT_ACL_PUT, command->bucket_id, command->key, &version.row);
    struct version_row row = version.row;
    row.acl = command->acl;
    return version_amend(change, command->bucket_id, command->key, &key, &version.row, &row);
}

static enum err apply_object_attributes(struct change *change,
                                        const struct command_attributes *command)
{
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) old;
    TRY(version_read(change, command->bucket_id, command->key, &old));
    if (!old.exists)
        return FAIL(ERR_NOT_FOUND, "no current version");
    TRY(version_judge(&old, &command->conditions));
    if (object_lock_holds(&old.row.lock, change->wall_ms))
        return FAIL(ERR_LOCKED, "version is protected by object lock");
    struct row_key key = row_key_current(command->bucket_id, command->key);
    struct version_row row = old.row;
    row.attributes = command->attributes;
    return version_amend(change, command->bucket_id, command->key, &key, &old.row, &row);
}

/* See meta_version_extend_crc. */
static enum err apply_version_crc(struct change *change, const struct command_crc *command)
{
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key key;
    TRY(version_find_object(change, command->bucket_id, command->key,
                            &(struct version_ref){VERSION_STAMPED, command->stamp}, &version,
                            &key));
    struct version_row row = version.row;
    if (version_row_serial(&row) != command->serial ||
        !object_etag_equal(&row.etag, &command->etag) || command->crc32c.bytes > row.bytes)
        return FAIL(ERR_STALE, "the CRC32C is of other content"); /* I390 */
    if (command->crc32c.bytes > row.checksum.crc32c.bytes) {
        row.checksum.crc32c = command->crc32c;
        version_store(change, command->bucket_id, command->key, &key, &version.row, &row);
    }
    return OK;
}

/* --- delete --- */

static enum err delete_version(struct change *change, const struct command_delete *command,
                               const struct version *old, struct result *result)
{
    struct row_key key = row_key_current(command->bucket_id, command->key);
    enum bucket_versioning versioning = VERSIONING_NEVER;
    TRY(version_judge(old, &command->conditions));
    TRY(bucket_versioning(change, command->bucket_id, &versioning));
    const struct import_request *import = &command->conditions.import;
    if (command->conditions.kind == CONDITION_IMPORT)
        TRY(import_admit(change, command->bucket_id, command->key, old, import, &versioning));
    if (versioning == VERSIONING_SUSPENDED || (versioning == VERSIONING_NEVER && old->exists))
        TRY(version_prepare_change(change, command->bucket_id, command->key, 0));
    if (old->exists)
        version_store(change, command->bucket_id, command->key, &key, &old->row, NULL);
    if (versioning == VERSIONING_NEVER) {
        result->kind = RESULT_DELETED;
        result->deleted = old->exists;
        if (!old->exists)
            return OK;
        TRY(replication_note_deletion(change, command->bucket_id, command->key, &old->row));
        event_note(change, EVENT_REMOVED_DELETE, command->bucket_id, command->key, &old->row);
        return version_release(change, command->bucket_id, command->key, &old->row);
    }
    result->kind = RESULT_VERSION_DELETED;
    result->version_deleted = (struct version_deleted){.existed = old->exists};
    TRY(version_make_way(change, command->bucket_id, command->key, old, versioning));
    return version_mark_deleted(change, command->bucket_id, command->key, versioning,
                                time_of_successor(change, old, &command->conditions),
                                import->marker_attributes, &result->version_deleted);
}

enum err apply_object_delete(struct change *change, const struct command_delete *command,
                             struct result *result)
{
    TRY(bucket_check_open(change, command->bucket_id));
    AUTO_VALUE(version) old;
    TRY(version_read(change, command->bucket_id, command->key, &old));
    return delete_version(change, command, &old, result);
}

DEFINE_APPLY(OBJECT_PUT, apply_object_put(change, &command->put, result))
DEFINE_APPLY(OBJECT_PUT_PROTECTED, apply_object_put(change, &command->put, result))
DEFINE_APPLY(OBJECT_PUT_CLASS, apply_object_put(change, &command->put, result))
DEFINE_APPLY(OBJECT_PUT_ENCRYPTED, apply_object_put(change, &command->put, result))
DEFINE_APPLY(OBJECT_COPY, apply_object_copy(change, &command->copy, result))
DEFINE_APPLY(OBJECT_COPY_ETAG, apply_object_copy(change, &command->copy, result))
DEFINE_APPLY(OBJECT_COPY_PROTECTED, apply_object_copy(change, &command->copy, result))
DEFINE_APPLY(OBJECT_COPY_CLASS, apply_object_copy(change, &command->copy, result))
DEFINE_APPLY(OBJECT_DELETE, apply_object_delete(change, &command->delete, result))
DEFINE_APPLY(OBJECT_TAG, apply_object_tag(change, &command->tag))
DEFINE_APPLY(VERSION_TAG, apply_object_tag(change, &command->tag))
DEFINE_APPLY(OBJECT_ATTRIBUTES, apply_object_attributes(change, &command->attributes))
DEFINE_APPLY(VERSION_CRC, apply_version_crc(change, &command->crc))
DEFINE_APPLY(VERSION_ACL, apply_version_acl(change, &command->acl))
