/* Storing the data of a version that another site sends. */
#pragma once
#include "intent_keeper.h"
#include "meta/rename.h"
#include "object_writer.h"
#include "replica_body.h"

/* Set the first three members, and zero the rest. */
struct replica_contents {
    struct context *context;
    struct replica_body *body;
    const struct descriptor *descriptor; /* checked and authorized */
    struct rename_copy copy;             /* borrows from the following */
    struct encryption encryption;
    struct object_writer *writer;
    struct intent_keeper *keeper;
    struct aead tag;
    struct object *base; /* replica_base.h; NULL: none */
    uint32_t base_runs;
    uint64_t early_generation; /* of the changes that may have arrived beside the previous cut */
};

/* Whether this bucket takes such data: its storage class, encryption, quota and free space. Reads
 * none of it, so it also serves a descriptor without data. */
enum s3_error replica_contents_admit(struct io *io, struct replica_contents *contents);
/* Then read the data from the request, make it durable, and verify its tag. Fills `copy`.
 * S3_BAD_DIGEST: it was altered on its way. */
enum s3_error replica_contents_receive(struct io *io, struct replica_contents *contents);
/* Then, if the metadata cannot share the bytes of the base: write them again, and forget it. */
enum s3_error replica_contents_copy_base(struct io *io, struct replica_contents *contents);
/* Release everything. Unless `is_stored`, the blocks are given up. */
void replica_contents_end(struct io *io, struct replica_contents *contents, bool is_stored);
