/* buckets.insert, get, list, patch and delete. Of a bucket's settings, only versioning is here. */
#include "base/mem.h"
#include "bucket_region.h"
#include "bucket_request.h"
#include "context_class.h"
#include "gcs_markers.h"
#include "gcs_operations.h"
#include "gcs_resource.h"
#include "s3/name.h"
#include "visibility.h"

#include <ctype.h>

enum { PAGE_BUCKETS_MAX = 1000, LOCATION_BYTES_MAX = 64 };

/* The members that a request can set at Google, which ignores all others. */
#define WRITABLE_MEMBERS                                                                           \
    "acl autoclass billing cors customPlacementConfig defaultEventBasedHold defaultObjectAcl "     \
    "encryption hierarchicalNamespace iamConfiguration ipFilter labels lifecycle location "        \
    "logging name objectRetention retentionPolicy rpo softDeletePolicy storageClass versioning "   \
    "website"

/* --- resources --- */

static void set_versioning(json_t *resource, struct slice value)
{
    bool is_enabled = value.bytes == 1 && value.data[0] == VERSIONING_ENABLED;
    if (value.bytes > 0)
        (void)json_object_set_new(resource, "versioning",
                                  json_pack("{s:b}", "enabled", is_enabled));
}

static enum s3_error add_versioning(struct io *io, struct context *context, void *resource)
{
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err =
        context_bucket_config(io, context, context->bucket.id, BUCKET_CONFIG_VERSIONING, &value);
    TRY(s3_error_from(err == ERR_NOT_FOUND ? OK : err, "versioning"));
    set_versioning(resource, bytes_slice(&value));
    return S3_OK;
}

static struct inner_request versioning_request(enum s3_operation operation, struct slice bucket)
{
    static const struct s3_pair query = {.name = {(const uint8_t *)"versioning", 10},
                                         .value = {(const uint8_t *)"", 0}};
    return (struct inner_request){.method =
                                      operation == S3_OP_GET_BUCKET_VERSIONING ? "GET" : "PUT",
                                  .operation = operation,
                                  .bucket = bucket,
                                  .query = &query,
                                  .query_count = 1};
}

/* Without "versioning", which is only for a caller with s3:GetBucketVersioning. */
static enum s3_error new_resource(struct io *io, struct context *context,
                                  const struct bucket *bucket, json_t **out_resource)
{
    TRY(context_class_load(io, context, bucket->default_class));
    AUTO_STRING location = mem_format("%s", bucket_region(bucket));
    for (char *c = location; *c != '\0'; c++)
        *c = (char)toupper((unsigned char)*c);
    *out_resource =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:o}", "kind", "storage#bucket", "id",
                  bucket->name, "name", bucket->name, "metageneration", "1", "location", location,
                  "locationType", "region", "storageClass",
                  context_class_name(context, bucket->default_class), "timeCreated",
                  gcs_time(bucket->created_ms), "updated", gcs_time(bucket->created_ms));
    return S3_OK;
}

static enum s3_error describe(struct io *io, struct context *context, const struct bucket *bucket,
                              json_t **out_resource)
{
    json_auto_t *resource = NULL;
    TRY(new_resource(io, context, bucket, &resource));
    struct inner_request request =
        versioning_request(S3_OP_GET_BUCKET_VERSIONING, slice_of_text(bucket->name));
    enum s3_error error = inner_request_run_aside(io, context, &request, add_versioning, resource);
    if (error != S3_OK && error != S3_ACCESS_DENIED && error != S3_NO_SUCH_BUCKET)
        return error;
    *out_resource = json_incref(resource);
    return S3_OK;
}

enum s3_error gcs_bucket_get(struct io *io, struct gcs_call *call)
{
    struct inner_request request = {
        .method = "HEAD", .operation = S3_OP_HEAD_BUCKET, .bucket = call->bucket};
    TRY(inner_request_run(io, call->context, &request, NULL, NULL));
    return describe(io, call->context, &call->context->bucket, &call->response);
}

enum s3_error gcs_bucket_layout(struct io *io, struct gcs_call *call)
{
    struct s3_pair prefix = {SLICE_LITERAL("prefix"), .value = gcs_parameter(call, "prefix")};
    struct inner_request request = {.method = "GET",
                                    .operation = S3_OP_LIST_OBJECTS,
                                    .bucket = call->bucket,
                                    .query = &prefix,
                                    .query_count = 1};
    json_auto_t *bucket = NULL;
    TRY(inner_request_run(io, call->context, &request, NULL, NULL));
    TRY(describe(io, call->context, &call->context->bucket, &bucket));
    call->response =
        json_pack("{s:s, s:O, s:O, s:s, s:{s:b}}", "kind", "storage#storageLayout", "bucket",
                  json_object_get(bucket, "name"), "location", json_object_get(bucket, "location"),
                  "locationType", "region", "hierarchicalNamespace", "enabled", false);
    return S3_OK;
}

