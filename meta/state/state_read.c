/* Reads of single things, and of what belongs to one object. */
#include "state_read.h"

#include "base/array.h"
#include "bucket_cache.h"
#include "meta/chunks.h"
#include "read.h"
#include "snapshot_rows.h"
#include "state_replication.h"
#include "state_snapshot.h"
#include <assert.h>
#include <inttypes.h>

enum { REREADS_MAX = 64 };

/* --- cluster role --- */

enum err state_bucket_find(struct lane *lane, struct state *state, struct slice name,
                           struct bucket_row *out_row)
{
    if (name.bytes > META_BUCKET_NAME_BYTES_MAX)
        return FAIL(ERR_NOT_FOUND, "bucket name too long");
    struct bucket_cache *cache = state_bucket_cache(state);
    uint64_t version = bucket_cache_version(cache);
    if (bucket_cache_get(cache, version, name, out_row))
        return OK;
    struct row_key key = row_key_bytes(TABLE_BUCKET_NAME, name);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    TRY(read_row(lane, state, &key, &value));
    TRY(bucket_row_decode(bytes_slice(&value), out_row));
    bucket_cache_put(cache, version, out_row);
    return OK;
}

static enum err read_root(struct lane *lane, struct state *state, struct bytes *value,
                          struct slice *out_access_key)
{
    struct row_key key = row_key_table(TABLE_ROOT);
    TRY(read_row(lane, state, &key, value));
    return bytes_row_decode(bytes_slice(value), out_access_key);
}

enum err state_identity_find(struct lane *lane, struct state *state, struct slice access_key,
                             struct identity *out_identity)
{
    struct identity identity = {0};
    if (access_key.bytes >= sizeof identity.access_key)
        return FAIL(ERR_NOT_FOUND, "access key too long");
    struct row_key key = row_key_bytes(TABLE_IDENTITY, access_key);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct identity_row row;
    TRY(read_row(lane, state, &key, &value));
    TRY(identity_row_decode(bytes_slice(&value), &row));
    memcpy(identity.access_key, access_key.data, access_key.bytes);
    memcpy(identity.secret_key, row.secret_key.data, row.secret_key.bytes);
    AUTO_VALUE(bytes) root_value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice root = {0};
    enum err err = read_root(lane, state, &root_value, &root);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    identity.root = err == OK && slice_equal(root, access_key);
    *out_identity = identity;
    return OK;
}

enum err state_identity_root(struct lane *lane, struct state *state, struct identity *out_identity)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice root = {0};
    TRY(read_root(lane, state, &value, &root));
    return state_identity_find(lane, state, root, out_identity);
}

enum err state_access_find(struct lane *lane, struct state *state, enum access_kind kind,
                           struct slice name, struct bytes *out_value)
{
    if (name.bytes == 0 || name.bytes > META_ACCESS_NAME_BYTES_MAX)
        return FAIL(ERR_NOT_FOUND, "invalid name");
    struct row_key key = row_key_access(kind, name);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice record = {0};
    TRY(read_row(lane, state, &key, &value));
    TRY(bytes_row_decode(bytes_slice(&value), &record));
    bytes_append(out_value, record);
    return OK;
}

/* --- buckets of the object role --- */

/* `out_value` is NULL to learn only whether it exists. */
static enum err read_config(struct lane *lane, struct state *state, struct bucket_config_id id,
                            struct bytes *out_value)
{
    struct bucket_cache *cache = state_bucket_cache(state);
    uint64_t version = bucket_cache_version(cache);
    bool exists = false;
    if (bucket_cache_get_config(cache, version, id, &exists, out_value))
        return exists ? OK : FAIL(ERR_NOT_FOUND, "no such configuration");
    struct row_key key = row_key_bucket_config(id.bucket_id, id.kind);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    enum err err = read_row(lane, state, &key, &value);
    if (err == ERR_NOT_FOUND)
        bucket_cache_put_config(cache, version, id, NULL);
    TRY(err);
    struct slice config = {0};
    TRY(bytes_row_decode(bytes_slice(&value), &config));
    bucket_cache_put_config(cache, version, id, &config);
    if (out_value != NULL)
        bytes_append(out_value, config);
    return OK;
}

