/* See node/version_audit.h. */
#include "node/version_audit.h"

#include "base/mem.h"
#include "kms/kms.h"
#include "meta/best_effort_list.h"
#include "meta/retained.h"
#include "node/health.h"
#include "runtime/sync.h"
#include "storaged/stray_records.h"

enum { BATCH_VERSIONS = 128, FINDERS_MAX = 16, EXTENTS_MAX = 64, TRIES_MAX = 4 };

void version_position_walk(struct codec *codec, struct version_position *position)
{
    codec_text(codec, position->bucket, sizeof position->bucket);
    CODEC_NUMBER(codec, position->key_bytes, META_KEY_BYTES_MAX);
    codec_raw(codec, position->key, position->key_bytes);
    codec_u64(codec, &position->stamp);
}

const char *version_fault_text(enum version_fault fault)
{
    static const char *const texts[] = {[VERSION_KEY_UNREACHABLE] = "key_service_unreachable",
                                        [VERSION_OFFLINE] = "drives_offline",
                                        [VERSION_NO_MASTER_KEY] = "master_key_missing",
                                        [VERSION_NO_KEY] = "key_missing",
                                        [VERSION_UNMAPPED] = "placement_group_missing",
                                        [VERSION_NO_SHARDS] = "shards_missing"};
    return texts[fault];
}

/* --- one page of a listing --- */

struct member {
    struct object *object; /* NULL: a delete marker, or deleted meanwhile */
    struct version_verdict verdict;
    bool is_settled;
};

struct batch {
    const struct version_audit *walk;
    uint64_t bucket_id;
    const struct list_page *page;
    struct member members[BATCH_VERSIONS];
    /* Of the fibers that look the versions up: */
    uint32_t next;
    uint64_t deadline_ns;
    enum err err;
    /* Blocks that have yet to be audited: */
    uint32_t block_count;
    struct block_ref refs[AUDIT_BLOCKS_MAX];
    struct member *owners[AUDIT_BLOCKS_MAX];
    struct block_audit blocks[AUDIT_BLOCKS_MAX];
};

static void batch_free(struct batch *batch)
{
    for (uint32_t i = 0; batch != NULL && i < BATCH_VERSIONS; i++)
        object_free(batch->members[i].object);
    mem_free(batch);
}
DEFINE_AUTO(batch, batch_free)

static bool is_stored_alike(const struct object *a, const struct object *b)
{
    return a->layout == b->layout && a->manifest == b->manifest &&
           (a->block_count == 0 || block_id_equal(a->blocks[0].id, b->blocks[0].id));
}

/* A deletion, repacking or transition takes shards away, so a bad verdict counts only if the
 * version has the same blocks afterwards. */
static enum err find_member(struct io *io, struct batch *batch, uint32_t index)
{
    const struct list_entry *entry = &batch->page->entries[index];
    struct member *member = &batch->members[index];
    if (member->is_settled)
        return OK;
    struct version_ref ref = version_ref_of_stored(entry->stamp);
    AUTO(object) before = TAKE(member->object);
    enum err err = entry->is_marker ? ERR_NOT_FOUND
                                    : meta_version_find(io, node_meta_client(batch->walk->node),
                                                        batch->bucket_id, entry->key, &ref, false,
                                                        &member->object);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    member->is_settled = err != OK || (before != NULL && is_stored_alike(before, member->object));
    return OK;
}

static void finder(struct io *io, void *argument)
{
    struct batch *batch = argument;
    (void)io_set_deadline(io, batch->deadline_ns);
    while (batch->err == OK && batch->next < batch->page->count) {
        enum err err = find_member(io, batch, batch->next++);
        if (err != OK)
            batch->err = err;
    }
}

/* Concurrent lookups share their rounds of the read protocol. */
static enum err find_members(struct io *io, struct batch *batch)
{
    struct fiber_group finders;
    fiber_group_init(&finders);
    batch->next = 0;
    batch->deadline_ns = io_deadline(io);
    for (unsigned i = 1; i < FINDERS_MAX && batch->next + 1 < batch->page->count; i++)
        (void)fiber_group_spawn(io, &finders, finder, batch); /* or the others do more */
    finder(io, batch);
    fiber_group_wait(io, &finders);
    return batch->err;
}

static void add_fault(struct version_verdict *verdict, enum version_fault fault)
{
    verdict->assessment = assessment_lost(verdict->assessment.target);
    if (fault > verdict->fault)
        verdict->fault = fault;
}

