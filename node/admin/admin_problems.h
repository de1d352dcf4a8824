/* The problems of node/health/problems.h in JSON and as a gauge. */
#pragma once
#include "admin.h"
#include "node/health.h"

#include <jansson.h>

/* GET /problems */
admin_handler_fn admin_list_problems;

/* {"health", "problems"} */
json_t *admin_describe_problems(const struct problem_report *report);
/* The field "actions" of GET /cluster, which clients of 0.11 read. */
json_t *admin_describe_actions(const struct problem_report *report);

/* Every problem is unknown while `node` is NULL. */
void admin_render_problem_metrics(struct io *io, struct node *node, struct bytes *out);
