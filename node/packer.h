/* The packer moves small objects from the metadata into erasure-coded blocks (meta/pack.h).
 *
 * It runs on the coordinator and keeps no state of its own: each pass reads the queues of every
 * bucket, and the metadata checks each move when it commits. Two packers that overlap during a
 * change of leader only waste work. All from reactor 0. */
#pragma once
#include "node/node.h"
#include "node/pack_options.h"

struct packer;
struct storage_client;

struct packer_options {
    struct pack_options pack;
    struct node *node;
    struct storage_client *storage;
    struct metrics *metrics;
    bool (*is_coordinator)(void *context);
    void *context;
};

/* Start the task, whose owner *out_packer is also set on failure. Stopping it abandons a pack
 * that is in progress. */
enum err packer_start(struct io *io, const struct packer_options *options,
                      struct packer **out_packer);
/* After the storage has stopped, because abandoned reads hold its buffers. Accepts NULL. */
void packer_free(struct packer *packer);
