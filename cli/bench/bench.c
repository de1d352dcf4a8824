/* See bench.h. */
#include "bench.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/size.h"
#include "base/text.h"
#include "bench_private.h"
#include "host_limits.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum { STATUS_SOME_FAILED = 1, STATUS_USAGE = 2, CONNECTIONS_MAX = 4096, ENDPOINTS_MAX = 64 };
enum { PART_BYTES_MIN = 5 << 20 };
#define SIZE_MAX_BYTES (UINT64_C(1) << 30)

struct worker {
    struct bench *bench;
    struct bench_client client;
    struct bench_result result; /* of the phase */
};

struct bench {
    struct bench_target target;
    struct http_client_options endpoints[ENDPOINTS_MAX];
    unsigned address_count;
    const char *default_endpoint; /* if there are no operands */
    const char *access_key, *secret_key;
    const char *ca_path;
    bool ca_is_flag; /* rather than the variable, which may be meant for other tools */
    enum bench_operation operations[BENCH_OPERATIONS_MAX];
    unsigned operation_count;
    uint64_t size, parts, connections, seconds, threads;
    uint64_t rate; /* 0: as fast as it goes */
    bool json;
    const char *svg;
    struct worker *workers;
    enum bench_operation phase;
    uint64_t begun_ns, until_ns;
    struct bench_result results[BENCH_OPERATIONS_MAX];
    int status;
};

/* --- phases --- */

/* With a rate the connections take turns. False: the phase is over. */
static bool wait_for_turn(struct io *io, const struct worker *worker, uint64_t done)
{
    const struct bench *bench = worker->bench;
    if (bench->rate > 0) {
        uint64_t turn = done * bench->connections + worker->client.number;
        uint64_t due_ns = bench->begun_ns + turn * 1000 / bench->rate * IO_NS_PER_MS;
        due_ns = due_ns < bench->until_ns ? due_ns : bench->until_ns;
        if (due_ns > io_now_ns(io) && io_sleep_until(io, due_ns) != OK)
            return false;
    }
    return io_now_ns(io) < bench->until_ns;
}

static void work(struct io *io, void *argument)
{
    struct worker *worker = argument;
    struct bench_client *client = &worker->client;
    const struct bench *bench = worker->bench;
    client->io = io;
    worker->result = (struct bench_result){.operation = bench->phase};
    if (client->http == NULL)
        client->http = http_client_new(client->endpoint);
    for (uint64_t done = 0; wait_for_turn(io, worker, done); done++) {
        uint64_t begun_ns = io_now_ns(io);
        if (bench->phase == BENCH_DELETE && client->first == client->end)
            break;
        if (bench_do(client, bench->phase, &worker->result.bytes)) {
            samples_add(&worker->result.samples, io_now_ns(io) - begun_ns);
        } else {
            worker->result.errors++;
            (void)io_sleep_ms(io, 10); /* a server that is gone fails at once */
        }
    }
}

/* A fiber of its reactor serves the worker's connection in all phases. */
static void run_worker(struct io *io, void *argument)
{
    struct worker *worker = *(struct worker **)argument;
    io_call(io, io_reactor(io, worker->client.number % io_reactor_count(io)), work, worker);
}

static void run_phase(struct io *io, struct bench *bench, enum bench_operation operation,
                      uint64_t seconds, struct bench_result *out)
{
    struct fiber_group group;
    fiber_group_init(&group);
    uint64_t begun_ns = io_now_ns(io);
    bench->phase = operation;
    bench->begun_ns = begun_ns;
    bench->until_ns = begun_ns + seconds * IO_NS_PER_S;
    for (uint64_t i = 0; i < bench->connections; i++) {
        struct worker *worker = &bench->workers[i];
        (void)fiber_group_spawn(io, &group, run_worker, &worker); /* there is room for all */
    }
    fiber_group_wait(io, &group);
    *out = (struct bench_result){.operation = operation,
                                 .seconds = (double)(io_now_ns(io) - begun_ns) / IO_NS_PER_S};
    for (uint64_t i = 0; i < bench->connections; i++) {
        const struct bench_result *part = &bench->workers[i].result;
        out->errors += part->errors;
        out->bytes += part->bytes;
        samples_merge(&out->samples, &part->samples);
    }
}

