/* See access_gate.h. */
#include "access_gate.h"

#include "meta/site_fence.h"
#include "runtime/visit.h"

enum { POLL_MS = 200, POLLS_MAX = 75 };

/* Without this, a steady flow of sign-ins would make every send of a backlog wait. The item is read
 * again because the version may be later than it. */
static enum err find_cleared(struct io *io, const struct send_job *job, bool *out_is_cleared)
{
    const struct replication_item *item = &job->items[0];
    *out_is_cleared = false;
    return item->counter > job->gate->counter ? OK
                                              : job_find_unchanged(io, job, item, out_is_cleared);
}

/* The candidate outlasts its job, so a standby that takes longer than one wait still gets on. */
static enum err read_copied(struct io *io, const struct send_job *job, uint64_t changes)
{
    struct access_gate *gate = job->gate;
    uint64_t copied = 0;
    TRY(meta_site_number(io, job->context->gateway->options.meta, SITE_ROW_ACCESS_COPIED, &copied));
    gate->copied = copied;
    if (copied < gate->awaited)
        return OK;
    if (gate->candidate > gate->counter)
        gate->counter = gate->candidate;
    gate->awaited = changes;
    gate->candidate = job->counter;
    return OK;
}

static enum err await_copy(struct io *io, struct send_job *job, uint64_t changes)
{
    for (unsigned polls = 0; polls < POLLS_MAX; polls++) {
        TRY(read_copied(io, job, changes));
        if (job->gate->copied >= changes)
            return OK;
        TRY(io_sleep_ms(io, POLL_MS));
    }
    job->error = explanation_of("the standby has yet to copy a change of users, keys or policies; "
                                "see `shale admin site status`");
    return ERR_BUSY;
}

static enum err pass(struct io *io, void *argument)
{
    struct send_job *job = argument;
    struct meta_client *meta = job->context->gateway->options.meta;
    uint64_t changes = 0;
    TRY(meta_site_number(io, meta, SITE_ROW_ACCESS_CHANGES, &changes));
    if (changes != job->gate->copied) {
        struct site_fence fence;
        bool is_cleared = false;
        TRY(meta_site_fence(io, meta, &fence));
        TRY(find_cleared(io, job, &is_cleared));
        if (is_cleared || fence.primary[0] != '\0') /* the review protects a standby's versions */
            return OK;
        TRY(await_copy(io, job, changes));
    }
    if (job->counter > job->gate->counter)
        job->gate->counter = job->counter;
    return OK;
}

enum err access_gate_pass(struct io *io, struct send_job *job)
{
    assert(job->item_count == 1);
    if (!job->is_site)
        return OK;
    return io_visit(io, job->home, pass, job) == OK ? OK : ERR_BUSY;
}
