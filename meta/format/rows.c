/* Keys and values of the tables. */
#include "rows.h"
#include "meta/chunks.h"
#include "row_codec.h"
#include <assert.h>

/* --- keys --- */

static void key_append(struct row_key *key, const void *data, size_t bytes)
{
    assert(bytes <= sizeof key->data - key->bytes);
    if (bytes > 0)
        memcpy(key->data + key->bytes, data, bytes);
    key->bytes += bytes;
}

static void key_append_u64(struct row_key *key, uint64_t value)
{
    uint64_t big = __builtin_bswap64(value);
    key_append(key, &big, sizeof big);
}

static struct row_key key_of(enum row_table table)
{
    struct row_key key;
    key.bytes = 1;
    key.data[0] = (uint8_t)table;
    return key;
}

struct row_key row_key_numbers(enum row_table table, unsigned count, uint64_t a, uint64_t b,
                               uint64_t c)
{
    assert(count <= 3);
    struct row_key key = key_of(table);
    const uint64_t numbers[3] = {a, b, c};
    for (unsigned i = 0; i < count; i++)
        key_append_u64(&key, numbers[i]);
    return key;
}

struct row_key row_key_bytes(enum row_table table, struct slice bytes)
{
    struct row_key key = key_of(table);
    key_append(&key, bytes.data, bytes.bytes);
    return key;
}

struct row_key row_key_name_prefix(enum row_table table, uint64_t bucket_id, struct slice prefix)
{
    struct row_key key = row_key_1(table, bucket_id);
    key_append(&key, prefix.data, prefix.bytes);
    return key;
}

struct row_key row_key_bucket_config(uint64_t bucket_id, enum bucket_config_kind kind)
{
    struct row_key key = row_key_1(TABLE_BUCKET_CONFIG, bucket_id);
    uint8_t byte = (uint8_t)kind;
    key_append(&key, &byte, 1);
    return key;
}

struct row_key row_key_access(enum access_kind kind, struct slice name)
{
    assert(name.bytes <= META_ACCESS_NAME_BYTES_MAX);
    struct row_key key = row_key_table(TABLE_ACCESS);
    uint8_t byte = (uint8_t)kind;
    key_append(&key, &byte, 1);
    key_append(&key, name.data, name.bytes);
    return key;
}

struct row_key row_key_current(uint64_t bucket_id, struct slice name)
{
    struct row_key key = row_key_name_prefix(TABLE_CURRENT, bucket_id, name);
    key_append(&key, "", 1);
    return key;
}

struct row_key row_key_null(uint64_t bucket_id, struct slice name)
{
    struct row_key key = row_key_name_prefix(TABLE_NULL, bucket_id, name);
    key_append(&key, "", 1);
    return key;
}

struct row_key row_key_rename_lock(uint64_t bucket_id, struct slice name)
{
    struct row_key key = row_key_name_prefix(TABLE_RENAME_LOCK, bucket_id, name);
    key_append(&key, "", 1);
    return key;
}

struct row_key row_key_history(uint64_t bucket_id, struct slice name, uint64_t stamp)
{
    struct row_key key = row_key_name_prefix(TABLE_HISTORY, bucket_id, name);
    key_append(&key, "", 1);
    key_append_u64(&key, ~stamp);
    return key;
}

struct row_key row_key_upload(uint64_t bucket_id, struct slice name, uint64_t upload_id)
{
    struct row_key key = row_key_name_prefix(TABLE_UPLOAD, bucket_id, name);
    key_append(&key, "", 1);
    key_append_u64(&key, upload_id);
    return key;
}

struct row_key row_key_pack_queue(enum row_table table, uint64_t bucket_id, struct slice name,
                                  uint64_t stamp)
{
    struct row_key key = row_key_name_prefix(table, bucket_id, name);
    key_append(&key, "", 1);
    key_append_u64(&key, stamp);
    return key;
}

struct row_key row_key_part(uint64_t upload_id, uint32_t number)
{
    struct row_key key = row_key_1(TABLE_PART, upload_id);
    uint32_t big = __builtin_bswap32(number);
    key_append(&key, &big, sizeof big);
    return key;
}

struct row_key row_key_referrer(struct block_id block, struct referrer referrer)
{
    struct row_key key = row_key_2(TABLE_REFERRER, block.volume, block.sequence);
    uint8_t kind = (uint8_t)referrer.kind;
    key_append(&key, &kind, 1);
    key_append_u64(&key, referrer.id);
    return key;
}

