/* The register that fences recoveries (meta/register): its rounds, the placement and the files of
 * its acceptors, and the succession. */
#include "acceptor_placement.h"
#include "acceptor_store.h"
#include "register_round.h"
#include "runtime/boot_clock.h"
#include "runtime/sim.h"
#include "succession.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { ACCEPTORS = 7 }; /* with the ids 1 to 6, each on the host of that id */

/* Sets of acceptors have a bit for each id. */
static struct acceptor_set set_of(unsigned ids)
{
    struct acceptor_set set = {0};
    for (uint64_t id = 1; id < ACCEPTORS; id++) {
        if (ids >> id & 1)
            set.of[set.count++] = (struct acceptor_name){.id = id, .host = id};
    }
    return set;
}

enum { A = 1 << 1, B = 1 << 2, C = 1 << 3, D = 1 << 4, E = 1 << 5, F = 1 << 6 };

static struct register_value first_value(struct acceptor_state states[ACCEPTORS])
{
    struct register_value value = {.id = 1, .acceptors = set_of(A | B | C)};
    for (unsigned id = 0; id < ACCEPTORS; id++)
        states[id] = (struct acceptor_state){0};
    for (unsigned id = 1; id <= 3; id++)
        states[id] = (struct acceptor_state){.accepted = {.proposer = 1}, .value = value};
    return value;
}

/* --- rounds --- */

/* Only the acceptors in `prepared` and `accepting` receive the requests of those phases. */
static struct register_round run(struct acceptor_state *states, uint64_t counter,
                                 const struct register_value *known,
                                 const struct register_value *desired, unsigned prepared,
                                 unsigned accepting)
{
    struct register_round round;
    struct register_request request;
    uint64_t host = 0;
    round_begin(&round, (struct ballot){.counter = counter}, known, desired);
    while (round_next_request(&round, &host, &request)) {
        if (((request.type == REGISTER_PREPARE ? prepared : accepting) >> host & 1) == 0)
            continue;
        struct register_response response = acceptor_apply(&states[host], &request);
        states[host] = response.state;
        round_receive(&round, &request, &response);
        round_receive(&round, &request, &response); /* a duplicate is no second vote */
    }
    return round;
}

static void a_change_needs_a_majority_and_the_expected_value(void **unused)
{
    (void)unused;
    struct acceptor_state states[ACCEPTORS];
    struct register_value first = first_value(states);
    struct register_value one = register_value_next(&first, 11);
    struct register_value other = register_value_next(&first, 21);
    assert_int_equal(run(states, 1, &first, &one, A, A).phase, ROUND_PREPARING);
    assert_int_equal(run(states, 2, &first, &one, A | B, A | B).phase, ROUND_CHOSEN);
    struct register_round round = run(states, 3, &first, &other, B | C, B | C);
    assert_int_equal(round.phase, ROUND_CHOSEN);
    assert_int_equal(round.value.id, one.id);
    round = run(states, 2, &one, &other, B | C, B | C);
    assert_int_equal(round.phase, ROUND_REJECTED);
    assert_int_equal(round.highest.counter, 3);
}

static void what_a_read_has_seen_stays(void **unused)
{
    (void)unused;
    struct acceptor_state states[ACCEPTORS];
    struct register_value first = first_value(states);
    struct register_value next = register_value_next(&first, 11);
    assert_int_equal(run(states, 1, &first, &next, A | B, A).phase, ROUND_ACCEPTING);
    assert_int_equal(run(states, 2, &first, NULL, A | B, A | B).value.id, next.id);
    assert_int_equal(run(states, 3, &first, NULL, B | C, B | C).value.id, next.id);
}

static void a_promise_keeps_lower_ballots_out(void **unused)
{
    (void)unused;
    struct acceptor_state state = {.promised = {.counter = 5, .proposer = 7}};
    struct register_request request = {
        .type = REGISTER_ACCEPT, .ballot = {.counter = 5, .proposer = 6}, .value = {.id = 1}};
    assert_false(acceptor_apply(&state, &request).is_granted);
    request.ballot.counter = 6;
    assert_int_equal(acceptor_apply(&state, &request).state.promised.counter, 6);
}

