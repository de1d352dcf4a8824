/* Carries the measurements of saturation.h from the writers to the coordinator, and its penalties
 * back to every target.
 *
 * Nothing is stored. A new coordinator continues from the penalties that it has heard last, and a
 * host that hears no coordinator drops them. A penalty only chooses among volumes of the same
 * profile and tolerance (I83), so hosts need not agree on it. */
#pragma once
#include "saturation.h"
#include "storage.h"

/* Registers the metrics. Free it with mem_free. */
struct host_load *host_load_new(struct metrics *metrics);

/* Count the shards of a block that has been written: shard i went to targets[i]. From any
 * reactor. */
void host_load_record(struct target *const *targets, const struct shard_timing *shards,
                      uint32_t count);

/* Reports and applies the penalties on a cluster host. Its owner is the storage. */
extern const struct task_type HOST_LOAD_TASK;

/* Serve WIRE_LOAD_REPORT on the home reactor. ERR_NOT_LEADER: this host is not the coordinator. */
enum err host_load_serve(struct io *io, struct storage *storage, struct slice request,
                         struct bytes *out_reply);
