/* Operations that take several commits. Each loses power after its first commit, then after its
 * second, and so on. What clients see afterwards must be a state that the manual allows, and a
 * retry must complete the operation (I310). No request may conflict with itself (I311).
 *
 * sim_interrupted [FIRST_SEED [SEEDS [STORY]]] */
#include "base/mem.h"
#include "base/text.h"
#include "runtime/fan_out.h"
#include "server_calls.h"
#include "sim_admin_call.h"
#include "sim_story_ranges.h"

#include <stdio.h>

/* --- stopping a request at a commit --- */

static struct {
    struct fiber *fiber;   /* of the request */
    unsigned commits_left; /* after which it stops; 0: before the first */
    bool has_stopped;
} trap;

__typeof__(meta_group_propose) __real_meta_group_propose, __wrap_meta_group_propose;

/* Until the power is cut, or the story clears trap.fiber. */
static enum err stop_if_due(struct io *io)
{
    while (io_self(io) == trap.fiber && trap.commits_left == 0) {
        trap.has_stopped = true;
        TRY(io_sleep_ms(io, 10));
    }
    return OK;
}

enum err __wrap_meta_group_propose(struct io *io, struct meta_group *group, struct slice command,
                                   struct bytes *out_result)
{
    TRY(stop_if_due(io));
    TRY(__real_meta_group_propose(io, group, command, out_result));
    trap.commits_left -= io_self(io) == trap.fiber;
    return stop_if_due(io);
}

__typeof__(fan_out_try) __real_fan_out_try, __wrap_fan_out_try;

/* The trap follows one fiber, which therefore makes the calls itself. */
enum err __wrap_fan_out_try(struct io *io, uint32_t count, uint32_t width, fan_out_try_fn *fn,
                            void *context)
{
    if (io_self(io) != trap.fiber)
        return __real_fan_out_try(io, count, width, fn, context);
    for (uint32_t i = 0; i < count; i++)
        TRY(fn(io, i, context));
    return OK;
}

/* --- requests --- */

/* In its texts, `@` stands for a number that is new in each trial. */
struct step {
    const char *method, *target, *body;
    const char *headers[3][2];
    const char *access_key;
    const char *file;  /* a provisioning file, in place of the body */
    const char *shows; /* a probe holds if it succeeds, and its response contains this */
    bool is_admin;
};

struct call {
    const struct step *step;
    unsigned trial;
    bool is_trapped;
    unsigned status;
    bool holds;
};

static char *expand(const char *text, unsigned trial)
{
    AUTO_VALUE(bytes) out = {.max = SIZE_MAX};
    for (const char *c = text; c != NULL && *c != '\0'; c++)
        bytes_append_format(&out, *c == '@' ? "%04d" : "%c", *c == '@' ? (int)trial : *c);
    return text != NULL ? slice_to_text(bytes_slice(&out)) : NULL;
}

static char *body_of(const struct call *call)
{
    AUTO_STRING file = expand(call->step->file, call->trial);
    AUTO_VALUE(bytes) base64 = {.max = SIZE_MAX};
    if (file == NULL)
        return expand(call->step->body, call->trial);
    text_base64(&base64, slice_of_text(file));
    return mem_format("{\"file\":\"f%u\",\"inputs\":{\"file:f%u\":\"%.*s\"}}", call->trial,
                      call->trial, SLICE_PRINT(bytes_slice(&base64)));
}

/* Returns the body of the response. */
static char *send_step(struct io *io, struct host *host, struct call *call)
{
    const struct step *step = call->step;
    AUTO_STRING target = expand(step->target, call->trial);
    AUTO_STRING body = body_of(call);
    if (step->is_admin) {
        AUTO_VALUE(admin_response)
        response = admin_call_with_body(io, host->node, host->metrics, step->method, target, body);
        call->status = response.status;
        return json_dumps(response.body, JSON_COMPACT);
    }
    AUTO_STRING access_key = expand(step->access_key, call->trial);
    AUTO_STRING first_header = expand(step->headers[0][1], call->trial);
    struct requester requester = {.sim = host->world->sim, .node = host->node, .at_once = true};
    struct request request = {step->method, target, slice_of_text(body), .access_key = access_key};
    for (unsigned i = 0; i < 3; i++) {
        request.headers[i].name = step->headers[i][0];
        request.headers[i].value = i == 0 ? first_header : step->headers[i][1];
    }
    AUTO_VALUE(memory_exchange) memory;
    request_perform(io, &requester, &request, &memory, &call->status);
    return slice_to_text(bytes_slice(&memory.answer));
}

