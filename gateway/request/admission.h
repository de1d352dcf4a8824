/* Admission of requests to the gateway's body memory.
 *
 * A transfer waits once, before its first byte, for the memory that it will keep, and never
 * fails for memory afterwards (I330). Documents and small objects have a budget of their own, so
 * that they do not wait for long transfers. context_buf and context_charge use that one.
 *
 * The functions that wait return S3_SLOW_DOWN if the request's turn does not come in time. */
#pragma once
#include "ample_memory.h"
#include "context.h"

enum { TRANSFER_PIECE_BYTES_MAX = 1 << 20, SMALL_FLOWS_PER_USER = 4, TRANSFER_FLOWS_PER_USER = 4 };

/* When a request was last refused for lack of memory. */
struct gauge *admission_refusal_gauge(struct metrics *metrics);

/* An upload has a window of writes, or one stripe if it is frugal, or one fine stripe if slow
 * clients hold the memory for those (storaged/fine_stripes.h). */
struct upload_memory {
    struct context *context;
    uint8_t storage_class;
    uint64_t bytes;     /* to be written; UINT64_MAX: unknown */
    bool avoids_inline; /* even if it is small */
    bool compresses;    /* except while it has fine stripes */
    /* Set by admit_upload. */
    bool is_fine;
    uint64_t admitted_ns;
    struct ample_memory ample; /* the caller ends it */
};

/* Reserve what the upload needs, until the request ends. Sets context->is_frugal. */
enum s3_error admit_upload(struct io *io, struct upload_memory *memory);
/* Before a block is opened: return to ordinary stripes if `received_bytes` have come quickly. */
void upload_memory_adapt(struct io *io, struct upload_memory *memory, uint64_t received_bytes);
/* Borrow what a frugal upload needs during one call of its block writer. Waits only for the writes
 * of other uploads. ERR_CANCELED. */
enum err upload_borrow(struct io *io, const struct upload_memory *memory,
                       struct memory_reservation *out_loan);
/* How much of its body an admitted upload reads at once. */
size_t upload_piece_bytes(const struct upload_memory *memory);

struct download_memory {
    struct memory_reservation reservation;
    bool is_slow;                    /* the consumer does not get pieces of the maximum size */
    const struct exchange *exchange; /* its bandwidth limit makes the pieces smaller */
    size_t piece_bytes; /* to read at once; only pieces of the maximum size are read ahead */
    size_t send_bytes;  /* the HTTP library's buffer, whose size follows from the first piece */
};
/* Reserve what returning `bytes` of an object needs, for which `read_bytes` are read or
 * decompressed. The caller ends the reservation. */
enum s3_error admit_download(struct io *io, struct context *context, uint64_t bytes,
                             uint64_t read_bytes, struct download_memory *memory);
/* After a piece has been sent, with `held_count` read ahead: adapt the size of the next pieces to
 * the load. Reserves and returns a window of 1 to `wanted_count` pieces. Beyond two, it is one of
 * `stream_count` equal shares of the memory that is idle. */
uint32_t download_memory_adapt(struct download_memory *memory, uint32_t held_count,
                               uint32_t wanted_count, uint32_t stream_count);
/* Reduce the reservation to a window of so many pieces. */
void download_memory_hold(struct download_memory *memory, uint32_t count);

/* Whether others need the memory that a paused download could release. */
bool download_memory_is_wanted(const struct download_memory *memory);
/* The download holds no piece any more. It keeps enough for one of the smallest. */
void download_memory_pause(struct download_memory *memory, size_t send_bytes);

/* Wait for the memory to copy a block of `bytes` to the class. Errors of memory_reserve. */
enum err admit_transition(struct io *io, const struct gateway *gateway, uint8_t storage_class,
                          uint64_t bytes, struct memory_reservation *out_reservation);

/* Before a page is read: raise the request's memory for documents to `bytes`. */
enum s3_error admit_listing(struct io *io, struct context *context, size_t bytes);

/* A buffer that a reservation of the request covers. */
struct buf *reserved_buf(const struct context *context, size_t bytes);