static enum s3_error add_listed(struct io *io, struct context *context,
                                const struct bucket_iterator *listed, json_t *items)
{
    struct slice versioning = bytes_slice(&listed->lookup.values[BUCKET_CONFIG_VERSIONING]);
    json_t *resource = NULL;
    bool is_shown = false;
    if (versioning.bytes > 0)
        TRY(visibility_of_setting(io, context, listed, S3_OP_GET_BUCKET_VERSIONING, &is_shown));
    TRY(new_resource(io, context, listed->bucket, &resource));
    if (is_shown)
        set_versioning(resource, versioning);
    (void)json_array_append_new(items, resource);
    return S3_OK;
}

/* Add up to `max` buckets after the name in `after`, which becomes the last that was added if more
 * follow, and otherwise empty. So a page token never has a hidden name. */
static enum s3_error add_buckets(struct io *io, struct gcs_call *call, struct bucket_filter *filter,
                                 size_t max, struct bytes *after, json_t *items)
{
    struct context *context = call->context;
    AUTO_VALUE(bucket_iterator)
    buckets =
        bucket_filter_iterator(context, filter, gcs_parameter(call, "prefix"), bytes_slice(after));
    buckets.looks_up = true;
    buckets.kinds |= BUCKET_CONFIG_BIT(BUCKET_CONFIG_VERSIONING);
    while (bucket_iterator_next(io, &buckets)) {
        bool is_shown = false;
        TRY(bucket_filter_shows(io, context, filter, &buckets, &is_shown));
        if (!is_shown)
            continue;
        if (json_array_size(items) == max)
            return S3_OK;
        TRY(add_listed(io, context, &buckets, items));
        bytes_clear(after);
        bytes_append_text(after, buckets.bucket->name);
    }
    bytes_clear(after);
    return s3_error_from(buckets.err, "bucket list");
}

enum s3_error gcs_bucket_list(struct io *io, struct gcs_call *call)
{
    struct gcs_number max;
    AUTO_VALUE(bucket_filter) filter = {0};
    struct slice prefix = gcs_parameter(call, "prefix");
    struct slice token = gcs_parameter(call, "pageToken");
    TRY(gcs_parameter_number(call, "maxResults", &max));
    if ((token.bytes > 0 && !s3_bucket_name_valid(token)) ||
        prefix.bytes > S3_BUCKET_NAME_BYTES_MAX)
        return GCS_INVALID(call, "The pageToken or the prefix is not one of a bucket name.");
    TRY(inner_request_run(io, call->context,
                          &(struct inner_request){.method = "GET", .operation = S3_OP_LIST_BUCKETS},
                          NULL, NULL));
    TRY(bucket_filter_init(io, call->context, &filter));
    AUTO_VALUE(bytes) after = {.max = S3_BUCKET_NAME_BYTES_MAX};
    json_auto_t *items = json_array();
    bytes_append(&after, token);
    TRY(add_buckets(io, call, &filter,
                    max.value == 0 || max.value > PAGE_BUCKETS_MAX ? PAGE_BUCKETS_MAX : max.value,
                    &after, items));
    if (json_array_size(items) == 0 && !filter.shows_all && prefix.bytes == 0 && token.bytes == 0)
        return S3_FAIL(S3_ACCESS_DENIED, "no access to any bucket");
    call->response = json_pack("{s:s, s:o*, s:O*}", "kind", "storage#buckets", "nextPageToken",
                               after.bytes > 0 ? gcs_string(bytes_slice(&after)) : NULL, "items",
                               json_array_size(items) > 0 ? items : NULL);
    return S3_OK;
}

/* --- changes --- */

static bool is_versioning(json_t *value)
{
    return json_object_size(value) == 1 && json_is_boolean(json_object_get(value, "enabled"));
}

/* Access to a new bucket is by policy alone, which is what this setting asks for. */
static bool is_uniform_access(json_t *configuration)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(configuration, name, value)
    {
        if (!gcs_names("uniformBucketLevelAccess bucketPolicyOnly", slice_of_text(name)) ||
            !json_is_true(json_object_get(value, "enabled")))
            return false;
    }
    return json_is_object(configuration);
}