enum err state_bucket_has(struct lane *lane, struct state *state, uint64_t bucket_id,
                          enum bucket_config_kind kind)
{
    if (!state_any_bucket_has(state, kind))
        return ERR_NOT_FOUND;
    return read_config(lane, state, (struct bucket_config_id){bucket_id, kind}, NULL);
}

enum err state_bucket_config_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                                  enum bucket_config_kind kind, struct bytes *out_value)
{
    return read_config(lane, state, (struct bucket_config_id){bucket_id, kind}, out_value);
}

static enum err try_config(struct state *state, uint64_t bucket_id, enum bucket_config_kind kind,
                           struct bytes *out_value)
{
    if (!state_any_bucket_has(state, kind))
        return ERR_NOT_FOUND;
    return read_config(NULL, state, (struct bucket_config_id){bucket_id, kind}, out_value);
}

/* The list outlives the last snapshot. */
static bool may_have_snapshots(struct state *state, uint64_t bucket_id)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    AUTO(snapshot_list) list = NULL;
    enum err err = try_config(state, bucket_id, BUCKET_CONFIG_SNAPSHOTS, &value);
    if (err == OK)
        err = snapshot_list_decode(bytes_slice(&value), &list);
    return err == OK ? list->count > 0 : err != ERR_NOT_FOUND;
}

enum deletion_residue state_deletion_residue(struct state *state, const struct command *command)
{
    enum command_type type = command->type;
    if (type == COMMAND_REPLICATION_UPDATE) /* a marker, or the record of a deletion */
        return RESIDUE_POSSIBLE;
    bool expires = type == COMMAND_EXPIRE && expire_is_of_version(command->expire.kind);
    if (!expires && type != COMMAND_OBJECT_DELETE && type != COMMAND_VERSION_DELETE)
        return RESIDUE_NONE;
    uint64_t bucket_id = expires ? command->expire.bucket_id : command->delete.bucket_id;
    if (expires ? command->expire.kind == EXPIRE_CURRENT : type == COMMAND_OBJECT_DELETE) {
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        enum err err = try_config(state, bucket_id, BUCKET_CONFIG_VERSIONING, &value);
        if (err == OK && value.bytes > 0 && value.data[0] == VERSIONING_ENABLED)
            return RESIDUE_MARKER;
        if (err != ERR_NOT_FOUND)
            return RESIDUE_POSSIBLE;
    }
    bool is_plain =
        try_config(state, bucket_id, BUCKET_CONFIG_NOTIFICATION, NULL) == ERR_NOT_FOUND &&
        try_config(state, bucket_id, BUCKET_CONFIG_REPLICATION, NULL) == ERR_NOT_FOUND &&
        !may_have_snapshots(state, bucket_id);
    return is_plain ? RESIDUE_NONE : RESIDUE_POSSIBLE;
}

/* --- objects --- */

/* Everything in one allocation: the object, its blocks, then bytes. */
static struct object *object_build(uint64_t bucket_id, struct slice key,
                                   const struct version_row *row, struct slice inline_bytes)
{
    uint32_t count = row_block_count(row->blocks);
    size_t block_bytes = count * sizeof(struct block_ref);
    struct object *object =
        mem_alloc(sizeof *object + block_bytes + key.bytes + row->attributes.bytes +
                  row->tags.bytes + row->acl.bytes + row->encryption.bytes + inline_bytes.bytes);
    struct block_ref *blocks = (struct block_ref *)(object + 1);
    for (uint32_t i = 0; i < count; i++)
        blocks[i] = row_block(row->blocks, i);
    uint8_t *at = (uint8_t *)(blocks + count);
    struct slice *texts[] = {&object->key, &object->attributes, &object->tags,
                             &object->acl, &object->encryption, &object->inline_bytes};
    *object = (struct object){
        .bucket_id = bucket_id,
        .key = key,
        .stamp = row->stamp,
        .serial = row->serial,
        .replication = row->replication,
        .has_id = row->has_id,
        .is_marker = row->is_marker,
        .lock = row->lock,
        .modified_ms = row->modified_ms,
        .renamed_ms = row->renamed_ms,
        .has_rename_lock = row->has_rename_lock,
        .bytes = row->bytes,
        .etag = row->etag,
        .checksum = row->checksum,
        .attributes = row->attributes,
        .tags = row->tags,
        .acl = row->acl,
        .encryption = row->encryption,
        .storage_class = row->storage_class,
        .layout = row->layout,
        .block_count = count,
        .blocks = count == 0 ? NULL : blocks,
        .pack = row->pack,
        .upload_id = row->upload_id,
        .manifest = row->manifest,
        .write_id = row->write_id,
        .inline_bytes = inline_bytes,
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        if (texts[i]->bytes > 0)
            memcpy(at, texts[i]->data, texts[i]->bytes);
        texts[i]->data = at;
        at += texts[i]->bytes;
    }
    return object;
}

