/* Beginning and cancelling the removal of hosts; the background work follows from the metadata
 * (meta/removal.h). On reactor 0 of any host of the cluster.
 *
 * A host is named by its address, its address without the port, the first label of its DNS name,
 * or its id. Errors beside those named: meta/client.h. */
#pragma once
#include "meta/removal.h"
#include "node/node.h"
#include "storaged/estimate.h"

enum { REMOVAL_TEXT_BYTES = 1024 };

/* Whether `name` is one of the names of the host with this id and address. */
bool host_is_named(uint64_t host, const char *address, struct slice name);

struct removal_request {
    struct slice names[META_HOSTS_MAX];
    uint32_t name_count;
    bool allows_lower_parity;
    bool dry_run;
};

struct removal_outcome {
    struct departing_host hosts[META_HOSTS_MAX]; /* those named, except ones removed earlier */
    uint32_t host_count;
    bool has_estimate;
    struct storage_estimate estimate;
    char refusal[REMOVAL_TEXT_BYTES]; /* "cause; remedy" */
};

/* Check the request together with the removals in progress and, unless it is a dry run, begin it.
 * Naming a host that is leaving or was removed is not an error. With these errors nothing has
 * changed, and out_outcome->refusal says why: ERR_NOT_FOUND: a name matches no host, or several.
 * ERR_INVALID: the cluster cannot do without these hosts. */
enum err node_remove_hosts(struct io *io, struct node *node, const struct removal_request *request,
                           struct removal_outcome *out_outcome);

/* The removals in progress, as this host saw them within the last seconds. Does not wait; valid
 * until the caller's next wait. */
const struct host_removals *node_removals(const struct node *node);

/* Keep a draining host. With these errors `out_refusal` says why not: ERR_NOT_FOUND: no such host
 * is leaving. ERR_INVALID: it is already stopping. */
enum err node_cancel_removal(struct io *io, struct node *node, struct slice name,
                             char out_refusal[REMOVAL_TEXT_BYTES]);
