/* See oracle.h. */
#include "oracle.h"

#include "acceptor_store.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "raft/raft.h"

enum { REFUSAL_MS_MAX = 15000, HEALTH_MS_MAX = 300000, HEALTHY_MS = 3000, POLL_MS = 250 };
enum { QUORUM_WAIT_MS_MAX = 60000, DRIVES_MS_MAX = 120000, STATUS_MS_MAX = 120000 };

/* --- votes --- */

static struct run *watched; /* the linker's wrappers have no context */

void oracle_watch_votes(struct run *run)
{
    watched = run;
}

static void note_response(uint64_t id, bool is_promise)
{
    struct run *run = watched;
    struct machine *machine = run_current_machine(run);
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

/* --- what the operator is told --- */

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

json_t *oracle_find_drive(const struct admin_response *response, const char *directory)
{
    const json_t *list = json_object_get(response->body, "drives");
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *drive = json_array_get(list, i);
        if (strcmp(text_of(drive, "directory"), directory) == 0 &&
            strcmp(text_of(drive, "state"), "lost") != 0)
            return drive;
    }
    return NULL;
}

/* Until the server notices a swap, it lists the former drive as ok. */
static bool uses_all_drives(struct machine *machine)
{
    for (uint32_t i = 0; i < machine->drive_count; i++) {
        if (!machine_has_superblock(machine, i))
            return false;
    }
    AUTO_VALUE(admin_response) response = machine_admin(machine, "GET", "/drives");
    for (uint32_t i = 0; i < machine->drive_count; i++) {
        const json_t *drive = oracle_find_drive(&response, machine->directories[i]);
        if (strcmp(text_of(drive, "state"), "ok") != 0)
            return false;
    }
    return true;
}

void oracle_expect_drives(struct run *run, struct machine *machine)
{
    for (uint32_t ms = 0; !uses_all_drives(machine); ms += POLL_MS) {
        if (!machine->host->running)
            run_fail(run, "a member is locked out", machine);
        if (ms >= DRIVES_MS_MAX)
            run_fail(run, "an empty drive does not enter service", machine);
        run_pass(run, POLL_MS);
    }
}

static bool reports_error(struct machine *machine)
{
    AUTO_VALUE(admin_response) response = machine_admin(machine, "GET", "/problems");
    const char *health = text_of(response.body, "health");
    return strcmp(health, "ok") != 0 && strcmp(health, "warning") != 0;
}

void oracle_expect_no_error(struct run *run)
{
    for (uint32_t i = 0, ms = 0; i < run->member_count; i++) {
        for (; reports_error(run->members[i]); ms += 1000) {
            if (ms >= STATUS_MS_MAX)
                run_fail(run, "the status reports an error of a healthy cluster", run->members[i]);
            run_pass(run, 1000);
        }
    }
}

static bool reports_replaced(struct machine *machine, const struct machine *old)
{
    AUTO_VALUE(admin_response) response = machine_admin(machine, "GET", "/problems");
    const json_t *problems = json_object_get(response.body, "problems");
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);
        if (strcmp(text_of(problem, "code"), "replaced_host_running") == 0 &&
            strstr(text_of(problem, "message"), old->name) != NULL)
            return true;
    }
    return false;
}

void oracle_expect_report(struct run *run, const struct machine *old)
{
    for (uint32_t i = 0, ms = 0; i < run->member_count; i++) {
        struct machine *member = run->members[i];
        for (; member->host->running && !reports_replaced(member, old); ms += 1000) {
            if (ms >= STATUS_MS_MAX)
                run_fail(run, "the status does not report a replaced machine", member);
            run_pass(run, 1000);
        }
    }
}

static bool advises(const char *line, const char *advice)
{
    const char *found = strcasestr(line, advice);
    return found != NULL && (found - line < 4 || strncmp(found - 4, "not ", 4) != 0);
}

void oracle_check_advice(struct run *run, const struct machine *machine, const char *line)
{
    static const char *const advice[] = {"empty them", "empty its",  "empty all",
                                         "empty the",  "empty this", "have empty",
                                         "be empty",   "erase the",  "with --accept-loss"};
    bool is_member = false;
    for (uint32_t i = 0; i < run->member_count; i++)
        is_member |= run->members[i] == machine;
    if (!run->forbids_emptying || !is_member || strncmp(line, "admin ", strlen("admin ")) == 0)
        return;
    for (size_t i = 0; i < sizeof advice / sizeof advice[0]; i++) {
        if (advises(line, advice[i]))
            run_fail(run, "a member is advised to give up its data", machine);
    }
}