static void complain(struct bench *bench)
{
    for (uint64_t i = 0; i < bench->connections; i++) {
        if (bench->workers[i].client.error == NULL)
            continue;
        fprintf(stderr, "shale: request failed: %s\n", bench->workers[i].client.error);
        bench->status = STATUS_SOME_FAILED;
        return;
    }
}

/* On the reactor that has its connection. */
static void for_each_client(struct io *io, const struct bench *bench, fiber_fn *fn)
{
    for (uint64_t i = 0; i < bench->connections; i++) {
        struct bench_client *client = &bench->workers[i].client;
        io_call(io, io_reactor(io, client->number % io_reactor_count(io)), fn, client);
    }
}

/* TLS handshakes load certificates on the reactor, which would distort the first phase. */
static void warm_up(struct io *io, void *argument)
{
    struct bench_client *client = argument;
    if (!client->endpoint->https || client->http != NULL)
        return;
    client->io = io;
    client->http = http_client_new(client->endpoint);
    bench_warm_up(client);
}

static void remove_parts(struct io *io, void *argument)
{
    (void)io; /* the client knows it */
    (void)bench_remove_parts(argument);
}

static void free_client(struct io *io, void *argument)
{
    (void)io; /* the client knows it */
    struct bench_client *client = argument;
    http_client_free(client->http);
    mem_free(client->error);
}

/* Deleting takes the time that it takes. */
static void clean_up(struct io *io, struct bench *bench, bool made_bucket)
{
    enum { CLEANING_S_MAX = 3600 };
    AUTO_FREE struct bench_result *ignored = mem_new(struct bench_result);
    struct bench_client *first = &bench->workers[0].client;
    bench->rate = 0;
    run_phase(io, bench, BENCH_DELETE, CLEANING_S_MAX, ignored);
    for_each_client(io, bench, remove_parts);
    if (made_bucket)
        (void)bench_remove_bucket(first); /* somebody else may have put something there */
}

static void run(struct io *io, void *argument)
{
    struct bench *bench = argument;
    bool made_bucket = false;
    struct bench_client *first = &bench->workers[0].client;
    first->io = io;
    first->http = http_client_new(first->endpoint);
    if (!bench_make_bucket(first, &made_bucket)) {
        fprintf(stderr, "shale: %s\n", first->error);
        bench->status = STATUS_USAGE;
        return;
    }
    for_each_client(io, bench, warm_up);
    for (unsigned i = 0; i < bench->operation_count; i++)
        run_phase(io, bench, bench->operations[i], bench->seconds, &bench->results[i]);
    complain(bench);
    clean_up(io, bench, made_bucket);
}

static void run_all(struct io *io, void *argument)
{
    struct bench *bench = argument;
    run(io, bench);
    for_each_client(io, bench, free_client);
}

/* --- arguments --- */

static bool parse_operations(struct bench *bench, const char *text)
{
    struct slice rest = slice_of_text(text);
    bench->operation_count = 0;
    while (rest.bytes > 0) {
        struct slice name = slice_first(rest, slice_find(rest, ','));
        unsigned found = 0;
        while (found < BENCH_OPERATION_COUNT &&
               !slice_equal_nocase(name, slice_of_text(bench_operation_names[found])))
            found++;
        if (found == BENCH_OPERATION_COUNT || bench->operation_count == BENCH_OPERATIONS_MAX)
            return false;
        bench->operations[bench->operation_count++] = (enum bench_operation)found;
        rest = slice_skip(rest, name.bytes + 1);
    }
    return bench->operation_count > 0;
}

