/* What `shale recover` waits for and reports, with scripted hosts on a virtual clock. */
#include "base/compare.h"
#include "base/mem.h"
#include "recover_session.h"
#include "runtime/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { HOSTS = 2, RANGE = 2, ROOT_INDEX = 50 };

struct script {
    struct recover_session session;
    struct recover_options options;
    unsigned results_without_drive; /* in which the first host does not see the second's drive */
    unsigned results;
    uint64_t unreadable;
    enum err range_err;         /* OK: no range is down */
    uint64_t former_root_index; /* not 0: the root is down, and the first host has set one aside */
    bool is_dry, lacks_consent, lacks_range_replicas, lacks_second_host;
    unsigned surveys_missed; /* by the second host, which restarts after the first survey */
    uint64_t source_group;   /* not 0: of the replicas that have the keys of the range */
    uint64_t successor;      /* of the range, once it is recovered */
    unsigned surveys;        /* of the second host */
    struct bytes said;
    enum err err;
    bool has_ended;
};

static void script_free(struct script *script)
{
    bytes_deinit(&script->said);
    mem_free(script);
}
DEFINE_AUTO(script, script_free)

static void list_drives(struct recover_response *response, uint32_t first, uint32_t count)
{
    response->drives = mem_alloc_array(count, sizeof *response->drives);
    for (response->drive_count = 0; response->drive_count < count; response->drive_count++)
        response->drives[response->drive_count].bytes[0] =
            (uint8_t)(1 + first + response->drive_count);
}

static struct recover_source *add_range(struct recover_response *response, uint64_t group)
{
    struct recover_source *source = recover_response_add_source(response);
    source->of.range = (struct key_range){.group = group,
                                          .next_group = group == RANGE ? 0 : RANGE,
                                          .start = {.bucket_id = group == RANGE ? 10 : 0},
                                          .end = {.bucket_id = group == RANGE ? UINT64_MAX : 10}};
    return source;
}

static void add_roots(const struct script *script, uint32_t host, struct recover_response *response)
{
    struct range_source *source = &add_range(response, META_ROOT_GROUP)->of;
    response->has_root_leader = false;
    response->phase = HOST_WAITING;
    source->replica_id = 0xa0 + host;
    source->is_aside = host == 0;
    source->last = (struct meta_position){1, host == 0 ? script->former_root_index : ROOT_INDEX};
}

static enum err respond(struct io *io, struct recover_session *session, uint32_t host,
                        struct recover_request *request, struct recover_response *response)
{
    struct script *script = CONTAINER_OF(session, struct script, session);
    (void)io;
    if (host == 1 && script->lacks_second_host)
        return ERR_CLOSED;
    if (request->operation == RECOVER_SURVEY && host == 1) {
        unsigned earlier = script->surveys++;
        if (earlier > 0 && earlier <= script->surveys_missed)
            return ERR_CLOSED;
    }
    if (request->operation == RECOVER_SURVEY || request->operation == RECOVER_VERIFY) {
        *response = (struct recover_response){
            .phase = HOST_SERVING, .has_root_leader = true, .has_seal_key = true};
        list_drives(response, host, 1);
        if (!script->lacks_range_replicas)
            add_range(response, RANGE)->of.range.group = MAX(script->source_group, RANGE);
        if (script->former_root_index != 0)
            add_roots(script, host, response);
    } else if (request->operation == RECOVER_FIND_DOWN) {
        (void)add_range(response, META_ROOT_GROUP);
        struct recover_source *entry = add_range(response, RANGE);
        entry->of.range.group = MAX(script->successor, RANGE);
        entry->is_down =
            script->range_err != OK || (script->source_group != 0 && script->successor == 0);
    } else if (request->operation == RECOVER_RANGES) {
        script->successor = script->range_err == OK ? RANGE + 1 : 0;
        response->orders = mem_copy(request->orders, sizeof *request->orders);
        response->orders[0].err = script->range_err;
        response->orders[0].successor = script->successor;
        response->order_count = 1;
        response->err = script->range_err;
    } else if (request->operation == RECOVER_RESULT) {
        bool sees_all = script->results++ >= script->results_without_drive;
        list_drives(response, 0, sees_all ? HOSTS : 1);
        response->result = (struct recover_result){.holds = true,
                                                   .is_checked = true,
                                                   .is_rescued = true,
                                                   .unreadable = script->unreadable,
                                                   .unknown = !sees_all};
    }
    return OK;
}

static void note_line(void *script, bool is_error, const char *line)
{
    (void)is_error;
    bytes_append_format(&((struct script *)script)->said, "%s\n", line);
}

static void session_fiber(struct io *io, void *argument)
{
    struct script *script = argument;
    script->err = recover_session_run(io, &script->session);
    script->has_ended = true;
}

static bool has_ended(void *script)
{
    return ((const struct script *)script)->has_ended;
}

static enum err run(struct script *script)
{
    struct sim *sim = sim_new(&(struct sim_options){.seed = 1});
    script->options = (struct recover_options){.accepts_loss = !script->lacks_consent,
                                               .dry_run = script->is_dry,
                                               .ignores_backups = true,
                                               .report = note_line,
                                               .context = script};
    script->said.max = 1 << 16;
    script->session.options = &script->options;
    script->session.call = respond;
    (void)recover_add_host(&script->session, "first");
    (void)recover_add_host(&script->session, "second");
    assert_int_equal(sim_spawn(sim_machine_new(sim, 1), 0, session_fiber, script), OK);
    assert_true(sim_run(sim, has_ended, script, sim_now_ns(sim) + 600 * IO_NS_PER_S));
    sim_free(sim);
    bytes_append_byte(&script->said, 0);
    return script->err;
}

