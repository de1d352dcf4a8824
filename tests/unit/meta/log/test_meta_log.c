/* The Raft log on simulated and real disks: appends, power cuts, reading back, cutting, errors. */
#include "base/mem.h"
#include "log.h"
#include "runtime/runtime.h"
#include "runtime/sim.h"
#include "runtime/sync.h"
#include "seeds.h"
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

enum {
    GROUP = 3,
    SEGMENT_BYTES = META_LOG_SEGMENT_BYTES_MIN,
    ENTRIES_MAX = 4096,
    VERSIONS_MAX = 8
};
static const uint8_t log_id[LOG_ID_BYTES] = "log test";

/* Checks inside fibers end the process: cmocka's jump does not cross stacks. */
#define CHECK(condition)                                                                           \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition);                        \
            abort();                                                                               \
        }                                                                                          \
    } while (0)

/* What was appended, by index, and how much of it is known to be durable. */
struct entry_model {
    uint64_t term;
    uint64_t seed;
    uint32_t bytes;
};
struct model {
    struct sim *sim;
    struct metrics *metrics;
    struct meta_log *log;
    const char *directory;
    uint64_t segment_bytes;
    /* The newest version of each index first: a truncation that was not acknowledged may not
     * have happened. */
    struct entry_model entries[ENTRIES_MAX][VERSIONS_MAX];
    uint64_t last;         /* appended */
    uint64_t last_max;     /* at any time in this life */
    uint64_t acknowledged; /* entries told durable */
    uint64_t term;
    uint64_t random;
    unsigned appends; /* to make in a life */
    bool has_parity;  /* in most batches */
    enum err opened;
    bool ended;
};

static uint64_t draw(struct model *model, uint64_t bound)
{
    model->random = model->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (model->random >> 33) % bound;
}

static void fill(uint8_t *out, uint32_t bytes, uint64_t seed)
{
    for (uint32_t i = 0; i < bytes; i++)
        out[i] = (uint8_t)(seed * 31 + i * (seed % 7));
}

static enum err open_log(struct io *io, struct model *model)
{
    struct meta_log_options options = {.directory = model->directory,
                                       .segment_bytes = model->segment_bytes,
                                       .metrics = model->metrics};
    memcpy(options.id, log_id, LOG_ID_BYTES);
    enum err made = io_make_directory(io, model->directory);
    if (made != OK && made != ERR_EXISTS)
        return made;
    TRY(io_sync_directory(io, "/"));
    return meta_log_open(io, &options, &model->log);
}

static enum err ensure_group(struct io *io, struct model *model)
{
    if (meta_log_group(model->log, GROUP) != NULL)
        return OK;
    struct raft_membership alone = {.voters = {1}, .voter_count = 1};
    uint64_t ticket = 0;
    TRY(meta_log_create_group(model->log, GROUP, 0, 0, &alone, &ticket));
    return meta_log_wait(io, model->log, ticket);
}

/* What the log holds is what was appended; nothing acknowledged is missing. */
static enum err check_contents(struct io *io, struct model *model)
{
    const struct log_group *group = meta_log_group(model->log, GROUP);
    uint64_t last = group == NULL ? 0 : group->last_index;
    uint64_t first = group == NULL ? 1 : group->compacted_index + 1;
    CHECK(last >= model->acknowledged);
    CHECK(last <= model->last_max);
    if (last > first) /* a roll repeats the hard state, and must not take it back */
        CHECK(group->hard_state.term >= group->runs[group->run_count - 1].term);
    while (first <= last) {
        struct meta_log_entries read = {0};
        enum err err = meta_log_read(io, model->log, GROUP, first, last, 20000, &read);
        for (uint32_t i = 0; err == OK && i < read.count; i++) {
            struct entry_model *versions = model->entries[(first + i) % ENTRIES_MAX];
            unsigned at = 0;
            while (at < VERSIONS_MAX && versions[at].term != read.entries[i].term)
                at++;
            CHECK(at < VERSIONS_MAX);
            versions[0] = versions[at];
            uint8_t *expected = mem_alloc(versions[0].bytes + (size_t)1);
            fill(expected, versions[0].bytes, versions[0].seed);
            CHECK(slice_equal(read.entries[i].payload, slice_of(expected, versions[0].bytes)));
            mem_free(expected);
        }
        first += read.count;
        meta_log_entries_deinit(&read);
        TRY(err);
    }
    model->last = model->last_max = last;
    model->acknowledged = last;
    return OK;
}

