/* Fields of the metadata's structs, for both directions (base/codec.h). */
#pragma once
#include "base/codec.h"
#include "base/mem.h"
#include "meta/storage_class.h"
#include "meta/types.h"

/* Whether optional fields follow at the end of an encoding. */
static inline bool codec_continues(const struct codec *codec, bool has_more_to_write)
{
    return codec_reading(codec) ? codec->in.rest.bytes > 0 : has_more_to_write;
}
/* The last field of an encoding, which is left out if it is 0. A reader starts with 0. */
void codec_last_number(struct codec *codec, uint64_t *value);
void codec_last_flag(struct codec *codec, bool *flag);

/* The same for a number and a site generation (meta/cut_stage.h). */
void codec_last_pair(struct codec *codec, uint64_t *value, uint64_t *site_generation);
/* The same where the number is a generation of a bucket (meta/bucket_snapshots.h). */
void codec_last_generations(struct codec *codec, uint64_t *generation, uint64_t *site_generation);

void codec_block_ref(struct codec *codec, struct block_ref *ref);
void codec_pack_slot(struct codec *codec, struct pack_slot *slot);
void codec_etag(struct codec *codec, struct object_etag *etag);
void codec_prefix_crc(struct codec *codec, struct prefix_crc *crc);
void codec_checksum(struct codec *codec, struct object_checksum *checksum);
void codec_lock(struct codec *codec, struct object_lock *lock);
/* A storage class other than STANDARD, which is stored by omission. */
void codec_storage_class(struct codec *codec, uint8_t *storage_class);
/* The envelope of an encrypted version or upload, which is never empty. */
void codec_encryption(struct codec *codec, struct slice *encryption);
/* The conditions that an upload keeps. Their absence is stored by omission. */
void codec_upload_conditions(struct codec *codec, struct write_conditions *conditions);
void codec_version_clocks(struct codec *codec, struct version_clocks *clocks);
bool version_replication_is_set(const struct version_replication *replication);
void codec_version_replication(struct codec *codec, struct version_replication *replication);
void codec_volume(struct codec *codec, struct volume *volume);

enum { BLOCK_REF_BYTES = 40 };
/* Fixed form of a block reference: volume u64, sequence u64, hash 16 bytes, bytes u32, missing
 * u32. */
void block_ref_store(uint8_t *at, const struct block_ref *ref);
struct block_ref block_ref_load(const uint8_t *at);
