/* See renames.h. */
#include "renames.h"

#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "rename_round.h"
#include "run.h"
#include "s3_calls.h"
#include "snapshots.h"

enum {
    RACERS = 2,
    STEPS_MAX = 3, /* of one racer in a burst */
    BURSTS = 3,
    UNKNOWN_CALLS_MAX = 4, /* more end the round, since each doubles the search */
    STEP_PAUSE_MS_MAX = 40,
    BURST_PAUSE_MS_MAX = 3000,
};
/* A step can be two calls, a burst can have a snapshot, and the keys are read twice in the end. */
static_assert(BURSTS * (2 * RACERS * STEPS_MAX + 1) + 2 * ROUND_KEYS <= HISTORY_CALLS_MAX);

/* Without a pair, the larger site, since only three hosts split. */
static struct sim_site *home_of(struct run *run)
{
    if (run->plan.is_pair)
        return &run->sites[run->pair.primary];
    return &run->sites[run->sites[1].host_count > run->sites[0].host_count ? 1 : 0];
}

/* --- bursts of concurrent calls at one site --- */

static struct call new_append(const struct round *round, unsigned key)
{
    return (struct call){.kind = CALL_APPEND, .key = key, .offset = round->sizes[key]};
}

static struct call new_rename(struct round *round, unsigned source)
{
    struct run *run = round->site->run;
    return (struct call){.kind = CALL_RENAME,
                         .key = (source + 1 + run_draw(run, ROUND_KEYS - 1)) % ROUND_KEYS,
                         .source = source,
                         .token = round->token_count++,
                         .only_if_new = run_draw(run, 4) == 0};
}

/* Usually one that has an object. */
static unsigned draw_key(const struct round *round)
{
    unsigned key = run_draw(round->site->run, ROUND_KEYS);
    for (unsigned i = 0; i < ROUND_KEYS && round->sizes[key] == 0; i++)
        key = run_draw(round->site->run, ROUND_KEYS);
    return key;
}

/* Returns whether it has a definite answer. */
static bool write_key(struct io *io, struct round *round, struct call call)
{
    if (!round_write(io, round, round->site, &call))
        return false;
    round_record(round, call);
    return call.status != 0;
}

static void racer_fiber(struct io *io, void *argument)
{
    struct round *round = argument;
    struct run *run = round->site->run;
    for (unsigned steps = 1 + run_draw(run, STEPS_MAX); steps > 0; steps--) {
        run_sleep(io, run_draw(run, STEP_PAUSE_MS_MAX));
        unsigned key = draw_key(round);
        unsigned choice = run_draw(run, 16);
        if (choice < 2) {
            round_try_read(io, round, run_draw(run, ROUND_KEYS));
        } else if (choice == 2) {
            enum call_kind kind = run_draw(run, 2) == 0 ? CALL_PUT : CALL_DELETE;
            (void)write_key(io, round, (struct call){.kind = kind, .key = key});
        } else if (choice < 8 || (round->sizes[key] == 0 && choice < 15)) {
            (void)write_key(io, round, new_append(round, key));
        } else { /* a token is repeated only at its own site, because it is not replicated */
            struct call call = new_rename(round, key);
            if (!write_key(io, round, call) || run_draw(run, 4) == 0)
                (void)write_key(io, round, call);
        }
    }
}