static struct entry_model make_entry(struct model *model)
{
    return (struct entry_model){
        .term = model->term,
        .seed = draw(model, UINT32_MAX),
        .bytes = (uint32_t)(draw(model, 8) == 0 ? draw(model, 30000) : draw(model, 300))};
}

/* One append of up to four entries, at times after a truncation of what is not acknowledged. */
static enum err append_some(struct model *model, uint64_t *out_ticket)
{
    struct raft_entry entries[4];
    uint64_t from = 0;
    uint64_t from_term = 0;
    struct raft_hard_state hard = {.term = model->term, .vote = 1};
    if (model->last > model->acknowledged && draw(model, 8) == 0) {
        from = model->acknowledged + 1 + draw(model, model->last - model->acknowledged);
        from_term = from == 1 ? 0 : model->entries[(from - 1) % ENTRIES_MAX][0].term;
        model->last = from - 1;
        hard.term = ++model->term;
    }
    struct meta_log_write write = {.group = GROUP,
                                   .hard_state = &hard,
                                   .truncate_from = from,
                                   .truncate_term = from_term,
                                   .first_index = model->last + 1,
                                   .entries = entries,
                                   .entry_count = 1 + draw(model, 4)};
    for (uint64_t i = 0; i < write.entry_count; i++) {
        struct entry_model *entry = model->entries[++model->last % ENTRIES_MAX];
        memmove(entry + 1, entry, (VERSIONS_MAX - 1) * sizeof *entry);
        *entry = make_entry(model);
        uint8_t *payload = mem_alloc(entry->bytes + (size_t)1);
        fill(payload, entry->bytes, entry->seed);
        entries[i] = (struct raft_entry){
            .term = entry->term, .type = RAFT_COMMAND, .payload = slice_of(payload, entry->bytes)};
    }
    if (model->last > model->last_max)
        model->last_max = model->last;
    enum err err = meta_log_append(model->log, &write, out_ticket);
    for (uint64_t i = 0; i < write.entry_count; i++)
        mem_free((void *)(uintptr_t)entries[i].payload.data);
    return err;
}

static enum err live(struct io *io, struct model *model)
{
    TRY(open_log(io, model));
    TRY(check_contents(io, model));
    TRY(ensure_group(io, model));
    for (unsigned i = 0; i < model->appends; i++) {
        if (model->has_parity)
            meta_log_set_parity(model->log, draw(model, 4) > 0);
        uint64_t ticket = 0;
        uint64_t last = 0;
        for (uint64_t burst = 1 + draw(model, 5); burst > 0; burst--) {
            TRY(append_some(model, &ticket));
            last = model->last;
            if (draw(model, 25) == 0)
                meta_log_roll(model->log, GROUP);
            if (draw(model, 3) == 0)
                TRY(io_sleep_ms(io, draw(model, 3)));
        }
        if (draw(model, 2) == 0) {
            TRY(meta_log_wait(io, model->log, ticket));
            model->acknowledged = last;
        }
        if (draw(model, 20) == 0 && model->acknowledged > 0)
            TRY(meta_log_cut(io, model->log, GROUP, model->acknowledged,
                             draw(model, 2) * SEGMENT_BYTES));
    }
    return OK;
}

static void life_fiber(struct io *io, void *argument)
{
    struct model *model = argument;
    model->log = NULL;
    model->opened = live(io, model);
    meta_log_close(io, model->log);
    model->ended = true;
}

static bool has_ended(void *context)
{
    return ((struct model *)context)->ended;
}

struct cut_point {
    struct model *model;
    uint64_t events;
};

static bool cut_now(void *context)
{
    struct cut_point *point = context;
    return point->model->ended || sim_event_count(point->model->sim) >= point->events;
}

static struct model model_new(uint64_t seed)
{
    return (struct model){.metrics = metrics_new(),
                          .directory = "/log",
                          .segment_bytes = SEGMENT_BYTES,
                          .term = 1,
                          .random = seed,
                          .appends = 60};
}

