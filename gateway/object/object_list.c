/* See object_list.h. */
#include "object_list.h"

#include "admission.h"
#include "base/compare.h"
#include "base/mem.h"
#include "context_class.h"
#include "decision.h"
#include "meta/list_details.h"
#include "s3/policy_operation.h"

enum { ENTRY_BYTES_USUAL = 640 }; /* in the page, and in the response while that is written */

/* Its objects are the null versions of an unversioned bucket, and it has no uploads. */
static enum s3_error read_snapshot_page(struct io *io, struct context *context,
                                        const struct list_query *query, struct list_page **out_page)
{
    if (s3_request_operation(context->request) == S3_OP_LIST_MULTIPART_UPLOADS) {
        *out_page = mem_new(struct list_page);
        return S3_OK;
    }
    const struct gateway_options *options = &context->gateway->options;
    struct list_query objects = *query;
    objects.snapshot = context->bucket.snapshot;
    objects.after_stamp = 0;
    storage_demand_begin(io, options->storage);
    enum err err = meta_object_list(io, options->meta, &objects, out_page);
    storage_demand_end(io, options->storage);
    TRY(s3_error_from(err, "snapshot list"));
    for (uint32_t i = 0; i < (*out_page)->count; i++) {
        (*out_page)->entries[i].has_id = false;
        (*out_page)->entries[i].is_latest = true;
    }
    return S3_OK;
}

static enum s3_error read_page(struct io *io, struct context *context,
                               const struct list_query *query, struct list_page **out_page)
{
    const struct gateway_options *options = &context->gateway->options;
    enum s3_operation operation = s3_request_operation(context->request);
    if (context->bucket.snapshot != 0)
        return read_snapshot_page(io, context, query, out_page);
    if (operation == S3_OP_LIST_OBJECT_VERSIONS)
        return s3_error_from(meta_version_list(io, options->meta, query, out_page), "version list");
    if (operation == S3_OP_LIST_MULTIPART_UPLOADS)
        return s3_error_from(meta_upload_list(io, options->meta, query, out_page), "upload list");
    storage_demand_begin(io, options->storage);
    enum err err = meta_object_list(io, options->meta, query, out_page);
    storage_demand_end(io, options->storage);
    return s3_error_from(err, "object list");
}

enum s3_error object_list(struct io *io, struct context *context, const struct list_query *query,
                          struct list_page **out_page)
{
    assert(query->bucket_id == context->bucket.id);
    AUTO(list_page) page = NULL;
    size_t bytes = (size_t)query->max * ENTRY_BYTES_USUAL;
    if (query->with_details)
        bytes += MIN((size_t)query->max * ENTRY_DETAILS_BYTES_MAX, (size_t)PAGE_DETAILS_BYTES_MAX);
    TRY(admit_listing(io, context, bytes));
    enum err err = query->with_details ? decision_load_settings(io, context) : OK;
    TRY(s3_error_from(err == ERR_NOT_FOUND ? OK : err, "bucket lookup"));
    TRY(read_page(io, context, query, &page));
    TRY(context_class_load_page(io, context, page));
    *out_page = TAKE(page);
    return S3_OK;
}

static enum s3_error is_allowed(struct io *io, struct context *context, enum s3_operation operation,
                                const struct request_details *details, bool *out_allowed)
{
    const struct s3_operation_policy *row = s3_operation_policy(operation);
    struct decision decision = {.allowed = true};
    if (!decision_is_foregone(context, &context->bucket)) {
        AUTO_VALUE(policy_values)
        values = decision_values(io, context, &context->bucket, row->keys, details);
        struct s3_policy_question question = decision_question(&values, row->action);
        TRY(decision_make(&question, &decision));
    }
    *out_allowed = decision.allowed;
    return S3_OK;
}

enum s3_error object_list_details(struct io *io, struct context *context,
                                  const struct list_entry *entry, struct object *out_object,
                                  bool *out_shows_attributes)
{
    struct version_ref version = {.choice = VERSION_LATEST};
    struct object object;
    if (s3_request_operation(context->request) == S3_OP_LIST_OBJECT_VERSIONS)
        version = entry->has_id ? (struct version_ref){VERSION_STAMPED, entry->stamp}
                                : (struct version_ref){VERSION_NULL, 0};
    TRY(s3_error_from(list_details_decode(entry, &object), "listed object"));
    object.bucket_id = context->bucket.id;

    struct request_details details = {
        .key = entry->key, .version = &version, .object = &object, .object_acl = &object.acl};
    bool shows_attributes = false;
    bool shows_tags = false;
    TRY(is_allowed(io, context, S3_OP_HEAD_OBJECT, &details, &shows_attributes));
    if (object.tags.bytes > 0)
        TRY(is_allowed(io, context, S3_OP_GET_OBJECT_TAGGING, &details, &shows_tags));
    if (!shows_attributes)
        object.attributes = slice_of(NULL, 0);
    if (!shows_tags)
        object.tags = slice_of(NULL, 0);
    *out_object = object;
    *out_shows_attributes = shows_attributes;
    return S3_OK;
}
