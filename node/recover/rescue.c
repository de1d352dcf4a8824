/* The bucket and the copying; see rescue.h. */
#include "rescue.h"

#include "base/array.h"
#include "base/compare.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "gateway/bucket_setting.h"
#include "meta/chunks.h"
#include "meta/lost_found_bucket.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "meta/storage_class.h"
#include "range_survey.h"
#include "s3/checksum.h"

#include <inttypes.h>

enum { BUCKETS_MAX = 10000, COPY_TRIES = 3, RETRY_MS = 200, FAILURES_LOGGED_MAX = 100 };
/* Of "VERSION-CLASS" at the end of a complete version's key. */
enum { LABELS_BYTES_MAX = 16 + 1 + STORAGE_CLASS_NAME_BYTES_MAX };

enum err rescue_new(struct io *io, struct node *node, struct rescue **out_rescue)
{
    AUTO(rescue) rescue = mem_new(struct rescue);
    rescue->node = node;
    rescue->meta = node_meta_client(node);
    rescue->storage = storage_client_new(node_storage(node));
    rescue->reader = stray_reader_new(rescue->storage);
    rescue->methods = digest_methods_new();
    rescue->coder = frame_coder_new();
    rescue->rested_ns = io_now_ns(io);
    TRY(rescue_find_bucket(io, rescue->meta, &rescue->bucket));
    *out_rescue = TAKE(rescue);
    return OK;
}

void rescue_free(struct rescue *rescue)
{
    if (rescue == NULL)
        return;
    frame_coder_free(rescue->coder);
    digest_methods_free(rescue->methods);
    stray_reader_free(rescue->reader);
    storage_client_free(rescue->storage);
    mem_free(rescue);
}

enum err rescue_check_ranges(struct io *io, struct meta_client *meta)
{
    AUTO(range_survey) survey = NULL;
    TRY(range_survey_take(io, meta, &survey));
    for (uint32_t i = 1; i < survey->directory->count; i++) {
        if (!survey->ranges[i].is_available)
            return FAIL(ERR_BUSY, "a key range is unavailable");
    }
    return OK;
}

/* --- the bucket --- */

enum err rescue_find_bucket(struct io *io, struct meta_client *meta, struct bucket *out_bucket)
{
    AUTO(bucket_page) page = NULL;
    TRY(meta_bucket_list(io, meta, SLICE_LITERAL(RESCUE_BUCKET), slice_of(NULL, 0), BUCKETS_MAX,
                         &page));
    *out_bucket = (struct bucket){0};
    for (uint32_t i = 0; i < page->count && out_bucket->id == 0; i++) {
        if (bucket_is_lost_found(&page->buckets[i]))
            *out_bucket = page->buckets[i];
    }
    return OK;
}

static enum err create_bucket(struct io *io, struct rescue *rescue)
{
    for (unsigned i = 1; rescue->bucket.id == 0 && i <= BUCKETS_MAX; i++) {
        AUTO_STRING name = i == 1 ? mem_format(RESCUE_BUCKET) : mem_format(RESCUE_BUCKET "-%u", i);
        struct bucket bucket;
        enum err err =
            meta_bucket_create(io, rescue->meta, slice_of_text(name),
                               SLICE_LITERAL(LOST_FOUND_OWNER), slice_of(NULL, 0), &bucket);
        if (err != ERR_EXISTS)
            TRY(err);
        if (bucket_is_lost_found(&bucket))
            rescue->bucket = bucket;
    }
    return rescue->bucket.id != 0 ? OK : FAIL(ERR_LIMIT, "no name is free for lost-and-found");
}

static enum err put_setting(struct io *io, const struct rescue *rescue,
                            enum bucket_config_kind kind, const char *document)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum s3_error error =
        bucket_setting_encode(kind, slice_of_text(document), &(struct s3_failure){0}, &value);
    assert(error == S3_OK);
    return meta_bucket_config_put(io, rescue->meta, rescue->bucket.id, kind, bytes_slice(&value));
}

/* With object lock and ACLs enabled, the copies show both through S3, and the metadata enforces
 * their locks (I139). The ACLs admit nobody (I127). Every copy is the null version of its key. */
