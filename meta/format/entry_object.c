/* The encodings of the commands of objects, versions and uploads; see entry_walk.h. */
#include "entry_walk.h"
#include "meta/chunks.h"
#include "meta/storage_class.h"

void walk_key(struct codec *codec, struct slice *key)
{
    codec_slice(codec, key, META_KEY_BYTES_MAX);
    if (codec_reading(codec) && (key->bytes == 0 || slice_find(*key, 0) < key->bytes))
        codec_fail(codec);
}

static void walk_version_ref(struct codec *codec, struct version_ref *ref)
{
    CODEC_NUMBER(codec, ref->choice, VERSION_STAMPED);
    codec_number(codec, &ref->stamp, UINT64_MAX);
}

static void walk_import(struct codec *codec, struct import_request *import)
{
    codec_number(codec, &import->modified_ms, UINT64_MAX);
    enum { IS_NULL = 1, IS_REPAIR = 2 };
    unsigned flags = (import->is_null ? IS_NULL : 0U) | (import->is_repair ? IS_REPAIR : 0U);
    CODEC_NUMBER(codec, flags, IS_NULL | IS_REPAIR);
    if (codec_reading(codec)) {
        import->is_null = (flags & IS_NULL) != 0;
        import->is_repair = (flags & IS_REPAIR) != 0;
    }
    walk_version_ref(codec, &import->after);
    codec_number(codec, &import->after_ms, UINT64_MAX);
    codec_etag(codec, &import->after_etag);
    codec_slice(codec, &import->marker_attributes, META_ATTRIBUTES_BYTES_MAX);
}

void walk_conditions(struct codec *codec, struct write_conditions *conditions)
{
    CODEC_NUMBER(codec, conditions->kind, CONDITION_UNCHANGED);
    if (conditions->kind == CONDITION_IMPORT)
        walk_import(codec, &conditions->import);
    if (conditions->kind == CONDITION_ETAG)
        codec_etag(codec, &conditions->etag);
    if (conditions->kind == CONDITION_STAMP || conditions->kind == CONDITION_UNCHANGED)
        codec_number(codec, &conditions->stamp, UINT64_MAX);
    if (conditions->kind == CONDITION_UNCHANGED)
        codec_u64(codec, &conditions->attributes_hash);
    codec_number(codec, &conditions->modified_ms, UINT64_MAX);
    CODEC_NUMBER(codec, conditions->has_bytes, 1);
    if (conditions->has_bytes)
        codec_number(codec, &conditions->bytes, UINT64_MAX);
}

static void walk_use(struct codec *codec, struct block_use *use)
{
    codec_block_ref(codec, &use->ref);
    codec_number(codec, &use->lease_from, UINT64_MAX);
    codec_number(codec, &use->lease_to, UINT64_MAX);
}

static void walk_put_fields(struct codec *codec, struct command *command, struct command_put *put)
{
    codec_number(codec, &put->bucket_id, UINT64_MAX);
    walk_key(codec, &put->key);
    walk_conditions(codec, &put->conditions);
    codec_number(codec, &put->bytes, UINT64_MAX);
    codec_etag(codec, &put->etag);
    codec_checksum(codec, &put->checksum);
    codec_slice(codec, &put->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &put->tags, META_TAGS_BYTES_MAX);
    codec_slice(codec, &put->inline_bytes,
                put->encrypted ? META_INLINE_ENCRYPTED_BYTES_MAX : META_INLINE_BYTES_MAX);
    codec_number(codec, &put->intent, UINT64_MAX);
    codec_number(codec, &put->upload_id, UINT64_MAX);
    CODEC_NUMBER(codec, put->part_number, META_PARTS_MAX);
    codec_count(codec, &put->use_count, META_OBJECT_BLOCKS_MAX, BLOCK_REF_BYTES + 2);
    put->uses = command_array(codec, command, put->use_count, sizeof *put->uses, put->uses);
    for (uint32_t i = 0; i < put->use_count; i++)
        walk_use(codec, &put->uses[i]);
}

void walk_put(struct codec *codec, struct command *command)
{
    walk_put_fields(codec, command, &command->put);
}

void walk_any_put_fields(struct codec *codec, struct command *command, struct command_put *put)
{
    codec_slice(codec, &put->encryption, META_ENCRYPTION_BYTES_MAX);
    put->encrypted = put->encryption.bytes > 0;
    CODEC_NUMBER(codec, put->storage_class, STORAGE_CLASS_COUNT - 1);
    walk_put_fields(codec, command, put);
}

