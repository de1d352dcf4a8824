/* The one decision whether a record that fails verification is damaged (I454), for reads, repair,
 * the scrub and the inventory. Only this counts and logs damage.
 *
 * The collector punches a record before it removes its index row, and a crash can come in between.
 * A crash also tears writes. So bad bytes are damage only if the metadata relies on that record.
 * On the home reactor. */
#pragma once
#include "error_log.h"
#include "storage.h"

enum verdict {
    VERDICT_FREED = 1, /* its block is not needed any more */
    VERDICT_MOVED,     /* another record, here or elsewhere, has taken its place */
    VERDICT_UNPROVEN,  /* the shard is wanted, but may never have been written completely */
    VERDICT_DAMAGED,
};

struct judgement {
    enum verdict verdict;
    struct block_ref ref; /* for the repair of an unproven or damaged shard */
};

/* For a record whose check has just failed with `cause`. Errors: those of meta/client.h. */
enum err verdict_on_record(struct io *io, const struct target *target,
                           const struct index_record *record, enum err cause,
                           struct judgement *out);

/* For the suspects that readers have left. After an error, the undecided ones stay. */
enum err verdict_on_suspects(struct io *io, const struct target *target);