static enum err set_size(void *settings, const struct flag_value *value)
{
    struct bench *bench = settings;
    if (size_parse(value->text, &bench->size) != OK || bench->size > SIZE_MAX_BYTES)
        return flag_refuse(value, "a size of at most 1GiB, such as 512, 4KiB or 16MiB");
    return OK;
}

static enum err set_operations(void *settings, const struct flag_value *value)
{
    static_assert(BENCH_OPERATIONS_MAX == 8, "the message names the limit");
    if (!parse_operations(settings, value->text))
        return flag_refuse(value, "a list of 1 to 8 of put,get,stat,list,mixed,multipart,delete");
    return OK;
}

static enum err set_bucket(void *settings, const struct flag_value *value)
{
    struct bench *bench = settings;
    size_t bytes = strlen(value->text);
    if (bytes == 0 || bytes >= sizeof bench->target.bucket)
        return flag_refuse(value, "a bucket name of 1 to 63 characters");
    memcpy(bench->target.bucket, value->text, bytes + 1);
    return OK;
}

static enum err note_ca_origin(void *settings, const struct flag_value *value)
{
    struct bench *bench = settings;
    bench->ca_is_flag = value->origin == FLAG_FROM_ARGUMENT;
    return OK;
}

#define FIELD(member) FLAG_FIELD(struct bench, member)

static const struct flag flags[] = {
    {.name = "operations",
     .value = "LIST",
     .set = set_operations,
     .default_value = "put,get,stat,list,delete",
     .help = "Operations to measure in turn, separated by commas: `put`, `get`, `stat`, `list`, "
             "`mixed`, `multipart` and `delete`. `mixed` is 45% get, 30% stat, 15% put and 10% "
             "delete."},
    {.name = "size",
     .value = "BYTES",
     .set = set_size,
     .default_value = "1MiB",
     .help = "Size of each object or part, such as `4KiB` or `16MiB`, up to 1 GiB. `multipart` "
             "needs at least 5 MiB."},
    {.name = "parts",
     .value = "N",
     FIELD(parts),
     .min = 1,
     .max = 10000,
     .default_value = "8",
     .help = "Number of parts in each multipart upload."},
    {.name = "connections",
     .value = "N",
     FIELD(connections),
     .min = 1,
     .max = CONNECTIONS_MAX,
     .default_value = "32",
     .help = "Number of concurrent connections."},
    {.name = "seconds",
     .value = "SECONDS",
     FIELD(seconds),
     .min = 1,
     .max = 86400,
     .default_value = "10",
     .help = "How long to measure each operation."},
    {.name = "rate",
     .value = "N",
     FIELD(rate),
     .min = 1,
     .max = 1000000,
     .default_text = "unlimited",
     .help = "Maximum operations per second over all connections."},
    {.name = "threads",
     .value = "N",
     FIELD(threads),
     .min = 1,
     .max = 64,
     .default_text = "half the number of processors",
     .help = "Number of client threads."},
    {.name = "bucket",
     .value = "NAME",
     .set = set_bucket,
     .default_value = "shale-bench",
     .help = "Bucket to use. The objects written to it are deleted at the end."},
    {.name = "region",
     .value = "NAME",
     FIELD(target.region),
     .takes_empty = true,
     .variable = "AWS_REGION",
     .fallback_variable = "AWS_DEFAULT_REGION",
     .default_value = "us-east-1",
     .help = "Region to sign requests for."},
    {.name = "ca",
     .value = "FILE",
     FIELD(ca_path),
     .set = note_ca_origin,
     .variable = "AWS_CA_BUNDLE",
     .default_text = "the system's trust store",
     .help = "CA certificates (PEM) that verify HTTPS endpoints."},
    {.name = "json", FIELD(json), .help = "Print the results as JSON."},
    {.name = "svg",
     .value = "FILE",
     FIELD(svg),
     .takes_empty = true,
     .help = "Also write a chart of the latencies to this file."},
    {.heading = "Environment"},
    {.variable = "AWS_ENDPOINT_URL",
     FIELD(default_endpoint),
     .default_value = "http://127.0.0.1:9000",
     .help = "Endpoint to measure if none is given."},
    {.variable = "AWS_ACCESS_KEY_ID",
     .fallback_variable = "SHALE_ROOT_USER",
     FIELD(access_key),
     .has_file = true,
     .help = "Access key that signs the requests."},
    {.variable = "AWS_SECRET_ACCESS_KEY",
     .fallback_variable = "SHALE_ROOT_PASSWORD",
     FIELD(secret_key),
     .secret = true,
     .help = "Secret key that signs the requests."},
    {0},
};

