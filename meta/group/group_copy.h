/* A new replica's state, row by row from a snapshot of another one's, here or on another host,
 * whatever the back ends of both stores are.
 *
 * Rows travel in order, in batches of about 1 MiB, on the lanes of both replicas and no faster than
 * COPY_BYTES_PER_S; the applied row and the membership are written last, so a store with an applied
 * row is whole. What was written is read back and compared. */
#pragma once
#include "group_core.h"
#include "kv/kv.h"
#include "server_group.h"
#include "split_rows.h"
#include "state.h"

enum {
    COPY_BATCH_BYTES = 1 << 20,
    COPY_LENGTHS_BYTES = 8, /* of key and value, before them */
    COPY_BATCH_BYTES_MAX =
        COPY_BATCH_BYTES + KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX + COPY_LENGTHS_BYTES,
};
#define COPY_BYTES_PER_S (UINT64_C(128) << 20)

/* Rows of a store, in order. `snapshot` NULL: as they are. */
struct copy_reader {
    struct lane *lane;
    struct kv *kv;
    struct kv_snapshot *snapshot;
    struct bytes next; /* key to go on with */
    struct bytes rows; /* of the last batch: lengths, key, value */
    bool ended;        /* there are no more */
};
void copy_reader_init(struct copy_reader *reader, struct lane *lane, struct kv *kv,
                      struct kv_snapshot *snapshot);
void copy_reader_deinit(struct copy_reader *reader);
enum err copy_reader_next(struct io *io, struct copy_reader *reader);

/* Where the rows of a new replica come from. */
struct group_copy {
    struct server_seed seed;   /* first: of the moment of the copy */
    const bool *stopping;      /* given up when true */
    enum err source_err;       /* what reading it ended with */
    struct copy_reader reader; /* of a replica here */
    struct meta_group *group;  /* else of another host: its group, */
    uint64_t host, id, batch;  /* what it calls the copy, and its next part */
    uint64_t bytes;            /* that the store of the source takes */
    bool is_of_sole_voter;     /* it becomes the learner of a group with one voter */
    struct bounds bounds;      /* once the rows are copied; zero in a root that has not split */
};
/* Take a snapshot on `apply_lane`; `lane` reads it. The caller adds the membership. */
enum err group_copy_begin(struct io *io, struct group_copy *copy, struct lane *apply_lane,
                          struct state *state, struct lane *lane);
/* Of a replica that runs here, with its membership. */
enum err group_copy_begin_from(struct io *io, struct group_copy *copy, struct meta_server *source);
/* The `fill` of its seed. */
enum err group_copy_fill(struct io *io, struct server_seed *seed, struct meta_server *server);
void group_copy_end(struct io *io, struct group_copy *copy);