/* A snapshot that has both names of a rename, or neither, fits nowhere in the history. */
static void run_burst(struct io *io, struct round *round, unsigned number)
{
    struct run *run = round->site->run;
    struct fiber_group racers;
    fiber_group_init(&racers);
    for (unsigned i = 0; i < RACERS; i++) {
        enum err err = fiber_group_spawn(io, &racers, racer_fiber, round);
        assert(err == OK);
    }
    run_sleep(io, run_draw(run, STEPS_MAX * STEP_PAUSE_MS_MAX));
    AUTO_STRING name = mem_format("r%u-%u", round->number, number);
    struct call call = {.kind = CALL_SNAPSHOT, .began_ns = sim_now_ns(run->sim), .status = 200};
    bool is_taken = run->plan.has_snapshots && run_draw(run, 2) == 0 &&
                    snapshots_take(io, round->site, FILES_BUCKET, name);
    call.ended_ns = sim_now_ns(run->sim);
    fiber_group_wait(io, &racers);
    if (!is_taken)
        return;
    struct snapshot_alias alias =
        snapshot_alias_of(SLICE_LITERAL(FILES_BUCKET), slice_of_text(name));
    for (unsigned key = 0; key < ROUND_KEYS; key++)
        call.values[key] = round_read(io, round, round->site, alias.text, key).value;
    round_record(round, call);
    run->totals[TOTAL_RENAME_SNAPSHOTS]++;
}

/* --- rounds --- */

static void write_rival(struct io *io, struct round *round, struct sim_site *site)
{
    unsigned key = draw_key(round);
    round->sizes[key] = round_read(io, round, site, FILES_BUCKET, key).value.bytes;
    bool renames = round->sizes[key] > 0 && run_draw(site->run, 2) == 0;
    round->rival = renames ? new_rename(round, key) : new_append(round, key);
    round->has_rival = round_write(io, round, site, &round->rival) && round->rival.status < 400;
    site->run->totals[TOTAL_RIVALS] += round->has_rival;
}

/* A planned switch loses nothing, so one history continues at the new primary. A forced promotion
 * ends the round at the former one. */
static void play_round(struct io *io, struct round *round)
{
    struct run *run = round->site->run;
    unsigned promotions = run->pair.promotion_count;
    /* Within one cluster, sim_cluster makes more of these calls. */
    unsigned pause_ms_max = (run->plan.is_pair ? 1 : 2) * BURST_PAUSE_MS_MAX;
    for (unsigned i = 0; i < BURSTS && round->unknown_count < UNKNOWN_CALLS_MAX; i++) {
        run_burst(io, round, i);
        run_sleep(io, run_draw(run, pause_ms_max));
        if (run->pair.promotion_count == promotions)
            round->site = home_of(run);
    }
    for (unsigned key = 0; key < ROUND_KEYS; key++)
        round_record(round, round_read(io, round, round->site, FILES_BUCKET, key));
    if (!round->is_doubted && !history_is_linearizable(&round->history))
        round_fail(round, "a history is not linearizable");
    if (run->pair.promotion_count != promotions)
        write_rival(io, round, home_of(run));
    round->ended_ms = run_now_ms(run);
}

/* A read completes an abandoned rename, which would otherwise change a converged site later. */
static void complete_renames(struct io *io, const struct round *round)
{
    struct run *run = round->site->run;
    for (unsigned i = 0; i < SITES * ROUND_KEYS; i++)
        (void)round_read(io, round, &run->sites[i % SITES], FILES_BUCKET, i / SITES);
}

static void client_fiber(struct io *io, void *argument)
{
    struct run *run = argument;
    struct renames *renames = &run->renames;
    while (!run->is_stopping && renames->round_count < RENAME_ROUNDS_MAX) {
        struct round *round = mem_new(struct round);
        round->site = home_of(run);
        round->number = renames->round_count;
        renames->rounds[renames->round_count++] = round;
        play_round(io, round);
    }
    while (!run->is_stopping)
        run_sleep(io, BURST_PAUSE_MS_MAX);
    for (unsigned i = 0; run->plan.is_pair && i < renames->round_count; i++) {
        if (renames->rounds[i]->unknown_count > 0 || renames->rounds[i]->has_rival)
            complete_renames(io, renames->rounds[i]);
    }
}

void renames_prepare(struct io *io, struct run *run)
{
    AUTO_VALUE(response) response = {0};
    s3_insist(io, home_of(run), (struct request){.method = "PUT", .target = "/" FILES_BUCKET},
              &response);
    if (response.status != 200)
        run_fail(run, "the unversioned bucket cannot be created");
}

void renames_start(struct io *io, struct run *run)
{
    run_start_worker(io, run, client_fiber, run);
}

