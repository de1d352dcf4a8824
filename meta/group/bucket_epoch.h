/* What a cache of buckets needs of this host's bucket lease (bucket_lease.h). `root` is the root
 * group. From any reactor. */
#pragma once
#include "runtime/io.h"

struct meta_group;

/* *out_epoch is 0 without a lease. Otherwise the live buckets are as every read found them that
 * began after this function had returned the same epoch. Epochs only rise. Waits only for the
 * register's lease, and has the errors of meta_lease_hook. */
enum err bucket_epoch_get(struct io *io, struct meta_group *root, uint64_t *out_epoch);
/* A lease saves, or would have saved, the messages of one lookup. Enough of these acquire one in
 * the background and keep it. */
void bucket_epoch_note_demand(struct io *io, struct meta_group *root);