static void one_seed(uint64_t seed, bool has_parity)
{
    struct model model = model_new(seed);
    model.has_parity = has_parity;
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = seed});
    model.sim = sim;
    struct sim_machine *machine = sim_machine_new(sim, 1);
    for (unsigned life = 0; life < 6; life++) {
        model.ended = false;
        assert_int_equal(sim_spawn(machine, 0, life_fiber, &model), OK);
        struct cut_point point = {&model, sim_event_count(sim) + draw(&model, 1500)};
        sim_run(sim, cut_now, &point, UINT64_MAX);
        if (model.ended && model.opened != OK)
            fail_msg("seed %lu: %s", seed, err_text(model.opened));
        if (model.ended || draw(&model, 4) > 0)
            sim_power_cut(machine);
        else
            sim_kill(machine);
        sim_power_on(machine);
    }
    metrics_free(model.metrics);
}

static void power_cuts_never_lose_what_was_acknowledged(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 200) {
        one_seed(seed, false);
        one_seed(seed, true);
    }
}

/* --- a process killed while it makes its first segments --- */

static bool has_acknowledged(void *context)
{
    const struct model *model = context;
    return model->ended || model->acknowledged > 0;
}

static void begin_life(struct model *model, struct sim_machine *machine)
{
    model->ended = false;
    assert_int_equal(sim_spawn(machine, 0, life_fiber, model), OK);
}

/* What the killed process had not synced is what the next one begins with. */
static void kill_then_cut(uint64_t seed, uint64_t events)
{
    struct model model = model_new(seed);
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = seed});
    struct sim_machine *machine = sim_machine_new(sim, 1);
    struct cut_point point = {&model, events};
    model.sim = sim;
    begin_life(&model, machine);
    sim_run(sim, cut_now, &point, UINT64_MAX);
    sim_kill(machine);
    sim_power_on(machine);
    begin_life(&model, machine);
    sim_run(sim, has_acknowledged, &model, UINT64_MAX);
    sim_power_cut(machine);
    sim_power_on(machine);
    model.appends = 0;
    begin_life(&model, machine);
    assert_true(sim_run(sim, has_ended, &model, UINT64_MAX));
    assert_int_equal(model.opened, OK);
    metrics_free(model.metrics);
}

static void a_kill_at_any_event_of_the_first_start_loses_nothing_later(void **state)
{
    (void)state;
    for (uint64_t events = 1; events <= 60; events++)
        for (uint64_t seed = 1; seed <= 3; seed++)
            kill_then_cut(seed, events);
}

/* --- directed faults --- */

struct directed {
    struct model model;
    struct sim_machine *machine;
    enum err appended, waited, after;
    uint32_t segments_before, segments_after;
};

static void run_directed(struct directed *directed, const struct sim_options *options, fiber_fn *fn)
{
    directed->model = model_new(1);
    AUTO(sim) sim = sim_new(options);
    directed->model.sim = sim;
    directed->machine = sim_machine_new(sim, 1);
    assert_int_equal(sim_spawn(directed->machine, 0, fn, directed), OK);
    assert_true(sim_run(sim, has_ended, &directed->model, UINT64_MAX));
    metrics_free(directed->model.metrics);
}

static void write_fails_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    uint64_t ticket = 0;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    sim_set_fault(directed->machine, &(struct sim_fault){.prefix = "/log", .write_fails = true});
    directed->appended = append_some(model, &ticket);
    directed->waited = meta_log_wait(io, model->log, ticket);
    sim_clear_faults(directed->machine);
    directed->after = append_some(model, &ticket);
    meta_log_close(io, model->log);
    model->ended = true;
}

static void a_failed_write_fences_the_log_for_good(void **state)
{
    (void)state;
    struct directed directed = {0};
    run_directed(&directed, &(struct sim_options){.seed = 1}, write_fails_fiber);
    assert_int_equal(directed.appended, OK);
    assert_int_equal(directed.waited, ERR_FENCED);
    assert_int_equal(directed.after, ERR_FENCED);
}

