/* Metadata backups on the admin listener (node/backup/backup_runner.h). */
#include "admin_call.h"

#include "admin_ids.h"
#include "admin_json.h"
#include "backup_runner.h"
#include "base/mem.h"

#include <openssl/crypto.h>
#include <stdio.h>

enum { BODY_BYTES_MAX = 16 << 10, DEFAULT_INTERVAL_S = 3600, DEFAULT_KEEP = 24 };

/* --- responses --- */

static json_t *describe_schedule(const struct backup_config *config)
{
    if (config->id == 0)
        return json_null();
    return json_pack("{s:o, s:o, s:o}", "destination", admin_json_text(config->location),
                     "interval_seconds", admin_json_number(config->interval_s), "keep",
                     admin_json_number(config->keep));
}

static json_t *describe_last(struct node *node, const struct backup_view *view)
{
    const struct backup_success *last = &view->status.last;
    if (last->name[0] == '\0')
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o, s:b}", "name", admin_json_text(last->name), "time",
                     admin_json_time(last->created_ms), "bytes", admin_json_number(last->bytes),
                     "host", admin_describe_address(node, last->host), "protected",
                     (int)backup_is_protected(view));
}

static json_t *describe_run(struct node *node, const struct backup_view *view)
{
    const struct backup_run *run = &view->status.run;
    if (!backup_is_running(view))
        return json_null();
    return json_pack("{s:o, s:o}", "time", admin_json_time(run->started_ms), "host",
                     admin_describe_address(node, run->host));
}

static json_t *describe_failure(struct node *node, const struct backup_failure *failure)
{
    if (failure->cause[0] == '\0')
        return json_null();
    return json_pack("{s:o, s:o, s:o, s:o}", "count", admin_json_number(failure->count), "time",
                     admin_json_time(failure->time_ms), "host",
                     admin_describe_address(node, failure->host), "cause",
                     admin_json_text(failure->cause));
}

static json_t *describe_restore(struct node *node, const struct backup_view *view)
{
    if (!view->restored)
        return json_null();
    bool newer = view->newer_catalog_host != 0;
    return json_pack("{s:o, s:b, s:o}", "backup_time", admin_json_time(view->restored_backup_ms),
                     "newer_catalog", (int)newer, "newer_catalog_host",
                     newer ? admin_describe_address(node, view->newer_catalog_host) : json_null());
}

static json_t *describe(struct node *node, const struct backup_view *view)
{
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o}", "schedule",
        describe_schedule(&view->config), "last", describe_last(node, view), "running",
        describe_run(node, view), "failure", describe_failure(node, &view->status.failure),
        "restore", describe_restore(node, view), "overdue", (int)backup_is_overdue(view),
        "needs_attention", (int)(backup_problem(view) != NULL), "held_blocks",
        admin_json_number(view->holds.blocks), "held_bytes", admin_json_number(view->holds.bytes),
        "requested", admin_json_number(view->status.requested), "served",
        admin_json_number(view->status.served));
}

/* --- requests --- */

struct call {
    struct node *node;
    struct backup_runner *runner;
    struct exchange *exchange;
    const struct admin_route *route;
    char cause[BACKUP_CAUSE_BYTES]; /* of ERR_INVALID */
    json_t *response;               /* NULL: the status */
};
typedef enum err call_fn(struct io *io, struct call *call);

static struct admin_result serve(struct io *io, const struct admin_call *outer, const char *what,
                                 call_fn *fn)
{
    struct call call = {.node = outer->node,
                        .runner = node_backup(outer->node),
                        .exchange = outer->exchange,
                        .route = outer->route};
    struct backup_view view;
    enum err err = call.runner == NULL ? ERR_NOT_LEADER : OK; /* the metadata is read-only */
    if (err == OK && fn != NULL)
        err = fn(io, &call);
    if (err == OK && call.response == NULL)
        err = backup_runner_view(io, call.runner, &view);
    if (err == ERR_INVALID)
        return admin_failure(400, what, "%s", call.cause);
    if (err == ERR_NOT_FOUND)
        return admin_failure(409, what, "no destination is set; run `shale admin backup schedule`");
    if (err != OK)
        return admin_failure_of(what, err);
    return admin_ok(call.response != NULL ? call.response : describe(call.node, &view));
}

struct admin_result admin_show_backup(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "show the backups", NULL);
}

static enum err list(struct io *io, struct call *call)
{
    AUTO_VALUE(backup_list) found = {0};
    TRY(backup_runner_list(io, call->runner, &found, call->cause));
    json_t *backups = json_array();
    for (uint32_t i = 0; i < found.count; i++)
        (void)json_array_append_new(backups,
                                    json_pack("{s:s, s:o}", "name", found.entries[i].name, "time",
                                              admin_json_time(found.entries[i].created_ms)));
    call->response = json_pack("{s:o}", "backups", backups);
    return OK;
}

