/* ListenBucketNotification and ListenNotification, MinIO's extensions for `mc watch`: a response
 * without end, with one JSON document per line.
 *
 * The events come from this host's feed of applied entries, which has the writes of all hosts.
 * Nothing is queued for a listener: it holds one page of the feed, and is told if it falls behind.
 * Buckets are not in the feed, so a listener that wants them compares their list every second.
 */
#include "authorize.h"
#include "gateway/event_format.h"
#include "meta/event_streams.h"
#include "meta/iterators.h"
#include "operations.h"
#include "reauthorize.h"

#include <jansson.h>

enum {
    LISTENERS_MAX = 128, /* of a host; each occupies a request slot */
    POLL_MS = 100,
    PING_S_DEFAULT = 10,
    PING_S_MAX = 3600,
    SEND_BYTES = 64 << 10,
};
#define REAUTHORIZE_NS IO_NS_PER_S

#define PING_LINE "{\"Records\":null}\n"
/* MinIO's clients reconnect silently after the end of a response, but report this line. */
#define LOST_LINE "{\"Err\":\"events were skipped because the listener fell behind\"}\n"

struct listener {
    struct context *context;
    uint32_t types;
    struct bytes prefix, suffix; /* copies, since reauthorize replaces the request */
    uint64_t ping_ns;
    struct event_watch *watch;
    struct class_names classes;
    uint64_t authorized_ns, sent_ns;
    /* Of a listener to all buckets: that of the latest event, and whether its policy is known. */
    struct bucket bucket;
    bool shows_bucket;
    bool wants_created, wants_removed; /* buckets */
    json_t *known;                     /* maps each bucket to whether the listener may see it */
    json_t *removed;                   /* the same for those whose removal is not yet reported */
    struct bytes lines;                /* not yet sent */
};

static void listener_deinit(struct listener *listener)
{
    meta_event_watch_free(listener->watch);
    json_decref(listener->known);
    json_decref(listener->removed);
    bytes_deinit(&listener->prefix);
    bytes_deinit(&listener->suffix);
    bytes_deinit(&listener->lines);
}

/* --- the request --- */

static enum s3_error parse_types(struct listener *listener)
{
    struct context *context = listener->context;
    bool is_global = s3_request_operation(context->request) != S3_OP_LISTEN_BUCKET;
    for (uint32_t i = 0;; i++) {
        struct slice name = s3_request_query_at(context->request, "events", i);
        uint32_t types = 0;
        if (name.data == NULL)
            break;
        /* Names that are never reported are tolerated beside others: `mc mirror --watch` always
         * asks for the creation and removal of buckets. */
        if (event_name_parse(name, &types) == ERR_INVALID)
            return s3_fail_client_argument(&context->failure, SLICE_LITERAL("events"), name,
                                           "The event is not supported for notifications");
        listener->types |= types;
        listener->wants_created |= is_global && slice_equal_text(name, EVENT_BUCKET_CREATED);
        listener->wants_removed |= is_global && slice_equal_text(name, EVENT_BUCKET_REMOVED);
    }
    return listener->types != 0 || listener->wants_created || listener->wants_removed
               ? S3_OK
               : S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT,
                             "None of the requested events is ever reported.");
}

static enum s3_error parse_request(struct listener *listener)
{
    struct context *context = listener->context;
    uint64_t ping_s = 0;
    TRY(parse_types(listener));
    TRY(context_query_number(context, "ping", PING_S_DEFAULT, PING_S_MAX, &ping_s));
    if (ping_s == 0)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT, "ping must be at least 1.");
    listener->ping_ns = ping_s * IO_NS_PER_S;
    bytes_append(&listener->prefix, s3_request_query(context->request, "prefix"));
    bytes_append(&listener->suffix, s3_request_query(context->request, "suffix"));
    if (listener->prefix.overflow || listener->suffix.overflow)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT,
                           "prefix and suffix must not be longer than a key.");
    return S3_OK;
}

/* --- buckets --- */

/* Events that no request has caused do not name their bucket. */
static enum err find_bucket_by_id(struct io *io, struct meta_client *meta, uint64_t id,
                                  struct bucket *out_bucket)
{
    AUTO_VALUE(bucket_iterator) buckets = {.client = meta};
    while (bucket_iterator_next(io, &buckets)) {
        if (buckets.bucket->id == id) /* a listed bucket does not tell whether it has a policy */
            return meta_bucket_find(io, meta, slice_of_text(buckets.bucket->name), out_bucket);
    }
    return buckets.err != OK ? buckets.err : ERR_NOT_FOUND;
}