static void changing_acceptors_needs_both_majorities(void **unused)
{
    (void)unused;
    struct acceptor_state states[ACCEPTORS];
    struct register_value first = first_value(states);
    struct register_value joint = register_value_next(&first, 11);
    joint.joining = set_of(D | E | F);
    struct register_value last = {.id = 21, .acceptors = joint.joining};
    assert_int_equal(run(states, 1, &first, &joint, A | B, A | B | D).phase, ROUND_ACCEPTING);
    assert_int_equal(run(states, 2, &first, NULL, A | B | C, ~0u).phase, ROUND_PREPARING);
    assert_int_equal(run(states, 3, &first, NULL, ~0u, ~0u).phase, ROUND_CHOSEN);
    assert_int_equal(run(states, 4, &joint, &last, ~0u, D | E).phase, ROUND_CHOSEN);
    /* A proposer that knows only the first acceptors finds the last ones through them. */
    struct register_round round = run(states, 5, &first, NULL, A | E | F, E | F);
    assert_int_equal(round.phase, ROUND_CHOSEN);
    assert_int_equal(round.value.id, last.id);
}

/* --- placement --- */

/* The first hosts are the voters. Hosts have the ids from 1 on, and take turns in the zones.
 * Without meta hosts, all are servers. */
static struct acceptor_layout layout_of(uint32_t voters, uint32_t meta_only, uint32_t storing,
                                        uint32_t parity, uint32_t zones)
{
    struct acceptor_layout layout = {
        .count = meta_only + storing, .parity_shards = parity, .tolerates_domain = zones > 1};
    for (uint32_t i = 0; i < layout.count; i++)
        layout.of[i] = (struct acceptor_candidate){.host = i + 1,
                                                   .domain = (uint8_t)(i % zones),
                                                   .stores_data = i >= meta_only,
                                                   .may_vote = meta_only == 0 || i < meta_only,
                                                   .is_voter = i < voters,
                                                   .is_available = true};
    return layout;
}

static unsigned placed(const struct acceptor_layout *layout)
{
    struct acceptor_set set = acceptors_place(layout);
    unsigned hosts = 0;
    for (uint32_t i = 0; i < set.count; i++)
        hosts |= 1u << (set.of[i].host - 1);
    assert_int_equal(__builtin_popcount(hosts), set.count);
    return hosts;
}

