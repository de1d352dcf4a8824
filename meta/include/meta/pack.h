/* Packs: blocks that hold the bytes of many small versions.
 *
 * A small version is written inline or, above PACK_BLOCK_BYTES_MIN, perhaps as a block of its own,
 * and waits in the pack queue of its bucket. The packer
 * (node/packer.c) writes queued versions into a block, stages the block under an intent, switches
 * the versions to it in batches and drops the intent. Each version is then a referrer of the block.
 * When less than half of a pack is live, its versions enter a second queue, to be repacked. Small
 * packs of one bucket are merged by treating them as sparse together.
 * A purge does the same to every stale pack: one that holds bytes of a version that has left it.
 *
 *     as written, queued --> packed --(pack is sparse)--> packed, queued --> packed elsewhere
 *
 * Packing changes nothing but the location of a version's bytes (I84). */
#pragma once
#include "base/encode.h"
#include "meta/client.h"

enum {
    PACK_INLINE_BYTES_MAX = 1 << 10, /* a version of up to this size stays inline */
    PACK_BLOCK_BYTES_MIN = 8 << 10,  /* above it, shards take half the writes of inline replicas */
    PACK_BYTES_MAX = 8 << 20,
    PACK_SMALL_BYTES = 1 << 20,   /* a pack with fewer live bytes is merged with others, */
    PACK_MERGE_FACTOR = 4,        /* once that yields one of so many times its size */
    PACK_COMMIT_MEMBERS_MAX = 64, /* bounds the time for which one entry delays the next */
    PACK_QUEUE_PAGE_MAX = 256,
    PACK_PAGE_MAX = 64,
};

/* It is inline or packed, or may be packed at any moment. Nothing may then rely on its blocks. */
static inline bool object_is_small(const struct object *object)
{
    return layout_is_small(object->layout) ||
           (object->layout == LAYOUT_BLOCKS && object->bytes > PACK_BLOCK_BYTES_MIN &&
            object->bytes <= META_INLINE_BYTES_MAX);
}

/* One bounded step towards a complete queue of inline versions. From the first on, every write
 * maintains the queue, and the steps add the versions that existed before. Further steps
 * find the small packs of earlier releases. ERR_EXISTS: it is complete. ERR_TIMEOUT: it is complete
 * in the key ranges that are available. */
enum err meta_pack_queue_build(struct io *io, struct meta_client *client);

struct pack_candidate {
    struct slice key;
    uint64_t stamp;
    uint64_t queued_ms;
    uint32_t inline_bytes; /* or those of its own block. 0: the version is in a sparse pack */
};
struct pack_queue_page {
    struct pack_candidate candidates[PACK_QUEUE_PAGE_MAX];
    uint32_t count;
    bool truncated;    /* continue after the last candidate */
    struct bytes keys; /* what the candidates point to */
};
/* Accepts NULL. */
void pack_queue_page_free(struct pack_queue_page *page);
DEFINE_AUTO(pack_queue_page, pack_queue_page_free)

struct pack_queue_position {
    bool repack; /* the queue of versions in sparse packs, instead of that of inline ones */
    uint64_t bucket_id;
    struct slice key; /* empty: before the first version of the bucket */
    uint64_t stamp;
};
/* The queued versions of a bucket that follow a position, by key and then by stamp, up to the end
 * of the position's key range. */
enum err meta_pack_queue_list(struct io *io, struct meta_client *client,
                              const struct pack_queue_position *after,
                              struct pack_queue_page **out_page);

struct pack_member {
    struct slice key;
    uint64_t stamp;
    uint32_t bytes; /* stored */
    struct pack_slot slot;
    /* Only of a version with its own block: pack_hash_of the hash of the bytes in the pack. */
    uint64_t block_hash;
};
static inline uint64_t pack_hash_of(const struct hash128 *hash)
{
    return load_u64(hash->bytes) | 1; /* never 0 */
}
struct pack_commit {
    uint64_t bucket_id;
    uint64_t intent; /* holds `block`, and stays open */
    struct block_id block;
    struct pack_member *members;
    uint32_t count; /* PACK_COMMIT_MEMBERS_MAX at most */
};
/* Switch the members to the block and release their former location. A member that is no longer
 * queued, or not in the key range of the first, is skipped. On an error none is switched.
 * ERR_STALE_EPOCH  the intent is gone, or does not hold the block
 * ERR_INVALID      the block lacks shards, or a member lies outside it or differs from its version
 *                  in length or checksum */
enum err meta_pack_commit(struct io *io, struct meta_client *client,
                          const struct pack_commit *commit);

/* --- purging --- */

/* The stale packs include the sparse ones. The numbers are sent. */
enum pack_filter { PACKS_STALE, PACKS_ALL };

struct pack_page {
    struct block_id ids[PACK_PAGE_MAX];
    uint32_t count;
    bool truncated; /* continue after `last`, even if none was found */
    struct block_id last;
};
/* The packs of a group that follow `after`, which is zero at first, in the order of their ids.
 * ERR_UNSUPPORTED below FEATURE_PACK_PURGE, as for the next. */
enum err meta_packs_list(struct io *io, struct meta_client *client, uint64_t group,
                         enum pack_filter filter, struct block_id after,
                         struct pack_page *out_page);
/* Treat a pack as sparse, unless it is gone or its intent is open. ERR_LIMIT: it has too many
 * members, which only copies of them can cause. */
enum err meta_pack_retire(struct io *io, struct meta_client *client, uint64_t group,
                          struct block_id id);
