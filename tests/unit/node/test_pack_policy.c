/* Packing makes no object less safe unless the operator asks for it (I86). */
#include "pack_policy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct assessment meeting(struct tolerance target)
{
    return (struct assessment){.known = true, .tolerates = target, .target = target};
}

/* Six hosts in three zones. */
static struct pack_facts usual(void)
{
    return (struct pack_facts){.profile = {4, 2},
                               .data_target = {2, 2, 1},
                               .voters = 5,
                               .metadata = meeting((struct tolerance){2, 2, 1})};
}

/* The default leaves objects inline for this reason, and --pack always overrides it. */
static void expect_refusal(struct pack_facts facts, enum packing_state state)
{
    struct assessment block = meeting(facts.data_target);
    assert_int_equal(pack_policy_state(&facts), state);
    assert_false(pack_policy_accepts(&facts, &block, true));
    assert_true(pack_policy_accepts(&facts, &block, false));
    facts.mode = PACK_MODE_ALWAYS;
    assert_true(pack_policy_accepts(&facts, &block, true));
}

static void blocks_must_tolerate_what_the_metadata_does(void **unused)
{
    (void)unused;
    static const struct tolerance weaker[] = {{1, 2, 1}, {2, 1, 1}, {2, 2, 0}};
    for (size_t i = 0; i < sizeof weaker / sizeof weaker[0]; i++) {
        struct pack_facts facts = usual();
        struct assessment block = meeting(weaker[i]);
        assert_int_equal(pack_policy_state(&facts), PACKING_ACTIVE);
        assert_false(pack_policy_accepts(&facts, &block, true));
        facts.data_target = weaker[i];
        expect_refusal(facts, PACKING_LESS_TOLERANT);
        facts.metadata.tolerates = (struct tolerance){0}; /* an outage is no excuse */
        expect_refusal(facts, PACKING_LESS_TOLERANT);
    }
    struct pack_facts facts = usual();
    facts.metadata = (struct assessment){.known = false};
    expect_refusal(facts, PACKING_LESS_TOLERANT);
}

static void larger_objects_get_shards_only_if_those_are_cheaper_and_as_safe(void **unused)
{
    (void)unused;
    struct pack_facts facts = usual();
    facts.paused = true;
    assert_true(pack_policy_shards(&facts));
    facts.mode = PACK_MODE_NEVER;
    assert_false(pack_policy_shards(&facts));
    facts.mode = PACK_MODE_ALWAYS;
    facts.data_target.drives = 1;
    assert_false(pack_policy_shards(&facts));
    facts = usual();
    facts.voters = 2;
    assert_false(pack_policy_shards(&facts));
    facts = usual();
    facts.has_backups = true;
    assert_false(pack_policy_shards(&facts));
}

static void packing_must_save_space(void **unused)
{
    (void)unused;
    expect_refusal((struct pack_facts){.profile = {1, 0},
                                       .voters = 1,
                                       .metadata = meeting((struct tolerance){0})},
                   PACKING_NO_SAVING);
}

static void no_mode_accepts_a_degraded_block_or_ignores_a_pause(void **unused)
{
    (void)unused;
    for (enum pack_mode mode = PACK_MODE_AUTO; mode <= PACK_MODE_NEVER; mode++) {
        for (unsigned has_inline = 0; has_inline < 2; has_inline++) {
            struct pack_facts facts = usual();
            struct assessment block = meeting(facts.data_target);
            struct assessment degraded = block;
            degraded.tolerates.drives--;
            degraded.shortfalls = SHORTFALL_OFFLINE;
            facts.mode = mode;
            assert_int_equal(pack_policy_accepts(&facts, &block, has_inline),
                             mode != PACK_MODE_NEVER);
            assert_false(pack_policy_accepts(&facts, &degraded, has_inline));
            facts.paused = true;
            assert_false(pack_policy_accepts(&facts, &block, has_inline));
        }
    }
}

static void the_most_cautious_flags_win_in_any_order(void **unused)
{
    (void)unused;
    static const enum pack_mode by_caution[] = {PACK_MODE_ALWAYS, PACK_MODE_AUTO, PACK_MODE_NEVER};
    for (uint32_t a = 0; a < 3; a++) {
        for (uint32_t b = 0; b < 3; b++) {
            struct pack_flags merged = pack_flags_merge((struct pack_flags){by_caution[a], 9 - a},
                                                        (struct pack_flags){by_caution[b], 9 - b});
            assert_int_equal(merged.mode, by_caution[a > b ? a : b]);
            assert_int_equal(merged.delay_s, 9 - (a < b ? a : b));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocks_must_tolerate_what_the_metadata_does),
        cmocka_unit_test(larger_objects_get_shards_only_if_those_are_cheaper_and_as_safe),
        cmocka_unit_test(packing_must_save_space),
        cmocka_unit_test(no_mode_accepts_a_degraded_block_or_ignores_a_pause),
        cmocka_unit_test(the_most_cautious_flags_win_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