void walk_copy(struct codec *codec, struct command *command)
{
    struct command_copy *copy = &command->copy;
    codec_number(codec, &copy->source_bucket_id, UINT64_MAX);
    walk_key(codec, &copy->source_key);
    codec_number(codec, &copy->source_stamp, UINT64_MAX);
    codec_number(codec, &copy->bucket_id, UINT64_MAX);
    walk_key(codec, &copy->key);
    walk_conditions(codec, &copy->conditions);
    codec_checksum(codec, &copy->checksum);
    codec_slice(codec, &copy->attributes, META_ATTRIBUTES_BYTES_MAX);
    bool has_serial = !codec_reading(codec) && copy->source_serial != 0;
    CODEC_FLAGS(codec, &copy->replace_tags, &has_serial);
    codec_nonzero_if(codec, has_serial, &copy->source_serial);
    codec_slice(codec, &copy->tags, META_TAGS_BYTES_MAX);
}

void walk_part_copy(struct codec *codec, struct command *command)
{
    struct part_copy *copy = &command->part_copy;
    codec_number(codec, &copy->source_bucket_id, UINT64_MAX);
    walk_key(codec, &copy->source_key);
    codec_number(codec, &copy->source_stamp, UINT64_MAX);
    codec_number(codec, &copy->source_serial, UINT64_MAX);
    CODEC_NUMBER(codec, copy->source_part_number, META_PARTS_MAX);
    codec_number(codec, &copy->source_part_id, UINT64_MAX);
    codec_number(codec, &copy->bucket_id, UINT64_MAX);
    walk_key(codec, &copy->key);
    codec_number(codec, &copy->upload_id, UINT64_MAX);
    CODEC_NUMBER(codec, copy->part_number, META_PARTS_MAX);
    codec_number(codec, &copy->bytes, UINT64_MAX);
    codec_etag(codec, &copy->etag);
    codec_checksum(codec, &copy->checksum);
}

void walk_delete(struct codec *codec, struct command *command)
{
    struct command_delete *delete = &command->delete;
    codec_number(codec, &delete->bucket_id, UINT64_MAX);
    walk_key(codec, &delete->key);
    walk_conditions(codec, &delete->conditions);
}

void walk_lock(struct codec *codec, struct command *command)
{
    struct command_lock *lock = &command->lock;
    codec_number(codec, &lock->bucket_id, UINT64_MAX);
    walk_key(codec, &lock->key);
    walk_version_ref(codec, &lock->ref);
    codec_lock(codec, &lock->lock);
    CODEC_NUMBER(codec, lock->sets_hold, 1);
    CODEC_NUMBER(codec, lock->bypass, 1);
}

static void walk_protection(struct codec *codec, struct object_protection *protection)
{
    codec_lock(codec, &protection->lock);
    codec_slice(codec, &protection->acl, META_ACL_BYTES_MAX);
}

void walk_acl(struct codec *codec, struct command *command)
{
    struct command_acl *acl = &command->acl;
    codec_number(codec, &acl->bucket_id, UINT64_MAX);
    walk_key(codec, &acl->key);
    walk_version_ref(codec, &acl->ref);
    codec_slice(codec, &acl->acl, META_ACL_BYTES_MAX);
}

void walk_attributes(struct codec *codec, struct command *command)
{
    struct command_attributes *attributes = &command->attributes;
    codec_number(codec, &attributes->bucket_id, UINT64_MAX);
    walk_key(codec, &attributes->key);
    walk_conditions(codec, &attributes->conditions);
    codec_slice(codec, &attributes->attributes, META_ATTRIBUTES_BYTES_MAX);
}

void walk_crc(struct codec *codec, struct command *command)
{
    struct command_crc *crc = &command->crc;
    codec_number(codec, &crc->bucket_id, UINT64_MAX);
    walk_key(codec, &crc->key);
    codec_number(codec, &crc->stamp, UINT64_MAX);
    codec_number(codec, &crc->serial, UINT64_MAX);
    codec_etag(codec, &crc->etag);
    codec_prefix_crc(codec, &crc->crc32c);
}

void walk_upload(struct codec *codec, struct command *command)
{
    struct command_upload *upload = &command->upload;
    codec_number(codec, &upload->bucket_id, UINT64_MAX);
    walk_key(codec, &upload->key);
    codec_number(codec, &upload->upload_id, UINT64_MAX);
    codec_slice(codec, &upload->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &upload->tags, META_TAGS_BYTES_MAX);
    CODEC_NUMBER(codec, upload->checksum_algorithm, UINT8_MAX);
    CODEC_NUMBER(codec, upload->checksum_type, UINT8_MAX);
}

void walk_upload_renew(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->upload.bucket_id, UINT64_MAX);
    walk_key(codec, &command->upload.key);
    codec_number(codec, &command->upload.upload_id, UINT64_MAX);
    codec_number(codec, &command->upload.until_ms, UINT64_MAX);
}

void walk_tag(struct codec *codec, struct command *command)
{
    struct command_tag *tag = &command->tag;
    codec_number(codec, &tag->bucket_id, UINT64_MAX);
    walk_key(codec, &tag->key);
    codec_slice(codec, &tag->tags, META_TAGS_BYTES_MAX);
}