static enum err flush_blocks(struct io *io, struct batch *batch)
{
    const struct version_audit *walk = batch->walk;
    TRY(audit_blocks(io, walk->audit, batch->refs, batch->block_count, batch->blocks));
    for (uint32_t i = 0; i < batch->block_count; i++) {
        const struct block_audit *block = &batch->blocks[i];
        struct version_verdict *verdict = &batch->owners[i]->verdict;
        assessment_merge(&verdict->assessment, &block->assessment);
        if (assessment_state(&block->assessment) != REDUNDANCY_UNAVAILABLE)
            continue;
        int needed = block->profile.data_shards;
        add_fault(verdict, needed == 0 ? VERSION_UNMAPPED
                           : block->may_return != 0 &&
                                   __builtin_popcount(block->present | block->may_return) >= needed
                               ? VERSION_OFFLINE
                               : VERSION_NO_SHARDS);
        if (walk->strays != NULL && !verdict->has_stray_copy)
            TRY(stray_records_find(io, walk->strays, batch->owners[i]->object, &batch->refs[i],
                                   block, &verdict->has_stray_copy));
    }
    batch->block_count = 0;
    return OK;
}

static enum err add_blocks(struct io *io, struct batch *batch, struct member *member)
{
    for (uint64_t offset = 0; offset < member->object->bytes;) {
        AUTO(extent_page) page = NULL;
        enum err err = meta_object_extents(io, node_meta_client(batch->walk->node), member->object,
                                           offset, EXTENTS_MAX, &page);
        if (err == ERR_STALE || err == ERR_NOT_FOUND || (err == OK && page->count == 0)) {
            add_fault(&member->verdict, VERSION_NO_SHARDS); /* see find_member */
            return OK;
        }
        TRY(err);
        for (uint32_t i = 0; i < page->count; i++) {
            if (batch->block_count == AUDIT_BLOCKS_MAX)
                TRY(flush_blocks(io, batch));
            batch->owners[batch->block_count] = member;
            batch->refs[batch->block_count++] = page->extents[i].ref;
            offset = page->extents[i].offset + page->extents[i].bytes;
        }
    }
    return OK;
}

/* The envelope is opened, because a recovered root can issue the number of a key version again. */
static enum err check_key(struct io *io, struct node *node, struct member *member)
{
    AUTO_VALUE(kms_secret) data_key = {0};
    struct kms_envelope envelope;
    enum err err = kms_envelope_decode(member->object->encryption, &envelope);
    if (err == OK && envelope.mode != KMS_MODE_CUSTOMER)
        err = kms_open(io, node_kms(node), &envelope, &data_key, &(struct kms_failure){0});
    if (err == ERR_NOT_FOUND || err == ERR_CORRUPT || err == ERR_UNSUPPORTED)
        add_fault(&member->verdict, VERSION_NO_KEY);
    else if (err == ERR_MISMATCH)
        add_fault(&member->verdict, VERSION_NO_MASTER_KEY);
    else if (err == ERR_CLOSED)
        add_fault(&member->verdict, VERSION_KEY_UNREACHABLE);
    else if (err != ERR_LOCKED) /* a disabled key denies access on purpose */
        return err;
    return OK;
}

static enum err examine_members(struct io *io, struct batch *batch)
{
    const struct version_audit *walk = batch->walk;
    struct assessment metadata = node_metadata_health(io, walk->node);
    for (uint32_t i = 0; i < batch->page->count; i++) {
        struct member *member = &batch->members[i];
        if (member->is_settled)
            continue;
        bool has_blocks = member->object->layout != LAYOUT_INLINE && member->object->bytes > 0;
        member->verdict = (struct version_verdict){
            .assessment = has_blocks ? assessment_empty(audit_target(walk->audit)) : metadata};
        if (assessment_state(&member->verdict.assessment) == REDUNDANCY_UNAVAILABLE)
            member->verdict.assessment = (struct assessment){0}; /* that is another key range */
        if (has_blocks)
            TRY(add_blocks(io, batch, member));
        if (member->object->encryption.bytes > 0)
            TRY(check_key(io, walk->node, member));
    }
    return flush_blocks(io, batch);
}

static enum err settle_members(struct io *io, struct batch *batch)
{
    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        TRY(find_members(io, batch));
        TRY(examine_members(io, batch));
        bool are_settled = true;
        for (uint32_t i = 0; i < batch->page->count; i++) {
            struct member *member = &batch->members[i];
            member->is_settled |= (member->verdict.assessment.shortfalls & SHORTFALL_MISSING) == 0;
            are_settled &= member->is_settled;
        }
        if (are_settled)
            return OK;
    }
    return FAIL(ERR_BUSY, "a version keeps changing its blocks");
}

/* --- the walk --- */

