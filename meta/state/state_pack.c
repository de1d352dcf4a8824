/* See state_pack.h. */
#include "state_pack.h"

#include "base/crc.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "read_owned.h"
#include "sharing.h"
#include "state_range_work.h"
#include "state_replaced.h"
#include "state_split.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    BUILD_ROWS_PER_ENTRY = 1024,
    STALE_ROWS_PER_PAGE = 1024,
    RETIRED_BYTES_MAX = 8 * PACK_BYTES_MAX, /* bounds the members that one entry queues */
    SMALL_PACKS_MAX = 64,                   /* of one bucket; merging keeps them below 30 */
};

/* --- the queues --- */

/* A pack has at least the tolerance of STANDARD, which a block of another class may exceed. */
static bool is_packable(struct change *change, const struct version_row *row)
{
    if (row->layout != LAYOUT_BLOCKS)
        return row->layout == LAYOUT_INLINE && row->bytes > PACK_INLINE_BYTES_MAX;
    return row->bytes > PACK_BLOCK_BYTES_MIN && row->bytes <= META_INLINE_BYTES_MAX &&
           row->storage_class == STORAGE_CLASS_STANDARD && row_block_count(row->blocks) == 1 &&
           !row_block(row->blocks, 0).framed && change_has_feature(change, FEATURE_PACKED_BLOCKS);
}

/* The stored size of a packable or packed version. */
static uint32_t member_bytes(const struct version_row *row)
{
    assert(row->bytes <= META_INLINE_BYTES_MAX);
    return (uint32_t)chunks_bytes_of(row->bytes, row->encryption);
}

/* The row that a packable or packed version has while it is queued. */
static struct row_key queue_key(uint64_t bucket_id, struct slice key, const struct version_row *row)
{
    enum row_table table = row->layout == LAYOUT_PACKED ? TABLE_REPACK_QUEUE : TABLE_PACK_QUEUE;
    return row_key_pack_queue(table, bucket_id, key, row->stamp);
}

static void enqueue(struct change *change, uint64_t bucket_id, struct slice key,
                    const struct version_row *row, uint64_t queued_ms)
{
    struct row_key at = queue_key(bucket_id, key, row);
    struct pack_queue_row queued = {.queued_ms = queued_ms,
                                    .inline_bytes =
                                        row->layout != LAYOUT_PACKED ? member_bytes(row) : 0};
    CHANGE_WRITE(change, &at, pack_queue_row, &queued);
    range_work_note(change, RANGE_WORK_PACKING);
}

static void dequeue(struct change *change, uint64_t bucket_id, struct slice key,
                    const struct version_row *row)
{
    struct row_key at = queue_key(bucket_id, key, row);
    change_delete(change, &at);
}

/* Every small PUT asks, so the answer is cached. */
static enum err queue_exists(struct change *change, bool *out_exists)
{
    struct open_buckets *cache = change->open_buckets;
    if (!cache->knows_pack_queue) {
        struct row_key key = row_key_table(TABLE_PACK_BUILD);
        enum err err = change_has(change, &key);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        cache->has_pack_queue = err == OK;
        cache->knows_pack_queue = true;
    }
    *out_exists = cache->has_pack_queue;
    return OK;
}

enum err pack_enqueue_inline(struct change *change, uint64_t bucket_id, struct slice key,
                             const struct version_row *row)
{
    bool exists = false;
    if (is_packable(change, row))
        TRY(queue_exists(change, &exists));
    if (exists)
        enqueue(change, bucket_id, key, row, change->wall_ms);
    return OK;
}

enum err pack_dequeue_inline(struct change *change, uint64_t bucket_id, struct slice key,
                             const struct version_row *row)
{
    bool exists = false;
    if (is_packable(change, row))
        TRY(queue_exists(change, &exists));
    if (exists)
        dequeue(change, bucket_id, key, row);
    return OK;
}

static enum err enqueue_scanned(struct change *change, enum row_table table,
                                const struct change_scan *scan)
{
    struct version_row row;
    struct slice key;
    uint64_t bucket_id = 0;
    uint64_t suffix = 0;
    TRY(version_row_decode(scan->value, &row));
    if (!is_packable(change, &row))
        return OK;
    TRY(row_key_read_name(scan->key, table, &key, table != TABLE_CURRENT ? &suffix : NULL));
    TRY(row_key_read_numbers(slice_first(scan->key, 1 + sizeof bucket_id), table, 1, &bucket_id));
    if (change_owns(change, bucket_id, key))
        enqueue(change, bucket_id, key, &row, row.modified_ms);
    return OK;
}

