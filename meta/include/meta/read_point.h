/* Lets the reads of one request share a ReadIndex round.
 *
 * A round proves that the local replica contains every write that was acknowledged before the round
 * began. A replica is never ahead of the leader (meta/group/group_lead.c), so whatever it shows
 * afterwards was current at some moment since then. A read that uses the point is therefore
 * linearizable as if it had begun with the read that set the point. It may miss later writes,
 * including the caller's own. */
#pragma once
#include <stdint.h>

struct group_port;
struct meta_server;

/* Zeros: not set. The fields belong to meta/group, which ignores a point that another group or
 * reactor has set, or whose replica may have closed. */
struct meta_read_point {
    struct meta_server *server;
    uint64_t group_boot;
    const struct group_port *port;
    uint64_t closed_count;
};
