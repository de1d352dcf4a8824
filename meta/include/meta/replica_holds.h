/* Holds for lagging replicas.
 *
 * Repacking and transitions give a version other blocks. A replica that lacks that entry still
 * names the old ones, and may be the only one to survive. The old blocks therefore stay live until
 * every replica that could be recovered has the entry (I115). The leader of each group releases
 * them, and reports in SETTING_REPLICA_HOLDS what it has been unable to release for some seconds.
 *
 * Errors: meta/client.h. */
#pragma once
#include "meta/client.h"

struct replica_holds {
    uint64_t bytes; /* before erasure coding; a pack counts in each key range that holds it */
    uint64_t host;  /* of a lagging replica; 0: not known, or there are no other hosts */
};

/* Take one step in each group that this host leads, and sum up the reports of all groups. Every
 * host calls this every few seconds, on the home reactor. *out_has_more: call again soon. */
enum err meta_replica_holds_step(struct io *io, struct meta_client *client,
                                 struct replica_holds *out_holds, bool *out_has_more);
/* For the operator: begin to release everything that is held now, and stop waiting for former
 * members. A group that is unavailable causes an error, after the others have been served. */
enum err meta_replica_holds_give_up(struct io *io, struct meta_client *client);
