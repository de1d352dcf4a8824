/* See sim_workload.h. */
#include "sim_workload.h"

#include "base/mem.h"
#include "base/text.h"
#include "s3/date.h"
#include "sim_encryption.h"
#include "sim_layouts.h"
#include "sim_packing.h"

#include <assert.h>
#include <openssl/evp.h>
#include <stdio.h>

enum {
    KEY_CLIENTS = 2,
    BUSY_KEYS = 6, /* of each client; its others change rarely, and so outlive several jobs */
    OWN_KEYS = WORKLOAD_KEYS / KEY_CLIENTS,
    PAUSE_MS_MAX = 1500,
    ATTEMPTS = 3, /* as an SDK makes them */
    RETRY_MS = 1000,
    SETUP_ATTEMPTS = 200,
    FIBER_S_MAX = 600,
    STREAMED_BYTES = 1100000, /* too long for a one-shot record if k is 1 */
};
#define YEAR_MS (UINT64_C(365) * 86400000)
#define COLD_CLASS "STANDARD_IA"

static struct host *some_ready_host(const struct workload *workload)
{
    struct world *world = workload->world;
    struct host *chosen = NULL;
    unsigned ready = 0;
    for (unsigned i = 0; i < world->host_count; i++) {
        struct host *host = &world->hosts[i];
        if ((workload->hosts >> i & 1) == 0)
            continue;
        bool is_ready = host->node != NULL && node_ready(host->node);
        if (chosen == NULL || (is_ready && draw(world, ready + 1) == 0))
            chosen = host;
        ready += is_ready;
    }
    assert(chosen != NULL);
    return chosen;
}

/* Mostly just too large for the metadata: placement is the same for any size, and cheap so. */
static struct content new_content(struct world *world)
{
    uint64_t bytes = draw(world, 12) == 0 ? draw(world, 1000) : 17000 + draw(world, 12000);
    if (world->packs && draw(world, 2) == 0)
        bytes = packing_draw_bytes(world);
    return (struct content){.seed = ++world->next_seed, .bytes = (uint32_t)bytes};
}

static bool is_cold(const char *target)
{
    return strstr(target, "/" COLD_PREFIX) != NULL;
}

/* --- responses --- */

static void expect_header(const struct operation *operation, const struct memory_exchange *memory,
                          const char *name, const char *expected)
{
    if (!slice_equal_text(memory_exchange_answer_header(memory, name), expected)) {
        AUTO_STRING what = mem_format("%s is not \"%s\":", name, expected);
        die(operation->host->world, what, operation->request.target);
    }
}

static void check_object_headers(const struct operation *operation,
                                 const struct memory_exchange *memory)
{
    uint8_t md5[16];
    char hex[2 * sizeof md5 + 1];
    if (EVP_Digest(memory->answer.data, memory->answer.bytes, md5, NULL, EVP_md5(), NULL) != 1)
        abort();
    text_hex(slice_of(md5, sizeof md5), hex);
    AUTO_STRING etag = mem_format("\"%s\"", hex);
    if (!operation->host->world->encrypts ||
        !sim_encryption_hides_digests(operation->request.target))
        expect_header(operation, memory, "ETag", etag);
    expect_header(operation, memory, "x-amz-storage-class",
                  is_cold(operation->request.target) ? COLD_CLASS : "");
}

static void inspect_response(struct operation *operation, const struct memory_exchange *memory)
{
    const struct kept_version *version = operation->context;
    if (operation->status != 200)
        return;
    if (strcmp(operation->request.method, "GET") != 0) {
        /* A copy that takes long reports its failure after the status line. */
        if (memory->answer.bytes > 0 &&
            memmem(memory->answer.data, memory->answer.bytes, "<Error>", strlen("<Error>")) != NULL)
            operation->status = 0;
        return;
    }
    check_object_headers(operation, memory);
    if (version == NULL)
        return;
    expect_header(operation, memory, "x-amz-version-id", version->id);
    expect_header(operation, memory, "x-amz-object-lock-mode",
                  version->is_locked ? "COMPLIANCE" : "");
}

/* --- keys --- */

static unsigned send_body(struct io *io, struct workload *workload, struct request request,
                          struct content content)
{
    uint8_t *body = mem_alloc(content.bytes + 8);
    body_fill_distinct(body, content.bytes, content.seed);
    struct operation operation = {.host = some_ready_host(workload), .request = request};
    operation.request.body = slice_of(body, content.bytes);
    if (operation.host->node != NULL)
        operation_run(io, &operation);
    else
        operation.status = 503; /* the connection is refused */
    mem_free(body);
    if (operation.status / 100 == 4)
        die(workload->world, "a valid write is rejected:", request.target);
    return operation.status;
}

