/* Headers that ask for a condition or a protection, and the operations that provide it. Any other
 * operation refuses them, because its success would say that they were honoured.
 * tests/e2e/s3/test_request_inputs.py compares this table with the model of the API. */
#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "parsed.h"

#include <inttypes.h>

enum { OPERATIONS_MAX = 11, SHOWN_BYTES_MAX = 64 };

#define READS S3_OP_GET_OBJECT, S3_OP_HEAD_OBJECT
#define WRITES S3_OP_PUT_OBJECT, S3_OP_COPY_OBJECT, S3_OP_RENAME_OBJECT
/* Amazon's CRT repeats most headers of a transfer in each of these. */
#define UPLOADS                                                                                    \
    S3_OP_CREATE_MULTIPART_UPLOAD, S3_OP_UPLOAD_PART, S3_OP_UPLOAD_PART_COPY,                      \
        S3_OP_COMPLETE_MULTIPART_UPLOAD, S3_OP_ABORT_MULTIPART_UPLOAD

/* The first rule that matches a header applies. */
static const struct rule {
    const char *name; /* a final '*' matches any rest */
    enum s3_operation accepted_by[OPERATIONS_MAX];
    bool is_for_caches; /* any GET or HEAD may ignore it, and send the whole response */
    /* Accepted by every operation, as an empty value then is; separated by spaces. */
    const char *values;
} rules[] = {
    {"if-match", .accepted_by = {READS, WRITES, UPLOADS, S3_OP_DELETE_OBJECT}},
    {"if-none-match", {WRITES, UPLOADS}, .is_for_caches = true},
    {"if-modified-since", {S3_OP_RENAME_OBJECT}, .is_for_caches = true},
    {"if-unmodified-since", .accepted_by = {READS, S3_OP_RENAME_OBJECT}},
    {"if-range", .is_for_caches = true},
    {.name = "if-*"},
    {"x-amz-if-match-initiated-time", .accepted_by = {S3_OP_ABORT_MULTIPART_UPLOAD}},
    {"x-amz-if-match-last-modified-time", .accepted_by = {S3_OP_DELETE_OBJECT}},
    {"x-amz-if-match-size", .accepted_by = {S3_OP_DELETE_OBJECT}},
    {.name = "x-amz-if-*"},
    {"x-amz-bucket-namespace", .values = "global"},
    {"x-amz-bucket-object-lock-enabled", .values = "true false"},
    {"x-amz-copy-source-range", {UPLOADS}, .values = ""},
    {"x-amz-mfa", .values = ""},
    {"x-amz-object-lock-event-hold", .values = "OFF"},
    {"x-amz-object-lock-event-hold-*", .values = ""},
    {"x-amz-rename-source*", .accepted_by = {S3_OP_RENAME_OBJECT}},
    {"x-amz-write-offset-bytes", {S3_OP_PUT_OBJECT}, .values = ""},
};

static const struct rule *rule_of(struct slice name)
{
    if (!slice_starts_with(name, SLICE_LITERAL("if-")) &&
        !slice_starts_with(name, SLICE_LITERAL("x-amz-")))
        return NULL;
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        struct slice pattern = slice_of_text(rules[i].name);
        size_t stem = pattern.bytes - 1;
        if (pattern.data[stem] == '*' ? slice_starts_with(name, slice_first(pattern, stem))
                                      : slice_equal(name, pattern))
            return &rules[i];
    }
    return NULL;
}

static bool is_accepted(const struct s3_request *request, const struct rule *rule,
                        struct slice value)
{
    if (rule->is_for_caches && (request->method == S3_GET || request->method == S3_HEAD))
        return true;
    for (size_t i = 0; i < OPERATIONS_MAX; i++)
        if (rule->accepted_by[i] == request->operation)
            return true;
    if (rule->values == NULL)
        return false;
    for (struct slice rest = slice_of_text(rule->values); rest.bytes > 0;)
        if (slice_equal_nocase(slice_take_field(&rest, ' '), value))
            return true;
    return value.bytes == 0;
}

/* A fragment must not replace the object (RFC 9110 §14.5). Uploaders that send the header with
 * every request also name the range of a whole file, or of a part of a multipart upload. */
static enum s3_error refuse_fragment(const struct s3_request *request, struct s3_failure *failure)
{
    const struct view_header *range = request->operation == S3_OP_PUT_OBJECT ||
                                              request->operation == S3_OP_POST_OBJECT ||
                                              request->operation == S3_OP_COPY_OBJECT
                                          ? view_find(request, "content-range")
                                          : NULL;
    if (range == NULL)
        return S3_OK;
    struct slice total = slice_skip(range->value, slice_find(range->value, '/') + 1);
    const struct view_header *length = view_find(request, "x-amz-decoded-content-length");
    length = length != NULL ? length : view_find(request, "content-length");
    bool is_sent = request->operation == S3_OP_POST_OBJECT || /* its length includes the fields */
                   (length != NULL && slice_equal(length->value, total));
    uint64_t bytes = 0;
    if (is_sent && text_parse_u64(total, INT64_MAX, &bytes) == OK && bytes > 0) {
        AUTO_STRING whole = mem_format("bytes 0-%" PRIu64 "/%" PRIu64, bytes - 1, bytes);
        if (slice_equal_nocase(range->value, slice_of_text(whole)))
            return S3_OK;
    }
    return S3_FAIL_SAY(failure, S3_INVALID_REQUEST,
                       "Content-Range cannot write a range of an object; send the whole object "
                       "without it, or use a multipart upload.");
}

enum s3_error refuse_headers(const struct s3_request *request, struct s3_failure *failure)
{
    assert(request->operation != S3_OP_NONE);
    for (uint32_t i = 0; i < request->header_count && request->method != S3_OPTIONS; i++) {
        const struct view_header *header = &request->headers[i];
        const struct rule *rule = rule_of(header->name);
        if (rule == NULL || is_accepted(request, rule, header->value))
            continue;
        struct slice name = slice_first(header->name, SHOWN_BYTES_MAX);
        bool has_choices = rule->values != NULL && rule->values[0] != '\0';
        enum s3_error error = S3_FAIL_SAY(
            failure, S3_NOT_IMPLEMENTED, "%s does not implement the header %.*s%s%s.",
            s3_operation_name(request->operation), SLICE_PRINT(name),
            has_choices ? " with this value; use one of: " : "", has_choices ? rule->values : "");
        s3_failure_add(failure, "Header", name);
        return error;
    }
    return refuse_fragment(request, failure);
}