/* In the midst of a segment that is made ahead. */
static void stop_while_preparing_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    struct file_info info;
    model->segment_bytes = 64 << 20;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    CHECK(io_sleep_ms(io, 2100) == OK); /* a start has other things to wait for */
    CHECK(io_stat(io, "/log/preparing", &info) == OK);
    uint64_t begun_ns = io_now_ns(io);
    meta_log_close(io, TAKE(model->log));
    CHECK(io_now_ns(io) - begun_ns < 60 * IO_NS_PER_MS);
    CHECK(io_stat(io, "/log/preparing", &info) == ERR_NOT_FOUND);
    CHECK(open_log(io, model) == OK);
    CHECK(meta_log_group(model->log, GROUP) != NULL);
    meta_log_close(io, model->log);
    model->ended = true;
}

static void a_stop_waits_for_no_segment_that_is_made_ahead(void **state)
{
    (void)state;
    struct directed directed = {0};
    run_directed(&directed, &(struct sim_options){.seed = 1}, stop_while_preparing_fiber);
}

/* Fill the disk; what was kept ready takes urgent writes, and cutting lets the log go on. */
static void full_disk_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    uint64_t ticket = 0;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    CHECK(io_sleep_ms(io, 500) == OK); /* until the spares are there */
    CHECK(meta_log_unallocated_bytes(model->log) == 0);
    sim_set_fault(directed->machine, &(struct sim_fault){.prefix = "/log/preparing", .full = true});
    for (unsigned i = 0; meta_log_has_space(model->log, 4000, false); i++) {
        CHECK(i < 1000);
        CHECK(append_some(model, &ticket) == OK);
        CHECK(meta_log_wait(io, model->log, ticket) == OK);
    }
    CHECK(meta_log_cut(io, model->log, GROUP, model->last, 0) == OK);
    CHECK(meta_log_unallocated_bytes(model->log) == SEGMENT_BYTES);
    CHECK(meta_log_has_space(model->log, 4000, true));
    CHECK(append_some(model, &ticket) == OK);
    CHECK(meta_log_wait(io, model->log, ticket) == OK);
    sim_clear_faults(directed->machine);
    CHECK(io_sleep_ms(io, 3000) == OK);
    CHECK(meta_log_has_space(model->log, 4000, false));
    meta_log_close(io, model->log);
    model->ended = true;
}

static void a_full_disk_leaves_room_for_urgent_writes(void **state)
{
    (void)state;
    struct directed directed = {0};
    run_directed(&directed, &(struct sim_options){.seed = 2}, full_disk_fiber);
}

/* Where even an overwrite needs new blocks, nothing fails for good when there are none. */
static const struct sim_fault no_overwrites = {
    .prefix = "/log/segment-", .full = true, .copies_on_write = true};

static void starve_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    uint64_t first = 0;
    uint64_t last = 0;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    sim_set_fault(directed->machine, &no_overwrites);
    CHECK(append_some(model, &first) == OK);
    for (unsigned i = 0; i < 8; i++)
        CHECK(append_some(model, &last) == OK);
    CHECK(io_sleep_ms(io, 60000) == OK);
    CHECK(meta_log_health(model->log) == OK);
    CHECK(meta_log_durable(model->log) < first);
    CHECK(!meta_log_has_space(model->log, 0, true));
    if (directed->after != OK) { /* it ends with writes that wait */
        meta_log_close(io, model->log);
        sim_clear_faults(directed->machine);
        CHECK(open_log(io, model) == OK);
    } else {
        sim_clear_faults(directed->machine);
        CHECK(meta_log_wait(io, model->log, last) == OK);
        model->acknowledged = model->last;
    }
    CHECK(meta_log_has_space(model->log, 4000, false));
    CHECK(check_contents(io, model) == OK);
    CHECK(append_some(model, &last) == OK);
    CHECK(meta_log_wait(io, model->log, last) == OK);
    meta_log_close(io, model->log);
    model->ended = true;
}

static void a_write_that_finds_no_space_waits_for_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct directed directed = {0};
        run_directed(&directed, &(struct sim_options){.seed = seed}, starve_fiber);
        directed = (struct directed){.after = ERR_CANCELED};
        run_directed(&directed, &(struct sim_options){.seed = seed}, starve_fiber);
    }
}

