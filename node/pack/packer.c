/* See packer.h. */
#include "packer.h"

#include "base/compare.h"
#include "base/host_role.h"
#include "base/log.h"
#include "base/mem.h"
#include "host_health.h"
#include "meta/backup.h"
#include "meta/chunks.h"
#include "meta/features.h"
#include "meta/range_tasks.h"
#include "meta/ranges.h"
#include "meta/voters.h"
#include "pack_agreement.h"
#include "pack_draft.h"
#include "pack_policy.h"
#include "runtime/deadline.h"
#include "storaged/audit.h"
#include "storaged/profiles.h"
#include "storaged/rebalance.h"
#include "storaged/topology.h"
#include "storaged/weak_packs.h"

#include <inttypes.h>

enum {
    PASS_INTERVAL_MS_MAX = 3600 * 1000,
    REFRESH_MS_MAX = 60 * 1000, /* between two looks at the flags of the other hosts */
    RETRY_MS_MAX = 5000,
    PUBLISH_RETRY_MS = 250,
    PAUSE_MS = 5,            /* between two pages or steps: clients come first */
    FACTS_AGE_MS_MAX = 5000, /* at the start of a pass */
    LOADERS = 8, /* fibers that read candidates, so that their reads share round trips */
    POOL_BYTES = 32 << 20,
    PROBE_MS = 2000,
};

struct packer {
    struct packer_options options;
    struct meta_client *meta;
    struct buf_pool *pool;
    struct pack_agreement agreement;
    struct pack_facts facts; /* as of the last call of decide */
    uint64_t decided_ns;
    enum packing_state state, reported;
    uint32_t built_level; /* at which the queues were found complete */
    uint64_t since_ns;    /* the coordinator decides again an interval later */
    bool has_settled;     /* the other hosts have had time to publish their flags */
    bool has_published;   /* before that */
    uint64_t purge_requests;
    struct bucket_names *names;
    struct fiber_mutex turn; /* one pack at a time bounds the memory and the load */
    struct gauge *state_gauge;
    struct counter *packs, *objects, *failures;
};

struct pack_task {
    struct range_task range;
    /* When the oldest version that still waits was queued. 0: the next step tries again. */
    uint64_t queued_ms;
    uint64_t passed_ns; /* the end of the last pass; the next is an interval later */
    uint64_t purged_ms; /* when the last complete purge began; 0: there was none */
    uint64_t tried_request, served_request; /* of packer.purge_requests */
    uint64_t cleared_classes;               /* weak ones in which the range has no packs */
    bool may_have_stale;                    /* the range has changed since that purge */
    bool is_purging;                        /* rewrites do not wait for the delay */
};

/* --- the policy --- */

/* Only the coordinator reports, so that the cluster has one state. */
static void report_state(struct packer *packer)
{
    const struct packer_options *options = &packer->options;
    bool reports = options->is_coordinator(options->context) && options->may_run(options->context);
    enum packing_state state = reports ? packer->state : PACKING_INACTIVE;
    if (state != packer->reported && state != PACKING_INACTIVE)
        log_info("pack: %s", packing_state_text(state));
    packer->reported = state;
    gauge_set(packer->state_gauge, state);
}

static enum err read_facts(struct io *io, struct packer *packer)
{
    const struct packer_options *options = &packer->options;
    AUTO(audit) audit = NULL;
    struct rebalance_settings rebalance = {0};
    struct meta_voters voters;
    struct meta_holds holds = {0};
    TRY(pack_agreement_refresh(io, &packer->agreement));
    TRY(rebalance_settings_read(io, packer->meta, &rebalance));
    TRY(meta_holds_find(io, packer->meta, META_ROOT_GROUP, &holds, &(bool){false}));
    TRY(audit_open(io, options->storage, &audit));
    meta_group_voters(options->root, &voters);
    struct metadata_parts parts = health_metadata_parts(io, options->health);
    if (!parts.ranges.known) /* one has no replica online; the others have the root's target */
        parts.ranges = parts.root;
    packer->facts = (struct pack_facts){.mode = packer->agreement.agreed.mode,
                                        .paused = rebalance.paused,
                                        .profile = storage_policy(options->storage).profile,
                                        .data_target = audit_target(audit),
                                        .voters = voters.wanted,
                                        .has_backups = holds.enabled,
                                        .metadata = metadata_assess(&parts)};
    return OK;
}

