/* The encodings of wire.h. */
#include "wire.h"

#include "base/codec.h"
#include "base/hmac.h"
#include "base/mem.h"
#include "base/text.h"
#include "meta/chunks.h"
#include "meta/storage_class.h"
#include "s3/acl.h"

#include <inttypes.h>

#define TAG_LABEL "shale-replication-data"

enum { PART_BYTES_MIN = 22 }; /* encoded */

/* --- heartbeats --- */

enum { HEARTBEAT_FLAGS = 9 };

static bool *flag_of(struct heartbeat *heartbeat, unsigned bit)
{
    bool *const flags[HEARTBEAT_FLAGS] = {
        &heartbeat->has_versioning,
        &heartbeat->has_object_lock,
        &heartbeat->is_read_only,
        &heartbeat->may_write,
        &heartbeat->may_delete,
        &heartbeat->may_unlock,
        &heartbeat->may_enable_versioning,
        &heartbeat->has_class,
        &heartbeat->may_have_lost_data,
    };
    return flags[bit];
}

void heartbeat_encode(struct bytes *out, const struct heartbeat *heartbeat)
{
    struct heartbeat copy = *heartbeat;
    unsigned flags = 0;
    for (unsigned bit = 0; bit < HEARTBEAT_FLAGS; bit++)
        flags |= (unsigned)*flag_of(&copy, bit) << bit;
    bytes_append_format(out, "%" PRIu32 " %" PRIu64 " %" PRIu64 " %u", copy.version, copy.peer.id,
                        copy.peer.incarnation, flags);
}

/* Later versions may add flags and fields. */
enum err heartbeat_decode(struct slice text, struct heartbeat *out_heartbeat)
{
    uint64_t fields[4];
    for (unsigned i = 0; i < 4; i++) {
        if (text_parse_u64(slice_take_field(&text, ' '), i == 0 ? UINT32_MAX : UINT64_MAX,
                           &fields[i]) != OK)
            return FAIL(ERR_CORRUPT, "malformed replication heartbeat");
    }
    struct heartbeat heartbeat = {.version = (uint32_t)fields[0], .peer = {fields[1], fields[2]}};
    if (heartbeat.version == 0 || heartbeat.peer.id == 0)
        return FAIL(ERR_CORRUPT, "invalid replication heartbeat");
    for (unsigned bit = 0; bit < HEARTBEAT_FLAGS; bit++)
        *flag_of(&heartbeat, bit) = (fields[3] >> bit & 1) != 0;
    *out_heartbeat = heartbeat;
    return OK;
}

/* --- descriptors --- */

void descriptor_deinit(struct descriptor *descriptor)
{
    mem_free(TAKE(descriptor->parts));
}

static void walk_checksum(struct codec *codec, struct object_checksum *checksum)
{
    CODEC_NUMBER(codec, checksum->algorithm, UINT8_MAX);
    CODEC_NUMBER(codec, checksum->type, UINT8_MAX);
    CODEC_NUMBER(codec, checksum->bytes, META_CHECKSUM_BYTES_MAX);
    codec_raw(codec, checksum->value, checksum->bytes);
}

static void walk_encryption(struct codec *codec, struct sse_settings *settings)
{
    CODEC_NUMBER(codec, settings->mode, SSE_CUSTOMER);
    codec_slice(codec, &settings->key_id, SSE_KEY_ID_BYTES_MAX);
    codec_slice(codec, &settings->context, SSE_CONTEXT_BYTES_MAX);
    CODEC_NUMBER(codec, settings->bucket_key, 1);
    CODEC_NUMBER(codec, settings->by_default, 1);
}

static void walk_contents(struct codec *codec, struct descriptor *descriptor)
{
    codec_slice(codec, &descriptor->key, META_ENCRYPTION_BYTES_MAX);
    walk_checksum(codec, &descriptor->checksum);
    CODEC_NUMBER(codec, descriptor->has_unnumbered_part, 1);
    codec_count(codec, &descriptor->part_count, META_PARTS_MAX, PART_BYTES_MIN);
    if (codec_reading(codec) && descriptor->part_count > 0)
        descriptor->parts = mem_alloc_array(descriptor->part_count, sizeof *descriptor->parts);
    for (uint32_t i = 0; i < descriptor->part_count; i++) {
        struct part *part = &descriptor->parts[i];
        CODEC_NUMBER(codec, part->number, META_PARTS_MAX);
        codec_number(codec, &part->bytes, INT64_MAX);
        codec_raw(codec, part->etag.md5, sizeof part->etag.md5);
        CODEC_NUMBER(codec, part->etag.part_count, META_PARTS_MAX);
        walk_checksum(codec, &part->checksum);
    }
    CODEC_NUMBER(codec, descriptor->omitted_runs, descriptor_run_count(descriptor));
    if (descriptor->omitted_runs > 0)
        codec_version_bases(codec, &descriptor->bases);
}

