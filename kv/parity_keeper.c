/* See kv/parity_keeper.h. */
#include "kv/parity_keeper.h"

#include "kv/parity.h"
#include "runtime/budget.h"

enum {
    STORE_BYTES_PER_PARITY_BYTE = 32, /* at least */
    LANE_IDLE_MS = 2000,
    RETRY_S = 10,
};

void kv_parity_keeper_deinit(struct kv_parity_keeper *keeper)
{
    lane_free(TAKE(keeper->lane));
}

/* To make the parity again reads the whole store, so that waits for a margin. */
static bool has_space(const struct kv_parity_keeper *keeper, struct kv *kv,
                      const struct budget *budget)
{
    uint64_t margin_bytes =
        keeper->lacks_space
            ? budget_sizes(budget).step_bytes + kv_disk_bytes(kv) / STORE_BYTES_PER_PARITY_BYTE
            : 0;
    return budget_covers_cycle(budget, budget->claimed_bytes + margin_bytes);
}

struct parity_job {
    struct kv *kv;
    bool keeps;
    enum err err;
};

static void step_on_lane(struct lane *lane, void *argument)
{
    struct parity_job *job = argument;
    job->err = kv_parity_step(lane, job->kv, job->keeps);
}

void kv_parity_keeper_tick(struct io *io, struct kv_parity_keeper *keeper, struct kv *kv,
                           const struct budget *budget, struct counter *bad_sectors)
{
    struct parity_job job = {.kv = kv, .keeps = has_space(keeper, kv, budget)};
    bool is_due = kv_parity_is_due(kv, job.keeps);
    keeper->lacks_space = !job.keeps;
    if (is_due && (!job.keeps || io_now_ns(io) >= keeper->retry_ns)) {
        if (keeper->lane == NULL)
            keeper->lane = lane_new_on_demand(io, "parity", LANE_IDLE_MS);
        if (lane_run(io, keeper->lane, step_on_lane, &job) != OK || job.err != OK)
            keeper->retry_ns = io_now_ns(io) + RETRY_S * IO_NS_PER_S;
        is_due = kv_parity_is_due(kv, job.keeps);
    }
    keeper->lacks_parity = !job.keeps || is_due;
    uint64_t repairs = kv_repaired_sectors(kv);
    counter_add(bad_sectors, repairs - keeper->counted_repairs);
    keeper->counted_repairs = repairs;
}

struct counter *kv_bad_sectors_counter(struct metrics *metrics)
{
    return metrics_counter(metrics, "shale_meta_bad_sectors_total", NULL,
                           "Damaged sectors of the metadata and the indexes that cost nothing.");
}

struct gauge *kv_unprotected_gauge(struct metrics *metrics, const char *labels)
{
    return metrics_gauge(metrics, "shale_meta_stores_unprotected", labels,
                         "Replicas and drive indexes that lack both parity and redundancy.");
}