/* A pass can take hours, so this is repeated for every pack. */
static enum err decide(struct io *io, struct packer *packer)
{
    TRY(read_facts(io, packer));
    packer->decided_ns = io_now_ns(io);
    packer->state = pack_policy_state(&packer->facts);
    report_state(packer);
    return OK;
}

/* --- storing a pack --- */

/* The policy knows only targets. This judges the drives that the block is really on (I86). */
static enum err check_safety(struct io *io, struct pack_task *task, const struct pack_draft *draft)
{
    struct packer *packer = task->range.owner;
    AUTO(audit) audit = NULL;
    struct block_audit block;
    if (!range_task_is_ours(&task->range))
        return ERR_NOT_LEADER;
    TRY(decide(io, packer));
    TRY(audit_open(io, packer->options.storage, &audit));
    TRY(audit_blocks(io, audit, &draft->block, 1, &block));
    if (!pack_policy_accepts(&packer->facts, &block.assessment, draft->has_inline))
        return FAIL(ERR_FENCED, "the pack would be less safe than its members are");
    return OK;
}

/* A second at a time, so that a new limit takes effect. */
static enum err await_rate_limit(struct io *io, const struct packer *packer, uint64_t bytes)
{
    struct redundancy profile = packer->facts.profile;
    if (profile.data_shards > 0)
        bytes += bytes * profile.parity_shards / profile.data_shards;
    while (bytes > 0) {
        struct rebalance_settings settings = {0};
        TRY(rebalance_settings_read(io, packer->meta, &settings));
        uint64_t limit = settings.limit_bytes_per_s;
        if (limit == 0)
            return OK;
        uint64_t step = bytes < limit ? bytes : limit;
        TRY(io_sleep_ms(io, step * 1000 / limit));
        bytes -= step;
    }
    return OK;
}

static enum err store(struct io *io, struct pack_task *task, struct pack_draft *draft)
{
    struct packer *packer = task->range.owner;
    /* The hosts share the rate limit equally. */
    uint64_t bytes = (uint64_t)draft->bytes * range_task_host_count(&task->range);
    TRY(pack_draft_write(io, draft));
    TRY(check_safety(io, task, draft));
    TRY(pack_draft_commit(io, draft));
    counter_add(packer->packs, 1);
    counter_add(packer->objects, draft->count);
    pack_draft_reset(io, draft);
    return await_rate_limit(io, packer, bytes);
}

/* --- loading the candidates of a page --- */

struct load {
    const struct pack_draft *draft;
    const struct pack_queue_page *page;
    struct bytes stored[PACK_QUEUE_PAGE_MAX]; /* empty: the candidate is skipped */
    bool has_own_block[PACK_QUEUE_PAGE_MAX];
    uint32_t next;
    uint32_t unreadable;
    enum err err;
};

static void load_free(struct load *load)
{
    for (uint32_t i = 0; load != NULL && i < PACK_QUEUE_PAGE_MAX; i++)
        bytes_deinit(&load->stored[i]);
    mem_free(load);
}
DEFINE_AUTO(load, load_free)

/* Of a version that is packed, or has a block of its own. */
static enum err read_stored(struct io *io, const struct pack_draft *draft,
                            const struct object *object, struct bytes *out_stored)
{
    AUTO(buf) buf = NULL;
    size_t at = 0;
    bool is_packed = object->layout == LAYOUT_PACKED;
    uint32_t bytes = is_packed ? extent_of_small(object).ref.bytes : object->blocks[0].bytes;
    TRY(block_read(io, draft->storage, &object->blocks[0], is_packed ? object->pack.offset : 0,
                   bytes, draft->pool, &buf, &at));
    if (is_packed)
        TRY(packed_bytes_check(&object->pack, buf_slice(buf, at, bytes)));
    bytes_append(out_stored, buf_slice(buf, at, bytes));
    return OK;
}

