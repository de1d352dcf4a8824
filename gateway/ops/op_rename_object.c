/* RenameObject. Amazon S3 offers it in directory buckets only. */
#include "grants.h"
#include "minio_names.h"
#include "object_rename.h"
#include "operations.h"
#include "s3/name.h"
#include "s3/sse.h"
#include "s3/uri.h"
#include "version_id.h"

#define SOURCE "x-amz-rename-source"
#define TOKEN "x-amz-client-token"

enum { TOKEN_BYTES_MAX = 64 };

static bool ends_with_slash(struct slice key)
{
    return key.data[key.bytes - 1] == '/';
}

/* Amazon's API model gives the source with its bucket, but Mountpoint and several examples send
 * only the key. So a source that starts with the bucket's name has it, and any other is a key. The
 * keys borrow from *text. */
static enum s3_error parse_source(struct context *context, struct bytes *text,
                                  struct object_renaming *renaming)
{
    struct slice header = s3_request_header(context->request, SOURCE);
    struct slice bucket = slice_of_text(context->bucket.name);
    text->max = header.bytes + 1;
    if (s3_uri_decode(text, header, false) != S3_OK)
        return s3_fail_argument(&context->failure, SOURCE, header,
                                "Invalid rename source encoding");
    bool is_path = slice_starts_with(header, SLICE_LITERAL("/"));
    struct slice key = slice_skip(bytes_slice(text), is_path);
    if (slice_starts_with(key, bucket) && slice_find(key, '/') == bucket.bytes &&
        key.bytes > bucket.bytes) {
        if (!is_path && key.bytes <= S3_KEY_BYTES_MAX)
            renaming->mistakable_key = key;
        key = slice_skip(key, bucket.bytes + 1);
    }
    if (key.bytes == 0)
        return s3_fail_argument(&context->failure, SOURCE, header,
                                "The rename source must name a key.");
    TRY(s3_key_check(key));
    if (ends_with_slash(key) || ends_with_slash(s3_request_key(context->request)))
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "cannot rename a key that ends with a slash: this would not rename the "
                           "objects below it; copy and delete it instead");
    renaming->source_key = key;
    return S3_OK;
}

static enum s3_error check_token(struct context *context, struct slice token)
{
    bool is_valid = token.bytes <= TOKEN_BYTES_MAX;
    for (size_t i = 0; i < token.bytes; i++)
        is_valid &= token.data[i] >= '!' && token.data[i] <= '~';
    return is_valid ? S3_OK
                    : s3_fail_argument(&context->failure, TOKEN, token,
                                       "A client token has at most 64 visible ASCII characters.");
}

static enum s3_error refuse_changes(struct context *context)
{
    static const char *const headers[] = {"x-amz-storage-class", "x-amz-tagging", SSE_HEADER,
                                          "x-amz-object-lock-mode", "x-amz-object-lock-legal-hold"};
    bool changes = grants_widen_access(context);
    for (size_t i = 0; i < sizeof headers / sizeof headers[0]; i++)
        changes |= s3_request_header(context->request, headers[i]).bytes > 0;
    return changes ? S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                                 "cannot change an object while renaming it; use CopyObject")
                   : S3_OK;
}

enum s3_error op_rename_object(struct io *io, struct context *context)
{
    const struct s3_request *request = context->request;
    struct object_renaming renaming = {
        .source_conditions =
            {
                .if_match = s3_request_header(request, SOURCE "-if-match"),
                .if_none_match = s3_request_header(request, SOURCE "-if-none-match"),
                .if_modified_since = s3_request_header(request, SOURCE "-if-modified-since"),
                .if_unmodified_since = s3_request_header(request, SOURCE "-if-unmodified-since"),
            },
        .if_modified_since = s3_request_header(request, "if-modified-since"),
        .if_unmodified_since = s3_request_header(request, "if-unmodified-since"),
        .client_token = s3_request_header(request, TOKEN),
    };
    AUTO_VALUE(bytes) source = {0};
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    TRY(refuse_changes(context));
    TRY(parse_source(context, &source, &renaming));
    AUTO_VALUE(bytes) spelling = {0};
    struct named_object named = {.key = renaming.source_key};
    TRY(minio_names_resolve(io, context, &context->bucket, &named, &spelling));
    renaming.source_key = named.key;
    TRY(check_token(context, renaming.client_token));
    TRY(context_write_conditions(context, &renaming.conditions));

    struct object_written written;
    TRY(object_rename(io, context, &renaming, &written));
    version_id_written(context, &written);
    return context_respond_empty(io, context, 200);
}