void row_key_next_prefix(struct row_key *key)
{
    while (key->data[key->bytes - 1] == 0xff) {
        key->bytes--;
        assert(key->bytes > 0); /* no table has the tag 0xff */
    }
    key->data[key->bytes - 1]++;
}

enum err row_key_read_numbers(struct slice key, enum row_table table, unsigned count,
                              uint64_t *out_numbers)
{
    struct decoder in = decoder_of(key);
    if (decode_key_u8(&in) != table)
        return FAIL(ERR_CORRUPT, "row key belongs to another table");
    for (unsigned i = 0; i < count; i++)
        out_numbers[i] = decode_key_u64(&in);
    return decode_finish(&in, "row key");
}

enum err row_key_read_name(struct slice key, enum row_table table, struct slice *out_name,
                           uint64_t *out_upload_id)
{
    struct decoder in = decoder_of(key);
    if (decode_key_u8(&in) != table)
        return FAIL(ERR_CORRUPT, "row key belongs to another table");
    (void)decode_key_u64(&in);
    *out_name = decode_raw(&in, slice_find(in.rest, 0));
    if (decode_key_u8(&in) != 0)
        return FAIL(ERR_CORRUPT, "unterminated row key");
    if (out_upload_id != NULL)
        *out_upload_id = decode_key_u64(&in);
    return decode_finish(&in, "row key");
}

/* --- values --- */

static void walk_applied_row(struct codec *codec, struct applied_row *row)
{
    codec_u64(codec, &row->index);
    codec_u64(codec, &row->term);
    codec_u64(codec, &row->hash);
    codec_u64(codec, &row->tick_ms);
    codec_u64(codec, &row->clock_ms);
    codec_u64(codec, &row->stamp);
    codec_u64(codec, &row->bucket_id);
    codec_u64(codec, &row->volume_id);
    codec_u64(codec, &row->free_position);
    codec_u64(codec, &row->intent_count);
    struct range_cuts *cuts = &row->cuts;
    codec_last_pair(codec, &row->clock_stamp, &cuts->generation);
    if (cuts->generation == 0)
        return;
    CODEC_NUMBER(codec, cuts->stage, CUT_OPEN);
    codec_number(codec, &cuts->announced, SITE_GENERATION_MAX);
    codec_number(codec, &cuts->sealed_ms, UINT64_MAX);
    CODEC_FLAGS(codec, &cuts->is_broken);
    codec_number(codec, &cuts->recording, SITE_GENERATION_MAX);
    codec_last_number(codec, &cuts->early_bytes);
}

static void walk_session_row(struct codec *codec, struct session_row *row)
{
    codec_u64(codec, &row->holder);
    codec_u64(codec, &row->boot);
    codec_number(codec, &row->clock_ms, UINT64_MAX);
}

static void walk_result_row(struct codec *codec, struct result_row *row)
{
    codec_number(codec, &row->done_below, UINT64_MAX);
    codec_number(codec, &row->clock_ms, UINT64_MAX);
    codec_slice(codec, &row->result, ROW_VALUE_BYTES_MAX);
}

void codec_bucket_row(struct codec *codec, struct bucket_row *row)
{
    CODEC_NUMBER(codec, row->state, BUCKET_DELETING);
    codec_number(codec, &row->attempt, UINT64_MAX);
    codec_number(codec, &row->bucket.id, UINT64_MAX);
    codec_number(codec, &row->bucket.created_ms, UINT64_MAX);
    codec_number(codec, &row->bucket.group, UINT64_MAX);
    codec_text(codec, row->bucket.name, sizeof row->bucket.name);
    codec_text(codec, row->bucket.owner, sizeof row->bucket.owner);
    codec_text(codec, row->bucket.region, sizeof row->bucket.region);
}

static void walk_bucket_row(struct codec *codec, struct bucket_row *row)
{
    codec_bucket_row(codec, row);
    if (codec_reading(codec) && row->state == 0)
        codec_fail(codec);
}

static void walk_bucket_open_row(struct codec *codec, struct bucket_open_row *row)
{
    CODEC_NUMBER(codec, row->open, 1);
    codec_number(codec, &row->attempt, UINT64_MAX);
}