static enum err prepare_bucket(struct io *io, struct rescue *rescue)
{
    static const uint8_t versioning = VERSIONING_ENABLED;
    uint8_t lock[LOCK_DEFAULT_BYTES];
    if (rescue->is_configured)
        return OK;
    lock_default_encode(&(struct lock_default){.mode = LOCK_NONE}, lock);
    TRY(create_bucket(io, rescue));
    TRY(meta_bucket_config_put(io, rescue->meta, rescue->bucket.id, BUCKET_CONFIG_VERSIONING,
                               slice_of(&versioning, sizeof versioning)));
    TRY(meta_bucket_config_put(io, rescue->meta, rescue->bucket.id, BUCKET_CONFIG_OBJECT_LOCK,
                               slice_of(lock, sizeof lock)));
    TRY(put_setting(io, rescue, BUCKET_CONFIG_OWNERSHIP,
                    "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership>"
                    "</Rule></OwnershipControls>"));
    rescue->is_configured = true;
    return OK;
}

/* --- discards --- */

enum { DISCARD_ROW = 2 }; /* of SETTING_LOST_FOUND; no node has this id (rpc/gateway_id.h) */

enum err rescue_announce_discard(struct io *io, struct meta_client *meta)
{
    uint8_t id[sizeof(uint64_t)];
    io_random(io, id, sizeof id);
    return meta_setting_put(io, meta, SETTING_LOST_FOUND, DISCARD_ROW, NULL,
                            slice_of(id, sizeof id));
}

enum err rescue_read_discard(struct io *io, struct meta_client *meta, uint64_t *out_id)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, meta, SETTING_LOST_FOUND, DISCARD_ROW, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_id = value.bytes == sizeof *out_id ? load_u64(bytes_slice(&value).data) : 0;
    return OK;
}

/* A discard that has raced with a new recovery does not end the search of that recovery. */
static enum err look_for_discard(struct io *io, struct rescue *rescue)
{
    uint64_t id = 0;
    struct meta_recovery record;
    TRY(rescue_read_discard(io, rescue->meta, &id));
    if (id == rescue->discard_id)
        return OK;
    TRY(meta_recovery_find(io, rescue->meta, &record));
    rescue->discard_id = id;
    rescue->is_discarded |= !record.holds;
    rescue->is_configured = false;
    return rescue_find_bucket(io, rescue->meta, &rescue->bucket);
}

static bool is_unwanted(struct io *io, const struct rescue *rescue, const struct find *find)
{
    return rescue->is_discarded && !object_lock_holds(&find->object->lock, io_wall_ms(io));
}

/* --- finds and their keys --- */

void find_deinit(struct find *find)
{
    mem_free(find->extents);
}

void find_extend(struct find *find, const struct extent *extents, uint32_t count)
{
    assert(count > 0);
    ARRAY_RESIZE(find->extents, find->extent_count + count);
    memcpy(find->extents + find->extent_count, extents, count * sizeof *extents);
    find->extent_count += count;
}

/* The same for a version and for its records. */
static uint64_t id_of(const struct object *object)
{
    AUTO_VALUE(bytes) fields = {.max = 2 * META_KEY_BYTES_MAX};
    bool is_put = object->layout == LAYOUT_BLOCKS;
    encode_u64(&fields, object->bucket_id);
    encode_u64(&fields, is_put ? object->write_id.volume : object->upload_id);
    encode_u64(&fields, is_put                   ? object->write_id.sequence
                        : object->upload_id == 0 ? object->stamp
                                                 : 0);
    bytes_append(&fields, object->key);
    return hash64_of(bytes_slice(&fields));
}

static const char *const folders[] = {[FIND_COMPLETE] = "complete",
                                      [FIND_UNVERIFIED] = "unverified",
                                      [FIND_FRAGMENT] = "fragments",
                                      [FIND_PACK] = "packs"};

static bool is_copy(const struct find *find)
{
    struct slice key = find->object->key;
    bool has_folder = false;
    for (size_t i = 0; i < COUNT_OF(folders); i++)
        has_folder |= slice_equal_text(slice_first(key, slice_find(key, '/')), folders[i]);
    return find->may_be_copy && has_folder && slice_find(key, '@') < key.bytes;
}

/* The key up to its labels, which only complete versions have. An object's key that would be too
 * long loses its end, in whole UTF-8 characters. */
