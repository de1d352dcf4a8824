/* Marks on the blocks and manifests that a split has left with referrers in several groups.
 *
 * A group sees only its own referrers, so it must not free what another may still refer to (I92).
 * The cleanup finds these cases: it drops a foreign referrer, and others remain. A mark lasts as
 * long as the group has a referrer, or a job for the manifest. */
#pragma once
#include "change.h"

enum {
    MARK_SHARED = 1,
    /* One of the group's own referrers went during the cleanup. If only foreign ones remained, the
     * hold for backups (I62) is due when the last of those goes. */
    MARK_RELEASED = 2,
};

static inline struct row_key sharing_block_key(struct block_id id)
{
    return row_key_2(TABLE_SHARED_BLOCK, id.volume, id.sequence);
}

static inline struct row_key sharing_manifest_key(uint64_t manifest)
{
    return row_key_1(TABLE_SHARED_MANIFEST, manifest);
}

/* 0 if there are none. */
enum err sharing_read(struct change *change, const struct row_key *key, uint64_t *out_marks);
/* A referrer has been dropped in the change's drop_mode, and the group has another. */
enum err sharing_note_drop(struct change *change, const struct row_key *key);
