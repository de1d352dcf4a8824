/* A reader on any host keeps the blocks that it pins from the collector, and no others (I27). */
#include "hosts.h"
#include "peers_test.h"
#include "readers.h"

enum { PINNED = 3 }; /* the first blocks */

static struct known_block blocks[BLOCKS];
static struct extent extents[PINNED];
static struct read_guard guard;

static void write_all(struct io *io, struct node *node)
{
    for (unsigned i = 0; i < BLOCKS; i++) {
        struct lease lease;
        assert_int_equal(write_one(io, node, i, 50000, &blocks[i], &lease), OK);
        if (i < PINNED)
            extents[i] = (struct extent){.offset = i * UINT64_C(50000), .ref = blocks[i].ref};
    }
    assert_int_equal(io_sleep_ms(io, 70000), OK); /* until their leases are closed */
}

static void begin_guard(struct io *io, struct node *node)
{
    read_guard_begin(io, node->client, &guard);
}

static void end_guard(struct io *io, struct node *node)
{
    read_guard_end(io, node->client, &guard);
}

/* Those that the guard pins are intact, and all others are gone. */
static void check_blocks(struct io *io, struct node *node)
{
    for (unsigned i = 0; i < BLOCKS; i++) {
        bool pinned = !guard.narrowed || (i < PINNED && i >= PINNED - guard.extent_count);
        assert_int_equal(check_block(io, node->client, &blocks[i], node->pool),
                         pinned ? OK : ERR_NOT_FOUND);
    }
}

static void expect_listed(struct peers *peers, struct node *reader, uint64_t after_s,
                          uint32_t count)
{
    peers_pass(peers, after_s * 1000);
    assert_int_equal(fake_meta_free_count(peers->meta), count);
    node_run(reader, check_blocks);
}

static struct peers *delete_under_a_guard(uint32_t host)
{
    struct peers *peers = peers_new(host + 1, 3, 1);
    node_run(&peers->hosts[1].node, write_all);
    node_run(&peers->hosts[host].node, begin_guard);
    for (unsigned i = 0; i < BLOCKS; i++)
        fake_meta_delete(peers->meta, blocks[i].ref.id);
    return peers;
}

static void a_reader_pins_only_what_it_has_yet_to_read(void **state)
{
    (void)state;
    for (uint32_t host = 0; host < 3; host += 2) { /* the coordinator, and another one */
        struct peers *peers = delete_under_a_guard(host);
        struct node *reader = &peers->hosts[host].node;
        expect_listed(peers, reader, 5, BLOCKS);
        read_guard_narrow(&guard, extents, PINNED);
        expect_listed(peers, reader, 3, PINNED);
        /* Neither the search for orphans on each host nor the age of the guard changes that. */
        expect_listed(peers, reader, READ_GUARD_S_MAX + 700, PINNED);
        read_guard_narrow(&guard, extents + 2, PINNED - 2);
        expect_listed(peers, reader, 3, PINNED - 2);
        node_run(reader, end_guard);
        peers_pass(peers, 3000);
        assert_int_equal(fake_meta_free_count(peers->meta), 0);
        peers_free(peers);
    }
}

static void pins_hold_while_their_host_is_briefly_unreachable(void **state)
{
    (void)state;
    struct peers *peers = delete_under_a_guard(2);
    struct node *reader = &peers->hosts[2].node;
    read_guard_narrow(&guard, extents, PINNED);
    expect_listed(peers, reader, 3, PINNED);
    struct sim_link cut = {.cut_until_ns = sim_now_ns(peers->sim) + 8 * IO_NS_PER_S};
    sim_set_link(reader->machine, NULL, &cut);
    expect_listed(peers, reader, 20, PINNED);
    node_run(reader, end_guard);
    peers_free(peers);
}

static struct drive_id reader_drive;

/* Its host registers the drive again within seconds, so one declaration would not last. */
static void keep_declaring_lost(struct io *io, struct node *node)
{
    for (unsigned i = 0; i < 1000; i++) {
        assert_int_equal(meta_drive_set_standing(io, node->meta, &reader_drive, DRIVE_LOST), OK);
        assert_int_equal(io_sleep_ms(io, 10), OK);
    }
}

/* The state of a host that has just returned from a long outage. */
static void pins_hold_on_a_host_whose_drives_are_declared_lost(void **state)
{
    (void)state;
    struct peers *peers = peers_new(1, 3, 1);
    struct node *coordinator = &peers->hosts[0].node;
    struct node *reader = &peers->hosts[2].node;
    node_run(&peers->hosts[1].node, write_all);
    node_run(reader, begin_guard);
    reader_drive = reader->storage->known[0].entry.id;
    node_run(coordinator, keep_declaring_lost);
    for (unsigned i = 0; i < BLOCKS; i++)
        fake_meta_delete(peers->meta, blocks[i].ref.id);
    node_run(coordinator, keep_declaring_lost);
    node_run(reader, check_blocks);
    node_run(reader, end_guard);
    peers_pass(peers, 20000);
    assert_int_equal(fake_meta_free_count(peers->meta), 0);
    peers_free(peers);
}

static struct {
    uint64_t host;
    uint32_t online;
    bool is_cut_off;
} seen;

static void look_at_host(struct io *io, struct node *node)
{
    seen.online = hosts_count(node->storage).here;
    seen.is_cut_off = hosts_is_cut_off(io, node->storage, seen.host);
}

static void expect_seen(struct peers *peers, uint64_t after_ms, uint32_t online, bool is_cut_off)
{
    peers_pass(peers, after_ms);
    seen.host = peers->hosts[2].id;
    node_run(&peers->hosts[1].node, look_at_host);
    assert_int_equal(seen.online, online);
    assert_int_equal(seen.is_cut_off, is_cut_off);
}

/* I77. The link is cut throughout, so a single poll would show. */
static void a_host_that_is_not_polled_does_not_count_as_cut_off(void **state)
{
    (void)state;
    struct peers *peers = peers_new(1, 3, 1);
    peers->passes_digests = true;
    expect_seen(peers, 3000, 3, false);
    struct sim_link cut = {.cut_until_ns = UINT64_MAX};
    sim_set_link(peers->hosts[1].node.machine, peers->hosts[2].node.machine, &cut);
    expect_seen(peers, 30000, 3, false);
    peers->passes_digests = false;
    expect_seen(peers, 1500, 2, false);
    expect_seen(peers, 11000, 2, false);
    expect_seen(peers, 4000, 2, true);
    peers_free(peers);
}

static void a_changed_digest_is_followed_by_a_poll(void **state)
{
    (void)state;
    struct peers *peers = peers_new(1, 3, 1);
    peers->passes_digests = true;
    expect_seen(peers, 3000, 3, false);
    peer_stop(&peers->hosts[2]);
    expect_seen(peers, 500, 2, false);
    peer_start(&peers->hosts[2]);
    expect_seen(peers, 2000, 3, false);
    peers_free(peers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reader_pins_only_what_it_has_yet_to_read),
        cmocka_unit_test(pins_hold_while_their_host_is_briefly_unreachable),
        cmocka_unit_test(pins_hold_on_a_host_whose_drives_are_declared_lost),
        cmocka_unit_test(a_host_that_is_not_polled_does_not_count_as_cut_off),
        cmocka_unit_test(a_changed_digest_is_followed_by_a_poll),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
