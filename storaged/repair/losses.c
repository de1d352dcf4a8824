/* See losses.h and audit_record_losses in storaged/audit.h. */
#include "losses.h"

#include "base/codec.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/settings.h"
#include "placement.h"
#include "storaged/audit.h"
#include "volumes.h"

enum {
    ROW_BLOCKS = 128,
    ROWS = REPAIR_UNREADABLE_MAX / ROW_BLOCKS,
    CHECKS_MAX = 32,  /* lost blocks whose shards one call reads */
    CHECKS_MS = 1000, /* after which a call reads no further block */
};
static_assert(ROW_BLOCKS * 20 + 3 <= META_SETTING_BYTES_MAX, "two varints a block fit a setting");

/* --- rows --- */

static void row_walk(struct codec *codec, struct block_id *blocks, uint32_t *count)
{
    codec_version(codec, 1);
    codec_count(codec, count, ROW_BLOCKS, 2);
    for (uint32_t i = 0; i < *count; i++) {
        codec_number(codec, &blocks[i].volume, UINT64_MAX);
        codec_number(codec, &blocks[i].sequence, UINT64_MAX);
    }
}

enum err losses_load(struct io *io, const struct storage *storage, struct losses *out_losses)
{
    AUTO(setting_page) page = NULL;
    TRY(meta_setting_list(io, storage->meta, SETTING_UNREADABLE, 0, &page));
    out_losses->count = 0;
    for (uint32_t i = 0; i < page->count && i < ROWS; i++) {
        struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
        uint32_t count = 0;
        row_walk(&codec, out_losses->blocks + out_losses->count, &count);
        TRY(codec_finish(&codec, "list of unreadable blocks"));
        out_losses->count += count;
    }
    return OK;
}

/* Blocks only move towards the first row, so a save that is cut short drops none. */
static enum err save(struct io *io, const struct storage *storage, struct losses *losses)
{
    for (uint32_t row = 0; row < ROWS; row++) {
        uint32_t first = row * ROW_BLOCKS;
        uint32_t count = losses->count > first ? losses->count - first : 0;
        count = count < ROW_BLOCKS ? count : ROW_BLOCKS;
        AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
        struct codec codec = codec_writer(&value);
        if (count > 0)
            row_walk(&codec, losses->blocks + first, &count);
        TRY(meta_setting_put(io, storage->meta, SETTING_UNREADABLE, row, NULL,
                             bytes_slice(&value)));
    }
    log_info("repair: stored the list of unreadable blocks blocks=%u", losses->count);
    return OK;
}

/* --- overflow rows --- */

static uint64_t overflow_id(struct block_id block)
{
    uint8_t bytes[2 * sizeof(uint64_t)];
    store_u64(bytes, block.volume);
    store_u64(bytes + sizeof(uint64_t), block.sequence);
    return hash64_of(slice_of(bytes, sizeof bytes));
}

enum err losses_load_overflow(struct io *io, const struct storage *storage, uint64_t from,
                              struct losses *out_losses, bool *out_truncated)
{
    static_assert(META_SETTING_LIST_MAX + ROW_BLOCKS <= REPAIR_UNREADABLE_MAX);
    AUTO(setting_page) page = NULL;
    TRY(meta_setting_list(io, storage->meta, SETTING_UNREADABLE_OVERFLOW, from, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
        row_walk(&codec, out_losses->blocks + i, &(uint32_t){0});
        TRY(codec_finish(&codec, "unreadable block"));
    }
    out_losses->count = page->count;
    *out_truncated = page->truncated;
    return OK;
}

enum err losses_overflow_has(struct io *io, const struct storage *storage, struct block_id block,
                             bool *out_has)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, storage->meta, SETTING_UNREADABLE_OVERFLOW,
                                     overflow_id(block), &value);
    *out_has = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err set_overflow(struct io *io, const struct storage *storage, struct block_id block,
                             bool is_lost)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    bool has = false;
    TRY(losses_overflow_has(io, storage, block, &has));
    if (has == is_lost)
        return OK;
    if (is_lost)
        row_walk(&codec, &block, &(uint32_t){1});
    return meta_setting_put(io, storage->meta, SETTING_UNREADABLE_OVERFLOW, overflow_id(block),
                            NULL, bytes_slice(&value));
}

enum err losses_store_block(struct io *io, const struct storage *storage, struct block_id block)
{
    return set_overflow(io, storage, block, true);
}

/* --- keeping it true --- */

static bool contains(const struct block_id *blocks, uint32_t count, struct block_id block)
{
    for (uint32_t i = 0; i < count; i++) {
        if (block_id_equal(blocks[i], block))
            return true;
    }
    return false;
}

/* False only on evidence: the block was deleted, or enough of its shards were read just now. Its
 * other shards are rebuilt first, because a move may have committed without them. */