static enum err load_candidate(struct io *io, struct load *load, uint32_t index)
{
    const struct pack_candidate *candidate = &load->page->candidates[index];
    const struct pack_draft *draft = load->draft;
    struct version_ref ref = version_ref_of_stored(candidate->stamp);
    struct bytes *stored = &load->stored[index];
    AUTO(object) object = NULL;
    enum err err =
        meta_version_find(io, draft->meta, draft->bucket->id, candidate->key, &ref, true, &object);
    load->unreadable += err == ERR_CORRUPT;
    if (err != OK)
        return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
    stored->max = META_INLINE_ENCRYPTED_BYTES_MAX;
    load->has_own_block[index] = object->layout == LAYOUT_BLOCKS && object_is_small(object);
    if (candidate->inline_bytes > 0 && !load->has_own_block[index]) {
        bytes_append(stored, object->inline_bytes); /* none if another packer was faster */
        return OK;
    }
    err = object->layout == LAYOUT_PACKED || load->has_own_block[index]
              ? read_stored(io, draft, object, stored)
              : ERR_CORRUPT;
    if (err == OK || err == ERR_CANCELED)
        return err;
    load->unreadable++; /* it stays in its queue, and does not hold up the others */
    return OK;
}

static void load_fiber(struct io *io, void *argument)
{
    struct load *load = argument;
    while (load->err == OK && load->next < load->page->count) {
        struct read_guard guard;
        uint32_t index = load->next++;
        read_guard_begin(io, load->draft->storage, &guard);
        enum err err = load_candidate(io, load, index);
        read_guard_end(io, load->draft->storage, &guard);
        if (err != OK)
            load->err = err;
    }
}

static enum err add_page(struct io *io, struct pack_task *task, struct pack_draft *draft,
                         const struct pack_queue_page *page)
{
    AUTO(load) load = mem_new(struct load);
    struct fiber_group loaders;
    load->draft = draft;
    load->page = page;
    fiber_group_init(&loaders);
    for (unsigned i = 1; i < LOADERS && i < page->count; i++)
        (void)fiber_group_spawn(io, &loaders, load_fiber, load); /* fewer do the same work */
    load_fiber(io, load);
    fiber_group_wait(io, &loaders);
    TRY(load->err);
    if (load->unreadable > 0) {
        task->queued_ms = 0;
        log_warn("pack: cannot read some small objects; see `shale admin status` "
                 "bucket=%s count=%u",
                 draft->bucket->name, load->unreadable);
    }
    for (uint32_t i = 0; i < page->count; i++) {
        struct slice stored = bytes_slice(&load->stored[i]);
        if (stored.bytes == 0)
            continue;
        if (!pack_draft_has_room(draft, stored.bytes))
            TRY(store(io, task, draft));
        pack_draft_add(draft, &page->candidates[i], stored, load->has_own_block[i]);
    }
    return OK;
}

/* --- passes --- */

static bool is_due(struct io *io, const struct packer *packer, uint64_t queued_ms)
{
    uint64_t now_ms = io_wall_ms(io);
    return queued_ms <= now_ms &&
           now_ms - queued_ms >= packer->agreement.agreed.delay_s * UINT64_C(1000);
}

/* Remove the candidates that are too young. Returns the inline bytes of the others. */
static uint64_t keep_due(struct io *io, struct pack_task *task, struct pack_queue_page *page)
{
    uint64_t bytes = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < page->count; i++) {
        struct pack_candidate candidate = page->candidates[i];
        if ((task->is_purging && candidate.inline_bytes == 0) ||
            is_due(io, task->range.owner, candidate.queued_ms)) {
            bytes += candidate.inline_bytes;
            page->candidates[count++] = candidate;
        } else if (candidate.queued_ms < task->queued_ms) {
            task->queued_ms = candidate.queued_ms;
        }
    }
    page->count = count;
    return bytes;
}

/* Each shard costs a header and padding, so few bytes take less space inline. A sparse pack is
 * rewritten however little of it is left. */
static bool is_worth_storing(const struct packer *packer, const struct pack_draft *draft,
                             uint64_t more_bytes)
{
    return draft->has_packed || draft->bytes + more_bytes >= packer->options.pack.bytes_min;
}

