/* Encryption headers, one a line, and the stored rule of a bucket: whatever is accepted is within
 * the bounds of s3/sse.h, and a request that names a mode is never left unencrypted. */
#include "s3/sse.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static struct slice next_line(struct slice *rest)
{
    struct slice line = slice_first(*rest, slice_find(*rest, '\n'));
    *rest = slice_skip(*rest, line.bytes + 1);
    return line;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice rest = slice_of(data, bytes);
    struct sse_headers headers;
    struct slice *values[] = {&headers.algorithm,
                              &headers.key_id,
                              &headers.context,
                              &headers.bucket_key,
                              &headers.customer.algorithm,
                              &headers.customer.key,
                              &headers.customer.key_md5};
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
        *values[i] = next_line(&rest);
    struct sse_bucket_rule rule = {.mode = SSE_NONE};
    if (sse_bucket_rule_decode(rest, &rule) == OK) {
        AUTO_VALUE(bytes) again = {.max = bytes};
        sse_bucket_rule_encode(&rule, &again);
        assert(slice_equal(bytes_slice(&again), rest));
    }
    AUTO_VALUE(s3_failure) failure = {0};
    struct sse_settings settings;
    struct sse_customer_key key;
    (void)sse_customer_key_parse(&headers.customer, true, true, &failure, &key); /* either way */
    if (sse_settings_parse(&headers, &rule, true, &failure, &settings, &key) != S3_OK)
        return 0;
    assert(settings.key_id.bytes <= (settings.mode == SSE_KMS ? SSE_KEY_ID_BYTES_MAX : 0));
    assert(settings.context.bytes <= (settings.mode == SSE_KMS ? SSE_CONTEXT_BYTES_MAX : 0));
    assert(key.present == (settings.mode == SSE_CUSTOMER) && !key.has_wrong_size);
    assert(settings.mode != SSE_NONE || (headers.algorithm.bytes == 0 &&
                                         headers.customer.key.bytes == 0 && rule.mode == SSE_NONE));
    return 0;
}
