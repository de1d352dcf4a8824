/* See run.h. */
#include "run.h"

#include "base/log.h"
#include "base/mem.h"
#include "site_ending.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { RUN_S_MAX = 3600 };

const char *const TOTAL_NAMES[TOTAL_COUNT] = {
#define X(name, text) text,
    TOTAL_LIST(X)
#undef X
};

unsigned run_choose(struct run *run, unsigned bound)
{
    uint64_t drawn = 0;
    noise_fill((uint8_t *)&drawn, sizeof drawn, run->random++);
    return (unsigned)(drawn % bound);
}

unsigned run_draw(struct run *run, unsigned bound)
{
    return (unsigned)sim_draw(run->sim, bound);
}

uint64_t run_now_ms(const struct run *run)
{
    return 1 + sim_now_ns(run->sim) / IO_NS_PER_MS;
}

void run_sleep(struct io *io, uint64_t ms)
{
    enum err err = io_sleep_ms(io, ms);
    assert(err == OK);
}

void run_start_worker(struct io *io, struct run *run, fiber_fn *worker, void *argument)
{
    enum err err = fiber_group_spawn(io, &run->workers, worker, argument);
    assert(err == OK);
}

_Noreturn void run_fail(const struct run *run, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fputs("sim_sites: ", stderr);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, " seed=%" PRIu64 " now_ms=%" PRIu64 "\n", run->seed, run_now_ms(run));
    abort();
}

static void write_line(void *context, enum log_level level, const char *line)
{
    const struct run *run = context;
    (void)level;
    if (run != NULL)
        fprintf(stderr, "%7" PRIu64 " %s %s\n", run_now_ms(run), sim_running_names(run->sim), line);
}

static bool has_ended(void *run)
{
    return ((const struct run *)run)->has_ended;
}

void run_play(struct seed_options options, uint64_t *totals, void (*choose_plan)(struct run *run),
              fiber_fn *script)
{
    struct run *run = mem_new(struct run);
    run->seed = options.seed;
    run->random = options.seed << 20;
    run->totals = totals;
    run->sim = sim_new(&(struct sim_options){.seed = options.seed});
    run->outside = sim_machine_new(run->sim, 1);
    run->network.keeps_duplicates = true;
    fiber_group_init(&run->workers);
    log_set_level(options.is_verbose ? LOG_INFO : LOG_ERROR);
    log_set_sink(write_line, options.is_verbose ? run : NULL);
    choose_plan(run);
    for (unsigned i = 0; i < SITES; i++)
        site_init(&run->sites[i]);
    if (sim_spawn(run->outside, 0, script, run) != OK ||
        !sim_run(run->sim, has_ended, run, RUN_S_MAX * IO_NS_PER_S))
        run_fail(run, "the run does not end");
    network_set_routes(run, ROUTE_DOWN);
    for (unsigned i = 0; i < SITES; i++)
        site_end(&run->sites[i]);
    log_set_sink(write_line, NULL);
    sim_free(run->sim);
    for (unsigned i = 0; i < SITES; i++)
        site_deinit(&run->sites[i]);
    renames_deinit(&run->renames);
    mem_free(run);
}
