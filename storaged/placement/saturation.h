/* Decides which hosts are saturated, and how many new blocks may still use them. Pure.
 *
 * The shards of one block are equally large and written at the same time, so comparing them cancels
 * out the size of the block, the speed of the client and the load of the writer. A shard lags if it
 * takes much longer than those on other hosts, and a host is saturated if most of its shards do.
 *
 * A saturated host has a penalty p, and is eligible for one in 2^(p-1) new blocks. Those blocks
 * keep measuring it. The penalty falls one step at a time. A host whose shards lag again goes back
 * one step and waits twice as long, so one that can take only a part of its share stays near that
 * part instead of swinging between all and nothing. */
#pragma once
#include "base/codec.h"
#include "meta/types.h"

enum { WIRE_LOAD_REPORT = 0x238 }; /* load_report -> load_penalties */
enum { PENALTY_MAX = 4 };

/* --- writers --- */

struct shard_timing {
    uint64_t host;
    uint64_t busy_ns; /* for which the writer has waited for the shard's drive */
};

/* Set a bit in *out_lagging for each shard of one block that lags. False: the shards are on fewer
 * than three hosts, so that a slow host cannot be told from a slow writer. */
bool saturation_compare(const struct shard_timing *shards, uint32_t count, uint32_t *out_lagging);

/* The highest penalty of a host that a new block may use, 1..PENALTY_MAX. */
uint8_t saturation_draw_penalty(uint64_t *random);

/* --- messages; the decoders are safe on any bytes --- */

/* The shards that one writer has compared since its last report. */
struct load_report {
    uint32_t count;
    struct load_sample {
        uint64_t host;
        uint32_t shards, lagging;
    } samples[META_HOSTS_MAX];
};
/* Encode or decode a report. */
void load_report_walk(struct codec *codec, struct load_report *report);

/* The hosts that are saturated. */
struct load_penalties {
    uint32_t count;
    struct load_penalty {
        uint64_t host;
        uint8_t penalty; /* 1..PENALTY_MAX */
    } hosts[META_HOSTS_MAX];
};
/* Encode or decode the penalties. */
void load_penalties_walk(struct codec *codec, struct load_penalties *penalties);
/* 0: the host is not saturated. */
uint8_t load_penalties_find(const struct load_penalties *penalties, uint64_t host);

/* --- the coordinator; times are in seconds of any monotonic clock --- */

struct saturation_host {
    uint64_t id;
    uint64_t shards, lagging; /* in the current window */
    uint64_t window_s;        /* its start */
    uint64_t changed_s;       /* the last change of the penalty */
    uint64_t clean_since_s;   /* no window since then has lagged */
    uint32_t wait_s;          /* before a penalty that has risen falls again */
    uint8_t penalty;
    bool is_on_trial; /* the penalty has fallen, and the host has yet to prove itself */
    bool has_lagged;  /* in the previous window */
};

/* Zeros: no host is saturated. */
struct saturation {
    uint32_t count;
    struct saturation_host hosts[META_HOSTS_MAX];
};

/* Start over from the penalties that the previous coordinator has published. */
void saturation_resume(struct saturation *saturation, const struct load_penalties *penalties,
                       uint64_t now_s);
/* Count a writer's sample. It is dropped if META_HOSTS_MAX other hosts are being tracked. */
void saturation_add(struct saturation *saturation, struct load_sample sample, uint64_t now_s);
/* Judge the windows that have ended; call it every second. At most a quarter of `host_count` hosts,
 * or else one, become saturated: when more of them lag, the rest could not take their load. */
void saturation_update(struct saturation *saturation, uint32_t host_count, uint64_t now_s,
                       struct load_penalties *out_penalties);
