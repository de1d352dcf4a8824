/* What the group of one host asks that of another one (struct meta_peers, meta_group_serve).
 *
 *     request | version u8 | kind | fields ... |
 *     answer  | version u8 | verdict | fields ... |
 *
 * Each kind is a row of the table in group_dispatch.c and has fields of its own, which whoever
 * serves it checks like any input: they are a peer's. An answer that came says whether the request
 * was carried out; without one nobody knows. */
#pragma once
#include "base/codec.h"
#include "entry.h"
#include "group_core.h"

enum { REMOTE_VERSION = 1, REMOTE_HEADER_BYTES = 2 };

enum remote_kind {
    /* Nothing, or three varints: the asking replica, its term and its leader -> varint: an index
     * that covers whatever was acknowledged before the question. */
    REMOTE_READ_INDEX = 1,
    REMOTE_PROPOSE = 2, /* struct remote_proposals -> struct remote_results */
    /* 3 is retired. */
    /* A copy of the leader's state, one request after the other (group_lend.c). */
    REMOTE_LEND = 4,      /* nothing, or 1 if a follower will do -> id, seed and size */
    REMOTE_LEND_NEXT = 5, /* id, number of the batch -> whether it is the last one, rows */
    REMOTE_LEND_END = 6,  /* id -> nothing */
    REMOTE_HASHES = 7,    /* index -> the state hashes of its replicas there (group_compare.c) */
    /* Reads of a host without a replica (group_query.h). */
    REMOTE_QUERY = 8,      /* struct remote_queries -> struct remote_query_results */
    REMOTE_QUERY_PAGE = 9, /* id, offset -> the next bytes of that result; a short page ends it */
    /* group_heartbeat.h */
    REMOTE_HEARTBEAT = 12, /* struct heartbeat -> struct heartbeat */
    /* To the root (group_envelope.h). */
    REMOTE_RANGE_HEARTBEATS = 16, /* struct range_heartbeats -> struct range_heartbeats */
    /* group_report.h */
    REMOTE_REPORT = 17, /* the leaving hosts -> struct group_report */
    REMOTE_LOAD = 18,   /* whether to include samples -> struct host_load */
    REMOTE_VOTERS = 19, /* as REMOTE_REPORT, but a voter that lags does not count as running */
    /* group_remake.h */
    REMOTE_REMAKE = 20, /* a replica or 0, the size of the largest copy that fits -> nothing */
    /* From the leader (group_catch_up.h). */
    REMOTE_CATCH_UP = 21, /* a voter, the term and index after which the log begins -> nothing */
    /* To the root (bucket_lease.h). */
    REMOTE_BUCKET_LEASE = 24, /* struct bucket_lease_request -> struct bucket_generation */
};

/* Safe on any bytes. */
bool remote_request_is(struct slice request, enum remote_kind kind);

/* Entries as the group of another host numbered them: carried out once, however often they come. */
enum { REMOTE_PROPOSALS_MAX = 256 };
struct remote_proposals {
    uint32_t count;
    struct {
        struct entry_header header;
        struct slice command; /* borrowed */
    } of[REMOTE_PROPOSALS_MAX];
};
void remote_proposals_walk(struct codec *codec, struct remote_proposals *proposals);
struct remote_results {
    uint32_t count; /* as many */
    struct {
        /* OK: applied with `result`. ERR_OUTCOME_UNKNOWN: in the log, and perhaps not for long.
         * Any other: it is not there, and changed nothing. */
        enum err err;
        struct slice result; /* borrowed */
    } of[REMOTE_PROPOSALS_MAX];
};
void remote_results_walk(struct codec *codec, struct remote_results *results);

/* Carries out a request, on the home reactor; may wait. What is appended to `out_fields` goes back
 * with the verdict, whatever that is. */
typedef enum err remote_serve_fn(struct io *io, struct meta_group *group, struct slice fields,
                                 struct bytes *out_fields);

struct remote_answer {
    enum err verdict;    /* of the other host */
    struct bytes fields; /* `max` is set by group_ask */
};

static inline void remote_answer_deinit(struct remote_answer *answer)
{
    bytes_deinit(&answer->fields);
}

/* Ask a host, which may be this one; until the fiber's deadline. OK: it answered, see the
 * verdict. Else it is not known whether it carried the request out. */
enum err group_ask(struct io *io, struct meta_group *group, uint64_t host, enum remote_kind kind,
                   struct slice fields, struct remote_answer *answer);
/* The same for a caller to whom a refusal and a lost answer are alike. */
enum err group_request(struct io *io, struct meta_group *group, uint64_t host,
                       enum remote_kind kind, struct slice fields, struct remote_answer *answer);
/* For REMOTE_PROPOSE. */
remote_serve_fn group_serve_proposals;
