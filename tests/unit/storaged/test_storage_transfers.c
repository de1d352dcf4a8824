/* The bytes of large blocks on their way between hosts, drives and the caller's buffers. */
#include "peers_test.h"
#include "runtime/sim_hardware.h"
#include "storaged/block_parts.h"

enum { MIB = 1 << 20 };

struct call {
    struct node *node;
    void (*run)(struct io *io, struct call *call);
    struct known_block block;
    uint32_t bytes, piece_bytes;
    bool is_declared, is_done;
};

static void call_fiber(struct io *io, void *argument)
{
    struct call *call = argument;
    call->run(io, call);
    call->is_done = true;
}

static bool is_done(void *call)
{
    return ((const struct call *)call)->is_done;
}

/* Returns what the hosts have sent and written meanwhile. */
static struct sim_totals run_on(struct peer_host *host, void (*run)(struct io *, struct call *),
                                struct call *call)
{
    struct sim *sim = host->peers->sim;
    struct sim_totals before = sim_totals(sim);
    call->node = &host->node;
    call->run = run;
    call->is_done = false;
    assert_int_equal(sim_spawn(host->node.machine, 0, call_fiber, call), OK);
    assert_true(sim_run(sim, is_done, call, sim_now_ns(sim) + 60 * IO_NS_PER_S));
    struct sim_totals after = sim_totals(sim);
    return (struct sim_totals){.bytes_sent = after.bytes_sent - before.bytes_sent,
                               .bytes_written = after.bytes_written - before.bytes_written};
}

static void write_and_commit(struct io *io, struct call *call)
{
    struct lease lease;
    assert_int_equal(write_block(io, call->node->client, ++call->block.seed, call->bytes,
                                 call->piece_bytes, call->is_declared, &call->block.ref, &lease),
                     OK);
    assert_int_equal(call->block.ref.missing, 0);
    assert_true(fake_meta_commit(call->node->server, &call->block.ref, &lease));
}

static void check_parts(struct io *io, const struct call *call, uint32_t offset, uint32_t bytes)
{
    AUTO_VALUE(block_parts) parts = {0};
    uint32_t end = offset + bytes;
    assert_int_equal(block_read_parts(io, call->node->client, &call->block.ref, offset, bytes,
                                      call->node->pool, &parts),
                     OK);
    for (unsigned i = 0; i < parts.count; i++) {
        const struct io_part *part = &parts.of[i];
        assert_true(i == 0 || offset % BLOCK_PART_ALIGN_BYTES == 0);
        assert_true(
            content_matches(call->block.seed, offset, part->buf->data + part->offset, part->bytes));
        offset += (uint32_t)part->bytes;
    }
    assert_int_equal(offset, end);
}

static void read_all(struct io *io, struct call *call)
{
    for (uint32_t at = 0; at < call->bytes; at += MIB)
        check_parts(io, call, at, call->bytes - at < MIB ? call->bytes - at : MIB);
}

static void read_ranges(struct io *io, struct call *call)
{
    for (unsigned i = 0; i < 8; i++) {
        uint32_t offset = (uint32_t)sim_draw(call->node->sim, call->bytes);
        uint32_t rest = call->bytes - offset;
        check_parts(io, call, offset,
                    1 + (uint32_t)sim_draw(call->node->sim, rest < MIB ? rest : MIB));
    }
}

static uint64_t count_of(const struct peer_host *host, const char *name)
{
    return counter_value(metrics_counter(host->node.metrics, name, NULL, ""));
}

