/* Bodies that are hashed side by side have the values they have alone, whoever leaves meanwhile. */
#include "hash_pool.h"
#include "runtime/sim.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { REACTORS = 8, BODIES = 40, PIECES = 4, PIECE_BYTES = 300000 };

struct scene {
    struct hash_pool *pools[REACTORS];
    unsigned reactor_count; /* that receive */
    unsigned body_count;
    struct fiber_group bodies;
    unsigned whole, shared;
    bool done;
};

struct body {
    struct scene *scene;
    unsigned index;
};

/* Pieces from one byte to more than another reactor is asked for. */
static size_t piece_bytes(unsigned index, unsigned piece)
{
    return 1 + (size_t)(index * 7919 + piece * 104729) % PIECE_BYTES;
}

static enum err receive_pieces(struct io *io, struct body body, struct hash_stream *stream,
                               struct md5 *alone, struct sha256 *sha256)
{
    unsigned index = body.index;
    for (unsigned piece = 0; piece < PIECES; piece++) {
        size_t bytes = piece_bytes(index, piece);
        AUTO(buf) buf = buf_new(bytes);
        memset(buf->data, (int)(index + piece), bytes);
        md5_update(alone, buf_slice(buf, 0, bytes));
        sha256_update(sha256, buf_slice(buf, 0, bytes));
        struct io *idle = (index + piece) % 7 < 3 ? io_reactor(io, 1) : NULL;
        TRY(hash_stream_update(io, stream, buf, 0, bytes, idle));
        body.scene->shared += !stream->pools_md5;
        if (index % 3 == 0)
            TRY(io_sleep_ms(io, 1));
    }
    return OK;
}

static void receive(struct io *io, void *argument)
{
    struct body body = *(const struct body *)argument;
    struct md5 alone;
    struct hash_stream stream;
    uint8_t expected[MD5_BYTES];
    uint8_t value[MD5_BYTES];
    struct sha256 sha256;
    uint8_t expected_sha256[SHA256_BYTES] = {0};
    uint8_t value_sha256[SHA256_BYTES] = {0};
    bool wants_sha256 = body.index % 4 != 1;
    sha256_init(&sha256);
    md5_init(&alone);
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    hash_stream_init(&stream, body.scene->pools[io_reactor_index(io)], &fibers, wants_sha256);
    enum err err = receive_pieces(io, body, &stream, &alone, &sha256);
    bool stays = body.index % 5 != 3;
    if (err == OK && stays)
        err = hash_stream_value(io, &stream, value, value_sha256);
    if (err == OK && stays) {
        md5_value(&alone, expected);
        assert_memory_equal(value, expected, MD5_BYTES);
        if (wants_sha256)
            sha256_value(&sha256, expected_sha256);
        assert_memory_equal(value_sha256, expected_sha256, SHA256_BYTES);
        body.scene->whole++;
    }
    hash_stream_deinit(&stream); /* in the middle of a piece, where the body left */
    fiber_group_wait(io, &fibers);
}

static void receive_on_its_reactor(struct io *io, void *argument)
{
    struct body body = *(const struct body *)argument;
    io_call(io, io_reactor(io, body.index % body.scene->reactor_count), receive, &body);
}

static void play(struct io *io, void *argument)
{
    struct scene *scene = argument;
    hash_pools_new(io, scene->pools);
    fiber_group_init(&scene->bodies);
    for (unsigned i = 0; i < scene->body_count; i++) {
        struct body body = {.scene = scene, .index = i};
        assert_int_equal(fiber_group_spawn(io, &scene->bodies, receive_on_its_reactor, &body), OK);
    }
    fiber_group_wait(io, &scene->bodies);
    for (unsigned i = 0; i < REACTORS; i++)
        hash_pool_unref(scene->pools[i]);
    (void)io_sleep_ms(io, 1); /* a fiber may not have seen yet that nobody is left */
    scene->done = true;
}

static bool is_done(void *context)
{
    return *(bool *)context;
}

static void bodies_side_by_side(void **state)
{
    (void)state;
    for (unsigned count = 1; count <= REACTORS; count++) {
        AUTO(sim) sim = sim_new(&(struct sim_options){.seed = count});
        struct sim_machine *machine = sim_machine_new(sim, REACTORS);
        struct scene scene = {.reactor_count = count, .body_count = BODIES};
        assert_int_equal(sim_spawn(machine, 0, play, &scene), OK);
        assert_true(sim_run(sim, is_done, &scene.done, UINT64_MAX));
        assert_int_equal(scene.whole, 32);
        assert_true(count < REACTORS || scene.shared > 0);
        sim_stop(machine);
    }
}

static void a_body_for_each_reactor_shares_no_lanes(void **state)
{
    (void)state;
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = 1});
    struct sim_machine *machine = sim_machine_new(sim, REACTORS);
    struct scene scene = {.reactor_count = REACTORS, .body_count = REACTORS};
    assert_int_equal(sim_spawn(machine, 0, play, &scene), OK);
    assert_true(sim_run(sim, is_done, &scene.done, UINT64_MAX));
    assert_int_equal(scene.whole, 7);
    assert_int_equal(scene.shared, 0);
    sim_stop(machine);
}

static bool is_sharing(void *context)
{
    const struct scene *scene = context;
    return scene->shared > 0;
}

static void a_power_cut_ends_what_is_being_hashed(void **state)
{
    (void)state;
    AUTO(sim) sim = sim_new(&(struct sim_options){.seed = 1});
    struct sim_machine *machine = sim_machine_new(sim, REACTORS);
    struct scene scene = {.reactor_count = REACTORS, .body_count = BODIES};
    assert_int_equal(sim_spawn(machine, 0, play, &scene), OK);
    assert_true(sim_run(sim, is_sharing, &scene, UINT64_MAX));
    unsigned whole = scene.whole;
    sim_power_cut(machine);
    assert_true(scene.done);
    assert_true(whole <= scene.whole && scene.whole < 32);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bodies_side_by_side),
        cmocka_unit_test(a_body_for_each_reactor_shares_no_lanes),
        cmocka_unit_test(a_power_cut_ends_what_is_being_hashed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
