/* See admin_provision.h. */
#include "admin_provision.h"

#include "admin_json.h"
#include "base/mem.h"
#include "plan_files.h"
#include "provision_apply.h"
#include "s3/uri.h"

enum { BODY_BYTES_MAX = 2 * PROVISION_INPUT_BYTES_MAX };

static void refuse(struct io *io, struct exchange *exchange, unsigned status, const char *cause)
{
    AUTO_STRING text = mem_format("cannot provision: %s", cause);
    /* A quotation in the message can end in the middle of a character. */
    bool is_utf8 = s3_utf8_valid(slice_of_text(text));
    for (char *c = text; !is_utf8 && *c != '\0'; c++)
        *c = (unsigned char)*c > '~' ? '?' : *c;
    admin_respond_error(io, exchange, status, text);
}

static void apply(struct io *io, const struct admin *admin, struct exchange *exchange,
                  const struct provision_plan *plan, bool dry_run)
{
    AUTO_VALUE(provision_report) report = {0};
    enum err err = provision_apply(io, admin, plan, dry_run, &report);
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
    /* Ignoring a ?dry_run would make the changes that the caller wanted to avoid. */
    if (!slice_equal_text(exchange->head.target, "/provision") || request == NULL ||
        json_unpack(request, "{s:s, s:o, s?b !}", "file", &path, "inputs", &inputs, "dry_run",
                    &dry_run) != 0) {
        refuse(io, exchange, 400,
               "expected no query, and a JSON body of at most 8 MiB with file, inputs and dry_run");
        return;
    }
    AUTO(provision_plan) plan = provision_plan_new();
    AUTO_STRING error = NULL;
    struct provision_source source = provision_bundle_source(inputs);
    if (provision_plan_read(plan, &source, path, &error) != OK)
        refuse(io, exchange, 400, error);
    else
        apply(io, admin, exchange, plan, dry_run != 0);
}

void admin_provision(struct io *io, const struct admin *admin, struct exchange *exchange)
{
    AUTO_VALUE(bytes) body = {.max = BODY_BYTES_MAX};
    json_t *request = NULL;
    if (exchange_read_all(io, exchange, &body) == OK && body.bytes > 0)
        request = json_loadb((const char *)body.data, body.bytes, JSON_REJECT_DUPLICATES, NULL);
    serve(io, admin, exchange, request);
    json_decref(request);
}