static void acceptors_tolerate_what_the_layout_does(void **unused)
{
    (void)unused;
    static const struct {
        uint32_t voters, meta_only, storing, parity;
        unsigned hosts;
    } cases[] = {
        {1, 0, 1, 0, 0},     {1, 0, 2, 1, 0},      {3, 0, 3, 1, 0},    {3, 0, 4, 2, 0},
        {5, 0, 5, 2, 0},     {5, 0, 6, 2, 0},      {5, 0, 6, 3, 0},    {5, 0, 7, 2, 0x7f},
        {5, 0, 9, 2, 0x1e7}, {5, 0, 12, 4, 0xfe0}, {3, 3, 2, 1, 0},    {3, 3, 3, 1, 0x38},
        {3, 3, 4, 2, 0},     {5, 5, 3, 1, 0},      {3, 3, 5, 2, 0xf8}, {1, 1, 2, 1, 0},
        {1, 1, 3, 1, 0xe},   {5, 5, 5, 2, 0x3e0},  {3, 3, 6, 3, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct acceptor_layout layout =
            layout_of(cases[i].voters, cases[i].meta_only, cases[i].storing, cases[i].parity, 1);
        if (placed(&layout) != cases[i].hosts)
            fail_msg("case %zu: %#x", i, placed(&layout));
    }
}

static void no_zone_has_half_of_the_acceptors(void **unused)
{
    (void)unused;
    for (uint32_t hosts = 7; hosts <= 14; hosts++) {
        struct acceptor_layout layout = layout_of(5, 0, hosts, 2, 3);
        for (uint32_t i = 5; i < hosts; i++)
            layout.of[i].domain = i < 7 ? 2 : 0; /* most of the preferred hosts share a zone */
        unsigned acceptors = placed(&layout);
        int in_zone[3] = {0};
        for (uint32_t i = 0; i < hosts; i++)
            in_zone[layout.of[i].domain] += (int)(acceptors >> i & 1);
        for (unsigned zone = 0; zone < 3; zone++)
            assert_true(2 * in_zone[zone] < __builtin_popcount(acceptors));
        assert_int_equal(__builtin_popcount(acceptors), 7);
    }
}

/* Nine servers. In zones of 6, 2 and 1, five acceptors would survive only some voters. */
static void votes_and_outages_neither_create_nor_retire_a_register(void **unused)
{
    (void)unused;
    static const struct {
        uint8_t zones[9];
        uint32_t acceptors;
    } cases[] = {{{0, 0, 0, 0, 0, 1, 1, 2, 2}, 7}, {{0, 0, 0, 0, 0, 0, 1, 1, 2}, 0}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct acceptor_layout layout = layout_of(5, 0, 9, 2, 3);
        for (unsigned state = 0; state < 10u << 9; state++) {
            for (unsigned host = 0; host < 9; host++) {
                layout.of[host].domain = cases[i].zones[host];
                layout.of[host].is_voter = (state >> host & 1) != 0;
                layout.of[host].is_available = host != state >> 9;
            }
            assert_int_equal(acceptors_place(&layout).count, cases[i].acceptors);
        }
    }
}

static void the_survivors_of_an_outage_tolerate_as_much_as_their_voters(void **unused)
{
    (void)unused;
    struct acceptor_layout layout = layout_of(5, 0, 7, 2, 1);
    layout.of[6].is_available = false;
    assert_int_equal(placed(&layout), 0x7f);
    layout.of[5].is_available = false;
    assert_int_equal(placed(&layout), 0x1f);
    assert_int_equal(acceptors_count(&layout), 7);
}

static void an_offline_acceptor_is_not_traded_for_an_offline_host(void **unused)
{
    (void)unused;
    struct acceptor_layout layout = layout_of(5, 0, 8, 2, 1);
    for (uint32_t i = 0; i < 7; i++)
        layout.of[i].is_acceptor = true;
    layout.of[0].is_available = layout.of[7].is_available = false;
    assert_int_equal(placed(&layout), 0x7f);
}

static void an_acceptor_moves_only_to_a_better_host(void **unused)
{
    (void)unused;
    struct acceptor_layout layout = layout_of(3, 3, 6, 2, 1);
    for (uint32_t i = 4; i < 9; i++)
        layout.of[i].is_acceptor = true;
    assert_int_equal(placed(&layout), 0x1f0);
    layout.of[8].is_available = false;
    assert_int_equal(placed(&layout), 0xf8);
    layout.of[3].is_available = false; /* an outage does not shrink the set */
    assert_int_equal(placed(&layout), 0x1f0);
}

/* --- in the simulator --- */

struct world {
    struct sim *sim;
    struct sim_machine *machine;
    bool is_done;
    void (*body)(struct io *io, struct world *world);
    uint64_t id;
    struct acceptor_state states[ACCEPTORS];
    uint64_t delay_ms; /* of each response */
};

static void body_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    world->body(io, world);
    world->is_done = true;
}

static bool is_done(void *world)
{
    return ((const struct world *)world)->is_done;
}

/* Each body runs after a power cut. */
static void live(uint64_t seed, void (*const *bodies)(struct io *io, struct world *world))
{
    struct world world = {.sim = sim_new(&(struct sim_options){.seed = seed})};
    world.machine = sim_machine_new(world.sim, 1);
    for (; *bodies != NULL; bodies++) {
        world.body = *bodies;
        world.is_done = false;
        assert_int_equal(sim_spawn(world.machine, 0, body_fiber, &world), OK);
        assert_true(sim_run(world.sim, is_done, &world, UINT64_MAX));
        sim_power_cut(world.machine);
        sim_power_on(world.machine);
    }
    sim_free(world.sim);
}
#define LIVE(seed, ...)                                                                            \
    live(seed, (void (*const[])(struct io *, struct world *)){__VA_ARGS__, NULL})

static const struct acceptor_origin origin = {.register_id = 7, .generation = 2};

static struct register_request prepare_of(uint64_t acceptor, uint64_t counter)
{
    return (struct register_request){.acceptor = acceptor, .ballot = {.counter = counter}};
}