static enum s3_error enter_bucket(struct io *io, struct listener *listener,
                                  const struct event *event)
{
    struct meta_client *meta = listener->context->gateway->options.meta;
    struct slice name = event->origin.bucket;
    struct bucket bucket = {0};
    enum err err = name.bytes > 0 ? meta_bucket_find(io, meta, name, &bucket)
                                  : find_bucket_by_id(io, meta, event->bucket_id, &bucket);
    if (err != ERR_NOT_FOUND)
        TRY(s3_error_from(err, "bucket lookup"));
    if (bucket.id == event->bucket_id) {
        listener->bucket = bucket;
        listener->shows_bucket = true;
        return S3_OK;
    }
    /* It was deleted meanwhile, and with it the policy that may have hidden its events. */
    listener->bucket = (struct bucket){.id = event->bucket_id};
    listener->shows_bucket =
        listener->context->is_root && name.bytes > 0 && listener->context->session_policy == NULL;
    assert(name.bytes < sizeof bucket.name);
    if (name.bytes > 0)
        memcpy(listener->bucket.name, name.data, name.bytes);
    return S3_OK;
}

/* The bucket of the event; NULL if the listener does not see its events. */
static enum s3_error bucket_of(struct io *io, struct listener *listener, const struct event *event,
                               const struct bucket **out_bucket)
{
    const struct context *context = listener->context;
    if (s3_request_operation(context->request) == S3_OP_LISTEN_BUCKET) {
        *out_bucket = event->bucket_id == context->bucket.id ? &context->bucket : NULL;
        return S3_OK;
    }
    if (listener->bucket.id != event->bucket_id)
        TRY(enter_bucket(io, listener, event));
    *out_bucket = listener->shows_bucket ? &listener->bucket : NULL;
    return S3_OK;
}

/* --- the response --- */

static enum s3_error send_lines(struct io *io, struct listener *listener)
{
    assert(!listener->lines.overflow);
    if (listener->lines.bytes == 0)
        return S3_OK;
    enum err err = exchange_send(io, listener->context->exchange, bytes_slice(&listener->lines));
    bytes_clear(&listener->lines);
    listener->sent_ns = io_now_ns(io);
    return s3_error_from(err, "event stream");
}

static enum s3_error add_bucket_event(struct io *io, struct listener *listener, const char *event,
                                      const char *bucket)
{
    event_format_bucket(&listener->lines, event, bucket, io_wall_ms(io));
    bytes_append_byte(&listener->lines, '\n');
    return listener->lines.bytes >= SEND_BYTES ? send_lines(io, listener) : S3_OK;
}

/* The decision is kept for the removal, when the bucket's policy is gone. */
static enum s3_error note_bucket(struct io *io, struct listener *listener, const char *name,
                                 json_t *current)
{
    json_t *known = json_object_get(listener->known, name);
    bool is_shown = json_is_true(known);
    if (known == NULL) {
        struct bucket bucket = {0};
        enum err err = meta_bucket_find(io, listener->context->gateway->options.meta,
                                        slice_of_text(name), &bucket);
        if (err == ERR_NOT_FOUND)
            return S3_OK;
        TRY(s3_error_from(err, "bucket lookup"));
        TRY(authorize_listener(io, listener->context, &bucket, slice_of(NULL, 0), &is_shown));
    }
    (void)json_object_set_new(current, name, json_boolean(is_shown)); /* only memory */
    bool is_new = known == NULL && listener->known != NULL;
    return is_new && is_shown && listener->wants_created
               ? add_bucket_event(io, listener, EVENT_BUCKET_CREATED, name)
               : S3_OK;
}

/* Report new buckets, and note those that are gone. The first call only takes the list. */
static enum s3_error compare_buckets(struct io *io, struct listener *listener)
{
    if (!listener->wants_created && !listener->wants_removed)
        return S3_OK;
    json_auto_t *current = json_object();
    AUTO_VALUE(bucket_iterator) buckets = {.client = listener->context->gateway->options.meta};
    while (bucket_iterator_next(io, &buckets))
        TRY(note_bucket(io, listener, buckets.bucket->name, current));
    TRY(s3_error_from(buckets.err, "bucket list"));
    (void)json_object_update(listener->removed, listener->known); /* fails without a former list */
    for (void *at = json_object_iter(current); at != NULL; at = json_object_iter_next(current, at))
        (void)json_object_del(listener->removed, json_object_iter_key(at)); /* it may be absent */
    json_decref(listener->known);
    listener->known = json_incref(current);
    return S3_OK;
}

static enum s3_error report_removals(struct io *io, struct listener *listener, json_t *gone)
{
    for (void *at = json_object_iter(gone); at != NULL; at = json_object_iter_next(gone, at)) {
        const char *name = json_object_iter_key(at);
        bool is_still_gone = json_object_del(listener->removed, name) == 0;
        if (is_still_gone && listener->wants_removed && json_is_true(json_object_iter_value(at)))
            TRY(add_bucket_event(io, listener, EVENT_BUCKET_REMOVED, name));
    }
    return S3_OK;
}

static bool is_wanted(const struct listener *listener, const struct event *event)
{
    struct slice prefix = bytes_slice(&listener->prefix);
    struct slice suffix = bytes_slice(&listener->suffix);
    struct event_rule filter = {
        .types = listener->types, .prefixes = {prefix, prefix}, .suffixes = {suffix, suffix}};
    return event_rule_matches(&filter, event->type, event->key);
}

