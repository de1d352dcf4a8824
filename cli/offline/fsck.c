/* `shale fsck`: see cli/offline.h.
 *
 * What is live is what the metadata refers to: walked in the order of block ids, as the table of
 * shards is sorted. Without metadata every block counts, and the records say whose it is. What a
 * shard that was not found means is decided in offline_layout.c. Key ranges are checked one after
 * another. */
#include "offline_ranges.h"

#include "base/array.h"
#include "base/mem.h"
#include "key_check.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    LINES_MAX = 1000, /* of one kind, unless all are wanted */
    WRONG_BLOCKS_MAX = 1 << 20,
    DAMAGED_SHARDS_MAX = 1 << 20, /* more count as damage, replaced or not */
};

struct damaged_shard {
    struct block_id block;
    uint8_t slot;
};

struct fsck {
    const struct fsck_options *options;
    struct report report;
    struct offline_node node;
    struct meta_offline *meta; /* of the key range that is being checked */
    uint32_t ranges_missing;   /* without a usable replica on these drives */
    uint32_t ranges_pending;   /* of those, the ones that an interrupted split has yet to create */
    bool is_splitting;         /* the last replica that was read */
    bool is_cut, is_outdated;  /* some replica that was used is, or may be */
    bool is_preserved;         /* only snapshots have the version that is being checked */
    uint64_t damage_count, replaced_count;
    uint64_t index_count; /* disagreements between an index and the segments */
    uint64_t block_count, whole_count, degraded_count, lost_count, orphan_count, torn_count;
    uint64_t unchecked_count, undetermined_count, unreadable_count;
    uint64_t shards_verified, shards_unchecked;
    uint64_t block_lines, damage_lines, lost_lines, undetermined_lines, unknown_lines;
    uint64_t object_count, objects_lost, objects_undetermined, objects_readable, objects_unknown;
    /* Blocks whose shards are good and whose bytes are not what the metadata says. */
    struct block_id *wrong;
    uint32_t wrong_count, wrong_capacity;
    /* Shards of damaged records. */
    struct damaged_shard *damaged;
    uint32_t damaged_count, damaged_capacity;
    struct key_check *keys;
};

/* True while a kind of line is still printed. */
static bool take_line(const struct fsck *fsck, uint64_t *lines)
{
    return (*lines)++ < LINES_MAX || fsck->options->all;
}

static void note_damaged(struct fsck *fsck, struct block_id block, uint8_t slot)
{
    if (!ARRAY_TRY_GROW(fsck->damaged, fsck->damaged_count, fsck->damaged_capacity,
                        DAMAGED_SHARDS_MAX))
        return;
    fsck->damaged[fsck->damaged_count++] = (struct damaged_shard){block, slot};
}

/* A record that was damaged and written anew stays until its space is collected. */
static void discount_replaced(struct fsck *fsck)
{
    for (uint32_t i = 0; i < fsck->damaged_count; i++) {
        struct survey_block block;
        bool replaced = survey_find(fsck->node.survey, fsck->damaged[i].block, &block) &&
                        (block.good >> fsck->damaged[i].slot & 1) != 0;
        fsck->damage_count -= replaced;
        fsck->replaced_count += replaced;
    }
}

static void on_damage(void *context, const struct survey_damage *damage)
{
    struct fsck *fsck = context;
    fsck->damage_count++;
    if (damage->block != NULL)
        note_damaged(fsck, *damage->block, damage->slot);
    if (!take_line(fsck, &fsck->damage_lines))
        return;
    struct report_line line = report_begin(&fsck->report, "damage");
    report_text(&line, "file", slice_of_text(damage->file));
    report_number(&line, "offset", damage->offset);
    if (damage->block != NULL) {
        report_block(&line, "block", *damage->block);
        report_number(&line, "slot", damage->slot);
    }
    report_text(&line, "what", slice_of_text(damage->what));
    report_end(&line);
}

static void on_progress(void *context, uint64_t done_bytes, uint64_t total_bytes)
{
    const struct fsck *fsck = context;
    const struct offline_options *options = &fsck->options->offline;
    if (options->progress != NULL)
        options->progress(options->context, done_bytes, total_bytes);
}

/* --- drives --- */

static void report_host(const struct fsck *fsck, struct report_line *line, uint64_t node_id)
{
    const char *name = offline_layout_host_name(fsck->node.layout, node_id);
    if (name != NULL)
        report_text(line, "host", slice_of_text(name));
}

