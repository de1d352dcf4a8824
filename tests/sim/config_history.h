/* Checks that reads of a bucket's configuration are linearizable (I160).
 *
 * Each write has a version of its own, or removes the configuration. A write is known once it is
 * acknowledged or a read has returned it; any other may still take effect at any time. A read is
 * stale if it returns a write that was known before a second one began, which in turn was known
 * before the read began. */
#pragma once
#include "base/slice.h"

#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { HISTORY_WRITES_MAX = 4096, HISTORY_POLICY_BYTES = 256, HISTORY_REMOVAL = 0 };

/* Times are counted in events of the history. Zeros: the configuration has never been set. */
struct config_history {
    uint64_t now;
    uint64_t floor; /* when the latest known write began */
    uint32_t count;
    struct history_write {
        bool removes;
        uint64_t begun, known;        /* 0: not yet */
    } writes[HISTORY_WRITES_MAX + 1]; /* by version, from 1 */
};

/* Returns its version. */
static inline uint32_t history_write_begin(struct config_history *history, bool removes)
{
    assert(history->count < HISTORY_WRITES_MAX);
    history->writes[++history->count] =
        (struct history_write){.removes = removes, .begun = ++history->now};
    return history->count;
}

static inline void history_note_known(struct config_history *history, uint32_t version)
{
    struct history_write *write = &history->writes[version];
    if (write->known == 0)
        write->known = ++history->now;
    if (write->begun > history->floor)
        history->floor = write->begun;
}

static inline bool history_is_current(const struct history_write *write, uint64_t floor)
{
    return write->known == 0 || write->known > floor;
}

/* Whether a read may return this version, or HISTORY_REMOVAL for none. `floor` is that of the
 * history when the read began. */
static inline bool history_read(struct config_history *history, uint64_t floor, uint32_t version)
{
    if (version == HISTORY_REMOVAL) {
        bool is_possible = floor == 0;
        for (uint32_t i = 1; i <= history->count; i++)
            is_possible |=
                history->writes[i].removes && history_is_current(&history->writes[i], floor);
        return is_possible;
    }
    if (version > history->count || history->writes[version].removes)
        return false;
    history_note_known(history, version);
    return history_is_current(&history->writes[version], floor);
}

/* A policy for /watched that carries its version. */
static inline struct slice history_policy(char out[HISTORY_POLICY_BYTES], uint32_t version)
{
    snprintf(out, HISTORY_POLICY_BYTES,
             "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Sid\":\"v%u\",\"Effect\":\"Deny\","
             "\"Principal\":\"*\",\"Action\":\"s3:GetObject\","
             "\"Resource\":\"arn:aws:s3:::watched/secret\"}]}",
             version);
    return slice_of_text(out);
}

/* UINT32_MAX: it is no such policy. */
static inline uint32_t history_policy_version(struct slice policy)
{
    const uint8_t *end = policy.data + policy.bytes;
    const uint8_t *at = memmem(policy.data, policy.bytes, ":\"v", 3);
    if (at == NULL)
        return UINT32_MAX;
    uint32_t version = 0;
    for (at += 3; at < end && *at != '"'; at++)
        version = 10 * version + (uint32_t)(*at - '0');
    return version;
}
