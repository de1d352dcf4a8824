/* See saturation.h. */
#include "saturation.h"

#include "ladder.h"
#include <assert.h>

enum {
    LAG_FACTOR = 3,
    COMPARED_HOSTS_MIN = 3,
    WINDOW_S = 5,
    WINDOW_SHARDS_MIN = 8,
    WINDOW_S_MAX = 30,        /* for a window with fewer shards */
    PENALIZED_SHARDS_MIN = 2, /* to raise a penalty; such a host gets few shards */
    STEP_S = 15,              /* without lag, before the penalty falls */
    WAIT_S_MAX = 480,
    LAST_TRIAL_S = 600, /* at the full share, which takes the longest to restore */
    HOSTS_PER_SATURATED = 4,
};
/* Below this, scheduling and the difference between local and remote drives cause false alarms. */
#define LAG_NS_MIN (10 * IO_NS_PER_MS)

/* --- writers --- */

static uint32_t count_hosts(const struct shard_timing *shards, uint32_t count)
{
    uint32_t hosts = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t first = 0;
        while (shards[first].host != shards[i].host)
            first++;
        hosts += first == i;
    }
    return hosts;
}

/* The upper median, so that a writer with a slow link does not blame one of two remote hosts. */
static uint64_t median_elsewhere_ns(const struct shard_timing *shards, uint32_t count,
                                    uint64_t host)
{
    uint64_t sorted[META_SHARDS_MAX] = {0};
    uint32_t others = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (shards[i].host == host)
            continue;
        uint32_t at = others++;
        for (; at > 0 && sorted[at - 1] > shards[i].busy_ns; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = shards[i].busy_ns;
    }
    return sorted[others / 2];
}

static bool lags(const struct shard_timing *shards, uint32_t count, struct shard_timing shard)
{
    if (shard.busy_ns < LAG_NS_MIN)
        return false;
    uint64_t median_ns = median_elsewhere_ns(shards, count, shard.host);
    return shard.busy_ns / LAG_FACTOR >= median_ns && shard.busy_ns - median_ns >= LAG_NS_MIN;
}

bool saturation_compare(const struct shard_timing *shards, uint32_t count, uint32_t *out_lagging)
{
    assert(count <= META_SHARDS_MAX);
    if (count_hosts(shards, count) < COMPARED_HOSTS_MIN)
        return false;
    *out_lagging = 0;
    for (uint32_t i = 0; i < count; i++)
        *out_lagging |= (uint32_t)lags(shards, count, shards[i]) << i;
    return true;
}

uint8_t saturation_draw_penalty(uint64_t *random)
{
    uint64_t limit = UINT64_C(1) << (PENALTY_MAX - 1);
    return (uint8_t)(1 + __builtin_ctzll(random_below(random, limit) | limit));
}

/* --- messages --- */

void load_report_walk(struct codec *codec, struct load_report *report)
{
    codec_version(codec, 1);
    codec_count(codec, &report->count, META_HOSTS_MAX, 10);
    for (uint32_t i = 0; i < report->count; i++) {
        struct load_sample *sample = &report->samples[i];
        codec_u64(codec, &sample->host);
        CODEC_NUMBER(codec, sample->shards, UINT32_MAX);
        CODEC_NUMBER(codec, sample->lagging, sample->shards);
    }
}

void load_penalties_walk(struct codec *codec, struct load_penalties *penalties)
{
    codec_version(codec, 1);
    codec_count(codec, &penalties->count, META_HOSTS_MAX, 9);
    for (uint32_t i = 0; i < penalties->count; i++) {
        codec_u64(codec, &penalties->hosts[i].host);
        CODEC_NUMBER(codec, penalties->hosts[i].penalty, PENALTY_MAX);
        if (penalties->hosts[i].penalty == 0)
            codec_fail(codec);
    }
}

uint8_t load_penalties_find(const struct load_penalties *penalties, uint64_t host)
{
    for (uint32_t i = 0; i < penalties->count; i++) {
        if (penalties->hosts[i].host == host)
            return penalties->hosts[i].penalty;
    }
    return 0;
}

/* --- the coordinator --- */

/* Added if necessary; NULL: the table is full. */
static struct saturation_host *track(struct saturation *saturation, uint64_t id, uint64_t now_s)
{
    for (uint32_t i = 0; i < saturation->count; i++) {
        if (saturation->hosts[i].id == id)
            return &saturation->hosts[i];
    }
    if (saturation->count == META_HOSTS_MAX)
        return NULL;
    saturation->hosts[saturation->count] = (struct saturation_host){
        .id = id, .window_s = now_s, .changed_s = now_s, .clean_since_s = now_s, .wait_s = STEP_S};
    return &saturation->hosts[saturation->count++];
}

