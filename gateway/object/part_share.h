/* UploadPartCopy without writing data: the new part refers to the blocks of its source.
 *
 * The range must be exactly one part of the source, or all of a source without parts. As for
 * CopyObject, both must have the same storage class and key range. Neither may be encrypted,
 * because an upload gets its own data key before its sources are known. */
#pragma once
#include "object_draft.h"
#include "s3/range.h"

struct part_source {
    const struct object *object;
    struct range range;
    struct read_guard *guard; /* begun before the object was looked up */
};

enum share_outcome {
    SHARE_DONE,
    SHARE_IMPOSSIBLE, /* the source is still guarded, and can be rewritten */
    SHARE_RACED,      /* it must be looked up again under a new guard, and rewritten */
};

/* Sets *out_stored with SHARE_DONE. The source is read only if it lacks the digests that the upload
 * needs. S3_NO_SUCH_UPLOAD, S3_QUOTA_EXCEEDED. */
enum s3_error part_share(struct io *io, struct context *context, const struct part_source *source,
                         const struct upload *upload, uint32_t number,
                         enum share_outcome *out_outcome, struct object_stored *out_stored);
