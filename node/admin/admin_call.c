/* See admin_call.h. */
#include "admin_call.h"

#include "admin_json.h"
#include "base/mem.h"
#include "gateway/access_edit.h"

enum { CAUSE_BYTES_MAX = 4096 };

struct admin_result admin_ok(json_t *body)
{
    return (struct admin_result){200, body};
}

struct admin_result admin_error(unsigned status, const char *message)
{
    assert(status >= 400);
    return (struct admin_result){status, json_pack("{s:o}", "error", admin_json_text(message))};
}

struct admin_result admin_failure(unsigned status, const char *action, const char *format, ...)
{
    char cause[CAUSE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments); /* a long one is cut */
    va_end(arguments);
    AUTO_STRING text = mem_format("cannot %s: %s", action, cause);
    /* A quotation in the cause can end in the middle of a character. */
    bool is_utf8 = s3_utf8_valid(slice_of_text(text));
    for (char *c = text; !is_utf8 && *c != '\0'; c++)
        *c = (unsigned char)*c > '~' ? '?' : *c;
    return admin_error(status, text);
}

struct admin_result admin_failure_of(const char *action, enum err err)
{
    if (err == ERR_UNSUPPORTED)
        return admin_failure(409, action,
                             "some hosts run an earlier release; finish the upgrade first");
    if (err == ERR_OUTCOME_UNKNOWN)
        return admin_failure(503, action, "the change may or may not have been stored; repeat it");
    return admin_failure(503, action, "%s; try again when the cluster is ready", err_text(err));
}

struct admin_result admin_edited(const struct access_editor *editor, enum err err, json_t *body)
{
    if (err == OK)
        return admin_ok(body != NULL ? json_incref(body) : json_object());
    AUTO_STRING outage = mem_format("metadata is unavailable: %s", err_text(err));
    return admin_error(access_status(editor, err),
                       editor->cause[0] != '\0' ? editor->cause : outage);
}

void admin_respond(struct io *io, struct exchange *exchange, struct admin_result result)
{
    if (result.status == 0)
        return;
    assert(result.status >= 200);
    admin_respond_json(io, exchange, result.status, result.body);
}

void admin_respond_plain(struct io *io, struct exchange *exchange, unsigned status,
                         struct slice body)
{
    exchange_header_text(exchange, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    (void)exchange_respond(io, exchange, status, body); /* the client left: nobody to tell */
}

void admin_respond_text(struct io *io, struct exchange *exchange, unsigned status, const char *text)
{
    admin_respond_plain(io, exchange, status, slice_of_text(text));
}