static void tell_drives(const struct fsck *fsck)
{
    AUTO_FREE struct survey_drive *drives = mem_alloc_array(SURVEY_DRIVES_MAX, sizeof *drives);
    uint32_t count = survey_drives(fsck->node.survey, drives, SURVEY_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct report_line line = report_begin(&fsck->report, "drive");
        report_text(&line, "directory", slice_of_text(drives[i].directory));
        report_hex(&line, "id", slice_of(drives[i].id.bytes, sizeof drives[i].id.bytes));
        report_number(&line, "segments", drives[i].segments);
        report_number(&line, "records", drives[i].records);
        report_number(&line, "damaged", drives[i].bad_records);
        report_number(&line, "cut_off", drives[i].torn_records);
        report_number(&line, "bytes", drives[i].payload_bytes);
        report_host(fsck, &line, drives[i].node_id);
        report_end(&line);
    }
}

static void tell_absent(const struct fsck *fsck)
{
    struct survey_absent_drive *drives = mem_alloc_array(SURVEY_DRIVES_MAX, sizeof *drives);
    uint32_t count = survey_absent(fsck->node.survey, drives, SURVEY_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct report_line line = report_begin(&fsck->report, "not_given");
        report_text(&line, "directory", slice_of_text(drives[i].path));
        report_hex(&line, "id", slice_of(drives[i].id.bytes, sizeof drives[i].id.bytes));
        report_host(fsck, &line, drives[i].node_id);
        report_end(&line);
    }
    mem_free(drives);
    const char *name = NULL;
    for (uint32_t cursor = 0; offline_layout_next_remote_host(fsck->node.layout, &cursor, &name);) {
        struct report_line line = report_begin(&fsck->report, "not_checked");
        report_text(&line, "host", slice_of_text(name));
        report_text(&line, "what", SLICE_LITERAL("none of its drives was specified"));
        report_end(&line);
    }
}

/* --- indexes --- */

#define REBUILD_INDEX "; delete the drive's folder index, which the server then rebuilds"

static const char *index_text(enum survey_index_fault fault)
{
    switch (fault) {
    case SURVEY_INDEX_FALSE_MARK:
        return "the index marks an intact record as damaged; the server clears the mark by itself "
               "after its next start, at the latest in a scrub";
    case SURVEY_INDEX_NO_RECORD:
        return "the index names a record that is not there";
    case SURVEY_INDEX_NO_ROW:
        return "the index lacks an intact record" REBUILD_INDEX;
    case SURVEY_INDEX_BAD_SECTOR:
        return "the index has a damaged sector; nothing is lost, and the server repairs it";
    case SURVEY_INDEX_UNREADABLE:
        break;
    }
    return "the index cannot be read" REBUILD_INDEX;
}

static void on_index_finding(void *context, const struct survey_index_finding *finding)
{
    struct fsck *fsck = context;
    if (!take_line(fsck, &fsck->index_count))
        return;
    struct report_line line = report_begin(&fsck->report, "index");
    report_text(&line, "directory", slice_of_text(finding->directory));
    if (finding->file != NULL) {
        report_text(&line, "file", slice_of_text(finding->file));
        report_number(&line, "offset", finding->offset);
        report_block(&line, "block", finding->block);
        report_number(&line, "slot", finding->slot);
    }
    report_text(&line, "what", slice_of_text(index_text(finding->fault)));
    report_end(&line);
}

static enum err check_indexes(struct fsck *fsck, const struct survey_block *block, bool is_live)
{
    const struct volume *volume =
        is_live ? offline_layout_volume(fsck->node.layout, block->id) : NULL;
    return survey_check_indexes(fsck->node.io, fsck->node.survey, block, volume, on_index_finding,
                                fsck);
}

/* --- blocks --- */

static bool has_fault(const struct block_verdict *verdict)
{
    return verdict->state != BLOCK_HEALTHY && verdict->state != BLOCK_UNCHECKED;
}