static bool has_said(const struct script *script, const char *text)
{
    return strstr((const char *)script->said.data, text) != NULL;
}

static void a_loss_is_reported_at_once_if_all_drives_are_online(void **state)
{
    AUTO(script) script = mem_new(struct script);
    (void)state;
    script->unreadable = 3;
    assert_int_equal(run(script), OK);
    assert_int_equal(script->session.outcome.unreadable, 3);
    assert_int_equal(script->results, 1);
}

static void the_result_waits_for_the_drives_of_the_survivors(void **state)
{
    AUTO(script) script = mem_new(struct script);
    (void)state;
    script->results_without_drive = 100;
    assert_int_equal(run(script), OK);
    assert_int_equal(script->session.outcome.unknown, 0);
    assert_false(has_said(script, "warning"));
}

static void a_drive_that_stays_offline_is_named(void **state)
{
    AUTO(script) script = mem_new(struct script);
    (void)state;
    script->results_without_drive = UINT32_MAX;
    assert_int_equal(run(script), OK);
    assert_int_equal(script->session.outcome.unknown, 1);
    assert_true(has_said(script, "checked without some drives of second"));
}

static void a_failed_range_is_reported_with_cause_and_remedy(void **state)
{
    static const struct {
        enum err err;
        const char *text;
    } cases[] = {
        {ERR_PRECONDITION, "no longer has these keys; repeat the command with --dry-run"},
        {ERR_NO_SPACE, "room for a copy of the source; free some space"},
        {ERR_IO, "; see that host's log"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO(script) script = mem_new(struct script);
        script->range_err = cases[i].err;
        assert_int_equal(run(script), ERR_NOT_LEADER);
        assert_true(has_said(script, "cannot recover range 2 on first: "));
        assert_true(has_said(script, cases[i].text));
    }
}

/* An interrupted restore leaves groups whose ids the next one does not know. */
static void a_range_may_continue_with_a_lower_id_than_its_source(void **state)
{
    AUTO(script) script = mem_new(struct script);
    (void)state;
    script->source_group = RANGE + 2;
    assert_int_equal(run(script), OK);
    assert_true(has_said(script, "range 2 continues as range 3"));
}

static void a_newer_root_that_was_set_aside_is_named(void **state)
{
    (void)state;
    for (uint64_t index = ROOT_INDEX; index <= ROOT_INDEX + 1; index++) {
        AUTO(script) script = mem_new(struct script);
        script->former_root_index = index;
        script->is_dry = true;
        assert_int_equal(run(script), OK);
        assert_int_equal(has_said(script, "--from DIR/meta.*-00000000000000a0"),
                         index > ROOT_INDEX);
    }
}

static void a_dry_run_fails_like_the_command(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 4; variant++) {
        AUTO(script) script = mem_new(struct script);
        script->range_err = ERR_IO;
        script->is_dry = variant % 2 == 1;
        script->lacks_consent = variant < 2;
        script->lacks_range_replicas = variant >= 2;
        assert_int_equal(run(script), variant < 2 ? ERR_PRECONDITION : ERR_NOT_LEADER);
        assert_true(has_said(script, variant < 2 ? "without --accept-loss" : "with --abandon"));
    }
}

static void the_plan_says_what_a_recovered_root_undoes(void **state)
{
    (void)state;
    for (unsigned is_root = 0; is_root < 2; is_root++) {
        AUTO(script) script = mem_new(struct script);
        script->is_dry = true;
        script->former_root_index = is_root;
        script->range_err = ERR_IO;
        assert_int_equal(run(script), OK);
        assert_int_equal(has_said(script, "quotas"), is_root);
        assert_int_equal(has_said(script, "backup schedule and its passphrase"), is_root);
    }
}

static void the_plan_waits_for_a_host_that_restarts_after_it_has_responded(void **state)
{
    AUTO(script) script = mem_new(struct script);
    (void)state;
    script->is_dry = true;
    script->surveys_missed = 20;
    assert_int_equal(run(script), OK);
    assert_true(has_said(script, "second: 1 metadata replica"));
    assert_true(script->surveys > 1 + script->surveys_missed);
}

static void a_plan_that_loses_changes_warns_of_an_unreachable_host(void **state)
{
    (void)state;
    for (unsigned variant = 0; variant < 4; variant++) {
        AUTO(script) script = mem_new(struct script);
        script->is_dry = true;
        script->lacks_second_host = variant % 2 == 1;
        script->range_err = variant >= 2 ? ERR_IO : OK;
        assert_int_equal(run(script), OK);
        assert_int_equal(has_said(script, "warning: the unreachable host may have"), variant == 3);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_loss_is_reported_at_once_if_all_drives_are_online),
        cmocka_unit_test(the_result_waits_for_the_drives_of_the_survivors),
        cmocka_unit_test(a_drive_that_stays_offline_is_named),
        cmocka_unit_test(a_failed_range_is_reported_with_cause_and_remedy),
        cmocka_unit_test(a_dry_run_fails_like_the_command),
        cmocka_unit_test(the_plan_says_what_a_recovered_root_undoes),
        cmocka_unit_test(a_range_may_continue_with_a_lower_id_than_its_source),
        cmocka_unit_test(a_newer_root_that_was_set_aside_is_named),
        cmocka_unit_test(the_plan_waits_for_a_host_that_restarts_after_it_has_responded),
        cmocka_unit_test(a_plan_that_loses_changes_warns_of_an_unreachable_host),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
