/* Typed calls: objects and multipart uploads. */
#include "apply.h"
#include "calls.h"
#include "meta/append.h"
#include "meta/bucket_lookup.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "meta/manifest.h"
#include "meta/prefix_crc.h"
#include "query_object.h"
#include <assert.h>

/* --- checks before anything is proposed --- */

enum err client_check_key(struct slice key)
{
    if (key.bytes == 0 || key.bytes > META_KEY_BYTES_MAX || slice_find(key, 0) < key.bytes)
        return FAIL(ERR_INVALID, "invalid key bytes=%zu", key.bytes);
    return OK;
}

static enum err check_attributes(struct slice attributes, struct slice tags)
{
    if (attributes.bytes > META_ATTRIBUTES_BYTES_MAX)
        return FAIL(ERR_LIMIT, "attributes too large bytes=%zu", attributes.bytes);
    if (tags.bytes > META_TAGS_BYTES_MAX)
        return FAIL(ERR_LIMIT, "tags too large bytes=%zu", tags.bytes);
    return OK;
}

static enum err check_acl(struct slice acl)
{
    return acl.bytes > META_ACL_BYTES_MAX ? FAIL(ERR_LIMIT, "ACL too large bytes=%zu", acl.bytes)
                                          : OK;
}

static enum err check_sums(const struct object_etag *etag, const struct object_checksum *checksum)
{
    if (etag->part_count > META_PARTS_MAX || checksum->bytes > META_CHECKSUM_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid ETag or checksum");
    return OK;
}

/* An ETag of more parts than can exist is no version's: the condition cannot hold, and the entry
 * could not carry it. */
static enum err check_conditions(const struct write_conditions *conditions)
{
    if (conditions->kind == CONDITION_ETAG && conditions->etag.part_count > META_PARTS_MAX)
        return FAIL(ERR_PRECONDITION, "ETag has too many parts to match");
    return OK;
}

static enum err check_put(const struct object_put *put)
{
    TRY(client_check_key(put->key));
    TRY(check_attributes(put->attributes, put->tags));
    TRY(check_acl(put->protection.acl));
    TRY(check_sums(&put->etag, &put->checksum));
    size_t inline_max =
        put->encryption.bytes > 0 ? META_INLINE_ENCRYPTED_BYTES_MAX : META_INLINE_BYTES_MAX;
    if (put->inline_bytes.bytes > inline_max)
        return FAIL(ERR_LIMIT, "inline data too large bytes=%zu", put->inline_bytes.bytes);
    if (put->block_count > META_OBJECT_BLOCKS_MAX)
        return FAIL(ERR_LIMIT, "blocks=%u", put->block_count);
    for (uint32_t i = 0; i < put->block_count; i++) {
        if (put->leases[i].volume != put->blocks[i].id.volume)
            return FAIL(ERR_INVALID, "lease belongs to another placement group");
    }
    return OK;
}

/* A class other than STANDARD needs the command `type`, whose field is *out_class. */
static void set_class(uint8_t storage_class, enum command_type type, struct command *command,
                      uint8_t *out_class)
{
    if (storage_class == STORAGE_CLASS_STANDARD)
        return;
    assert(storage_class < STORAGE_CLASS_COUNT);
    command->type = type;
    *out_class = storage_class;
}

/* Likewise for an envelope. Call it after set_class: `type` has a storage class, too. */
static enum err set_encryption(struct slice encryption, enum command_type type,
                               struct command *command, struct slice *out_encryption)
{
    if (encryption.bytes == 0)
        return OK;
    if (encryption.bytes > META_ENCRYPTION_BYTES_MAX)
        return FAIL(ERR_LIMIT, "envelope too large bytes=%zu", encryption.bytes);
    command->type = type;
    *out_encryption = encryption;
    return OK;
}

/* --- put, copy, tag, delete --- */

static enum err propose_written(struct io *io, struct meta_client *client,
                                const struct command *command, struct object_written *out_written)
{
    struct result result;
    TRY(client_propose(io, client, command, &result));
    *out_written = result.written;
    return OK;
}

static struct block_use *uses_of(const struct object_put *put)
{
    struct block_use *uses = mem_alloc_array(put->block_count, sizeof *uses);
    for (uint32_t i = 0; i < put->block_count; i++)
        uses[i] = (struct block_use){.ref = put->blocks[i],
                                     .lease_from = put->leases[i].from,
                                     .lease_to = put->leases[i].to};
    return uses;
}

static enum err propose_put(struct io *io, struct meta_client *client, struct command *command,
                            const struct object_put *put, struct object_written *out_written)
{
    command->put.uses = uses_of(put);
    command->put.use_count = put->block_count;
    enum err err = put_check(&command->put);
    if (err == OK)
        err = propose_written(io, client, command, out_written);
    mem_free(command->put.uses);
    return err;
}

static struct command put_command(enum command_type type, const struct object_put *put)
{
    return (struct command){
        .type = type,
        .put = {.bucket_id = put->bucket_id,
                .key = put->key,
                .bytes = put->bytes,
                .etag = put->etag,
                .checksum = put->checksum,
                .inline_bytes = put->inline_bytes,
                .encrypted = put->encryption.bytes > 0,
                .intent = put->intent},
    };
}

enum err client_describe_put(const struct object_put *put, struct command *command,
                             struct command_put *out_put)
{
    TRY(check_put(put));
    if (put->encryption.bytes > META_ENCRYPTION_BYTES_MAX)
        return FAIL(ERR_LIMIT, "envelope too large bytes=%zu", put->encryption.bytes);
    *out_put = put_command(command->type, put).put;
    out_put->attributes = put->attributes;
    out_put->tags = put->tags;
    out_put->storage_class = put->storage_class;
    out_put->encryption = put->encryption;
    command->memory = out_put->uses = uses_of(put);
    out_put->use_count = put->block_count;
    return OK;
}

enum err meta_object_put(struct io *io, struct meta_client *client, const struct object_put *put,
                         struct object_written *out_written)
{
    TRY(check_conditions(&put->conditions));
    TRY(check_put(put));
    bool is_protected = object_is_protected(&put->protection);
    struct command command =
        put_command(is_protected ? COMMAND_OBJECT_PUT_PROTECTED : COMMAND_OBJECT_PUT, put);
    command.put.protection = put->protection;
    command.put.conditions = put->conditions;
    command.put.attributes = put->attributes;
    command.put.tags = put->tags;
    set_class(put->storage_class, COMMAND_OBJECT_PUT_CLASS, &command, &command.put.storage_class);
    TRY(set_encryption(put->encryption, COMMAND_OBJECT_PUT_ENCRYPTED, &command,
                       &command.put.encryption));
    return propose_put(io, client, &command, put, out_written);
}

enum err meta_object_append(struct io *io, struct meta_client *client,
                            const struct object_append *append, struct object_written *out_written)
{
    assert(append->part_number <= META_PARTS_MAX);
    TRY(check_conditions(&append->put.conditions));
    TRY(check_sums(&append->etag, &append->checksum));
    AUTO_VALUE(command)
    command = {.type = COMMAND_APPEND,
               .append = {.stamp = append->stamp,
                          .offset = append->offset,
                          .etag = append->etag,
                          .checksum = append->checksum}};
    TRY(client_describe_put(&append->put, &command, &command.append.put));
    command.append.put.conditions = append->put.conditions;
    command.append.put.part_number = append->part_number;
    return propose_written(io, client, &command, out_written);
}

enum err meta_object_copy(struct io *io, struct meta_client *client, const struct object_copy *copy,
                          struct object_written *out_written)
{
    TRY(client_check_key(copy->source_key));
    TRY(client_check_key(copy->key));
    TRY(check_attributes(copy->attributes, copy->tags));
    TRY(check_acl(copy->protection.acl));
    TRY(check_sums(&copy->etag, &copy->checksum));
    TRY(check_conditions(&copy->conditions));
    if (client_separates(client, (struct key_position){copy->bucket_id, copy->key},
                         (struct key_position){copy->source_bucket_id, copy->source_key}))
        return ERR_MOVED;
    struct command command = {
        .type = object_is_protected(&copy->protection) ? COMMAND_OBJECT_COPY_PROTECTED
                : copy->replace_etag                   ? COMMAND_OBJECT_COPY_ETAG
                                                       : COMMAND_OBJECT_COPY,
        .copy = {.source_bucket_id = copy->source_bucket_id,
                 .source_key = copy->source_key,
                 .source_stamp = copy->source_stamp,
                 .source_serial = copy->source_serial,
                 .bucket_id = copy->bucket_id,
                 .key = copy->key,
                 .conditions = copy->conditions,
                 .checksum = copy->checksum,
                 .attributes = copy->attributes,
                 .replace_tags = copy->replace_tags,
                 .tags = copy->tags,
                 .replace_etag = copy->replace_etag,
                 .etag = copy->etag,
                 .protection = copy->protection},
    };
    set_class(copy->storage_class, COMMAND_OBJECT_COPY_CLASS, &command,
              &command.copy.storage_class);
    return propose_written(io, client, &command, out_written);
}

enum err meta_version_tag(struct io *io, struct meta_client *client, uint64_t bucket_id,
                          struct slice key, const struct version_ref *ref, struct slice tags)
{
    TRY(client_check_key(key));
    TRY(check_attributes(slice_of(NULL, 0), tags));
    struct command command = {
        .type = ref->choice == VERSION_CURRENT ? COMMAND_OBJECT_TAG : COMMAND_VERSION_TAG,
        .tag = {.bucket_id = bucket_id, .key = key, .tags = tags, .ref = *ref},
    };
    return client_command(io, client, &command);
}

enum err meta_object_tag(struct io *io, struct meta_client *client, uint64_t bucket_id,
                         struct slice key, struct slice tags)
{
    struct version_ref current = {.choice = VERSION_CURRENT};
    return meta_version_tag(io, client, bucket_id, key, &current, tags);
}

enum err meta_version_acl(struct io *io, struct meta_client *client, uint64_t bucket_id,
                          struct slice key, const struct version_ref *ref, struct slice acl)
{
    TRY(client_check_key(key));
    TRY(check_acl(acl));
    struct command command = {
        .type = COMMAND_VERSION_ACL,
        .acl = {.bucket_id = bucket_id, .key = key, .ref = *ref, .acl = acl},
    };
    return client_command(io, client, &command);
}

enum err meta_object_attributes_put(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                    struct slice key, const struct write_conditions *conditions,
                                    struct slice attributes)
{
    TRY(client_check_key(key));
    TRY(check_attributes(attributes, slice_of(NULL, 0)));
    TRY(check_conditions(conditions));
    struct command command = {
        .type = COMMAND_OBJECT_ATTRIBUTES,
        .attributes = {bucket_id, key, *conditions, attributes},
    };
    return client_command(io, client, &command);
}

enum err meta_version_extend_crc(struct io *io, struct meta_client *client,
                                 const struct object *object, struct prefix_crc crc)
{
    assert(crc.bytes > 0);
    struct command command = {
        .type = COMMAND_VERSION_CRC,
        .crc = {object->bucket_id, object->key, object->stamp, object_serial(object), object->etag,
                crc},
    };
    return client_command(io, client, &command);
}

enum err meta_version_lock(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice key, const struct version_ref *ref,
                           const struct object_lock *lock, bool sets_hold, bool bypass)
{
    TRY(client_check_key(key));
    struct command command = {
        .type = COMMAND_VERSION_LOCK,
        .lock = {.bucket_id = bucket_id,
                 .key = key,
                 .ref = *ref,
                 .lock = *lock,
                 .sets_hold = sets_hold,
                 .bypass = bypass},
    };
    return client_command(io, client, &command);
}

enum err meta_version_delete(struct io *io, struct meta_client *client, uint64_t bucket_id,
                             struct slice key, const struct version_ref *ref,
                             const struct write_conditions *conditions,
                             struct version_deleted *out_deleted)
{
    TRY(client_check_key(key));
    TRY(check_conditions(conditions));
    struct command command = {
        .type = ref->choice == VERSION_CURRENT ? COMMAND_OBJECT_DELETE : COMMAND_VERSION_DELETE,
        .delete = {.bucket_id = bucket_id, .key = key, .conditions = *conditions, .ref = *ref},
    };
    struct result result;
    TRY(client_propose(io, client, &command, &result));
    *out_deleted = result.kind == RESULT_VERSION_DELETED
                       ? result.version_deleted
                       : (struct version_deleted){.existed = result.deleted};
    return OK;
}

enum err meta_object_delete(struct io *io, struct meta_client *client, uint64_t bucket_id,
                            struct slice key, const struct write_conditions *conditions,
                            bool *out_deleted)
{
    struct version_ref current = {.choice = VERSION_CURRENT};
    struct version_deleted deleted;
    TRY(meta_version_delete(io, client, bucket_id, key, &current, conditions, &deleted));
    *out_deleted = deleted.existed;
    return OK;
}

/* --- reads --- */

enum err meta_version_find_since(struct io *io, struct meta_client *client,
                                 struct meta_read_point *point, uint64_t bucket_id,
                                 struct slice key, const struct version_ref *ref, bool inline_too,
                                 struct object **out_object)
{
    enum { RENAMES_MAX = 8 }; /* that can lock the key one after the other */
    for (unsigned i = 0; i < RENAMES_MAX; i++, point = NULL) {
        struct object_find_query query = {.bucket_id = bucket_id,
                                          .key = key,
                                          .ref = *ref,
                                          .inline_too = inline_too,
                                          .point = point};
        TRY(client_query_unlocked(io, client, &object_find_query, &query));
        AUTO(object) object = query.object;
        uint64_t present = object->stamp;
        if (object->has_rename_lock) { /* its rename may have committed (I201) */
            enum err err = client_settle_rename(io, client, (struct key_position){bucket_id, key},
                                                false, &present);
            TRY(err == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : err); /* a lookup changes nothing */
        }
        if (present == object->stamp) {
            object->snapshot = ref->choice == VERSION_IN_SNAPSHOT ? ref->stamp : 0;
            *out_object = TAKE(object);
            return OK;
        }
    }
    return FAIL(ERR_BUSY, "the key keeps being renamed");
}

enum err meta_version_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice key, const struct version_ref *ref, bool inline_too,
                           struct object **out_object)
{
    return meta_version_find_since(io, client, NULL, bucket_id, key, ref, inline_too, out_object);
}

