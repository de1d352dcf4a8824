/* The sites as a primary and a standby: `shale admin site`, and P6 for its changes of roles. */
#pragma once
#include "sim_site.h"

/* The promotion that gives up no write. sim_site_points checks the default one. */
#define PROMOTE_MERGING "/site/promote?accept_loss=true&everything=true&merge=true"

struct pair {
    unsigned primary;                /* as last confirmed */
    bool is_switching;               /* to the other site */
    unsigned promotion_count;        /* by pair_lose_primary */
    struct sim_site *former_primary; /* until the pair has settled after that, or NULL */
    /* Since when each site must refuse writes. 0: it may accept them. */
    uint64_t read_only_ms[SITES];
};

struct pair_status {
    bool is_primary, is_standby; /* neither during a switch */
    bool is_settled;
    bool is_quiet; /* it is settled, and has a time and no problem */
    uint64_t up_to_ms, backlog, unsent;
    char problem[400];
};

/* Zero if there is no answer. */
struct pair_status pair_status_of(struct io *io, struct sim_site *site);
/* A request to the admin API. Returns its status, or 0. `body` may be NULL. */
unsigned pair_post(struct io *io, struct sim_site *site, const char *target, const char *body);
/* The body of a successful GET, or NULL. The caller owns it. */
struct json_t *pair_get(struct io *io, struct sim_site *site, const char *target);
/* The same, repeated until it succeeds or is refused with 409. */
struct json_t *pair_insist_get(struct io *io, struct sim_site *site, const char *target);
/* Repeat a POST until it succeeds. */
void pair_insist(struct io *io, struct sim_site *site, const char *target, const char *body);

/* Make the second site the standby of the first. */
void pair_add(struct io *io, struct run *run);
/* Compare the "replicated up to" time of this site's status with the standby, and notice the end of
 * a switch. */
void pair_sample(struct io *io, struct sim_site *site);
/* Begin a planned switch, unless one is in progress or is refused. */
void pair_begin_switch(struct io *io, struct run *run);
/* Without faults: wait until there is one primary, and neither site reports a problem. */
void pair_settle(struct io *io, struct run *run);
/* Cut the power of the primary of a settled pair, and promote the standby. The old primary returns
 * without contact, so both accept writes. */
void pair_lose_primary(struct io *io, struct run *run);
/* What the operator does after a forced recovery of this site. */
void pair_after_recovery(struct io *io, struct sim_site *site);
/* End the pair at this site, which must then accept writes. The other site is dead. */
void pair_remove(struct io *io, struct sim_site *site);
