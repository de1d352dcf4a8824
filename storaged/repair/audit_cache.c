/* See audit_cache.h, and audit_recent in storaged/audit.h. */
#include "audit_cache.h"

#include "base/codec.h"
#include "base/hash.h"
#include "damage.h"
#include "runtime/deadline.h"
#include "storaged/audit.h"
#include "storaged/profiles.h"

enum { AUDIT_WIRE_VERSION = 1 };
#define ASK_NS IO_NS_PER_S
#define AGE_NS_MAX (AUDIT_AGE_S_MAX * IO_NS_PER_S)

/* What a result must satisfy to hide nothing that the caller knows. */
struct audit_request {
    uint64_t view;
    uint64_t age_ns_max;
};

static void request_walk(struct codec *codec, struct audit_request *request)
{
    codec_version(codec, AUDIT_WIRE_VERSION);
    codec_u64(codec, &request->view);
    codec_number(codec, &request->age_ns_max, UINT64_MAX);
}

static void tolerance_walk(struct codec *codec, struct tolerance *tolerance)
{
    int32_t *fields[] = {&tolerance->drives, &tolerance->hosts, &tolerance->zones};
    for (unsigned i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        uint64_t shifted = (uint64_t)(*fields[i] - TOLERANCE_UNAVAILABLE);
        codec_number(codec, &shifted, UINT16_MAX);
        *fields[i] = (int32_t)shifted + TOLERANCE_UNAVAILABLE;
    }
}

static void assessment_walk(struct codec *codec, struct assessment *assessment)
{
    codec_version(codec, AUDIT_WIRE_VERSION);
    CODEC_NUMBER(codec, assessment->known, 1);
    CODEC_NUMBER(codec, assessment->empty, 1);
    tolerance_walk(codec, &assessment->tolerates);
    tolerance_walk(codec, &assessment->target);
    CODEC_NUMBER(codec, assessment->shortfalls, UINT32_MAX);
}

/* A sum, because hosts list the drives in different orders. */
uint64_t audit_view(const struct storage *storage)
{
    uint64_t view = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (!target_is_ok(target))
            continue;
        uint64_t hash = hash64_of(slice_of(&target->id, sizeof target->id)) | 1;
        view += atomic_load(&target->health->lacks_shards) ? 3 * hash : hash;
        view += atomic_load(&target->health->is_unverified) ? 4 * hash : 0;
    }
    return view;
}

enum err audit_cache_serve(struct io *io, const struct storage *storage, struct slice request,
                           struct bytes *out_reply)
{
    struct audit_cache *cache = &storage->repair->audits;
    struct audit_request wanted = {0};
    struct codec codec = codec_reader(request);
    request_walk(&codec, &wanted);
    TRY(codec_finish(&codec, "audit request"));
    if (!storage_is_steward(storage) || cache->begun_ns == 0 ||
        io_now_ns(io) - cache->begun_ns >= wanted.age_ns_max || cache->view != wanted.view ||
        cache->view != audit_view(storage))
        return ERR_PRECONDITION;
    codec = codec_writer(out_reply);
    assessment_walk(&codec, &cache->published);
    bool has_tiers = storage_fast_classes(storage) != 0;
    for (unsigned tier = 0; has_tiers && tier < TIER_COUNT; tier++)
        assessment_walk(&codec, &cache->published_tiers[tier]);
    return codec_finish(&codec, "published audit");
}

/* Not through peer_ask: this request must not change the state of any drive. */
static enum err ask_coordinator(struct io *io, const struct storage *storage,
                                struct assessment *out_worst,
                                struct assessment out_tiers[TIER_COUNT])
{
    const struct storage_peers *peers = &storage->peers;
    struct rpc_peer *peer = peers->find(io, peers->context, peers->steward(peers->context));
    if (peer == NULL)
        return ERR_NOT_LEADER;
    struct audit_request wanted = {.view = audit_view(storage), .age_ns_max = AGE_NS_MAX};
    uint64_t reported_ns = storage->repair->audits.reported_ns;
    if (reported_ns != 0 && io_now_ns(io) - reported_ns < AGE_NS_MAX)
        wanted.age_ns_max = io_now_ns(io) - reported_ns;
    AUTO_VALUE(bytes) head = {.max = 2 * sizeof wanted};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    request_walk(&codec, &wanted);
    struct rpc_request request = {
        .kind = WIRE_AUDIT, .class = RPC_CONSENSUS, .head = bytes_slice(&head)};
    TRY(WITH_DETACHED_TIMEOUT(io, ASK_NS, rpc_call(io, peer, &request, &answer)));
    struct assessment worst = {0};
    codec = codec_reader(bytes_slice(&answer.head));
    assessment_walk(&codec, &worst);
    struct assessment tiers[TIER_COUNT] = {0};
    for (unsigned tier = 0; codec.in.rest.bytes > 0 && tier < TIER_COUNT; tier++)
        assessment_walk(&codec, &tiers[tier]);
    TRY(codec_finish(&codec, "published audit"));
    if (audit_view(storage) != wanted.view)
        return ERR_PRECONDITION;
    *out_worst = worst;
    memcpy(out_tiers, tiers, sizeof tiers);
    return OK;
}

static struct assessment audit_here(struct io *io, struct storage *storage,
                                    struct assessment out_tiers[TIER_COUNT])
{
    AUTO(audit) audit = NULL;
    struct assessment worst = {0};
    out_tiers[false] = out_tiers[true] = worst;
    if (audit_open(io, storage, &audit) == OK)
        (void)audit_tiers(io, audit, &worst, out_tiers); /* they stay unknown */
    return worst;
}

struct assessment audit_recent(struct io *io, struct storage *storage)
{
    return audit_recent_tiers(io, storage, (struct assessment[TIER_COUNT]){0});
}

struct assessment audit_recent_tiers(struct io *io, struct storage *storage,
                                     struct assessment out_tiers[TIER_COUNT])
{
    struct assessment worst;
    if (!storage_is_steward(storage)) {
        bool is_shared =
            !damage_is_known_here(storage) && ask_coordinator(io, storage, &worst, out_tiers) == OK;
        return is_shared ? worst : audit_here(io, storage, out_tiers);
    }
    struct audit_cache *cache = &storage->repair->audits;
    uint64_t begun_ns = io_now_ns(io);
    uint64_t view = audit_view(storage);
    worst = audit_here(io, storage, out_tiers);
    cache->published = worst; /* also if unknown, or a struggling cluster would get more audits */
    memcpy(cache->published_tiers, out_tiers, sizeof cache->published_tiers);
    cache->begun_ns = begun_ns;
    cache->view = view;
    return worst;
}
