/* A version whose bytes a sender pulls piece by piece, under a read guard (I27). Used by one fiber.
 *
 * Errors of all functions: ERR_BUSY and ERR_CANCELED pass; ERR_CORRUPT: the data cannot be read. */
#pragma once
#include "meta/replication.h"
#include "object_read.h"

/* Starts zeroed, must not move, and always needs version_source_close. */
struct version_source {
    struct context *context;
    struct object *object; /* with its inline bytes */
    struct read_guard guard;
    bool is_guarded;
    struct object_reader *reader; /* NULL if the inline bytes serve as they are */

    /* The reader pushes its pieces on a fiber of its own, and waits until each is used up. */
    struct fiber *pump;
    struct fiber_group pumping;
    struct signal changed;
    bool has_begun, is_wanted;
    struct slice piece;
    enum s3_error error;
};

/* Look the version up. ERR_NOT_FOUND. The guard holds up all collection until one of the next two
 * calls, so do not wait for a target before that. */
enum err version_source_open(struct io *io, struct version_source *source, struct context *context,
                             uint64_t bucket_id, const struct replication_item *item);
/* Once: choose the bytes, as for object_reader_open. ERR_NOT_FOUND: the version is gone. */
enum err version_source_select(struct io *io, struct version_source *source,
                               const struct encryption *encryption, struct range range);
/* Look it up again for another selection, which replaces `object`. ERR_BUSY: it may have other
 * stored bytes now, apart from appended ones. */
enum err version_source_reopen(struct io *io, struct version_source *source,
                               const struct replication_item *item);
/* None of its bytes will be read. */
void version_source_release(struct io *io, struct version_source *source);
/* The next 1 to `bytes_max` bytes, which are valid until the next call. Some must be left. */
enum err version_source_read(struct io *io, struct version_source *source, size_t bytes_max,
                             struct slice *out_piece);
void version_source_close(struct io *io, struct version_source *source);
