/* See node_fence.h. */
#include "node_fence.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "storaged/format.h"

#include <inttypes.h>

/* Refused hosts try again far more often. */
#define CONFLICT_NS (30 * IO_NS_PER_S)

void node_fence_init(struct node_fence *fence, const struct meta_incarnation *known)
{
    *fence = (struct node_fence){.own = *known, .newest = *known};
    fiber_group_init(&fence->writers);
}

enum err node_fence_load(struct io *io, struct node_fence *fence,
                         const struct node_options *options, const uint8_t cluster_id[16])
{
    char *paths[STORAGE_DRIVES_MAX] = {0};
    uint32_t count = options->directory_count;
    assert(count <= STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++)
        paths[i] = mem_format("%s/meta", options->directories[i]);
    enum err err =
        meta_incarnation_load(io, (const char *const *)paths, count, cluster_id, &fence->own);
    for (uint32_t i = 0; i < count; i++)
        mem_free(paths[i]);
    fence->newest = fence->own;
    fence->stored_format_version = storage_stored_format_version(io, options->directories, count);
    return err;
}

/* So that a crash does not bring the superseded metadata back. A drive that fails gets it at the
 * next start. */
static void record(struct io *io, struct storage *storage, const struct meta_incarnation *newer)
{
    AUTO_FREE struct drive_status *drives = mem_alloc_array(STORAGE_DRIVES_MAX, sizeof *drives);
    uint32_t count = storage_drives(io, storage, drives, STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        AUTO_STRING path = mem_format("%s/meta", drives[i].directory);
        if (storage_drive_is_here(io, storage, &drives[i].id))
            (void)meta_incarnation_store(io, path, storage_identity_of(storage)->cluster_id, newer);
    }
}

void node_fence_give_way(struct io *io, struct node_fence *fence,
                         const struct meta_incarnation *newer)
{
    if (atomic_exchange(&fence->superseded, true))
        return;
    fence->newest = *newer;
    log_warn("node: the metadata was recovered without this host; restarting to rejoin "
             "incarnation=%" PRIu64 " recovery=%016" PRIx64,
             newer->number, newer->lineage[0].id);
    if (fence->group != NULL)
        meta_group_fence(io, fence->group);
    if (fence->starter != NULL) {
        io_cancel(io, fence->starter); /* its next attempt records the incarnation */
    } else if (fence->storage != NULL) {
        fiber_group_enter(&fence->writers);
        record(io, fence->storage, &fence->newest);
        fiber_group_leave(io, &fence->writers);
    }
}

void node_fence_leave(struct io *io, struct node_fence *fence)
{
    if (fence->storage != NULL)
        fence->stored_format_version = storage_format_version(fence->storage);
    fence->storage = NULL;
    fence->group = NULL;
    fiber_group_wait(io, &fence->writers);
}

/* --- handshakes --- */

enum err node_fence_admit_release(struct io *io, void *context,
                                  const struct cluster_visitor *visitor, struct bytes *out_reason)
{
    (void)io, (void)context;
    if (visitor->format_version >= FEATURE_LEVEL_FLOOR)
        return OK;
    bytes_append_format(out_reason,
                        "a release of format version %u cannot run beside 0.%d: stop all hosts and "
                        "start 0.%d on each, or upgrade them to 0.%d.0 first",
                        visitor->format_version, FEATURE_LEVEL_LATEST, FEATURE_LEVEL_LATEST,
                        FEATURE_LEVEL_FLOOR);
    return ERR_UNSUPPORTED;
}

/* A release that cannot read its own drives shows no cluster id. If it were told this one, it would
 * take its drives for those of a different cluster. */
static enum err judge_release(struct io *io, struct node_fence *fence,
                              const struct cluster_visitor *visitor, struct bytes *out_reason)
{
    uint32_t own = fence->storage != NULL ? storage_format_version(fence->storage)
                                          : fence->stored_format_version;
    /* A gateway or a new host knows nothing of the cluster until it has reached the metadata. */
    if (own < FEATURE_LEVEL_FLOOR || (fence->stored_format_version == 0 && fence->group == NULL)) {
        enum err err = node_fence_admit_release(io, NULL, visitor, out_reason);
        fence->has_met_old_member |= err != OK && visitor->member != 0;
        return err;
    }
    if (visitor->format_version >= own)
        return OK;
    bytes_append_format(out_reason,
                        "the cluster uses format version %u: upgrade the host that runs a release "
                        "of format version %u",
                        own, visitor->format_version);
    return ERR_UNSUPPORTED;
}

static enum err refuse_conflict(struct io *io, struct node_fence *fence, const char *address,
                                const struct meta_incarnation *other, struct bytes *out_reason)
{
    uint64_t now_ns = io_now_ns(io);
    if (now_ns >= fence->conflict_until_ns)
        log_error("node: cannot work with a host that was recovered independently; the two sides "
                  "serve different data. Stop all hosts of the side to be discarded, run `shale "
                  "meta set-aside` on them and restart them host=%s recovery=%016" PRIx64
                  " own_recovery=%016" PRIx64,
                  address, other->lineage[0].id, fence->own.lineage[0].id);
    fence->conflict_until_ns = now_ns + CONFLICT_NS;
    bytes_append_text(out_reason, "the hosts were recovered independently: run `shale meta "
                                  "set-aside` on the side to be discarded");
    return ERR_MISMATCH;
}

bool node_fence_has_met(const void *context, uint64_t host)
{
    const struct node_fence *fence = context;
    for (uint32_t i = 0; i < fence->met_count; i++) {
        if (fence->met[i] == host)
            return true;
    }
    return false;
}

enum err node_fence_admit(struct io *io, void *context, const struct cluster_visitor *visitor,
                          struct bytes *out_reason)
{
    struct node_fence *fence = context;
    struct meta_incarnation other;
    TRY(judge_release(io, fence, visitor, out_reason));
    if (!visitor->is_of_cluster)
        return OK;
    if (meta_incarnation_decode(visitor->incarnation, &other) != OK) {
        bytes_append_text(out_reason, "the incarnation in the handshake is malformed");
        return ERR_CORRUPT;
    }
    enum meta_incarnation_order order = meta_incarnation_compare(&fence->own, &other);
    if (order == META_INCARNATION_UNRELATED)
        return refuse_conflict(io, fence, visitor->address, &other, out_reason);
    if (visitor->member != 0 && fence->met_count < CLUSTER_HOSTS_MAX &&
        !node_fence_has_met(fence, visitor->member))
        fence->met[fence->met_count++] = visitor->member;
    if (order == META_INCARNATION_NEWER)
        node_fence_give_way(io, fence, &other);
    if (order == META_INCARNATION_SAME && !atomic_load(&fence->superseded))
        return OK;
    bytes_append_text(out_reason, "the metadata was recovered, and one of the hosts has yet to "
                                  "rejoin");
    return ERR_STALE;
}
