/* See meta/witness.h. */
#include "meta/witness.h"

#include "calls.h"
#include "query_witness.h"

static bool covers(const struct witnessed_stamps *stamps, struct key_position position,
                   uint64_t stamp)
{
    return stamps->from <= stamp && stamp < stamps->to &&
           key_position_compare(position, key_bound_position(&stamps->end)) < 0;
}

enum err meta_stamp_was_issued(struct io *io, struct meta_client *client,
                               struct key_position position, uint64_t stamp,
                               struct witnessed_stamps *cache, bool *out_issued)
{
    if (!covers(cache, position, stamp)) {
        struct witness_query query = {.position = position, .stamp = stamp};
        TRY(client_query(io, client, &witness_query, &query));
        *cache = query.stamps;
    }
    *out_issued = covers(cache, position, stamp);
    return OK;
}

enum err meta_block_was_released(struct io *io, struct meta_client *client,
                                 struct key_position position, struct block_id logical,
                                 bool *out_released)
{
    struct witness_query query = {.position = position, .block = logical};
    TRY(client_query(io, client, &witness_query, &query));
    *out_released = query.is_released;
    return OK;
}