static void walk_descriptor(struct codec *codec, struct descriptor *descriptor)
{
    codec_version(codec, WIRE_VERSION);
    codec_raw(codec, descriptor->nonce, sizeof descriptor->nonce);
    codec_u64(codec, &descriptor->sender.id);
    codec_u64(codec, &descriptor->sender.incarnation);
    codec_u64(codec, &descriptor->incarnation);
    codec_number(codec, &descriptor->read_ms, INT64_MAX);
    bool has_cut = descriptor->cut != CUT_NONE;
    CODEC_FLAGS(codec, &descriptor->is_from_site, &has_cut, &descriptor->causes.is_edited,
                &descriptor->causes.is_undone);
    codec_nonzero_if(codec, has_cut, &descriptor->cut);
    if (has_cut && !descriptor->is_from_site)
        codec_fail(codec);
    if (descriptor->is_from_site) {
        codec_u64(codec, &descriptor->site_link);
        codec_u64(codec, &descriptor->access_digest);
    }
    CODEC_NUMBER(codec, descriptor->is_deletion, 1);
    CODEC_NUMBER(codec, descriptor->has_data, 1);
    codec_replicated_version(codec, &descriptor->version);
    codec_slice(codec, &descriptor->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &descriptor->tags, META_TAGS_BYTES_MAX);
    codec_slice(codec, &descriptor->acl, META_ACL_BYTES_MAX);
    codec_slice(codec, &descriptor->storage_class, STORAGE_CLASS_NAME_BYTES_MAX);
    walk_encryption(codec, &descriptor->encryption);
    if (descriptor->has_data)
        walk_contents(codec, descriptor);
}

enum err descriptor_encode(struct bytes *out, const struct descriptor *descriptor)
{
    struct descriptor copy = *descriptor;
    struct codec codec = codec_writer(out);
    walk_descriptor(&codec, &copy);
    return codec_finish(&codec, "replication descriptor");
}

enum err descriptor_decode(struct slice encoded, struct descriptor *descriptor)
{
    struct codec codec = codec_reader(encoded);
    walk_descriptor(&codec, descriptor);
    return codec_finish(&codec, "replication descriptor");
}

struct part descriptor_run(const struct descriptor *descriptor, uint32_t index)
{
    assert(index < descriptor_run_count(descriptor));
    if (descriptor->part_count > 0)
        return descriptor->parts[index];
    return (struct part){.number = 1,
                         .bytes = descriptor->version.bytes,
                         .etag = descriptor->version.etag,
                         .checksum = descriptor->checksum};
}

uint64_t descriptor_data_bytes(const struct descriptor *descriptor)
{
    if (!descriptor->has_data)
        return 0;
    uint64_t sum = 0;
    for (uint32_t i = descriptor->omitted_runs; i < descriptor_run_count(descriptor); i++) {
        uint64_t bytes = descriptor_run(descriptor, i).bytes;
        sum += descriptor->encryption.mode == SSE_NONE ? bytes : chunks_stored_bytes(bytes);
    }
    return sum;
}

bool descriptor_is_resumable(const struct descriptor *descriptor)
{
    return descriptor->has_data && descriptor->version.bytes >= WIRE_RESUMABLE_BYTES_MIN;
}

uint64_t descriptor_id(const struct descriptor *descriptor)
{
    return load_u64(descriptor->nonce);
}

enum err wire_rename_grantee(struct slice acl, struct slice from, struct slice to,
                             struct bytes *out)
{
    struct acl grants;
    TRY(acl_decode(acl, from, &grants));
    for (uint32_t i = 0; i < grants.count; i++) {
        if (grants.grants[i].kind == ACL_USER && slice_equal(grants.grants[i].id, from))
            grants.grants[i].id = to;
    }
    acl_encode(out, &grants, to);
    return out->overflow ? FAIL(ERR_CORRUPT, "the ACL is too long") : OK;
}

void wire_tag_begin(struct aead *tag, const struct s3_chunk_signing *signing, bool is_sender)
{
    static const uint8_t nonce[AEAD_NONCE_BYTES] = {0};
    uint8_t input[sizeof TAG_LABEL + sizeof signing->previous] = TAG_LABEL;
    uint8_t key[AEAD_KEY_BYTES];
    memcpy(input + sizeof TAG_LABEL, signing->previous, sizeof signing->previous);
    hmac_sha256(slice_of(signing->key, sizeof signing->key), slice_of(input, sizeof input), key);
    aead_init(tag, AEAD_AES_GCM, is_sender);
    aead_set_key(tag, key);
    aead_begin(tag, nonce, slice_of(NULL, 0));
    explicit_bzero(key, sizeof key);
}
