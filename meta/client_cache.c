/* Connects the caches of a client to its group; see meta/bucket_lookup.h. */
#include "client_core.h"

#include "bucket_epoch.h"

void meta_client_enable_caches(struct io *io, struct meta_client *client, size_t bytes_max)
{
    assert(client->parent == NULL);
    assert(client->caches == NULL);
    unsigned count = io_reactor_count(io);
    struct client_caches *caches = mem_alloc(sizeof *caches + count * sizeof caches->of[0]);
    caches->get_epoch = bucket_epoch_get;
    caches->note_demand = bucket_epoch_note_demand;
    caches->bucket_bytes_max = bytes_max / count;
    caches->count = count;
    client->caches = caches;
}