/* --- versions that were kept (state_version.c) --- */

/* The newest one of a key without a current version: a delete marker. */
static enum err read_marker(struct lane *lane, struct state *state, uint64_t bucket_id,
                            struct slice key, struct bytes *value)
{
    TRY(state_bucket_has(lane, state, bucket_id, BUCKET_CONFIG_VERSIONING));
    if (lane == NULL)
        return ERR_WOULD_BLOCK;
    struct row_key all = row_key_history(bucket_id, key, 0);
    all.bytes -= sizeof(uint64_t);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &all);
    kv_iterator_seek(iterator, row_key_slice(&all));
    if (!kv_iterator_valid(iterator)) {
        enum err err = kv_iterator_error(iterator);
        return err == OK ? FAIL(ERR_NOT_FOUND, "no version") : err;
    }
    bytes_append(value, kv_iterator_value(iterator));
    return OK;
}

static enum err read_kept(struct lane *lane, struct state *state, uint64_t bucket_id,
                          struct slice key, const struct version_ref *ref, struct bytes *value)
{
    uint64_t stamp = ref->stamp;
    if (ref->choice == VERSION_CURRENT)
        return FAIL(ERR_NOT_FOUND, "no current version");
    if (ref->choice == VERSION_LATEST)
        return read_marker(lane, state, bucket_id, key, value);
    if (ref->choice == VERSION_NULL) {
        struct row_key null_key = row_key_null(bucket_id, key);
        AUTO_VALUE(bytes) number = {.max = ROW_VALUE_BYTES_MAX};
        TRY(read_row(lane, state, &null_key, &number));
        TRY(number_row_decode(bytes_slice(&number), &stamp));
    }
    struct row_key at = ref->choice == VERSION_PRESERVED ? row_key_preserved(bucket_id, key, stamp)
                                                         : row_key_history(bucket_id, key, stamp);
    return read_row(lane, state, &at, value);
}

static enum err read_current(struct lane *lane, struct state *state, uint64_t bucket_id,
                             struct slice key, const struct version_ref *ref, struct bytes *value,
                             struct version_row *out_row)
{
    struct row_key current = row_key_current(bucket_id, key);
    bytes_clear(value);
    TRY(read_row(lane, state, &current, value));
    TRY(version_row_decode(bytes_slice(value), out_row));
    return version_row_is_meant(out_row, ref) ? OK : ERR_NOT_FOUND;
}

/* Current, kept, and current again: a version may have changed its place meanwhile, either way. */
static enum err read_version(struct lane *lane, struct state *state, uint64_t bucket_id,
                             struct slice key, const struct version_ref *ref, struct bytes *value,
                             struct version_row *out_row)
{
    if (ref->choice == VERSION_IN_SNAPSHOT)
        return state_snapshot_version(lane, state, (struct key_position){bucket_id, key},
                                      ref->stamp, value, out_row);
    enum err err = read_current(lane, state, bucket_id, key, ref, value, out_row);
    if (err != ERR_NOT_FOUND || ref->choice == VERSION_CURRENT)
        return err;
    bytes_clear(value);
    err = read_kept(lane, state, bucket_id, key, ref, value);
    if (err == ERR_NOT_FOUND)
        return read_current(lane, state, bucket_id, key, ref, value, out_row);
    TRY(err);
    return version_row_decode(bytes_slice(value), out_row);
}

