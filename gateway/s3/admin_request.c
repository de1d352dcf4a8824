/* See s3/admin_request.h. */
#include "s3/admin_request.h"

static bool header_contains(const struct s3_head *head, const char *name, const char *text)
{
    const struct s3_header *header = s3_head_find(head, name);
    return header != NULL && header->value.bytes > 0 &&
           memmem(header->value.data, header->value.bytes, text, strlen(text)) != NULL;
}

bool s3_is_admin_request(const struct s3_head *head)
{
    struct slice prefix = SLICE_LITERAL("/minio/admin/v");
    if (!slice_starts_with(head->target, SLICE_LITERAL("/minio/")))
        return false;
    if (header_contains(head, "user-agent", "madmin"))
        return true;
    struct slice version = slice_skip(head->target, prefix.bytes);
    return slice_starts_with(head->target, prefix) && version.bytes > 0 && version.data[0] >= '0' &&
           version.data[0] <= '9' && header_contains(head, "authorization", "//s3/aws4_request");
}
