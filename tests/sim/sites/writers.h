/* The clients of sim_site_points, which record their requests in a ledger. */
#pragma once
#include "ledger.h"

enum { HOLDS_MAX = 40 };

struct writers {
    struct sim_site *site; /* can change while they run */
    struct ledger *ledger;
    unsigned pause_ms_max, started_count, serial;
    unsigned bucket_changes_left;
    unsigned dumps_left;     /* objects that take half a minute on a narrow line */
    bool changes_versioning; /* of BUCKET_PLAIN, which rules out appends */
    /* Versions that were given a legal hold, which nobody lifts. */
    struct hold {
        char target[80];
        bool was_seen[SITES];
    } holds[HOLDS_MAX];
    unsigned hold_count;
};

void writers_create_buckets(struct io *io, struct sim_site *site);
/* Split the range of a bucket between the writers' keys. */
void writers_split(struct io *io, struct sim_site *site, char *bucket);
/* The same for a random one, if the site has several hosts. */
void writers_try_split(struct io *io, struct sim_site *site);
void writers_start(struct io *io, struct writers *writers, struct sim_site *site,
                   struct ledger *ledger);
/* Waits for their requests. */
void writers_stop(struct io *io, struct writers *writers);
/* Fail if the site has lost a held version that it has shown before, or its hold (I29). */
void writers_check_holds(struct io *io, struct writers *writers, struct sim_site *site);