static enum s3_error add_event(struct io *io, struct listener *listener, struct event event)
{
    const struct gateway_options *options = &listener->context->gateway->options;
    const struct bucket *bucket = NULL;
    if (is_wanted(listener, &event))
        TRY(bucket_of(io, listener, &event, &bucket));
    bool is_shown = false;
    if (bucket != NULL)
        TRY(authorize_listener(io, listener->context, bucket, event.key, &is_shown));
    if (!is_shown)
        return S3_OK;
    /* A mirror needs the bucket before its first object. */
    if (json_object_get(listener->known, bucket->name) == NULL &&
        json_object_get(listener->removed, bucket->name) == NULL)
        TRY(compare_buckets(io, listener));
    if (event.type == EVENT_TRANSITION)
        TRY(s3_error_from(meta_class_names(io, options->meta, &listener->classes), "class names"));
    event.origin.bucket = slice_of_text(bucket->name);
    event.owner = slice_of_text(bucket->owner);
    struct event_format format = {
        .region = options->s3.region, .classes = &listener->classes, .for_listener = true};
    event_format_message(&listener->lines, &event, &format);
    bytes_append_byte(&listener->lines, '\n');
    return listener->lines.bytes >= SEND_BYTES ? send_lines(io, listener) : S3_OK;
}

/* Send the next page of the feed. *out_ends: the response is to end here. */
static enum s3_error advance(struct io *io, struct listener *listener, bool *out_ends)
{
    struct context *context = listener->context;
    AUTO(event_page) page = NULL;
    bool lost = false;
    TRY(s3_error_from(meta_event_watch_read(io, listener->watch, &page, &lost), "event feed"));
    /* A bucket that was gone before this read has no events after it. */
    json_auto_t *gone = page->count < EVENT_PAGE_MAX ? json_copy(listener->removed) : NULL;
    /* After the read, so that no event is much younger than the decision that releases it. */
    if (io_now_ns(io) - listener->authorized_ns >= REAUTHORIZE_NS) {
        uint64_t bucket_id = context->bucket.id;
        listener->authorized_ns = io_now_ns(io);
        listener->bucket.id = 0;
        enum s3_error error = reauthorize(io, context);
        /* The client learns the reason when it connects again. */
        *out_ends = error != S3_OK || context->bucket.id != bucket_id;
        if (*out_ends)
            return S3_OK;
        TRY(compare_buckets(io, listener));
    }
    for (uint32_t i = 0; i < page->count && !lost; i++)
        TRY(add_event(io, listener, page->events[i]));
    TRY(report_removals(io, listener, gone));
    if (lost)
        bytes_append_text(&listener->lines, LOST_LINE);
    else if (listener->lines.bytes == 0 && io_now_ns(io) - listener->sent_ns >= listener->ping_ns)
        bytes_append_text(&listener->lines, PING_LINE);
    TRY(send_lines(io, listener));
    *out_ends = lost || exchange_should_end(context->exchange);
    if (*out_ends)
        return S3_OK;
    return s3_error_from(page->count < EVENT_PAGE_MAX ? io_sleep_ms(io, POLL_MS) : io_yield(io),
                         "event stream");
}

static enum s3_error stream(struct io *io, struct listener *listener)
{
    struct exchange *exchange = listener->context->exchange;
    bool ends = false;
    /* Opened first, so that a client sees every write that it makes after the response's head. */
    TRY(s3_error_from(meta_event_watch_open(io, listener->context->gateway->options.meta,
                                            listener->context->bucket.id, &listener->watch),
                      "event feed"));
    TRY(compare_buckets(io, listener));
    exchange_header_text(exchange, "Content-Type", "text/event-stream");
    exchange_header_text(exchange, "Cache-Control", "no-cache");
    exchange_header_text(exchange, "X-Accel-Buffering", "no"); /* for nginx */
    TRY(s3_error_from(exchange_begin(io, exchange, 200, EXCHANGE_LENGTH_UNKNOWN), "event stream"));
    bytes_append_text(&listener->lines, PING_LINE); /* the head leaves with the first bytes */
    TRY(send_lines(io, listener));
    while (!ends)
        TRY(advance(io, listener, &ends));
    return s3_error_from(exchange_end(io, exchange), "event stream");
}

enum s3_error op_listen_notification(struct io *io, struct context *context)
{
    _Atomic unsigned *listeners = &context->gateway->listeners;
    AUTO_VALUE(listener)
    listener = {
        .context = context,
        .prefix = {.max = META_KEY_BYTES_MAX},
        .suffix = {.max = META_KEY_BYTES_MAX},
        .removed = json_object(),
        .authorized_ns = io_now_ns(io),
        .lines = {.max = SEND_BYTES + EVENT_MESSAGE_BYTES_MAX + sizeof LOST_LINE},
    };
    TRY(parse_request(&listener));
    if (!exchange_allows_unknown_length(context->exchange))
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                           "Events are streamed only on the S3 port.");
    enum s3_error error = atomic_fetch_add(listeners, 1) < LISTENERS_MAX
                              ? stream(io, &listener)
                              : S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                                            "This host already has %d event listeners; use another "
                                            "host, or a notification target.",
                                            LISTENERS_MAX);
    atomic_fetch_sub(listeners, 1);
    return error;
}
