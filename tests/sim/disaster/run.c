/* See run.h. */
#include "run.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

unsigned run_draw(struct run *run, unsigned bound)
{
    uint64_t drawn = 0;
    noise_fill((uint8_t *)&drawn, sizeof drawn, run->random++);
    return (unsigned)(drawn % bound);
}

unsigned run_draw_host(struct run *run, uint32_t hosts)
{
    assert(hosts != 0);
    for (unsigned skipped = run_draw(run, (unsigned)__builtin_popcount(hosts)); skipped > 0;
         skipped--)
        hosts &= hosts - 1;
    return (unsigned)__builtin_ctz(hosts);
}

_Noreturn void run_fail(const struct run *run, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fputs("sim_disaster: ", stderr);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, " seed=%" PRIu64 " now_s=%" PRIu64 "\n", run->world.seed,
            sim_now_ns(run->world.sim) / SECOND_NS);
    abort();
}

uint32_t run_started_hosts(const struct run *run)
{
    uint32_t hosts = 0;
    for (unsigned i = 0; i < run->world.host_count; i++)
        hosts |= (uint32_t)run->world.hosts[i].running << i;
    return hosts;
}

void run_start(struct run *run, uint32_t hosts)
{
    for (unsigned i = 0; i < run->world.host_count; i++) {
        if (set_has(hosts, i) && !run->world.hosts[i].running)
            start(&run->world.hosts[i]);
    }
}

void run_stop(struct run *run, uint32_t hosts)
{
    for (unsigned i = 0; i < run->world.host_count; i++) {
        if (set_has(hosts, i) && run->world.hosts[i].running)
            cut_power(&run->world.hosts[i]);
    }
}

struct host *run_ready_host(struct run *run)
{
    struct world *world = &run->world;
    uint64_t until_ns = sim_now_ns(world->sim) + PATIENCE_S * SECOND_NS;
    for (unsigned i = 0; i < world->host_count;) {
        struct host *host = &world->hosts[i];
        if (!host->running || is_ready(host))
            i++;
        else if (sim_run(world->sim, is_ready, host, until_ns))
            i = 0;
        else
            run_fail(run, "%s does not become ready: %s", host->name, run->readiness[i].reason);
    }
    struct host *host = NULL;
    while (host == NULL || !host->running)
        host = &world->hosts[sim_draw(world->sim, world->host_count)];
    return host;
}

struct host *run_workstation(struct run *run)
{
    return &run->world.gateways[0];
}

struct admin_task {
    const char *method, *target;
    struct admin_response response;
};

static enum err ask_admin(struct io *io, struct host *host, void *argument)
{
    struct admin_task *task = argument;
    (void)io_set_deadline(io, UINT64_MAX);
    task->response = admin_call(io, host->node, host->metrics, task->method, task->target);
    return OK;
}

struct admin_response run_admin(struct run *run, const char *method, const char *target)
{
    struct admin_task task = {.method = method, .target = target};
    CHECK(&run->world, on(run_ready_host(run), ask_admin, &task) == OK);
    return task.response;
}

bool run_admin_post(struct run *run, const char *target)
{
    AUTO_VALUE(admin_response) response = run_admin(run, "POST", target);
    return response.status / 100 == 2;
}

uint64_t run_counter(const struct run *run, const char *name, const char *labels)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < run->world.host_count; i++)
        sum += counter_value(metrics_counter(run->world.hosts[i].metrics, name, labels, ""));
    return sum;
}