/* A drive that comes and goes changes the membership again and again. */
static void memberships_fiber(struct io *io, void *argument)
{
    enum { CHANGES = 1000 };
    struct directed *directed = argument;
    struct model *model = &directed->model;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    for (uint64_t index = 1; index <= CHANGES; index++) {
        struct raft_membership membership = {.voters = {index}, .voter_count = 1};
        AUTO_VALUE(bytes) encoded = {.max = LOG_BLOCK_BYTES};
        raft_membership_encode(&encoded, &membership);
        struct raft_hard_state hard = {.term = 1, .vote = 1, .commit = index - 1};
        struct raft_entry entry = {
            .term = 1, .type = RAFT_MEMBERSHIP, .payload = bytes_slice(&encoded)};
        struct meta_log_write write = {.group = GROUP,
                                       .hard_state = &hard,
                                       .first_index = index,
                                       .entries = &entry,
                                       .entry_count = 1};
        uint64_t ticket = 0;
        CHECK(meta_log_append(model->log, &write, &ticket) == OK);
        CHECK(meta_log_wait(io, model->log, ticket) == OK);
    }
    CHECK(meta_log_segment_count(model->log) > 2);
    meta_log_close(io, model->log);
    CHECK(open_log(io, model) == OK);
    const struct log_group *group = meta_log_group(model->log, GROUP);
    CHECK(group->last_index == CHANGES);
    CHECK(group->memberships[group->membership_count - 1].membership.voters[0] == CHANGES);
    meta_log_close(io, model->log);
    model->ended = true;
}

static void the_membership_may_change_any_number_of_times(void **state)
{
    (void)state;
    struct directed directed = {0};
    run_directed(&directed, &(struct sim_options){.seed = 2}, memberships_fiber);
}

/* --- no space for a segment --- */

static const struct sim_fault no_segment = {.prefix = "/log/preparing", .full = true};

static enum err append_record(struct model *model, uint64_t *out_ticket)
{
    struct raft_hard_state hard = {.term = model->term, .vote = 1};
    struct meta_log_write write = {.group = GROUP, .hard_state = &hard};
    return meta_log_append(model->log, &write, out_ticket);
}

/* The disk takes 20 ms for a write, so 16 MiB of zeros need a third of a second without rests. */
static void space_returns_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    model->segment_bytes = 16 << 20;
    CHECK(open_log(io, model) == OK);
    sim_set_fault(directed->machine, &no_segment);
    CHECK(ensure_group(io, model) == OK);
    CHECK(io_sleep_ms(io, 3000) == OK);
    CHECK(!meta_log_has_space(model->log, 0, false));
    sim_clear_faults(directed->machine);
    sim_set_fault(directed->machine,
                  &(struct sim_fault){.prefix = "/log", .latency_ns = 20 * IO_NS_PER_MS});
    CHECK(io_sleep_ms(io, 2000) == OK);
    CHECK(meta_log_has_space(model->log, 0, false));
    meta_log_close(io, model->log);
    model->ended = true;
}

static void writes_are_taken_soon_after_space_returns(void **state)
{
    (void)state;
    struct directed directed = {0};
    run_directed(&directed, &(struct sim_options){.seed = 2}, space_returns_fiber);
}

/* A first life uses up what is ready; then nothing can be made any more. */
static void use_up_spares_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    uint64_t ticket = 0;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    CHECK(io_sleep_ms(io, 500) == OK);
    sim_set_fault(directed->machine, &no_segment);
    while (meta_log_has_space(model->log, 150000, true)) {
        CHECK(append_some(model, &ticket) == OK);
        CHECK(meta_log_wait(io, model->log, ticket) == OK);
        model->acknowledged = model->last;
    }
    /* In flight when the life ends. */
    for (unsigned i = 0; i < 6; i++)
        (void)append_record(model, &ticket);
    model->ended = true;
    (void)io_sleep_ms(io, 1000000);
    meta_log_close(io, model->log);
}

/* One acknowledged record, as a start makes it. */
static void restart_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    uint64_t ticket = 0;
    model->term++; /* so that its record is not what the life before left in flight */
    model->log = NULL;
    model->opened = open_log(io, model);
    if (model->opened == OK)
        model->opened = check_contents(io, model);
    if (model->opened == OK)
        model->opened = append_record(model, &ticket);
    if (model->opened == OK)
        model->opened = meta_log_wait(io, model->log, ticket);
    if (model->opened == OK) {
        CHECK(!meta_log_has_space(model->log, 0, false));
        directed->segments_after = meta_log_segment_count(model->log);
    }
    model->ended = true;
    (void)io_sleep_ms(io, 1000000);
    meta_log_close(io, model->log);
}

