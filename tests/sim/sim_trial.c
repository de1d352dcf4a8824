/* See sim_trial.h. */
#include "sim_trial.h"

#include "base/mem.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    ATTEMPTS = 3, /* of a request, as an SDK makes them */
    RETRY_MS = 1000,
    REQUEST_S_MAX = 10, /* of virtual time, for all attempts: it must not wait for a rebuild */
    WRITES_IN_FLIGHT = 6,
    READY_S_MAX = 90,
    HEALTHY_S_MAX = 240,
    HEALTHY_S = 4, /* in a row: gauges lag */
    FIBER_S_MAX = 3600,
    SETS_TRIED = 2,     /* of each kind of failure, per check */
    WRITES_REFUSED = 3, /* shale_writes_state */
};

void trial_say(const struct trial *trial, const char *format, ...)
{
    if (!trial->world->verbose)
        return;
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "%" PRIu64 " -- ", sim_now_ns(trial->world->sim));
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
}

/* --- time and fibers --- */

static bool never(void *context)
{
    (void)context;
    return false;
}

void trial_wait_ms(struct trial *trial, uint64_t ms)
{
    struct sim *sim = trial->world->sim;
    (void)sim_run(sim, never, NULL, sim_now_ns(sim) + ms * IO_NS_PER_MS); /* it is never done */
}

static bool is_idle(void *context)
{
    return ((const struct trial *)context)->fibers == 0;
}

static void await_fibers(struct trial *trial)
{
    struct sim *sim = trial->world->sim;
    if (!sim_run(sim, is_idle, trial, sim_now_ns(sim) + FIBER_S_MAX * IO_NS_PER_S))
        die(trial->world, "requests do not end", "");
}

struct task {
    struct trial *trial;
    void (*fn)(struct io *io, struct trial *trial);
};

static void task_fiber(struct io *io, void *argument)
{
    struct task task = *(struct task *)argument;
    mem_free(argument);
    task.fn(io, task.trial);
    task.trial->fibers--;
}

static void spawn(struct trial *trial, void (*fn)(struct io *io, struct trial *trial))
{
    await_fibers(trial);
    trial->fibers++;
    struct task *task = mem_new(struct task);
    *task = (struct task){trial, fn};
    if (sim_spawn(trial->world->outside, 0, task_fiber, task) != OK)
        die(trial->world, "no fiber", "");
}

void trial_run(struct trial *trial, void (*fn)(struct io *io, struct trial *trial))
{
    spawn(trial, fn);
    await_fibers(trial);
}

/* --- hosts --- */

unsigned trial_draw_host(struct trial *trial, uint32_t hosts)
{
    assert(hosts != 0);
    for (uint64_t skip = draw(trial->world, (uint64_t)__builtin_popcount(hosts)); skip > 0; skip--)
        hosts &= hosts - 1;
    return (unsigned)__builtin_ctz(hosts);
}

uint32_t trial_serving(const struct trial *trial)
{
    return site_hosts(&trial->site) & ~trial->down & ~trial->impaired;
}

static bool serves(const struct trial *trial, unsigned host)
{
    return (trial_serving(trial) >> host & 1) != 0;
}

static struct host *some_serving_host(struct trial *trial)
{
    return &trial->world->hosts[trial_draw_host(trial, trial_serving(trial))];
}

/* --- writes and reads --- */

static struct key *new_object(struct trial *trial)
{
    assert(trial->object_count < TRIAL_OBJECTS_MAX);
    struct key *key = &trial->objects[trial->object_count];
    snprintf(key->target, sizeof key->target, "/bucket/%u", trial->object_count++);
    return key;
}

/* Mostly just too large for the metadata: placement is the same for any size, and cheap so. */
static struct content new_content(struct world *world)
{
    uint64_t bytes = draw(world, 8) == 0 ? draw(world, 1000) : 17000 + draw(world, 8000);
    return (struct content){.seed = ++world->next_seed, .bytes = (uint32_t)bytes};
}

