/* The models of runtime/sim_hardware.h, against durations that were calculated by hand. */
#include "runtime/sim_hardware.h"
#include "runtime/stream.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { MEGABYTE = 1000000 };

static bool never(void *context)
{
    (void)context;
    return false;
}

static struct sim *new_sim(void)
{
    return sim_new(&(struct sim_options){
        .seed = 1, .disk_ns_min = 1, .disk_ns_max = 1, .net_ns_min = 1, .net_ns_max = 1});
}

struct disk_user {
    const char *directory, *path;
    uint64_t elapsed_ms;
};

/* One flush, and reads of two adjacent megabytes and a distant one. */
static void use_disk(struct io *io, void *argument)
{
    struct disk_user *user = argument;
    uint64_t start_ns = io_now_ns(io);
    struct file *file = NULL;
    AUTO(buf) buf = buf_new(MEGABYTE);
    (void)io_make_directory(io, user->directory); /* or another user has */
    assert_int_equal(io_open(io, user->path, FILE_CREATE | FILE_WRITE, &file), OK);
    assert_int_equal(io_sync(io, file), OK);
    static const uint64_t megabytes[] = {0, 1, 9};
    for (unsigned i = 0; i < 3; i++) {
        size_t bytes = 0;
        assert_int_equal(io_read(io, file, buf, 0, MEGABYTE, megabytes[i] * MEGABYTE, &bytes), OK);
    }
    file_close(file);
    user->elapsed_ms = (io_now_ns(io) - start_ns) / IO_NS_PER_MS;
}

static void users_of_one_disk_wait_for_each_other_and_seek(void **state)
{
    (void)state;
    AUTO(sim) sim = new_sim();
    struct sim_machine *machine = sim_machine_new(sim, 1);
    sim_set_default_disk_model(sim, SIM_HARD_DISK);
    struct disk_user users[] = {{"/a", "/a/1", 0}, {"/b", "/b/1", 0}, {"/b", "/b/2", 0}};
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(sim_spawn(machine, 0, use_disk, &users[i]), OK);
    (void)sim_run(sim, never, NULL, sim_now_ns(sim) + IO_NS_PER_S);

    assert_int_equal(sim_disk_totals(machine, "/a").seeks, 3);
    assert_int_equal(users[0].elapsed_ms, 3 * 8 + 3 * 5);
    assert_int_equal(sim_disk_totals(machine, "/b").seeks, 8);
    assert_int_equal(users[1].elapsed_ms + users[2].elapsed_ms, (7 * 8 + 5 * 5) + (8 * 8 + 6 * 5));
    assert_int_equal(sim_disk_totals(machine, NULL).flushes, 3);
}

static void the_page_cache_serves_only_what_fits(void **state)
{
    (void)state;
    AUTO(sim) sim = new_sim();
    struct sim_machine *machine = sim_machine_new(sim, 1);
    struct disk_user user = {"/a", "/a/1", 0};
    for (uint64_t megabytes = 2; megabytes <= 3; megabytes++) {
        uint64_t before = sim_disk_totals(machine, "/a").reads;
        sim_set_page_cache(sim, megabytes * MEGABYTE);
        for (unsigned i = 0; i < 2; i++) {
            assert_int_equal(sim_spawn(machine, 0, use_disk, &user), OK);
            (void)sim_run(sim, never, NULL, sim_now_ns(sim) + IO_NS_PER_S);
        }
        assert_int_equal(sim_disk_totals(machine, "/a").reads - before, megabytes == 3 ? 3 : 6);
    }
}

static uint8_t payload[MEGABYTE];

static void send_megabyte(struct io *io, void *argument)
{
    (void)argument;
    AUTO(stream) stream = NULL;
    struct slice part = slice_of(payload, sizeof payload);
    assert_int_equal(stream_connect(io, "10.0.0.1:1", &stream), OK);
    assert_int_equal(stream_send(io, stream, &part, 1), OK);
}

static void receive_two_megabytes(struct io *io, void *out_elapsed_ms)
{
    uint64_t start_ns = io_now_ns(io);
    struct stream_listener *listener = NULL;
    assert_int_equal(stream_listen(io, "10.0.0.1:1", &listener), OK);
    for (unsigned i = 0; i < 2; i++) {
        AUTO(stream) stream = NULL;
        assert_int_equal(stream_accept(io, listener, &stream), OK);
        assert_int_equal(stream_receive_all(io, stream, payload, sizeof payload), OK);
    }
    *(uint64_t *)out_elapsed_ms = (io_now_ns(io) - start_ns) / IO_NS_PER_MS;
    stream_listener_close(io, listener);
}

static void senders_share_the_interface_of_their_receiver(void **state)
{
    (void)state;
    AUTO(sim) sim = new_sim();
    uint64_t elapsed_ms = 0;
    sim_set_network_model(sim, (struct sim_network_model){100 * IO_NS_PER_MS, MEGABYTE});
    assert_int_equal(sim_spawn(sim_machine_new(sim, 1), 0, receive_two_megabytes, &elapsed_ms), OK);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(sim_spawn(sim_machine_new(sim, 1), 0, send_megabyte, NULL), OK);
    (void)sim_run(sim, never, NULL, sim_now_ns(sim) + 10 * IO_NS_PER_S);
    /* The handshake, one way, and a second for each megabyte. */
    assert_int_equal(elapsed_ms, 100 + 50 + 2000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(users_of_one_disk_wait_for_each_other_and_seek),
        cmocka_unit_test(senders_share_the_interface_of_their_receiver),
        cmocka_unit_test(the_page_cache_serves_only_what_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