static void stop_machine(struct directed *directed, bool kill)
{
    if (kill)
        sim_kill(directed->machine);
    else
        sim_power_cut(directed->machine);
    sim_power_on(directed->machine);
    sim_set_fault(directed->machine, &no_segment);
}

static struct sim *begin_full(struct directed *directed, uint64_t seed)
{
    *directed = (struct directed){.model = model_new(seed)};
    directed->model.segment_bytes = 4 * (uint64_t)SEGMENT_BYTES;
    struct sim *sim = sim_new(&(struct sim_options){.seed = seed});
    directed->model.sim = sim;
    directed->machine = sim_machine_new(sim, 1);
    assert_int_equal(sim_spawn(directed->machine, 0, use_up_spares_fiber, directed), OK);
    assert_true(sim_run(sim, has_ended, &directed->model, UINT64_MAX));
    struct cut_point point = {&directed->model, sim_event_count(sim) + seed % 12};
    directed->model.ended = false;
    sim_run(sim, cut_now, &point, UINT64_MAX);
    return sim;
}

/* Up to `events` of the next life; 0: until it has its record. */
static void restart(struct directed *directed, uint64_t events)
{
    struct model *model = &directed->model;
    struct cut_point point = {model, sim_event_count(model->sim) + events};
    model->ended = false;
    assert_int_equal(sim_spawn(directed->machine, 0, restart_fiber, directed), OK);
    sim_run(model->sim, events == 0 ? has_ended : cut_now, events == 0 ? (void *)model : &point,
            UINT64_MAX);
}

static void any_number_of_starts_on_a_full_disk_go_on_in_the_last_segment(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct directed directed;
        AUTO(sim) sim = begin_full(&directed, seed);
        uint32_t segments = 0;
        for (unsigned life = 0; life < 5; life++) {
            stop_machine(&directed, (seed + life) % 3 == 0);
            restart(&directed, 0);
            if (directed.model.opened != OK)
                fail_msg("seed %lu life %u: %s", seed, life, err_text(directed.model.opened));
            if (life == 0)
                segments = directed.segments_after;
            assert_int_equal(directed.segments_after, segments);
        }
        sim_kill(directed.machine);
        metrics_free(directed.model.metrics);
    }
}

static void a_power_cut_at_any_event_of_such_a_start_loses_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++)
        for (uint64_t events = 1; events <= 40; events++) {
            struct directed directed;
            AUTO(sim) sim = begin_full(&directed, seed * 5);
            stop_machine(&directed, true);
            restart(&directed, events);
            stop_machine(&directed, false);
            restart(&directed, events / 2 + 1);
            stop_machine(&directed, false);
            restart(&directed, 0);
            if (directed.model.opened != OK)
                fail_msg("seed %lu events %lu: %s", seed, events, err_text(directed.model.opened));
            sim_kill(directed.machine);
            metrics_free(directed.model.metrics);
        }
}

/* --- cutting, damage --- */

static void cut_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    uint64_t ticket = 0;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    while (meta_log_segment_count(model->log) < 6) {
        CHECK(append_some(model, &ticket) == OK);
        CHECK(meta_log_wait(io, model->log, ticket) == OK);
        model->acknowledged = model->last;
    }
    uint64_t half = model->last / 2;
    CHECK(!meta_log_can_cut(model->log, GROUP, 1, 0));
    CHECK(!meta_log_can_cut(model->log, GROUP, half, meta_log_bytes(model->log)));
    CHECK(meta_log_can_cut(model->log, GROUP, half, 0));
    CHECK(meta_log_cut(io, model->log, GROUP, half, 0) == OK);
    CHECK(!meta_log_can_cut(model->log, GROUP, half, 0));
    directed->segments_before = meta_log_segment_count(model->log);
    struct meta_log_entries read = {0};
    CHECK(meta_log_read(io, model->log, GROUP, 1, 1, 1, &read) == ERR_COMPACTED);
    meta_log_entries_deinit(&read);
    CHECK(meta_log_group(model->log, GROUP)->compacted_index <= half);
    meta_log_close(io, model->log);
    CHECK(open_log(io, model) == OK);
    CHECK(check_contents(io, model) == OK);
    directed->segments_after = meta_log_segment_count(model->log);
    CHECK(meta_log_group(model->log, GROUP)->membership_count == 1);
    CHECK(meta_log_group(model->log, GROUP)->hard_state.term == model->term);
    meta_log_close(io, model->log);
    model->ended = true;
}

