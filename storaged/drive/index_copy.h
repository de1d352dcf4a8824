/* A copy of a drive's table of shards on a metadata drive, where a lookup costs no seek.
 *
 * The index on the drive itself stays complete, so no failure of the metadata drive makes a shard
 * unavailable (I372). Writers of the index never wait for the copy: they queue the keys that they
 * have changed, and the copy answers for no key that is queued.
 *
 * A clean stop stores the same stamp in the index and the copy. Without matching stamps of the
 * previous start, the copy is filled anew in the background. */
#pragma once
#include "drive.h"

struct index_copy;

/* Before the open index first changes. The copy has no store yet. */
struct index_copy *index_copy_new(struct io *io, struct drive *drive, struct kv_provider *provider);

/* --- one fiber of the home reactor at a time --- */

/* The metadata drive that has the store, or NULL. */
struct drive *index_copy_holder(const struct index_copy *copy);
/* Open or create the store on `holder`, which must be closed after the copy's drive. After an
 * error, discard it. */
enum err index_copy_attach(struct io *io, struct index_copy *copy, struct drive *holder);
/* Copy the changed rows, and one more page while filling. *out_worked: there were any. After an
 * error, discard the store. */
enum err index_copy_advance(struct io *io, struct index_copy *copy, bool *out_worked);
/* Close and delete the store. ERR_CANCELED. */
enum err index_copy_discard(struct io *io, struct index_copy *copy);

/* --- these accept NULL --- */

/* On any thread, after the shard's row was written to the index or deleted. */
void index_copy_note_change(struct index_copy *copy, const struct shard_key *key);
/* From any reactor. ERR_NOT_FOUND; ERR_WOULD_BLOCK: ask the index instead. */
enum err index_copy_find(struct io *io, struct index_copy *copy, const struct shard_key *key,
                         struct place *out_place);
/* Whether the copy answers lookups. */
bool index_copy_serves(struct index_copy *copy);
/* After the last change of the index, and before its last flush. */
void index_copy_stamp(struct io *io, struct index_copy *copy);
void index_copy_free(struct io *io, struct index_copy *copy);
