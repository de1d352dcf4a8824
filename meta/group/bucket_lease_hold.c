/* The holder's side of bucket_lease.h, and bucket_epoch.h. One fiber on the home reactor runs from
 * the acquisition of a lease to its release. */
#include "bucket_lease.h"

#include "base/mem.h"
#include "bucket_epoch.h"
#include "group_reactor.h"
#include "runtime/boot_clock.h"

enum {
    /* Lookups within BUCKET_LEASE_RENEW_NS that are worth a lease. A renewal costs about one. */
    DEMAND_MIN = 4,
    RETRY_MS = 250,
    FIELDS_BYTES_MAX = 32,
};

struct bucket_holder {
    /* Of all reactors. The demand is only a heuristic, so its races do not matter. */
    _Atomic uint64_t until_ns; /* boot_clock_ns; 0: no lease */
    _Atomic uint64_t epoch;    /* changes only while `until_ns` is 0 */
    _Atomic bool is_running;   /* the fiber is, or is about to be */
    _Atomic uint32_t demand;
    _Atomic uint64_t demand_since_ns;

    struct bucket_generation generation; /* of `epoch` */
    bool has_ended;
    struct fiber *fiber; /* may be NULL */
    struct fiber_group fibers;
};

struct bucket_holder *bucket_holder_new(void)
{
    struct bucket_holder *holder = mem_new(struct bucket_holder);
    fiber_group_init(&holder->fibers);
    return holder;
}

/* --- the fiber --- */

static enum err ask_leader(struct io *io, struct meta_group *group, uint64_t host,
                           struct bucket_lease_request request, struct remote_answer *answer)
{
    AUTO_VALUE(bytes) fields = {.max = FIELDS_BYTES_MAX};
    struct codec codec = codec_writer(&fields);
    bucket_lease_request_walk(&codec, &request);
    (void)io_set_deadline(io, io_now_ns(io) + BUCKET_LEASE_NS);
    return group_request(io, group, host, REMOTE_BUCKET_LEASE, bytes_slice(&fields), answer);
}

static enum err renew(struct io *io, struct meta_group *group, uint64_t host, uint64_t id)
{
    struct bucket_holder *holder = group->holder;
    AUTO_VALUE(remote_answer) answer = {0};
    uint64_t asked_ns = boot_clock_ns(io);
    TRY(ask_leader(io, group, host, (struct bucket_lease_request){.id = id}, &answer));
    struct bucket_generation generation = {0};
    struct codec codec = codec_reader(bytes_slice(&answer.fields));
    bucket_generation_walk(&codec, &generation);
    TRY(codec_finish(&codec, "bucket lease"));
    if (holder->has_ended)
        return ERR_CANCELED;
    if (generation.term != holder->generation.term ||
        generation.index != holder->generation.index) { /* I160 */
        atomic_store(&holder->until_ns, 0);
        atomic_fetch_add(&holder->epoch, 1);
        holder->generation = generation;
    }
    atomic_store(&holder->until_ns, asked_ns + BUCKET_LEASE_NS);
    return OK;
}

static enum err hold(struct io *io, struct meta_group *group, uint64_t host, uint64_t id)
{
    TRY(renew(io, group, host, id));
    do {
        atomic_store(&group->holder->demand, 0);
        TRY(renew(io, group, host, id));
    } while (atomic_load(&group->holder->demand) >= DEMAND_MIN);
    return OK;
}

static enum err hold_and_release(struct io *io, struct meta_group *group)
{
    uint64_t host = meta_group_leading_host(group);
    if (host == 0)
        return ERR_NOT_LEADER;
    struct bucket_lease_request release = {.releases = true};
    io_random(io, &release.id, sizeof release.id);
    enum err err = hold(io, group, host, release.id);
    atomic_store(&group->holder->until_ns, 0); /* I160 */
    AUTO_VALUE(remote_answer) answer = {0};
    (void)ask_leader(io, group, host, release, &answer); /* or it expires */
    return err;
}

static void holder_fiber(struct io *io, void *argument)
{
    struct meta_group *group = argument;
    struct bucket_holder *holder = group->holder;
    holder->fiber = io_self(io);
    if (hold_and_release(io, group) != OK)
        (void)io_sleep_ms(io, RETRY_MS); /* or it ends */
    holder->fiber = NULL;
    atomic_store(&holder->is_running, false);
}

static enum err start_at_home(struct io *io, struct meta_group *group, void *context)
{
    (void)context;
    struct bucket_holder *holder = group->holder;
    if (!holder->has_ended && fiber_group_spawn(io, &holder->fibers, holder_fiber, group) != OK)
        atomic_store(&holder->is_running, false);
    return OK;
}

void bucket_holder_end(struct meta_group *group)
{
    struct bucket_holder *holder = group->holder;
    if (holder == NULL)
        return;
    holder->has_ended = true;
    atomic_store(&holder->until_ns, 0);
    if (holder->fiber != NULL)
        io_cancel(group->home, holder->fiber);
}

void bucket_holder_stop(struct io *io, struct meta_group *group)
{
    bucket_holder_end(group);
    if (group->holder != NULL)
        fiber_group_wait(io, &group->holder->fibers);
}

/* --- readers --- */

enum err bucket_epoch_get(struct io *io, struct meta_group *root, uint64_t *out_epoch)
{
    const struct bucket_holder *holder = root->holder;
    *out_epoch = 0;
    if (holder == NULL || atomic_load(&holder->until_ns) == 0)
        return OK;
    TRY(group_await_lease(io, root));
    /* In this order, the epoch is never older than the lease. */
    uint64_t until_ns = atomic_load(&holder->until_ns);
    uint64_t epoch = atomic_load(&holder->epoch);
    if (boot_clock_ns(io) < until_ns) /* I160 */
        *out_epoch = epoch;
    return OK;
}

void bucket_epoch_note_demand(struct io *io, struct meta_group *root)
{
    struct bucket_holder *holder = root->holder;
    if (holder == NULL || atomic_load(&root->serving) != NULL)
        return; /* reads cost no message */
    if (atomic_load(&holder->is_running)) {
        if (atomic_load(&holder->demand) < DEMAND_MIN) /* spares the shared cache line */
            atomic_fetch_add(&holder->demand, 1);
        return;
    }
    uint64_t now_ns = io_now_ns(io);
    if (now_ns > atomic_load(&holder->demand_since_ns) + BUCKET_LEASE_RENEW_NS) {
        atomic_store(&holder->demand_since_ns, now_ns);
        atomic_store(&holder->demand, 0);
    }
    if (atomic_fetch_add(&holder->demand, 1) + 1 >= DEMAND_MIN &&
        !atomic_exchange(&holder->is_running, true))
        (void)group_call_at_home(io, root, start_at_home, NULL); /* or the group is stopping */
}
