/* Takes the backups. Every host watches the schedule, and a member that can reach the destination
 * claims a run that is due, with a lease in the status. A directory that only one host has
 * therefore works as long as that host is up, and a shared directory or a bucket works from any.
 *
 * A run writes a snapshot, reads the file back, and only then releases the blocks that were held
 * for the previous backup (I62). With or without a schedule, the same loop releases the
 * blocks that are held for lagging replicas (I115). All functions run on the home reactor. */
#pragma once
#include "backup_schedule.h"
#include "meta/replica_holds.h"
#include "runtime/metrics.h"
#include "storaged/server.h"

struct backup_runner;

struct backup_runner_options {
    struct meta_group *group;
    struct meta_client *meta;
    struct storage *storage;
    struct metrics *metrics;
    const uint8_t *seal_key; /* borrowed */
    bool has_peers;
};

/* Before the storage starts: release the blocks that a restored snapshot still holds. They were
 * collected after that backup, and must not be reported as lost. */
enum err backup_release_restored_holds(struct io *io, struct meta_client *meta);

/* *out_runner is set, and needs backup_runner_stop, even on an error. */
enum err backup_runner_start(struct io *io, const struct backup_runner_options *options,
                             struct backup_runner **out_runner);
/* Cancels a run in progress. No other call may be running. Accepts NULL. */
void backup_runner_stop(struct io *io, struct backup_runner *runner);

/* A linearizable read, which also updates the metrics. */
enum err backup_runner_view(struct io *io, struct backup_runner *runner,
                            struct backup_view *out_view);
/* backup_problem, as of a moment ago. Does not wait. Accepts NULL. */
const char *backup_runner_problem(const struct backup_runner *runner);
/* What lagging replicas make the cluster hold. Likewise. */
struct replica_holds backup_runner_replica_holds(const struct backup_runner *runner);
/* Whether repacking and transitions must wait, because space is short and the blocks that they
 * replace would be held. Likewise. */
bool backup_runner_defers_rewrites(const struct backup_runner *runner);

struct backup_plan {
    struct backup_destination destination;
    struct slice passphrase;
    uint32_t interval_s, keep;
    uint8_t cost_log2; /* of the passphrase; 0: BACKUP_COST_LOG2 */
};
/* Check the destination and store the configuration. The first backup follows at once. ERR_INVALID:
 * the plan or the destination is unusable, and `out_cause` says why.
 * Others: meta/client.h. */
enum err backup_runner_configure(struct io *io, struct backup_runner *runner,
                                 const struct backup_plan *plan,
                                 char out_cause[BACKUP_CAUSE_BYTES]);
/* Remove the configuration and release all held blocks. The backups stay where they are. */
enum err backup_runner_disable(struct io *io, struct backup_runner *runner);
/* Ask for a backup of everything that has been acknowledged. It has ended once the status has
 * `served` >= *out_request. ERR_NOT_FOUND: backups are not configured. */
enum err backup_runner_request(struct io *io, struct backup_runner *runner, uint64_t *out_request);
/* The backups at the destination. ERR_NOT_FOUND: backups are not configured. ERR_INVALID: this host
 * cannot read the destination, and `out_cause` says why. */
enum err backup_runner_list(struct io *io, struct backup_runner *runner,
                            struct backup_list *out_list, char out_cause[BACKUP_CAUSE_BYTES]);