/* Ends at the first failure, or the checks would begin only once the hosts were given up. */
static void write_unchecked(struct io *io, struct trial *trial)
{
    for (unsigned i = 0; i < WRITES_IN_FLIGHT; i++) {
        if (!key_write(io, some_serving_host(trial), new_object(trial), new_content(trial->world)))
            return;
    }
}

static void expect_writes(struct trial *trial, uint32_t failed)
{
    trial->stored = durability_of_both(trial->stored, promised_durability(&trial->site, failed));
}

void trial_start_writes(struct trial *trial, uint32_t failing)
{
    expect_writes(trial, failing);
    spawn(trial, write_unchecked);
    trial_wait_ms(trial, draw(trial->world, 30));
}

static bool is_overdue(struct io *io, uint64_t since_ns)
{
    return io_now_ns(io) - since_ns > REQUEST_S_MAX * IO_NS_PER_S;
}

static void write_or_die(struct io *io, struct host *host, struct key *key, struct content content)
{
    uint64_t since_ns = io_now_ns(io);
    unsigned failures = 0;
    while (!key_write(io, host, key, content) && ++failures < ATTEMPTS)
        (void)io_sleep_ms(io, RETRY_MS); /* never canceled here */
    if (failures == ATTEMPTS || is_overdue(io, since_ns))
        die(host->world,
            content.seed != 0 ? "promise broken: PUT fails through"
                              : "promise broken: DELETE fails through",
            host->name);
}

static void write_through_each(struct io *io, struct trial *trial)
{
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        if (serves(trial, i))
            write_or_die(io, &trial->world->hosts[i], new_object(trial), new_content(trial->world));
    }
}

static void delete_one(struct io *io, struct trial *trial)
{
    struct key *key = &trial->objects[draw(trial->world, trial->object_count)];
    write_or_die(io, some_serving_host(trial), key, (struct content){0});
}

static void write_inline(struct io *io, struct trial *trial)
{
    struct content content = {.seed = ++trial->world->next_seed, .bytes = 100};
    write_or_die(io, some_serving_host(trial), new_object(trial), content);
}

void trial_check_inline_writes(struct trial *trial, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        trial_run(trial, write_inline);
}

void trial_check_writes(struct trial *trial, unsigned count, uint32_t failed)
{
    await_fibers(trial);
    expect_writes(trial, failed);
    for (unsigned wanted = trial->object_count + count; trial->object_count < wanted;)
        trial_run(trial, write_through_each);
    trial_run(trial, delete_one);
    if (promised_durability(&trial->site, failed).drives <
        promised_durability(&trial->site, 0).drives)
        return; /* less parity than usual is reported like a refusal */
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        const struct host *host = &trial->world->hosts[i];
        if (serves(trial, i) && gauge_of(host, "shale_writes_state") >= WRITES_REFUSED)
            die(trial->world, "false alarm: writes are said to be refused by", host->name);
    }
}

static void read_all(struct io *io, struct trial *trial)
{
    for (unsigned i = 0; i < trial->object_count; i++) {
        struct host *host = some_serving_host(trial);
        uint64_t since_ns = io_now_ns(io);
        unsigned failures = 0;
        while (!key_read(io, host, &trial->objects[i]) && ++failures < ATTEMPTS)
            (void)io_sleep_ms(io, RETRY_MS); /* never canceled here */
        if (failures == ATTEMPTS || is_overdue(io, since_ns))
            die(trial->world, trial->claim, trial->objects[i].target);
    }
}

void trial_check_reads(struct trial *trial, const char *claim)
{
    trial->claim = claim;
    trial_run(trial, read_all);
}

static bool is_ready(const struct host *host)
{
    return host->node != NULL && node_ready(host->node);
}

static void read_if_ready(struct io *io, struct trial *trial)
{
    struct host *host = &trial->world->hosts[trial_draw_host(trial, trial->task.hosts)];
    struct key *key = &trial->objects[draw(trial->world, trial->object_count)];
    for (unsigned attempt = 1; is_ready(host) && !key_read(io, host, key); attempt++) {
        if (attempt == ATTEMPTS)
            die(trial->world, "promise broken: ready, but does not serve:", host->name);
        (void)io_sleep_ms(io, RETRY_MS); /* never canceled here */
    }
}

