/* The checks of recovery points. A site only names them; S3 and the ledger decide. No writer may
 * run meanwhile. */
#pragma once
#include "ledger.h"

enum { KEPT_POINTS_MAX = 16 };

struct point {
    char name[32], time[32];
    uint64_t time_ms;
    bool is_exact, is_set_aside;
};

/* Of one site. */
struct points {
    uint64_t judged_ms; /* the time of the last one that was judged */
    struct kept_point {
        struct point point;
        struct survey *survey;
    } kept[KEPT_POINTS_MAX];
    unsigned kept_count;
};
/* Also forgets them all, for a site that has lost metadata. */
void points_deinit(struct points *points);

/* Every new exact point since the start of the ledger must be causally closed. Of a sample of the
 * earlier ones, none that is still listed may have changed, and none that was set aside may be
 * gone. */
void points_check(struct io *io, struct sim_site *site, struct points *points,
                  const struct ledger *ledger);
/* The site must have set this state aside since then. */
void points_expect_set_aside(struct io *io, struct sim_site *site, struct points *points,
                             const struct survey *state, uint64_t since_ms);
/* Any exact point since then. False: there is none. */
bool points_draw(struct io *io, struct sim_site *site, uint64_t since_ms, struct point *out_point);