static void a_cut_deletes_whole_segments_and_keeps_the_rest_readable(void **state)
{
    (void)state;
    struct directed directed = {0};
    run_directed(&directed, &(struct sim_options){.seed = 3}, cut_fiber);
    assert_true(directed.segments_before > 1);
    assert_true(directed.segments_before < 6);
    assert_int_equal(directed.segments_before, directed.segments_after);
}

static void flip_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    struct model *model = &directed->model;
    uint64_t ticket = 0;
    CHECK(open_log(io, model) == OK);
    CHECK(ensure_group(io, model) == OK);
    for (unsigned i = 0; i < 20; i++)
        CHECK(append_some(model, &ticket) == OK);
    CHECK(meta_log_wait(io, model->log, ticket) == OK);
    meta_log_close(io, model->log);
    uint64_t bit = (3 * (uint64_t)LOG_BLOCK_BYTES + 700) * 8;
    CHECK(sim_flip_bit(directed->machine, "/log/segment-0000000000000001", bit) == OK);
    model->log = NULL;
    directed->after = open_log(io, model);
    model->ended = true;
}

static void damage_refuses_to_start(void **state)
{
    (void)state;
    struct directed directed = {0};
    run_directed(&directed, &(struct sim_options){.seed = 4}, flip_fiber);
    assert_int_equal(directed.after, ERR_CORRUPT);
}

/* --- bad sectors (I730) --- */

enum sector_fault { SECTOR_FLIPPED, SECTOR_ZEROED, SECTOR_UNREADABLE, SECTOR_FAULTS };

/* Segments 1 and 2 have batches, and 3 and 4 are spares. */
static void write_with_parity(struct io *io, struct model *model)
{
    uint64_t ticket = 0;
    CHECK(open_log(io, model) == OK);
    meta_log_set_parity(model->log, true);
    CHECK(ensure_group(io, model) == OK);
    while (meta_log_segment_count(model->log) < 2 || meta_log_bytes(model->log) < SEGMENT_BYTES) {
        CHECK(append_some(model, &ticket) == OK);
        CHECK(meta_log_wait(io, model->log, ticket) == OK);
        model->acknowledged = model->last;
    }
    CHECK(!meta_log_is_exposed(model->log, true) && !meta_log_is_exposed(model->log, false));
    CHECK(io_sleep_ms(io, 5000) == OK);
    meta_log_close(io, TAKE(model->log));
}

static void zero_blocks(struct io *io, const char *path, uint64_t offset, uint64_t end)
{
    AUTO(file) file = NULL;
    CHECK(io_open(io, path, FILE_WRITE, &file) == OK);
    CHECK(io_write_zeros(io, file, offset, end) == OK);
}

/* On a fresh copy of the log. */
static enum err open_damaged(struct io *io, struct directed *directed, uint64_t segment,
                             uint64_t offset, uint64_t end, enum sector_fault fault)
{
    struct sim_machine *machine = directed->machine;
    AUTO_STRING path = mem_format("/copy/segment-%016lx", segment);
    sim_clear_faults(machine);
    CHECK(io_remove_tree(io, "/copy") == OK);
    CHECK(sim_copy_directory(machine, "/log", machine, "/copy") == OK);
    if (fault == SECTOR_ZEROED)
        zero_blocks(io, path, offset, end);
    if (fault == SECTOR_UNREADABLE)
        sim_set_fault(machine,
                      &(struct sim_fault){.prefix = path, .bad_from = offset, .bad_to = end});
    for (; fault == SECTOR_FLIPPED && offset < end; offset += LOG_BLOCK_BYTES)
        CHECK(sim_flip_bit(machine, path, 8 * offset + draw(&directed->model, 8 * 44)) == OK);
    struct model *model = &directed->model;
    model->directory = "/copy";
    enum err err = open_log(io, model);
    if (err == OK)
        err = check_contents(io, model);
    meta_log_close(io, TAKE(model->log));
    return err;
}