void trial_check_readiness(struct trial *trial, unsigned host)
{
    await_fibers(trial);
    trial->task.hosts = UINT32_C(1) << host;
    trial_run(trial, read_if_ready);
}

static void churn(struct io *io, struct trial *trial)
{
    uint8_t *body = mem_alloc(trial->task.bytes);
    for (unsigned i = 0, failures = 0; i < trial->task.count && failures < ATTEMPTS; i++) {
        struct operation put = {.host =
                                    &trial->world->hosts[trial_draw_host(trial, trial->task.hosts)],
                                .request = {.method = "PUT",
                                            .target = "/bucket/churn",
                                            .body = slice_of(body, trial->task.bytes)}};
        operation_run(io, &put);
        failures += put.status != 200;
    }
    mem_free(body);
}

void trial_churn(struct trial *trial, uint32_t hosts, unsigned count, uint32_t bytes)
{
    await_fibers(trial);
    trial->task.hosts = hosts;
    trial->task.count = count;
    trial->task.bytes = bytes;
    trial_run(trial, churn);
}

/* --- what hosts report --- */

static int64_t tolerated(const struct host *host, const char *subject, const char *domain)
{
    char labels[64];
    snprintf(labels, sizeof labels, "subject=\"%s\",domain=\"%s\"", subject, domain);
    return gauge_value(metrics_gauge(host->metrics, "shale_tolerated_failures", labels, ""));
}

static unsigned boldest_claim(const struct trial *trial, const char *subject, const char *domain)
{
    int64_t most = 0;
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        int64_t claim = serves(trial, i) ? tolerated(&trial->world->hosts[i], subject, domain) : 0;
        most = claim > most ? claim : most;
    }
    return (unsigned)most;
}

unsigned trial_reported_hosts(const struct trial *trial, const char *subject)
{
    return boldest_claim(trial, subject, "host");
}

void trial_await_ready(struct trial *trial)
{
    for (unsigned i = 0, seconds = 0; i < trial->site.host_count;) {
        const struct host *host = &trial->world->hosts[i];
        if (!serves(trial, i) || is_ready(host))
            i++;
        else if (seconds++ == READY_S_MAX)
            die(trial->world, "promise broken: never ready:", host->name);
        else
            trial_wait_ms(trial, 1000);
    }
}

/* NULL if the host reports what the manual promises of a healthy cluster. */
static const char *complaint_of(const struct trial *trial, const struct host *host)
{
    struct durability usual = promised_durability(&trial->site, 0);
    bool weakened = trial->reshaped || trial->stored.drives < usual.drives;
    if (!host_is_whole(host))
        return "the cluster does not become healthy:";
    if (redundancy_state_of(host, "metadata") != STATE_OK ||
        tolerated(host, "metadata", "host") < promised_metadata_hosts(&trial->site))
        return "promise broken: the metadata stays below target, says";
    if (tolerated(host, "data", "drive") < trial->stored.drives ||
        tolerated(host, "data", "host") < trial->stored.hosts ||
        tolerated(host, "data", "zone") < trial->stored.zone)
        return "promise broken: the data tolerates too few failures, says";
    if (redundancy_state_of(host, "data") != STATE_OK && !weakened)
        return "false alarm: the data stays below target, says";
    return NULL;
}

static void die_with_report(const struct trial *trial, const char *complaint,
                            const struct host *host)
{
    AUTO_STRING report = mem_format(
        "%s (drives/hosts/zones: data %" PRId64 "/%" PRId64 "/%" PRId64 ", promised %u/%u/%d, "
        "metadata hosts %" PRId64 ")",
        host->name, tolerated(host, "data", "drive"), tolerated(host, "data", "host"),
        tolerated(host, "data", "zone"), trial->stored.drives, trial->stored.hosts,
        trial->stored.zone, tolerated(host, "metadata", "host"));
    die(trial->world, complaint, report);
}