void walk_complete(struct codec *codec, struct command *command)
{
    struct command_complete *complete = &command->complete;
    codec_number(codec, &complete->bucket_id, UINT64_MAX);
    walk_key(codec, &complete->key);
    codec_number(codec, &complete->upload_id, UINT64_MAX);
    walk_conditions(codec, &complete->conditions);
    codec_etag(codec, &complete->etag);
    codec_checksum(codec, &complete->checksum);
    codec_count(codec, &complete->part_count, META_PARTS_MAX, 2);
    complete->parts = command_array(codec, command, complete->part_count, sizeof *complete->parts,
                                    complete->parts);
    for (uint32_t i = 0; i < complete->part_count; i++) {
        CODEC_NUMBER(codec, complete->parts[i].number, META_PARTS_MAX);
        codec_number(codec, &complete->parts[i].id, UINT64_MAX);
    }
}

static void walk_reason(struct codec *codec, struct expire_request *expire)
{
    CODEC_NUMBER(codec, expire->kind, EXPIRE_WITH_KEY);
    codec_number(codec, &expire->bucket_id, UINT64_MAX);
    walk_key(codec, &expire->key);
    codec_number(codec, &expire->stamp, UINT64_MAX);
    codec_raw(codec, expire->rules_hash.bytes, sizeof expire->rules_hash.bytes);
    CODEC_NUMBER(codec, expire->checks_tags, 1);
    if (expire->checks_tags)
        codec_raw(codec, expire->tags_hash.bytes, sizeof expire->tags_hash.bytes);
    codec_number(codec, &expire->successor_stamp, UINT64_MAX);
    CODEC_NUMBER(codec, expire->newer_min, EXPIRE_NEWER_MAX);
    if (expire->kind == EXPIRE_IDLE_UPLOAD)
        codec_number(codec, &expire->idle_since_ms, UINT64_MAX);
    if (codec_reading(codec) && expire->kind == 0)
        codec_fail(codec);
}

void walk_expire(struct codec *codec, struct command *command)
{
    walk_reason(codec, &command->expire);
}

void walk_rewrap(struct codec *codec, struct command *command)
{
    struct command_rewrap *rewrap = &command->rewrap;
    codec_count(codec, &rewrap->count, META_REWRAP_MAX, 6);
    rewrap->envelopes =
        command_array(codec, command, rewrap->count, sizeof *rewrap->envelopes, rewrap->envelopes);
    for (uint32_t i = 0; i < rewrap->count; i++) {
        struct stored_envelope *stored = &rewrap->envelopes[i];
        CODEC_NUMBER(codec, stored->is_upload, 1);
        codec_number(codec, &stored->bucket_id, UINT64_MAX);
        walk_key(codec, &stored->key);
        codec_number(codec, &stored->id, UINT64_MAX);
        codec_slice(codec, &stored->envelope, META_ENCRYPTION_BYTES_MAX);
        codec_slice(codec, &stored->replacement, META_ENCRYPTION_BYTES_MAX);
    }
}

void walk_relocate(struct codec *codec, struct command *command)
{
    struct relocation *relocate = &command->relocate;
    walk_reason(codec, &relocate->reason);
    if (relocate->reason.kind > EXPIRE_NONCURRENT)
        codec_fail(codec);
    CODEC_NUMBER(codec, relocate->from_class, STORAGE_CLASS_COUNT - 1);
    CODEC_NUMBER(codec, relocate->to_class, STORAGE_CLASS_COUNT - 1);
    codec_number(codec, &relocate->intent, UINT64_MAX);
    CODEC_NUMBER(codec, relocate->part_number, META_PARTS_MAX);
    codec_count(codec, &relocate->block_count, META_OBJECT_BLOCKS_MAX, 2);
    relocate->blocks = command_array(codec, command, relocate->block_count,
                                     sizeof *relocate->blocks, relocate->blocks);
    for (uint32_t i = 0; i < relocate->block_count; i++) {
        codec_number(codec, &relocate->blocks[i].volume, UINT64_MAX);
        codec_number(codec, &relocate->blocks[i].sequence, UINT64_MAX);
    }
}

void walk_pack_id(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->pack.block.volume, UINT64_MAX);
    codec_number(codec, &command->pack.block.sequence, UINT64_MAX);
}