static void walk_identity_row(struct codec *codec, struct identity_row *row)
{
    codec_slice(codec, &row->secret_key, META_SECRET_TEXT_BYTES - 1);
}

static void walk_drive_row(struct codec *codec, struct drive_row *row)
{
    codec_u64(codec, &row->node_id);
    codec_number(codec, &row->capacity_bytes, UINT64_MAX);
    codec_number(codec, &row->mount_counter, UINT64_MAX);
    codec_u64(codec, &row->boot);
    CODEC_NUMBER(codec, row->standing, DRIVE_LOST);
    if (codec_reading(codec) && row->standing == 0)
        codec_fail(codec);
    codec_last_flag(codec, &row->fast);
}

static void walk_volume_row(struct codec *codec, struct volume_row *row)
{
    codec_number(codec, &row->next_sequence, UINT64_MAX);
    codec_volume(codec, &row->volume);
}

static void walk_lease_row(struct codec *codec, struct lease_row *row)
{
    CODEC_NUMBER(codec, row->state, LEASE_CLOSING);
    codec_number(codec, &row->to, UINT64_MAX);
    codec_number(codec, &row->epoch, UINT64_MAX);
    codec_u64(codec, &row->holder);
    codec_u64(codec, &row->boot);
}

static void walk_blocks(struct codec *codec, struct slice *blocks)
{
    codec_slice(codec, blocks, (size_t)META_OBJECT_BLOCKS_MAX * BLOCK_REF_BYTES);
    if (codec_reading(codec) && blocks->bytes % BLOCK_REF_BYTES != 0)
        codec_fail(codec);
}

static void walk_version_head(struct codec *codec, struct version_row *row)
{
    codec_number(codec, &row->stamp, UINT64_MAX);
    codec_number(codec, &row->modified_ms, UINT64_MAX);
    codec_number(codec, &row->bytes, UINT64_MAX);
    codec_etag(codec, &row->etag);
    codec_checksum(codec, &row->checksum);
}

static void walk_packed(struct codec *codec, struct version_row *row)
{
    codec_pack_slot(codec, &row->pack);
    struct block_ref pack = {.bytes = 0};
    if (row_block_count(row->blocks) == 1)
        pack = row_block(row->blocks, 0);
    if (!pack_slot_fits(&row->pack, row->bytes, row->encryption, &pack))
        codec_fail(codec);
}

static void walk_version_row(struct codec *codec, struct version_row *row)
{
    walk_version_head(codec, row);
    CODEC_NUMBER(codec, row->layout, LAYOUT_PACKED);
    codec_number(codec, &row->origin_session, UINT64_MAX);
    codec_number(codec, &row->origin_sequence, UINT64_MAX);
    codec_number(codec, &row->upload_id, UINT64_MAX);
    codec_number(codec, &row->manifest, UINT64_MAX);
    codec_number(codec, &row->write_id.volume, UINT64_MAX);
    codec_number(codec, &row->write_id.sequence, UINT64_MAX);
    codec_slice(codec, &row->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &row->tags, META_TAGS_BYTES_MAX);
    walk_blocks(codec, &row->blocks);
    if (row->layout == LAYOUT_PACKED)
        walk_packed(codec, row);
    if (codec_reading(codec) && row->layout == 0)
        codec_fail(codec);
    if (row->layout != LAYOUT_INLINE || !codec_continues(codec, row->body.bytes > 0))
        return;
    codec_slice(codec, &row->body, ROW_BODY_BYTES_MAX);
    if (row->bytes == 0 || row->bytes > ROW_BODY_BYTES_MAX ||
        row->body.bytes != chunks_bytes_of(row->bytes, row->encryption))
        codec_fail(codec);
}

static bool is_lock(const struct object_lock *lock)
{
    return lock->mode != LOCK_NONE || lock->hold;
}

/* Where there is none, nothing of it is written. */
static void walk_lock(struct codec *codec, struct object_lock *lock)
{
    codec_lock(codec, lock);
    if (!is_lock(lock))
        codec_fail(codec);
}

/* Likewise. */
static void walk_acl(struct codec *codec, struct slice *acl)
{
    codec_slice(codec, acl, META_ACL_BYTES_MAX);
    if (acl->bytes == 0)
        codec_fail(codec);
}