void renames_doubt(struct sim_site *site, uint64_t since_ms)
{
    struct renames *renames = &site->run->renames;
    for (unsigned i = 0; i < renames->round_count; i++) {
        struct round *round = renames->rounds[i];
        /* One that has met a promotion may write at either site. */
        bool has_used_site = round->site == site || site->run->pair.promotion_count > 0;
        round->is_doubted |= has_used_site && (round->ended_ms == 0 || round->ended_ms >= since_ms);
    }
}

void renames_void_unsent(struct io *io, struct sim_site *site, uint64_t up_to_ms)
{
    struct renames *renames = &site->run->renames;
    uint64_t lag_ms = site_wall_ms(io, site) - up_to_ms;
    for (unsigned i = 0; i < renames->round_count; i++) {
        struct round *round = renames->rounds[i];
        round->may_be_undone |=
            round->site == site &&
            (round->ended_ms == 0 || round->ended_ms + lag_ms >= run_now_ms(site->run));
    }
}

void renames_deinit(struct renames *renames)
{
    for (unsigned i = 0; i < renames->round_count; i++)
        mem_free(renames->rounds[i]);
}

/* --- the outcome --- */

/* Where both sites wrote a key, either write can prevail. */
static bool may_be_from_rival(const struct round *round, const struct call *read)
{
    const struct call *rival = &round->rival;
    if (!round->has_rival)
        return false;
    if (rival->kind == CALL_APPEND)
        return read->key == rival->key && read->value.bytes == rival->offset + rival->value.bytes;
    return read->key == (read->value.bytes > 0 ? rival->key : rival->source);
}

/* Whether the key has returned after the last reads of the round had found it deleted. */
static bool may_have_returned(const struct round *round, unsigned call_count, unsigned key)
{
    return round->may_be_undone &&
           round->history.calls[call_count - ROUND_KEYS + key].value.bytes == 0;
}

/* The former primary sends the writes that it had not sent, so a promotion alone loses nothing. */
static void check_round(struct io *io, struct round *round)
{
    struct run *run = round->site->run;
    struct sim_site *site = home_of(run);
    unsigned count = round->history.count;
    for (unsigned key = 0; key < ROUND_KEYS; key++) {
        struct call read = round_read(io, round, site, FILES_BUCKET, key);
        if (!may_be_from_rival(round, &read) && !may_have_returned(round, count, key))
            round_record(round, read);
        if (!run->plan.is_pair)
            continue;
        struct value copy = round_read(io, round, site_peer(site), FILES_BUCKET, key).value;
        if (!value_equal(&copy, &read.value)) {
            AUTO_STRING violation =
                mem_format("the sites differ in key %u: %u/%08x at the primary, %u/%08x", key,
                           read.value.bytes, read.value.crc, copy.bytes, copy.crc);
            round_fail(round, violation);
        }
        run->totals[TOTAL_FILES_COMPARED] += copy.bytes > 0;
    }
    if (!round->is_doubted && !history_is_linearizable(&round->history))
        round_fail(round, "the last reads do not follow from the history");
    round->history.count = count;
}

static void compare_listings(struct io *io, struct run *run)
{
    struct request request = {.method = "GET", .target = "/" FILES_BUCKET "?list-type=2"};
    AUTO_VALUE(response) first = {0};
    AUTO_VALUE(response) second = {0};
    s3_insist(io, &run->sites[0], request, &first);
    s3_insist(io, &run->sites[1], request, &second);
    if (first.status != 200 || !slice_equal(response_body(&first), response_body(&second)))
        run_fail(run, "P10: the sites list different files:\n%.*s\n%.*s\n",
                 SLICE_PRINT(response_body(&first)), SLICE_PRINT(response_body(&second)));
}

void renames_check_outcome(struct io *io, struct run *run)
{
    for (unsigned i = 0; i < run->renames.round_count; i++)
        check_round(io, run->renames.rounds[i]);
    if (run->plan.is_pair)
        compare_listings(io, run);
}
