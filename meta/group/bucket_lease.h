/* Bucket leases: a promise of the root's leader that no live bucket changes for a second.
 *
 * While a host or gateway holds one, it answers bucket lookups from its own cache. The leader keeps
 * the leases in memory, and appends no command that changes a live bucket (bucket_changes.h) while
 * one may be in force. Such a command makes it revoke them all.
 *
 *     holder                                 leader
 *     acquire(id)  ----------------------->  confirms its term
 *                  <-----------------------  generation
 *     acquire(id)  ----------------------->  waits a third of a lease, then the same again,
 *                  <-----------------------  or refuses as soon as a change arrives
 *     release(id)  ----------------------->  appends the change once no lease remains
 *
 * A holder always has a request waiting at the leader, so a revocation takes one round trip and
 * reaches gateways, which cannot be called. Only a busy host acquires a lease.
 *
 * Why cached reads are linearizable (I160):
 *
 * 1. The leader grants a lease only after a ReadIndex round that began after the request arrived,
 *    and only if it has applied every change in its log. No earlier change can commit later.
 * 2. It appends no change until the lease is released or has expired. A holder stops using a lease
 *    before it releases it, and never uses that id again, so late messages can only prolong a wait.
 * 3. A holder counts BUCKET_LEASE_NS from when it asked, on a clock that runs during a pause or a
 *    suspend. The leader counts BUCKET_LEASE_WAIT_NS from the later arrival. That suffices if
 *    clocks run at 0.8 to 1.2 times the true rate, as I87 assumes.
 * 4. By 1, every later leader was elected after the holder asked. It does not know the leases, and
 *    waits BUCKET_LEASE_WAIT_NS before its first change. So does the leader after a recovery.
 *    A superseded leader that still runs is stopped by the register's lease, which a cached read
 *    needs like any other (I87).
 * 5. The generation is the term and the index of its last change. Equal generations mean that no
 *    change was appended in between, so the cache outlives a gap between two such leases.
 *
 * No change is thus even in a log while an old copy is in use, whoever proposed it and whatever
 * becomes of the proposer. A revocation stores nothing, and granting resumes by itself. */
#pragma once
#include "group_remote.h"

#define BUCKET_LEASE_NS IO_NS_PER_S
#define BUCKET_LEASE_WAIT_NS (BUCKET_LEASE_NS * 12 / 8)
/* A renewal waits so long at the leader. It then has a third of the lease left to arrive. */
#define BUCKET_LEASE_RENEW_NS (BUCKET_LEASE_NS / 3)

struct bucket_lease_request {
    uint64_t id; /* random */
    bool releases;
};
struct bucket_generation {
    uint64_t term, index;
};
void bucket_lease_request_walk(struct codec *codec, struct bucket_lease_request *request);
void bucket_generation_walk(struct codec *codec, struct bucket_generation *generation);

/* --- bucket_lease_grant.c: the leader ---
 *
 * On the home reactor. `group->grants` is NULL unless the group is the root of a cluster, and then
 * nothing waits. */

struct bucket_grants *bucket_grants_new(void);
/* For REMOTE_BUCKET_LEASE. ERR_BUSY: a change is in progress. ERR_NOT_LEADER. */
remote_serve_fn bucket_grants_serve;
/* The leader here may have begun a new term. */
void bucket_grants_note_term(struct meta_group *group);
/* Whether the leader here may append the command now. If not, the leases are being revoked; ask
 * again on each tick and after group_wake. */
bool bucket_grants_admit(struct meta_group *group, struct slice command);
/* Wait until bucket_grants_admit holds. ERR_NOT_LEADER: the proposer is to try again. */
enum err bucket_grants_await(struct io *io, struct meta_group *group, struct slice command);
/* The leader here has appended an admitted command. */
void bucket_grants_note_entry(struct meta_group *group, struct slice command, uint64_t index);
/* The group is stopping: refuse the renewals and changes that wait. */
void bucket_grants_stop(struct meta_group *group);

/* --- bucket_lease_hold.c: the holder --- (its readers: bucket_epoch.h) */

struct bucket_holder *bucket_holder_new(void);
/* Stop using the lease, and acquire no other. Does not wait. Both are for the home reactor. */
void bucket_holder_end(struct meta_group *group);
/* The same, and wait for the holder's fiber. */
void bucket_holder_stop(struct io *io, struct meta_group *group);