static char *stem_of(const struct find *find, enum find_kind kind)
{
    uint64_t id = id_of(find->object);
    AUTO_STRING head = mem_format("%s/%.*s/", folders[kind], SLICE_PRINT(find->bucket_name));
    AUTO_STRING tail =
        kind == FIND_FRAGMENT
            ? mem_format("@part%05u-block%03u-%016" PRIx64, find->part_number, find->ordinal, id)
            : mem_format("@%016" PRIx64 "%s", id, kind == FIND_COMPLETE ? "-" : "");
    size_t labels_bytes = kind == FIND_COMPLETE ? LABELS_BYTES_MAX : 0;
    struct slice whole = find->object->key;
    struct slice key =
        slice_first(whole, META_KEY_BYTES_MAX - strlen(head) - strlen(tail) - labels_bytes);
    while (key.bytes > 0 && key.bytes < whole.bytes && (whole.data[key.bytes] & 0xc0) == 0x80)
        key.bytes--;
    return mem_format("%s%.*s%s", head, SLICE_PRINT(key), tail);
}

/* An earlier copy keeps its key. */
static char *key_of(const struct find *find, const char *class_name)
{
    if (find->kind != FIND_COMPLETE)
        return stem_of(find, find->kind);
    if (is_copy(find))
        return slice_to_text(find->object->key);
    AUTO_STRING stem = stem_of(find, FIND_COMPLETE);
    return find->object->has_id
               ? mem_format("%s%016" PRIx64 "-%s", stem, find->object->stamp, class_name)
               : mem_format("%snull-%s", stem, class_name);
}

/* The first object whose key has the prefix. ERR_NOT_FOUND. */
static enum err look_up(struct io *io, const struct rescue *rescue, struct slice prefix,
                        struct object **out_object)
{
    struct list_query query = {.bucket_id = rescue->bucket.id, .prefix = prefix, .max = 1};
    AUTO(list_page) page = NULL;
    if (rescue->bucket.id == 0)
        return ERR_NOT_FOUND;
    TRY(meta_object_list(io, rescue->meta, &query, &page));
    if (page->count == 0)
        return ERR_NOT_FOUND;
    return meta_object_find(io, rescue->meta, query.bucket_id, page->entries[0].key, false,
                            out_object);
}

/* In any storage class, because a transition makes no new version. ERR_NOT_FOUND. */
static enum err find_copy(struct io *io, const struct rescue *rescue, const struct find *find,
                          struct object **out_object)
{
    AUTO_STRING own = key_of(find, "");
    enum err err = look_up(io, rescue, slice_of_text(own), out_object);
    if (err != ERR_NOT_FOUND || find->kind != FIND_UNVERIFIED)
        return err;
    AUTO_STRING complete = stem_of(find, FIND_COMPLETE);
    return look_up(io, rescue, is_copy(find) ? find->object->key : slice_of_text(complete),
                   out_object);
}