static enum err take_found(struct found_version *found, struct bytes *value,
                           struct version_row *out_row)
{
    bytes_append(value, slice_of(found->row, found->bytes));
    found->bytes = 0;
    return version_row_decode(bytes_slice(value), out_row);
}

/* ERR_STALE: the version was replaced or packed between the two reads. */
static enum err object_read(struct lane *lane, struct state *state, uint64_t bucket_id,
                            struct slice key, const struct version_ref *ref, bool inline_too,
                            struct found_version *found, struct object **out_object)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct version_row row;
    TRY(found->bytes > 0 ? take_found(found, &value, &row)
                         : read_version(lane, state, bucket_id, key, ref, &value, &row));
    AUTO_VALUE(bytes) inline_value = {.max = ROW_VALUE_BYTES_MAX};
    struct slice inline_bytes = inline_too ? row.body : (struct slice){0};
    if (inline_too && version_row_has_inline_row(&row)) {
        struct row_key inline_key = row_key_inline(bucket_id, &row);
        enum err err = read_row(lane, state, &inline_key, &inline_value);
        if (err == ERR_WOULD_BLOCK && value.bytes <= sizeof found->row) {
            memcpy(found->row, value.data, value.bytes);
            found->bytes = (uint16_t)value.bytes;
        }
        if (err != OK)
            return err == ERR_NOT_FOUND ? ERR_STALE : err;
        TRY(bytes_row_decode(bytes_slice(&inline_value), &inline_bytes));
        uint64_t expected = chunks_bytes_of(row.bytes, row.encryption);
        if (inline_bytes.bytes != expected)
            return FAIL(ERR_CORRUPT, "inline data size mismatch bytes=%zu expected=%" PRIu64,
                        inline_bytes.bytes, expected);
    }
    enum err shows_id =
        row.has_id ? OK : state_bucket_has(lane, state, bucket_id, BUCKET_CONFIG_VERSIONING);
    if (shows_id != ERR_NOT_FOUND)
        TRY(shows_id);
    bool is_in_snapshot = ref->choice == VERSION_IN_SNAPSHOT;
    if (is_in_snapshot)
        version_row_detach(&row); /* it may still be the current row */
    TRY(state_replication_confirm(lane, state, bucket_id, &row.replication.status));
    *out_object = object_build(bucket_id, key, &row, inline_bytes);
    (*out_object)->shows_id = shows_id == OK && !is_in_snapshot;
    return OK;
}

static bool key_is_valid(struct slice key)
{
    return key.bytes > 0 && key.bytes <= META_KEY_BYTES_MAX && slice_find(key, 0) == key.bytes;
}

enum err state_object_resume(struct lane *lane, struct state *state, uint64_t bucket_id,
                             struct slice key, const struct version_ref *ref, bool inline_too,
                             struct found_version *found, struct object **out_object)
{
    if (lane == NULL)
        found->bytes = 0; /* of an attempt that was abandoned */
    if (!key_is_valid(key))
        return FAIL(ERR_NOT_FOUND, "invalid key");
    for (unsigned i = 0; i < REREADS_MAX; i++) {
        enum err err = object_read(lane, state, bucket_id, key, ref, inline_too, found, out_object);
        if (err != ERR_STALE)
            return err;
    }
    return FAIL(ERR_CORRUPT, "version without its inline bytes");
}

enum err state_object_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                           struct slice key, const struct version_ref *ref, bool inline_too,
                           struct object **out_object)
{
    return state_object_resume(lane, state, bucket_id, key, ref, inline_too,
                               &(struct found_version){0}, out_object);
}