/* A read that is hedged asks for more, which is rare. */
static void a_host_fetches_no_more_than_it_lacks(void **state)
{
    (void)state;
    static const struct {
        uint32_t hosts, drives, remote_percent;
    } cases[] = {{2, 1, 0}, {3, 1, 50}, {4, 1, 50}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct peers *peers = peers_new(i + 1, cases[i].hosts, cases[i].drives);
        struct call call = {.bytes = 4 * MIB, .piece_bytes = MIB, .is_declared = true};
        (void)run_on(&peers->hosts[0], write_and_commit, &call);
        for (uint32_t h = 0; h < peers->count; h++) {
            struct peer_host *host = &peers->hosts[h];
            uint64_t sent = run_on(host, read_all, &call).bytes_sent;
            uint64_t hedged = count_of(host, "shale_reads_hedged_total");
            assert_true(sent <= (uint64_t)call.bytes * (cases[i].remote_percent + 1) / 100 +
                                    hedged * MIB / 2);
            assert_true(count_of(host, "shale_reads_decoded_total") <= hedged);
        }
        peers_free(peers);
    }
}

static void any_pieces_can_be_read_back_after_a_power_cut(void **state)
{
    (void)state;
    static const uint32_t sizes[] = {20000, 600001, 4 * MIB + 70001};
    static const uint32_t pieces[] = {65536, 262144, 300001, MIB};
    enum { SIZES = 3, PIECES = 4, CALLS = SIZES * PIECES };
    for (uint32_t drives = 1; drives <= 2; drives++) { /* 2+1 and 4+2 */
        struct peers *peers = peers_new(drives, 3, drives);
        struct call calls[CALLS];
        for (uint32_t i = 0; i < CALLS; i++) {
            calls[i] = (struct call){.block.seed = 10 * i,
                                     .bytes = sizes[i % SIZES],
                                     .piece_bytes = pieces[i / SIZES],
                                     .is_declared = (i + drives) % 4 != 0};
            (void)run_on(&peers->hosts[i % 2], write_and_commit, &calls[i]);
        }
        peer_crash(&peers->hosts[1], true);
        peer_start(&peers->hosts[1]);
        peer_stop(&peers->hosts[2]); /* so that every shard of the other two is needed */
        peers_pass(peers, 60000);
        for (uint32_t i = 0; i < CALLS; i++) {
            (void)run_on(&peers->hosts[i % 2], read_all, &calls[i]);
            (void)run_on(&peers->hosts[i % 2], read_ranges, &calls[i]);
        }
        peers_free(peers);
    }
}

static void stall_halfway(struct io *io, struct call *call)
{
    struct block_hint hint = {.bucket_id = 7, .key = SLICE_LITERAL("large")};
    AUTO(block_writer) writer = NULL;
    AUTO(buf) buf = buf_new(call->bytes);
    fill_content(1, 0, buf->data, call->bytes);
    assert_int_equal(block_writer_open(io, call->node->client, &hint, 2 * call->bytes, &writer),
                     OK);
    uint64_t before = sim_totals(call->node->sim).bytes_written;
    assert_int_equal(block_writer_append(io, writer, buf, 0, call->bytes), OK);
    assert_int_equal(io_sleep_ms(io, 5000), OK);
    /* At 2+2, all but the last stripe, which is still being collected. */
    assert_true(sim_totals(call->node->sim).bytes_written - before >= 2 * (call->bytes - MIB / 2));
}

static void the_shards_of_a_stalled_upload_do_not_wait_in_memory(void **state)
{
    (void)state;
    struct peers *peers = peers_new(1, 4, 1);
    for (uint32_t stripes = 8; stripes < 12; stripes++)
        (void)run_on(&peers->hosts[0], stall_halfway, &(struct call){.bytes = stripes * MIB / 2});
    peers_free(peers);
}

/* I345 */
static void the_parts_of_a_shard_share_round_trips(void **state)
{
    (void)state;
    const uint64_t round_trip_ns = 100 * IO_NS_PER_MS;
    struct peers *peers = peers_new(1, 3, 1);
    struct call call = {.bytes = 8 * MIB, .piece_bytes = MIB, .is_declared = true};
    (void)run_on(&peers->hosts[0], write_and_commit, &call);
    sim_set_network_model(peers->sim, (struct sim_network_model){.round_trip_ns = round_trip_ns});
    uint64_t start_ns = sim_now_ns(peers->sim);
    (void)run_on(&peers->hosts[0], write_and_commit, &call);
    uint64_t round_trips = (sim_now_ns(peers->sim) - start_ns) / round_trip_ns;
    assert_true(round_trips <= 2);
    peers_free(peers);
}

