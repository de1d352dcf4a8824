/* The query behind meta/witness.h. */
#pragma once
#include "meta/witness.h"
#include "query.h"

struct witness_query {
    struct key_position position;
    uint64_t stamp;
    struct block_id block;
    struct witnessed_stamps stamps;
    bool is_released;
};
extern const struct query_type witness_query;
