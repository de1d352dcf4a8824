/* The parity that a cluster has committed to while hosts leave, on four simulated hosts with the
 * real state machine. They begin with two parity shards. */
#include "meta/features.h"
#include "meta/removal.h"
#include "meta/settings.h"
#include "peers_test.h"
#include "topology_state.h"

enum { HOSTS = 4, SETTLE_MS = 10000, TERM = 1 };

static struct peers *peers;

static unsigned committed_parity(struct io *io, struct node *node)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    assert_int_equal(meta_setting_find(io, node->meta, SETTING_PARITY, 0, &value), OK);
    return value.data[0];
}

static void begin(struct io *io, struct node *node)
{
    assert_int_equal(meta_feature_level_raise(io, node->meta, FEATURE_LEVEL_7), OK);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
    assert_int_equal(committed_parity(io, node), 2);
}

static void begin_removal(struct io *io, struct node *node, unsigned host, bool lowers_parity)
{
    struct host_removals current;
    assert_int_equal(meta_removals_find(io, node->meta, &current), OK);
    struct host_removals wanted = current;
    wanted.of[wanted.count++] = (struct leaving_host){
        .host = {.id = peers->hosts[host].id, .address = "host"}, .lowers_parity = lowers_parity};
    assert_int_equal(meta_removals_replace(io, node->meta, &current, &wanted), OK);
    assert_int_equal(io_sleep_ms(io, SETTLE_MS), OK);
}

static void run(uint32_t drives, void (*fn)(struct io *io, struct node *node))
{
    peers = peers_new(1, HOSTS, drives);
    node_run(&peers->hosts[0].node, begin);
    node_run(&peers->hosts[0].node, fn);
    peers_free(peers);
}

/* With two drives each, three hosts still have 4+2, and one alone would have 1+1. */
static void remove_with_and_without_consent(struct io *io, struct node *node)
{
    begin_removal(io, node, 3, true);
    begin_removal(io, node, 2, false);
    begin_removal(io, node, 1, false);
    assert_int_equal(committed_parity(io, node), 2);
}

static void consent_does_not_cover_later_removals(void **state)
{
    (void)state;
    run(2, remove_with_and_without_consent);
}

/* The member table of these hosts never drops anybody, which prolongs the window. */
static void refresh_with_the_drives_of_removed_hosts(struct io *io, struct node *node)
{
    AUTO(drive_page) outdated = NULL;
    assert_int_equal(meta_drive_list(io, node->meta, &outdated), OK);
    begin_removal(io, node, 3, true);
    begin_removal(io, node, 2, true);
    assert_int_equal(committed_parity(io, node), 1);
    for (unsigned host = 2; host < HOSTS; host++) {
        assert_int_equal(meta_host_stop(io, node->meta, peers->hosts[host].id, TERM), OK);
        assert_int_equal(meta_host_remove(io, node->meta, peers->hosts[host].id, TERM), OK);
    }
    assert_int_equal(topology_refresh(io, node->storage, outdated), OK);
    assert_int_equal(committed_parity(io, node), 1);
}

static void a_removed_host_does_not_raise_the_parity(void **state)
{
    (void)state;
    run(1, refresh_with_the_drives_of_removed_hosts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(consent_does_not_cover_later_removals),
        cmocka_unit_test(a_removed_host_does_not_raise_the_parity),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