void walk_pack(struct codec *codec, struct command *command)
{
    struct pack_commit *pack = &command->pack;
    codec_number(codec, &pack->bucket_id, UINT64_MAX);
    codec_number(codec, &pack->intent, UINT64_MAX);
    codec_number(codec, &pack->block.volume, UINT64_MAX);
    codec_number(codec, &pack->block.sequence, UINT64_MAX);
    codec_count(codec, &pack->count, PACK_COMMIT_MEMBERS_MAX, 6);
    pack->members =
        command_array(codec, command, pack->count, sizeof *pack->members, pack->members);
    for (uint32_t i = 0; i < pack->count; i++) {
        struct pack_member *member = &pack->members[i];
        walk_key(codec, &member->key);
        codec_number(codec, &member->stamp, UINT64_MAX);
        CODEC_NUMBER(codec, member->bytes, META_INLINE_ENCRYPTED_BYTES_MAX);
        codec_pack_slot(codec, &member->slot);
    }
    bool has_hashes = false; /* FEATURE_PACKED_BLOCKS */
    for (uint32_t i = 0; i < pack->count; i++)
        has_hashes |= pack->members[i].block_hash != 0;
    if (!codec_continues(codec, has_hashes))
        return;
    for (uint32_t i = 0; i < pack->count; i++) {
        codec_u64(codec, &pack->members[i].block_hash);
        has_hashes |= pack->members[i].block_hash != 0;
    }
    if (!has_hashes)
        codec_fail(codec);
}

void walk_part_encrypted(struct codec *codec, struct command *command)
{
    command->put.encrypted = true;
    walk_put(codec, command);
}

void walk_put_encrypted(struct codec *codec, struct command *command)
{
    command->put.encrypted = true;
    walk_put(codec, command);
    walk_protection(codec, &command->put.protection);
    CODEC_NUMBER(codec, command->put.storage_class, STORAGE_CLASS_COUNT - 1);
    codec_encryption(codec, &command->put.encryption);
}

void walk_upload_encrypted(struct codec *codec, struct command *command)
{
    walk_upload(codec, command);
    walk_protection(codec, &command->upload.protection);
    CODEC_NUMBER(codec, command->upload.storage_class, STORAGE_CLASS_COUNT - 1);
    codec_encryption(codec, &command->upload.encryption);
}

void walk_upload_conditional(struct codec *codec, struct command *command)
{
    walk_upload(codec, command);
    walk_protection(codec, &command->upload.protection);
    CODEC_NUMBER(codec, command->upload.storage_class, STORAGE_CLASS_COUNT - 1);
    codec_slice(codec, &command->upload.encryption, META_ENCRYPTION_BYTES_MAX);
    codec_upload_conditions(codec, &command->upload.conditions);
}

void walk_copy_etag(struct codec *codec, struct command *command)
{
    walk_copy(codec, command);
    command->copy.replace_etag = true;
    codec_etag(codec, &command->copy.etag);
}

void walk_version_delete(struct codec *codec, struct command *command)
{
    walk_delete(codec, command);
    walk_version_ref(codec, &command->delete.ref);
    CODEC_NUMBER(codec, command->delete.conditions.bypass, 1);
}

void walk_version_tag(struct codec *codec, struct command *command)
{
    walk_tag(codec, command);
    walk_version_ref(codec, &command->tag.ref);
}

void walk_upload_lock(struct codec *codec, struct command *command)
{
    walk_upload(codec, command);
    codec_lock(codec, &command->upload.protection.lock);
}

void walk_put_protected(struct codec *codec, struct command *command)
{
    walk_put(codec, command);
    walk_protection(codec, &command->put.protection);
    if (command->type == COMMAND_OBJECT_PUT_CLASS)
        codec_storage_class(codec, &command->put.storage_class);
}

void walk_copy_protected(struct codec *codec, struct command *command)
{
    walk_copy(codec, command);
    CODEC_NUMBER(codec, command->copy.replace_etag, 1);
    if (command->copy.replace_etag)
        codec_etag(codec, &command->copy.etag);
    walk_protection(codec, &command->copy.protection);
    if (command->type == COMMAND_OBJECT_COPY_CLASS)
        codec_storage_class(codec, &command->copy.storage_class);
}

void walk_upload_protected(struct codec *codec, struct command *command)
{
    walk_upload(codec, command);
    walk_protection(codec, &command->upload.protection);
    if (command->type == COMMAND_UPLOAD_CREATE_CLASS)
        codec_storage_class(codec, &command->upload.storage_class);
}

void walk_stage(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->stage.bucket_id, UINT64_MAX);
    codec_number(codec, &command->stage.intent, UINT64_MAX);
    walk_use(codec, &command->stage.use);
    if (command->type == COMMAND_BLOCK_STAGE_KEYED)
        walk_key(codec, &command->stage.key);
}

void walk_intent(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->intent, UINT64_MAX);
}

void walk_file_open(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->keyed_intent.bucket_id, UINT64_MAX);
    walk_key(codec, &command->keyed_intent.key);
}

void walk_keyed_intent(struct codec *codec, struct command *command)
{
    walk_file_open(codec, command);
    codec_number(codec, &command->keyed_intent.intent, UINT64_MAX);
}