static struct report_line begin_block(const struct fsck *fsck, const struct survey_block *block,
                                      const struct block_verdict *verdict)
{
    struct report_line line = report_begin(&fsck->report, "block");
    report_block(&line, "block", block->id);
    bool doubt = verdict->state == BLOCK_LOST && block->torn && !block->referred;
    const char *state = verdict->state == BLOCK_LOST           ? "lost"
                        : verdict->state == BLOCK_UNDETERMINED ? "undetermined"
                                                               : "degraded";
    report_text(&line, "state", slice_of_text(doubt ? "lost or never finished" : state));
    report_number(&line, "data_shards", verdict->data_shards);
    report_number(&line, "parity_shards", verdict->parity_shards);
    report_slots(&line, "missing", verdict->missing);
    report_slots(&line, "bad", block->bad);
    report_slots(&line, "unchecked", verdict->unchecked);
    if (verdict->readable)
        report_number(&line, "spare", verdict->spare);
    char *file = NULL;
    uint64_t offset = 0;
    if (survey_bad_place(fsck->node.survey, block, &file, &offset)) {
        report_text(&line, "file", slice_of_text(file));
        report_number(&line, "offset", offset);
        mem_free(file);
    }
    return line;
}

static void count_block(struct fsck *fsck, const struct block_verdict *verdict)
{
    fsck->block_count++;
    fsck->whole_count += verdict->state == BLOCK_HEALTHY;
    fsck->unchecked_count += verdict->state == BLOCK_UNCHECKED;
    fsck->degraded_count += verdict->state == BLOCK_DEGRADED;
    fsck->undetermined_count += verdict->state == BLOCK_UNDETERMINED;
    fsck->lost_count += verdict->state == BLOCK_LOST;
    fsck->unreadable_count += !verdict->readable;
    fsck->shards_verified += (uint64_t)__builtin_popcount(verdict->verified);
    fsck->shards_unchecked += (uint64_t)__builtin_popcount(verdict->unchecked);
}

static int compare_ids(const void *a, const void *b)
{
    const struct block_id *left = a;
    const struct block_id *right = b;
    if (left->volume != right->volume)
        return left->volume < right->volume ? -1 : 1;
    return left->sequence < right->sequence ? -1 : left->sequence > right->sequence;
}

/* Keeps them sorted. Most arrive in order. */
static void add_wrong(struct fsck *fsck, struct block_id id)
{
    if (!ARRAY_TRY_GROW(fsck->wrong, fsck->wrong_count, fsck->wrong_capacity, WRONG_BLOCKS_MAX))
        return;
    uint32_t at = fsck->wrong_count++;
    for (; at > 0 && compare_ids(&fsck->wrong[at - 1], &id) > 0; at--)
        fsck->wrong[at] = fsck->wrong[at - 1];
    fsck->wrong[at] = id;
}

static bool is_wrong(const struct fsck *fsck, const struct block_id *id)
{
    return fsck->wrong_count > 0 &&
           bsearch(id, fsck->wrong, fsck->wrong_count, sizeof *id, compare_ids) != NULL;
}

/* The shards agree with themselves; do they give the bytes that were acknowledged? With one data
 * shard its own hash says so. */
static enum err check_bytes(struct fsck *fsck, const struct survey_block *block,
                            const struct block_ref *ref, struct block_verdict *verdict)
{
    if (fsck->options->no_decode || !verdict->readable || block->data_shards == 1)
        return OK;
    AUTO(buf) buf = NULL;
    enum err err = survey_read(fsck->node.io, fsck->node.survey, block, ref, &buf);
    if (err == ERR_CANCELED)
        return err;
    if (err != OK) {
        *verdict = offline_layout_assess(fsck->node.layout, block, ref, true);
        add_wrong(fsck, ref->id);
    }
    return OK;
}

static enum err check_block(struct fsck *fsck, const struct meta_offline_block *live)
{
    const struct block_ref *ref = &live->ref;
    struct survey_block block;
    if (live->pending)
        return OK; /* nobody was told of the object that it would have been part of */
    bool is_found = survey_find(fsck->node.survey, ref->id, &block);
    if (is_found && block.referred)
        return OK; /* another key range shares it */
    if (is_found)
        survey_refer(fsck->node.survey, &block);
    struct block_verdict verdict = offline_layout_assess(fsck->node.layout, &block, ref, false);
    TRY(check_bytes(fsck, &block, ref, &verdict));
    TRY(check_indexes(fsck, &block, true));
    count_block(fsck, &verdict);
    if (!has_fault(&verdict) || !take_line(fsck, &fsck->block_lines))
        return OK;
    struct report_line line = begin_block(fsck, &block, &verdict);
    report_end(&line);
    return OK;
}

