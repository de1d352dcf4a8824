/* The rows and commands of cuts (meta/cuts.h). Byte layouts: docs/internals/formats/sites.md#cuts.
 *
 *     recorded   | 85 | bucket u64 | key bytes | 00 | id u64 |
 *
 * Undo records and held rows are preserved rows (snapshot_rows.h). */
#pragma once
#include "codec.h"
#include "meta/cuts.h"
#include "rows.h"

/* In place of an id: whichever version is current. */
#define RECORDED_CURRENT UINT64_MAX

/* The undo records of one version. */
struct recorded_row {
    uint64_t generation; /* of the latest that was made */
    uint64_t count;      /* that remain; never 0 */
};
DECLARE_ROW(recorded_row)

static inline struct row_key row_key_recorded(uint64_t bucket_id, struct slice key, uint64_t id)
{
    return row_key_pack_queue(TABLE_RECORDED, bucket_id, key, id);
}

struct command_cut {
    struct cut_entry entry; /* with CUT_OPEN, `records` is ignored */
    bool announces;         /* the generation, and changes nothing else */
    uint64_t early_bytes;   /* if not 0: only raise that of the open cut */
};

/* One step. Unless it was the last, its result has the next `after` as a stamp and a time. */
struct command_undo {
    struct undo_request request;
    uint64_t after[2]; /* the end of the key of the last row visited; zero at first */
};
void codec_undo_request(struct codec *codec, struct undo_request *request);
