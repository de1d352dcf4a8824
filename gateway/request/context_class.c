/* See context_class.h. */
#include "context_class.h"

#include "base/mem.h"
#include "meta/class_names.h"

#define HEADER "x-amz-storage-class"

static enum s3_error refuse(struct context *context, struct slice name)
{
    s3_failure_add(&context->failure, "Header", SLICE_LITERAL(HEADER));
    s3_failure_add(&context->failure, "StorageClassRequested", name);
    return S3_FAIL(S3_INVALID_STORAGE_CLASS, "header=" HEADER);
}

enum s3_error context_class_requested(struct io *io, struct context *context, uint8_t *out_class)
{
    struct meta_client *meta = context->gateway->options.meta;
    struct slice name = s3_request_header(context->request, HEADER);
    if (name.bytes == 0) {
        *out_class = context->bucket.default_class;
        return S3_OK;
    }
    enum err err = meta_class_find(io, meta, name, out_class);
    if (err == ERR_NOT_FOUND)
        return refuse(context, name);
    return s3_error_from(err, "storage class lookup");
}

enum s3_error context_class_expect(struct io *io, struct context *context, uint8_t storage_class)
{
    struct slice name = s3_request_header(context->request, HEADER);
    if (name.bytes == 0 || slice_equal_text(name, "STANDARD"))
        return S3_OK;
    TRY(context_class_load(io, context, storage_class));
    return slice_equal_text(name, context_class_name(context, storage_class))
               ? S3_OK
               : refuse(context, name);
}

enum s3_error context_class_load(struct io *io, struct context *context, uint8_t storage_class)
{
    if (context_class_name(context, storage_class) != NULL)
        return S3_OK;
    if (context->class_names == NULL)
        context->class_names = mem_new(struct class_names);
    TRY(s3_error_from(meta_class_names_through(io, context->gateway->options.meta, storage_class,
                                               context->class_names),
                      "storage class names"));
    if (context_class_name(context, storage_class) == NULL)
        return S3_FAIL(S3_INTERNAL_ERROR, "storage class=%u has no name", storage_class);
    return S3_OK;
}

enum s3_error context_class_load_page(struct io *io, struct context *context,
                                      const struct list_page *page)
{
    for (uint32_t i = 0; i < page->count; i++)
        TRY(context_class_load(io, context, page->entries[i].storage_class));
    return S3_OK;
}

const char *context_class_name(const struct context *context, uint8_t storage_class)
{
    return context->class_names == NULL ? storage_class_builtin_name(storage_class)
                                        : class_name(context->class_names, storage_class);
}

enum s3_error context_class_header(struct io *io, struct context *context, uint8_t storage_class)
{
    if (storage_class == STORAGE_CLASS_STANDARD)
        return S3_OK;
    TRY(context_class_load(io, context, storage_class));
    exchange_header_text(context->exchange, HEADER, context_class_name(context, storage_class));
    return S3_OK;
}

bool context_class_is_archive(uint8_t storage_class)
{
    return storage_class == STORAGE_CLASS_GLACIER || storage_class == STORAGE_CLASS_DEEP_ARCHIVE;
}