static enum err check_blocks(struct fsck *fsck)
{
    AUTO_FREE struct meta_offline_blocks *page = mem_new(struct meta_offline_blocks);
    struct block_id after = {0};
    do {
        TRY(meta_offline_block_list(fsck->node.io, fsck->meta, after, page));
        for (uint32_t i = 0; i < page->count; i++)
            TRY(check_block(fsck, &page->blocks[i]));
        if (page->count > 0)
            after = page->blocks[page->count - 1].logical;
    } while (page->truncated);
    return OK;
}

static void count_orphans(struct fsck *fsck)
{
    struct survey_block block;
    for (uint64_t cursor = 0; survey_next(fsck->node.survey, &cursor, &block);) {
        fsck->torn_count += !block.referred && block.torn;
        fsck->orphan_count += !block.referred && !block.torn;
    }
}

/* --- objects --- */

/* The worst of what was found about the blocks of one object. */
struct object_verdict {
    bool lost, undetermined, unreadable;
};

static struct report_line begin_object(const struct fsck *fsck, const char *kind,
                                       const struct bucket *bucket, struct slice key)
{
    struct report_line line = report_begin(&fsck->report, kind);
    AUTO_VALUE(bytes) name = {.max = META_BUCKET_NAME_BYTES_MAX + 1 + META_KEY_BYTES_MAX};
    bytes_append_format(&name, "%s/", bucket->name);
    bytes_append(&name, key);
    report_text(&line, "object", bytes_slice(&name));
    if (fsck->is_preserved)
        report_text(&line, "snapshots_only", SLICE_LITERAL("yes"));
    return line;
}

static void tell_unknown(struct fsck *fsck, const struct bucket *bucket, struct slice key,
                         const char *why)
{
    if (!take_line(fsck, &fsck->unknown_lines))
        return;
    struct report_line line = begin_object(fsck, "unknown", bucket, key);
    report_text(&line, "what", slice_of_text(why));
    report_end(&line);
}

static void tell_object(struct fsck *fsck, const struct bucket *bucket, struct slice key,
                        const struct extent *extent, bool lost, const char *why)
{
    if (!take_line(fsck, lost ? &fsck->lost_lines : &fsck->undetermined_lines))
        return;
    struct report_line line = begin_object(fsck, lost ? "lost" : "undetermined", bucket, key);
    if (extent != NULL) {
        report_number(&line, "offset", extent->offset);
        report_number(&line, "bytes", extent->bytes);
        report_block(&line, "block", extent->ref.id);
    }
    report_text(&line, "what", slice_of_text(why));
    report_end(&line);
}

static void check_extent(struct fsck *fsck, const struct bucket *bucket, struct slice key,
                         const struct extent *extent, struct object_verdict *object)
{
    struct survey_block block;
    (void)survey_find(fsck->node.survey, extent->ref.id,
                      &block); /* also assessed without records */
    struct block_verdict verdict = offline_layout_assess(fsck->node.layout, &block, &extent->ref,
                                                         is_wrong(fsck, &extent->ref.id));
    enum block_state mapped = offline_layout_assess_map(fsck->node.layout, &block, &verdict);
    bool is_unmapped = verdict.state < BLOCK_UNDETERMINED && mapped != BLOCK_HEALTHY;
    if (is_unmapped)
        verdict = (struct block_verdict){.state = mapped};
    object->unreadable |= !verdict.readable;
    object->lost |= verdict.state == BLOCK_LOST;
    object->undetermined |= verdict.state == BLOCK_UNDETERMINED;
    if (is_unmapped)
        tell_object(
            fsck, bucket, key, extent, mapped == BLOCK_LOST,
            "no placement group leads to the shards of one of its blocks; try shale extract");
    else if (verdict.state == BLOCK_LOST)
        tell_object(fsck, bucket, key, extent, true, "one of its blocks is lost");
    else if (verdict.state == BLOCK_UNDETERMINED)
        tell_object(fsck, bucket, key, extent, false,
                    "a shard is damaged or missing; it may be recoverable from drives that were "
                    "not specified");
}

