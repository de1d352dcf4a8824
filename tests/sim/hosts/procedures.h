/* An operator who makes no mistake: random procedures of the guides to drives and clusters,
 * with restarts and power failures at any point. No more hosts lack data at a time than the manual
 * tolerates, so the cluster must always return to health without a further command. */
#pragma once
#include "run.h"

struct walk;

struct procedure {
    const char *name;
    uint32_t weight; /* its share of the draws */
    void (*follow)(struct walk *walk);
    bool mounts_drives, stops_hosts;
};

enum { PROCEDURE_COUNT = 15 };
extern const struct procedure procedures[PROCEDURE_COUNT];

/* Take a healthy cluster through some procedures, and count each in totals[index]. Afterwards it is
 * healthy, and exactly run->members are running. */
void procedures_follow(struct run *run, uint64_t *totals);