static struct row_key table_after(struct change *change, enum row_table table)
{
    if (table == TABLE_CURRENT)
        return row_key_table(TABLE_HISTORY);
    struct row_key preserved = row_key_table(TABLE_PRESERVED);
    return table == TABLE_HISTORY && !change_empty(change, &preserved)
               ? preserved
               : (struct row_key){.bytes = 0};
}

/* Queue the versions after *cursor in its table, and advance it; bytes 0: all tables are done. The
 * history follows the current versions, so one that moves there is still found. Any other move is
 * queued by its own entry. */
static enum err build_step(struct change *change, struct row_key *cursor)
{
    enum row_table table = (enum row_table)cursor->data[0];
    if (table != TABLE_CURRENT && table != TABLE_HISTORY && table != TABLE_PRESERVED)
        return change_check(change, FAIL(ERR_CORRUPT, "invalid cursor of the pack queue"));
    struct row_key prefix = row_key_table(table);
    struct change_scan scan;
    uint32_t rows = 0;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, cursor);
    while (rows < BUILD_ROWS_PER_ENTRY && change_scan_next(&scan) &&
           change_check(change, enqueue_scanned(change, table, &scan)) == OK)
        rows++;
    *cursor = rows == BUILD_ROWS_PER_ENTRY ? scan.last : table_after(change, table);
    change_scan_deinit(&scan);
    return change->broken;
}

/* --- members --- */

static struct row_key pack_key(struct block_id id)
{
    return row_key_2(TABLE_PACK, id.volume, id.sequence);
}

/* ERR_NOT_FOUND: the block has no members. */
static enum err pack_read(struct change *change, struct block_id id, struct pack_row *out_row)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = pack_key(id);
    return CHANGE_READ(change, &key, pack_row, &value, out_row);
}

static enum err enqueue_referrer(struct change *change, const struct change_scan *scan)
{
    struct referrer_row row;
    TRY(referrer_row_decode(scan->value, &row));
    struct decoder in = decoder_of(slice_skip(scan->key, scan->prefix.bytes));
    uint64_t serial = decode_key_u64(&in);
    struct version_row member = {.stamp = row.stamp != 0 ? row.stamp : serial,
                                 .layout = LAYOUT_PACKED};
    TRY(decode_finish(&in, "referrer key"));
    enqueue(change, row.bucket_id, row.key, &member, change->wall_ms);
    return OK;
}

static struct row_key members_prefix(struct block_id id)
{
    struct row_key prefix = row_key_referrer(id, (struct referrer){.kind = REFERRER_VERSION});
    prefix.bytes -= sizeof(uint64_t);
    return prefix;
}

/* Copies count in the live bytes, so there are fewer than 4,096 members if less than half of the
 * pack is live, and 65,536 if it is retired. */
static enum err enqueue_members(struct change *change, struct block_id id)
{
    struct row_key prefix = members_prefix(id);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    while (change_scan_next(&scan))
        (void)change_check(change, enqueue_referrer(change, &scan)); /* ends the scan */
    change_scan_deinit(&scan);
    return change->broken;
}

static struct row_key small_pack_key(uint64_t bucket_id, struct block_id id)
{
    return row_key_3(TABLE_SMALL_PACK, bucket_id, id.volume, id.sequence);
}

/* The caller writes or deletes the row. */
static void unlist_small(struct change *change, struct block_id id, struct pack_row *pack)
{
    if (pack->small_in == 0)
        return;
    struct row_key key = small_pack_key(pack->small_in, id);
    change_delete(change, &key);
    pack->small_in = 0;
}

static void pack_put(struct change *change, struct block_id id, const struct pack_row *pack)
{
    assert(pack->live_bytes > 0); /* I85 */
    assert(pack->small_in == 0 || pack->state == PACK_DENSE);
    struct row_key key = pack_key(id);
    CHANGE_WRITE(change, &key, pack_row, pack);
}

/* The caller writes the row. */
static enum err mark_sparse(struct change *change, struct block_id id, struct pack_row *pack)
{
    pack->state = PACK_SPARSE;
    unlist_small(change, id, pack);
    return enqueue_members(change, id);
}

static bool is_stale(const struct pack_row *pack, uint32_t block_bytes)
{
    return pack->state != PACK_FILLING &&
           (pack->state == PACK_SPARSE || pack->has_lost_member || pack->live_bytes < block_bytes);
}

