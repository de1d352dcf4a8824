/* A host takes the coordinator's audit only while that hides nothing from it (I40). */
#include "base/mem.h"
#include "meta/usage.h"
#include "peers_test.h"
#include "repair.h"
#include "storaged/audit.h"

enum { MARK = 77 }; /* a tolerance that no audit finds */

static struct known_block block;
static struct assessment seen;

/* The fake metadata service does not list the volumes in use. */
enum err __wrap_meta_usage_list(struct io *io, struct meta_client *client, const uint64_t *ids,
                                uint32_t count, struct usage_page **out_page)
{
    (void)io, (void)client, (void)ids, (void)count;
    struct usage_page *page = *out_page = mem_new(struct usage_page);
    page->classes = mem_new(struct block_class);
    page->classes[page->count++].volume = block.ref.id.volume;
    return OK;
}

void __wrap_usage_page_free(struct usage_page *page)
{
    if (page != NULL)
        mem_free(page->classes);
    mem_free(page);
}

static void write_sample(struct io *io, struct node *node)
{
    struct lease lease;
    assert_int_equal(write_one(io, node, 0, 50000, &block, &lease), OK);
}

static void audit(struct io *io, struct node *node)
{
    seen = audit_recent(io, node->storage);
}

static void publish(struct peers *peers)
{
    struct node *coordinator = &peers->hosts[0].node;
    node_run(coordinator, audit);
    assert_true(seen.known);
    coordinator->storage->repair->audits.published.tolerates.zones = MARK;
}

static bool takes_published(struct peers *peers)
{
    node_run(&peers->hosts[1].node, audit);
    assert_true(seen.known);
    return seen.tolerates.zones == MARK;
}

static struct peers *published_cluster(void)
{
    struct peers *peers = peers_new(1, 3, 1);
    node_run(&peers->hosts[1].node, write_sample);
    assert_false(takes_published(peers));
    publish(peers);
    assert_true(takes_published(peers));
    assert_int_equal(assessment_state(&seen), REDUNDANCY_OK);
    return peers;
}

static void cut(struct peers *peers, uint32_t from, uint32_t to)
{
    sim_set_link(peers->hosts[from].node.machine, peers->hosts[to].node.machine,
                 &(struct sim_link){.cut_until_ns = UINT64_MAX});
}

static void an_old_result_is_not_taken(void **state)
{
    (void)state;
    struct peers *peers = published_cluster();
    peers_pass(peers, AUDIT_AGE_S_MAX * UINT64_C(1000));
    assert_false(takes_published(peers));
    peers_free(peers);
}

static void a_drive_that_only_this_host_misses_counts(void **state)
{
    (void)state;
    struct peers *peers = published_cluster();
    cut(peers, 1, 2);
    peers_pass(peers, 5000);
    publish(peers);
    assert_int_equal(assessment_state(&seen), REDUNDANCY_OK);
    assert_false(takes_published(peers));
    assert_int_equal(assessment_state(&seen), REDUNDANCY_BELOW_TARGET);
    peers_free(peers);
}

static bool has_no_bad_shard(void *host)
{
    return storage_bad_count(((struct peer_host *)host)->node.storage) == 0;
}

static void damage_that_this_host_has_found_counts(void **state)
{
    (void)state;
    struct peers *peers = published_cluster();
    storage_report_bad(peers->hosts[1].node.storage, &block.ref, 0);
    assert_false(takes_published(peers));
    assert_int_equal(assessment_state(&seen), REDUNDANCY_BELOW_TARGET);
    peer_await(&peers->hosts[1], has_no_bad_shard);
    assert_false(takes_published(peers));
    peers_pass(peers, 100);
    publish(peers);
    assert_true(takes_published(peers));
    peers_free(peers);
}

static void without_the_coordinator_nothing_is_known(void **state)
{
    (void)state;
    struct peers *peers = published_cluster();
    cut(peers, 1, 0);
    node_run(&peers->hosts[1].node, audit);
    assert_false(seen.known);
    peers_free(peers);
}

/* I421. The comparison cannot end while a key range is down. */
static void other_hosts_know_that_a_crashed_drive_is_unverified(void **state)
{
    (void)state;
    struct peers *peers = published_cluster();
    fake_meta_set_range_down(peers->meta, true);
    peer_crash(&peers->hosts[2], false);
    peer_await(&peers->hosts[2], peer_has_ended);
    peer_start(&peers->hosts[2]);
    peers_pass(peers, 10000);
    for (uint32_t i = 0; i < 2; i++) {
        node_run(&peers->hosts[i].node, audit);
        assert_false(seen.known);
        assert_int_equal(seen.shortfalls, SHORTFALL_UNVERIFIED);
    }
    fake_meta_set_range_down(peers->meta, false);
    peers_pass(peers, 30000);
    for (uint32_t i = 0; i < 2; i++) {
        node_run(&peers->hosts[i].node, audit);
        assert_int_equal(assessment_state(&seen), REDUNDANCY_OK);
    }
    peers_free(peers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_old_result_is_not_taken),
        cmocka_unit_test(a_drive_that_only_this_host_misses_counts),
        cmocka_unit_test(damage_that_this_host_has_found_counts),
        cmocka_unit_test(without_the_coordinator_nothing_is_known),
        cmocka_unit_test(other_hosts_know_that_a_crashed_drive_is_unverified),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
