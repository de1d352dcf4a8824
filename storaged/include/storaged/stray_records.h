/* Whether the drives have a copy of an unreadable block somewhere else (I125).
 *
 * A record is stray if the metadata leads no reader to it. After a recovery, such records can be
 * the result of a move, re-encoding, transition or repacking that was lost, or the original of one
 * that was not. The first question reads the indexes of all online drives into a Bloom filter, with
 * the headers of the records that are unreferenced or live only for a while. No payload is
 * compared, so the answer can be a false "yes". On reactor 0. */
#pragma once
#include "storaged/audit.h"

struct stray_records;

/* Does not outlive the storage. */
struct stray_records *stray_records_new(struct storage *storage);
/* Accepts NULL. */
void stray_records_free(struct stray_records *strays);

/* Whether stray records, together with drives that may return, could give the bytes that `object`
 * has in the block `ref`. `block` is its audit. After an error, only freeing is allowed. */
enum err stray_records_find(struct io *io, struct stray_records *strays,
                            const struct object *object, const struct block_ref *ref,
                            const struct block_audit *block, bool *out_found);
