/* The packer moves small objects from the metadata into erasure-coded blocks (meta/pack.h).
 *
 * The leader of each key range packs the objects of that range. It keeps no state of its own: each
 * pass reads the range's queues, and the metadata checks each move when it commits. Two packers
 * that overlap during a change of leader only waste work. The coordinator builds the queues and
 * reports the policy's decision. A leader also purges the stale packs of its range when it takes
 * office, and then every PURGE_INTERVAL_S. All from reactor 0. */
#pragma once
#include "meta/group.h"
#include "meta/purge.h"
#include "pack_options.h"
#include "storaged/server.h"

struct packer;
struct range_tasks;
struct storage_client;

struct packer_options {
    struct pack_options pack;
    struct cluster *cluster; /* NULL on a single host */
    struct meta_group *root;
    struct meta_client *meta;
    struct host_health *health;
    struct storage *storage;
    struct storage_client *blocks;
    struct metrics *metrics;
    struct range_tasks *tasks;
    bool (*may_run)(void *context); /* this host is fit to pack */
    bool (*is_coordinator)(void *context);
    bool (*defers_rewrites)(void *context); /* a repack would free no space now */
    void *context;
};

/* Start the host's task, whose owner *out_packer is also set on failure, and add the job to
 * `tasks`. Stopping those abandons a pack that is in progress. */
enum err packer_start(struct io *io, const struct packer_options *options,
                      struct packer **out_packer);
/* Purge the ranges that this host leads now. Does not wait. */
void packer_request_purge(struct io *io, struct packer *packer);
/* Of the last such request. The drives free the former packs some seconds after it is done. */
enum purge_state packer_purge_state(struct io *io, struct packer *packer);
/* After the storage has stopped, because abandoned reads hold its buffers. Accepts NULL. */
void packer_free(struct packer *packer);