static enum err add_endpoint(struct bench *bench, const char *url)
{
    static const char expected[] = "an endpoint of the form http://HOST:PORT or https://HOST:PORT";
    bool https = slice_starts_with(slice_of_text(url), SLICE_LITERAL("https://"));
    const char *scheme = https ? "https://" : "http://";
    /* Credentials in the URL would end up in connection errors. */
    if (strncmp(url, scheme, strlen(scheme)) != 0 || strchr(url, '@') != NULL)
        return command_refuse_operand(&bench_command, url, expected);
    struct slice rest = slice_of_text(url + strlen(scheme));
    struct slice host = slice_first(rest, slice_find(rest, '/'));
    if (host.bytes == 0 || host.bytes + 1 < rest.bytes)
        return command_refuse_operand(&bench_command, url, expected);
    if (bench->address_count == ENDPOINTS_MAX)
        return command_refuse(&bench_command, "cannot use more than %d endpoints", ENDPOINTS_MAX);
    bench->endpoints[bench->address_count++] =
        (struct http_client_options){.address = slice_to_text(host), .https = https};
    return OK;
}

static bool measures(const struct bench *bench, enum bench_operation operation)
{
    for (unsigned i = 0; i < bench->operation_count; i++) {
        if (bench->operations[i] == operation)
            return true;
    }
    return false;
}

static enum err complete_settings(struct bench *bench, const struct command_line *line)
{
    for (uint32_t i = 0; i < line->operand_count; i++)
        TRY(add_endpoint(bench, line->operands[i]));
    if (line->operand_count == 0)
        TRY(add_endpoint(bench, bench->default_endpoint));
    if (command_line_has(line, "parts") && !measures(bench, BENCH_MULTIPART))
        command_warn("--parts has no effect unless --operations includes multipart");
    if (measures(bench, BENCH_MULTIPART) && bench->parts > 1 && bench->size < PART_BYTES_MIN)
        command_warn("most servers reject multipart uploads unless --size is at least 5 MiB");
    if (bench->access_key == NULL || bench->secret_key == NULL)
        return command_refuse(&bench_command, "cannot sign requests: no credentials; set "
                                              "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    bench->target.access_key = slice_of_text(bench->access_key);
    bench->target.secret_key = slice_of_text(bench->secret_key);
    return OK;
}

/* --- life --- */

static uint64_t half_of_the_processors(void)
{
    uint32_t count = host_limits_detect().processor_count;
    return count < 2 ? 1 : (uint64_t)count / 2;
}

static void report(struct bench *bench)
{
    if (bench->status == STATUS_USAGE)
        return;
    (bench->json ? bench_print_json : bench_print_text)(bench->results, bench->operation_count,
                                                        stdout);
    FILE *file = bench->svg == NULL ? NULL : fopen(bench->svg, "w");
    if (file != NULL)
        bench_print_svg(bench->results, bench->operation_count, file);
    if (bench->svg != NULL && (file == NULL || fclose(file) != 0)) {
        fprintf(stderr, "shale: cannot write %s: %m\n", bench->svg);
        bench->status = STATUS_SOME_FAILED;
    }
}

/* Give the HTTPS endpoints their certificate authorities, which the caller frees afterwards. */
static int load_trust(struct bench *bench, struct http_trust **out_trust)
{
    const char *path = bench->ca_path;
    const char *cause = NULL;
    for (unsigned i = 0; i < bench->address_count && path != NULL; i++) {
        if (!bench->endpoints[i].https)
            continue;
        if (*out_trust == NULL && http_trust_load_authorities(path, out_trust, &cause) != OK) {
            fprintf(stderr,
                    "shale: cannot load certificates from %s: %s; give a readable PEM file\n", path,
                    cause);
            return STATUS_USAGE;
        }
        bench->endpoints[i].trust = *out_trust;
    }
    if (!bench->ca_is_flag || *out_trust != NULL)
        return 0;
    fprintf(stderr, "shale: cannot use --ca with an http:// endpoint; use https://\n");
    return STATUS_USAGE;
}

/* Each connection takes several descriptors, and the usual soft limit is 1024. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit); /* requests report a shortage */
}

