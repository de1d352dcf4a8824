/* The leases of this host: its right to write blocks of a volume.
 *
 * A lease is in use from the begin of a block until its writer is freed, which is after the commit
 * that names the block. It is retired when used up, when its volume changed, or when nothing was
 * written under it for a while; once nobody uses it, it is closed, so that what was never committed
 * under it can be collected.
 *
 * The home reactor opens and closes leases, and publishes each in the entry of its volume. Writers
 * on all reactors take block ids from there with atomic operations, and do not wait between loading
 * the pointer and counting their use. So once a lease is withdrawn and every reactor has answered a
 * call, its count of uses can only fall. */
#pragma once
#include "volumes.h"

struct held_lease {
    struct lease lease;
    _Atomic uint64_t next;       /* sequence of the next block; from lease.to on: used up */
    _Atomic uint32_t uses;       /* blocks between their begin and the end of their commit */
    _Atomic uint64_t used_at_ns; /* when a block was begun last */
    /* Home reactor. */
    struct list_node node;
    struct volume_entry *entry; /* where it is published, with a reference; or NULL */
    uint64_t opened_at_ns;
    uint64_t retirement; /* its number among those of this host, from 1 */
};

void leases_init(struct storage *storage);
/* A block id of the volume, under a lease that counts one use. ERR_STALE_EPOCH: not open any
 * more. */
enum err leases_take(struct io *io, struct storage *storage, struct volume_entry *entry,
                     struct held_lease **out_lease, struct block_id *out_block);
/* Give out no more ids of a lease in use, so that the next block opens another. Never waits. */
void leases_exhaust(struct held_lease *lease);
/* The use has ended. Never waits. */
void leases_return(struct held_lease *lease);
/* Call this on the drive's host between making a client's shard durable and confirming it. `epoch`
 * is that of the writer's lease. On an error the shard must not count: the drive's catalog lacks
 * that epoch (I118), or a job may have listed the drive without this record (I111). Waits only
 * for the first shards of an epoch, or if a job has begun since. */
enum err leases_admit_shard(struct io *io, struct storage *storage, const struct drive *drive,
                            struct block_id block, uint64_t epoch);
/* Close what is retired and unused. Run each second on the home reactor. */
void leases_tend(struct io *io, struct storage *storage);
/* Retire the lease of a volume; how many of it are not closed yet. Closes what it can. On the home
 * reactor. */
uint32_t leases_drain(struct io *io, struct storage *storage, uint64_t volume);
/* After the last writer, and before volumes_deinit. */
void leases_deinit(struct storage *storage);
