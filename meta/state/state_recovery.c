/* See state_recovery.h. */
#include "state_recovery.h"

#include "apply.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/incarnation.h"
#include "read.h"
#include "state_range_recovery.h"
#include "state_witness.h"

#include <assert.h>

enum { RECOVERY_VERSION = 1, SET_ASIDE_NUMBERS_BYTES_MAX = 40, RECOVERY_HEAD_BYTES_MAX = 40 };
static_assert(RECOVERY_HEAD_BYTES_MAX +
                  META_SET_ASIDE_MAX * (SET_ASIDE_NUMBERS_BYTES_MAX + META_SET_ASIDE_PATH_BYTES) <=
              META_SETTING_BYTES_MAX);
static_assert((uint64_t)META_EPOCH_END << META_EPOCH_TERM_BITS ==
              UINT64_C(1) << (64 - TERM_SEQUENCES_BITS));

/* --- the record --- */

void recovery_walk(struct codec *codec, struct meta_recovery *recovery)
{
    codec_version(codec, RECOVERY_VERSION);
    codec_number(codec, &recovery->incarnation, UINT64_MAX);
    codec_u64(codec, &recovery->id);
    codec_number(codec, &recovery->term, UINT64_MAX);
    uint32_t hold = codec_reading(codec) ? 0 : recovery->holds + recovery->range_count;
    CODEC_NUMBER(codec, hold, UINT32_MAX);
    recovery->holds = hold > 0;
    recovery->range_count = hold - recovery->holds;
    codec_count(codec, &recovery->set_aside_count, META_SET_ASIDE_MAX, 2 * sizeof(uint64_t));
    for (uint32_t i = 0; i < recovery->set_aside_count; i++) {
        struct meta_set_aside *replica = &recovery->set_aside[i];
        codec_u64(codec, &replica->replica);
        codec_u64(codec, &replica->host);
        codec_number(codec, &replica->last_term, UINT64_MAX);
        codec_number(codec, &replica->last_index, UINT64_MAX);
        CODEC_NUMBER(codec, replica->accepted, 1);
        codec_text(codec, replica->directory, sizeof replica->directory);
    }
}

void recovery_encode(const struct meta_recovery *recovery, struct bytes *out)
{
    struct meta_recovery copy = *recovery;
    struct codec codec = codec_writer(out);
    recovery_walk(&codec, &copy);
}

static enum err decode_row(struct slice row, struct meta_recovery *out_recovery)
{
    struct slice value;
    TRY(bytes_row_decode(row, &value));
    struct codec codec = codec_reader(value);
    recovery_walk(&codec, out_recovery);
    return codec_finish(&codec, "recovery record");
}

static struct row_key record_key(void)
{
    return row_key_2(TABLE_SETTING, SETTING_RECOVERY, 0);
}

static enum err record_read(struct change *change, struct meta_recovery *out_recovery)
{
    AUTO_VALUE(bytes) row = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = record_key();
    *out_recovery = (struct meta_recovery){0};
    enum err err = change_get(change, &key, &row);
    if (err == OK)
        err = change_check(change, decode_row(bytes_slice(&row), out_recovery));
    return err == ERR_NOT_FOUND ? OK : err;
}

static void record_write(struct change *change, const struct meta_recovery *recovery)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct row_key key = record_key();
    recovery_encode(recovery, &value);
    CHANGE_WRITE(change, &key, bytes_row, bytes_slice(&value));
}

enum err state_recovery_find(struct lane *lane, struct state *state, struct kv_snapshot *snapshot,
                             struct meta_recovery *out_recovery)
{
    struct row_key key = record_key();
    AUTO(kv_iterator) iterator = read_prefix(lane, state, snapshot, &key);
    *out_recovery = (struct meta_recovery){0};
    kv_iterator_seek(iterator, row_key_slice(&key));
    if (kv_iterator_valid(iterator))
        TRY(decode_row(kv_iterator_value(iterator), out_recovery));
    return kv_iterator_error(iterator);
}

/* --- a new incarnation --- */

static void raise_to(uint64_t *counter, uint64_t floor)
{
    if (*counter < floor)
        *counter = floor;
}

/* From here on hosts of earlier releases are refused, so nothing stands against the level. */
static enum err raise_feature_level(struct change *change, enum feature feature)
{
    uint8_t level = (uint8_t)feature;
    struct command_setting setting = {.kind = SETTING_FEATURE_LEVEL, .value = slice_of(&level, 1)};
    return change_has_feature(change, feature) ? OK : apply_setting_put(change, &setting);
}