static enum err perform(struct io *io, struct host *host, void *argument)
{
    struct call *call = argument;
    if (call->is_trapped)
        trap.fiber = io_self(io);
    AUTO_STRING response = send_step(io, host, call);
    AUTO_STRING shown = expand(call->step->shows, call->trial);
    if (call->is_trapped)
        trap.fiber = NULL;
    call->holds = call->status / 100 == 2 && (shown == NULL || strstr(response, shown) != NULL);
    return OK;
}

/* With the retries of a client. */
static struct call run(struct host *host, const struct step *step, unsigned trial)
{
    struct call call = {.step = step, .trial = trial};
    for (unsigned i = 0; on(host, perform, &call) == OK && call.status >= 500; i++) {
        CHECK(host->world, i < PATIENCE_S);
        pass_time(host->world, SECOND_NS);
    }
    return call;
}

static bool has_stopped_or_ended(void *task)
{
    return trap.has_stopped || ((const struct task *)task)->done;
}

static void run_to_commit(struct task *task, unsigned commits)
{
    trap.commits_left = commits;
    trap.has_stopped = false;
    task_begin(task);
    wait_until(task->host->world, has_stopped_or_ended, task);
}

/* False: the request has fewer commits, and was completed. */
static bool interrupt(struct host *host, const struct step *step, unsigned trial, unsigned commits)
{
    struct call call = {.step = step, .trial = trial, .is_trapped = true};
    struct task task = {.host = host, .run = perform, .argument = &call};
    run_to_commit(&task, commits);
    if (task.done) {
        CHECK(host->world, call.status < 500);
        return false;
    }
    cut_power(host);
    CHECK(host->world, task.done);
    start(host);
    wait_until(host->world, is_united, host->world);
    return true;
}

/* --- the operations --- */

enum { STEPS_MAX = 8 };

struct operation {
    const char *name;
    struct step setup[STEPS_MAX], request, probes[STEPS_MAX];
    /* A state has a digit for each probe, which is 1 if it holds. */
    const char *final_state, *other_states;
    unsigned status_if_done; /* of a retry, unless it succeeds */
};

/* clang-format off */
#define S3(verb, ...) {.method = #verb, .target = __VA_ARGS__}
#define ADMIN(verb, ...) {.is_admin = true, .method = #verb, .target = __VA_ARGS__}
#define TAG "<Tag><Key>k</Key><Value>v</Value></Tag>"
#define KEY(name) \
    ADMIN(POST, "/access/key?user=u@", \
          "{\"access_key\":\"" name "\",\"secret_key\":\"simulator-secret\"}")