static enum err pack_write(struct change *change, const struct block_ref *block,
                           struct pack_row *pack)
{
    if (pack->state == PACK_DENSE && 2 * pack->live_bytes < block->bytes)
        TRY(mark_sparse(change, block->id, pack));
    if (pack->live_bytes >= PACK_SMALL_BYTES) /* copies have made it grow */
        unlist_small(change, block->id, pack);
    if (pack->state == PACK_DENSE && is_stale(pack, block->bytes))
        range_work_note(change, RANGE_WORK_PACKING);
    pack_put(change, block->id, pack);
    return OK;
}

enum err pack_add_member(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *row)
{
    assert(row->layout == LAYOUT_PACKED);
    struct block_ref block = row_block(row->blocks, 0);
    struct pack_row pack;
    enum err err = pack_read(change, block.id, &pack);
    if (err == ERR_NOT_FOUND)
        pack = (struct pack_row){.state = PACK_FILLING};
    else
        TRY(err);
    TRY(blocks_share(change, row->blocks, bucket_id, key, version_row_referrer(row)));
    if (pack.state == PACK_SPARSE)
        enqueue(change, bucket_id, key, row, change->wall_ms);
    pack.live_bytes += member_bytes(row);
    return pack_write(change, &block, &pack);
}

enum err pack_remove_member(struct change *change, uint64_t bucket_id, struct slice key,
                            const struct version_row *row)
{
    assert(row->layout == LAYOUT_PACKED);
    struct block_ref block = row_block(row->blocks, 0);
    struct pack_row pack;
    if (pack_read(change, block.id, &pack) != OK || pack.live_bytes < member_bytes(row))
        return change_check(change, FAIL(ERR_CORRUPT, "pack does not count its member"));
    if (pack.state == PACK_SPARSE)
        dequeue(change, bucket_id, key, row);
    pack.live_bytes -= member_bytes(row);
    if (pack.live_bytes == 0) {
        struct row_key at = pack_key(block.id);
        change_delete(change, &at);
        unlist_small(change, block.id, &pack);
        return blocks_unlink(change, row->blocks, version_row_referrer(row));
    }
    pack.has_lost_member = pack.has_lost_member || change_has_feature(change, FEATURE_PACK_PURGE);
    /* Other members remain. Searching for one would step over the tombstones of all former ones. */
    struct row_key referrer = row_key_referrer(block.id, version_row_referrer(row));
    change_delete(change, &referrer);
    struct row_key mark = sharing_block_key(block.id);
    TRY(sharing_note_drop(change, &mark));
    return pack_write(change, &block, &pack);
}

/* --- merging small packs --- */

struct small_pack {
    struct block_id id;
    struct pack_row row;
};

/* A total order, so that every replica sorts alike. */
static int compare_sizes(const void *first, const void *second)
{
    const struct small_pack *a = first;
    const struct small_pack *b = second;
    if (a->row.live_bytes != b->row.live_bytes)
        return a->row.live_bytes < b->row.live_bytes ? -1 : 1;
    if (a->id.volume != b->id.volume)
        return a->id.volume < b->id.volume ? -1 : 1;
    return (a->id.sequence > b->id.sequence) - (a->id.sequence < b->id.sequence);
}

static enum err read_small(struct change *change, struct slice key, struct small_pack *out_pack)
{
    uint64_t numbers[3];
    TRY(row_key_read_numbers(key, TABLE_SMALL_PACK, 3, numbers));
    out_pack->id = (struct block_id){.volume = numbers[1], .sequence = numbers[2]};
    return pack_read(change, out_pack->id, &out_pack->row);
}

/* Queue the smallest packs of the bucket if together they are PACK_MERGE_FACTOR times as large as
 * any of them. Those that remain therefore grow geometrically, and one merge has about as many
 * members as a sparse pack can have. *has_merged is set, or left as it is. */
