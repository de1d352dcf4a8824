/* Stopping hosts safely (docs/operate/maintenance.md). On reactor 0 of any process of the cluster,
 * unless a function says otherwise. Errors beside those named: meta/client.h. */
#pragma once
#include "meta/planned_stops.h"
#include "node/node.h"

enum { STOP_REASONS_MAX = 13, STOP_REASON_BYTES = 400 };

struct stop_hosts {
    uint32_t count;
    uint64_t ids[META_HOSTS_MAX];
};

/* The hosts can stop if there is no reason against it. */
struct stop_verdict {
    uint32_t count;
    struct stop_reason {
        const char *code; /* a constant */
        char text[STOP_REASON_BYTES];
    } reasons[STOP_REASONS_MAX];
};

/* Add the member with this name (node/removal.h) to `hosts`. ERR_NOT_FOUND: there is none.
 * ERR_INVALID: there are several. */
enum err node_find_host(struct node *node, struct slice name, struct stop_hosts *hosts);

/* Whether all data and every key range stay readable and writable without these hosts and those
 * whose stop is announced. A check that fails is a reason too. */
void node_can_stop(struct io *io, struct node *node, const struct stop_hosts *hosts,
                   struct stop_verdict *out_verdict);
/* The same for this process, from any reactor. Concurrent callers share a check and checks are
 * spaced, so anonymous requests may call it. */
bool node_can_stop_self(struct io *io, struct node *node);

/* This process is shutting down, so checks must no longer count on it. */
void node_note_shutdown(struct node *node);

/* The stops that are announced or awaited now. */
enum err node_list_stops(struct io *io, struct node *node, struct planned_stops *out_stops);
/* If the hosts can stop, or `force` is set, defer the rebuild of their data until they have
 * restarted, for 1..PLANNED_STOP_S_MAX seconds at most. */
enum err node_announce_stop(struct io *io, struct node *node, const struct stop_hosts *hosts,
                            uint32_t seconds, bool force, struct stop_verdict *out_verdict);
/* A host without a planned stop is no error. */
enum err node_cancel_stop(struct io *io, struct node *node, const struct stop_hosts *hosts);

/* --- for a supervisor such as Kubernetes, which must not wait for what waiting cannot bring --- */

/* This process is to be terminated. If no reason is returned, it may be now, and its stop has been
 * announced. ERR_NOT_LEADER: it has served nothing for some time. */
enum err node_prepare_stop(struct io *io, struct node *node, struct stop_verdict *out_verdict);
/* Why node_prepare_stop is holding this process, and the remedy; or NULL. Does not wait. */
const char *node_stop_obstacle(struct io *io, struct node *node);
/* Why this host should report not ready although it serves, in order to use up the disruption
 * budget; NULL if it should not. Does not wait. The first call starts the checks. */
const char *node_eviction_obstacle(struct io *io, struct node *node);