static struct request put_request(const struct key *key)
{
    return (struct request){
        .method = "PUT",
        .target = key->target,
        .headers = {{"x-amz-storage-class", is_cold(key->target) ? COLD_CLASS : NULL}}};
}

static bool put_key(struct io *io, struct workload *workload, struct key *key,
                    struct content content)
{
    unsigned status = send_body(io, workload, put_request(key), content);
    return key_note_outcome(workload->world, key, status, content);
}

/* A copy shares the blocks of its source, unless their classes differ. */
static bool copy_key(struct io *io, struct workload *workload, struct key *key,
                     const struct key *source)
{
    struct request request = put_request(key);
    request.headers[1].name = "x-amz-copy-source";
    request.headers[1].value = source->target;
    unsigned status = send_body(io, workload, request, (struct content){0});
    return key_note_outcome(workload->world, key, status, source->content);
}

static bool use_key(struct io *io, struct workload *workload, struct key *own)
{
    struct world *world = workload->world;
    struct key *key = &own[draw(world, draw(world, 8) == 0 ? OWN_KEYS : BUSY_KEYS)];
    struct key *other = &own[draw(world, OWN_KEYS)];
    uint64_t choice = key->unknown_count == UNKNOWN_MAX ? 0 : draw(world, 10);
    if (choice < 3)
        return key_read(io, some_ready_host(workload), choice == 0 ? key : other);
    if (choice < 5)
        return key_write(io, some_ready_host(workload), key, (struct content){0});
    if (choice < 7 && other != key && other->content.seed != 0 && other->unknown_count == 0)
        return copy_key(io, workload, key, other);
    return put_key(io, workload, key, new_content(world));
}

/* --- versions --- */

