/* See state_witness.h. */
#include "state_witness.h"

#include "apply.h"
#include "meta/features.h"
#include "read.h"
#include "state_recovery.h"
#include "state_split.h"

enum { ROW_EPOCH = 1, ROW_RELEASE = 2, RELEASES_DROPPED_MAX = 1024 };

static struct row_key epoch_key(uint64_t stamp)
{
    return row_key_2(TABLE_WITNESS, ROW_EPOCH, stamp >> EPOCH_STAMP_BITS);
}

static struct row_key release_key(struct block_id id)
{
    return row_key_3(TABLE_WITNESS, ROW_RELEASE, id.volume, id.sequence);
}

static enum err note(struct change *change, struct row_key key, uint64_t number)
{
    if (change_has_feature(change, FEATURE_VERSION_CHECK)) /* I30 */
        CHANGE_WRITE(change, &key, number_row, number);
    return change->broken;
}

enum err witness_note_recovery(struct change *change)
{
    return note(change, epoch_key(change->applied.stamp), change->applied.stamp);
}

enum err witness_note_release(struct change *change, struct block_id id)
{
    return note(change, release_key(id), 0);
}

enum err witness_forget_releases(struct change *change, bool *out_has_more)
{
    *out_has_more = false;
    struct row_key prefix = row_key_1(TABLE_WITNESS, ROW_RELEASE);
    if (change_empty(change, &prefix))
        return change->broken;
    bool holds = false;
    TRY(recovery_holds_any(change, &holds));
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    unsigned dropped = 0;
    for (; !holds && dropped < RELEASES_DROPPED_MAX && change_scan_next(&scan); dropped++)
        change_delete_at(change, scan.key);
    *out_has_more = dropped == RELEASES_DROPPED_MAX;
    change_scan_deinit(&scan);
    return change->broken;
}

/* Of an epoch that a recovery has ended, or else the counter. */
static enum err read_last_stamp(struct lane *lane, struct state *state, uint64_t stamp,
                                uint64_t *out_last)
{
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = epoch_key(stamp);
    enum err err = read_row(lane, state, &key, &row);
    if (err != ERR_NOT_FOUND)
        return err == OK ? number_row_decode(bytes_slice(&row), out_last) : err;
    struct applied_row applied;
    key = row_key_table(TABLE_APPLIED);
    TRY(read_row(lane, state, &key, &row));
    TRY(applied_row_decode(bytes_slice(&row), &applied));
    *out_last = applied.stamp;
    return OK;
}

enum err state_witnessed_stamps(struct lane *lane, struct state *state, uint64_t stamp,
                                struct witnessed_stamps *out_stamps)
{
    uint64_t last = 0;
    TRY(read_last_stamp(lane, state, stamp, &last));
    *out_stamps = (struct witnessed_stamps){.from = last >> EPOCH_STAMP_BITS << EPOCH_STAMP_BITS,
                                            .to = last + 1,
                                            .end = state_bounds(state)->range.end};
    return OK;
}

enum err state_witnessed_release(struct lane *lane, struct state *state, struct block_id id,
                                 bool *out_released)
{
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = release_key(id);
    enum err err = read_row(lane, state, &key, &row);
    *out_released = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}