enum err state_upload_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                           struct slice key, uint64_t upload_id, struct upload **out_upload)
{
    if (!key_is_valid(key))
        return FAIL(ERR_NOT_FOUND, "invalid key");
    struct row_key row_key = row_key_upload(bucket_id, key, upload_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct upload_row row;
    TRY(read_row(lane, state, &row_key, &value));
    TRY(upload_row_decode(bytes_slice(&value), &row));
    struct upload *upload =
        mem_alloc(sizeof *upload + key.bytes + row.attributes.bytes + row.tags.bytes +
                  row.protection.acl.bytes + row.encryption.bytes);
    uint8_t *at = (uint8_t *)(upload + 1);
    memcpy(at, key.data, key.bytes);
    if (row.attributes.bytes > 0)
        memcpy(at + key.bytes, row.attributes.data, row.attributes.bytes);
    uint8_t *tags = at + key.bytes + row.attributes.bytes;
    if (row.tags.bytes > 0)
        memcpy(tags, row.tags.data, row.tags.bytes);
    uint8_t *acl = tags + row.tags.bytes;
    if (row.protection.acl.bytes > 0)
        memcpy(acl, row.protection.acl.data, row.protection.acl.bytes);
    uint8_t *encryption = acl + row.protection.acl.bytes;
    if (row.encryption.bytes > 0)
        memcpy(encryption, row.encryption.data, row.encryption.bytes);
    *upload = (struct upload){
        .bucket_id = bucket_id,
        .key = slice_of(at, key.bytes),
        .id = upload_id,
        .created_ms = row.created_ms,
        .checksum_algorithm = row.checksum_algorithm,
        .checksum_type = row.checksum_type,
        .storage_class = row.storage_class,
        .attributes = slice_of(at + key.bytes, row.attributes.bytes),
        .tags = slice_of(tags, row.tags.bytes),
        .encryption = slice_of(encryption, row.encryption.bytes),
        .protection = {.lock = row.protection.lock, .acl = slice_of(acl, row.protection.acl.bytes)},
        .conditions = row.conditions,
    };
    *out_upload = upload;
    return OK;
}

/* --- objects made of parts --- */

/* While the version's own referrer row is there, or that of an append to it, no part of its
 * manifest was freed: checked after the parts were read. */
static enum err manifest_check(struct lane *lane, struct state *state, const struct object *object)
{
    struct row_key prefix = row_key_1(TABLE_MANIFEST_REFERRER, object->manifest);
    struct row_key own =
        row_key_2(TABLE_MANIFEST_REFERRER, object->manifest, object_serial(object));
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    struct slice value = {0};
    kv_iterator_seek(iterator, row_key_slice(&own));
    TRY(kv_iterator_error(iterator));
    if (kv_iterator_valid(iterator)) {
        TRY(bytes_row_decode(kv_iterator_value(iterator), &value));
        if (slice_equal(kv_iterator_key(iterator), row_key_slice(&own)) ||
            slice_equal(value, MANIFEST_WAS_EXTENDED))
            return OK;
    }
    return FAIL(ERR_STALE, "version was deleted");
}

/* Ids and serials have one counter, so a later part was appended after the version was found. */
static bool is_of_version(const struct part *part, uint64_t serial)
{
    return part->id < serial;
}

struct extent_builder {
    uint64_t offset; /* where the extents begin */
    uint64_t serial; /* of the version */
    uint32_t max, capacity;
    bool encrypted;
    struct extent_page *page;
};

static enum err extents_of_part(struct lane *lane, struct state *state, uint64_t manifest,
                                const struct part *part, uint64_t part_offset,
                                struct extent_builder *builder)
{
    struct row_key key = row_key_part(manifest, part->number);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct part_row row;
    TRY(read_row(lane, state, &key, &value));
    TRY(part_row_decode(bytes_slice(&value), &row));
    if (row.part.id != part->id)
        return FAIL(ERR_CORRUPT, "manifest names another part number=%u", part->number);
    struct extent_page *page = builder->page;
    uint32_t count = row_block_count(row.blocks);
    struct extent extent = {.offset = part_offset,
                            .part_number =
                                row.origin == PART_WAS_OBJECT ? 0 : (uint16_t)part->number};
    for (uint32_t i = 0; i < count && page->count < builder->max; i++) {
        extent = extent_after(&extent, row_block(row.blocks, i), builder->encrypted,
                              part_offset + part->bytes);
        if (extent.offset + extent.bytes <= builder->offset)
            continue;
        ARRAY_APPEND(page->extents, page->count, builder->capacity, extent);
    }
    return OK;
}

static enum err extents_of_segment(struct lane *lane, struct state *state, uint64_t manifest,
                                   struct slice key, struct slice value,
                                   struct extent_builder *builder)
{
    uint64_t numbers[3];
    struct manifest_row segment;
    TRY(row_key_read_numbers(key, TABLE_MANIFEST, 3, numbers));
    TRY(manifest_row_decode(value, &segment));
    uint64_t at = numbers[1];
    for (uint32_t i = 0; i < segment.count && builder->page->count < builder->max; i++) {
        const struct part *part = &segment.parts[i];
        uint64_t end = at + part->bytes;
        if (end > builder->offset && part->bytes > 0 && is_of_version(part, builder->serial))
            TRY(extents_of_part(lane, state, manifest, part, at, builder));
        at = end;
    }
    return OK;
}

static enum err extents_read(struct lane *lane, struct state *state, uint64_t manifest,
                             struct extent_builder *builder)
{
    struct row_key prefix = row_key_1(TABLE_MANIFEST, manifest);
    struct row_key behind = row_key_3(TABLE_MANIFEST, manifest, builder->offset, UINT64_MAX);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek_before(iterator, row_key_slice(&behind));
    for (; kv_iterator_valid(iterator) && builder->page->count < builder->max;
         kv_iterator_next(iterator))
        TRY(extents_of_segment(lane, state, manifest, kv_iterator_key(iterator),
                               kv_iterator_value(iterator), builder));
    return kv_iterator_error(iterator);
}

enum err state_guarded_extents(struct lane *lane, struct state *state, const struct object *object,
                               uint64_t offset, uint32_t max, struct extent_page **out_page)
{
    assert(object->layout == LAYOUT_PARTS);
    AUTO(extent_page) page = mem_new(struct extent_page);
    struct extent_builder builder = {.offset = offset,
                                     .serial = object_serial(object),
                                     .max = max,
                                     .encrypted = object->encryption.bytes > 0,
                                     .page = page};
    enum err err = extents_read(lane, state, object->manifest, &builder);
    if (err == ERR_NOT_FOUND || (err == OK && page->count == 0))
        TRY(manifest_check(lane, state, object));
    if (err == ERR_NOT_FOUND)
        return FAIL(ERR_CORRUPT, "manifest names a missing part");
    TRY(err);
    *out_page = TAKE(page);
    return OK;
}

enum err state_object_extents(struct lane *lane, struct state *state, const struct object *object,
                              uint64_t offset, uint32_t max, struct extent_page **out_page)
{
    AUTO(extent_page) page = NULL;
    TRY(state_guarded_extents(lane, state, object, offset, max, &page));
    TRY(manifest_check(lane, state, object));
    *out_page = TAKE(page);
    return OK;
}

/* Of the first part of a segment. */
struct segment_start {
    uint64_t offset, number;
};

/* Of the segment under the iterator; zero if there is none. */
static enum err segment_under(const struct kv_iterator *iterator, struct segment_start *out_start)
{
    uint64_t numbers[3] = {0};
    TRY(kv_iterator_error(iterator));
    if (kv_iterator_valid(iterator))
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_MANIFEST, 3, numbers));
    *out_start = (struct segment_start){numbers[1], numbers[2]};
    return OK;
}