/* No later sync can cover for a missing one here. */
static void a_stream_is_durable_when_it_is_acknowledged(void **state)
{
    (void)state;
    for (uint32_t seed = 1; seed <= 4; seed++) { /* direct, and through the page cache */
        struct peers *peers = peers_new(seed, 3, 1);
        struct call call = {.bytes = 5 * MIB + 1, .piece_bytes = MIB, .is_declared = seed % 2 == 0};
        (void)run_on(&peers->hosts[0], write_and_commit, &call);
        for (uint32_t i = 0; i < peers->count; i++)
            peer_crash(&peers->hosts[i], true);
        for (uint32_t i = 0; i < peers->count; i++)
            peer_start(&peers->hosts[i]);
        peers_pass(peers, 12000);
        (void)run_on(&peers->hosts[0], read_all, &call);
        peers_free(peers);
    }
}

static void unsynced_bytes_are_bounded(void **state)
{
    (void)state;
    struct peers *peers = peers_new(1, 2, 1);
    struct peer_host *host = &peers->hosts[0];
    struct call call = {.bytes = 2 * MIB, .piece_bytes = MIB};
    (void)run_on(host, write_and_commit, &call); /* opens a segment */
    sim_set_fault(host->node.machine,
                  &(struct sim_fault){.prefix = "/d0/segments", .sync_latency_ns = IO_NS_PER_S});
    uint64_t start_ns = sim_now_ns(peers->sim);
    call.bytes = 32 * MIB;
    (void)run_on(host, write_and_commit, &call);
    assert_int_equal((sim_now_ns(peers->sim) - start_ns) / IO_NS_PER_S, 2);
    peers_free(peers);
}

static void write_without_one_shard(struct io *io, struct call *call)
{
    struct lease lease;
    assert_int_equal(write_block(io, call->node->client, call->block.seed, call->bytes, MIB, true,
                                 &call->block.ref, &lease),
                     OK);
    assert_int_equal(__builtin_popcount(call->block.ref.missing), 1);
}

static void a_hung_drive_holds_one_window_and_not_for_long(void **state)
{
    (void)state;
    struct peers *peers = peers_new(1, 4, 1);
    struct peer_host *host = &peers->hosts[3];
    struct call call = {.bytes = 4 * MIB, .piece_bytes = MIB, .is_declared = true};
    (void)run_on(&peers->hosts[0], write_and_commit, &call);
    sim_set_fault(host->node.machine,
                  &(struct sim_fault){.prefix = "/d0", .latency_ns = 40 * IO_NS_PER_S});
    call.bytes = 32 * MIB;
    (void)run_on(&peers->hosts[0], write_without_one_shard, &call);
    assert_true(buf_pool_used_bytes(host->incoming) > 4 * MIB);
    assert_true(buf_pool_used_bytes(host->incoming) < 12 * MIB);
    peers_pass(peers, 15000);
    assert_true(buf_pool_used_bytes(host->incoming) < 4 * MIB);
    sim_clear_faults(host->node.machine);
    peers_pass(peers, 60000);
    assert_int_equal(buf_pool_used_bytes(host->incoming), 0);
    peers_free(peers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_fetches_no_more_than_it_lacks),
        cmocka_unit_test(any_pieces_can_be_read_back_after_a_power_cut),
        cmocka_unit_test(the_shards_of_a_stalled_upload_do_not_wait_in_memory),
        cmocka_unit_test(the_parts_of_a_shard_share_round_trips),
        cmocka_unit_test(a_stream_is_durable_when_it_is_acknowledged),
        cmocka_unit_test(unsynced_bytes_are_bounded),
        cmocka_unit_test(a_hung_drive_holds_one_window_and_not_for_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