enum err meta_object_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                          struct slice key, bool inline_too, struct object **out_object)
{
    struct version_ref current = {.choice = VERSION_CURRENT};
    return meta_version_find(io, client, bucket_id, key, &current, inline_too, out_object);
}

static struct key_position position_of(const struct object *object)
{
    return (struct key_position){object->bucket_id, object->key};
}

enum err meta_object_extents(struct io *io, struct meta_client *client, const struct object *object,
                             uint64_t offset, uint32_t max, struct extent_page **out_page)
{
    if (object->layout != LAYOUT_PARTS) {
        *out_page = extents_of_blocks(object, offset, max);
        return OK;
    }
    struct object_extents_query query = {
        .object = *object, .offset = offset, .max = max < EXTENT_PAGE_MAX ? max : EXTENT_PAGE_MAX};
    TRY(client_query_owner(io, client, position_of(object), &object_extents_query, &query, NULL));
    *out_page = query.page;
    return OK;
}

enum err meta_guarded_extents(struct io *io, struct meta_client *client,
                              const struct object *object, uint64_t offset, uint32_t max,
                              struct extent_page **out_page, bool *out_is_kept)
{
    assert(object->layout == LAYOUT_PARTS);
    uint32_t level = 0;
    TRY(meta_feature_level(io, client, &level));
    struct object_extents_query query = {.object = *object,
                                         .offset = offset,
                                         .max = max < EXTENT_PAGE_MAX ? max : EXTENT_PAGE_MAX,
                                         .is_guarded = level_has(level, FEATURE_GUARDED_MANIFESTS)};
    TRY(client_query_owner(io, client, position_of(object), &object_extents_query, &query, NULL));
    *out_page = query.page;
    *out_is_kept = query.is_kept;
    return OK;
}

