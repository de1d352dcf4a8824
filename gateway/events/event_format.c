/* See gateway/event_format.h. */
#include "gateway/event_format.h"

#include "s3/date.h"
#include "s3/uri.h"
#include "version_id.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#define LIFECYCLE_ACTOR "s3.amazonaws.com" /* consumers test for it */
#define HOST_ID "shale"                    /* as in error documents */

enum { LIFECYCLE = 1, HAS_ETAG = 2, HAS_SIZE = 4 };

/* Amazon uses version 2.3 for the event types that it added with that version. */
static const struct kind {
    const char *name, *version;
    unsigned flags;
} kinds[EVENT_TYPE_MAX + 1] = {
    [EVENT_CREATED_PUT] = {"ObjectCreated:Put", "2.1", HAS_ETAG | HAS_SIZE},
    [EVENT_CREATED_POST] = {"ObjectCreated:Post", "2.1", HAS_ETAG | HAS_SIZE},
    [EVENT_CREATED_COPY] = {"ObjectCreated:Copy", "2.1", HAS_ETAG | HAS_SIZE},
    [EVENT_CREATED_MULTIPART] = {"ObjectCreated:CompleteMultipartUpload", "2.1",
                                 HAS_ETAG | HAS_SIZE},
    [EVENT_REMOVED_DELETE] = {"ObjectRemoved:Delete", "2.1", 0},
    [EVENT_REMOVED_MARKER] = {"ObjectRemoved:DeleteMarkerCreated", "2.1", 0},
    [EVENT_EXPIRED_DELETE] = {"LifecycleExpiration:Delete", "2.3", LIFECYCLE},
    [EVENT_EXPIRED_MARKER] = {"LifecycleExpiration:DeleteMarkerCreated", "2.3", LIFECYCLE},
    [EVENT_TRANSITION] = {"LifecycleTransition", "2.3", LIFECYCLE | HAS_ETAG | HAS_SIZE},
    [EVENT_TAGGING_PUT] = {"ObjectTagging:Put", "2.3", HAS_ETAG},
    [EVENT_TAGGING_DELETE] = {"ObjectTagging:Delete", "2.3", HAS_ETAG},
    [EVENT_ACL_PUT] = {"ObjectAcl:Put", "2.3", HAS_ETAG},
    [EVENT_RETENTION_PUT] = {"ObjectRetention:Put", "2.3", HAS_ETAG},
    [EVENT_ACCESSED_GET] = {"ObjectAccessed:Get", "2.1", HAS_ETAG | HAS_SIZE},
    [EVENT_ACCESSED_HEAD] = {"ObjectAccessed:Head", "2.1", HAS_ETAG | HAS_SIZE},
};

/* --- names --- */

/* Events of features that Shale does not have. A rule for them is correct in never firing. Amazon
 * sends those of replication only for rules with Metrics or ReplicationTime, which are refused. */
static const char *const absent_names[] = {
    "ReducedRedundancyLostObject",
    "IntelligentTiering",
    "ObjectRestore:Post",
    "ObjectRestore:Completed",
    "ObjectRestore:Delete",
    "Replication:OperationFailedReplication",
    "Replication:OperationNotTracked",
    "Replication:OperationMissedThreshold",
    "Replication:OperationReplicatedAfterThreshold",
    "ObjectAnnotation:Put",
    "ObjectAnnotation:Delete",
};

/* Events, of Amazon or of MinIO, for operations that Shale has but does not report this way. */
static const char *const unreported_names[] = {
    "MultipartUpload:PartUploaded",
    "MultipartUpload:PartCopied",
    "MultipartUpload:Aborted",
    "ObjectCreated:PutTagging",
    "ObjectCreated:DeleteTagging",
    "ObjectCreated:PutRetention",
    "ObjectCreated:PutLegalHold",
    "ObjectAccessed:GetRetention",
    "ObjectAccessed:GetLegalHold",
    "ObjectAccessed:Attributes",
    "ObjectTransition:Complete",
    "ObjectTransition:Failed",
    "BucketCreated:*",
    "BucketRemoved:*",
};

/* `pattern` is a name, or its part up to the colon followed by "*". */
static bool selects(struct slice pattern, const char *name)
{
    struct slice full = slice_of_text(name);
    size_t colon = slice_find(full, ':');
    bool is_family = colon < full.bytes && pattern.bytes == colon + 2 &&
                     pattern.data[colon + 1] == '*' &&
                     slice_starts_with(pattern, slice_first(full, colon + 1));
    return is_family || slice_equal(pattern, full);
}

