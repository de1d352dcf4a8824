/* A pack holds objects of any class, so it needs the tolerance of STANDARD. It is weak once the
 * class of its volume tolerates less, because either class has changed or the cluster has grown.
 * The packer then moves its objects, and the planner does not lower the class before that (I644).
 * From reactor 0. */
#pragma once
#include "meta/pack.h"

struct storage;

/* A bit for each class that tolerates less than STANDARD. */
uint64_t storage_weak_classes(const struct storage *storage);

/* As meta_packs_list, for the packs in volumes of these classes. */
enum err storage_list_weak_packs(struct io *io, struct storage *storage, uint64_t classes,
                                 uint64_t group, struct block_id after, struct pack_page *out_page);