static enum err seek_offset(struct kv_iterator *iterator, uint64_t manifest, uint64_t offset,
                            struct segment_start *out_start)
{
    struct row_key behind = row_key_3(TABLE_MANIFEST, manifest, offset, UINT64_MAX);
    kv_iterator_seek_before(iterator, row_key_slice(&behind));
    return segment_under(iterator, out_start);
}

/* Move to the last segment that begins at or before the part `number`, or else to the first.
 * Segments are keyed by offset, which is interpolated: if the parts have one size, that is at most
 * a step away. No value is decoded on the way. */
static enum err seek_part(struct kv_iterator *iterator, uint64_t manifest, uint64_t number,
                          struct segment_start *out_start)
{
    struct segment_start start;
    TRY(seek_offset(iterator, manifest, UINT64_MAX, &start));
    if (start.number > number) {
        uint64_t guess = number > 1 ? start.offset / (start.number - 1) * (number - 1) : 0;
        TRY(seek_offset(iterator, manifest, guess, &start));
        while (kv_iterator_valid(iterator) && start.number <= number) {
            kv_iterator_next(iterator);
            TRY(segment_under(iterator, &start));
        }
    }
    while (start.number > number) {
        kv_iterator_previous(iterator);
        TRY(segment_under(iterator, &start));
    }
    if (!kv_iterator_valid(iterator)) {
        struct row_key first = row_key_1(TABLE_MANIFEST, manifest);
        kv_iterator_seek(iterator, row_key_slice(&first));
    }
    return segment_under(iterator, out_start);
}

