/* The plan of `shale recover` takes each key from its newest source, and says what that loses. */
#include "base/mem.h"
#include "recover_plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { HOSTS = 4, BACKUP = HOSTS, DIRECTORY };
#define END UINT64_MAX

struct site {
    struct recover_response of[DIRECTORY + 1];
    struct recover_plan plan;
};

static void site_deinit(struct site *site)
{
    for (unsigned i = 0; i <= DIRECTORY; i++)
        recover_response_deinit(&site->of[i]);
    recover_plan_deinit(&site->plan);
}

/* Group N has the buckets from 10 * (N - 1) on. The voters are on hosts 0 to 2. */
static struct recover_source *add(struct site *site, unsigned host, uint64_t group, uint64_t end,
                                  uint64_t index)
{
    struct recover_source *source = recover_response_add_source(&site->of[host]);
    source->of = (struct range_source){.range = {.group = group,
                                                 .next_group = end == END ? 0 : end / 10 + 1,
                                                 .start = {.bucket_id = 10 * (group - 1)},
                                                 .end = {.bucket_id = end}},
                                       .last = {.term = 1, .index = index},
                                       .replica_id = host + 1,
                                       .voters = {1, 2, 3, 4},
                                       .voter_count = 3};
    return source;
}

/* Each step is GROUP:SOURCE, followed by = if it loses nothing. */
static void expect(struct site *site, const char *wanted)
{
    struct recover_facts facts = {site->of, HOSTS, &site->of[BACKUP], &site->of[DIRECTORY]};
    AUTO_VALUE(bytes) text = {.max = 256};
    recover_plan_make(&facts, &site->plan);
    for (uint32_t i = 0; i < site->plan.step_count; i++) {
        const struct recover_step *step = &site->plan.steps[i];
        static const char *const words[] = {"keep", "host", "backup", "none"};
        bytes_append_format(&text, " %u:%s", (unsigned)step->group, words[step->action]);
        if (step->action == ACTION_FROM_REPLICA)
            bytes_append_format(&text, "%u%s", step->host, step->is_lossless ? "=" : "");
    }
    bytes_append_byte(&text, 0);
    assert_string_equal((const char *)text.data + 1, wanted);
}

static void the_newest_of_replicas_and_backup_wins(void **state)
{
    AUTO_VALUE(site) site = {0};
    (void)state;
    expect(&site, "1:none");
    add(&site, 3, 1, END, 5);
    add(&site, 1, 1, END, 7);
    struct recover_source *section = add(&site, BACKUP, 1, END, 7);
    expect(&site, "1:host1");
    section->of.last.index = 8;
    expect(&site, "1:backup");
    site.of[3].sources[0].of.last.term = 2;
    expect(&site, "1:host3");
}

static void a_majority_is_kept_and_half_loses_nothing(void **state)
{
    AUTO_VALUE(site) site = {0};
    (void)state;
    struct recover_source *best = add(&site, 0, 1, END, 9);
    add(&site, 3, 1, END, 9)->of.replica_id = 1; /* the same host under another address */
    expect(&site, "1:host0");
    struct recover_source *other = add(&site, 1, 1, END, 8);
    expect(&site, "1:keep");
    best->of.voter_count = 4;
    expect(&site, "1:host0=");
    other->is_down = true;
    expect(&site, "1:host0");
    site.of[2].has_root_leader = true;
    expect(&site, "1:keep");
}

static void a_replica_that_missed_splits_supplies_what_has_no_newer_source(void **state)
{
    AUTO_VALUE(site) site = {0};
    (void)state;
    add(&site, 0, 1, 10, 9);
    add(&site, 1, 3, 30, 20);
    expect(&site, "1:host0 2:none 3:host1 4:none");
    add(&site, 2, 2, END, 99);
    expect(&site, "1:host0 2:host2 3:host1 4:host2");
    add(&site, BACKUP, 4, END, 21);
    add(&site, 0, 3, 30, 19);
    expect(&site, "1:host0 2:host2 3:keep 4:backup");
}

static void the_directory_decides_what_is_down(void **state)
{
    AUTO_VALUE(site) site = {0};
    (void)state;
    add(&site, DIRECTORY, 1, 10, 0);
    add(&site, DIRECTORY, 2, 20, 0)->is_down = true; /* retired by an interrupted attempt */
    add(&site, DIRECTORY, 3, END, 0);
    add(&site, 0, 2, 20, 5);
    add(&site, 1, 2, 20, 6);
    add(&site, BACKUP, 3, END, 9);
    expect(&site, "1:keep 2:host1= 3:keep");
}

static void fencing_needs_a_majority_of_the_newest_acceptors(void **state)
{
    AUTO_VALUE(site) site = {0};
    (void)state;
    site.of[0].register_file.info = (struct register_info){
        .id = 1, .generation = 1, .value.acceptors = {3, {{.id = 1}, {.id = 2}, {.id = 3}}}};
    for (unsigned i = 0; i < 2; i++)
        site.of[i].acceptors[site.of[i].acceptor_count++] = i + 1;
    expect(&site, "1:none");
    assert_int_equal(site.plan.fencing, FENCING_BY_REGISTER);
    site.of[1].register_file = site.of[0].register_file;
    site.of[1].register_file.info.value.sequence++;
    site.of[1].register_file.info.value.acceptors.of[0].id = 4;
    expect(&site, "1:none");
    assert_int_equal(site.plan.fencing, FENCING_LACKS_ACCEPTORS);
}

static void a_former_replica_seeds_only_children_and_its_loss_is_a_setback(void **state)
{
    AUTO_VALUE(site) site = {0};
    (void)state;
    add(&site, 0, 1, 10, 5);
    struct recover_source *former = add(&site, 1, 1, END, 9);
    former->of.is_aside = true;
    expect(&site, "1:host0 2:host1");
    struct key_range *printed = recover_plan_origins(&site.plan);
    assert_null(recover_plan_find_setback(&site.plan, printed, 2));
    former->is_down = true;
    expect(&site, "1:host0 2:none");
    assert_ptr_equal(recover_plan_find_setback(&site.plan, printed, 2), &printed[1]);
    mem_free(printed);
}

static void rows_that_a_recovered_root_has_kept_are_as_old_as_its_source(void **state)
{
    AUTO_VALUE(site) site = {0};
    (void)state;
    struct recover_source *root = add(&site, 0, 1, END, 20);
    root->of.kept_at = (struct meta_position){.term = 1, .index = 7};
    struct recover_source *section = add(&site, BACKUP, 1, END, 8);
    expect(&site, "1:host0");
    add(&site, DIRECTORY, 1, 10, 0);
    add(&site, DIRECTORY, 2, END, 0)->is_down = true;
    expect(&site, "1:keep 2:backup");
    section->of.last.index = 7;
    expect(&site, "1:keep 2:host0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_newest_of_replicas_and_backup_wins),
        cmocka_unit_test(a_majority_is_kept_and_half_loses_nothing),
        cmocka_unit_test(a_replica_that_missed_splits_supplies_what_has_no_newer_source),
        cmocka_unit_test(the_directory_decides_what_is_down),
        cmocka_unit_test(fencing_needs_a_majority_of_the_newest_acceptors),
        cmocka_unit_test(a_former_replica_seeds_only_children_and_its_loss_is_a_setback),
        cmocka_unit_test(rows_that_a_recovered_root_has_kept_are_as_old_as_its_source),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
