/* The life of a cluster before its disaster: client changes, background work, and hosts that go
 * away meanwhile and so keep outdated replicas. */
#pragma once
#include "run.h"

/* What the disaster needs to have happened at some time. */
struct activity_needs {
    bool split, backup;
};

/* Returns at a random moment, so background work may be in progress. */
void activity_run(struct run *run, struct activity_needs needs);
