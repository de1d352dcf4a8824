/* Clients on several reactors against rate limits, in simulated time. */
#include "base/mem.h"
#include "gateway/exchange_memory.h"
#include "rate_limiter.h"
#include "runtime/sim.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { REACTORS = 3, CROWDS_MAX = 3, KIB = 1 << 10, MIB = 1 << 20 };
enum body { BODY_WHOLE, BODY_STREAMED, BODY_UPLOADED };

/* Clients that repeat one request. */
struct crowd {
    struct rate_subject subjects[RATE_SCOPE_COUNT];
    unsigned clients, pause_ms;
    enum body body;
    size_t body_bytes;
    bool has_two_steps;

    struct scene *scene;
    uint64_t served, refused, bytes, silence_ns_max;
    unsigned active, active_max;
};

struct scene {
    unsigned seconds;
    struct crowd crowds[CROWDS_MAX];
    struct rate_limiter *limiter;
    uint8_t *source, *sink; /* of one MiB each */
    unsigned running;
};

static size_t move_piece(struct io *io, struct crowd *crowd, struct exchange *exchange,
                         size_t bytes)
{
    if (crowd->body == BODY_UPLOADED) {
        assert_int_equal(exchange_read(io, exchange, crowd->scene->sink, bytes, &bytes), OK);
    } else if (crowd->body == BODY_WHOLE) {
        assert_int_equal(exchange_respond(io, exchange, 200, slice_of(crowd->scene->source, bytes)),
                         OK);
    } else {
        if (!exchange->responded)
            assert_int_equal(exchange_begin(io, exchange, 200, bytes), OK);
        if (bytes > exchange->pacer->piece_bytes)
            bytes = exchange->pacer->piece_bytes;
        assert_int_equal(exchange_send(io, exchange, slice_of(crowd->scene->source, bytes)), OK);
    }
    return bytes;
}

static bool request(struct io *io, struct crowd *crowd, bool is_continuation, uint64_t end_ns)
{
    AUTO_VALUE(memory_exchange) memory;
    memory_exchange_init(&memory, "POST", SLICE_LITERAL("/"),
                         slice_of(crowd->scene->source, crowd->body_bytes), 1);
    AUTO_VALUE(rate_usage) usage = {.limiter = crowd->scene->limiter, .exchange = &memory.exchange};
    usage.is_continuation = is_continuation;
    bool is_admitted = rate_usage_admit(io, &usage, crowd->subjects);
    assert_int_equal(rate_usage_admit(io, &usage, crowd->subjects), is_admitted);
    crowd->served += is_admitted;
    crowd->refused += !is_admitted;
    if (!is_admitted)
        return false;
    if (++crowd->active > crowd->active_max)
        crowd->active_max = crowd->active;
    assert_int_equal(io_sleep_ms(io, 1), OK); /* the lookup */
    for (size_t done = 0; done < crowd->body_bytes && io_now_ns(io) < end_ns;) {
        uint64_t begun_ns = io_now_ns(io);
        size_t bytes = move_piece(io, crowd, &memory.exchange, crowd->body_bytes - done);
        done += bytes;
        crowd->bytes += io_now_ns(io) <= end_ns ? bytes : 0;
        if (io_now_ns(io) - begun_ns > crowd->silence_ns_max)
            crowd->silence_ns_max = io_now_ns(io) - begun_ns;
    }
    crowd->active--;
    return true;
}

static void run_client(struct io *io, void *argument)
{
    struct crowd *crowd = argument;
    uint64_t end_ns = io_now_ns(io) + crowd->scene->seconds * IO_NS_PER_S;
    while (io_now_ns(io) < end_ns) {
        if (request(io, crowd, false, end_ns) && crowd->has_two_steps)
            assert_true(request(io, crowd, true, end_ns));
        assert_int_equal(io_sleep_ms(io, crowd->pause_ms), OK);
    }
    crowd->scene->running--;
}

static bool has_ended(void *scene)
{
    return ((const struct scene *)scene)->running == 0;
}

static void play(struct scene *scene)
{
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = 1});
    struct sim_machine *machine = sim_machine_new(sim, REACTORS);
    scene->limiter = rate_limiter_new();
    scene->source = mem_alloc_array(2, MIB);
    scene->sink = scene->source + MIB;
    for (struct crowd *crowd = scene->crowds; crowd < scene->crowds + CROWDS_MAX; crowd++) {
        crowd->scene = scene;
        for (unsigned i = 0; i < crowd->clients; i++)
            assert_int_equal(sim_spawn(machine, scene->running++ % REACTORS, run_client, crowd),
                             OK);
    }
    assert_true(sim_run(sim, has_ended, scene, UINT64_MAX));
    sim_stop(machine);
    rate_limiter_free(scene->limiter);
    mem_free(scene->source);
}

#define ASSERT_RATE(scene, count, per_s)                                                           \
    assert_in_range(count, (uint64_t)(per_s) * (scene).seconds * 9 / 10,                           \
                    (uint64_t)(per_s) * (scene).seconds * 11 / 10)