static void move_to(struct version_position *at, struct slice key, uint64_t stamp)
{
    memcpy(at->key, key.data, key.bytes);
    at->key_bytes = (uint32_t)key.bytes;
    at->stamp = stamp;
}

static enum err visit_page(struct io *io, struct version_audit *walk, uint64_t bucket_id,
                           const struct list_page *page)
{
    assert(page->count <= BATCH_VERSIONS);
    AUTO(batch) batch = mem_new(struct batch);
    batch->walk = walk;
    batch->bucket_id = bucket_id;
    batch->page = page;
    TRY(settle_members(io, batch));
    for (uint32_t i = 0; i < page->count && !walk->truncated; i++) {
        move_to(&walk->at, page->entries[i].key, page->entries[i].stamp);
        if (batch->members[i].object != NULL)
            walk->truncated = !walk->visit(walk, &page->entries[i], &batch->members[i].verdict);
    }
    return OK;
}

static bool is_late(struct io *io, const struct version_audit *walk)
{
    return walk->duration_ms != 0 &&
           io_now_ns(io) - walk->begun_ns >= walk->duration_ms * IO_NS_PER_MS;
}

/* From walk->at to the end of its bucket, or of the call. */
static enum err walk_bucket(struct io *io, struct version_audit *walk, const struct bucket *bucket)
{
    struct version_position *at = &walk->at;
    uint64_t bucket_id = bucket->id;
    walk->is_hidden = bucket_is_hidden(bucket);
    for (; !walk->truncated; walk->truncated |= is_late(io, walk)) {
        struct list_query query = {.bucket_id = bucket_id,
                                   .prefix = walk->prefix,
                                   .after = slice_of(at->key, at->key_bytes),
                                   .after_stamp = at->stamp,
                                   .with_preserved = true,
                                   .max = walk->batch_max != 0 ? walk->batch_max : BATCH_VERSIONS};
        AUTO(list_page) page = NULL;
        struct key_bound next;
        TRY(meta_version_list_range(io, node_meta_client(walk->node), &query, &walk->has_skipped,
                                    &page, &next));
        if (page->count > 0)
            TRY(visit_page(io, walk, bucket_id, page));
        if (page->truncated || walk->truncated)
            continue;
        if (next.key_bytes == 0)
            break;
        move_to(at, key_bound_position(&next).key, UINT64_MAX);
    }
    return OK;
}

/* The bucket of the position first, if it still exists, then those after it. */
enum err version_audit_run(struct io *io, struct version_audit *walk)
{
    struct meta_client *meta = node_meta_client(walk->node);
    struct bucket bucket;
    walk->truncated = false;
    walk->begun_ns = io_now_ns(io);
    if (walk->at.bucket[0] != '\0') {
        enum err err = meta_bucket_find(io, meta, slice_of_text(walk->at.bucket), &bucket);
        if (err == OK)
            err = walk_bucket(io, walk, &bucket);
        if (err != OK && (err != ERR_NOT_FOUND || walk->bucket.bytes > 0))
            return err;
    }
    while (!walk->truncated && walk->bucket.bytes == 0) {
        AUTO(bucket_page) page = NULL;
        TRY(meta_bucket_list(io, meta, slice_of(NULL, 0), slice_of_text(walk->at.bucket), 1,
                             &page));
        if (page->count == 0)
            break;
        walk->at = (struct version_position){0};
        memcpy(walk->at.bucket, page->buckets[0].name, sizeof walk->at.bucket);
        walk->truncated = is_late(io, walk);
        enum err err = walk_bucket(io, walk, &page->buckets[0]);
        if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return OK;
}

static bool is_good_enough(const struct assessment *assessment, bool unreadable_only)
{
    enum redundancy_state state = assessment_state(assessment);
    return state == REDUNDANCY_OK || (unreadable_only && state == REDUNDANCY_BELOW_TARGET);
}

enum err version_audit_affected(struct io *io, struct version_audit *walk, bool unreadable_only)
{
    AUTO(audit) audit = NULL;
    struct bucket bucket;
    if (walk->bucket.bytes > 0)
        TRY(meta_bucket_find(io, node_meta_client(walk->node), walk->bucket, &bucket));
    if (walk->at.key_bytes == 0) { /* otherwise an earlier call has decided to walk */
        struct node_health health = node_health(io, walk->node);
        walk->truncated = false;
        if (is_good_enough(&health.data, unreadable_only) &&
            is_good_enough(&health.metadata, unreadable_only))
            return OK;
    }
    TRY(audit_open(io, node_storage(walk->node), &audit));
    walk->audit = audit;
    enum err err = version_audit_run(io, walk);
    walk->audit = NULL;
    return err;
}