/* Leases need no counter raised: they never begin below the first sequence of their term. */
enum err apply_recovered(struct change *change, const struct command_recovered *command)
{
    uint64_t epoch = change->applied.term >> META_EPOCH_TERM_BITS;
    TRY(raise_feature_level(change, command->upgrades ? FEATURE_CATALOG_MERGE : FEATURE_RECOVERY));
    TRY(witness_note_recovery(change));
    raise_to(&change->applied.stamp, epoch << EPOCH_STAMP_BITS);
    if (change->bounds->range.group != META_ROOT_GROUP) /* a restore gives all groups one epoch */
        range_separate_stamps(change, change->bounds->range.group);
    raise_to(&change->applied.bucket_id, epoch << EPOCH_ID_BITS);
    raise_to(&change->applied.volume_id, epoch << EPOCH_ID_BITS);

    struct meta_recovery recovery;
    TRY(record_read(change, &recovery));
    recovery.incarnation = command->incarnation;
    recovery.id = command->id;
    recovery.term = change->applied.term;
    recovery.holds |= command->holds;
    record_write(change, &recovery);
    return range_recovery_begin(change, command->holds);
}

enum err recovery_hold_for_range(struct change *change)
{
    struct meta_recovery recovery;
    TRY(record_read(change, &recovery));
    recovery.holds = true;
    recovery.range_count += recovery.range_count < UINT32_MAX - 1;
    record_write(change, &recovery);
    return OK;
}

/* --- blocks of other incarnations --- */

static uint64_t epoch_of_block(struct block_id id)
{
    return id.sequence >> TERM_SEQUENCES_BITS >> META_EPOCH_TERM_BITS;
}

static bool is_in_span(uint64_t epoch, uint64_t term)
{
    uint64_t first = term >> META_EPOCH_TERM_BITS;
    return epoch >= first && epoch < first + META_EPOCH_SPAN;
}

/* Nobody writes under the leases of a superseded incarnation any more. Epochs above the current one
 * are left alone unless they were reported: this replica may be the superseded one. */
static bool is_abandoned(const struct meta_recovery *recovery, uint64_t epoch)
{
    bool abandoned = epoch < recovery->term >> META_EPOCH_TERM_BITS;
    for (uint32_t i = 0; i < recovery->set_aside_count; i++)
        abandoned |= epoch == recovery->set_aside[i].last_term >> META_EPOCH_TERM_BITS;
    return abandoned;
}

enum block_status recovery_block_status(const struct meta_recovery *recovery, struct block_id id,
                                        bool lease_is_closed)
{
    uint64_t epoch = epoch_of_block(id);
    if (recovery->range_count > 0)
        return BLOCK_HELD;
    if (recovery->incarnation > 0 && !is_in_span(epoch, recovery->term)) {
        if (recovery->holds)
            return BLOCK_HELD;
        if (is_abandoned(recovery, epoch))
            return BLOCK_NEVER;
    }
    return lease_is_closed ? BLOCK_NEVER : BLOCK_UNKNOWN;
}

/* A re-encoded block keeps its sequence, so only the volume tells which incarnation wrote the
 * records. Metadata that was set aside may know them as the block's only copy (I36). */
enum block_status recovery_vacated_status(const struct meta_recovery *recovery, struct block_id id,
                                          bool was_issued)
{
    uint64_t volume_epoch = id.volume >> EPOCH_ID_BITS;
    if (recovery->range_count > 0 || (recovery->holds && !is_in_span(volume_epoch, recovery->term)))
        return BLOCK_HELD;
    uint64_t epoch = epoch_of_block(id);
    bool is_later = !is_in_span(epoch, recovery->term) && !is_abandoned(recovery, epoch);
    bool is_unused = was_issued || is_abandoned(recovery, volume_epoch);
    return is_unused && !is_later ? BLOCK_NEVER : BLOCK_UNKNOWN;
}

enum err recovery_holds_block(struct change *change, struct block_id id, bool *out_held)
{
    struct meta_recovery recovery;
    *out_held = false;
    /* The stamp counter of a root that has not split names the current epoch, which spares the
     * usual case a read. */
    uint64_t epoch = change->applied.stamp >> EPOCH_STAMP_BITS;
    if (key_range_is_whole(&change->bounds->range) && (epoch == 0 || epoch_of_block(id) == epoch))
        return OK;
    TRY(record_read(change, &recovery));
    *out_held = recovery_block_status(&recovery, id, true) == BLOCK_HELD;
    return OK;
}

enum err recovery_holds_any(struct change *change, bool *out_holds)
{
    struct meta_recovery recovery;
    TRY(record_read(change, &recovery));
    *out_holds = recovery.holds;
    return OK;
}