static enum err merge_small(struct change *change, uint64_t bucket_id, bool *has_merged)
{
    struct small_pack packs[SMALL_PACKS_MAX];
    uint32_t count = 0;
    struct row_key prefix = row_key_1(TABLE_SMALL_PACK, bucket_id);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    while (count < SMALL_PACKS_MAX && change_scan_next(&scan))
        (void)change_check(change, read_small(change, scan.key, &packs[count++])); /* ends it */
    change_scan_deinit(&scan);
    TRY(change->broken);
    qsort(packs, count, sizeof packs[0], compare_sizes);
    uint32_t merged = 0;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        bytes += packs[i].row.live_bytes;
        merged = bytes >= PACK_MERGE_FACTOR * packs[i].row.live_bytes ? i + 1 : merged;
    }
    for (uint32_t i = 0; i < merged; i++) {
        TRY(mark_sparse(change, packs[i].id, &packs[i].row));
        pack_put(change, packs[i].id, &packs[i].row);
        *has_merged = true;
    }
    return OK;
}

/* If the pack is small, list it under the bucket of its first member, and merge what is due. */
static enum err list_small(struct change *change, struct block_id id, struct pack_row pack,
                           bool *has_merged)
{
    if (pack.state != PACK_DENSE || pack.live_bytes >= PACK_SMALL_BYTES || pack.small_in != 0 ||
        !change_has_feature(change, FEATURE_RANGE_TASKS))
        return change->broken;
    struct row_key prefix = members_prefix(id);
    struct referrer_row member = {.bucket_id = 0};
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    enum err err = change_scan_next(&scan) ? referrer_row_decode(scan.value, &member)
                                           : FAIL(ERR_CORRUPT, "pack has no member");
    change_scan_deinit(&scan);
    TRY(change_check(change, err));
    pack.small_in = member.bucket_id;
    pack_put(change, id, &pack);
    struct row_key key = small_pack_key(member.bucket_id, id);
    CHANGE_WRITE(change, &key, bytes_row, slice_of(NULL, 0));
    return merge_small(change, member.bucket_id, has_merged);
}

enum err pack_finish(struct change *change, const struct block_ref *block)
{
    struct pack_row pack;
    enum err err = pack_read(change, block->id, &pack);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    pack.state = PACK_DENSE;
    TRY(pack_write(change, block, &pack));
    return list_small(change, block->id, pack, &(bool){false});
}

/* --- building the queue and the list of small packs --- */

static enum err list_scanned(struct change *change, const struct change_scan *scan,
                             bool *has_merged)
{
    uint64_t numbers[2];
    struct pack_row pack;
    TRY(row_key_read_numbers(scan->key, TABLE_PACK, 2, numbers));
    TRY(pack_row_decode(scan->value, &pack));
    return list_small(change, (struct block_id){.volume = numbers[0], .sequence = numbers[1]}, pack,
                      has_merged);
}

/* As build_step, for the packs that are older than the list. */
static enum err list_step(struct change *change, struct row_key *cursor)
{
    struct row_key prefix = row_key_table(TABLE_PACK);
    struct change_scan scan;
    bool has_merged = false;
    bool has_more = true;
    change_scan_init(&scan, change, &prefix);
    change_scan_after(&scan, cursor);
    for (uint32_t rows = 0; has_more && !has_merged && rows < BUILD_ROWS_PER_ENTRY; rows++)
        has_more = change_scan_next(&scan) &&
                   change_check(change, list_scanned(change, &scan, &has_merged)) == OK;
    *cursor = has_more ? scan.last : (struct row_key){.bytes = 0};
    change_scan_deinit(&scan);
    return change->broken;
}

/* Take a step from the cursor whose key is `tag` alone. ERR_EXISTS: it is at the end. */
static enum err advance(struct change *change, enum row_table tag, enum row_table first,
                        enum err (*step)(struct change *, struct row_key *))
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key key = row_key_table(tag);
    struct row_key cursor = row_key_table(first);
    struct slice stored = {0};
    enum err err = CHANGE_READ(change, &key, bytes_row, &value, &stored);
    if (err != ERR_NOT_FOUND) {
        TRY(err);
        if (stored.bytes == 0)
            return FAIL(ERR_EXISTS, "the pack queue is complete");
        if (stored.bytes > sizeof cursor.data)
            return change_check(change, FAIL(ERR_CORRUPT, "cursor of the pack queue is too long"));
        memcpy(cursor.data, stored.data, stored.bytes);
        cursor.bytes = stored.bytes;
    }
    TRY(step(change, &cursor));
    CHANGE_WRITE(change, &key, bytes_row, row_key_slice(&cursor));
    change->open_buckets->knows_pack_queue = false;
    return OK;
}

