/* The leader's side of bucket_lease.h. */
#include "bucket_lease.h"

#include "base/mem.h"
#include "bucket_changes.h"
#include "meta/gateways.h"
#include "server_core.h"

#include <assert.h>

/* A process that has restarted can have a second one until its first expires. */
enum { GRANTS_MAX = 2 * (META_HOSTS_MAX + META_GATEWAYS_MAX) };
#define TICK_NS (SERVER_TICK_MS * IO_NS_PER_MS)
/* Nothing is granted for so long after a change last asked. That bridges the ticks of a change that
 * waits, and the steps of an operation with several commands. */
#define CLOSED_NS (4 * TICK_NS)

struct bucket_grants {
    struct bucket_generation generation;
    uint64_t inherited_until_ns; /* leases of earlier terms may be in force until then */
    uint64_t closed_until_ns;
    bool has_stopped;
    struct signal revoked, released;
    uint32_t count;
    struct grant {
        uint64_t id, until_ns;
    } of[GRANTS_MAX];
};

void bucket_lease_request_walk(struct codec *codec, struct bucket_lease_request *request)
{
    codec_u64(codec, &request->id);
    CODEC_NUMBER(codec, request->releases, 1);
}

void bucket_generation_walk(struct codec *codec, struct bucket_generation *generation)
{
    codec_number(codec, &generation->term, UINT64_MAX);
    codec_number(codec, &generation->index, UINT64_MAX);
}

struct bucket_grants *bucket_grants_new(void)
{
    struct bucket_grants *grants = mem_new(struct bucket_grants);
    signal_init(&grants->revoked);
    signal_init(&grants->released);
    return grants;
}

/* --- the table --- */

static void drop_expired(struct bucket_grants *grants, uint64_t now_ns)
{
    for (uint32_t i = grants->count; i-- > 0;) {
        if (grants->of[i].until_ns <= now_ns)
            grants->of[i] = grants->of[--grants->count];
    }
}

static struct grant *find_grant(struct bucket_grants *grants, uint64_t id)
{
    for (uint32_t i = 0; i < grants->count; i++) {
        if (grants->of[i].id == id)
            return &grants->of[i];
    }
    return NULL;
}

void bucket_grants_note_term(struct meta_group *group)
{
    struct bucket_grants *grants = group->grants;
    if (grants == NULL || !group_leads(group) || group->leader->term == grants->generation.term)
        return;
    grants->generation = (struct bucket_generation){.term = group->leader->term};
    grants->inherited_until_ns = io_now_ns(group->home) + BUCKET_LEASE_WAIT_NS;
}

/* --- changes --- */

static bool is_change(const struct meta_group *group, struct slice command)
{
    return group->grants != NULL && command_changes_live_buckets(command_peek_type(command));
}

bool bucket_grants_admit(struct meta_group *group, struct slice command)
{
    if (!is_change(group, command))
        return true;
    struct bucket_grants *grants = group->grants;
    uint64_t now_ns = io_now_ns(group->home);
    bucket_grants_note_term(group);
    drop_expired(grants, now_ns);
    grants->closed_until_ns = now_ns + CLOSED_NS;
    signal_wake_all(group->home, &grants->revoked);
    return grants->count == 0 && now_ns >= grants->inherited_until_ns; /* I160 */
}

enum err bucket_grants_await(struct io *io, struct meta_group *group, struct slice command)
{
    if (!is_change(group, command))
        return OK;
    while (group_leads(group) && !group->grants->has_stopped) {
        if (bucket_grants_admit(group, command))
            return OK;
        if (signal_wait(io, &group->grants->released, io_now_ns(io) + TICK_NS) == ERR_CANCELED)
            break;
    }
    return ERR_NOT_LEADER;
}

void bucket_grants_note_entry(struct meta_group *group, struct slice command, uint64_t index)
{
    if (!is_change(group, command))
        return;
    assert(group->grants->generation.term == group->leader->term);
    group->grants->generation.index = index;
}

void bucket_grants_stop(struct meta_group *group)
{
    if (group->grants == NULL)
        return;
    group->grants->has_stopped = true;
    signal_wake_all(group->home, &group->grants->revoked);
}

/* --- requests of holders --- */

static void release(struct io *io, struct meta_group *group, uint64_t id)
{
    struct bucket_grants *grants = group->grants;
    struct grant *grant = find_grant(grants, id);
    if (grant == NULL)
        return;
    *grant = grants->of[--grants->count];
    if (grants->count > 0)
        return;
    signal_wake_all(io, &grants->released);
    group_wake(group);
}

/* These refusals are routine, so they are not logged. */
static enum err check_open(struct io *io, struct meta_group *group)
{
    const struct bucket_grants *grants = group->grants;
    if (!group_leads(group) || grants->has_stopped)
        return ERR_NOT_LEADER;
    bucket_grants_note_term(group);
    bool has_applied = group->leader->applied >= grants->generation.index; /* I160 */
    return has_applied && io_now_ns(io) >= grants->closed_until_ns ? OK : ERR_BUSY;
}

static enum err record_grant(struct io *io, struct bucket_grants *grants, uint64_t id,
                             uint64_t until_ns)
{
    drop_expired(grants, io_now_ns(io));
    struct grant *grant = find_grant(grants, id);
    if (grant == NULL && grants->count == GRANTS_MAX)
        return FAIL(ERR_BUSY, "too many bucket leases");
    if (grant == NULL) {
        grant = &grants->of[grants->count++];
        *grant = (struct grant){.id = id};
    }
    if (until_ns > grant->until_ns)
        grant->until_ns = until_ns;
    return OK;
}

static enum err acquire(struct io *io, struct meta_group *group, uint64_t id)
{
    struct bucket_grants *grants = group->grants;
    uint64_t arrived_ns = io_now_ns(io);
    TRY(check_open(io, group));
    if (find_grant(grants, id) != NULL) {
        if (signal_wait(io, &grants->revoked, arrived_ns + BUCKET_LEASE_RENEW_NS) == ERR_CANCELED)
            return ERR_CANCELED;
        TRY(check_open(io, group));
    }
    uint64_t term = grants->generation.term;
    uint64_t index = 0;
    TRY(group_read_index(io, group, &index));
    TRY(check_open(io, group));
    if (grants->generation.term != term)
        return ERR_NOT_LEADER;
    return record_grant(io, grants, id, arrived_ns + BUCKET_LEASE_WAIT_NS);
}

enum err bucket_grants_serve(struct io *io, struct meta_group *group, struct slice fields,
                             struct bytes *out_fields)
{
    struct bucket_lease_request request = {0};
    struct codec reader = codec_reader(fields);
    bucket_lease_request_walk(&reader, &request);
    if (codec_finish(&reader, "bucket lease request") != OK || group->grants == NULL)
        return ERR_INVALID;
    if (request.releases) {
        release(io, group, request.id);
        return OK;
    }
    TRY(acquire(io, group, request.id));
    counter_add(group->bucket_leases_total, 1);
    struct codec writer = codec_writer(out_fields);
    bucket_generation_walk(&writer, &group->grants->generation);
    return OK;
}