static enum err scan_queue(struct io *io, struct pack_task *task, struct pack_draft *draft,
                           struct slice from, bool repack)
{
    const struct packer *packer = task->range.owner;
    AUTO_VALUE(bytes) key = {.max = META_KEY_BYTES_MAX};
    struct pack_queue_position after = {
        .repack = repack, .bucket_id = draft->bucket->id, .key = from};
    for (;;) {
        AUTO(pack_queue_page) page = NULL;
        if (repack ? packer->options.defers_rewrites(packer->options.context)
                   : packer->state != PACKING_ACTIVE) {
            task->queued_ms = 0; /* the obstacle can end without a change in the range */
            return OK;
        }
        TRY(meta_pack_queue_list(io, packer->meta, &after, &page));
        if (page->count == 0)
            return OK;
        bytes_clear(&key);
        bytes_append(&key, page->candidates[page->count - 1].key);
        after.key = bytes_slice(&key);
        after.stamp = page->candidates[page->count - 1].stamp;
        uint64_t bytes = keep_due(io, task, page);
        if (repack || page->truncated || is_worth_storing(packer, draft, bytes))
            TRY(add_page(io, task, draft, page));
        if (!page->truncated)
            return OK;
        TRY(io_sleep_ms(io, PAUSE_MS));
    }
}

static enum err pack_queues(struct io *io, struct pack_task *task, struct pack_draft *draft,
                            struct slice from)
{
    TRY(scan_queue(io, task, draft, from, true));
    TRY(scan_queue(io, task, draft, from, false));
    return is_worth_storing(task->range.owner, draft, 0) ? store(io, task, draft) : OK;
}

/* Pack the part of a bucket that lies in the range. Damage and refusals concern this bucket. Any
 * other error would recur in the next. */
static enum err visit_bucket(struct io *io, struct pack_task *task, const struct key_range *range,
                             uint64_t bucket_id)
{
    struct packer *packer = task->range.owner;
    struct key_position start = key_bound_position(&range->start);
    struct bucket bucket = {.id = bucket_id};
    struct pack_draft draft = {.meta = packer->meta,
                               .storage = packer->options.blocks,
                               .pool = packer->pool,
                               .bucket = &bucket};
    enum err err = meta_bucket_of_id(io, packer->meta, packer->names, bucket_id, &bucket);
    if (err == OK)
        err = pack_queues(io, task, &draft,
                          start.bucket_id == bucket_id ? start.key : slice_of(NULL, 0));
    pack_draft_reset(io, &draft);
    if (err != ERR_CORRUPT && err != ERR_INVALID && err != ERR_NOT_FOUND)
        return err;
    task->queued_ms = 0;
    if (err == ERR_NOT_FOUND) /* it was deleted, or a recovered root has yet to learn of it */
        return OK;
    counter_add(packer->failures, 1);
    log_warn(
        "pack: cannot pack the objects of a bucket; they stay where they are bucket=%s cause=%s",
        bucket.name, err_text(err));
    return OK;
}

static uint64_t half_delay_ms(struct pack_flags flags, uint64_t ms_max)
{
    uint64_t ms = flags.delay_s * UINT64_C(1000) / 2;
    return ms < ms_max ? ms : ms_max;
}

static enum err take_turn(struct io *io, struct pack_task *task,
                          const struct range_buckets *buckets)
{
    struct packer *packer = task->range.owner;
    uint64_t age_ms_max = half_delay_ms(packer->agreement.agreed, FACTS_AGE_MS_MAX) / 2;
    if (packer->decided_ns == 0 || io_now_ns(io) - packer->decided_ns > age_ms_max * IO_NS_PER_MS)
        TRY(decide(io, packer));
    if (!pack_policy_repacks(packer->state)) {
        task->queued_ms = 0;
        return OK;
    }
    for (uint32_t i = 0; i < buckets->count; i++)
        TRY(visit_bucket(io, task, &buckets->range, buckets->of[i].id));
    return OK;
}

static enum err run_pass(struct io *io, struct pack_task *task)
{
    struct packer *packer = task->range.owner;
    AUTO_VALUE(range_buckets) buckets = {0};
    TRY(meta_range_buckets(io, packer->meta, task->range.group, RANGE_WORK_PACKING, &buckets));
    if (buckets.count == 0)
        return OK;
    TRY(fiber_mutex_lock(io, &packer->turn));
    enum err err = take_turn(io, task, &buckets);
    fiber_mutex_unlock(io, &packer->turn);
    return err;
}

/* --- purging --- */

