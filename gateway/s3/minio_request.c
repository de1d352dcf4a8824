/* See s3/minio_request.h. */
#include "s3/minio_request.h"

#include "parsed.h"

#include <assert.h>

bool s3_minio_key(struct slice key, struct bytes *out)
{
    assert(out->bytes == 0);
    if (!slice_starts_with(key, SLICE_LITERAL("/")))
        return false;
    out->max = key.bytes;
    while (key.bytes > 0) {
        struct slice component = slice_first(key, slice_find(key, '/'));
        if (slice_equal_text(component, ".") || slice_equal_text(component, "..")) {
            bytes_clear(out);
            break;
        }
        if (component.bytes > 0)
            bytes_append(out, slice_first(key, component.bytes + 1));
        key = slice_skip(key, component.bytes + 1);
    }
    return out->bytes > 0;
}

struct s3_minio_meaning *s3_request_minio_meaning(struct s3_request *request)
{
    return &request->minio;
}
