/* The public access block of a bucket: what stops a policy from letting everybody in. */
#pragma once
#include "context.h"
#include "former_access.h"
#include "s3/body.h"

/* Bits are stored. With ACLs off the first two change nothing. */
enum {
    PUBLIC_ACCESS_BLOCK_ACLS = 1,
    PUBLIC_ACCESS_IGNORE_ACLS = 2,
    PUBLIC_ACCESS_BLOCK_POLICY = 4,     /* a policy that does is refused */
    PUBLIC_ACCESS_RESTRICT_BUCKETS = 8, /* one that is there lets in only the account's users */
    PUBLIC_ACCESS_ALL = 15,
};

enum { PUBLIC_ACCESS_BYTES = 2 };
/* The stored form: a version, and the bits. */
void public_access_encode(const struct body_public_access_block *block,
                          uint8_t out[PUBLIC_ACCESS_BYTES]);
/* The bits of a stored value: none if it is empty, and all if it is not understood. */
uint8_t public_access_decode(struct slice value);

/* The four elements of a PublicAccessBlockConfiguration. */
void public_access_write(struct xml_writer *xml, uint8_t bits);

/* Those of the bucket and of its account together. A bucket without an id is to be created. */
enum s3_error public_access_blocks(struct io *io, struct context *context,
                                   const struct bucket *bucket, uint8_t *out_bits);
/* The same at a former time, which can be zero for the present. */
enum s3_error public_access_blocked(struct io *io, struct context *context,
                                    const struct bucket *bucket, struct former_bucket former,
                                    uint8_t *out_bits);