struct admin_result admin_list_backups(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "list the backups", list);
}

static enum err request(struct io *io, struct call *call)
{
    uint64_t number = 0;
    TRY(backup_runner_request(io, call->runner, &number));
    call->response = json_pack("{s:o}", "request", admin_json_number(number));
    return OK;
}

struct admin_result admin_request_backup(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "take a backup", request);
}

static enum err disable(struct io *io, struct call *call)
{
    return backup_runner_disable(io, call->runner);
}

struct admin_result admin_disable_backups(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "disable the backups", disable);
}

/* --- the schedule --- */

static enum err refuse_field(struct call *call, const char *name, const char *fault)
{
    (void)snprintf(call->cause, sizeof call->cause, "%s %s", name, fault); /* it fits */
    return ERR_INVALID;
}

static enum err take_text(struct call *call, json_t *body, const char *name, char *out, size_t size)
{
    const json_t *value = json_object_get(body, name);
    if (value == NULL)
        return OK;
    if (!json_is_string(value))
        return refuse_field(call, name, "must be a string");
    if (json_string_length(value) >= size)
        return refuse_field(call, name, "is too long");
    memcpy(out, json_string_value(value), json_string_length(value) + 1);
    return OK;
}

static enum err take_number(struct call *call, json_t *body, const char *name, uint32_t *out)
{
    const json_t *value = json_object_get(body, name);
    if (value == NULL)
        return OK;
    if (!json_is_integer(value) || json_integer_value(value) < 0 ||
        json_integer_value(value) > UINT32_MAX)
        return refuse_field(call, name, "must be a whole number in its range");
    *out = (uint32_t)json_integer_value(value);
    return OK;
}

struct submission {
    struct backup_plan plan;
    char passphrase[BACKUP_PASSPHRASE_BYTES_MAX + 1];
    char text[BODY_BYTES_MAX + 1];
};

static enum err take_fields(struct call *call, json_t *body, struct submission *submission)
{
    struct backup_plan *plan = &submission->plan;
    struct backup_destination *to = &plan->destination;
    TRY(take_text(call, body, "passphrase", submission->passphrase, sizeof submission->passphrase));
    TRY(take_text(call, body, "secret_key", to->secret_key, sizeof to->secret_key));
    TRY(take_text(call, body, "session_token", to->session_token, sizeof to->session_token));
    TRY(take_text(call, body, "access_key", to->access_key, sizeof to->access_key));
    TRY(take_text(call, body, "destination", to->location, sizeof to->location));
    TRY(take_text(call, body, "region", to->region, sizeof to->region));
    TRY(take_text(call, body, "ca", to->ca_path, sizeof to->ca_path));
    TRY(take_number(call, body, "interval_seconds", &plan->interval_s));
    TRY(take_number(call, body, "keep", &plan->keep));
    if (backup_is_directory(to->location) &&
        (to->access_key[0] | to->secret_key[0] | to->session_token[0] | to->region[0] |
         to->ca_path[0]) != 0)
        return refuse_field(call, "a directory", "takes no keys, region or CA");
    if (!backup_is_directory(to->location) && to->region[0] == '\0')
        memcpy(to->region, BACKUP_DEFAULT_REGION, sizeof BACKUP_DEFAULT_REGION);
    plan->passphrase = slice_of_text(submission->passphrase);
    return OK;
}

static enum err submit(struct io *io, struct call *call, struct submission *submission)
{
    size_t bytes = 0;
    for (size_t got = 1; got > 0; bytes += got) {
        if (bytes == sizeof submission->text)
            return refuse_field(call, "the request body", "is too long");
        if (exchange_read(io, call->exchange, (uint8_t *)submission->text + bytes,
                          sizeof submission->text - bytes, &got) != OK)
            return refuse_field(call, "the request body", "is incomplete");
    }
    AUTO_STRING cause = NULL;
    json_t *body = admin_parse_fields(call->route, slice_of(submission->text, bytes), &cause);
    if (body == NULL) {
        (void)snprintf(call->cause, sizeof call->cause, "%s", cause); /* a long one is cut */
        return ERR_INVALID;
    }
    enum err err = take_fields(call, body, submission);
    json_decref(body);
    TRY(err);
    return backup_runner_configure(io, call->runner, &submission->plan, call->cause);
}

static enum err schedule(struct io *io, struct call *call)
{
    struct submission *submission = mem_new(struct submission);
    submission->plan.interval_s = DEFAULT_INTERVAL_S;
    submission->plan.keep = DEFAULT_KEEP;
    enum err err = submit(io, call, submission);
    OPENSSL_cleanse(submission, sizeof *submission);
    mem_free(submission);
    return err;
}

/* The settings are in the body, because they include secrets. */
struct admin_result admin_schedule_backups(struct io *io, const struct admin_call *call)
{
    return serve(io, call, "set the backup schedule", schedule);
}