/* One page at a time, so that the queue stays short. ERR_BUSY: some packs must wait. */
static enum err rewrite_packs(struct io *io, struct pack_task *task, const struct pack_page *page)
{
    struct packer *packer = task->range.owner;
    TRY(decide(io, packer));
    if (!pack_policy_repacks(packer->state) ||
        packer->options.defers_rewrites(packer->options.context))
        return ERR_BUSY;
    for (uint32_t i = 0; i < page->count; i++) {
        enum err err = meta_pack_retire(io, packer->meta, task->range.group, page->ids[i]);
        if (err != ERR_LIMIT)
            TRY(err);
        else
            log_warn("pack: cannot rewrite a pack: its objects have too many copies volume=%" PRIu64
                     " sequence=%" PRIu64,
                     page->ids[i].volume, page->ids[i].sequence);
    }
    task->is_purging = true;
    enum err err = run_pass(io, task);
    task->is_purging = false;
    return err;
}

static enum err list_packs(struct io *io, const struct pack_task *task, uint64_t weak_classes,
                           struct block_id after, struct pack_page *out_page)
{
    const struct packer *packer = task->range.owner;
    uint64_t group = task->range.group;
    if (weak_classes == 0)
        return meta_packs_list(io, packer->meta, group, PACKS_STALE, after, out_page);
    return storage_list_weak_packs(io, packer->options.storage, weak_classes, group, after,
                                   out_page);
}

/* Rewrite the packs in `weak_classes`, or with 0 the stale ones. *out_complete: none of those that
 * it found is left. */
static enum err purge_packs(struct io *io, struct pack_task *task, uint64_t weak_classes,
                            bool *out_complete)
{
    struct pack_page page = {.truncated = true};
    bool is_complete = true;
    while (page.truncated) {
        struct block_id after = page.last;
        struct pack_page left;
        TRY(list_packs(io, task, weak_classes, after, &page));
        if (page.count == 0)
            continue;
        TRY(rewrite_packs(io, task, &page));
        TRY(list_packs(io, task, weak_classes, after, &left));
        for (uint32_t i = 0; i < page.count * left.count; i++)
            is_complete &= !block_id_equal(page.ids[i % page.count], left.ids[i / page.count]);
    }
    *out_complete = is_complete;
    return OK;
}

/* After a failure it is due again with the next pass. */
static void purge_if_due(struct io *io, struct pack_task *task)
{
    const struct packer *packer = task->range.owner;
    uint64_t request = packer->purge_requests;
    uint64_t begun_ms = io_wall_ms(io);
    bool is_recent = begun_ms >= task->purged_ms &&
                     begun_ms - task->purged_ms < PURGE_INTERVAL_S * UINT64_C(1000);
    if (task->served_request == request && (is_recent || !task->may_have_stale))
        return;
    bool is_complete = false;
    enum err err = purge_packs(io, task, 0, &is_complete);
    task->tried_request = request;
    if (err != OK || !is_complete) {
        log_debug("pack: purge postponed range=%" PRIu64 " cause=%s", task->range.group,
                  err_text(err));
        return;
    }
    task->served_request = request;
    task->purged_ms = begun_ms;
    task->may_have_stale = false;
}

/* I644. Only this task writes the range's packs, and none into a class that it knows to be weak. */
static void move_weak_packs(struct io *io, struct pack_task *task)
{
    const struct packer *packer = task->range.owner;
    uint64_t weak = storage_weak_classes(packer->options.storage);
    task->cleared_classes &= weak;
    if (task->cleared_classes == weak)
        return;
    bool is_complete = false;
    enum err err = purge_packs(io, task, weak, &is_complete);
    if (err == OK && is_complete)
        task->cleared_classes = weak;
    else
        log_debug("pack: moving weak packs is postponed range=%" PRIu64 " cause=%s",
                  task->range.group, err_text(err));
}

/* --- the task of a range --- */