static enum err check_extents(struct fsck *fsck, const struct bucket *bucket,
                              const struct object *object, struct object_verdict *verdict)
{
    uint64_t offset = 0;
    while (offset < object->bytes) {
        AUTO(extent_page) page = NULL;
        TRY(meta_offline_extents(fsck->node.io, fsck->meta, object, offset, &page));
        if (page->count == 0)
            return FAIL(ERR_CORRUPT, "object ends at offset=%" PRIu64, offset);
        for (uint32_t i = 0; i < page->count; i++) {
            const struct extent *extent = &page->extents[i];
            offset = extent->offset + extent->bytes;
            if (meta_offline_has_foreign_blocks(fsck->meta))
                TRY(check_block(fsck, &(struct meta_offline_block){.ref = extent->ref}));
            check_extent(fsck, bucket, object->key, extent, verdict);
        }
    }
    return OK;
}

static enum err check_version(struct fsck *fsck, const struct bucket *bucket,
                              const struct list_entry *entry)
{
    struct slice key = entry->key;
    struct version_ref ref = version_ref_of_stored(entry->stamp);
    fsck->is_preserved = ref.choice == VERSION_PRESERVED;
    AUTO(object) object = NULL;
    struct object_verdict verdict = {.lost = false};
    enum err err =
        meta_offline_object_find(fsck->node.io, fsck->meta, bucket->id, key, &ref, &object);
    if (err == OK && object->layout != LAYOUT_INLINE)
        err = check_extents(fsck, bucket, object, &verdict);
    const char *why = "its metadata is damaged";
    if (err == OK && object->encryption.bytes > 0)
        err = key_check_envelope(fsck->keys, object->encryption, &why);
    if (err == ERR_CANCELED)
        return err;
    if (err == ERR_CLOSED) {
        tell_unknown(fsck, bucket, key, why);
        fsck->objects_unknown += !verdict.lost;
        verdict.unreadable = true;
    } else if (err != OK) {
        bool lost = !offline_layout_scope(fsck->node.layout).partial; /* no other replica is left */
        tell_object(fsck, bucket, key, NULL, lost, why);
        verdict = (struct object_verdict){
            .lost = verdict.lost || lost, .undetermined = true, .unreadable = true};
    }
    fsck->object_count++;
    fsck->objects_lost += verdict.lost;
    fsck->objects_undetermined += verdict.undetermined && !verdict.lost;
    fsck->objects_readable += !verdict.unreadable;
    return OK;
}

static enum err check_bucket(struct fsck *fsck, const struct bucket *bucket)
{
    AUTO_VALUE(bytes) after = {.max = META_KEY_BYTES_MAX};
    uint64_t after_stamp = 0;
    for (bool more = true; more;) {
        AUTO(list_page) page = NULL;
        TRY(meta_offline_stored_list(fsck->node.io, fsck->meta, bucket->id, bytes_slice(&after),
                                     after_stamp, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            if (!page->entries[i].is_marker)
                TRY(check_version(fsck, bucket, &page->entries[i]));
        }
        more = page->truncated;
        if (page->count > 0) {
            bytes_clear(&after);
            bytes_append(&after, page->entries[page->count - 1].key);
            after_stamp = page->entries[page->count - 1].stamp;
        }
    }
    return OK;
}

static enum err check_objects(struct fsck *fsck)
{
    AUTO_VALUE(bytes) after = {.max = META_BUCKET_NAME_BYTES_MAX};
    for (bool more = true; more;) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_offline_bucket_list(fsck->node.io, fsck->node.root.meta, bytes_slice(&after),
                                     &page));
        for (uint32_t i = 0; i < page->count; i++) {
            if (offline_range_meets(meta_offline_range(fsck->meta), page->buckets[i].id))
                TRY(check_bucket(fsck, &page->buckets[i]));
        }
        more = page->truncated;
        if (page->count > 0) {
            bytes_clear(&after);
            bytes_append_text(&after, page->buckets[page->count - 1].name);
        }
    }
    return OK;
}

/* --- key ranges --- */

static void tell_replica(const struct fsck *fsck, struct report_line *line,
                         const struct offline_group *group)
{
    report_text(line, "used", slice_of_text(group->directory));
    report_number(line, "index", meta_offline_index(group->meta));
    if (group->is_cut)
        report_text(
            line, "what",
            SLICE_LITERAL("the log is damaged: changes acknowledged after this index are unknown"));
    else if (offline_layout_scope(fsck->node.layout).cluster && !group->is_current)
        report_text(line, "what",
                    SLICE_LITERAL("it may be out of date: these drives hold too few voting "
                                  "replicas to verify it"));
}

