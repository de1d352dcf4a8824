/* See context_events.h. */
#include "context_events.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "runtime/deadline.h"

#define REPORT_NS (2 * IO_NS_PER_S) /* the connection's next request waits for it */

static enum event_type requested_type(enum s3_operation operation)
{
    if (operation == S3_OP_POST_OBJECT)
        return EVENT_CREATED_POST;
    if (operation == S3_OP_COPY_OBJECT)
        return EVENT_CREATED_COPY;
    return operation == S3_OP_PUT_OBJECT_TAGGING ? EVENT_TAGGING_PUT : EVENT_NONE;
}

struct meta_client *context_event_client(struct context *context)
{
    assert(context->bucket.snapshot == 0); /* I257 */
    if (context->event_client != NULL)
        return context->event_client;
    struct event_origin origin = {
        .bucket = slice_of_text(context->bucket.name),
        .principal =
            slice_of_text(context->user[0] != '\0' ? context->user : context->long_term_key),
        .source = context_client_address(context),
        .request_id = context->exchange->request_id,
        .type = requested_type(s3_request_operation(context->request)),
    };
    context->event_client = meta_client_with_origin(context->gateway->options.meta, &origin);
    meta_client_set_generation(context->event_client, &context->bucket);
    return context->event_client;
}

void context_note_change(struct context *context, struct object_change change)
{
    if (context->gateway->options.lists_changes)
        object_changes_add(&context->changes, change);
}

void context_note_write(struct context *context, struct slice key,
                        const struct object_written *written)
{
    struct changed_version version = {.is_named = written->versioning != VERSIONING_NEVER,
                                      .has_id = written->versioning == VERSIONING_ENABLED,
                                      .stamp = written->stamp};
    context_note_change(context, (struct object_change){LOGGED_WRITE, key, .version = version});
}

struct request_trail *context_trail(struct context *context)
{
    if (context->gateway->options.lists_changes && context->trail == NULL)
        context->trail = mem_new(struct request_trail);
    return context->trail;
}

void context_note_read(struct context *context, struct slice bucket, const struct object *object)
{
    if (context_trail(context) != NULL)
        request_trail_add_read(
            context->trail, (struct object_read){bucket, object->key, changed_version_of(object)});
}

bool context_explain_full_queue(struct context *context)
{
    const char *target =
        context->event_client != NULL ? meta_client_full_target(context->event_client) : NULL;
    if (target == NULL)
        return false;
    (void)S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                      "Cannot queue the event of this request: the backlog of notification target "
                      "'%s' is full; retry when the target has caught up.",
                      target); /* the caller has the code */
    return true;
}

enum err context_event_rules(struct io *io, struct context *context, struct bytes *value,
                             struct event_rules *out_rules)
{
    out_rules->count = 0;
    enum err err = meta_bucket_config_find(io, context->gateway->options.meta, context->bucket.id,
                                           BUCKET_CONFIG_NOTIFICATION, value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return event_rules_decode(bytes_slice(value), out_rules);
}

/* The rules are matched here too, because a proposal costs far more than reading them. */
static enum err report_read(struct io *io, struct context *context, const struct object *object)
{
    struct event event = {
        .type = s3_request_method(context->request) == S3_HEAD ? EVENT_ACCESSED_HEAD
                                                               : EVENT_ACCESSED_GET,
        .bucket_id = context->bucket.id,
        .key = object->key,
        .stamp = object->stamp,
        .has_id = object->has_id,
        .bytes = object->bytes,
        .etag = object->etag,
    };
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct event_rules rules;
    TRY(context_event_rules(io, context, &value, &rules));
    for (uint32_t i = 0; i < rules.count; i++) {
        if (event_rule_matches(&rules.rules[i], event.type, event.key))
            return meta_event_report_access(io, context_event_client(context), &event);
    }
    return OK;
}

void context_report_read(struct io *io, struct context *context, const struct object *object)
{
    if (!context->bucket.reports_reads)
        return;
    enum err err = WITH_DETACHED_TIMEOUT(io, REPORT_NS, report_read(io, context, object));
    if (err != OK)
        log_debug("events: cannot queue the event of a read cause=%s", err_text(err));
}