/* See meta_pack_queue_build. */
static enum err apply_pack_queue_build(struct change *change)
{
    enum err err = advance(change, TABLE_PACK_BUILD, TABLE_CURRENT, build_step);
    if (err != ERR_EXISTS || !change_has_feature(change, FEATURE_RANGE_TASKS))
        return err;
    return advance(change, TABLE_SMALL_PACK, TABLE_PACK, list_step);
}

/* --- committing --- */

/* ERR_INVALID: the member has other bytes than the version. */
static enum err check_member(struct change *change, uint64_t bucket_id,
                             const struct version_row *row, const struct pack_member *member)
{
    bool is_same = member->bytes == member_bytes(row);
    if (row->layout == LAYOUT_PACKED) {
        is_same &= member->slot.crc == row->pack.crc;
    } else if (row->layout == LAYOUT_BLOCKS) {
        struct block_ref block = row_block(row->blocks, 0);
        is_same &= member->block_hash == pack_hash_of(&block.hash);
    } else {
        AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
        struct row_key key = row_key_inline(bucket_id, row);
        struct slice stored = {0};
        if (CHANGE_READ(change, &key, bytes_row, &value, &stored) != OK)
            return change_check(change, FAIL(ERR_CORRUPT, "version without its inline bytes"));
        is_same &= member->slot.crc == crc32c_update(0, stored);
    }
    return is_same ? OK
                   : FAIL(ERR_INVALID, "packed bytes differ from the version stamp=%" PRIu64,
                          member->stamp);
}

/* The row is the one that the version has now, so tags, locks and envelopes that changed since the
 * packer read it are kept. Its size and table stay the same, and so does the bucket's usage. */
static enum err move_member(struct change *change, uint64_t bucket_id, struct slice blocks,
                            const struct pack_member *member)
{
    assert(row_block(blocks, 0).missing == 0);           /* I84 */
    assert(change_owns(change, bucket_id, member->key)); /* I90, I92 */
    AUTO_VALUE(version) version = {.exists = false};
    struct version_ref ref = version_ref_of_stored(member->stamp);
    struct row_key at;
    TRY(version_find(change, bucket_id, member->key, &ref, &version, &at));
    if (!version.exists)
        return OK;
    struct row_key queued = queue_key(bucket_id, member->key, &version.row);
    enum err err = change_has(change, &queued);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(check_member(change, bucket_id, &version.row, member));
    TRY(replaced_hold_version(change, bucket_id, member->key, &version.row));
    struct version_row row = version.row;
    row.layout = LAYOUT_PACKED;
    row.blocks = blocks;
    row.pack = member->slot;
    version_store(change, bucket_id, member->key, &at, &version.row, &row);
    return pack_add_member(change, bucket_id, member->key, &row);
}

/* See meta_pack_commit. */
static enum err apply_pack_commit(struct change *change, const struct pack_commit *command)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct row_key staged = row_key_3(TABLE_INTENT_BLOCK, command->intent, command->block.volume,
                                      command->block.sequence);
    struct block_ref block;
    enum err err = CHANGE_READ(change, &staged, block_row, &value, &block);
    if (err == ERR_NOT_FOUND)
        return FAIL(ERR_STALE_EPOCH, "pack is not staged under intent=%" PRIu64, command->intent);
    TRY(err);
    struct intent_row intent;
    TRY(intent_read(change, command->intent, &intent)); /* it may be foreign */
    if (block.missing != 0 || block.framed || block.bytes > PACK_BYTES_MAX)
        return FAIL(ERR_INVALID, "invalid pack bytes=%u missing=%u", block.bytes, block.missing);
    uint8_t blocks[BLOCK_REF_BYTES];
    block_ref_store(blocks, &block);
    for (uint32_t i = 0; i < command->count; i++) {
        const struct pack_member *member = &command->members[i];
        if ((uint64_t)member->slot.offset + member->bytes > block.bytes)
            return FAIL(ERR_INVALID, "member lies outside its pack index=%u", i);
        if (change_owns(change, command->bucket_id, member->key))
            TRY(move_member(change, command->bucket_id, slice_of(blocks, sizeof blocks), member));
    }
    return OK;
}

/* --- reading the queue --- */

static enum err add_candidate(struct pack_queue_page *page, enum row_table table, struct slice key,
                              struct slice value)
{
    struct pack_candidate *candidate = &page->candidates[page->count++];
    struct pack_queue_row row;
    TRY(row_key_read_name(key, table, &candidate->key, &candidate->stamp));
    TRY(pack_queue_row_decode(value, &row));
    candidate->queued_ms = row.queued_ms;
    candidate->inline_bytes = row.inline_bytes;
    bytes_append(&page->keys, candidate->key);
    return page->keys.overflow ? FAIL(ERR_CORRUPT, "queued key is too long") : OK;
}

