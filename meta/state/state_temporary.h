/* The blocks of meta_temporary_blocks_visit (meta/collection.h), a page at a time. */
#pragma once
#include "state.h"

enum {
    TEMPORARY_TABLE_COUNT = 5,
    TEMPORARY_STEPS_MAX = 1024, /* rows and blocks of a page; the blocks of a part come on top */
    TEMPORARY_PAGE_MAX = TEMPORARY_STEPS_MAX + META_OBJECT_BLOCKS_MAX,
};

/* Where a page begins. Zero is the start. */
struct temporary_cursor {
    uint8_t table;       /* an index; TEMPORARY_TABLE_COUNT: the end */
    uint64_t numbers[3]; /* of the row's key */
    uint32_t part;       /* if that row names a manifest */
};

struct temporary_page {
    struct block_id blocks[TEMPORARY_PAGE_MAX]; /* logical ids */
    uint32_t count;                             /* can be 0 before the end */
    struct temporary_cursor next;
};

/* Needs a lane. Safe on any cursor. */
enum err state_temporary_blocks(struct lane *lane, struct state *state,
                                struct temporary_cursor from, struct temporary_page *out_page);