enum err meta_object_parts(struct io *io, struct meta_client *client, const struct object *object,
                           uint32_t after, uint32_t max, struct part_page **out_page)
{
    if (object->layout != LAYOUT_PARTS) {
        *out_page = mem_new(struct part_page);
        return OK;
    }
    struct object_parts_query query = {.object = *object, .after = after, .max = max};
    TRY(client_query_owner(io, client, position_of(object), &object_parts_query, &query, NULL));
    *out_page = query.page;
    return OK;
}

/* Hosts of the previous release can only list the parts. */
static enum err find_part_by_listing(struct io *io, struct meta_client *client,
                                     struct part_find_query *query)
{
    AUTO(part_page) page = NULL;
    TRY(meta_object_parts(io, client, &query->object, 0, query->number, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        query->part = page->parts[i];
        if (query->part.number == query->number)
            return OK;
        query->offset += query->part.bytes;
    }
    return FAIL(ERR_NOT_FOUND, "part=%u", query->number);
}

enum err meta_object_part_find(struct io *io, struct meta_client *client,
                               const struct object *object, uint32_t number, struct part *out_part,
                               uint64_t *out_offset)
{
    if (object->layout != LAYOUT_PARTS)
        return FAIL(ERR_NOT_FOUND, "part=%u", number);
    uint32_t level = 0;
    TRY(meta_feature_level(io, client, &level));
    struct part_find_query query = {.object = *object, .number = number};
    TRY(level_has(level, FEATURE_GUARDED_MANIFESTS)
            ? client_query_owner(io, client, position_of(object), &part_find_query, &query, NULL)
            : find_part_by_listing(io, client, &query));
    *out_part = query.part;
    *out_offset = query.offset;
    return OK;
}

/* --- multipart --- */

enum err meta_upload_create(struct io *io, struct meta_client *client,
                            const struct upload_create *create, uint64_t *out_upload_id)
{
    TRY(client_check_key(create->key));
    TRY(check_attributes(create->attributes, create->tags));
    TRY(check_acl(create->protection.acl));
    TRY(check_conditions(&create->conditions));
    bool is_protected = object_is_protected(&create->protection);
    struct command command = {
        .type = is_protected ? COMMAND_UPLOAD_CREATE_PROTECTED : COMMAND_UPLOAD_CREATE,
        .upload = {.bucket_id = create->bucket_id,
                   .key = create->key,
                   .attributes = create->attributes,
                   .tags = create->tags,
                   .checksum_algorithm = create->checksum_algorithm,
                   .checksum_type = create->checksum_type,
                   .protection = create->protection,
                   .conditions = create->conditions},
    };
    set_class(create->storage_class, COMMAND_UPLOAD_CREATE_CLASS, &command,
              &command.upload.storage_class);
    TRY(set_encryption(create->encryption, COMMAND_UPLOAD_CREATE_ENCRYPTED, &command,
                       &command.upload.encryption));
    if (create->conditions.kind != CONDITION_NONE)
        command.type = COMMAND_UPLOAD_CREATE_CONDITIONAL;
    struct object_written written;
    TRY(propose_written(io, client, &command, &written));
    *out_upload_id = written.stamp;
    return OK;
}

enum err meta_upload_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                          struct slice key, uint64_t upload_id, struct upload **out_upload)
{
    struct upload_find_query query = {.bucket_id = bucket_id, .key = key, .upload_id = upload_id};
    TRY(client_query(io, client, &upload_find_query, &query));
    *out_upload = query.upload;
    return OK;
}

