/* See admin_provision.h. */
#include "admin_provision.h"

#include "admin_json.h"
#include "admin_request.h"
#include "base/mem.h"
#include "plan_files.h"
#include "provision_apply.h"

enum { BODY_BYTES_MAX = 2 * PROVISION_INPUT_BYTES_MAX };

static void refuse(struct io *io, struct exchange *exchange, unsigned status, const char *cause)
{
    admin_refuse(io, exchange, status, "provision", "%s", cause);
}

static void apply(struct io *io, const struct admin *admin, struct exchange *exchange,
                  const struct provision_plan *plan, bool dry_run)
{
    AUTO_VALUE(provision_report) report = {0};
    enum err err = provision_apply(io, admin->node, plan,
                                   dry_run ? PROVISION_PREVIEW : PROVISION_ALL, &report);
    if (err != OK) {
        AUTO_STRING cause =
            mem_format("%s%s", report.error,
                       !dry_run && report.change_count > 0 ? "; earlier items were applied" : "");
        refuse(io, exchange, err == ERR_BUSY ? 503 : 409, cause);
        return;
    }
    admin_respond_json(io, exchange, 200,
                       json_pack("{s:b, s:i, s:o}", "dry_run", dry_run, "change_count",
                                 (int)report.change_count, "changes",
                                 report.changes != NULL ? TAKE(report.changes) : json_array()));
}

static void serve(struct io *io, const struct admin *admin, struct exchange *exchange,
                  json_t *request)
{
    const char *path = NULL;
    json_t *inputs = NULL;
    int dry_run = false;
    AUTO_VALUE(admin_query) query = admin_query_of(exchange);
    if (json_unpack(request, "{s:s, s:o, s?b}", "file", &path, "inputs", &inputs, "dry_run",
                    &dry_run) != 0) {
        refuse(io, exchange, 400, "expected the fields file and inputs, and dry_run as a boolean");
        return;
    }
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    struct provision_source source = provision_bundle_source(inputs);
    if (provision_plan_read(plan, &source, path, &error) != OK)
        refuse(io, exchange, 400, error);
    else
        apply(io, admin, exchange, plan, dry_run != 0 || admin_query_switch(&query, "dry_run"));
}

void admin_provision(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) body = {.max = BODY_BYTES_MAX};
    AUTO_STRING cause = NULL;
    if (exchange_read_all(io, exchange, &body) != OK) {
        refuse(io, exchange, 400, "the request body is incomplete or exceeds 8 MiB");
        return;
    }
    json_auto_t *request = admin_parse_fields(exchange, bytes_slice(&body), &cause);
    if (request == NULL)
        refuse(io, exchange, 400, cause);
    else
        serve(io, admin, exchange, request);
}