static bool is_still_lost(struct io *io, struct storage *storage, struct block_id block)
{
    struct block_ref ref;
    AUTO(volume_entry) entry = NULL;
    if (meta_block_find(io, storage->meta, &block, 1, &ref) != OK)
        return true;
    if (ref.bytes == 0)
        return false;
    if (volumes_find(io, storage, block.volume, &entry) != OK)
        return true;
    uint32_t bad = 0;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct shard_wanted wanted = volume_wants(&entry->volume, &ref, slot);
        struct shard_state state;
        bad |= (uint32_t)(target_check(io, entry->targets[slot], &wanted, &state) != OK) << slot;
    }
    if (__builtin_popcount(bad) > entry->volume.parity_shards)
        return true;
    enum err err = bad != 0 ? mend_block(io, storage, block, bad) : OK;
    for (; bad != 0; bad &= bad - 1) /* a drive may be offline or full */
        storage_report_bad(storage, &ref, (unsigned)__builtin_ctz(bad));
    return err == ERR_CANCELED;
}

struct checks {
    uint64_t until_ns;
    uint32_t lost_count;
};

/* A check that the caller's deadline cuts short would take its block for lost. */
static bool may_check(struct io *io, const struct checks *checks)
{
    return checks->lost_count < CHECKS_MAX && io_now_ns(io) < checks->until_ns;
}

static struct checks checks_begin(struct io *io)
{
    return (struct checks){.until_ns = io_now_ns(io) + CHECKS_MS * IO_NS_PER_MS};
}

/* A stored block that repair does not list was healed, deleted, or forgotten in a restart. True:
 * the list changed. */
static bool review(struct io *io, struct storage *storage, struct losses *losses)
{
    const struct repair *repair = storage->repair;
    uint32_t before = losses->count;
    struct checks checks = checks_begin(io);
    losses->count = 0;
    for (uint32_t i = 0; i < before; i++) {
        struct block_id block = losses->blocks[i];
        if (!contains(repair->unreadable, repair->unreadable_count, block) &&
            may_check(io, &checks)) {
            if (!is_still_lost(io, storage, block))
                continue;
            checks.lost_count++;
            repair_note_unreadable(storage, block, true); /* repair tries it again and again */
        }
        losses->blocks[losses->count++] = block;
    }
    return losses->count != before;
}

static bool add_new(const struct repair *repair, struct losses *losses)
{
    uint32_t before = losses->count;
    for (uint32_t i = 0; i < repair->unreadable_count && losses->count < REPAIR_UNREADABLE_MAX;
         i++) {
        if (!contains(losses->blocks, before, repair->unreadable[i]))
            losses->blocks[losses->count++] = repair->unreadable[i];
    }
    return losses->count != before;
}

/* A move that has passed the block commits without it, even if it is readable by then. */
static bool may_be_moving(struct io *io, struct storage *storage, struct block_id block)
{
    AUTO(volume_entry) entry = NULL;
    enum err err = volumes_find(io, storage, block.volume, &entry);
    return err == OK ? entry->volume.repair.id != 0 : err != ERR_NOT_FOUND;
}

/* Repair retries only the blocks of the list, so each call examines some of the others, and moves
 * them to the list while it has room. */
static enum err update_overflow(struct io *io, struct storage *storage, const struct losses *list,
                                struct losses *page)
{
    struct repair *repair = storage->repair;
    bool truncated = false;
    while (repair->overflow_count > 0) {
        TRY(set_overflow(io, storage, repair->overflow[0], true));
        repair->overflow[0] = repair->overflow[--repair->overflow_count];
    }
    TRY(losses_load_overflow(io, storage, repair->overflow_cursor, page, &truncated));
    struct checks checks = checks_begin(io);
    for (uint32_t i = 0; i < page->count; i++) {
        if (!may_check(io, &checks))
            return OK;
        struct block_id block = page->blocks[i];
        repair->overflow_cursor = overflow_id(block) + 1;
        if (may_be_moving(io, storage, block))
            continue;
        if (contains(list->blocks, list->count, block) || !is_still_lost(io, storage, block)) {
            TRY(set_overflow(io, storage, block, false));
            continue;
        }
        if (!audit_may_miss_losses(storage))
            repair_note_unreadable(storage, block, true);
        checks.lost_count++;
    }
    if (!truncated)
        repair->overflow_cursor = 0;
    return OK;
}

/* What hosts of an earlier release have reported is verified again, from the stored list. */
static enum err forget_after_upgrade(struct io *io, struct storage *storage,
                                     const struct losses *stored)
{
    struct repair *repair = storage->repair;
    uint32_t level = 0;
    TRY(meta_feature_level(io, storage->meta, &level));
    bool has_risen = repair->losses_level != 0 && level > repair->losses_level;
    for (uint32_t i = 0; has_risen && i < stored->count; i++)
        repair_note_unreadable(storage, stored->blocks[i], false);
    repair->losses_level = level;
    return OK;
}

bool audit_may_miss_losses(const struct storage *storage)
{
    return storage->repair->unreadable_count == REPAIR_UNREADABLE_MAX;
}

enum err audit_record_losses(struct io *io, struct storage *storage)
{
    if (!storage_is_steward(storage) || storage->reads_only)
        return OK;
    AUTO_FREE struct losses *losses = mem_new(struct losses);
    enum err err = losses_load(io, storage, losses);
    bool pruned = err == OK && review(io, storage, losses);
    bool added = err == OK && add_new(storage->repair, losses);
    if (pruned || added)
        err = save(io, storage, losses);
    AUTO_FREE struct losses *page = mem_new(struct losses);
    if (err == OK)
        err = update_overflow(io, storage, losses, page);
    return err == OK ? forget_after_upgrade(io, storage, losses) : err;
}