/* In a patch, an empty value would remove a setting, so it is refused like any other. */
static enum s3_error check_members(struct gcs_call *call, bool is_new)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(call->request, name, value)
    {
        struct slice word = slice_of_text(name);
        struct slice text = gcs_member(call->request, name);
        bool is_accepted = !gcs_list_has(WRITABLE_MEMBERS, word) ||
                           (gcs_names("name", word) && slice_equal(text, call->bucket)) ||
                           (gcs_names("versioning", word) && is_versioning(value));
        if (is_new)
            is_accepted |= gcs_is_empty(value) || (gcs_names("location", word) && text.bytes > 0) ||
                           (gcs_names("storageClass", word) && gcs_list_has("STANDARD", text)) ||
                           (gcs_names("iamConfiguration", word) && is_uniform_access(value));
        if (!is_accepted)
            return gcs_refuse(call, "field", word);
    }
    return S3_OK;
}

static enum s3_error run_versioning(struct io *io, struct context *context, void *is_enabled)
{
    json_auto_t *former = json_object();
    TRY(add_versioning(io, context, former));
    if (!*(const bool *)is_enabled && json_object_size(former) == 0)
        return S3_OK; /* suspending it would rule out appends for good */
    return bucket_request_set_versioning(io, context, *(const bool *)is_enabled);
}

static enum s3_error run_create(struct io *io, struct context *context, void *options)
{
    return bucket_request_create(io, context, options);
}

static enum s3_error run_delete(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    enum s3_error error = bucket_request_delete(io, context);
    if (error != S3_BUCKET_NOT_EMPTY)
        return error;
    s3_failure_deinit(&context->failure);
    TRY(gcs_markers_remove_all(io, context));
    return bucket_request_delete(io, context);
}

static enum s3_error put_versioning(struct io *io, struct gcs_call *call, bool is_enabled)
{
    struct inner_request request = versioning_request(S3_OP_PUT_BUCKET_VERSIONING, call->bucket);
    return inner_request_run(io, call->context, &request, run_versioning, &is_enabled);
}

static const json_t *wanted_versioning(const struct gcs_call *call)
{
    return json_object_get(json_object_get(call->request, "versioning"), "enabled");
}

static enum s3_error create(struct io *io, struct gcs_call *call)
{
    struct slice location = gcs_member(call->request, "location");
    if (location.bytes > LOCATION_BYTES_MAX)
        return GCS_INVALID(call, "The location is too long.");
    AUTO_STRING region = slice_to_text(location);
    for (size_t i = 0; i < location.bytes; i++)
        region[i] = (char)tolower((unsigned char)region[i]);
    struct bucket_options options = {.is_versioned = json_is_true(wanted_versioning(call))};
    if (location.bytes > 0 && !gcs_list_has("US", location)) /* clients send that unasked */
        options.location = slice_of(region, location.bytes);
    struct inner_request request = {
        .method = "PUT", .operation = S3_OP_CREATE_BUCKET, .bucket = call->bucket};
    return inner_request_run(io, call->context, &request, run_create, &options);
}

enum s3_error gcs_bucket_insert(struct io *io, struct gcs_call *call)
{
    struct context *context = call->context;
    TRY(gcs_read_json(io, call, call->body));
    call->bucket = gcs_member(call->request, "name");
    if (call->bucket.bytes == 0)
        return GCS_INVALID(call, "The bucket needs a name.");
    TRY(check_members(call, true));
    TRY(create(io, call));
    struct bucket bucket = context->bucket;
    return describe(io, context, &bucket, &call->response);
}

enum s3_error gcs_bucket_patch(struct io *io, struct gcs_call *call)
{
    TRY(gcs_read_json(io, call, call->body));
    TRY(check_members(call, false));
    const json_t *wanted = wanted_versioning(call);
    if (wanted == NULL)
        return gcs_bucket_get(io, call);
    TRY(put_versioning(io, call, json_is_true(wanted)));
    return describe(io, call->context, &call->context->bucket, &call->response);
}

enum s3_error gcs_bucket_delete(struct io *io, struct gcs_call *call)
{
    struct inner_request request = {
        .method = "DELETE", .operation = S3_OP_DELETE_BUCKET, .bucket = call->bucket};
    return inner_request_run(io, call->context, &request, run_delete, NULL);
}
