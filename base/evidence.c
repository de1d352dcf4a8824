/* See base/evidence.h. */
#include "base/evidence.h"

enum { BAD_SAMPLE_PENALTY = 5 };

void evidence_add(struct evidence *evidence, bool is_bad, unsigned needed)
{
    evidence->history = (uint8_t)(evidence->history << 1 | is_bad);
    if (is_bad && (unsigned)__builtin_popcount(evidence->history) >= needed) {
        evidence->holds = true;
        evidence->calm = 0;
    } else if (is_bad) {
        evidence->calm -= evidence->calm < BAD_SAMPLE_PENALTY ? evidence->calm : BAD_SAMPLE_PENALTY;
    } else if (evidence->calm == EVIDENCE_MEMORY_SAMPLES) {
        evidence->relapses = 0;
    } else {
        evidence->calm++;
    }
    if (evidence->holds && evidence->calm >= EVIDENCE_RECOVERY_SAMPLES << evidence->relapses) {
        evidence->holds = false;
        if (evidence->relapses < EVIDENCE_DOUBLINGS_MAX)
            evidence->relapses++;
    }
}