enum err state_object_part_find(struct lane *lane, struct state *state, const struct object *object,
                                uint32_t number, struct part *out_part, uint64_t *out_offset)
{
    assert(object->layout == LAYOUT_PARTS);
    struct row_key prefix = row_key_1(TABLE_MANIFEST, object->manifest);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    struct segment_start start;
    struct manifest_row segment = {.count = 0};
    TRY(seek_part(iterator, object->manifest, number, &start));
    if (kv_iterator_valid(iterator))
        TRY(manifest_row_decode(kv_iterator_value(iterator), &segment));
    TRY(manifest_check(lane, state, object));
    uint64_t offset = start.offset;
    for (const struct part *part = segment.parts; part < segment.parts + segment.count; part++) {
        if (part->number == number && is_of_version(part, object_serial(object))) {
            *out_part = *part;
            *out_offset = offset;
            return OK;
        }
        offset += part->bytes;
    }
    return FAIL(ERR_NOT_FOUND, "part=%u", number);
}

/* The page gets parts with number > after; *capacity is of its array. */
static void part_add(struct part_page *page, uint32_t *capacity, const struct part *part,
                     uint32_t after, uint32_t max)
{
    if (part->number <= after)
        return;
    if (page->count == max) {
        page->truncated = true;
        return;
    }
    ARRAY_APPEND(page->parts, page->count, *capacity, *part);
}

enum err state_object_parts(struct lane *lane, struct state *state, const struct object *object,
                            uint32_t after, uint32_t max, struct part_page **out_page)
{
    assert(object->layout == LAYOUT_PARTS);
    AUTO(part_page) page = mem_new(struct part_page);
    uint32_t capacity = 0;
    struct row_key prefix = row_key_1(TABLE_MANIFEST, object->manifest);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    TRY(seek_part(iterator, object->manifest, after + (uint64_t)1, &(struct segment_start){0}));
    for (; kv_iterator_valid(iterator) && !page->truncated; kv_iterator_next(iterator)) {
        struct manifest_row segment;
        TRY(manifest_row_decode(kv_iterator_value(iterator), &segment));
        for (uint32_t i = 0; i < segment.count && !page->truncated; i++) {
            if (is_of_version(&segment.parts[i], object_serial(object)))
                part_add(page, &capacity, &segment.parts[i], after, max);
        }
    }
    TRY(kv_iterator_error(iterator));
    TRY(manifest_check(lane, state, object));
    *out_page = TAKE(page);
    return OK;
}

/* Parts first, then the upload: an upload that is still open had all its parts before. */
enum err state_part_list(struct lane *lane, struct state *state, uint64_t bucket_id,
                         struct slice key, uint64_t upload_id, uint32_t after, uint32_t max,
                         struct part_page **out_page)
{
    AUTO(part_page) page = mem_new(struct part_page);
    uint32_t capacity = 0;
    struct row_key prefix = row_key_1(TABLE_PART, upload_id);
    struct row_key from = row_key_part(upload_id, after);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (; kv_iterator_valid(iterator) && !page->truncated; kv_iterator_next(iterator)) {
        struct part_row row;
        TRY(part_row_decode(kv_iterator_value(iterator), &row));
        part_add(page, &capacity, &row.part, after, max);
    }
    TRY(kv_iterator_error(iterator));
    AUTO(upload) upload = NULL;
    TRY(state_upload_find(lane, state, bucket_id, key, upload_id, &upload));
    *out_page = TAKE(page);
    return OK;
}