#define DECLARE(generation, shares) \
    ADMIN(POST, "/tenants/bucket?bucket=b@&tenant=t@&tenant_id=1&id=d@&quota=7777&generation=" \
          #generation, "{\"settings\":{\"versioning\":true},\"shares\":{" shares "}}")
#define SHARE "\"r@\":{\"access\":\"read\",\"tenant_id\":\"2\"}"
#define GRANT \
    ADMIN(POST, "/tenants/grant?bucket=b@&tenant=r@&tenant_id=2&id=g@&generation=1&issuer=i" \
          "&access=read")
#define HAS_GRANT ADMIN(GET, "/tenants", .shows = "\"id\":\"g@\"")
#define HAS_CREDENTIALS ADMIN(GET, "/access", .shows = "tenant-r@-")
#define HAS_KEY ADMIN(GET, "/access", .shows = "\"user\":\"tenant-r@-")

static const struct operation OPERATIONS[] = {
    {"create a bucket",
     .request = S3(PUT, "/b@",
                   "<CreateBucketConfiguration><Tags>" TAG "</Tags></CreateBucketConfiguration>",
                   {{"x-amz-bucket-object-lock-enabled", "true"},
                    {"x-amz-object-ownership", "ObjectWriter"}, {"x-amz-acl", "public-read"}}),
     .probes = {S3(PUT, "/b@/o"), S3(GET, "/b@?object-lock"), S3(GET, "/b@?tagging"),
                S3(GET, "/b@?acl", .shows = "AllUsers"), S3(GET, "/", .shows = "b@"),
                S3(GET, "/b@?versions", .shows = "<VersionId>null")},
     "111110", "000000", 409},
    {"provision",
     .request = ADMIN(POST, "/provision",
                      .file = "{buckets: {b@: {object_lock: true, quota: 7777B, anonymous: read}},"
                              " users: {u@: {policies: [readwrite], keys: [{access_key: key@,"
                              " secret_key: simulator-secret}]}}}"),
     .probes = {S3(GET, "/bucket/small", .access_key = "key@"), S3(PUT, "/b@/o"),
                S3(GET, "/b@?object-lock"), ADMIN(GET, "/buckets/quota?bucket=b@", .shows = "7777"),
                S3(GET, "/b@?policy")},
     "11111", "00000 10000 11100 11110"},
    {"withdraw provisioned access",
     {ADMIN(POST, "/provision",
            .file = "{buckets: {b@: {anonymous: read}}, users: {u@: {policies: [readwrite],"
                    " keys: [{access_key: key@, secret_key: simulator-secret}]}}}")},
     ADMIN(POST, "/provision", .file = "{}"),
     .probes = {S3(GET, "/b@?policy"), S3(GET, "/bucket/small", .access_key = "key@")}, "00", "01"},
    {"remove a user that a bucket policy names",
     {ADMIN(POST, "/access/user?name=u@"), S3(PUT, "/b@"),
      S3(PUT, "/b@?policy", "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"u@\"},"
                            "\"Action\":\"s3:*\",\"Resource\":\"arn:aws:s3:::b@\"}}")},
     ADMIN(POST, "/access/remove?user=u@"),
     .probes = {ADMIN(GET, "/access", .shows = "\"u@\""), S3(GET, "/b@?policy", .shows = "\"u@\"")},
     "00", "10 11", 404},
    {"delete a bucket",
     {S3(PUT, "/b@"), S3(PUT, "/b@?tagging", "<Tagging><TagSet>" TAG "</TagSet></Tagging>")},
     S3(DELETE, "/b@"),
     .probes = {S3(GET, "/b@?tagging"), S3(PUT, "/b@/o"), S3(DELETE, "/b@/o")}, "000", "111", 404},
    {"delete a bucket that has an object", {S3(PUT, "/b@"), S3(PUT, "/b@/o")}, S3(DELETE, "/b@"),
     .probes = {S3(GET, "/b@/o"), S3(PUT, "/b@/p")}, "11", "", 409},
    {"enable versioning", {S3(PUT, "/b@")},
     S3(PUT, "/b@?versioning",
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"),
     .probes = {S3(GET, "/b@?versioning", .shows = "Enabled"), S3(PUT, "/b@/o"),
                S3(GET, "/b@?versions", .shows = "<VersionId>null")},
     "110", ""},
    {"set a quota", {S3(PUT, "/b@")}, ADMIN(POST, "/buckets/quota?bucket=b@&bytes=3"),
     .probes = {S3(PUT, "/b@/o", "four"), S3(DELETE, "/b@/o")}, "01", "11"},
    {"rename an object", {S3(PUT, "/bucket/a@", "data")},
     S3(PUT, "/bucket/z@?renameObject", .headers = {{"x-amz-rename-source", "/bucket/a@"}}),
     .probes = {S3(GET, "/bucket/a@", .shows = "data"), S3(GET, "/bucket/z@", .shows = "data")},
     "01", "10", 404},
    {"take a snapshot", {S3(PUT, "/b@"), S3(PUT, "/b@/o")},
     ADMIN(POST, "/snapshots/create?bucket=b@&name=s"),
     .probes = {S3(PUT, "/b@/p"), ADMIN(GET, "/snapshots/diff?bucket=b@&name=s")}, "11", "10", 409},
    {"delete a snapshot",
     {S3(PUT, "/b@"), S3(PUT, "/b@/o"), ADMIN(POST, "/snapshots/create?bucket=b@&name=s")},
     ADMIN(POST, "/snapshots/delete?bucket=b@&name=s"),
     .probes = {S3(GET, "/b@/o"), ADMIN(GET, "/snapshots/diff?bucket=b@&name=s")}, "10", "", 404},
    {"begin a restore",
     {S3(PUT, "/b@"), S3(PUT, "/b@/o", "old"), ADMIN(POST, "/snapshots/create?bucket=b@&name=s"),
      S3(PUT, "/b@/o", "new")},
     ADMIN(POST, "/snapshots/restore?bucket=b@&name=s"),
     .probes = {ADMIN(GET, "/snapshots?bucket=b@", .shows = "\"name\":\"before-"),
                S3(GET, "/b@/o", .shows = "new")},
     "11", "01"},
    {"attach a template",
     .request = ADMIN(POST, "/access/user?name=u@&policies=diagnostics"),
     .probes = {ADMIN(GET, "/access", .shows = "\"u@\""),
                ADMIN(GET, "/access", .shows = "\"writeonly\",\"diagnostics\"")},
     "11", "01"},
    {"remove a user",
     {ADMIN(POST, "/access/user?name=u@&policies=readwrite"), KEY("one@"), KEY("two@")},
     ADMIN(POST, "/access/remove?user=u@"),
     .probes = {S3(GET, "/bucket/small", .access_key = "one@"),
                S3(GET, "/bucket/small", .access_key = "two@"),
                ADMIN(GET, "/access", .shows = "\"u@\"")},
     "000", "001", 404},
    {"declare a tenant's bucket", .request = DECLARE(1, SHARE),
     .probes = {S3(HEAD, "/b@"), S3(GET, "/b@?versioning", .shows = "Enabled"),
                ADMIN(GET, "/buckets/quota?bucket=b@", .shows = "7777"), GRANT},
     "1111", "0000 1100 1110"},
    {"grant access", {DECLARE(1, SHARE)}, GRANT,
     .probes = {HAS_GRANT, HAS_CREDENTIALS, HAS_KEY}, "111", "100 110"},
    {"revoke a grant", {DECLARE(1, SHARE), GRANT}, ADMIN(POST, "/tenants/revoke?id=g@"),
     .probes = {HAS_GRANT, HAS_CREDENTIALS}, "00", "11 10"},
    {"withdraw a share", {DECLARE(1, SHARE), GRANT}, DECLARE(2, ""),
     .probes = {HAS_GRANT, HAS_CREDENTIALS}, "00", "11 10"},
    /* A key that outlasts the bucket would open the next one of its name. */
    {"release a tenant's bucket", {DECLARE(1, SHARE), GRANT},
     ADMIN(POST, "/tenants/assign?bucket=b@"),
     .probes = {HAS_KEY, S3(DELETE, "/b@"), S3(PUT, "/b@")}, "011", "100 000"},
};
/* clang-format on */
enum { OPERATION_COUNT = sizeof OPERATIONS / sizeof OPERATIONS[0] };

static void expect_state(struct host *host, const struct operation *operation, unsigned trial,
                         unsigned commits, const char *other_states)
{
    char state[STEPS_MAX + 1] = "";
    for (unsigned i = 0; operation->probes[i].method != NULL; i++)
        state[i] = run(host, &operation->probes[i], trial).holds ? '1' : '0';
    AUTO_STRING text = mem_format("%s, after commit %u: state %s, expected %s %s", operation->name,
                                  commits, state, operation->final_state, other_states);
    check(host->world,
          strcmp(state, operation->final_state) == 0 || strstr(other_states, state) != NULL, text,
          __LINE__);
}

static void interrupt_all(struct world *world)
{
    unsigned trial = 0;
    for (const struct operation *operation = OPERATIONS; operation < OPERATIONS + OPERATION_COUNT;
         operation++) {
        bool was_interrupted = true;
        for (unsigned commits = 1; was_interrupted; commits++, trial++) {
            struct host *host = &world->hosts[sim_draw(world->sim, world->host_count)];
            for (const struct step *step = operation->setup; step->method != NULL; step++)
                check(world, run(host, step, trial).holds, step->target, __LINE__);
            was_interrupted = interrupt(host, &operation->request, trial, commits);
            check(world, was_interrupted || commits > 1, operation->name, __LINE__);
            if (was_interrupted) {
                expect_state(host, operation, trial, commits, operation->other_states);
                struct call retry = run(host, &operation->request, trial);
                check(world, retry.holds || retry.status == operation->status_if_done,
                      operation->name, __LINE__);
            }
            expect_state(host, operation, trial, commits, "");
        }
    }
    printf("%u power cuts; ", trial - OPERATION_COUNT);
}

/* --- stories --- */

static void one_host_loses_power(struct world *world)
{
    interrupt_all(world);
}

static void hosts_of_a_split_cluster_lose_power(struct world *world)
{
    split_at(&world->hosts[0], "m");
    interrupt_all(world);
}

/* I312 */
static void a_slow_lookup_spares_the_next_bucket_of_the_name(struct world *world)
{
    static const struct step create = S3(PUT, "/b@"), delete = S3(DELETE, "/b@"),
                             head = S3(HEAD, "/b@");
    struct call deletion = {.step = &delete, .is_trapped = true};
    struct call lookup = {.step = &head, .is_trapped = true};
    struct task deleting = {.host = &world->hosts[0], .run = perform, .argument = &deletion};
    struct task looking = {.host = &world->hosts[1], .run = perform, .argument = &lookup};
    CHECK(world, run(&world->hosts[2], &create, 0).holds);
    run_to_commit(&deleting, 1);
    deletion.is_trapped = false; /* the trap passes to the lookup */
    run_to_commit(&looking, 0);
    pass_time(world, 3 * SECOND_NS);
    CHECK(world, deletion.status == 204 && !looking.done);
    CHECK(world, run(&world->hosts[2], &create, 0).holds);
    trap.fiber = NULL;
    pass_time(world, 3 * SECOND_NS);
    CHECK(world, looking.done && run(&world->hosts[2], &head, 0).holds);
}

/* Each of these is sent once, and is refused only if it meets its own effect. */
static const struct step EXCLUSIVE[] = {
    S3(PUT, "/b@", .headers = {{"x-amz-object-ownership", "ObjectWriter"}}),
    S3(PUT, "/b@/a", .headers = {{"if-none-match", "*"}}),
    S3(DELETE, "/b@/a", .headers = {{"if-match", "*"}}),
    S3(DELETE, "/b@"),
    ADMIN(POST, "/access/user?name=u@"),
    ADMIN(POST, "/access/remove?user=u@"),
};

struct client {
    struct task task;
    unsigned trial, completed;
};

static enum err send_exclusive(struct io *io, struct host *host, void *argument)
{
    struct client *client = argument;
    for (size_t i = 0; i < sizeof EXCLUSIVE / sizeof EXCLUSIVE[0]; i++) {
        struct call call = {.step = &EXCLUSIVE[i], .trial = client->trial};
        TRY(perform(io, host, &call));
        check(host->world, call.status / 100 != 4, call.step->target, __LINE__);
        if (!call.holds)
            return OK; /* its outcome is unknown */
    }
    client->completed++;
    return OK;
}

/* Lost responses make hosts repeat their proposals, and longer cuts change the leader. */
static void disturb(struct world *world)
{
    uint64_t first = sim_draw(world->sim, world->host_count);
    struct sim_machine *from = world->hosts[first].machine;
    uint64_t draw = sim_draw(world->sim, 1000);
    struct sim_link cut = {.cut_until_ns =
                               sim_now_ns(world->sim) + sim_draw(world->sim, 6 * SECOND_NS)};
    if (draw == 0)
        sim_set_link(from, NULL, &cut);
    else if (draw < 20)
        sim_reset_connections(from, world->hosts[(first + 1) % world->host_count].machine);
}

/* From the first moment of a new cluster. */
static void no_request_conflicts_with_itself(struct world *world)
{
    enum { CLIENTS_MAX = 3, ROUNDS = 10, STEP_MS = 10, STEPS_MAX_TOTAL = 100000 };
    struct client clients[CLIENTS_MAX] = {0};
    world_deinit(world);
    world->host_count = 2 + world->seed % 2;
    world_init(world, world->host_count);
    for (uint32_t i = 0; i < world->host_count; i++)
        start(&world->hosts[i]);
    for (unsigned step = 0, trial = 0, finished = 0; finished < world->host_count; step++) {
        CHECK(world, step < STEPS_MAX_TOTAL);
        disturb(world);
        pass_time(world, STEP_MS * IO_NS_PER_MS);
        finished = 0;
        for (uint32_t i = 0; i < world->host_count; i++) {
            struct host *host = &world->hosts[i];
            finished += clients[i].completed == ROUNDS;
            if (host->node == NULL || host->busy || clients[i].completed == ROUNDS)
                continue;
            clients[i].trial = trial++;
            clients[i].task =
                (struct task){.host = host, .run = send_exclusive, .argument = &clients[i]};
            task_begin(&clients[i].task);
        }
    }
}

int main(int argc, char **argv)
{
    static const struct story stories[] = {
        STORY(one_host_loses_power, 1, 1),
        STORY(hosts_of_a_split_cluster_lose_power, 3, 1),
        STORY(a_slow_lookup_spares_the_next_bucket_of_the_name, 3, 1),
        STORY(no_request_conflicts_with_itself, 1, 1),
    };
    return stories_main(argc, argv, stories, sizeof stories / sizeof stories[0]);
}