enum err meta_part_put(struct io *io, struct meta_client *client, uint64_t upload_id,
                       uint32_t part_number, const struct object_put *put,
                       struct object_written *out_written)
{
    TRY(check_put(put));
    if ((part_number == 0 && put->encryption.bytes == 0) || part_number > META_PARTS_MAX)
        return FAIL(ERR_INVALID, "invalid part number=%u", part_number);
    struct command command = put_command(COMMAND_PART_PUT, put);
    command.put.upload_id = upload_id;
    command.put.part_number = part_number;
    if (put->conditions.kind == CONDITION_ABSENT)
        command.put.conditions.kind = CONDITION_ABSENT;
    TRY(set_encryption(put->encryption, COMMAND_PART_PUT_ENCRYPTED, &command,
                       &command.put.encryption));
    return propose_put(io, client, &command, put, out_written);
}

bool meta_part_copy_is_possible(struct meta_client *client, const struct part_copy *copy)
{
    return !client_separates(client, (struct key_position){copy->bucket_id, copy->key},
                             (struct key_position){copy->source_bucket_id, copy->source_key});
}

enum err meta_part_copy(struct io *io, struct meta_client *client, const struct part_copy *copy,
                        struct object_written *out_written)
{
    assert(copy->part_number <= META_PARTS_MAX);
    TRY(client_check_key(copy->source_key));
    TRY(client_check_key(copy->key));
    TRY(check_sums(&copy->etag, &copy->checksum));
    if (!meta_part_copy_is_possible(client, copy))
        return ERR_MOVED;
    struct command command = {.type = COMMAND_PART_COPY, .part_copy = *copy};
    return propose_written(io, client, &command, out_written);
}