/* While nothing is due and nothing is queued, a step reads and sends nothing. */
static enum err range_step(struct io *io, struct task *task)
{
    struct pack_task *own = range_task_begin(task);
    struct packer *packer = own->range.owner;
    /* The agreed delay can fall at any time, but not below this host's. */
    task->pause_ms = half_delay_ms(packer->agreement.own, REFRESH_MS_MAX);
    move_weak_packs(io, own);
    uint64_t interval_ms = half_delay_ms(packer->agreement.agreed, PASS_INTERVAL_MS_MAX);
    if (own->passed_ns != 0 && io_now_ns(io) - own->passed_ns < interval_ms * IO_NS_PER_MS &&
        own->tried_request == packer->purge_requests)
        return task_skip(task);
    bool has_changed = range_task_take_change(&own->range);
    own->may_have_stale |= has_changed;
    purge_if_due(io, own);
    if (!has_changed && own->queued_ms != 0 && !is_due(io, packer, own->queued_ms))
        return OK;
    own->queued_ms = UINT64_MAX;
    enum err err = run_pass(io, own);
    own->passed_ns = io_now_ns(io);
    if (err != OK)
        own->queued_ms = 0;
    if (err == ERR_MOVED || !range_task_is_ours(&own->range))
        return task_idle(task);
    if (err != OK && err != ERR_CANCELED) {
        counter_add(packer->failures, 1);
        log_info("pack: pass ended early; the next one continues range=%" PRIu64 " cause=%s",
                 own->range.group, err_text(err));
    }
    return err;
}

static const struct task_type PACK_TASK = TASK("packing", range_step, REFRESH_MS_MAX);

static bool may_pack(void *owner)
{
    const struct packer *packer = owner;
    return packer->has_settled && packer->options.may_run(packer->options.context);
}

void packer_request_purge(struct io *io, struct packer *packer)
{
    packer->purge_requests++;
    LIST_EACH(struct task, task, task_all(io), node)
    {
        if (task->type == &PACK_TASK)
            task_wake(io, &PACK_TASK, task->owner);
    }
}

/* Whether a range that this host leads may have stale packs. */
static bool may_lead_stale(struct io *io, const struct packer *packer)
{
    SCOPED_TIMEOUT(io, PROBE_MS * IO_NS_PER_MS);
    AUTO(range_directory) directory = NULL;
    if (meta_ranges_list(io, packer->meta, &directory) != OK)
        return true;
    for (uint32_t i = 0; i < directory->count; i++) {
        uint64_t group = directory->entries[i].range.group;
        struct pack_page page = {0};
        if (range_tasks_serve(packer->options.tasks, group) &&
            (meta_packs_list(io, packer->meta, group, PACKS_STALE, page.last, &page) != OK ||
             page.count > 0 || page.truncated))
            return true;
    }
    return false;
}

enum purge_state packer_purge_state(struct io *io, struct packer *packer)
{
    enum purge_state state = PURGE_DONE;
    bool has_tasks = false;
    if (packer->purge_requests == 0 ||
        !host_roles_include(storage_host_roles(packer->options.storage, 0), HOST_ROLE_META))
        return PURGE_DONE;
    LIST_EACH(struct task, task, task_all(io), node)
    {
        const struct pack_task *own = task->type == &PACK_TASK ? task->state : NULL;
        has_tasks |= own != NULL;
        if (own != NULL && own->tried_request != packer->purge_requests)
            return PURGE_RUNNING;
        if (own != NULL && own->served_request != packer->purge_requests)
            state = PURGE_POSTPONED;
    }
    /* The tasks begin up to a minute after the start. */
    if (has_tasks || !may_lead_stale(io, packer))
        return state;
    return packer->options.may_run(packer->options.context) ? PURGE_RUNNING : PURGE_POSTPONED;
}

/* --- the host's task --- */

/* A higher level can add to what is built. */
static enum err build_queue(struct io *io, struct packer *packer, uint32_t level)
{
    while (packer->built_level != level) {
        enum err err = meta_pack_queue_build(io, packer->meta);
        if (err == ERR_TIMEOUT) /* the next step completes it */
            return OK;
        if (err == ERR_EXISTS)
            packer->built_level = level;
        else
            TRY(err);
        TRY(io_sleep_ms(io, PAUSE_MS));
    }
    return OK;
}

/* Decide, and tell the writers of all hosts. ERR_BUSY: too little is known yet. */
static enum err publish_decision(struct io *io, struct packer *packer)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, packer->meta, &level));
    TRY(decide(io, packer));
    if (!level_has(level, FEATURE_PACKED_BLOCKS))
        return OK;
    if (!packer->facts.metadata.known && packer->facts.mode == PACK_MODE_AUTO)
        return ERR_BUSY;
    return storage_set_small_blocks(io, packer->options.storage,
                                    pack_policy_shards(&packer->facts));
}