static bool put_version(struct io *io, struct workload *workload)
{
    struct world *world = workload->world;
    struct kept_version version = {.content = new_content(world), .is_locked = draw(world, 2) == 0};
    char until[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(io_wall_ms(io) + YEAR_MS, until);
    struct request request = {
        .method = "PUT",
        .target = "/kept/key",
        .headers = {{"x-amz-object-lock-mode", version.is_locked ? "COMPLIANCE" : NULL},
                    {"x-amz-object-lock-retain-until-date", version.is_locked ? until : NULL}},
        .out_version = version.id,
    };
    if (send_body(io, workload, request, version.content) != 200)
        return false;
    snprintf(version.target, sizeof version.target, "/kept/key?versionId=%s", version.id);
    workload->versions[workload->version_count++] = version;
    world->acknowledged++;
    return true;
}

static bool read_version(struct io *io, struct workload *workload, struct kept_version *version)
{
    struct operation get = {.host = some_ready_host(workload),
                            .request = {.method = "GET", .target = version->target},
                            .expected = &version->content,
                            .expected_count = 1,
                            .context = version};
    operation_run(io, &get);
    if (get.status == 404 && !version->may_be_deleted)
        die(workload->world, "acknowledged version lost", version->target);
    if (get.status == 200 && (get.found != 0 || version->is_deleted))
        die(workload->world, "a version is wrong, or back from deletion", version->target);
    version->is_deleted |= get.status == 404;
    workload->world->verified += get.status == 200;
    return get.status == 200 || get.status == 404;
}

static bool delete_version(struct io *io, struct workload *workload, struct kept_version *version)
{
    struct operation delete = {.host = some_ready_host(workload),
                               .request = {.method = "DELETE", .target = version->target}};
    version->may_be_deleted = !version->is_locked;
    operation_run(io, &delete);
    if (version->is_locked && delete.status == 204)
        die(workload->world, "a locked version was deleted", version->target);
    version->is_deleted |= delete.status == 204;
    return delete.status == (version->is_locked ? 403 : 204);
}

static bool use_version(struct io *io, struct workload *workload)
{
    struct world *world = workload->world;
    struct kept_version *version = &workload->versions[draw(world, workload->version_count)];
    uint64_t choice = draw(world, 8);
    if (choice < 2 && workload->version_count < WORKLOAD_VERSIONS_MAX)
        return put_version(io, workload);
    return choice == 2 ? delete_version(io, workload, version)
                       : read_version(io, workload, version);
}

/* --- fibers --- */

struct task {
    struct workload *workload;
    void (*fn)(struct io *io, const struct task *task);
    unsigned client;
    const char *claim;
};

static void task_fiber(struct io *io, void *argument)
{
    struct task task = *(struct task *)argument;
    mem_free(argument);
    task.fn(io, &task);
    task.workload->fibers--;
}

static void spawn(struct task task)
{
    struct world *world = task.workload->world;
    task.workload->fibers++;
    if (sim_spawn(world->outside, 0, task_fiber, mem_copy(&task, sizeof task)) != OK)
        die(world, "no fiber", "");
}

struct countdown {
    const unsigned *count;
    unsigned until;
};

static bool has_counted_down(void *context)
{
    const struct countdown *countdown = context;
    return *countdown->count == countdown->until;
}

static void await_count(struct world *world, const unsigned *count, unsigned until)
{
    if (!sim_run(world->sim, has_counted_down, &(struct countdown){count, until},
                 sim_now_ns(world->sim) + FIBER_S_MAX * IO_NS_PER_S))
        die(world, "requests do not end", "");
}

static void run(struct task task)
{
    unsigned fibers = task.workload->fibers;
    spawn(task);
    await_count(task.workload->world, &task.workload->fibers, fibers);
}

static void run_client(struct io *io, const struct task *task)
{
    struct workload *workload = task->workload;
    unsigned failures = 0;
    while (!workload->ends) {
        if (!workload->rests) {
            bool was_expected = workload->expects_service;
            workload->busy_clients++;
            bool served = task->client == KEY_CLIENTS
                              ? use_version(io, workload)
                              : use_key(io, workload, &workload->keys[task->client * OWN_KEYS]);
            workload->busy_clients--;
            failures = !served && was_expected && workload->expects_service ? failures + 1 : 0;
        }
        if (failures == ATTEMPTS)
            die(workload->world, "requests fail although no host has failed", "");
        uint64_t pause_ms = failures > 0 ? RETRY_MS : 1 + draw(workload->world, PAUSE_MS_MAX);
        (void)io_sleep_ms(io, pause_ms); /* never canceled here */
    }
}

/* Pauses after a failed attempt, and ends the process after the last. */
static bool retries(struct io *io, const struct task *task, unsigned *attempts, const char *target)
{
    if (--*attempts == 0)
        die(task->workload->world, task->claim, target);
    return io_sleep_ms(io, RETRY_MS) == OK;
}

static bool create_bucket(struct io *io, struct workload *workload, const char *target, bool locks)
{
    struct operation operation = {
        .host = some_ready_host(workload),
        .request = {.method = "PUT",
                    .target = target,
                    .headers = {{"x-amz-bucket-object-lock-enabled", locks ? "true" : NULL}}}};
    operation_run(io, &operation);
    return operation.status == 200 || operation.status == 409;
}

static void fill(struct io *io, const struct task *task)
{
    struct workload *workload = task->workload;
    struct world *world = workload->world;
    unsigned attempts = SETUP_ATTEMPTS;
    while (!create_bucket(io, workload, "/bucket", false) &&
           retries(io, task, &attempts, "/bucket"))
        ;
    while (!create_bucket(io, workload, "/kept", true) && retries(io, task, &attempts, "/kept"))
        ;
    for (unsigned i = 0; i < WORKLOAD_KEYS; i++) {
        struct key *key = &workload->keys[i];
        bool cold = workload->uses_cold_class && i % 3 == 0;
        snprintf(key->target, sizeof key->target, "/bucket/%s%u", cold ? COLD_PREFIX : "", i);
        struct content content = new_content(world);
        if (i == WORKLOAD_KEYS - 1 && draw(world, 8) == 0)
            content.bytes = STREAMED_BYTES;
        while (!put_key(io, workload, key, content) && retries(io, task, &attempts, key->target))
            ;
    }
    while (workload->version_count < 3 &&
           (put_version(io, workload) || retries(io, task, &attempts, "/kept/key")))
        ;
}

static void read_everything(struct io *io, const struct task *task)
{
    struct workload *workload = task->workload;
    for (unsigned i = 0; i < WORKLOAD_KEYS; i++) {
        struct key *key = &workload->keys[i];
        unsigned attempts = ATTEMPTS;
        while (!key_read(io, some_ready_host(workload), key) &&
               retries(io, task, &attempts, key->target))
            ;
    }
    for (unsigned i = 0; i < workload->version_count; i++) {
        struct kept_version *version = &workload->versions[i];
        unsigned attempts = ATTEMPTS;
        while (!read_version(io, workload, version) &&
               retries(io, task, &attempts, version->target))
            ;
    }
}

void workload_start(struct workload *workload)
{
    workload->world->inspect = inspect_response;
    run((struct task){workload, fill, .claim = "a new cluster does not accept"});
    for (unsigned client = 0; client <= KEY_CLIENTS; client++)
        spawn((struct task){workload, run_client, .client = client});
}

void workload_rest(struct workload *workload)
{
    workload->rests = true;
    await_count(workload->world, &workload->busy_clients, 0);
}

void workload_verify(struct workload *workload, const char *claim)
{
    assert(workload->rests);
    run((struct task){workload, read_everything, .claim = claim});
}

void workload_stop(struct workload *workload)
{
    workload->ends = true;
    await_count(workload->world, &workload->fibers, 0);
}
