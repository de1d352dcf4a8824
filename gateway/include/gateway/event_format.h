/* Event names and messages in S3's format (Amazon S3 User Guide, "Event message structure"). */
#pragma once
#include "meta/class_names.h"
#include "meta/event_envelope.h"

enum { EVENT_MESSAGE_BYTES_MAX = 16 << 10 };

/* The types that a name such as "s3:ObjectCreated:*" selects, as a mask of EVENT_BIT. The mask is
 * empty for events that Shale never sends, such as those of replication. ERR_INVALID: the name
 * is unknown. ERR_UNSUPPORTED: such events occur, but are not reported. */
enum err event_name_parse(struct slice name, uint32_t *out_types);
/* Such as "ObjectCreated:Put". */
const char *event_type_name(enum event_type type);

struct event_format {
    const char *region;                /* NULL: us-east-1 */
    const struct class_names *classes; /* for transitions; may be NULL */
    /* As MinIO's clients expect: "s3:" before the event's name, the key without URL encoding, and
     * the address in `source`. */
    bool for_listener;
    enum event_envelope envelope; /* of a message for a target */
};
/* Append {"Records":[...]} with one record, on one line; MinIO's envelope adds "EventName" and
 * "Key". It fits in EVENT_MESSAGE_BYTES_MAX. */
void event_format_message(struct bytes *out, const struct event *event,
                          const struct event_format *format);
#define EVENT_BUCKET_CREATED "s3:BucketCreated:*"
#define EVENT_BUCKET_REMOVED "s3:BucketRemoved:*"
/* Append a message for a listener with one of these two names, which only MinIO has. */
void event_format_bucket(struct bytes *out, const char *name, const char *bucket, uint64_t time_ms);
/* Append the s3:TestEvent message. */
void event_format_test(struct bytes *out, struct slice bucket, uint64_t time_ms,
                       uint64_t request_id);
