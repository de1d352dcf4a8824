/* Clients on several reactors against rate limits, in simulated time. */
#include "base/mem.h"
#include "rate_limiter.h"
#include "runtime/sim.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { REACTORS = 3, CROWDS_MAX = 3, KIB = 1 << 10, MIB = 1 << 20 };
enum { NS_PER_BYTE = 10, BUFFERED_BYTES = 4 * MIB }; /* of each client's connection */
enum { CHANGE_S = 10, SETTLED_S = CHANGE_S + 5 };
enum body { BODY_WHOLE, BODY_STREAMED, BODY_UPLOADED };

/* Clients that repeat one request. */
struct crowd {
    struct rate_subject subjects[RATE_SCOPE_COUNT];
    unsigned clients, pause_ms;
    enum body body;
    size_t body_bytes;
    bool has_two_steps;
    bool has_length;   /* of its upload, whose end is then paid for in advance */
    bool is_impatient; /* it is AWS's SDK for C++ */
    unsigned start_s;
    unsigned patience_ms; /* after which a client leaves; 0: never */

    struct scene *scene;
    uint64_t served, refused, bytes, silence_ns_max, tail_ns_max, wait_ns_max;
    uint64_t late_served, late_bytes; /* from SETTLED_S on */
    unsigned active, active_max;
};

struct scene {
    unsigned seconds;
    struct crowd crowds[CROWDS_MAX];
    uint32_t waiters_max;
    const struct rate_limits *changed; /* of all users from CHANGE_S on, or NULL */
    bool lookups_hang;
    unsigned stop_s; /* when the server begins to stop; 0: never */

    uint64_t begun_ns;
    struct rate_limiter *limiter;
    uint8_t *source, *sink; /* of one MiB each */
    unsigned running;
};

struct client {
    struct exchange exchange;
    struct io *io;
    struct crowd *crowd;
    uint64_t moved_ns;
    uint64_t buffered_ns; /* when the rest of its upload began to fit into its socket */
};

static bool has_reached(struct io *io, const struct scene *scene, unsigned seconds)
{
    return io_now_ns(io) >= scene->begun_ns + seconds * IO_NS_PER_S;
}

static enum exchange_state client_state(struct exchange *exchange)
{
    const struct client *client = CONTAINER_OF(exchange, struct client, exchange);
    const struct crowd *crowd = client->crowd;
    uint64_t waited_ms = (io_now_ns(client->io) - exchange->started_ns) / IO_NS_PER_MS;
    if (crowd->patience_ms != 0 && waited_ms >= crowd->patience_ms)
        return EXCHANGE_CLIENT_CLOSED;
    bool stops =
        crowd->scene->stop_s != 0 && has_reached(client->io, crowd->scene, crowd->scene->stop_s);
    return stops ? EXCHANGE_SERVER_STOPPING : EXCHANGE_OPEN;
}

static enum err look_up(struct io *io, void *context, enum rate_scope scope,
                        struct rate_subject *subject)
{
    const struct scene *scene = context;
    if (scene->lookups_hang)
        return io_park(io, 0);
    TRY(io_sleep_ms(io, 40));
    for (const struct crowd *crowd = scene->crowds; crowd < scene->crowds + CROWDS_MAX; crowd++)
        if (crowd->subjects[scope].id == subject->id)
            subject->limits = crowd->subjects[scope].limits;
    if (scope == RATE_USER && scene->changed != NULL && has_reached(io, scene, CHANGE_S))
        subject->limits = *scene->changed;
    return OK;
}

