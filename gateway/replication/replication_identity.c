/* See gateway/replication_identity.h. */
#include "gateway/replication_identity.h"

#include "base/encode.h"
#include "base/mem.h"
#include "base/sha256.h"
#include "context.h"
#include "meta/bucket_lookup.h"
#include "meta/iterators.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "meta/site_fence.h"

/* Of one reactor. A read serves everybody who asked before it began. */
struct recovery_reads {
    struct fiber_mutex reading;
    uint64_t begun, finished; /* the numbers of reads */
    enum err err;
    uint64_t hash; /* of all recoveries */
};

struct recovery_reads *recovery_reads_new(unsigned reactor_count)
{
    struct recovery_reads *reads = mem_alloc_array(reactor_count, sizeof *reads);
    for (unsigned i = 0; i < reactor_count; i++)
        fiber_mutex_init(&reads[i].reading);
    return reads;
}

void recovery_reads_free(struct recovery_reads *reads)
{
    mem_free(reads);
}

/* Never 0. */
static uint64_t combine(uint64_t a, uint64_t b)
{
    uint8_t both[16];
    store_u64(both, a);
    store_u64(both + 8, b);
    uint64_t hash = hash64_of(slice_of(both, sizeof both));
    return hash != 0 ? hash : 1;
}

static uint64_t cluster_hash(const struct gateway *gateway)
{
    return hash64_of(slice_of(gateway->options.cluster_id, sizeof gateway->options.cluster_id));
}

uint16_t replication_site(const struct gateway *gateway)
{
    return (uint16_t)cluster_hash(gateway);
}

uint64_t replication_peer_id(const struct gateway *gateway, struct slice bucket)
{
    return combine(cluster_hash(gateway), hash64_of(bucket));
}

struct replication_peer replication_peer_recorded(struct replication_peer peer)
{
    if (peer.incarnation != 0)
        peer.id = combine(peer.id, peer.incarnation);
    return peer;
}

bool replication_accepts_site(const struct replication_config *config, uint64_t link_id)
{
    const struct replication_link *link = replication_link_find(config, link_id);
    for (uint32_t i = 0; link != NULL && link->is_site && i < config->rule_count; i++) {
        if (config->rules[i].link_id == link_id)
            return true;
    }
    return false;
}

static enum err hash_access(struct io *io, struct meta_client *meta, const char *bucket,
                            uint64_t bucket_id, struct bucket_lookup *lookup, struct sha256 *sha256)
{
    const uint32_t kinds =
        BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY) | BUCKET_CONFIG_BIT(BUCKET_CONFIG_PUBLIC_ACCESS) |
        BUCKET_CONFIG_BIT(BUCKET_CONFIG_OWNERSHIP) | BUCKET_CONFIG_BIT(BUCKET_CONFIG_ACL);
    TRY(meta_bucket_lookup(io, meta, slice_of_text(bucket), slice_of(NULL, 0), kinds, lookup));
    if (lookup->bucket.id != bucket_id)
        return ERR_NOT_FOUND;
    for (enum bucket_config_kind kind = 1; kinds >> kind != 0; kind++) {
        AUTO_VALUE(bytes) found = {.max = META_BUCKET_CONFIG_BYTES_MAX};
        const struct bytes *value = &lookup->values[kind];
        if ((kinds & BUCKET_CONFIG_BIT(kind)) == 0)
            continue;
        if ((lookup->kinds & BUCKET_CONFIG_BIT(kind)) == 0) {
            enum err err = meta_bucket_config_find(io, meta, bucket_id, kind, &found);
            TRY(err == ERR_NOT_FOUND ? OK : err);
            value = &found;
        }
        uint8_t length[sizeof(uint32_t)];
        store_u32(length, (uint32_t)value->bytes);
        sha256_update(sha256, slice_of(length, sizeof length));
        if (value->bytes > 0)
            sha256_update(sha256, bytes_slice(value));
    }
    return OK;
}

enum err replication_access_digest(struct io *io, struct gateway *gateway, const char *bucket,
                                   uint64_t bucket_id, uint64_t *out_digest)
{
    struct bucket_lookup *lookup = mem_new(struct bucket_lookup);
    struct sha256 sha256;
    uint8_t digest[SHA256_BYTES];
    sha256_init(&sha256);
    enum err err = hash_access(io, gateway->options.meta, bucket, bucket_id, lookup, &sha256);
    bucket_lookup_deinit(lookup);
    mem_free(lookup);
    sha256_value(&sha256, digest);
    TRY(err == ERR_NOT_FOUND ? ERR_BUSY : err);
    *out_digest = load_u64(digest);
    return OK;
}

/* The root names the successor of every group that a recovery has retired. */
static enum err hash_recoveries(struct io *io, struct meta_client *meta, uint64_t *out_hash)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, meta, &recovery));
    uint64_t rollback = 0;
    TRY(meta_site_number(io, meta, SITE_ROW_ROLLBACK, &rollback));
    uint64_t hash = combine(recovery.incarnation, recovery.id ^ rollback);
    AUTO_VALUE(setting_iterator) retired = {.client = meta, .kind = SETTING_RETIRED_GROUP};
    while (setting_iterator_next(io, &retired))
        hash = combine(combine(hash, retired.id), hash64_of(retired.value));
    TRY(retired.err);
    *out_hash = hash;
    return OK;
}

enum err replication_recoveries_find(struct io *io, struct gateway *gateway, uint64_t *out_hash)
{
    struct recovery_reads *reads = &gateway->recovery_reads[io_reactor_index(io)];
    uint64_t needed = reads->begun + 1;
    TRY(fiber_mutex_lock(io, &reads->reading));
    if (reads->finished < needed || reads->err == ERR_CANCELED) {
        reads->begun++;
        reads->err = hash_recoveries(io, gateway->options.meta, &reads->hash);
        reads->finished = reads->begun;
    }
    fiber_mutex_unlock(io, &reads->reading);
    TRY(reads->err);
    *out_hash = reads->hash;
    return OK;
}

struct replication_peer replication_peer_of(const struct gateway *gateway,
                                            const struct bucket *bucket, uint64_t recoveries)
{
    uint64_t id = replication_peer_id(gateway, slice_of_text(bucket->name));
    uint64_t instance = combine(bucket->id, id);
    return (struct replication_peer){.id = id, .incarnation = combine(instance, recoveries)};
}

enum err replication_peer_find(struct io *io, struct gateway *gateway, const struct bucket *bucket,
                               struct replication_peer *out_peer)
{
    uint64_t recoveries = 0;
    TRY(replication_recoveries_find(io, gateway, &recoveries));
    *out_peer = replication_peer_of(gateway, bucket, recoveries);
    return OK;
}