static void walk_upload_row(struct codec *codec, struct upload_row *row)
{
    codec_number(codec, &row->created_ms, UINT64_MAX);
    CODEC_NUMBER(codec, row->checksum_algorithm, UINT8_MAX);
    CODEC_NUMBER(codec, row->checksum_type, UINT8_MAX);
    codec_slice(codec, &row->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &row->tags, META_TAGS_BYTES_MAX);
    /* The optional fields end with the last one that is set. */
    struct object_protection *protection = &row->protection;
    bool has_conditions = row->conditions.kind != CONDITION_NONE;
    bool has_renewal = row->renewed_ms != 0 || has_conditions;
    bool has_encryption = row->encryption.bytes > 0 || has_renewal;
    bool has_class = row->storage_class != 0 || has_encryption;
    if (!codec_continues(codec, object_is_protected(protection) || has_class))
        return;
    codec_lock(codec, &protection->lock);
    if (!codec_continues(codec, protection->acl.bytes > 0 || has_class)) {
        if (!is_lock(&protection->lock))
            codec_fail(codec);
        return;
    }
    codec_slice(codec, &protection->acl, META_ACL_BYTES_MAX);
    if (!codec_continues(codec, has_class)) {
        if (protection->acl.bytes == 0)
            codec_fail(codec);
        return;
    }
    CODEC_NUMBER(codec, row->storage_class, STORAGE_CLASS_COUNT - 1);
    if (!codec_continues(codec, has_encryption)) {
        if (row->storage_class == STORAGE_CLASS_STANDARD)
            codec_fail(codec);
        return;
    }
    codec_slice(codec, &row->encryption, META_ENCRYPTION_BYTES_MAX);
    if (!codec_continues(codec, has_renewal)) {
        if (row->encryption.bytes == 0)
            codec_fail(codec);
        return;
    }
    codec_number(codec, &row->renewed_ms, UINT64_MAX);
    if (codec_continues(codec, has_conditions))
        codec_upload_conditions(codec, &row->conditions);
    else if (row->renewed_ms == 0)
        codec_fail(codec);
}

static void walk_part(struct codec *codec, struct part *part)
{
    CODEC_NUMBER(codec, part->number, META_PARTS_MAX);
    codec_number(codec, &part->id, UINT64_MAX);
    codec_number(codec, &part->bytes, UINT64_MAX);
    codec_number(codec, &part->modified_ms, UINT64_MAX);
    codec_etag(codec, &part->etag);
    codec_checksum(codec, &part->checksum);
}

static void walk_part_row(struct codec *codec, struct part_row *row)
{
    walk_part(codec, &row->part);
    walk_blocks(codec, &row->blocks);
    if (!codec_continues(codec, row->origin != PART_UPLOADED))
        return;
    CODEC_NUMBER(codec, row->origin, PART_WAS_OBJECT);
    if (row->origin == PART_UPLOADED)
        codec_fail(codec);
}

static void walk_manifest_row(struct codec *codec, struct manifest_row *row)
{
    codec_count(codec, &row->count, MANIFEST_SEGMENT_PARTS, 16);
    for (uint32_t i = 0; i < row->count; i++)
        walk_part(codec, &row->parts[i]);
}

static void walk_referrer_row(struct codec *codec, struct referrer_row *row)
{
    CODEC_NUMBER(codec, row->bytes, META_BLOCK_BYTES_MAX);
    CODEC_NUMBER(codec, row->missing, UINT32_MAX);
    codec_raw(codec, row->hash.bytes, sizeof row->hash.bytes);
    codec_number(codec, &row->bucket_id, UINT64_MAX);
    codec_slice(codec, &row->key, META_KEY_BYTES_MAX);
    codec_last_pair(codec, &row->stamp, &row->saved_bytes);
}

static void walk_intent_row(struct codec *codec, struct intent_row *row)
{
    codec_number(codec, &row->bucket_id, UINT64_MAX);
    codec_number(codec, &row->renewed_ms, UINT64_MAX);
    CODEC_NUMBER(codec, row->block_count, META_OBJECT_BLOCKS_MAX);
    if (!codec_continues(codec, row->key[0] != '\0'))
        return;
    codec_text(codec, row->key, sizeof row->key);
    if (row->key[0] == '\0')
        codec_fail(codec);
}

