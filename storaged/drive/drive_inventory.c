/* See drive_inventory.h. */
#include "drive_inventory.h"

#include "base/array.h"
#include "base/encode.h"
#include "base/hash.h"
#include "base/log.h"
#include <assert.h>
#include <stdlib.h>

enum {
    NOTE_INVENTORY = 2,
    NOTE_CLOSED = 4,
    NOTE_BYTES_MAX = 16,
};

void inventory_note_open(struct io *io, struct drive *drive)
{
    AUTO_VALUE(bytes) stored = {.max = NOTE_BYTES_MAX};
    AUTO_VALUE(bytes) expected = {.max = NOTE_BYTES_MAX};
    uint64_t previous = drive->superblock->mount_counter - 1;
    encode_u64(&expected, previous);
    bool is_new = previous == 0;
    if (is_new || (drive_index_get_note(io, drive, NOTE_CLOSED, &stored) == OK &&
                   slice_equal(bytes_slice(&stored), bytes_slice(&expected))))
        atomic_store(&drive->health.is_unverified, false);
}

void inventory_note_close(struct io *io, struct drive *drive)
{
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES_MAX};
    if (atomic_load(&drive->health.is_unverified) || atomic_load(&drive->health.lacks_shards))
        return;
    encode_u64(&note, drive->superblock->mount_counter);
    /* A lost note costs a comparison. */
    (void)drive_index_put_note(io, drive, NOTE_CLOSED, bytes_slice(&note));
}

void inventory_note_loss(struct io *io, struct drive *drive)
{
    drive->needs_inventory = true;
    if (atomic_exchange(&drive->health.lacks_shards, true))
        return;
    /* If this fails, the comparison still runs now; only a restart would leave it to the scrub. */
    (void)drive_index_put_note(io, drive, NOTE_INVENTORY, slice_of_text("-"));
}

void inventory_note_absent(struct drive *drive, uint64_t segment)
{
    pthread_mutex_lock(&drive->mutex);
    uint32_t at = drive->absent_count++;
    ARRAY_RESIZE(drive->absent, at + 1);
    for (; at > 0 && drive->absent[at - 1] > segment; at--)
        drive->absent[at] = drive->absent[at - 1];
    assert(at == 0 || drive->absent[at - 1] < segment);
    drive->absent[at] = segment;
    pthread_mutex_unlock(&drive->mutex);
}

bool inventory_is_absent(struct drive *drive, uint64_t segment)
{
    if (drive->absent_count == 0)
        return false;
    pthread_mutex_lock(&drive->mutex);
    bool is_absent = bsearch(&segment, drive->absent, drive->absent_count, sizeof segment,
                             segment_compare_offsets) != NULL;
    pthread_mutex_unlock(&drive->mutex);
    return is_absent;
}

/* The rows of absent segments stay in the index, in case the files are put back. The note
 * therefore identifies the set whose loss has been repaired. */
static void encode_note(const struct drive *drive, struct bytes *out)
{
    size_t bytes = drive->absent_count * sizeof *drive->absent;
    encode_u64(out, bytes == 0 ? 0 : hash64_of(slice_of(drive->absent, bytes)));
}

void inventory_decide(struct io *io, struct drive *drive)
{
    AUTO_VALUE(bytes) stored = {.max = NOTE_BYTES_MAX};
    AUTO_VALUE(bytes) complete = {.max = NOTE_BYTES_MAX};
    encode_note(drive, &complete);
    enum err err = drive_index_get_note(io, drive, NOTE_INVENTORY, &stored);
    bool differs = err != OK || !slice_equal(bytes_slice(&stored), bytes_slice(&complete));
    /* A new or rebuilt index has no note, which is no evidence of a loss yet. */
    if (differs && (err == OK || drive->absent_count > 0))
        atomic_store(&drive->health.lacks_shards, true);
    drive->needs_inventory = differs || atomic_load(&drive->health.lacks_shards) ||
                             atomic_load(&drive->health.is_unverified);
}

void inventory_note_complete(struct io *io, struct drive *drive)
{
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES_MAX};
    encode_note(drive, &note);
    /* A lost note costs another comparison. */
    (void)drive_index_put_note(io, drive, NOTE_INVENTORY, bytes_slice(&note));
    if (drive->needs_inventory) /* a loss was noted after the comparison began */
        (void)drive_index_put_note(io, drive, NOTE_INVENTORY, slice_of_text("-"));
    else if (atomic_exchange(&drive->health.lacks_shards, false))
        log_info("repair: all shards of the drive are restored directory=%s", drive->directory);
}
