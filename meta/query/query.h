/* Queries: every read of the metadata, in a form that another host can answer.
 *
 * A query is a struct of arguments followed by results, and a `struct query_type` that describes
 * it. A host with a replica calls `run` on the caller's struct and encodes nothing. Any other host
 * sends the arguments to a replica and decodes the result into that struct:
 *
 *     request | kind | arguments ... |        result | results ... |
 *
 * Results start zeroed. Those that are allocated belong to the caller once the query has
 * succeeded; a query that fails owns nothing. To add a query, define its type and give it a number
 * in query.c. The encodings are fixed once they are released
 * (docs/internals/formats/rpc.md#queries). */
#pragma once
#include "codec.h"
#include "meta/backup.h"
#include "meta/key_range.h"
#include "meta/read_point.h"
#include "meta/selection.h"
#include "state.h"

enum { QUERY_REQUEST_BYTES_MAX = 2 << 20 };
#define QUERY_RESULT_BYTES_MAX (META_CATALOG_BYTES_MAX + (1 << 20))

/* With `lane` NULL, answer from memory or return ERR_WOULD_BLOCK, and be called again on a lane. */
typedef enum err meta_read_fn(struct lane *lane, struct state *state, void *query);

struct query_type {
    size_t bytes; /* of the struct */
    /* It always needs a lane. It also travels alone, so that it delays no point read. */
    bool is_scan;
    /* Which groups answer it. At most one of these three is set; with none, only the root does. */
    /* The owner of this position. Any other group returns ERR_MOVED. */
    struct key_position (*position)(const void *query);
    /* It covers many keys or blocks: each group answers for its range, if that ends where the
     * caller expects (client_query_in). The bounds do not change while `run` succeeds. */
    bool is_swept;
    /* Each group answers about state of its own, such as its free list (client_query_at). */
    bool is_group_local;
    /* The answer tells whether this host's replica of the root works, so the query is not sent to
     * the leader when that replica is stuck, unless a slow drive is the cause. */
    bool tests_root_replica;
    /* The caller's point, which is not sent. The function and its result may be NULL. */
    struct meta_read_point *(*read_point)(const void *query);
    /* Must be safe on all arguments that `arguments` accepts. */
    meta_read_fn *run;
    /* Each walks in both directions (base/codec.h), and is NULL if there are no such fields.
     * Decoded arguments can borrow from the input; decoded results cannot. */
    void (*arguments)(struct codec *codec, void *query);
    void (*results)(struct codec *codec, void *query);
    /* Free what the other three allocated, also if they failed. May be NULL. */
    void (*release)(void *query);
};

/* Reads nothing, so it only shows that a linearizable point can be reached. Its struct is NULL. */
extern const struct query_type probe_query;

/* --- asking --- */

/* Append the request. ERR_LIMIT: `out` is too small. */
enum err query_encode(const struct query_type *type, void *query, struct bytes *out);
/* Fill in the results. Safe on any bytes. ERR_CORRUPT. */
enum err query_decode_result(const struct query_type *type, void *query, struct slice result);

/* --- answering --- */

/* Run a query, if this group is the one to answer it. ERR_MOVED. */
enum err query_run(struct lane *lane, struct state *state, const struct query_type *type,
                   void *query);

/* The type with this number, or NULL. */
const struct query_type *query_type_of(uint8_t kind);
uint8_t query_kind_of(const struct query_type *type);

/* A query that arrived as bytes. */
struct decoded_query {
    const struct query_type *type;
    void *query;
    struct bytes result; /* encoded */
};
void decoded_query_deinit(struct decoded_query *decoded);
/* Borrows from `request`. Safe on any bytes. `decoded` starts zeroed, and needs
 * decoded_query_deinit after a failure too. ERR_UNSUPPORTED: unknown kind. ERR_CORRUPT. */
enum err query_decode(struct slice request, struct decoded_query *decoded);
/* Run a struct decoded_query and encode its result. */
meta_read_fn query_answer;

/* Equivalent to query_run, but through all four encoding steps. */
enum err query_run_encoded(struct lane *lane, struct state *state, const struct query_type *type,
                           void *query);

/* --- for the definitions of queries --- */

/* An argument that `run` accepts at any length. */
static inline void query_slice(struct codec *codec, struct slice *value)
{
    codec_slice(codec, value, SIZE_MAX);
}

/* The last argument, which is left out if it selects all rows. A decoded one borrows its terms. */
static inline void query_selection(struct codec *codec, struct selection *selection)
{
    if (!codec_continues(codec, selection->is_narrowed))
        return;
    selection->is_narrowed = true;
    CODEC_NUMBER(codec, selection->kinds, UINT32_MAX);
    codec_slice(codec, &selection->terms, SELECTION_BYTES_MAX);
}

/* While decoding: allocate `bytes` zeroed bytes followed by a copy of the remaining input, and
 * continue in that copy. Slices that are decoded from now on live as long as the allocation. */
void *query_own_input(struct codec *codec, size_t bytes);

/* Walk the pointer to a result, which the decoder allocates. */
#define QUERY_NEW(codec, pointer)                                                                  \
    do {                                                                                           \
        if (codec_reading(codec))                                                                  \
            (pointer) = mem_alloc(sizeof *(pointer));                                              \
    } while (0)

/* Walk the length of an array, which the decoder allocates; see codec_count. */
#define QUERY_ARRAY(codec, array, count, max, element_bytes_min)                                   \
    do {                                                                                           \
        codec_count((codec), &(count), (max), (element_bytes_min));                                \
        if (codec_reading(codec))                                                                  \
            (array) = mem_alloc_array((count), sizeof *(array));                                   \
    } while (0)

/* Walk the flag of a page that is continued after its last element, and so cannot be empty unless
 * the caller asked for no elements. */
void query_truncated(struct codec *codec, bool *truncated, uint32_t count, uint32_t max);

/* A result that is appended to the caller's buffer. */
struct query_value {
    struct bytes *out;
    struct bytes own; /* `out` of a decoded query */
};
/* With the arguments: gives a decoded query its buffer. */
void query_value_prepare(struct codec *codec, struct query_value *value, size_t bytes_max);
/* With the results, as their last field. */
void query_value_walk(struct codec *codec, struct query_value *value, size_t bytes_max);
