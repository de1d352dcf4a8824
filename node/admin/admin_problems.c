/* See admin_problems.h. */
#include "admin_problems.h"

#include "admin_call.h"
#include "admin_json.h"
#include "base/mem.h"

enum { GAUGE_UNKNOWN = -1 };

static json_t *describe(const struct problem *problem, const char *state, const char *message,
                        const char *remedy)
{
    return json_pack("{s:s, s:s, s:s, s:o, s:o?}", "code", problem->code, "severity",
                     severity_name(problem->severity), "state", state, "message",
                     admin_json_text(message), "remedy",
                     remedy != NULL ? admin_json_text(remedy) : NULL);
}

json_t *admin_describe_problems(const struct problem_report *report)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < report->count; i++) {
        const struct finding *found = &report->findings[i];
        json_t *entry = describe(found->problem, found->is_unknown ? "unknown" : "present",
                                 found->message, found->remedy);
        (void)json_object_update_new(entry,
                                     json_pack("{s:s?, s:s?}", "effect", found->effect, "caused_by",
                                               found->cause != NULL ? found->cause->code : NULL));
        (void)json_array_append_new(list, entry);
    }
    return json_pack("{s:s, s:o}", "health", severity_name(report->severity), "problems", list);
}

json_t *admin_describe_actions(const struct problem_report *report)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < report->count; i++) {
        const struct finding *found = &report->findings[i];
        if (found->is_unknown || !found->problem->is_action)
            continue;
        AUTO_STRING text = mem_format("%s: %s", found->message, found->remedy);
        (void)json_array_append_new(list, admin_json_text(text));
    }
    return list;
}

static int gauge_of(const struct problem_report *report, const struct problem *problem)
{
    int value = 0;
    for (uint32_t i = 0; i < report->count && value != 1; i++) {
        if (report->findings[i].problem == problem)
            value = report->findings[i].is_unknown ? GAUGE_UNKNOWN : 1;
    }
    return value;
}

static void add_absent(const struct problem_report *report, json_t *list)
{
    for (const struct problem *problem = PROBLEMS; problem->code != NULL; problem++) {
        AUTO_STRING message =
            mem_format("%s%s", problem->is_per_host ? "a host " : "", problem->summary);
        if (gauge_of(report, problem) == 0)
            (void)json_array_append_new(list,
                                        describe(problem, "absent", message, problem->remedy));
    }
}

struct admin_result admin_list_problems(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(problem_report) report = problems_find_recent(io, node_health_of(call->node));
    json_t *response = admin_describe_problems(&report);
    if (admin_query_switch(call->query, "all"))
        add_absent(&report, json_object_get(response, "problems"));
    return admin_ok(response);
}

void admin_render_problem_metrics(struct io *io, struct node *node, struct bytes *out)
{
    AUTO_VALUE(problem_report) report = {0};
    if (node != NULL)
        report = problems_find_recent(io, node_health_of(node));
    bytes_append_text(out, "# HELP shale_problem 1 if the problem is present, 0 if it is absent, "
                           "-1 if its check cannot run.\n# TYPE shale_problem gauge\n");
    for (const struct problem *problem = PROBLEMS; problem->code != NULL; problem++)
        bytes_append_format(out, "shale_problem{code=\"%s\",severity=\"%s\"} %d\n", problem->code,
                            severity_name(problem->severity),
                            node != NULL ? gauge_of(&report, problem) : GAUGE_UNKNOWN);
}