enum err rescue_has(struct io *io, struct rescue *rescue, const struct find *find, bool *out_has)
{
    AUTO(object) copy = NULL;
    enum err err = find_copy(io, rescue, find, &copy);
    *out_has = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

bool rescue_lock_exceeds(struct io *io, const struct object_lock *lock,
                         const struct object_lock *other)
{
    bool retains = lock->mode != LOCK_NONE && lock->until_ms > io_wall_ms(io);
    return (lock->hold && !other->hold) ||
           (retains && (lock->until_ms > other->until_ms || lock->mode > other->mode));
}

enum err rescue_merge_lock(struct io *io, struct rescue *rescue, const struct find *find)
{
    const struct object_lock *lock = &find->object->lock;
    struct object_lock retention = {.mode = lock->mode, .until_ms = lock->until_ms};
    AUTO(object) copy = NULL;
    if (!object_lock_holds(lock, io_wall_ms(io)))
        return OK;
    TRY(find_copy(io, rescue, find, &copy));
    if (!rescue_lock_exceeds(io, lock, &copy->lock))
        return OK;
    TRY(prepare_bucket(io, rescue));
    struct version_ref ref = {.choice = VERSION_STAMPED, .stamp = copy->stamp};
    if (lock->hold)
        TRY(meta_version_lock(io, rescue->meta, copy->bucket_id, copy->key, &ref, lock, true,
                              false));
    if (!rescue_lock_exceeds(io, &retention, &copy->lock))
        return OK;
    enum err err = meta_version_lock(io, rescue->meta, copy->bucket_id, copy->key, &ref, &retention,
                                     false, true);
    return err == ERR_LOCKED ? OK : err; /* compliance mode outranks a longer governance mode */
}

enum err rescue_use_earlier_copy(struct io *io, struct rescue *rescue, struct find *find)
{
    struct find records = {
        .kind = FIND_UNVERIFIED, .bucket_name = find->bucket_name, .object = find->object};
    struct object pack = {
        .bucket_id = find->object->bucket_id, .key = SLICE_LITERAL(""), .layout = LAYOUT_BLOCKS};
    if (find->object->layout == LAYOUT_PACKED) {
        pack.write_id = find->object->blocks[0].id;
        records.kind = FIND_PACK;
        records.object = &pack;
    }
    AUTO(object) copy = NULL;
    TRY(find_copy(io, rescue, &records, &copy));
    for (uint64_t i = 0, offset = 0;
         !layout_is_small(copy->layout) && i < find->extent_count && offset < copy->bytes; i++) {
        AUTO(extent_page) page = NULL;
        TRY(meta_object_extents(io, rescue->meta, copy, offset, 1, &page));
        if (page->count == 0)
            return ERR_NOT_FOUND;
        if (block_contents_equal(&page->extents[0].ref, &find->extents[i].ref))
            find->extents[i].ref = page->extents[0].ref;
        offset += page->extents[0].bytes;
    }
    return OK;
}

bool rescue_give_up(struct rescue *rescue, const struct find *find, const char *cause)
{
    uint64_t id = id_of(find->object);
    for (uint64_t i = 0; i < rescue->failed && i < RESCUE_FAILURES_MAX; i++) {
        if (rescue->failures[i] == id)
            return false;
    }
    if (rescue->failed < RESCUE_FAILURES_MAX)
        rescue->failures[rescue->failed] = id;
    if (rescue->failed++ < FAILURES_LOGGED_MAX)
        log_warn("lost-and-found: cannot rescue an object: %s bucket=%.*s key=%.*s", cause,
                 SLICE_PRINT(find->bucket_name), SLICE_PRINT(find->object->key));
    return true;
}

/* --- copying --- */

static enum err yield_to_clients(struct io *io, struct rescue *rescue)
{
    TRY(storage_throttle_copy(io, node_storage(rescue->node), io_now_ns(io) - rescue->rested_ns));
    rescue->rested_ns = io_now_ns(io);
    return OK;
}

enum err rescue_read(struct io *io, struct rescue *rescue, const struct block_ref *ref,
                     uint32_t offset, uint32_t bytes, struct buf **out_buf, struct slice *out_data)
{
    size_t at = 0;
    TRY(yield_to_clients(io, rescue));
    if (bytes > ref->bytes - offset)
        bytes = ref->bytes - offset;
    enum err err = stray_read(io, rescue->reader, ref, offset, bytes, out_buf, &at);
    if (err == OK)
        *out_data = buf_slice(*out_buf, at, bytes);
    return err == OK || err == ERR_CANCELED || meta_err_passes(err) ? err : ERR_CORRUPT;
}

enum err rescue_read_frame_index(struct io *io, struct rescue *rescue, const struct block_ref *ref,
                                 uint32_t plain_bytes, struct frame_index **out_index)
{
    uint32_t bytes = frame_index_bytes(ref->bytes, plain_bytes);
    AUTO(buf) buf = NULL;
    struct slice tail;
    TRY(rescue_read(io, rescue, ref, ref->bytes - bytes, bytes, &buf, &tail));
    return frame_index_parse(tail, ref->bytes, plain_bytes, out_index) == OK ? OK : ERR_CORRUPT;
}

struct copy {
    struct rescue *rescue;
    const struct find *find;
    struct slice key;
    uint32_t next; /* extent */
    uint64_t upload_id;
    struct object_put put; /* of the object, or of the current part */
    struct block_ref blocks[META_OBJECT_BLOCKS_MAX];
    struct lease leases[META_OBJECT_BLOCKS_MAX];
    struct part *parts;
};

static enum err append_slice(struct io *io, struct block_writer *writer, struct buf *buf,
                             struct slice data)
{
    return block_writer_append(io, writer, buf, (size_t)(data.data - buf->data), data.bytes);
}

/* Copy the stored bytes from `offset` on. `digest` may be NULL. */
static enum err copy_stored(struct io *io, struct rescue *rescue, const struct block_ref *ref,
                            uint32_t offset, struct block_writer *writer, struct digest *digest)
{
    for (; offset < ref->bytes; offset += BLOCK_READ_BYTES_MAX) {
        AUTO(buf) buf = NULL;
        struct slice data;
        TRY(rescue_read(io, rescue, ref, offset, BLOCK_READ_BYTES_MAX, &buf, &data));
        if (digest != NULL)
            digest_update(digest, data);
        TRY(append_slice(io, writer, buf, data));
    }
    return OK;
}

/* The copy has the same frames. They are decoded to check them, and for the size and the ETag. */
static enum err copy_framed(struct io *io, struct rescue *rescue, const struct extent *extent,
                            struct block_writer *writer, struct digest *digest)
{
    AUTO(frame_index) index = NULL;
    TRY(rescue_read_frame_index(io, rescue, &extent->ref, extent->bytes, &index));
    AUTO_FREE uint8_t *plain = mem_alloc(MIN(extent->bytes, BLOCK_READ_BYTES_MAX));
    struct frame_span span = {0};
    for (uint32_t offset = 0; offset < extent->bytes; offset += span.plain_bytes) {
        AUTO(buf) buf = NULL;
        struct slice data;
        span = frame_span_of(index, offset, MIN(extent->bytes - offset, BLOCK_READ_BYTES_MAX));
        TRY(rescue_read(io, rescue, &extent->ref, span.stored_offset, span.stored_bytes, &buf,
                        &data));
        TRY(frame_span_decode(rescue->coder, index, span, data, plain));
        digest_update(digest, slice_of(plain, span.plain_bytes));
        TRY(append_slice(io, writer, buf, data));
    }
    return copy_stored(io, rescue, &extent->ref, span.stored_offset + span.stored_bytes, writer,
                       NULL);
}

static enum err copy_block(struct io *io, struct copy *copy, const struct extent *extent,
                           struct digest *digest)
{
    struct rescue *rescue = copy->rescue;
    uint32_t ordinal = copy->put.block_count;
    if (ordinal == META_OBJECT_BLOCKS_MAX)
        return FAIL(ERR_CORRUPT, "a write has too many blocks");
    struct block_hint hint = {.bucket_id = rescue->bucket.id,
                              .bucket_name = slice_of_text(rescue->bucket.name),
                              .key = copy->key,
                              .write_id = ordinal > 0 ? copy->blocks[0].id : (struct block_id){0},
                              .ordinal = ordinal,
                              .upload_id = copy->upload_id,
                              .part_number = extent->part_number,
                              .is_framed = extent->ref.framed};
    AUTO(block_writer) writer = NULL;
    TRY(block_writer_open(io, rescue->storage, &hint, extent->ref.bytes, &writer));
    TRY(extent->ref.framed ? copy_framed(io, rescue, extent, writer, digest)
                           : copy_stored(io, rescue, &extent->ref, 0, writer, digest));
    struct block_ref *ref = &copy->blocks[ordinal];
    TRY(block_writer_finish(io, writer, ref, &copy->leases[ordinal]));
    TRY(meta_block_stage(io, rescue->meta, rescue->bucket.id, copy->key, &copy->leases[ordinal],
                         ref, &copy->put.intent));
    if (copy->find->kind == FIND_COMPLETE && !hash128_equal(&ref->hash, &extent->ref.hash))
        return FAIL(ERR_CORRUPT, "hash mismatch in a rescued block");
    copy->put.block_count++;
    return OK;
}

static struct object_etag finish_etag(struct digest *digest, uint32_t part_count)
{
    struct digest_values values;
    struct object_etag etag = {.part_count = part_count};
    digest_finish(digest, &values);
    memcpy(etag.md5, values.md5, sizeof etag.md5);
    return etag;
}

/* Fill copy->put with the blocks of the next part, or of an object without parts. */
static enum err copy_blocks(struct io *io, struct copy *copy)
{
    const struct find *find = copy->find;
    uint32_t part_number = find->extents[copy->next].part_number;
    AUTO(digest) digest = digest_new(copy->rescue->methods, DIGEST_MD5);
    copy->put.block_count = 0;
    copy->put.intent = 0;
    while (copy->next < find->extent_count && find->extents[copy->next].part_number == part_number)
        TRY(copy_block(io, copy, &find->extents[copy->next++], digest));
    uint64_t bytes = digest_total_bytes(digest);
    copy->put.bytes = copy->put.encryption.bytes > 0 ? chunks_plain_bytes(bytes) : bytes;
    copy->put.etag = finish_etag(digest, 0);
    return OK;
}

/* An import keeps the modification time, and refuses to replace an object. */
static struct write_conditions conditions_of(struct io *io, const struct find *find)
{
    uint64_t modified_ms = find->kind == FIND_COMPLETE ? find->object->modified_ms : io_wall_ms(io);
    return (struct write_conditions){.kind = CONDITION_IMPORT,
                                     .import = {.modified_ms = modified_ms, .is_null = true}};
}

static struct object_protection protection_of(const struct object *object)
{
    return (struct object_protection){.lock = object->lock, .acl = object->acl};
}

static enum err copy_object(struct io *io, struct copy *copy)
{
    const struct object *object = copy->find->object;
    struct object_put *put = &copy->put;
    AUTO(buf) buf = NULL;
    put->bytes = object->bytes;
    put->inline_bytes = object->inline_bytes;
    if (object->layout == LAYOUT_PACKED) {
        TRY(rescue_read(io, copy->rescue, &copy->find->extents[0].ref, object->pack.offset,
                        (uint32_t)chunks_bytes_of(object->bytes, object->encryption), &buf,
                        &put->inline_bytes));
        TRY(packed_bytes_check(&object->pack, put->inline_bytes));
    } else if (copy->find->extent_count > 0) {
        TRY(copy_blocks(io, copy));
    }
    if (copy->find->kind == FIND_COMPLETE)
        put->etag = object->etag;
    put->conditions = conditions_of(io, copy->find);
    put->protection = protection_of(object);
    put->checksum = object->checksum;
    put->attributes = object->attributes;
    put->tags = object->tags;
    struct object_written written;
    return meta_object_put(io, copy->rescue->meta, put, &written);
}

/* Aborts the upload that an interrupted copy has left. */
static enum err begin_upload(struct io *io, struct copy *copy)
{
    struct meta_client *meta = copy->rescue->meta;
    const struct object *object = copy->find->object;
    struct list_query query = {.bucket_id = copy->put.bucket_id, .prefix = copy->key, .max = 1};
    AUTO(list_page) page = NULL;
    TRY(meta_upload_list(io, meta, &query, &page));
    if (page->count > 0)
        TRY(meta_upload_abort(io, meta, query.bucket_id, page->entries[0].key,
                              page->entries[0].upload_id));
    struct upload_create create = {.bucket_id = query.bucket_id,
                                   .key = copy->key,
                                   .attributes = object->attributes,
                                   .tags = object->tags,
                                   .protection = protection_of(object),
                                   .encryption = object->encryption};
    return meta_upload_create(io, meta, &create, &copy->upload_id);
}

/* The parts keep their numbers, for which encrypted chunks are authenticated. */
static enum err copy_upload(struct io *io, struct copy *copy)
{
    const struct find *find = copy->find;
    AUTO(digest) digest = digest_new(copy->rescue->methods, DIGEST_MD5);
    TRY(begin_upload(io, copy));
    copy->parts = mem_alloc_array(find->extent_count, sizeof *copy->parts);
    struct upload_complete complete = {.bucket_id = copy->put.bucket_id,
                                       .key = copy->key,
                                       .upload_id = copy->upload_id,
                                       .conditions = conditions_of(io, find),
                                       .parts = copy->parts,
                                       .checksum = find->object->checksum};
    struct object_written written;
    while (copy->next < find->extent_count) {
        uint32_t number = find->extents[copy->next].part_number;
        TRY(copy_blocks(io, copy));
        TRY(meta_part_put(io, copy->rescue->meta, copy->upload_id, number, &copy->put, &written));
        copy->parts[complete.part_count++] =
            (struct part){.number = number == 0 ? 1 : number, .id = written.stamp};
        digest_update(digest, slice_of(copy->put.etag.md5, sizeof copy->put.etag.md5));
    }
    complete.etag =
        find->kind == FIND_COMPLETE ? find->object->etag : finish_etag(digest, complete.part_count);
    return meta_upload_complete(io, copy->rescue->meta, &complete, &written);
}

/* Before anything is written. The copies leave room for the clients. */
static enum err check_find(struct io *io, struct rescue *rescue, const struct find *find)
{
    uint64_t bytes = find->object->bytes;
    for (uint32_t i = 0; i < find->extent_count; i++) {
        const struct extent *extent = &find->extents[i];
        AUTO(buf) buf = NULL;
        struct slice data;
        TRY(rescue_read(io, rescue, &extent->ref, 0, 1, &buf, &data));
        if (extent->ref.framed)
            bytes -= extent->bytes - extent->ref.bytes;
    }
    if (!storage_has_headroom(node_storage(rescue->node), bytes))
        return ERR_NO_SPACE;
    if (rescue->cannot_write_blocks && !layout_is_small(find->object->layout))
        return ERR_FENCED;
    return storage_check_space(rescue->storage);
}

static enum err try_copy(struct io *io, struct rescue *rescue, const struct find *find)
{
    TRY(yield_to_clients(io, rescue));
    TRY(check_find(io, rescue, find));
    TRY(prepare_bucket(io, rescue));
    AUTO_STRING key = key_of(find, find->class_name);
    struct copy *copy = mem_new(struct copy);
    copy->rescue = rescue;
    copy->find = find;
    copy->key = slice_of_text(key);
    copy->put = (struct object_put){.bucket_id = rescue->bucket.id,
                                    .key = copy->key,
                                    .encryption = find->object->encryption,
                                    .blocks = copy->blocks,
                                    .leases = copy->leases};
    bool has_parts = find->object->layout == LAYOUT_PARTS && find->extent_count > 0;
    enum err err = has_parts ? copy_upload(io, copy) : copy_object(io, copy);
    if (err != OK && copy->put.intent != 0) /* or it expires */
        (void)meta_intent_drop(io, rescue->meta, rescue->bucket.id, copy->key, copy->put.intent);
    if (err != OK && copy->upload_id != 0) /* or the next attempt does it */
        (void)meta_upload_abort(io, rescue->meta, rescue->bucket.id, copy->key, copy->upload_id);
    mem_free(copy->parts);
    mem_free(copy);
    return err == ERR_PRECONDITION ? OK : err; /* the key exists by now */
}

static enum err delete_copy(struct io *io, const struct rescue *rescue, const char *key)
{
    enum err err = meta_version_delete(io, rescue->meta, rescue->bucket.id, slice_of_text(key),
                                       &(struct version_ref){.choice = VERSION_NULL},
                                       &(struct write_conditions){0}, &(struct version_deleted){0});
    return err == ERR_LOCKED ? OK : err; /* root has locked it */
}

/* The discard may have passed the key, or deleted the bucket before this copy created it again. */
static enum err undo_copy(struct io *io, const struct rescue *rescue, const struct find *find)
{
    if (rescue->bucket.id == 0)
        return OK;
    AUTO_STRING key = key_of(find, find->class_name);
    enum err err = delete_copy(io, rescue, key);
    if (err == OK)
        err = meta_bucket_delete(io, rescue->meta, slice_of_text(rescue->bucket.name), 0);
    return err == ERR_NOT_FOUND || err == ERR_NOT_EMPTY ? OK : err;
}

enum err rescue_copy(struct io *io, struct rescue *rescue, const struct find *find)
{
    TRY(look_for_discard(io, rescue));
    if (is_unwanted(io, rescue, find))
        return OK;
    enum err err = try_copy(io, rescue, find);
    for (unsigned i = 1; i < COPY_TRIES && (meta_err_passes(err) || err == ERR_STALE_EPOCH); i++) {
        TRY(io_sleep_ms(io, RETRY_MS));
        err = try_copy(io, rescue, find);
    }
    if (err == ERR_CANCELED)
        return err;
    TRY(look_for_discard(io, rescue));
    if (is_unwanted(io, rescue, find))
        return undo_copy(io, rescue, find);
    if (err == ERR_CORRUPT)
        return err;
    rescue->cannot_write_blocks |= err == ERR_FENCED; /* each attempt would wait for drives */
    if (err != OK)
        rescue->postponed += rescue_give_up(rescue, find, err_text(err));
    if (err != OK || find->kind != FIND_COMPLETE || is_copy(find) ||
        layout_is_small(find->object->layout))
        return OK;
    AUTO_STRING outdated = stem_of(find, FIND_UNVERIFIED);
    return delete_copy(io, rescue, outdated);
}