static void promise(struct io *io, struct world *world)
{
    struct acceptor_store *store = acceptor_store_new();
    struct register_response response;
    assert_int_equal(io_make_directory(io, "/d"), OK);
    assert_int_equal(io_sync_directory(io, "/"), OK);
    assert_int_equal(acceptor_store_provide(io, store, "/d", &origin, &world->id), OK);
    struct register_request request = prepare_of(world->id, 5);
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), OK);
    assert_true(response.is_granted);
    acceptor_store_free(store);
}

static void keep_promise(struct io *io, struct world *world)
{
    struct acceptor_store *store = acceptor_store_new();
    struct register_request request = prepare_of(world->id, 4);
    struct register_response response;
    acceptor_store_load(io, store, "/d");
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), OK);
    assert_false(response.is_granted);
    acceptor_store_free(store);
}

static void a_promise_survives_a_power_cut(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= 20; seed++)
        LIVE(seed, promise, keep_promise);
}

static struct register_request accept_of(uint64_t acceptor, uint64_t counter)
{
    return (struct register_request){.type = REGISTER_ACCEPT,
                                     .acceptor = acceptor,
                                     .ballot = {.counter = counter},
                                     .value = {.id = 31, .acceptors = set_of(A | B | C)}};
}

static void accept_value(struct io *io, struct world *world)
{
    struct acceptor_store *store = acceptor_store_new();
    struct register_request request = accept_of(world->id, 5);
    struct register_response response;
    acceptor_store_load(io, store, "/d");
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), OK);
    assert_true(response.is_granted);
    acceptor_store_free(store);
}

static void keep_value(struct io *io, struct world *world)
{
    struct acceptor_store *store = acceptor_store_new();
    struct register_request request = prepare_of(world->id, 6);
    struct register_response response;
    acceptor_store_load(io, store, "/d");
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), OK);
    assert_int_equal(response.state.accepted.counter, 5);
    assert_int_equal(response.state.value.id, accept_of(world->id, 5).value.id);
    acceptor_store_free(store);
}

static void an_accepted_value_survives_a_power_cut(void **unused)
{
    (void)unused;
    for (uint64_t seed = 1; seed <= 20; seed++)
        LIVE(seed, promise, accept_value, keep_value);
}

static void fail_to_write(struct io *io, struct world *world)
{
    struct acceptor_store *store = acceptor_store_new();
    struct register_request request = accept_of(world->id, 5);
    struct register_response response;
    uint64_t id = 0;
    acceptor_store_load(io, store, "/d");
    assert_true(acceptor_store_has(store, "/d", origin.register_id));
    sim_set_fault(world->machine, &(struct sim_fault){.prefix = "/d", .full = true});
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), ERR_NO_SPACE);
    assert_false(acceptor_store_has(store, "/d", origin.register_id));
    assert_int_equal(acceptor_store_provide(io, store, "/d", &origin, &id), ERR_NO_SPACE);

    /* The replacement has another id, so it cannot pass for the acceptor that gave the promise. */
    assert_int_equal(io_make_directory(io, "/e"), OK);
    assert_int_equal(acceptor_store_provide(io, store, "/e", &origin, &id), OK);
    assert_int_not_equal(id, world->id);
    request = accept_of(id, 5);
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), OK);
    assert_true(response.is_granted);

    sim_clear_faults(world->machine);
    assert_int_equal(acceptor_store_provide(io, store, "/d", &origin, &id), OK);
    assert_int_equal(id, world->id);
    assert_true(acceptor_store_has(store, "/d", origin.register_id));
    acceptor_store_free(store);
}

static void an_acceptor_that_cannot_write_is_not_offered_until_it_can(void **unused)
{
    (void)unused;
    LIVE(1, promise, fail_to_write, keep_promise);
}

