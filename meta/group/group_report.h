/* What the leader of a group says about its members, and what their hosts say about its load. */
#pragma once
#include "group_load.h"
#include "group_remote.h"
#include "meta/voters.h"

enum { REPORT_HOSTS_MAX = 8 };

/* Hosts are 0 only if there are no others. */
struct group_report {
    uint64_t leader_host;
    struct meta_voters voters;
    bool is_settled, have_voters_started; /* see struct range_report */
    /* The leader knows all hosts that the caller knows to be leaving, and has no voter there. */
    bool has_moved_votes;
    uint32_t host_count;
    uint64_t hosts[REPORT_HOSTS_MAX]; /* that are online and have a replica */
};
void group_report_walk(struct codec *codec, struct group_report *report);

/* These may be called from any reactor. */

/* The leader confirms its term first. ERR_NOT_LEADER, ERR_TIMEOUT: none responded in time. */
enum err group_report(struct io *io, struct meta_group *group, struct group_report *out_report);
/* The same by REMOTE_VOTERS. */
enum err group_report_voters(struct io *io, struct meta_group *group,
                             struct group_report *out_report);
/* The load of each host of the report; zeros for one that does not respond within a second. */
void group_report_loads(struct io *io, struct meta_group *group, const struct group_report *report,
                        bool with_samples, struct host_load *out_loads);

/* For REMOTE_REPORT, REMOTE_VOTERS and REMOTE_LOAD. */
remote_serve_fn group_serve_report, group_serve_voters, group_serve_load;