static void tell_range(const struct fsck *fsck, const struct offline_ranges *ranges)
{
    const struct offline_group *group = ranges->group;
    struct report_line line = report_begin(&fsck->report, "range");
    report_number(&line, "group", ranges->range.group);
    report_number(&line, "start_bucket_id", ranges->range.start.bucket_id);
    report_text(&line, "start_key", key_bound_position(&ranges->range.start).key);
    if (group->meta == NULL)
        report_text(&line, "what",
                    SLICE_LITERAL("no readable replica on these drives: its objects are not "
                                  "checked, and its blocks by their records only"));
    else
        tell_replica(fsck, &line, group);
    report_end(&line);
}

/* Until a split has been cleaned up, only the objects show which blocks are the range's own. */
static enum err check_range(struct fsck *fsck, const struct offline_group *group)
{
    fsck->ranges_missing += group->meta == NULL;
    fsck->ranges_pending += group->meta == NULL && fsck->is_splitting;
    if (group->meta == NULL)
        return OK;
    fsck->meta = group->meta;
    fsck->is_splitting = meta_offline_is_splitting(group->meta);
    fsck->is_cut |= group->is_cut;
    fsck->is_outdated |= !group->is_current;
    enum err err = meta_offline_has_foreign_blocks(group->meta) ? OK : check_blocks(fsck);
    if (err == OK)
        err = check_objects(fsck);
    fsck->is_cut |= err == ERR_CORRUPT;
    return err == ERR_CORRUPT ? OK : err;
}

static enum err check_ranges(struct fsck *fsck)
{
    AUTO_VALUE(offline_ranges) ranges = {.node = &fsck->node, .report = &fsck->report};
    TRY(offline_ranges_seek(&ranges, KEY_POSITION_FIRST));
    for (;;) {
        if (ranges.range.group != META_ROOT_GROUP)
            tell_range(fsck, &ranges);
        TRY(check_range(fsck, ranges.group));
        if (ranges.range.next_group == 0)
            return OK;
        TRY(offline_ranges_next(&ranges));
    }
}

/* --- by the records alone --- */

static void tell_block_and_hint(struct fsck *fsck, const struct survey_block *block,
                                const struct block_verdict *verdict)
{
    AUTO(buf) buf = NULL;
    struct block_hint hint;
    struct report_line line = begin_block(fsck, block, verdict);
    if (survey_hint(fsck->node.io, fsck->node.survey, block, &buf, &hint) == OK) {
        AUTO_VALUE(bytes) name = {.max = META_BUCKET_NAME_BYTES_MAX + 1 + META_KEY_BYTES_MAX};
        bytes_append(&name, hint.bucket_name);
        bytes_append_byte(&name, '/');
        bytes_append(&name, hint.key);
        report_text(&line, "object", bytes_slice(&name));
        report_number(&line, "ordinal", hint.ordinal);
        if (hint.upload_id != 0)
            report_number(&line, "upload_id", hint.upload_id);
        if (hint.upload_id != 0)
            report_number(&line, "part", hint.part_number);
    }
    report_end(&line);
}

/* A first block names no write, unless it was re-encoded. */
static struct block_id write_of(const struct survey_block *block, const struct block_hint *hint)
{
    return hint->write_id.volume != 0 ? hint->write_id : block->id;
}

/* An unfinished re-encoding, or an unfinished collection after one, leaves some shards of a block
 * that is in a better state in another volume. */
static bool has_better_copy(const struct fsck *fsck, const struct survey_block *block,
                            enum block_state state)
{
    const struct offline_node *node = &fsck->node;
    struct survey_block other;
    for (uint64_t cursor = 0;
         survey_next_of_sequence(node->survey, block->id.sequence, &cursor, &other);) {
        if (other.torn || offline_layout_assess(node->layout, &other, NULL, false).state >= state)
            continue;
        AUTO(buf) buf = NULL;
        AUTO(buf) other_buf = NULL;
        struct block_hint hint;
        struct block_hint other_hint;
        if (survey_hint(node->io, node->survey, block, &buf, &hint) == OK &&
            survey_hint(node->io, node->survey, &other, &other_buf, &other_hint) == OK &&
            hint.ordinal == other_hint.ordinal &&
            block_id_equal(write_of(block, &hint), write_of(&other, &other_hint)) &&
            (block->bytes == 0 || block->bytes == other.bytes))
            return true;
    }
    return false;
}