static enum err coordinate(struct io *io, struct packer *packer)
{
    uint32_t level = 0;
    TRY(meta_feature_level(io, packer->meta, &level));
    enum err err = publish_decision(io, packer);
    TRY(err == ERR_BUSY ? OK : err);
    return packer->state == PACKING_ACTIVE ? build_queue(io, packer, level) : OK;
}

static enum err host_step(struct io *io, struct task *task)
{
    struct packer *packer = task->owner;
    const struct packer_options *options = &packer->options;
    struct pack_agreement *agreement = &packer->agreement;
    enum err err = pack_agreement_refresh(io, agreement);
    task->pause_ms = half_delay_ms(agreement->own, err == OK ? REFRESH_MS_MAX : RETRY_MS_MAX);
    uint64_t interval_ms = half_delay_ms(
        agreement->agreed, packer->has_settled ? PASS_INTERVAL_MS_MAX : REFRESH_MS_MAX);
    bool is_due = io_now_ns(io) - packer->since_ns >= interval_ms * IO_NS_PER_MS;
    packer->has_settled |= is_due && err == OK;
    report_state(packer);
    bool coordinates =
        options->is_coordinator(options->context) && options->may_run(options->context);
    /* A single host need not wait for the flags of others. */
    if (options->cluster == NULL && !packer->has_settled && !packer->has_published) {
        packer->has_published = coordinates && publish_decision(io, packer) == OK;
        task->pause_ms = packer->has_published ? task->pause_ms
                                               : MIN(task->pause_ms, (uint64_t)PUBLISH_RETRY_MS);
    }
    if (!coordinates)
        return task_idle(task);
    if (!is_due)
        return task_skip(task);
    TRY(err);
    err = coordinate(io, packer);
    packer->since_ns = io_now_ns(io);
    return err;
}

static const struct task_type POLICY_TASK = TASK("packing-policy", host_step, REFRESH_MS_MAX);

enum err packer_start(struct io *io, const struct packer_options *options,
                      struct packer **out_packer)
{
    struct metrics *metrics = options->metrics;
    struct packer *packer = mem_new(struct packer);
    *packer = (struct packer){
        .options = *options,
        .meta = options->meta,
        .pool = buf_pool_new(POOL_BYTES),
        .since_ns = io_now_ns(io),
        .names = bucket_names_new(),
        .state_gauge = metrics_gauge(
            metrics, "shale_packing_state", NULL,
            "Packing of small objects: 0 not on this host, 1 active, 2 paused, 3 would save no "
            "space, 4 would tolerate fewer failures."),
        .packs = metrics_counter(metrics, "shale_packs_written_total", NULL,
                                 "Number of blocks that were filled with small objects."),
        .objects = metrics_counter(metrics, "shale_packed_objects_total", NULL,
                                   "Number of object versions that were written into packs."),
        .failures = metrics_counter(metrics, "shale_packing_failures_total", NULL,
                                    "Number of attempts at packing that were abandoned."),
    };
    struct pack_options *pack = &packer->options.pack;
    pack->delay_s = pack->delay_s != 0 ? pack->delay_s : PACK_DELAY_S_DEFAULT;
    pack->bytes_min = pack->bytes_min != 0 ? pack->bytes_min : PACK_BYTES_MIN_DEFAULT;
    struct pack_flags own = {.mode = pack->mode, .delay_s = pack->delay_s};
    packer->agreement = (struct pack_agreement){.cluster = options->cluster,
                                                .storage = options->storage,
                                                .meta = options->meta,
                                                .own = own,
                                                .agreed = own};
    fiber_mutex_init(&packer->turn);
    gauge_set(packer->state_gauge, PACKING_INACTIVE);
    *out_packer = packer;
    if (!host_roles_include(storage_host_roles(options->storage, 0), HOST_ROLE_META))
        return OK;
    range_tasks_add(options->tasks, &(struct range_job){.work = RANGE_WORK_PACKING,
                                                        .type = &PACK_TASK,
                                                        .state_bytes = sizeof(struct pack_task),
                                                        .owner = packer,
                                                        .may_run = may_pack});
    return task_start(io, &POLICY_TASK, packer, NULL);
}

void packer_free(struct packer *packer)
{
    if (packer == NULL)
        return;
    buf_pool_free(packer->pool);
    bucket_names_free(packer->names);
    mem_free(packer);
}