static void walk_job_row(struct codec *codec, struct job_row *row)
{
    CODEC_NUMBER(codec, row->kind, JOB_FOREIGN_PARTS);
    codec_number(codec, &row->id, UINT64_MAX);
    CODEC_NUMBER(codec, row->cursor, META_PARTS_MAX);
    codec_slice(codec, &row->kept, META_PARTS_MAX / 8 + 1);
    bool has_bits = row->kind == JOB_LEFTOVER;
    if (codec_reading(codec) && (row->kind == 0 || has_bits != (row->kept.bytes > 0)))
        codec_fail(codec);
}

static void walk_pack_queue_row(struct codec *codec, struct pack_queue_row *row)
{
    codec_number(codec, &row->queued_ms, UINT64_MAX);
    CODEC_NUMBER(codec, row->inline_bytes, META_INLINE_ENCRYPTED_BYTES_MAX);
}

static void walk_pack_row(struct codec *codec, struct pack_row *row)
{
    CODEC_NUMBER(codec, row->state, PACK_SPARSE);
    codec_number(codec, &row->live_bytes, UINT64_MAX);
    if (row->state == 0 || row->live_bytes == 0)
        codec_fail(codec);
    if (!codec_continues(codec, row->small_in != 0 || row->has_lost_member))
        return;
    codec_number(codec, &row->small_in, UINT64_MAX);
    bool has_flag = codec_continues(codec, row->has_lost_member);
    if (has_flag)
        CODEC_NUMBER(codec, row->has_lost_member, 1);
    if (has_flag ? !row->has_lost_member : row->small_in == 0)
        codec_fail(codec);
}

#define DEFINE_ROW(type) DEFINE_ROW_CODEC(type, walk_##type)
ROW_TYPES(DEFINE_ROW)

/* Without flags a row is as it was before there were any. */
enum {
    FLAG_HAS_ID = 1,
    FLAG_IS_MARKER = 2,
    FLAG_HAS_LOCK = 4,
    FLAG_HAS_ACL = 8,
    FLAG_HAS_CLASS = 16,    /* feature level 7 */
    FLAG_IS_ENCRYPTED = 32, /* feature level 8 */
    FLAG_WAS_RENAMED = 128, /* feature level 11 */
    FLAG_HAS_RENAME_LOCK = 256,
    FLAG_HAS_SERIAL = 512,
    FLAG_HAS_GENERATION = 1024,
    FLAG_IS_REPLICATED = 2048,
    FLAG_WAS_APPENDED = 4096, /* feature level 12 */
    FLAGS_MAX = 8191,
};

static uint64_t flags_of(const struct version_row *row)
{
    return (row->has_id ? FLAG_HAS_ID : 0u) | (row->is_marker ? FLAG_IS_MARKER : 0u) |
           (is_lock(&row->lock) ? FLAG_HAS_LOCK : 0u) | (row->acl.bytes > 0 ? FLAG_HAS_ACL : 0u) |
           (row->storage_class != 0 ? FLAG_HAS_CLASS : 0u) |
           (row->encryption.bytes > 0 ? FLAG_IS_ENCRYPTED : 0u) |
           (row->renamed_ms != 0 ? FLAG_WAS_RENAMED : 0u) |
           (row->has_rename_lock ? FLAG_HAS_RENAME_LOCK : 0u) |
           (row->serial != 0 ? FLAG_HAS_SERIAL : 0u) |
           (row->generation != 0 ? FLAG_HAS_GENERATION : 0u) |
           (row->first_stamp != 0 ? FLAG_WAS_APPENDED : 0u) |
           (version_replication_is_set(&row->replication) ? FLAG_IS_REPLICATED : 0u);
}

