/* A replica's protection against bad sectors (I730): parity in its store, and in its log while it
 * is the only voter. Parity is the first thing that a full drive gives up. */
#pragma once
#include "kv/parity_keeper.h"

struct meta_server;

struct server_parity {
    _Atomic bool is_log_allowed; /* by the feature level */
    bool is_unprotected;         /* counted in `unprotected` */
    uint64_t exposed_ticks;      /* in a row */
    struct kv_parity_keeper store;
    struct gauge *unprotected;
    struct counter *bad_sectors;
};

/* Once the replica's files are open. */
enum err server_parity_begin(struct io *io, struct meta_server *server);
/* On the apply lane, after entries were applied. */
void server_parity_read_level(struct lane *lane, struct meta_server *server);
bool server_wants_log_parity(const struct meta_server *server);
/* These two belong to the reclaim fiber. */
void server_parity_tick(struct io *io, struct meta_server *server);
void server_parity_end(struct meta_server *server);