static size_t move_piece(struct io *io, struct crowd *crowd, struct exchange *exchange,
                         size_t bytes)
{
    if (crowd->body == BODY_UPLOADED) {
        assert_int_equal(
            exchange_read(io, exchange, crowd->scene->sink, bytes < MIB ? bytes : MIB, &bytes), OK);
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

static void note_step(struct io *io, struct exchange *exchange, size_t bytes)
{
    struct client *client = CONTAINER_OF(exchange, struct client, exchange);
    struct crowd *crowd = client->crowd;
    if (has_reached(io, crowd->scene, crowd->scene->seconds))
        return;
    crowd->bytes += bytes;
    crowd->late_bytes += has_reached(io, crowd->scene, SETTLED_S) ? bytes : 0;
    if (io_now_ns(io) - client->moved_ns > crowd->silence_ns_max)
        crowd->silence_ns_max = io_now_ns(io) - client->moved_ns;
    client->moved_ns = io_now_ns(io);
    if (exchange->body_bytes_read + BUFFERED_BYTES < crowd->body_bytes)
        client->buffered_ns = io_now_ns(io);
    else if (io_now_ns(io) - client->buffered_ns > crowd->tail_ns_max)
        crowd->tail_ns_max = io_now_ns(io) - client->buffered_ns;
}

static enum err client_read(struct io *io, struct exchange *exchange, uint8_t *out, size_t bytes,
                            size_t *out_bytes)
{
    (void)out;
    note_step(io, exchange, bytes);
    *out_bytes = bytes;
    return io_sleep_until(io, io_now_ns(io) + bytes * NS_PER_BYTE);
}

static enum err client_send(struct io *io, struct exchange *exchange, struct slice bytes)
{
    note_step(io, exchange, bytes.bytes);
    return io_sleep_until(io, io_now_ns(io) + bytes.bytes * NS_PER_BYTE);
}

static enum err client_respond(struct io *io, struct exchange *exchange, struct slice body,
                               bool streamed)
{
    return streamed ? OK : client_send(io, exchange, body);
}

static void transfer(struct io *io, struct crowd *crowd, struct exchange *exchange)
{
    if (++crowd->active > crowd->active_max)
        crowd->active_max = crowd->active;
    assert_int_equal(io_sleep_ms(io, 1), OK); /* the lookup */
    for (size_t done = 0;
         done < crowd->body_bytes && !has_reached(io, crowd->scene, crowd->scene->seconds);)
        done += move_piece(io, crowd, exchange, crowd->body_bytes - done);
    crowd->active--;
}

static bool request(struct io *io, struct crowd *crowd, bool is_continuation)
{
    static const struct exchange_transport transport = {
        .read = client_read, .respond = client_respond, .send = client_send, .state = client_state};
    struct scene *scene = crowd->scene;
    uint64_t begun_ns = io_now_ns(io);
    struct client client = {.io = io, .crowd = crowd};
    client.exchange = (struct exchange){
        .transport = &transport,
        .head.method = SLICE_LITERAL("POST"),
        .framing = {.chunked = !crowd->has_length, .content_length = crowd->body_bytes},
        .started_ns = begun_ns};
    struct s3_header agent = {
        SLICE_LITERAL("user-agent"),
        slice_of_text(crowd->is_impatient ? "aws-sdk-cpp/1.11" : "aws-cli/2")};
    client.exchange.head.headers = &agent;
    client.exchange.head.header_count = 1;
    struct fiber_group lookups;
    fiber_group_init(&lookups);
    struct rate_usage usage = {scene->limiter, &client.exchange, &lookups,
                               .is_continuation = is_continuation};
    struct rate_subject subjects[RATE_SCOPE_COUNT] = {crowd->subjects[0], crowd->subjects[1]};
    subjects[RATE_USER].name = subjects[RATE_BUCKET].name = "name";
    if (scene->changed != NULL && has_reached(io, scene, SETTLED_S)) /* the cache has expired */
        subjects[RATE_USER].limits = *scene->changed;
    bool is_admitted = rate_usage_admit(io, &usage, subjects);
    assert_int_equal(rate_usage_admit(io, &usage, subjects), is_admitted);
    client.moved_ns = client.buffered_ns = io_now_ns(io);
    if (io_now_ns(io) - begun_ns > crowd->wait_ns_max)
        crowd->wait_ns_max = io_now_ns(io) - begun_ns;
    bool counts = is_admitted && !has_reached(io, scene, scene->seconds);
    crowd->served += counts;
    crowd->late_served += counts && has_reached(io, scene, SETTLED_S);
    crowd->refused += !is_admitted;
    if (is_admitted)
        transfer(io, crowd, &client.exchange);
    fiber_group_wait(io, &lookups);
    rate_usage_deinit(&usage);
    return is_admitted;
}

static void run_client(struct io *io, void *argument)
{
    struct crowd *crowd = argument;
    if (crowd->scene->begun_ns == 0)
        crowd->scene->begun_ns = io_now_ns(io);
    assert_int_equal(io_sleep_ms(io, crowd->start_s * UINT64_C(1000)), OK);
    while (!has_reached(io, crowd->scene, crowd->scene->seconds)) {
        if (request(io, crowd, false) && crowd->has_two_steps)
            assert_true(request(io, crowd, true));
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
    scene->limiter = rate_limiter_new(&(struct rate_limiter_options){
        scene->waiters_max != 0 ? scene->waiters_max : 1000, look_up, scene});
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

#define SILENCE_NS_MAX (5 * IO_NS_PER_S / 2) /* AWS's SDK for C++ allows three seconds */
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
            .crowds = {
                {{{.id = 1, .limits = {.requests = limits[i]}}}, .clients = 30, .pause_ms = 20}}};
        play(&scene);
        ASSERT_RATE(scene, scene.crowds[0].served, limits[i]);
        assert_int_equal(scene.crowds[0].refused > 0, limits[i] == 1); /* 30 would wait for 30 s */
        assert_in_range(scene.crowds[0].wait_ns_max, 0, 20 * IO_NS_PER_S);
    }
}

static void the_second_step_of_a_transfer_counts_but_is_not_refused(void **unused)
{
    (void)unused;
    for (uint64_t limit = 1; limit <= 100; limit *= 10) {
        struct scene scene = {.seconds = 30,
                              .crowds = {{{{.id = 1, .limits = {.requests = limit}}},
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
                    .crowds = {{{{.id = 1, .limits = {.bytes = limits[i]}}},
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
    struct rate_subject tight = {.id = 1, .limits = {.requests = 1}};
    struct rate_subject wide = {.id = 1, .limits = {.requests = 100}};
    for (unsigned shared = 0; shared < RATE_SCOPE_COUNT; shared++) {
        struct scene scene = {
            .seconds = 10,
            .crowds = {{.clients = 100, .pause_ms = 500}, {.clients = 8, .pause_ms = 100}}};
        scene.crowds[0].subjects[!shared] = tight;
        scene.crowds[0].subjects[shared] = scene.crowds[1].subjects[shared] = wide;
        play(&scene);
        ASSERT_RATE(scene, scene.crowds[0].served, 1);
        assert_true(scene.crowds[0].refused > 0);
        assert_int_equal(scene.crowds[1].refused, 0);
        assert_in_range(scene.crowds[1].served, 650, 800);
    }
}

static void a_slow_user_leaves_the_rest_of_the_bucket_to_others(void **unused)
{
    (void)unused;
    struct rate_subject bucket = {.id = 1, .limits = {.bytes = 8 * MIB}};
    struct scene scene = {.seconds = 10,
                          .crowds = {{{{.id = 1, .limits = {.bytes = MIB}}, bucket},
                                      .clients = 8,
                                      .pause_ms = 1,
                                      .body = BODY_STREAMED,
                                      .body_bytes = MIB},
                                     {{{.id = 2}, bucket},
                                      .clients = 2,
                                      .pause_ms = 1,
                                      .body = BODY_UPLOADED,
                                      .body_bytes = MIB},
                                     {{{.id = 1 + (1 << 20), .limits = {.bytes = 2 * MIB}}},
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
                              .crowds = {{{{.id = 1, .limits = {.bytes = limit}}},
                                          .clients = 600,
                                          .pause_ms = 3000,
                                          .body = BODY_STREAMED,
                                          .body_bytes = MIB}}};
        play(&scene);
        ASSERT_RATE(scene, scene.crowds[0].bytes, limit);
        assert_in_range(scene.crowds[0].silence_ns_max, 0, SILENCE_NS_MAX);
        assert_in_range(scene.crowds[0].active_max, 16, 330);
    }
}

static void a_changed_limit_applies_to_running_transfers(void **unused)
{
    (void)unused;
    static const uint64_t changes[][2] = {
        {0, 64 * KIB}, {40 * MIB, 64 * KIB}, {64 * KIB, 40 * MIB}, {64 * KIB, 0}};
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        for (enum body body = BODY_STREAMED; body <= BODY_UPLOADED; body++) {
            struct scene scene = {.seconds = SETTLED_S + 10,
                                  .changed = &(struct rate_limits){.bytes = changes[i][1]},
                                  .crowds = {{{{.id = 1, .limits = {.bytes = changes[i][0]}}},
                                              .clients = 8,
                                              .body = body,
                                              .body_bytes = (size_t)MIB * MIB}}};
            play(&scene);
            uint64_t per_s = changes[i][1] != 0 ? changes[i][1] : 8 * IO_NS_PER_S / NS_PER_BYTE;
            assert_in_range(scene.crowds[0].late_bytes, 9 * per_s, 11 * per_s);
            assert_in_range(scene.crowds[0].silence_ns_max, 0, SILENCE_NS_MAX);
        }
    }
}

static void a_changed_limit_applies_to_waiting_requests(void **unused)
{
    (void)unused;
    static const uint64_t changes[][2] = {{1, 100}, {100, 1}};
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        struct scene scene = {.seconds = SETTLED_S + 10,
                              .changed = &(struct rate_limits){.requests = changes[i][1]},
                              .crowds = {{{{.id = 1, .limits = {.requests = changes[i][0]}}},
                                          .clients = 100,
                                          .pause_ms = 100}}};
        play(&scene);
        assert_in_range(scene.crowds[0].late_served, 9 * changes[i][1], 11 * changes[i][1]);
        assert_in_range(scene.crowds[0].wait_ns_max, 0, 20 * IO_NS_PER_S);
    }
}

static void transfers_go_on_while_limits_cannot_be_looked_up(void **unused)
{
    (void)unused;
    struct scene scene = {.seconds = 10,
                          .lookups_hang = true,
                          .crowds = {{{{.id = 1, .limits = {.bytes = MIB}}},
                                      .clients = 1,
                                      .body = BODY_STREAMED,
                                      .body_bytes = 99 * MIB}}};
    play(&scene);
    ASSERT_RATE(scene, scene.crowds[0].bytes, MIB);
    assert_in_range(scene.crowds[0].silence_ns_max, 0, IO_NS_PER_S / 2);
}

static void clients_that_leave_the_queue_delay_nobody(void **unused)
{
    (void)unused;
    struct rate_subject user = {.id = 1, .limits = {.requests = 10}};
    struct scene scene = {
        .seconds = 10,
        .crowds = {{{user}, .clients = 190, .pause_ms = 60000, .patience_ms = 2000},
                   {{user}, .clients = 1, .start_s = 1}}};
    play(&scene);
    assert_in_range(scene.crowds[1].wait_ns_max, IO_NS_PER_S / 2, 2 * IO_NS_PER_S);
    ASSERT_RATE(scene, scene.crowds[0].served + scene.crowds[1].served, 10);
}

static void a_flood_leaves_places_in_the_queues_to_other_users(void **unused)
{
    (void)unused;
    struct rate_subject bucket = {.id = 1, .limits = {.requests = 1000}};
    struct scene scene = {
        .seconds = 10,
        .waiters_max = 100,
        .crowds = {
            {{{.id = 1, .limits = {.requests = 20}}, bucket}, .clients = 600, .pause_ms = 100},
            {{{.id = 2, .limits = {.requests = 20}}, bucket}, .clients = 10, .start_s = 1}}};
    play(&scene);
    assert_in_range(scene.crowds[0].wait_ns_max, 0, 3 * IO_NS_PER_S); /* for 50 places */
    assert_int_equal(scene.crowds[1].refused, 0);
}

static void the_end_of_an_upload_does_not_wait_in_the_socket(void **unused)
{
    (void)unused;
    struct scene scene = {.seconds = 170, /* for two parts each */
                          .crowds = {{{{.id = 1, .limits = {.bytes = MIB}}},
                                      .clients = 8,
                                      .body = BODY_UPLOADED,
                                      .has_length = true,
                                      .body_bytes = 10 * MIB}}};
    play(&scene);
    ASSERT_RATE(scene, scene.crowds[0].bytes, MIB);
    assert_in_range(scene.crowds[0].tail_ns_max, 1, IO_NS_PER_S);
    assert_in_range(scene.crowds[0].silence_ns_max, 0, IO_NS_PER_S);
}

/* Of a user and a bucket that have one MiB per second each. */
static struct crowd uploaders(unsigned clients, size_t body_bytes)
{
    return (struct crowd){{{.id = 1, .limits.bytes = MIB}, {.id = 1, .limits.bytes = MIB}},
                          .clients = clients,
                          .body = BODY_UPLOADED,
                          .body_bytes = body_bytes,
                          .has_length = true};
}

static void an_impatient_upload_does_not_wait_in_the_socket(void **unused)
{
    (void)unused;
    for (size_t other_bytes = 2 * MIB; other_bytes <= 10 * MIB; other_bytes += 8 * MIB) {
        struct scene scene = {.seconds = 30,
                              .crowds = {uploaders(10, other_bytes), uploaders(1, 3 * MIB)}};
        scene.crowds[1].is_impatient = true;
        scene.crowds[1].start_s = 5;
        scene.crowds[1].pause_ms = 60000;
        play(&scene);
        assert_int_equal(scene.crowds[1].bytes, 3 * MIB);
        assert_in_range(scene.crowds[1].tail_ns_max, 1, 3 * IO_NS_PER_S); /* not 33 s */
        assert_in_range(scene.crowds[0].silence_ns_max, 0, IO_NS_PER_S);
    }
}

static void a_small_upload_ends_within_a_minute_although_its_share_is_too_small(void **unused)
{
    (void)unused;
    struct scene scene = {.seconds = 55,
                          .crowds = {uploaders(40, 999 * MIB), uploaders(1, 4 * MIB)}};
    scene.crowds[1].pause_ms = 60000;
    play(&scene);
    assert_int_equal(scene.crowds[1].bytes, 4 * MIB);
}

static void other_clients_leave_credit_to_an_impatient_one(void **unused)
{
    (void)unused;
    for (unsigned start_s = 44; start_s <= 60; start_s += 4) {
        struct scene scene = {.seconds = start_s + 3,
                              .crowds = {uploaders(40, 2 * MIB), uploaders(1, 4 * MIB)}};
        scene.crowds[1].is_impatient = true;
        scene.crowds[1].start_s = start_s;
        scene.crowds[1].pause_ms = 60000;
        play(&scene);
        assert_int_equal(scene.crowds[1].bytes, 4 * MIB);
    }
}

static void small_uploads_leave_other_transfers_their_share(void **unused)
{
    (void)unused;
    for (unsigned is_impatient = 0; is_impatient <= 1; is_impatient++) {
        for (enum body body = BODY_STREAMED; body <= BODY_UPLOADED; body++) {
            struct scene scene = {.seconds = 110,
                                  .crowds = {uploaders(10, 2 * MIB), uploaders(1, 999 * MIB)}};
            scene.crowds[0].is_impatient = is_impatient;
            scene.crowds[1].body = body;
            play(&scene);
            uint64_t share = scene.seconds * MIB / 11;
            uint64_t share_min = is_impatient ? share / 2 : share; /* while there is a debt */
            assert_in_range(scene.crowds[1].bytes, share_min * 9 / 10, share * 11 / 10);
        }
    }
}

static void borrowed_bytes_are_bounded_and_repaid(void **unused)
{
    (void)unused;
    for (unsigned pause_ms = 0; pause_ms <= 1000; pause_ms += 1000) { /* the account falls idle */
        for (unsigned clients = 1; clients <= 30; clients += 29) {
            struct scene scene = {.seconds = 100, .crowds = {uploaders(clients, 4 * MIB)}};
            scene.crowds[0].is_impatient = true;
            scene.crowds[0].pause_ms = pause_ms;
            play(&scene);
            assert_in_range(scene.crowds[0].bytes, 50 * MIB, (100 + 9 + 1) * MIB);
        }
    }
}

static void unused_allowance_repays_a_debt(void **unused)
{
    (void)unused;
    struct scene scene = {.seconds = 15,
                          .crowds = {uploaders(2, 4 * MIB), uploaders(1, 999 * MIB)}};
    scene.crowds[0].is_impatient = true;
    scene.crowds[0].pause_ms = 60000;
    scene.crowds[1].start_s = 10;
    play(&scene);
    assert_in_range(scene.crowds[1].bytes, 5 * MIB, 6 * MIB);
}

static void a_server_that_stops_lets_requests_finish(void **unused)
{
    (void)unused;
    struct scene scene = {.seconds = 5,
                          .stop_s = 2,
                          .crowds = {{{{.id = 1, .limits = {.requests = 1, .bytes = 64 * KIB}}},
                                      .clients = 10,
                                      .pause_ms = 60000,
                                      .body = BODY_STREAMED,
                                      .body_bytes = MIB}}};
    play(&scene);
    assert_int_equal(scene.crowds[0].bytes, 10 * MIB);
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
        cmocka_unit_test(a_changed_limit_applies_to_running_transfers),
        cmocka_unit_test(a_changed_limit_applies_to_waiting_requests),
        cmocka_unit_test(transfers_go_on_while_limits_cannot_be_looked_up),
        cmocka_unit_test(clients_that_leave_the_queue_delay_nobody),
        cmocka_unit_test(a_flood_leaves_places_in_the_queues_to_other_users),
        cmocka_unit_test(the_end_of_an_upload_does_not_wait_in_the_socket),
        cmocka_unit_test(an_impatient_upload_does_not_wait_in_the_socket),
        cmocka_unit_test(a_small_upload_ends_within_a_minute_although_its_share_is_too_small),
        cmocka_unit_test(other_clients_leave_credit_to_an_impatient_one),
        cmocka_unit_test(small_uploads_leave_other_transfers_their_share),
        cmocka_unit_test(borrowed_bytes_are_bounded_and_repaid),
        cmocka_unit_test(unused_allowance_repays_a_debt),
        cmocka_unit_test(a_server_that_stops_lets_requests_finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