static void prepare(struct bench *bench)
{
    uint8_t *body = mem_alloc(bench->size + 1);
    uint64_t random = 88172645463325252;
    for (uint64_t i = 0; i < bench->size; i++) { /* nothing to compress */
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        body[i] = (uint8_t)random;
    }
    bench->target.body = slice_of(body, bench->size);
    bench->target.part_count = (uint32_t)bench->parts;
    bench->workers = mem_alloc_array(bench->connections, sizeof *bench->workers);
    for (uint64_t i = 0; i < bench->connections; i++) {
        bench->workers[i].bench = bench;
        bench->workers[i].client =
            (struct bench_client){.target = &bench->target,
                                  .endpoint = &bench->endpoints[i % bench->address_count],
                                  .number = (unsigned)i,
                                  .random = random + i};
    }
}

static int measure(struct bench *bench)
{
    struct runtime *runtime = NULL;
    AUTO(http_trust) trust = NULL;
    int status = load_trust(bench, &trust);
    if (status != 0)
        return status;
    raise_descriptor_limit();
    log_set_level(LOG_ERROR);
    struct runtime_options options = {.reactor_count = (unsigned)bench->threads};
    if (runtime_new(&options, &runtime) != OK) {
        fprintf(stderr,
                "shale: cannot start: out of threads, memory or file descriptors; check ulimit\n");
        return STATUS_USAGE;
    }
    prepare(bench);
    runtime_run(runtime, run_all, bench);
    runtime_free(runtime);
    report(bench);
    mem_free((void *)(uintptr_t)bench->target.body.data);
    mem_free(bench->workers);
    return bench->status;
}

static int bench_main(int argc, char **argv)
{
    struct command_line line;
    AUTO_FREE struct bench *bench = mem_new(struct bench);
    int status = STATUS_USAGE;
    bench->threads = half_of_the_processors();
    if (!command_parse(&bench_command, argc, argv, bench, &line))
        status = line.status;
    else if (complete_settings(bench, &line) == OK)
        status = measure(bench);
    for (unsigned i = 0; i < bench->address_count; i++)
        mem_free((void *)(uintptr_t)bench->endpoints[i].address);
    return status;
}

static const struct exit_status statuses[] = {
    {0, "All requests succeeded."},
    {STATUS_SOME_FAILED, "Some requests failed, or the file of --svg could not be written."},
    {STATUS_USAGE, "The benchmark could not start, or usage error."},
    {0},
};

const struct command bench_command = {
    .name = "shale bench",
    .summary = "measure the throughput and latency of an S3 server",
    .operands = "[ENDPOINT...]",
    .description = "Measure the throughput and latency of Shale or any other S3 server. An "
                   "ENDPOINT is `http://HOST:PORT` or `https://HOST:PORT`. If several hosts of a "
                   "cluster are given, the connections are divided among them.",
    .flags = flags,
    .statuses = statuses,
    .usage_status = STATUS_USAGE,
    .help_overrides = true,
    .main = bench_main,
};