static enum err check_records(struct fsck *fsck)
{
    struct survey_block block;
    for (uint64_t cursor = 0; survey_next(fsck->node.survey, &cursor, &block);) {
        if (block.referred)
            continue;
        TRY(check_indexes(fsck, &block, false));
        struct block_verdict verdict =
            offline_layout_assess(fsck->node.layout, &block, NULL, false);
        if (has_fault(&verdict) && has_better_copy(fsck, &block, verdict.state)) {
            fsck->orphan_count++;
            continue;
        }
        fsck->torn_count += block.torn;
        if (!block.torn)
            count_block(fsck, &verdict);
        if (has_fault(&verdict) && take_line(fsck, &fsck->block_lines))
            tell_block_and_hint(fsck, &block, &verdict);
    }
    return OK;
}

/* --- the end --- */

static enum offline_status status_of(const struct fsck *fsck)
{
    const struct offline_node *node = &fsck->node;
    struct layout_scope scope = offline_layout_scope(node->layout);
    bool needs_meta = !fsck->options->offline.no_metadata && !(node->is_spared && scope.partial);
    bool meta_failed = fsck->is_cut || (node->root.meta == NULL && needs_meta) ||
                       (fsck->ranges_missing > fsck->ranges_pending && !scope.remote_hosts);
    if (fsck->lost_count > 0 || fsck->objects_lost > 0 || (meta_failed && !scope.partial))
        return OFFLINE_LOST;
    bool voters_missing = scope.cluster && !scope.remote_hosts && fsck->is_outdated;
    bool sound = fsck->damage_count == 0 && fsck->index_count == 0 && fsck->degraded_count == 0 &&
                 fsck->undetermined_count == 0 && fsck->objects_undetermined == 0 &&
                 node->replicas_damaged == 0 && !meta_failed && !voters_missing &&
                 (fsck->ranges_pending == 0 || scope.remote_hosts);
    return sound ? OFFLINE_WHOLE : OFFLINE_DAMAGED;
}

/* Claims no more than the given drives show. */
static const char *result_text(const struct fsck *fsck, enum offline_status status)
{
    const struct offline_node *node = &fsck->node;
    struct layout_scope scope = offline_layout_scope(node->layout);
    bool knows_all_blocks = node->root.meta != NULL
                                ? !fsck->is_outdated && !fsck->is_cut && fsck->ranges_missing == 0
                                : !scope.partial;
    switch (status) {
    case OFFLINE_WHOLE:
        if (fsck->objects_unknown > 0)
            return "no damage on these drives, but unknown whether all objects can be decrypted";
        return scope.remote_hosts ? "no damage on these drives; other hosts were not checked"
                                  : "no damage found";
    case OFFLINE_DAMAGED:
        if (fsck->ranges_pending > 0)
            return "the split of a key range was interrupted; start the server once and check "
                   "again";
        if (fsck->objects_unknown > 0)
            return "damaged, and unknown whether all objects can be decrypted";
        return !scope.cluster || (knows_all_blocks && fsck->unreadable_count == 0 &&
                                  fsck->objects_undetermined == 0)
                   ? "damaged, but all data can be reconstructed"
                   : "damaged; these drives are not enough to tell whether all data can be "
                     "reconstructed";
    case OFFLINE_LOST:
        return "data is lost";
    case OFFLINE_REFUSED:
        break;
    }
    return "check incomplete";
}

static void tell_metadata(const struct fsck *fsck)
{
    const struct offline_node *node = &fsck->node;
    struct report_line line = report_begin(&fsck->report, "metadata");
    report_number(&line, "replicas", node->replica_count);
    report_number(&line, "damaged", node->replicas_damaged);
    if (node->is_spared) {
        report_text(
            &line, "what",
            SLICE_LITERAL("these hosts keep no replica: blocks are checked by their records "
                          "only; add the drives of a voter's host to find missing shards"));
    } else if (node->root.meta == NULL) {
        report_text(&line, "what",
                    SLICE_LITERAL("no readable replica: blocks are checked by their records only; "
                                  "objects of up to 16 KiB and deletions are unknown"));
    } else {
        tell_replica(fsck, &line, &node->root);
    }
    report_end(&line);
}

static void tell_more(const struct fsck *fsck, const char *kind, uint64_t lines)
{
    if (lines <= LINES_MAX || fsck->options->all)
        return;
    struct report_line line = report_begin(&fsck->report, "more");
    report_text(&line, "of", slice_of_text(kind));
    report_number(&line, "count", lines - LINES_MAX);
    report_text(&line, "what", SLICE_LITERAL("omitted; use --all to show them"));
    report_end(&line);
}