void trial_await_healthy(struct trial *trial)
{
    assert(trial->down == 0);
    await_fibers(trial);
    for (unsigned seconds = 0, good = 0; good < HEALTHY_S; seconds++) {
        trial_wait_ms(trial, 1000);
        good++;
        for (unsigned i = 0; i < trial->site.host_count; i++) {
            const char *complaint = complaint_of(trial, &trial->world->hosts[i]);
            if (complaint != NULL && seconds >= HEALTHY_S_MAX)
                die_with_report(trial, complaint, &trial->world->hosts[i]);
            good = complaint == NULL ? good : 0;
        }
    }
}

/* --- is it true? --- */

/* A bit per drive of each host. */
struct drive_set {
    uint32_t of[PROMISE_HOSTS_MAX];
};

static struct drive_set drives_of(const struct site *site, uint32_t hosts)
{
    struct drive_set set = {0};
    for (unsigned i = 0; i < site->host_count; i++)
        set.of[i] = (hosts >> i & 1) != 0 ? (UINT32_C(1) << site->drives[i]) - 1 : 0;
    return set;
}

static struct drive_set draw_drives(struct trial *trial, unsigned count)
{
    struct drive_set set = {0};
    uint32_t left = site_hosts(&trial->site) & ~trial->down;
    struct drive_set all = drives_of(&trial->site, left);
    for (; count > 0 && left != 0; count--) {
        unsigned host = trial_draw_host(trial, left);
        set.of[host] |= UINT32_C(1) << trial_draw_host(trial, all.of[host] & ~set.of[host]);
        left &= ~((uint32_t)(set.of[host] == all.of[host]) << host);
    }
    return set;
}

/* `count` hosts that are up, each with the rest of its zone if `zones`. */
static struct drive_set draw_hosts(struct trial *trial, unsigned count, bool zones)
{
    uint32_t up = site_hosts(&trial->site) & ~trial->down;
    uint32_t hosts = 0;
    for (; count > 0 && (up & ~hosts) != 0; count--) {
        unsigned host = trial_draw_host(trial, up & ~hosts);
        hosts |= zones ? site_zone(&trial->site, trial->site.zones[host]) : UINT32_C(1) << host;
    }
    return drives_of(&trial->site, hosts);
}

static void set_unreadable(struct trial *trial, const struct drive_set *set, bool unreadable)
{
    for (unsigned host = 0; host < trial->site.host_count; host++) {
        for (unsigned drive = 0; drive < trial->site.drives[host]; drive++) {
            if ((set->of[host] >> drive & 1) == 0)
                continue;
            char prefix[32];
            snprintf(prefix, sizeof prefix, "%s/segments/", sim_directories[drive]);
            sim_set_fault(trial->world->hosts[host].machine,
                          &(struct sim_fault){.prefix = prefix, .read_fails = unreadable});
            if (unreadable)
                trial_say(trial, "unreadable: %s:%s", trial->world->hosts[host].name, prefix);
        }
    }
}

static void read_without(struct trial *trial, struct drive_set set, const char *claim)
{
    set_unreadable(trial, &set, true);
    trial_check_reads(trial, claim);
    set_unreadable(trial, &set, false);
    trial->world->claims_checked++;
}

void trial_check_reported_data(struct trial *trial)
{
    await_fibers(trial);
    unsigned drives = boldest_claim(trial, "data", "drive");
    unsigned hosts = boldest_claim(trial, "data", "host");
    unsigned zones = boldest_claim(trial, "data", "zone");
    trial_say(trial, "reported: %u drives, %u hosts, %u zones", drives, hosts, zones);
    for (unsigned i = 0; i < SETS_TRIED; i++) {
        if (drives > 0)
            read_without(trial, draw_drives(trial, drives), "status overclaims drives: lost");
        if (hosts > 0)
            read_without(trial, draw_hosts(trial, hosts, false), "status overclaims hosts: lost");
        if (zones > 0)
            read_without(trial, draw_hosts(trial, zones, true), "status overclaims zones: lost");
    }
}
