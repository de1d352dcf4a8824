/* A new group from the rows of an old one, for a restore or the recovery of a key range.
 *
 * Its first replica is the only voter. Its log begins with the entries of a forced recovery, so it
 * issues no id that the old group can have issued (I35), and it starts with the recovery hold
 * on. */
#pragma once
#include "meta/backup.h"
#include "meta/server.h"
#include "server_group.h"

struct log_tail;
struct state;

struct group_clone {
    struct key_range range;        /* replaces that of the rows, with the new ids */
    bool keeps_bounds;             /* `fill` replaces them itself */
    struct meta_position position; /* of the rows */
    uint64_t state_hash;
    bool upgrades;               /* as in struct meta_recover_options */
    const struct log_tail *tail; /* for its log, after the rows; may be NULL */
    /* Supplies all rows through group_clone_write, and updates the seed's hash if it changes. */
    enum err (*fill)(struct io *io, struct group_clone *clone);
    /* Set by group_clone_create. */
    struct server_seed seed;
    struct lane *lane;
    struct kv *kv;
};

/* Create the replica, durably, and close it again. `options` gives its directory, id, cluster,
 * store provider and segment size. The epoch of `incarnation` lies above the rows' term. */
enum err group_clone_create(struct io *io, struct group_clone *clone,
                            const struct meta_server_options *options,
                            const struct meta_incarnation *incarnation);

/* Adds what is to be kept of a row to `batch`. */
typedef enum err group_clone_put_fn(struct lane *lane, struct group_clone *clone,
                                    struct kv_batch *batch, struct slice key, struct slice value);
/* Write a batch of rows (meta_rows_next). With `put` NULL, all are kept. */
enum err group_clone_write(struct io *io, struct group_clone *clone, struct slice rows,
                           group_clone_put_fn *put);
typedef enum err group_clone_next_fn(struct io *io, void *context, struct bytes *out_rows,
                                     bool *out_ended);
/* The same for all batches of a section of a backup, which `next` reads. */
enum err group_clone_write_section(struct io *io, struct group_clone *clone,
                                   const struct meta_section *section, group_clone_next_fn *next,
                                   void *context, group_clone_put_fn *put);
/* Flush the store if much has been written. */
enum err group_clone_bound_memory(struct lane *lane, const struct group_clone *clone);

/* Whether the store is of a clone in which no root has installed the cluster's scope yet. Its id
 * says nothing about its age, because the attempt that made it may have been given up. */
enum err group_clone_is_unplaced(struct lane *lane, struct state *state, bool *out_is_unplaced);

/* Create the parents of the directory of a new group's replica, on the drive that has `root`
 * (DIR/meta). The caller frees *out_directory. ERR_EXISTS: the drive has such a group. */
enum err group_clone_make_place(struct io *io, const char *root, uint64_t group,
                                char **out_directory);
/* Undo that, together with the replica. What cannot be removed is set aside later. */
void group_clone_remove_place(struct io *io, const char *directory);
