/* A new group from the rows of an old one, for a restore or the recovery of a key range.
 *
 * Its first replica is the only voter. Its log begins with the entries of a forced recovery, so it
 * issues no id that the old group can have issued (I35), and it starts with the recovery hold
 * on. */
#pragma once
#include "meta/backup.h"
#include "meta/server.h"
#include "server_group.h"

struct meta_log;

struct group_clone {
    struct key_range range;        /* replaces that of the rows, with the new ids */
    struct meta_position position; /* of the rows */
    uint64_t state_hash;
    /* Supplies all rows through group_clone_write, and may append later entries to `log`. */
    enum err (*fill)(struct io *io, struct group_clone *clone);
    /* Set by group_clone_create. */
    struct server_seed seed;
    struct lane *lane;
    struct kv *kv;
    struct meta_log *log;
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

/* Create the parents of the directory of a new group's replica, on the drive that has `root`
 * (DIR/meta). The caller frees *out_directory. ERR_EXISTS: the drive has such a group. */
enum err group_clone_make_place(struct io *io, const char *root, uint64_t group,
                                char **out_directory);
/* Undo that, together with the replica. What cannot be removed is set aside later. */
void group_clone_remove_place(struct io *io, const char *directory);
