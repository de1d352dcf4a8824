/* Why a node is not ready, for the operator. Written and read on reactor 0. */
#pragma once
#include <stdbool.h>

enum { READINESS_REASON_BYTES = 1024 };

struct readiness_report {
    char reason[READINESS_REASON_BYTES]; /* empty while the node is ready */
    bool was_removed; /* node_start failed because this host was removed from its cluster */
    /* Why the last installation for `shale recover` failed; empty if it did not. */
    char install_failure[READINESS_REASON_BYTES];
};
