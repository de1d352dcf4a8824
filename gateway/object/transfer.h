/* Writing the bytes of a version again under another key, for a copy or a rename between key ranges
 * of the metadata, which cannot share blocks. */
#pragma once
#include "intent_keeper.h"
#include "object_writer.h"

struct transfer {
    struct context *context;
    uint64_t source_bucket_id, source_stamp, source_serial;
    struct slice source_key;
    struct slice key; /* in context->bucket */
    uint8_t storage_class;
    /* Both NULL: the stored bytes are written as they are, which needs no key. */
    const struct encryption *source, *target;
    const struct intent_keeper *keeper; /* whose failure ends the transfer; may be NULL */

    bool is_stale; /* an error has meant that the source is gone, or the keeper's intent */
};

/* The source, with its inline bytes. */
enum s3_error transfer_find(struct io *io, struct transfer *transfer, struct object **out_object);

/* Write the source as one object. Fills what object_writer_finish fills, which borrows from the
 * writer. */
enum s3_error transfer_whole(struct io *io, struct transfer *transfer, const struct object *source,
                             struct object_put *put, struct object_writer **out_writer);

/* Commit a part that has been written. `part` has the number that its bytes are encrypted for. */
typedef enum s3_error transfer_commit_fn(struct io *io, void *argument, struct part *part,
                                         struct object_writer *writer, struct object_put *put);
enum s3_error transfer_list_parts(struct io *io, struct transfer *transfer,
                                  const struct object *source, struct part_page **out_page);
/* Write these parts of the source one after the other, as parts of `upload_id`. */
enum s3_error transfer_parts(struct io *io, struct transfer *transfer, const struct object *source,
                             struct part_page *page, uint64_t upload_id, transfer_commit_fn *commit,
                             void *argument);