static void walk_version_flags(struct codec *codec, struct version_row *row)
{
    uint64_t flags = flags_of(row);
    bool has_flags = codec_reading(codec)
                         ? codec->in.rest.bytes > 0 && codec->in.rest.data[0] == ROW_VERSION_KEPT
                         : flags != 0;
    codec_version(codec, has_flags ? ROW_VERSION_KEPT : ROW_VERSION);
    if (!has_flags)
        return;
    codec_number(codec, &flags, FLAGS_MAX);
    if (codec_reading(codec) && flags == 0)
        codec_fail(codec);
    row->has_id = (flags & FLAG_HAS_ID) != 0;
    row->is_marker = (flags & FLAG_IS_MARKER) != 0;
    row->has_rename_lock = (flags & FLAG_HAS_RENAME_LOCK) != 0;
    if ((flags & FLAG_HAS_LOCK) != 0)
        walk_lock(codec, &row->lock);
    if ((flags & FLAG_HAS_ACL) != 0)
        walk_acl(codec, &row->acl);
    if ((flags & FLAG_HAS_CLASS) != 0)
        codec_storage_class(codec, &row->storage_class);
    if ((flags & FLAG_IS_ENCRYPTED) != 0)
        codec_encryption(codec, &row->encryption);
    if ((flags & FLAG_WAS_RENAMED) != 0)
        codec_number(codec, &row->renamed_ms, UINT64_MAX);
    if ((flags & FLAG_HAS_SERIAL) != 0)
        codec_number(codec, &row->serial, UINT64_MAX);
    if ((flags & FLAG_HAS_GENERATION) != 0)
        codec_number(codec, &row->generation, STAMP_PRESERVED - 1);
    if ((flags & FLAG_IS_REPLICATED) != 0)
        codec_version_replication(codec, &row->replication);
    if ((flags & FLAG_WAS_APPENDED) != 0)
        codec_number(codec, &row->first_stamp, UINT64_MAX);
    if (flags != flags_of(row)) /* a row has only one encoding */
        codec_fail(codec);
}

void version_row_encode(struct bytes *out, const struct version_row *row)
{
    struct version_row copy = *row;
    struct codec codec = codec_writer(out);
    walk_version_flags(&codec, &copy);
    walk_version_row(&codec, &copy);
}

enum err version_row_decode(struct slice value, struct version_row *out_row)
{
    *out_row = (struct version_row){0};
    struct codec codec = codec_reader(value);
    walk_version_flags(&codec, out_row);
    walk_version_row(&codec, out_row);
    return codec_finish(&codec, "version_row");
}

enum err version_row_decode_head(struct slice value, struct version_row *out_row)
{
    *out_row = (struct version_row){0};
    struct codec codec = codec_reader(value);
    walk_version_flags(&codec, out_row);
    walk_version_head(&codec, out_row);
    codec.in.rest = slice_of(NULL, 0);
    return codec_finish(&codec, "version_row");
}

void block_row_encode(struct bytes *out, const struct block_ref *ref)
{
    struct block_ref copy = *ref;
    struct codec codec = codec_writer(out);
    codec_version(&codec, ROW_VERSION);
    codec_block_ref(&codec, &copy);
}

enum err block_row_decode(struct slice value, struct block_ref *out_ref)
{
    struct codec codec = codec_reader(value);
    codec_version(&codec, ROW_VERSION);
    codec_block_ref(&codec, out_ref);
    return codec_finish(&codec, "block row");
}

static void walk_free_row(struct codec *codec, struct free_row *row)
{
    codec_version(codec, ROW_VERSION);
    codec_u64(codec, &row->block.volume);
    codec_u64(codec, &row->block.sequence);
    if (codec_reading(codec) ? codec->in.rest.bytes > 0 : row->is_shared)
        CODEC_NUMBER(codec, row->is_shared, 1);
}

void free_row_encode(struct bytes *out, struct free_row row)
{
    struct codec codec = codec_writer(out);
    walk_free_row(&codec, &row);
}

enum err free_row_decode(struct slice value, struct free_row *out_row)
{
    struct codec codec = codec_reader(value);
    *out_row = (struct free_row){0};
    walk_free_row(&codec, out_row);
    return codec_finish(&codec, "free list row");
}

void number_row_encode(struct bytes *out, uint64_t number)
{
    struct codec codec = codec_writer(out);
    codec_version(&codec, ROW_VERSION);
    codec_number(&codec, &number, UINT64_MAX);
}

enum err number_row_decode(struct slice value, uint64_t *out_number)
{
    struct codec codec = codec_reader(value);
    codec_version(&codec, ROW_VERSION);
    codec_number(&codec, out_number, UINT64_MAX);
    return codec_finish(&codec, "number row");
}

void bytes_row_encode(struct bytes *out, struct slice bytes)
{
    encode_u8(out, ROW_VERSION);
    encode_raw(out, bytes);
}

enum err bytes_row_decode(struct slice value, struct slice *out_bytes)
{
    if (value.bytes == 0)
        return FAIL(ERR_CORRUPT, "bytes row: empty");
    if (value.data[0] != ROW_VERSION)
        return FAIL(ERR_UNSUPPORTED, "bytes row: unsupported version=%u", value.data[0]);
    *out_bytes = slice_skip(value, 1);
    return OK;
}