enum err state_pack_queue_list(struct lane *lane, struct state *state,
                               const struct pack_queue_position *after,
                               struct pack_queue_page **out_page)
{
    AUTO(pack_queue_page) page = mem_new(struct pack_queue_page);
    page->keys.max = (size_t)PACK_QUEUE_PAGE_MAX * META_KEY_BYTES_MAX;
    enum row_table table = after->repack ? TABLE_REPACK_QUEUE : TABLE_PACK_QUEUE;
    struct row_key prefix = row_key_1(table, after->bucket_id);
    struct row_key from = row_key_pack_queue(table, after->bucket_id, after->key, after->stamp);
    row_key_next_prefix(&from);
    AUTO(kv_iterator) iterator = read_owned(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&from));
    for (; kv_iterator_valid(iterator) && page->count < PACK_QUEUE_PAGE_MAX;
         kv_iterator_next(iterator))
        TRY(add_candidate(page, table, kv_iterator_key(iterator), kv_iterator_value(iterator)));
    page->truncated = kv_iterator_valid(iterator);
    TRY(kv_iterator_error(iterator));
    const uint8_t *at = page->keys.data;
    for (uint32_t i = 0; i < page->count; i++) {
        page->candidates[i].key.data = at;
        at += page->candidates[i].key.bytes;
    }
    *out_page = TAKE(page);
    return OK;
}

/* --- purging --- */

static enum err read_block_bytes(struct lane *lane, struct state *state, struct block_id id,
                                 uint32_t *out_bytes)
{
    struct row_key prefix = members_prefix(id);
    AUTO(kv_iterator) members = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(members, row_key_slice(&prefix));
    TRY(kv_iterator_error(members));
    struct referrer_row member = {.bytes = 0}; /* the last one may just have been deleted */
    if (kv_iterator_valid(members))
        TRY(referrer_row_decode(kv_iterator_value(members), &member));
    *out_bytes = member.bytes;
    return OK;
}

enum err state_packs_list(struct lane *lane, struct state *state, enum pack_filter filter,
                          struct block_id after, struct pack_page *out_page)
{
    struct pack_page page = {.last = after};
    struct row_key from = pack_key(after);
    struct row_key prefix = row_key_table(TABLE_PACK);
    row_key_next_prefix(&from);
    AUTO(kv_iterator) packs = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(packs, row_key_slice(&from));
    for (uint32_t rows = 0;
         kv_iterator_valid(packs) && rows < STALE_ROWS_PER_PAGE && page.count < PACK_PAGE_MAX;
         rows++) {
        uint64_t numbers[2];
        struct pack_row pack;
        uint32_t block_bytes = 0;
        TRY(row_key_read_numbers(kv_iterator_key(packs), TABLE_PACK, 2, numbers));
        TRY(pack_row_decode(kv_iterator_value(packs), &pack));
        page.last = (struct block_id){.volume = numbers[0], .sequence = numbers[1]};
        if (filter == PACKS_STALE)
            TRY(read_block_bytes(lane, state, page.last, &block_bytes));
        if (filter == PACKS_ALL || is_stale(&pack, block_bytes))
            page.ids[page.count++] = page.last;
        kv_iterator_next(packs);
    }
    TRY(kv_iterator_error(packs));
    page.truncated = kv_iterator_valid(packs);
    *out_page = page;
    return OK;
}

/* See meta_pack_retire. */
static enum err apply_pack_retire(struct change *change, struct block_id id)
{
    struct pack_row pack;
    enum err err = pack_read(change, id, &pack);
    if (err != OK || pack.state != PACK_DENSE)
        return err == ERR_NOT_FOUND ? OK : err;
    if (pack.live_bytes > RETIRED_BYTES_MAX)
        return FAIL(ERR_LIMIT, "pack has too many members live_bytes=%" PRIu64, pack.live_bytes);
    TRY(mark_sparse(change, id, &pack));
    pack_put(change, id, &pack);
    return OK;
}

DEFINE_APPLY(PACK_RETIRE, apply_pack_retire(change, command->pack.block))
DEFINE_APPLY(PACK_QUEUE_BUILD, apply_pack_queue_build(change))
DEFINE_APPLY(PACK_COMMIT, apply_pack_commit(change, &command->pack))