static bool selects_any(struct slice pattern, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (selects(pattern, names[i]))
            return true;
    }
    return false;
}

enum err event_name_parse(struct slice name, uint32_t *out_types)
{
    if (!slice_starts_with(name, SLICE_LITERAL("s3:")))
        return FAIL(ERR_INVALID, "unknown event name");
    struct slice pattern = slice_skip(name, 3);
    uint32_t types = 0;
    for (int type = 1; type <= EVENT_TYPE_MAX; type++) {
        if (selects(pattern, kinds[type].name))
            types |= EVENT_BIT(type);
    }
    if (types != 0 || selects_any(pattern, absent_names, sizeof absent_names / sizeof(char *))) {
        *out_types = types;
        return OK;
    }
    if (selects_any(pattern, unreported_names, sizeof unreported_names / sizeof(char *)))
        return FAIL(ERR_UNSUPPORTED, "event is not reported");
    return FAIL(ERR_INVALID, "unknown event name");
}

const char *event_type_name(enum event_type type)
{
    return kinds[type].name;
}

/* --- messages --- */

/* JSON cannot carry bytes that are not UTF-8, so such a text is percent-encoded. */
static json_t *text_of(struct slice text)
{
    if (s3_utf8_valid(text))
        return json_stringn_nocheck(text.bytes > 0 ? (const char *)text.data : "", text.bytes);
    AUTO_VALUE(bytes) encoded = {.max = 3 * text.bytes};
    s3_uri_encode(&encoded, text, true);
    return json_stringn((const char *)encoded.data, encoded.bytes);
}

/* As in a form: a space is "+". Amazon leaves the slashes, and MinIO encodes them. */
static json_t *key_of(struct slice key, bool keeps_slashes)
{
    AUTO_VALUE(bytes) encoded = {.max = (size_t)3 * META_KEY_BYTES_MAX};
    while (key.bytes > 0) {
        size_t space = slice_find(key, ' ');
        s3_uri_encode(&encoded, slice_first(key, space), keeps_slashes);
        if (space < key.bytes)
            bytes_append_byte(&encoded, '+');
        key = slice_skip(key, space + 1);
    }
    return text_of(bytes_slice(&encoded));
}

static json_t *time_of(uint64_t ms)
{
    char seconds[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms < S3_DATE_MS_MAX ? ms : S3_DATE_MS_MAX, seconds);
    return json_sprintf("%.19s.%03uZ", seconds, (unsigned)(ms % 1000));
}

static json_t *request_id_of(uint64_t request_id)
{
    return json_sprintf("%016" PRIx64, request_id);
}

static json_t *object_of(const struct event *event)
{
    unsigned flags = kinds[event->type].flags;
    json_t *object = json_pack("{so}", "key", key_of(event->key, true));
    if ((flags & HAS_SIZE) != 0)
        json_object_set_new(object, "size", json_integer((json_int_t)event->bytes));
    if ((flags & HAS_ETAG) != 0)
        json_object_set_new(object, "eTag", json_string(etag_of_object(&event->etag).text));
    if (event->has_id || event->shows_id)
        json_object_set_new(object, "versionId",
                            json_string(version_id_of(event->has_id, event->stamp).text));
    /* Of fixed width, so that it sorts as text and as a number. */
    json_object_set_new(object, "sequencer",
                        json_sprintf("%016" PRIX64 "%016" PRIX64, event->term, event->index));
    return object;
}

static json_t *entity_of(const struct event *event)
{
    AUTO_VALUE(bytes) arn = {.max = 16 + META_BUCKET_NAME_BYTES_MAX};
    bytes_append_text(&arn, "arn:aws:s3:::");
    bytes_append(&arn, event->origin.bucket);
    json_t *bucket =
        json_pack("{so s{so} so}", "name", text_of(event->origin.bucket), "ownerIdentity",
                  "principalId", text_of(event->owner), "arn", text_of(bytes_slice(&arn)));
    return json_pack("{ss so so so}", "s3SchemaVersion", "1.0", "configurationId",
                     text_of(event->rule_id), "bucket", bucket, "object", object_of(event));
}

static json_t *transition_of(const struct event *event, const struct class_names *classes)
{
    static const struct class_names built_in = {.custom_count = 0};
    const char *name = class_name(classes != NULL ? classes : &built_in, event->storage_class);
    return json_pack("{s{ss?}}", "transitionEventData", "destinationStorageClass", name);
}