void saturation_resume(struct saturation *saturation, const struct load_penalties *penalties,
                       uint64_t now_s)
{
    saturation->count = 0;
    for (uint32_t i = 0; i < penalties->count; i++) {
        struct saturation_host *host = track(saturation, penalties->hosts[i].host, now_s);
        assert(host != NULL);
        host->penalty = penalties->hosts[i].penalty;
    }
}

void saturation_add(struct saturation *saturation, struct load_sample sample, uint64_t now_s)
{
    assert(sample.lagging <= sample.shards);
    struct saturation_host *host = track(saturation, sample.host, now_s);
    if (host == NULL)
        return;
    host->shards += sample.shards;
    host->lagging += sample.lagging;
}

static void raise_penalty(struct saturation_host *host, uint64_t now_s)
{
    if (host->is_on_trial)
        host->wait_s = 2 * host->wait_s < WAIT_S_MAX ? 2 * host->wait_s : WAIT_S_MAX;
    if (host->penalty == 0 && !host->is_on_trial)
        host->penalty = PENALTY_MAX; /* nothing is known about how much it can take */
    else if (host->penalty < PENALTY_MAX)
        host->penalty++;
    host->is_on_trial = false;
    host->changed_s = now_s;
}

static void lower_penalty_if_due(struct saturation_host *host, uint64_t now_s)
{
    if (host->penalty == 0) {
        host->is_on_trial = host->is_on_trial && now_s - host->changed_s < LAST_TRIAL_S;
        return;
    }
    if (now_s - host->clean_since_s < STEP_S ||
        (!host->is_on_trial && now_s - host->changed_s < host->wait_s))
        return;
    if (host->is_on_trial)
        host->wait_s = host->wait_s / 2 > STEP_S ? host->wait_s / 2 : STEP_S;
    host->penalty--;
    host->is_on_trial = true;
    host->changed_s = host->clean_since_s = now_s;
}

/* A slow host also slows its writers, so do not wait for shards that cannot change the verdict. */
static bool is_conclusive(const struct saturation_host *host)
{
    return host->shards >= WINDOW_SHARDS_MIN || 2 * host->lagging >= WINDOW_SHARDS_MIN;
}

/* Between a quarter and half of lagging shards, nothing changes. A window without shards is clean,
 * so that an idle cluster forgets its penalties. */
static void judge_window(struct saturation_host *host, bool may_saturate, uint64_t now_s)
{
    bool has_samples =
        host->penalty > 0 ? host->shards >= PENALIZED_SHARDS_MIN : is_conclusive(host);
    bool has_lagged = has_samples && 2 * host->lagging >= host->shards;
    bool is_clean = 4 * host->lagging <= host->shards;
    /* A single stall, such as a log compaction, does not span two windows. */
    if (has_lagged && (host->penalty > 0 || (host->has_lagged && may_saturate)))
        raise_penalty(host, now_s);
    if (is_clean)
        lower_penalty_if_due(host, now_s);
    else
        host->clean_since_s = now_s;
    host->has_lagged = has_lagged;
    host->shards = host->lagging = 0;
    host->window_s = now_s;
}

static bool window_has_ended(const struct saturation_host *host, uint64_t now_s)
{
    return now_s - host->window_s >= (is_conclusive(host) ? WINDOW_S : WINDOW_S_MAX);
}

static uint32_t count_saturated(const struct saturation *saturation)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < saturation->count; i++)
        count += saturation->hosts[i].penalty > 0;
    return count;
}

void saturation_update(struct saturation *saturation, uint32_t host_count, uint64_t now_s,
                       struct load_penalties *out_penalties)
{
    uint32_t saturated_max =
        host_count > HOSTS_PER_SATURATED ? host_count / HOSTS_PER_SATURATED : 1;
    for (uint32_t i = 0; i < saturation->count; i++) {
        if (window_has_ended(&saturation->hosts[i], now_s))
            judge_window(&saturation->hosts[i], count_saturated(saturation) < saturated_max, now_s);
    }
    uint32_t kept = 0;
    out_penalties->count = 0;
    for (uint32_t i = 0; i < saturation->count; i++) {
        struct saturation_host host = saturation->hosts[i];
        if (host.penalty > 0)
            out_penalties->hosts[out_penalties->count++] =
                (struct load_penalty){host.id, host.penalty};
        if (host.penalty > 0 || host.is_on_trial || host.has_lagged || host.shards > 0)
            saturation->hosts[kept++] = host;
    }
    saturation->count = kept;
}
