/* See object_list.h. */
#include "object_list.h"

#include "admission.h"
#include "base/mem.h"
#include "context_class.h"
#include "decision.h"
#include "s3/policy_operation.h"
#include "version_id.h"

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
    TRY(admit_listing(io, context, (size_t)query->max * ENTRY_BYTES_USUAL));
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

static void update_entry(struct list_entry *entry, const struct object *object)
{
    entry->modified_ms = object->modified_ms;
    entry->bytes = object->bytes;
    entry->etag = object->etag;
    entry->checksum_algorithm = object->checksum.algorithm;
    entry->checksum_type = object->checksum.type;
    entry->storage_class = object->storage_class;
}

enum s3_error object_list_details(struct io *io, struct context *context, struct list_entry *entry,
                                  struct object **out_object, bool *out_shows_attributes)
{
    struct version_ref version = {.choice = VERSION_LATEST};
    AUTO(object) object = NULL;
    if (s3_request_operation(context->request) == S3_OP_LIST_OBJECT_VERSIONS)
        version = entry->has_id ? (struct version_ref){VERSION_STAMPED, entry->stamp}
                                : (struct version_ref){VERSION_NULL, 0};
    enum err err = version_id_find(io, context->gateway->options.meta, NULL, &context->bucket,
                                   entry->key, version, false, &object);
    if (err == ERR_NOT_FOUND || (err == OK && object->is_marker))
        return S3_OK;
    TRY(s3_error_from(err, "listed object"));
    if (object->stamp != entry->stamp) {
        update_entry(entry, object);
        TRY(context_class_load(io, context, entry->storage_class));
    }

    struct request_details details = {.key = entry->key, .version = &version, .object = object};
    bool shows_attributes = false;
    bool shows_tags = false;
    TRY(is_allowed(io, context, S3_OP_HEAD_OBJECT, &details, &shows_attributes));
    if (object->tags.bytes > 0)
        TRY(is_allowed(io, context, S3_OP_GET_OBJECT_TAGGING, &details, &shows_tags));
    if (!shows_attributes)
        object->attributes = slice_of(NULL, 0);
    if (!shows_tags)
        object->tags = slice_of(NULL, 0);
    *out_object = TAKE(object);
    *out_shows_attributes = shows_attributes;
    return S3_OK;
}
