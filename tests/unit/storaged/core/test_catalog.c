/* A catalog that was secured is the one that a restore finds after a power cut (I63). */
#include "blocks.h"
#include "catalog_writer.h"
#include "storaged/catalog.h"

/* A power cut keeps about half of the changes that were not synced. */
enum { SEEDS = 16, OLD_INDEX = 10, NEW_INDEX = 20 };

static void secure_twice(struct io *io, struct node *node)
{
    assert_int_equal(node_start(io, node), OK);
    node->identity = *storage_identity_of(node->storage);
    fake_meta_set_catalog(node->server, OLD_INDEX);
    assert_int_equal(catalog_secure(io, node->storage, node->storage->drives[0]), OK);
    fake_meta_set_catalog(node->server, NEW_INDEX);
    assert_int_equal(catalog_secure(io, node->storage, node->storage->drives[0]), OK);
    /* An orderly stop must not make up for a missing sync. */
    sim_set_fault(node->machine, &(struct sim_fault){.prefix = "", .sync_ignored = true});
    node_stop(io, node);
}

static void load(struct io *io, struct node *node)
{
    AUTO_VALUE(meta_catalog) found = {0};
    assert_int_equal(catalog_load(io, node->directories, 1, node->identity.cluster_id, &found), OK);
    assert_int_equal(found.position.index, NEW_INDEX);
}

static void a_secured_catalog_survives_a_power_cut(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct node node;
        node_init(&node, &(struct sim_options){.seed = seed}, 1);
        node_run(&node, secure_twice);
        sim_power_cut(node.machine);
        sim_power_on(node.machine);
        node_run(&node, load);
        node_deinit(&node);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_secured_catalog_survives_a_power_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
