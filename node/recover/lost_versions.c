/* See lost_versions.h. */
#include "lost_versions.h"

#include "meta/retained.h"
#include "node/version_audit.h"
#include "node_core.h"
#include "runtime/deadline.h"
#include "site.h"

enum { STEP_MS = 500, TIMEOUT_MS = 20000, REPEAT_MS = 3000, REPEAT_FACTOR = 10 };

bool node_may_have_lost_data(void *context)
{
    return !health_data_is_readable(node_health_of(context));
}

/* Drives that are only offline, and a master key that this host lacks, can return. */
static bool is_lost(const struct version_verdict *verdict)
{
    return verdict->fault >= VERSION_NO_KEY;
}

static enum err run_walk(struct io *io, struct version_audit *walk)
{
    AUTO(audit) audit = NULL;
    TRY(audit_open(io, node_storage(walk->node), &audit));
    walk->audit = audit;
    enum err err = version_audit_run(io, walk);
    walk->audit = NULL;
    return err;
}

/* --- one version --- */

struct inquiry {
    struct version_audit walk;
    const struct object *version;
    bool is_lost;
    enum err err;
};

static bool note_first(const struct version_audit *walk, const struct list_entry *entry,
                       const struct version_verdict *verdict)
{
    struct inquiry *inquiry = walk->context;
    inquiry->is_lost = is_lost(verdict) && entry->stamp == inquiry->version->stamp &&
                       slice_equal(entry->key, inquiry->version->key);
    return false;
}

static void inquire_at_home(struct io *io, void *argument)
{
    struct inquiry *inquiry = argument;
    SCOPED_DETACHED_TIMEOUT(io, TIMEOUT_MS * IO_NS_PER_MS);
    inquiry->err = run_walk(io, &inquiry->walk);
}

enum err node_find_lost(struct io *io, void *context, const char *bucket,
                        const struct object *version, bool *out_is_lost)
{
    struct node *node = context;
    struct inquiry inquiry = {
        .version = version,
        .walk = {.node = node,
                 .bucket = slice_of_text(bucket),
                 .prefix = version->key,
                 .batch_max = 1,
                 .duration_ms = 1,
                 .visit = note_first,
                 .context = &inquiry,
                 .at = {.key_bytes = (uint32_t)version->key.bytes, .stamp = version->stamp + 1}}};
    assert(strlen(bucket) < sizeof inquiry.walk.at.bucket);
    memcpy(inquiry.walk.at.bucket, bucket, strlen(bucket) + 1);
    memcpy(inquiry.walk.at.key, version->key.data, version->key.bytes);
    if (node_may_have_lost_data(node))
        io_call(io, node->home, inquire_at_home, &inquiry);
    *out_is_lost = inquiry.is_lost;
    return inquiry.walk.has_skipped ? ERR_BUSY : inquiry.err;
}

/* --- the task --- */

struct search {
    struct version_position at;
    uint64_t unreadable, in_points, busy_ns; /* of this pass */
    bool has_skipped, is_peer_silent;        /* likewise */
    uint64_t next_ns;
    struct site_data result;
    json_t *lost; /* during a step */
};

static bool note_unreadable(const struct version_audit *walk, const struct list_entry *entry,
                            const struct version_verdict *verdict)
{
    struct search *search = walk->context;
    if (verdict->fault == VERSION_READABLE)
        return true;
    if (walk->is_hidden || stamp_is_preserved(entry->stamp)) { /* the other site no longer has it */
        search->in_points +=
            walk->is_hidden || retained_stamp_decode(entry->stamp, &(struct retained_stamp){0});
        return true;
    }
    search->unreadable++;
    if (is_lost(verdict) && !search->is_peer_silent)
        site_list_version(search->lost, walk->at.bucket, entry->key, entry->stamp);
    return json_array_size(search->lost) < SITE_RESEND_MAX;
}

static enum err continue_search(struct io *io, struct node *node, struct search *search)
{
    json_auto_t *lost = search->lost = json_array();
    struct version_audit walk = {.node = node,
                                 .duration_ms = STEP_MS,
                                 .visit = note_unreadable,
                                 .context = search,
                                 .at = search->at};
    uint64_t begun_ns = io_now_ns(io);
    enum err err = run_walk(io, &walk);
    search->at = walk.at;
    search->has_skipped |= walk.has_skipped;
    search->busy_ns += io_now_ns(io) - begun_ns;
    if (search->unreadable > search->result.unreadable)
        search->result.unreadable = search->unreadable;
    site_note_data(node->site, search->result);
    if (json_array_size(lost) > 0) /* the site's status says why, and the next pass asks again */
        search->is_peer_silent = site_ask_resend(io, node->site, lost) != OK;
    if (err == OK && !walk.truncated)
        *search = (struct search){
            .result = {!search->has_skipped, search->unreadable, search->in_points},
            .next_ns = io_now_ns(io) + REPEAT_MS * IO_NS_PER_MS + REPEAT_FACTOR * search->busy_ns};
    return err;
}

static enum err step(struct io *io, struct task *task)
{
    struct node *node = task->owner;
    struct search *search = task->state;
    if (!node_may_have_lost_data(node) || !site_is_active(node->site)) {
        *search = (struct search){0};
        site_note_data(node->site,
                       (struct site_data){.is_checked = !node_may_have_lost_data(node)});
        return task_idle(task);
    }
    site_note_data(node->site, search->result);
    if (io_now_ns(io) < search->next_ns)
        return task_skip(task);
    task->pause_ms = 1;
    return continue_search(io, node, search);
}

const struct task_type LOST_VERSIONS_TASK =
    TASK("lost-versions", step, STEP_MS, .retry_ms = REPEAT_MS);

enum err lost_versions_start(struct io *io, struct node *node)
{
    return task_start(io, &LOST_VERSIONS_TASK, node, mem_new(struct search));
}