static void requests_stay_within_a_tenth_of_the_limit(void **unused)
{
    (void)unused;
    static const uint64_t limits[] = {1, 7, 100, 1000};
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        struct scene scene = {
            .seconds = 10,
            .crowds = {{{{1, {.requests = limits[i]}}}, .clients = 30, .pause_ms = 20}}};
        play(&scene);
        ASSERT_RATE(scene, scene.crowds[0].served, limits[i]);
    }
}

static void the_second_step_of_a_transfer_counts_but_is_not_refused(void **unused)
{
    (void)unused;
    for (uint64_t limit = 1; limit <= 100; limit *= 10) {
        struct scene scene = {.seconds = 30,
                              .crowds = {{{{1, {.requests = limit}}},
                                          .clients = 60,
                                          .pause_ms = 200,
                                          .body_bytes = 1,
                                          .has_two_steps = true}}};
        play(&scene);
        ASSERT_RATE(scene, scene.crowds[0].served, limit);
    }
}

static void bytes_stay_within_a_tenth_of_the_limit(void **unused)
{
    (void)unused;
    static const uint64_t limits[] = {64 * KIB, 3 * MIB, 20 * MIB};
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        for (enum body body = BODY_WHOLE; body <= BODY_UPLOADED; body++) {
            for (unsigned clients = 1; clients <= 10; clients += 9) {
                struct scene scene = {
                    .seconds = 10,
                    .crowds = {{{{1, {.bytes = limits[i]}}},
                                .clients = clients,
                                .pause_ms = 1,
                                .body = body,
                                .body_bytes = body == BODY_WHOLE ? 60 * KIB : MIB}}};
                play(&scene);
                ASSERT_RATE(scene, scene.crowds[0].bytes, limits[i]);
                assert_int_equal(scene.crowds[0].refused, 0);
            }
        }
    }
}

static void a_refused_request_uses_neither_allowance(void **unused)
{
    (void)unused;
    struct rate_subject tight = {1, {.requests = 10}};
    struct rate_subject wide = {1, {.requests = 100}};
    for (unsigned shared = 0; shared < RATE_SCOPE_COUNT; shared++) {
        struct scene scene = {
            .seconds = 10,
            .crowds = {{.clients = 10, .pause_ms = 10}, {.clients = 8, .pause_ms = 100}}};
        scene.crowds[0].subjects[!shared] = tight;
        scene.crowds[0].subjects[shared] = scene.crowds[1].subjects[shared] = wide;
        play(&scene);
        ASSERT_RATE(scene, scene.crowds[0].served, 10);
        assert_int_equal(scene.crowds[1].refused, 0);
    }
}

static void a_slow_user_leaves_the_rest_of_the_bucket_to_others(void **unused)
{
    (void)unused;
    struct rate_subject bucket = {1, {.bytes = 8 * MIB}};
    struct scene scene = {.seconds = 10,
                          .crowds = {{{{1, {.bytes = MIB}}, bucket},
                                      .clients = 8,
                                      .pause_ms = 1,
                                      .body = BODY_STREAMED,
                                      .body_bytes = MIB},
                                     {{{.id = 2}, bucket},
                                      .clients = 2,
                                      .pause_ms = 1,
                                      .body = BODY_UPLOADED,
                                      .body_bytes = MIB},
                                     {{{1 + (1 << 20), {.bytes = 2 * MIB}}},
                                      .clients = 2,
                                      .pause_ms = 1,
                                      .body = BODY_STREAMED,
                                      .body_bytes = MIB}}};
    play(&scene);
    ASSERT_RATE(scene, scene.crowds[0].bytes, MIB);
    ASSERT_RATE(scene, scene.crowds[1].bytes, 7 * MIB);
    ASSERT_RATE(scene, scene.crowds[2].bytes, 2 * MIB);
}

static void a_flood_is_refused_before_transfers_time_out_or_take_all_slots(void **unused)
{
    (void)unused;
    for (uint64_t limit = 64 * KIB; limit <= 4 * MIB; limit *= 8) {
        struct scene scene = {.seconds = 60,
                              .crowds = {{{{1, {.bytes = limit}}},
                                          .clients = 600,
                                          .pause_ms = 3000,
                                          .body = BODY_STREAMED,
                                          .body_bytes = MIB}}};
        play(&scene);
        ASSERT_RATE(scene, scene.crowds[0].bytes, limit);
        assert_in_range(scene.crowds[0].silence_ns_max, 0, 25 * IO_NS_PER_S);
        assert_in_range(scene.crowds[0].active_max, 16, 330);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_stay_within_a_tenth_of_the_limit),
        cmocka_unit_test(the_second_step_of_a_transfer_counts_but_is_not_refused),
        cmocka_unit_test(bytes_stay_within_a_tenth_of_the_limit),
        cmocka_unit_test(a_refused_request_uses_neither_allowance),
        cmocka_unit_test(a_slow_user_leaves_the_rest_of_the_bucket_to_others),
        cmocka_unit_test(a_flood_is_refused_before_transfers_time_out_or_take_all_slots),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
