/* The rows of the holds for lagging replicas (meta/replica_holds.h), from feature level 11. */
#pragma once
#include "rows.h"

/* The only row of TABLE_REPLICA_HOLDS. */
struct replica_holds_row {
    uint64_t released_through; /* what entries up to this index replaced is no longer held */
    /* The last entry that removed a member, whose files may still exist; 0: they are all gone. */
    uint64_t removal_index;
    uint64_t count, bytes; /* of the group's own rows in TABLE_REPLACED */
};
void replica_holds_row_encode(struct bytes *out, const struct replica_holds_row *row);
/* Safe on any bytes, as is the other decoder. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err replica_holds_row_decode(struct slice value, struct replica_holds_row *out_row);

/* A row of TABLE_REPLACED. Its key is the index of the entry and the block id, which is zero for a
 * manifest. */
struct replaced_row {
    uint64_t replaced_ms;
    uint64_t bytes;
    uint64_t manifest; /* 0: it holds `block` */
    uint64_t stamp;    /* of the version whose reference to the manifest is kept */
    struct block_ref block;
};
void replaced_row_encode(struct bytes *out, const struct replaced_row *row);
enum err replaced_row_decode(struct slice value, struct replaced_row *out_row);
