/* What a request contributes to event notifications (meta/events.h) and to the request log. The
 * bucket of the request has been found. */
#pragma once
#include "context.h"
#include "gateway/request_trail.h"
#include "meta/events.h"

/* The client through which to commit a change of an object, so that its event names this request.
 * It lives as long as the context. */
struct meta_client *context_event_client(struct context *context);
/* After each such commit: list the change in the record of the request. */
void context_note_change(struct context *context, struct object_change change);
void context_note_write(struct context *context, struct slice key,
                        const struct object_written *written);
/* The trail of the request, which is created if necessary. NULL: requests are not logged. */
struct request_trail *context_trail(struct context *context);
/* Before the contents of a version go to the client or into another object. */
void context_note_read(struct context *context, struct slice bucket, const struct object *object);
/* If a full queue made a change of this request fail, say so in the failure and return true. */
bool context_explain_full_queue(struct context *context);
/* The rules of the bucket, borrowed from `value`, which is empty and has room for
 * META_BUCKET_CONFIG_BYTES_MAX. A bucket without a configuration has none. */
enum err context_event_rules(struct io *io, struct context *context, struct bytes *value,
                             struct event_rules *out_rules);
/* After a successful GET or HEAD: queue its event if a rule asks for it. Best effort, since the
 * client already has its response. */
void context_report_read(struct io *io, struct context *context, const struct object *object);
