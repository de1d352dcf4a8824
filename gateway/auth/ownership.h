/* S3 Object Ownership of a bucket: whether ACLs count there. Everything in a bucket belongs to the
 * bucket's owner whatever is set. */
#pragma once
#include "context.h"

/* Numbers are stored, in one byte. A bucket has OWNERSHIP_ENFORCED until something is set. */
enum ownership {
    OWNERSHIP_ENFORCED = 0, /* BucketOwnerEnforced: no ACLs */
    OWNERSHIP_UNSET = 1,    /* the controls were deleted: as the writer's */
    OWNERSHIP_PREFERRED = 2,
    OWNERSHIP_WRITER = 3,
};

/* "ObjectWriter"; NULL: unset. */
const char *ownership_name(enum ownership ownership);
/* False: no such name. */
bool ownership_parse(struct slice name, enum ownership *out_ownership);

enum s3_error ownership_find(struct io *io, struct context *context, uint64_t bucket_id,
                             enum ownership *out_ownership);
