/* POST /provision: apply a provisioning file to the running cluster. */
#include "admin_call.h"

#include "admin_json.h"
#include "base/mem.h"
#include "plan_files.h"
#include "provision_apply.h"

enum { BODY_BYTES_MAX = 2 * PROVISION_INPUT_BYTES_MAX };

static struct admin_result refuse(unsigned status, const char *cause)
{
    return admin_failure(status, "provision", "%s", cause);
}

static struct admin_result apply(struct io *io, const struct admin_call *call,
                                 const struct provision_plan *plan, bool dry_run)
{
    AUTO_VALUE(provision_report) report = {0};
    enum err err =
        provision_apply(io, call->node, plan, dry_run ? PROVISION_PREVIEW : PROVISION_ALL, &report);
    if (err != OK) {
        AUTO_STRING cause =
            mem_format("%s%s", report.error,
                       !dry_run && report.change_count > 0 ? "; earlier items were applied" : "");
        return refuse(err == ERR_BUSY ? 503 : 409, cause);
    }
    return admin_ok(json_pack("{s:b, s:i, s:o}", "dry_run", dry_run, "change_count",
                              (int)report.change_count, "changes",
                              report.changes != NULL ? TAKE(report.changes) : json_array()));
}

static struct admin_result serve(struct io *io, const struct admin_call *call, json_t *request)
{
    const char *path = NULL;
    json_t *inputs = NULL;
    int dry_run = false;
    if (json_unpack(request, "{s:s, s:o, s?b}", "file", &path, "inputs", &inputs, "dry_run",
                    &dry_run) != 0)
        return refuse(400, "expected the fields file and inputs, and dry_run as a boolean");
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    struct provision_source source = provision_bundle_source(inputs);
    if (provision_plan_read(plan, &source, path, &error) != OK)
        return refuse(400, error);
    plan->path = mem_format("%s", path);
    return apply(io, call, plan, dry_run != 0 || admin_query_switch(call->query, "dry_run"));
}

/* The body is {"file": PATH, "inputs": BUNDLE, "dry_run": BOOLEAN}; see plan_files.h. */
struct admin_result admin_provision(struct io *io, const struct admin_call *call)
{
    AUTO_VALUE(bytes) body = {.max = BODY_BYTES_MAX};
    AUTO_STRING cause = NULL;
    if (exchange_read_all(io, call->exchange, &body) != OK)
        return refuse(400, "the request body is incomplete or exceeds 8 MiB");
    json_auto_t *request = admin_parse_fields(call->route, bytes_slice(&body), &cause);
    if (request == NULL)
        return refuse(400, cause);
    return serve(io, call, request);
}
