/* See s3/minio_request.h. */
#include "s3/minio_request.h"

#include "parsed.h"

#include <assert.h>

void s3_strip_slashes(struct slice text, struct bytes *out)
{
    bool strips = slice_starts_with(text, SLICE_LITERAL("/"));
    for (size_t i = 0; i < text.bytes; i++) {
        if (!strips || text.data[i] != '/' || (i > 0 && text.data[i - 1] != '/'))
            bytes_append_byte(out, text.data[i]);
    }
}

struct slice s3_trim_slashes(struct slice text)
{
    while (slice_starts_with(text, SLICE_LITERAL("/")))
        text = slice_skip(text, 1);
    return text;
}

bool s3_respell_pattern(struct slice pattern, size_t key_offset, bool collapses, struct bytes *out)
{
    struct slice key = slice_skip(pattern, key_offset);
    struct slice trimmed = s3_trim_slashes(key);
    bytes_append(out, slice_first(pattern, key_offset));
    if (collapses)
        s3_strip_slashes(key, out);
    else
        bytes_append(out, trimmed);
    while (slice_starts_with(trimmed, SLICE_LITERAL("*")))
        trimmed = slice_skip(trimmed, 1);
    return trimmed.bytes > 0;
}

static bool has_dot_component(struct slice key)
{
    while (key.bytes > 0) {
        struct slice component = slice_first(key, slice_find(key, '/'));
        if (slice_equal_text(component, ".") || slice_equal_text(component, ".."))
            return true;
        key = slice_skip(key, component.bytes + 1);
    }
    return false;
}

bool s3_respell_key(enum slash_rule rule, struct slice key, struct bytes *out)
{
    assert(out->bytes == 0);
    if (rule == SLASHES_KEEP || !slice_starts_with(key, SLICE_LITERAL("/")) ||
        has_dot_component(key))
        return false;
    out->max = key.bytes;
    s3_strip_slashes(key, out);
    return out->bytes > 0;
}

struct s3_minio_meaning *s3_request_minio_meaning(struct s3_request *request)
{
    return &request->minio;
}