static void tell_summary(const struct fsck *fsck, enum offline_status status)
{
    tell_more(fsck, "damage", fsck->damage_lines);
    tell_more(fsck, "index", fsck->index_count);
    tell_more(fsck, "block", fsck->block_lines);
    tell_more(fsck, "lost", fsck->lost_lines);
    tell_more(fsck, "undetermined", fsck->undetermined_lines);
    tell_more(fsck, "unknown", fsck->unknown_lines);
    struct report_line line = report_begin(&fsck->report, "summary");
    report_number(&line, "objects", fsck->object_count);
    report_number(&line, "objects_lost", fsck->objects_lost);
    report_number(&line, "blocks", fsck->block_count);
    report_number(&line, "whole", fsck->whole_count);
    report_number(&line, "degraded", fsck->degraded_count);
    report_number(&line, "lost", fsck->lost_count);
    report_number(&line, "orphans", fsck->orphan_count);
    report_number(&line, "cut_off", fsck->torn_count);
    report_number(&line, "damage", fsck->damage_count + fsck->node.replicas_damaged);
    report_number(&line, "replaced", fsck->replaced_count);
    if (offline_layout_scope(fsck->node.layout).cluster) {
        report_number(&line, "unchecked", fsck->unchecked_count);
        report_number(&line, "undetermined", fsck->undetermined_count);
        report_number(&line, "objects_readable", fsck->objects_readable);
        report_number(&line, "objects_undetermined", fsck->objects_undetermined);
        report_number(&line, "shards_verified", fsck->shards_verified);
        report_number(&line, "shards_unchecked", fsck->shards_unchecked);
    }
    if (fsck->index_count > 0)
        report_number(&line, "index_faults", fsck->index_count);
    if (fsck->objects_unknown > 0)
        report_number(&line, "objects_unknown", fsck->objects_unknown);
    if (fsck->ranges_missing > 0)
        report_number(&line, "ranges_unchecked", fsck->ranges_missing);
    report_text(&line, "result", slice_of_text(result_text(fsck, status)));
    report_number(&line, "exit", (uint64_t)status);
    report_end(&line);
}

static enum err check_all(struct fsck *fsck)
{
    if (fsck->node.root.meta == NULL)
        return check_records(fsck);
    TRY(check_ranges(fsck));
    offline_layout_set_current(fsck->node.layout, false); /* the rest may have been deleted */
    if (fsck->ranges_missing > 0)
        return check_records(fsck);
    count_orphans(fsck);
    return OK;
}

static enum offline_status run(struct fsck *fsck)
{
    if (!key_check_open(&fsck->node, &fsck->options->kms, &fsck->keys) ||
        !offline_node_scan(&fsck->node))
        return OFFLINE_REFUSED;
    if (!offline_node_read_metadata(&fsck->node, &fsck->report) ||
        !offline_node_locate(&fsck->node))
        return OFFLINE_REFUSED;
    tell_drives(fsck);
    tell_absent(fsck);
    tell_metadata(fsck);
    enum err err = check_all(fsck);
    if (err != OK && err != ERR_CORRUPT) {
        offline_complain(&fsck->options->offline, "cannot complete the check: %s\n", err_text(err));
        return OFFLINE_REFUSED;
    }
    fsck->is_cut |= err == ERR_CORRUPT;
    discount_replaced(fsck);
    enum offline_status status = status_of(fsck);
    tell_summary(fsck, status);
    return status;
}

enum offline_status fsck_run(struct io *io, const struct fsck_options *options)
{
    struct fsck *fsck = mem_new(struct fsck);
    fsck->options = options;
    fsck->report = (struct report){.json = options->json,
                                   .print = options->offline.print,
                                   .context = options->offline.context};
    struct survey_options survey = {
        .on_damage = on_damage, .on_progress = on_progress, .context = fsck};
    enum offline_status status = OFFLINE_REFUSED;
    if (offline_node_open(io, &options->offline, &survey, &fsck->node)) {
        status = run(fsck);
        offline_node_close(&fsck->node);
    }
    key_check_free(fsck->keys);
    mem_free(fsck->wrong);
    mem_free(fsck->damaged);
    mem_free(fsck);
    return status;
}