static void lose_file(struct io *io, struct world *world)
{
    struct acceptor_store *store = acceptor_store_new();
    struct register_request request = prepare_of(world->id, 6);
    struct register_response response;
    struct acceptor_origin earlier = {.register_id = 8, .generation = 1};
    uint64_t id = 0;
    assert_int_equal(acceptor_store_provide(io, store, "/d", &earlier, &id), ERR_STALE);
    assert_int_equal(acceptor_store_provide(io, store, "/d", &origin, &id), OK);
    assert_int_equal(id, world->id);
    assert_int_equal(io_unlink(io, "/d/acceptor"), OK);
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), ERR_NOT_FOUND);
    assert_int_equal(acceptor_store_provide(io, store, "/d", &origin, &id), OK);
    assert_int_not_equal(id, world->id);
    assert_int_equal(acceptor_store_serve(io, store, &request, &response), ERR_NOT_FOUND);
    acceptor_store_free(store);
}

static void an_acceptor_without_its_file_never_votes_again(void **unused)
{
    (void)unused;
    LIVE(1, promise, lose_file);
}

static enum err call(struct io *io, void *context, uint64_t host,
                     const struct register_request *request, struct register_response *out_response)
{
    struct world *world = context;
    *out_response = acceptor_apply(&world->states[host], request);
    world->states[host] = out_response->state;
    return io_sleep_ms(io, world->delay_ms);
}

static void compete(struct io *io, struct world *world)
{
    struct register_value first = first_value(world->states);
    struct proposer *proposer = proposer_new(io, (struct register_transport){call, world});
    struct succession rivals[2];
    for (uint64_t i = 0; i < 2; i++) {
        rivals[i] =
            succession_of(&(struct meta_incarnation){.number = 1, .lineage = {{.id = 11 + i}}});
        rivals[i].known = first;
    }
    uint64_t end_ns = 0;
    uint64_t asked_ns = boot_clock_ns(io);
    world->delay_ms = 1000;
    assert_int_equal(proposer_renew(io, proposer, &first, &end_ns), OK);
    assert_true(end_ns < asked_ns + REGISTER_LEASE_NS + IO_NS_PER_S / 2);

    for (unsigned i = 0; i < 2; i++) { /* the second waits although the seal is not its own */
        assert_int_equal(succession_step(io, &rivals[i], proposer), ERR_WOULD_BLOCK);
        assert_true(rivals[i].wait_end_ns >= io_now_ns(io) + 14 * IO_NS_PER_S);
    }
    assert_int_equal(proposer_renew(io, proposer, &first, &end_ns), ERR_CLOSED);
    assert_true(proposer_was_refused(proposer));
    assert_int_equal(succession_step(io, &rivals[1], proposer), ERR_WOULD_BLOCK);
    assert_int_equal(io_sleep_until(io, rivals[1].wait_end_ns), OK);
    assert_int_equal(succession_step(io, &rivals[1], proposer), OK);
    for (unsigned i = 0; i < 2; i++) /* and it stays the loser */
        assert_int_equal(succession_step(io, &rivals[0], proposer), ERR_EXISTS);
    assert_int_equal(proposer_renew(io, proposer, &rivals[1].known, &end_ns), OK);
    proposer_free(io, proposer);
}

static void one_recovery_wins_after_the_leases_have_ended(void **unused)
{
    (void)unused;
    LIVE(1, compete);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_needs_a_majority_and_the_expected_value),
        cmocka_unit_test(what_a_read_has_seen_stays),
        cmocka_unit_test(a_promise_keeps_lower_ballots_out),
        cmocka_unit_test(changing_acceptors_needs_both_majorities),
        cmocka_unit_test(acceptors_tolerate_what_the_layout_does),
        cmocka_unit_test(no_zone_has_half_of_the_acceptors),
        cmocka_unit_test(votes_and_outages_neither_create_nor_retire_a_register),
        cmocka_unit_test(the_survivors_of_an_outage_tolerate_as_much_as_their_voters),
        cmocka_unit_test(an_offline_acceptor_is_not_traded_for_an_offline_host),
        cmocka_unit_test(an_acceptor_moves_only_to_a_better_host),
        cmocka_unit_test(a_promise_survives_a_power_cut),
        cmocka_unit_test(an_accepted_value_survives_a_power_cut),
        cmocka_unit_test(an_acceptor_that_cannot_write_is_not_offered_until_it_can),
        cmocka_unit_test(an_acceptor_without_its_file_never_votes_again),
        cmocka_unit_test(one_recovery_wins_after_the_leases_have_ended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
