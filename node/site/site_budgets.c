/* See site_budgets.h. */
#include "site_budgets.h"

#include "base/array.h"
#include "base/compare.h"
#include "base/log.h"
#include "gateway/budget.h"
#include "meta/features.h"

#include <inttypes.h>

/* Of a bucket whose quota is not used up. */
struct spare {
    struct bucket bucket;
    uint64_t quota_bytes, unused_bytes;
};

struct spares {
    struct spare *of;
    uint32_t count, capacity;
    double unused_bytes;
};

static void spares_deinit(struct spares *spares)
{
    mem_free(spares->of);
}

static enum err find_spares(struct site_run *run, const struct account_id *team,
                            struct spares *spares)
{
    struct meta_client *meta = run->site->options.meta;
    AUTO_VALUE(bytes) terms = {0};
    AUTO_VALUE(bucket_iterator) buckets = account_bucket_candidates(meta, team, &terms);
    while (bucket_iterator_next(run->io, &buckets)) {
        struct bucket_report report;
        enum err err = budget_counts(team, buckets.bucket)
                           ? meta_bucket_usage_find(run->io, meta, buckets.bucket, &report)
                           : ERR_NOT_FOUND;
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        uint64_t least = MAX(bucket_usage_total_bytes(&report.usage), UINT64_C(1)); /* 0 is none */
        if (report.quota.bytes <= least)
            continue;
        struct spare spare = {*buckets.bucket, report.quota.bytes, report.quota.bytes - least};
        ARRAY_APPEND(spares->of, spares->count, spares->capacity, spare);
        spares->unused_bytes += (double)spare.unused_bytes;
    }
    return buckets.err;
}

static enum err lower(struct site_run *run, const struct spare *spare, uint64_t bytes)
{
    struct quota_change change = {spare->bucket.id, .sets_bytes = true,
                                  .quota.bytes = spare->quota_bytes - bytes};
    log_warn("site: lowering a quota to fit the total of its account bucket=%s bytes=%" PRIu64,
             spare->bucket.name, change.quota.bytes);
    enum err err = budget_set_quota(run->io, run->meta, &spare->bucket, &change, &(uint64_t){0});
    return err == ERR_NOT_FOUND || err == ERR_QUOTA ? OK : err; /* the team has gone further */
}

static enum err fit(struct site_run *run, const struct account_id *team, uint64_t total_bytes)
{
    AUTO_VALUE(spares) spares = {0};
    struct budget_use use;
    TRY(budget_measure(run->io, run->site->options.meta, team, &use));
    if (use.charged_bytes <= total_bytes)
        return OK;
    TRY(find_spares(run, team, &spares));
    uint64_t excess = use.charged_bytes - total_bytes, left = excess;
    for (uint32_t i = 0; i < spares.count && left > 0; i++) {
        const struct spare *spare = &spares.of[i];
        double part = MIN((double)excess / spares.unused_bytes, 1.0) * (double)spare->unused_bytes;
        uint64_t bytes = MIN(MIN((uint64_t)part + 1, spare->unused_bytes), left);
        TRY(lower(run, spare, bytes));
        left -= bytes;
    }
    return OK;
}

enum err site_fit_budgets(struct site_run *run)
{
    AUTO_VALUE(access_iterator) accounts = {.client = run->meta, .kind = ACCESS_ACCOUNT};
    uint32_t level = 0;
    TRY(meta_feature_level(run->io, run->meta, &level));
    while (level_has(level, FEATURE_ACCOUNTS) && access_iterator_next(run->io, &accounts)) {
        json_auto_t *record =
            json_loadb((const char *)accounts.value.data, accounts.value.bytes, 0, NULL);
        struct account_id team;
        enum err err = site_number(record, "quota") != 0
                           ? account_find(run->io, run->meta, accounts.name, &team)
                           : ERR_NOT_FOUND;
        if (err == OK)
            err = fit(run, &team, site_number(record, "quota"));
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    return accounts.err;
}
