/* The purge of one replica (meta/purge.h): its store drops the dead values, and its log is cut
 * behind all entries that it had at the beginning. The usual rules for a cut apply, so the log
 * waits for members that lack those entries.
 *
 * While one is owed, the replica's directory has an empty file whose name gives the time of the
 * first change that it must cover. A restart therefore does not put it off. */
#pragma once
#include "meta/purge.h"

struct meta_server;

enum store_purge {
    STORE_PURGE_NONE,
    STORE_PURGE_WANTED,
    STORE_PURGE_BEGUN, /* kv_purge_begin */
};

/* Times in ms are on the wall clock. */
struct server_purge {
    uint64_t owed_ms;      /* 0: none is owed */
    uint64_t purged_index; /* that the last one of this process has covered */
    bool is_requested;     /* and has not begun */

    uint64_t index; /* of the last entry that the present one covers; 0: none runs */
    uint64_t begun_ms;
    uint64_t progress_ns; /* in the future during a step */
    enum store_purge store;
    uint64_t flush_index; /* that its steps need */
    uint64_t retry_ns, backoff_ns;
    bool serves_request;
    bool has_warned;
};

/* On each tick of the reclaim fiber. Works for about half a second at most, and one step. */
void server_purge_tick(struct io *io, struct meta_server *server);
/* The replica in `directory` has the files of this one, so it owes the same purge. */
void server_purge_bequeath(struct io *io, const struct meta_server *server, const char *directory);

/* Neither waits. */
void server_purge_request(struct meta_server *server);
enum purge_state server_purge_state(struct io *io, const struct meta_server *server);