static void each_sector_fiber(struct io *io, void *argument)
{
    struct directed *directed = argument;
    write_with_parity(io, &directed->model);
    for (uint64_t segment = 1; segment <= 2 + META_LOG_SPARES; segment++) {
        for (uint64_t at = 0; at < SEGMENT_BYTES; at += LOG_BLOCK_BYTES) {
            for (enum sector_fault fault = 0; fault < SECTOR_FAULTS; fault++)
                CHECK(open_damaged(io, directed, segment, at, at + LOG_BLOCK_BYTES, fault) == OK);
        }
    }
    directed->model.ended = true;
}

static void with_parity_no_single_sector_costs_an_entry(void **state)
{
    (void)state;
    run_directed(&(struct directed){0}, &(struct sim_options){.seed = 4}, each_sector_fiber);
}

static void more_sectors_fiber(struct io *io, void *argument)
{
    enum { FIRST = LOG_HEADER_BYTES, END = FIRST + 2 * LOG_BLOCK_BYTES };
    struct directed *directed = argument;
    write_with_parity(io, &directed->model);
    for (uint64_t segment = 1; segment <= 2; segment++) {
        CHECK(open_damaged(io, directed, segment, FIRST, END, SECTOR_FLIPPED) == ERR_CORRUPT);
        CHECK(open_damaged(io, directed, segment, FIRST, END, SECTOR_UNREADABLE) == ERR_IO);
        /* The last segment then looks like a spare, except for the copy of its header. */
        CHECK(open_damaged(io, directed, segment, 0, SEGMENT_BYTES, SECTOR_ZEROED) == ERR_CORRUPT);
    }
    directed->model.ended = true;
}

static void damage_beyond_the_parity_refuses_to_start(void **state)
{
    (void)state;
    run_directed(&(struct directed){0}, &(struct sim_options){.seed = 4}, more_sectors_fiber);
}

/* --- a real disk --- */

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status, (void)type, (void)walk;
    return remove(path);
}

static void the_log_works_on_a_real_disk(void **state)
{
    (void)state;
    const char *parent = getenv("TMPDIR");
    char *path = mem_format("%s/shale-log-XXXXXX", parent == NULL ? "/tmp" : parent);
    assert_non_null(mkdtemp(path));
    struct model model = model_new(11);
    model.directory = path;
    model.segment_bytes = 1 << 20;
    for (unsigned life = 0; life < 3; life++) {
        AUTO(runtime) runtime = NULL;
        assert_int_equal(runtime_new(&(struct runtime_options){.reactor_count = 1}, &runtime), OK);
        runtime_run(runtime, life_fiber, &model);
        assert_int_equal(model.opened, OK);
    }
    metrics_free(model.metrics);
    assert_int_equal(nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS), 0);
    mem_free(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(power_cuts_never_lose_what_was_acknowledged),
        cmocka_unit_test(a_kill_at_any_event_of_the_first_start_loses_nothing_later),
        cmocka_unit_test(a_failed_write_fences_the_log_for_good),
        cmocka_unit_test(a_stop_waits_for_no_segment_that_is_made_ahead),
        cmocka_unit_test(a_full_disk_leaves_room_for_urgent_writes),
        cmocka_unit_test(a_write_that_finds_no_space_waits_for_it),
        cmocka_unit_test(writes_are_taken_soon_after_space_returns),
        cmocka_unit_test(the_membership_may_change_any_number_of_times),
        cmocka_unit_test(any_number_of_starts_on_a_full_disk_go_on_in_the_last_segment),
        cmocka_unit_test(a_power_cut_at_any_event_of_such_a_start_loses_nothing),
        cmocka_unit_test(a_cut_deletes_whole_segments_and_keeps_the_rest_readable),
        cmocka_unit_test(damage_refuses_to_start),
        cmocka_unit_test(with_parity_no_single_sector_costs_an_entry),
        cmocka_unit_test(damage_beyond_the_parity_refuses_to_start),
        cmocka_unit_test(the_log_works_on_a_real_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