/* Takes `document`. */
static void append_document(struct bytes *out, json_t *document)
{
    size_t bytes = json_dumpb(document, NULL, 0, JSON_COMPACT);
    assert(bytes > 0);
    assert(bytes <= EVENT_MESSAGE_BYTES_MAX);
    uint8_t *at = bytes_extend(out, bytes);
    if (at != NULL)
        json_dumpb(document, (char *)at, bytes, JSON_COMPACT);
    json_decref(document);
}

/* What MinIO's listeners and targets have in common. Takes `key`. */
static void use_minio_names(json_t *record, const struct kind *kind, json_t *key,
                            struct slice source)
{
    json_object_set_new(record, "eventName", json_sprintf("s3:%s", kind->name));
    json_object_set_new(json_object_get(json_object_get(record, "s3"), "object"), "key", key);
    json_object_set_new(record, "source", json_pack("{so}", "host", text_of(source)));
}

/* Takes `record`. */
static json_t *minio_message_of(json_t *record, const struct event *event)
{
    json_t *parameters = json_object_get(record, "requestParameters");
    json_object_update(parameters, json_object_get(record, "userIdentity"));
    json_object_set(parameters, "region", json_object_get(record, "awsRegion"));
    json_object_set_new(record, "eventVersion", json_string("2.0"));
    json_object_set_new(record, "eventSource", json_string("minio:s3"));
    AUTO_VALUE(bytes) path = {.max = META_BUCKET_NAME_BYTES_MAX + 1 + META_KEY_BYTES_MAX};
    bytes_append(&path, event->origin.bucket);
    bytes_append_byte(&path, '/');
    bytes_append(&path, event->key);
    return json_pack("{sO so s[o]}", "EventName", json_object_get(record, "eventName"), "Key",
                     text_of(bytes_slice(&path)), "Records", record);
}

void event_format_message(struct bytes *out, const struct event *event,
                          const struct event_format *format)
{
    const struct kind *kind = &kinds[event->type];
    struct slice principal = event->origin.principal;
    struct slice source = event->origin.source;
    if ((kind->flags & LIFECYCLE) != 0)
        principal = source = SLICE_LITERAL(LIFECYCLE_ACTOR);
    else if (principal.bytes == 0)
        principal = SLICE_LITERAL("Anonymous");
    const char *region = format->region != NULL ? format->region : "us-east-1";
    json_t *record =
        json_pack("{ss ss so so ss s{so} s{so} s{so ss} so}", "eventVersion", kind->version,
                  "eventSource", "aws:s3", "awsRegion", text_of(slice_of_text(region)), "eventTime",
                  time_of(event->time_ms), "eventName", kind->name, "userIdentity", "principalId",
                  text_of(principal), "requestParameters", "sourceIPAddress", text_of(source),
                  "responseElements", "x-amz-request-id", request_id_of(event->origin.request_id),
                  "x-amz-id-2", HOST_ID, "s3", entity_of(event));
    bool is_minio = format->envelope == EVENT_ENVELOPE_MINIO;
    if (format->for_listener)
        use_minio_names(record, kind, text_of(event->key), source);
    else if (is_minio)
        use_minio_names(record, kind, key_of(event->key, false), source);
    if (event->type == EVENT_TRANSITION)
        json_object_set_new(record, "lifecycleEventData", transition_of(event, format->classes));
    append_document(out, is_minio ? minio_message_of(record, event)
                                  : json_pack("{s[o]}", "Records", record));
}

void event_format_bucket(struct bytes *out, const char *name, const char *bucket, uint64_t time_ms)
{
    append_document(out,
                    json_pack("{s[{ss ss so ss s{s{ss} s{ss}}}]}", "Records", "eventVersion", "2.0",
                              "eventSource", "minio:s3", "eventTime", time_of(time_ms), "eventName",
                              name, "s3", "bucket", "name", bucket, "object", "key", ""));
}

void event_format_test(struct bytes *out, struct slice bucket, uint64_t time_ms,
                       uint64_t request_id)
{
    append_document(out,
                    json_pack("{ss ss so so so ss}", "Service", "Amazon S3", "Event",
                              "s3:TestEvent", "Time", time_of(time_ms), "Bucket", text_of(bucket),
                              "RequestId", request_id_of(request_id), "HostId", HOST_ID));
}
