/* A verdict from noisy samples that does not flap. It holds once most recent samples are bad, and
 * ends after a run of good ones. Each relapse doubles that run, because a component that is avoided
 * can look healthy until it is used again. Pure. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum { EVIDENCE_RECOVERY_SAMPLES = 15, EVIDENCE_DOUBLINGS_MAX = 5, EVIDENCE_MEMORY_SAMPLES = 1000 };

/* Zeros: healthy. */
struct evidence {
    uint8_t history;  /* of the last eight samples, the newest in bit 0; 1 is bad */
    uint8_t relapses; /* forgotten after EVIDENCE_MEMORY_SAMPLES good ones */
    uint16_t calm;    /* good samples, less a penalty for each bad one */
    bool holds;
};

/* The verdict begins when `needed` of the last eight samples are bad. */
void evidence_add(struct evidence *evidence, bool is_bad, unsigned needed);

static inline bool evidence_last_was_bad(const struct evidence *evidence)
{
    return (evidence->history & 1) != 0;
}