enum err meta_part_list(struct io *io, struct meta_client *client, uint64_t bucket_id,
                        struct slice key, uint64_t upload_id, uint32_t after, uint32_t max,
                        struct part_page **out_page)
{
    if (max == 0 || max > META_PARTS_MAX)
        return FAIL(ERR_INVALID, "invalid part list max=%u", max);
    struct part_list_query query = {
        .bucket_id = bucket_id, .key = key, .upload_id = upload_id, .after = after, .max = max};
    TRY(client_query(io, client, &part_list_query, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_upload_complete(struct io *io, struct meta_client *client,
                              const struct upload_complete *complete,
                              struct object_written *out_written)
{
    TRY(client_check_key(complete->key));
    TRY(check_sums(&complete->etag, &complete->checksum));
    TRY(check_conditions(&complete->conditions));
    if (complete->part_count == 0 || complete->part_count > META_PARTS_MAX)
        return FAIL(ERR_INVALID, "invalid completion parts=%u", complete->part_count);
    struct command command = {
        .type = COMMAND_UPLOAD_COMPLETE,
        .complete = {.bucket_id = complete->bucket_id,
                     .key = complete->key,
                     .upload_id = complete->upload_id,
                     .conditions = complete->conditions,
                     .part_count = complete->part_count,
                     .etag = complete->etag,
                     .checksum = complete->checksum},
    };
    AUTO_FREE struct part_name *parts = mem_alloc_array(complete->part_count, sizeof *parts);
    for (uint32_t i = 0; i < complete->part_count; i++) {
        uint32_t number = complete->parts[i].number;
        /* 0 is refused in apply; a larger number than there can be is refused as well. */
        parts[i] = (struct part_name){.number = number > META_PARTS_MAX ? 0 : number,
                                      .id = complete->parts[i].id};
    }
    command.complete.parts = parts;
    return propose_written(io, client, &command, out_written);
}

enum err meta_upload_abort(struct io *io, struct meta_client *client, uint64_t bucket_id,
                           struct slice key, uint64_t upload_id)
{
    TRY(client_check_key(key));
    struct command command = {
        .type = COMMAND_UPLOAD_ABORT,
        .upload = {.bucket_id = bucket_id, .key = key, .upload_id = upload_id},
    };
    return client_command(io, client, &command);
}
