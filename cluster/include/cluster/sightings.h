/* Processes that try to run as a host of this cluster and cannot, for the status of the members.
 *
 * A host reports a failed start just before it exits, and a replaced host is noticed whenever it
 * asks for its place. Sightings are kept in memory and decide nothing. From the home reactor. */
#pragma once
#include "cluster/cluster.h"

enum { START_FAILURE_BYTES = 512 };

enum sighting_kind {
    SIGHTING_MEMBER,   /* the start of an offline member; lasts until that member is back */
    SIGHTING_OUTSIDER, /* the start of a new host, or of a duplicate of a running member */
    SIGHTING_REPLACED, /* a host that has lost its seat, at the address of its replacement */
};

struct sighting {
    enum sighting_kind kind;
    char address[HOST_ADDRESS_BYTES_MAX]; /* under which it tries to run */
    char source[HOST_ADDRESS_BYTES_MAX];  /* the IP address from which it has called */
    char reason[START_FAILURE_BYTES];     /* printable ASCII; empty: it has reported none */
    uint64_t node_id;                     /* of a replaced host */
    uint64_t member_life;                 /* of the member that had the address; 0: none */
    uint64_t seen_ns, expires_ns;
};

/* Tell the listed hosts, and the members that they name, why this host has not started. Uses only
 * `list`, `secret`, `plain` and `metrics`, and no drive. Takes six seconds at most. */
void sightings_report_failed_start(struct io *io, const struct cluster_options *options,
                                   const char *reason);

/* The next current sighting of this kind, or NULL. `cursor` starts at 0. The results of both
 * functions are valid until the caller's next wait. */
const struct sighting *sightings_next(struct io *io, const struct cluster *cluster,
                                      enum sighting_kind kind, uint32_t *cursor);
/* Why the offline member at this address has failed to start. NULL: it has not said so. */
const char *sightings_start_failure(struct io *io, const struct cluster *cluster,
                                    const char *address);
