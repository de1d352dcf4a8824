/* Snapshots of both buckets while replicas arrive (P7 to P9 of docs/internals/testing.md). */
#pragma once
#include "history.h"

enum { SNAPSHOTS_MAX = 4 };

struct snapshots {
    struct sim_site *site;
    unsigned count;
    struct snapshot {
        char name[8];
        uint64_t begun_ms, ended_ms;
        struct snapshot_key {
            unsigned number; /* of its version; 0: none */
            unsigned tag;
        } keys[KEYS];
    } of[SNAPSHOTS_MAX];
};

/* One attempt. Returns whether it has succeeded. */
bool snapshots_take(struct io *io, struct sim_site *site, const char *bucket, const char *name);
/* Take some at this site, and check what they have, until `is_stopping`. */
void snapshots_start(struct io *io, struct sim_site *site, struct snapshots *snapshots);
/* Read them again, delete them, and wait until nothing is preserved. */
void snapshots_finish(struct io *io, struct snapshots *snapshots);
