/* See oracle.h. */
#include "oracle.h"

#include "acceptor_store.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "raft/raft.h"

#include <stdlib.h>

enum { REFUSAL_MS_MAX = 15000, HEALTH_MS_MAX = 300000, HEALTHY_MS = 3000, POLL_MS = 250 };
enum { QUORUM_WAIT_MS_MAX = 60000 };

/* --- votes --- */

static struct run *watched; /* the linker's wrappers have no context */

void oracle_watch_votes(struct run *run)
{
    watched = run;
}

static void note_response(uint64_t id, bool is_promise)
{
    struct run *run = watched;
    struct machine *machine =
        &run->machines[strtoul(sim_running_names(run->world.sim) + 1, NULL, 10) - 1];
    uint32_t i = 0;
    if (machine->is_exempt)
        return;
    while (i < run->voter_count && run->voters[i].id != id)
        i++;
    assert(i < VOTERS_MAX);
    if (i == run->voter_count)
        run->voters[run->voter_count++].id = id;
    if (machine->responses[i] != run->voters[i].responses)
        run_fail(run, "a vote comes from outdated state", machine);
    if (is_promise)
        machine->responses[i] = ++run->voters[i].responses;
}

__typeof__(raft_message_encode) __real_raft_message_encode, __wrap_raft_message_encode;
__typeof__(acceptor_store_serve) __real_acceptor_store_serve, __wrap_acceptor_store_serve;

/* A pre-vote binds nobody, and an isolated replica asks for it in vain. */
void __wrap_raft_message_encode(struct bytes *out, const struct raft_message *message)
{
    if (message->type != RAFT_PREVOTE)
        note_response(message->from, true);
    __real_raft_message_encode(out, message);
}

enum err __wrap_acceptor_store_serve(struct io *io, struct acceptor_store *store,
                                     const struct register_request *request,
                                     struct register_response *out_response)
{
    TRY(__real_acceptor_store_serve(io, store, request, out_response));
    note_response(request->acceptor, request->type != REGISTER_RENEW);
    return OK;
}

/* --- members --- */

static const struct member *entry_of(const struct machine *observer, const struct machine *machine)
{
    const struct members *members = cluster_members(node_cluster(observer->host->node));
    uint64_t node_id = storage_identity_of(node_storage(machine->host->node))->node_id;
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->of[i].node_id == node_id)
            return &members->of[i];
    }
    return NULL;
}

/* A member that does not serve or has a wrong table; NULL: there is none. */
static const struct machine *find_dissenter(const struct run *run)
{
    for (uint32_t i = 0; i < run->member_count; i++) {
        if (run->members[i]->host->node == NULL)
            return run->members[i];
    }
    for (uint32_t i = 0; i < run->member_count; i++) {
        const struct machine *observer = run->members[i];
        if (cluster_members(node_cluster(observer->host->node))->count != run->member_count)
            return observer;
        for (uint32_t j = 0; j < run->member_count; j++) {
            const struct member *entry = entry_of(observer, run->members[j]);
            if (entry == NULL || entry->life != entry_of(run->members[j], run->members[j])->life)
                return observer;
        }
    }
    return NULL;
}

void oracle_check_members(struct run *run)
{
    const struct machine *dissenter = find_dissenter(run);
    if (dissenter != NULL)
        run_fail(run, "a reachable member was displaced", dissenter);
}

void oracle_expect_refusal(struct run *run, struct machine *machine)
{
    AUTO_VALUE(bytes) before = {.max = 1 << 20};
    AUTO_VALUE(bytes) after = {.max = 1 << 20};
    sim_describe_disk(machine->host->machine, &before);
    machine_start(machine);
    for (uint32_t ms = 0; machine->host->running; ms += POLL_MS) {
        if (ms >= (machine->accepts_loss ? QUORUM_WAIT_MS_MAX : REFUSAL_MS_MAX))
            run_fail(run, "a start is not refused", machine);
        run_pass(run, POLL_MS);
    }
    sim_describe_disk(machine->host->machine, &after);
    if (!slice_equal(bytes_slice(&before), bytes_slice(&after)))
        run_fail(run, "a refused start has changed a drive", machine);
}

/* --- objects --- */

static unsigned request(struct machine *machine, const char *method, uint32_t key, uint64_t content)
{
    AUTO_STRING target = mem_format("/bucket/key%u", key);
    uint32_t bytes = content == 0 ? 0 : content % 2 == 0 ? SMALL : LARGE;
    return call_s3_once(machine->host, method, target, content, bytes);
}

/* False: the request failed. */
static bool read_key(struct run *run, struct machine *machine, uint32_t index)
{
    struct key *key = &run->keys[index];
    for (uint32_t i = 0; i <= key->unknown_count; i++) {
        uint64_t content = i == 0 ? key->content : key->unknown[i - 1];
        unsigned status = request(machine, "GET", index, content);
        if (status >= 500 || machine->host->node == NULL)
            return false;
        if (status != (content != 0 ? 200 : 404))
            continue;
        key->content = content;
        if (i > 0)
            key->unknown[i - 1] = key->unknown[--key->unknown_count];
        return true;
    }
    run_fail(run, "an object is lost, outdated or resurrected", machine);
}

void oracle_use(struct run *run, struct machine *machine, bool is_inline)
{
    uint32_t index = run_draw(run, KEYS);
    struct key *key = &run->keys[index];
    if (!is_ready(machine->host) || key->unknown_count == UNKNOWN_MAX)
        return;
    uint64_t content = run_draw(run, 5) == 0 ? 0 : 2 * ++run->content_count + !is_inline;
    if (request(machine, content != 0 ? "PUT" : "DELETE", index, content) / 100 != 2) {
        key->unknown[key->unknown_count++] = content;
        return;
    }
    key->content = content;
    (void)read_key(run, machine, run_draw(run, KEYS)); /* hosts may be missing */
}

/* --- health --- */

static bool is_redundant(const struct host *host, const char *labels)
{
    return gauge_value(metrics_gauge(host->metrics, "shale_redundancy_state", labels, "")) == 1;
}

static const struct machine *find_unhealthy(const struct run *run)
{
    for (uint32_t i = 0; i < run->member_count; i++) {
        struct host *host = run->members[i]->host;
        if (!is_ready(host) || gauge_of(host, "shale_writes_state") != 1 ||
            !is_redundant(host, "subject=\"data\"") || !is_redundant(host, "subject=\"metadata\""))
            return run->members[i];
    }
    return find_dissenter(run);
}

void oracle_expect_health(struct run *run)
{
    for (uint32_t ms = 0, healthy_ms = 0; healthy_ms < HEALTHY_MS; ms += POLL_MS) {
        run_pass(run, POLL_MS);
        const struct machine *unhealthy = find_unhealthy(run);
        healthy_ms = unhealthy == NULL ? healthy_ms + POLL_MS : 0;
        for (uint32_t i = 0; i < run->member_count; i++) {
            if (!run->members[i]->host->running)
                run_fail(run, "a member is locked out", run->members[i]);
        }
        if (unhealthy != NULL && ms >= HEALTH_MS_MAX)
            run_fail(run, "the cluster does not become healthy", unhealthy);
    }
    for (uint32_t i = 0; i < KEYS; i++) {
        struct machine *machine = run->members[run_draw(run, run->member_count)];
        if (!read_key(run, machine, i))
            run_fail(run, "a healthy cluster cannot read an object", machine);
    }
}
