/* See admission.h. */
#include "admission.h"

#include "base/hash.h"
#include "gateway/account.h"
#include "storaged/fine_stripes.h"
#include "storaged/frames.h"

enum {
    SMALL_OBJECT_BYTES_MAX = 64 << 10,
    PIECE_BYTES_FRUGAL = 256 << 10, /* a unit of a stripe, so that it needs no copy */
    PIECE_BYTES_MIN = 64 << 10,
    PIECE_BYTES_FINE = 16 << 10,
    QUICK_BYTES_PER_MS = 512,
    /* An upload receives one piece while it hashes, compresses or encrypts another. A download
     * sends one while it reads the next, or joins one from shards. */
    PIECES_HELD = 2,
    /* Each of five replicas on this host has it in a message, a log write and a batch. */
    INLINE_COPIES = 16,
    SMALL_WAIT_S_MAX = 10,
    TRANSFER_WAIT_S_MAX = 50, /* aws-cli gives up after 60 s */
};

/* Each user has one flow of each kind, so that a backup does not hold up the same user's reads. */
enum flow_kind {
    FLOW_DOCUMENTS,
    FLOW_LISTINGS,
    FLOW_UPLOADS,
    FLOW_DOWNLOADS,
    /* Only in the memory for transfers. */
    FLOW_FINE_UPLOADS,
    FLOW_SMALL_UPLOADS,
    FLOW_KIND_COUNT
};
static_assert((int)FLOW_FINE_UPLOADS == (int)SMALL_FLOWS_PER_USER);

enum { ANONYMOUS, ROOT, BACKGROUND }; /* users without a name */

static uint64_t flow_of(const struct context *context, enum flow_kind kind)
{
    uint64_t user = context->is_root ? ROOT : context->request == NULL ? BACKGROUND : ANONYMOUS;
    struct slice team = account_prefix(slice_of_text(context->user));
    if (team.bytes > 0) /* which must not get more turns by creating users */
        return ~hash64_of(team) * FLOW_KIND_COUNT + kind;
    if (context->user[0] != '\0')
        user = hash64_of(slice_of_text(context->user));
    if (context->session.subject[0] != '\0') /* the people who share a role */
        user += hash64_of(slice_of_text(context->session.subject));
    return user * FLOW_KIND_COUNT + kind;
}

static struct memory_queue *queue_for(const struct gateway *gateway, uint64_t object_bytes)
{
    return object_bytes <= SMALL_OBJECT_BYTES_MAX ? gateway->small_memory
                                                  : gateway->transfer_memory;
}

static size_t reserved_quarters(const struct memory_queue *queue, size_t more_bytes)
{
    return 4 * (memory_queue_reserved_bytes(queue) + more_bytes) / memory_queue_budget_bytes(queue);
}

/* The capacity of the pool's buffer for a piece: a power of two. */
static size_t buffer_bytes(size_t piece_bytes, uint64_t remaining_bytes)
{
    while (piece_bytes > BUF_ALIGN_BYTES && piece_bytes / 2 >= remaining_bytes)
        piece_bytes /= 2;
    return piece_bytes;
}

struct gauge *admission_refusal_gauge(struct metrics *metrics)
{
    return metrics_gauge(metrics, "shale_pool_refusal_timestamp_seconds", NULL,
                         "When a request was last refused for lack of body memory, or 0.");
}

/* A request does not wait for a budget of which it holds a part (I330). */
static bool may_wait(const struct context *context, const struct memory_reservation *reservation)
{
    bool is_small = reservation->queue == context->gateway->small_memory;
    return !context->is_admitted && context->upload.bytes == 0 && reservation->bytes == 0 &&
           !(is_small && context->documents.bytes > 0);
}

static enum s3_error await_turn(struct io *io, struct context *context,
                                struct memory_reservation *reservation, size_t bytes,
                                uint64_t deadline_ns)
{
    enum err err = memory_reserve(io, reservation, bytes, deadline_ns);
    if (err == OK)
        return S3_OK;
    if (err != ERR_CANCELED)
        gauge_set(admission_refusal_gauge(context->gateway->options.metrics),
                  (int64_t)(io_wall_ms(io) / 1000));
    return S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                       "The server has no memory for more requests. Please reduce your request "
                       "rate, or raise --memory or --body-memory.");
}

static enum s3_error reserve(struct io *io, struct context *context,
                             struct memory_reservation *reservation, size_t bytes)
{
    if (!may_wait(context, reservation)) {
        memory_reservation_resize(reservation, reservation->bytes + bytes);
        return S3_OK;
    }
    bool is_small = reservation->queue == context->gateway->small_memory;
    uint64_t wait_s = is_small ? SMALL_WAIT_S_MAX : TRANSFER_WAIT_S_MAX;
    return await_turn(io, context, reservation, bytes, io_now_ns(io) + wait_s * IO_NS_PER_S);
}

struct buf *reserved_buf(const struct context *context, size_t bytes)
{
    struct buf *buf = NULL;
    enum err err = buf_pool_get(context->gateway->pool, bytes, &buf);
    assert(err == OK); /* the pool has no limit of its own */
    return buf;
}

enum err admit_transition(struct io *io, const struct gateway *gateway, uint8_t storage_class,
                          uint64_t bytes, struct memory_reservation *out_reservation)
{
    size_t kept =
        block_writer_memory(gateway->options.storage, storage_class, bytes, false).kept_bytes;
    *out_reservation = (struct memory_reservation){
        .queue = gateway->transfer_memory, .flow = BACKGROUND * FLOW_KIND_COUNT + FLOW_UPLOADS};
    return memory_reserve(io, out_reservation, kept + buffer_bytes(TRANSFER_PIECE_BYTES_MAX, bytes),
                          UINT64_MAX);
}

/* --- documents --- */

static struct memory_reservation *documents_of(struct context *context, enum flow_kind kind)
{
    struct memory_reservation *held =
        context->inner != NULL ? &context->inner->documents : &context->documents;
    if (held->bytes == 0)
        *held = (struct memory_reservation){.queue = context->gateway->small_memory,
                                            .flow = flow_of(context, kind)};
    return held;
}

enum s3_error admit_listing(struct io *io, struct context *context, size_t bytes)
{
    struct memory_reservation *held = documents_of(context, FLOW_LISTINGS);
    return bytes > held->bytes ? reserve(io, context, held, bytes - held->bytes) : S3_OK;
}

enum s3_error context_charge(struct io *io, struct context *context, size_t bytes)
{
    return reserve(io, context, documents_of(context, FLOW_DOCUMENTS), bytes);
}

enum s3_error context_buf(struct io *io, struct context *context, size_t bytes,
                          struct buf **out_buf)
{
    bool is_pooled = bytes <= TRANSFER_PIECE_BYTES_MAX;
    TRY(context_charge(io, context,
                       is_pooled ? buffer_bytes(TRANSFER_PIECE_BYTES_MAX, bytes) : bytes));
    *out_buf = reserved_buf(context, bytes);
    return S3_OK;
}

/* --- uploads --- */

size_t upload_piece_bytes(const struct upload_memory *memory)
{
    if (memory->is_fine)
        return PIECE_BYTES_FINE;
    return memory->context->is_frugal ? PIECE_BYTES_FRUGAL : TRANSFER_PIECE_BYTES_MAX;
}

static struct writer_memory writer_memory_of(const struct upload_memory *memory)
{
    const struct context *context = memory->context;
    const struct storage_client *storage = context->gateway->options.storage;
    if (memory->is_fine)
        return block_writer_memory_fine(storage, memory->storage_class);
    return block_writer_memory(storage, memory->storage_class, memory->bytes, context->is_frugal);
}

static size_t upload_bytes(const struct upload_memory *memory)
{
    if (memory->bytes <= META_INLINE_BYTES_MAX && !memory->avoids_inline)
        return BUF_ALIGN_BYTES + INLINE_COPIES * memory->bytes;
    size_t piece_bytes = upload_piece_bytes(memory);
    /* The block writer counts the only piece of a short body, and the next one of a stripe. */
    size_t pieces = memory->bytes > piece_bytes && !memory->context->is_frugal ? PIECES_HELD : 1;
    /* A short body is compressed before its block writer needs anything. */
    bool has_frame_writer = memory->compresses && !memory->is_fine && memory->bytes > piece_bytes;
    size_t framing_bytes = has_frame_writer ? FRAME_WRITER_BYTES : 0;
    return pieces * buffer_bytes(piece_bytes, memory->bytes) + framing_bytes +
           writer_memory_of(memory).kept_bytes;
}

enum err upload_borrow(struct io *io, const struct upload_memory *memory,
                       struct memory_reservation *out_loan)
{
    const struct context *context = memory->context;
    if (!context->is_frugal)
        return OK;
    *out_loan =
        (struct memory_reservation){.queue = context->gateway->transfer_memory, .is_loan = true};
    return memory_reserve(io, out_loan, writer_memory_of(memory).borrowed_bytes, UINT64_MAX);
}

static void use_fine_stripes(struct upload_memory *memory)
{
    memory->is_fine = memory->context->is_frugal = true;
}

/* A full window speeds up a few uploads. Many keep the drives busy without it. */
static void use_ordinary_stripes(struct upload_memory *memory)
{
    struct context *context = memory->context;
    const struct memory_queue *queue = context->upload.queue;
    memory->is_fine = context->is_frugal = false;
    context->is_frugal =
        memory->bytes > TRANSFER_PIECE_BYTES_MAX &&
        (reserved_quarters(queue, 0) >= 1 || reserved_quarters(queue, upload_bytes(memory)) >= 2);
}

static enum s3_error await_stripe(struct io *io, struct upload_memory *memory)
{
    struct context *context = memory->context;
    struct memory_reservation *held = &context->upload;
    uint64_t begun_ns = io_now_ns(io);
    uint64_t wait_ns = TRANSFER_WAIT_S_MAX * IO_NS_PER_S;
    if (ample_memory_reserve(io, held, upload_bytes(memory), begun_ns + wait_ns / 2,
                             &memory->ample) == OK)
        return S3_OK;
    use_fine_stripes(memory);
    held->flow = flow_of(context, FLOW_FINE_UPLOADS);
    return await_turn(io, context, held, upload_bytes(memory), begun_ns + wait_ns);
}

/* Small uploads can be slow too. Rather than wait, they take what transfers leave unused, up to
 * just below the four fifths at which one flow would have to wait there. */
static bool small_uploads_overflow(const struct gateway *gateway)
{
    const struct memory_queue *transfers = gateway->transfer_memory;
    return reserved_quarters(gateway->small_memory, 0) >= 3 &&
           memory_queue_reserved_bytes(transfers) < memory_queue_budget_bytes(transfers) / 9 * 7;
}

enum s3_error admit_upload(struct io *io, struct upload_memory *memory)
{
    struct context *context = memory->context;
    struct memory_reservation *held = &context->upload;
    struct memory_queue *transfers = context->gateway->transfer_memory;
    struct memory_queue *queue =
        context->is_admitted ? transfers : queue_for(context->gateway, memory->bytes);
    if (queue != transfers && held->bytes == 0 && small_uploads_overflow(context->gateway)) {
        *held = (struct memory_reservation){.queue = transfers,
                                            .flow = flow_of(context, FLOW_SMALL_UPLOADS)};
    } else if (held->queue != queue) {
        memory_reservation_deinit(held);
        *held = (struct memory_reservation){.queue = queue, .flow = flow_of(context, FLOW_UPLOADS)};
    }
    if (held->bytes > 0 && held->flow == flow_of(context, FLOW_FINE_UPLOADS))
        use_fine_stripes(memory); /* like the previous part */
    else
        use_ordinary_stripes(memory);
    size_t needed = upload_bytes(memory);
    if (queue == transfers && may_wait(context, held))
        TRY(await_stripe(io, memory));
    else if (needed > held->bytes)
        TRY(reserve(io, context, held, needed - held->bytes));
    context->is_admitted = queue == transfers;
    memory->admitted_ns = io_now_ns(io);
    return S3_OK;
}

void upload_memory_adapt(struct io *io, struct upload_memory *memory, uint64_t received_bytes)
{
    if (!memory->is_fine ||
        received_bytes / QUICK_BYTES_PER_MS < (io_now_ns(io) - memory->admitted_ns) / IO_NS_PER_MS)
        return;
    use_ordinary_stripes(memory);
    if (!ample_memory_try(&memory->context->upload, upload_bytes(memory), &memory->ample))
        use_fine_stripes(memory);
}

/* --- downloads --- */

static size_t download_piece_bytes(const struct memory_queue *queue)
{
    size_t quarters = reserved_quarters(queue, 0);
    return quarters < 2   ? TRANSFER_PIECE_BYTES_MAX
           : quarters < 3 ? PIECE_BYTES_FRUGAL
                          : PIECE_BYTES_MIN;
}

static size_t paced_piece_bytes(const struct exchange *exchange, size_t bytes)
{
    const struct exchange_pacer *pacer = exchange->pacer;
    return pacer != NULL && pacer->piece_bytes < bytes ? pacer->piece_bytes : bytes;
}

enum s3_error admit_download(struct io *io, struct context *context, uint64_t bytes,
                             uint64_t read_bytes, struct download_memory *memory)
{
    assert(memory->reservation.bytes == 0);
    struct memory_queue *queue = queue_for(context->gateway, bytes);
    size_t piece_bytes = paced_piece_bytes(context->exchange, download_piece_bytes(queue));
    size_t send_bytes = piece_bytes == TRANSFER_PIECE_BYTES_MAX ? piece_bytes / 2 : piece_bytes;
    *memory = (struct download_memory){
        .reservation = {.queue = queue, .flow = flow_of(context, FLOW_DOWNLOADS)},
        .exchange = context->exchange,
        .piece_bytes = piece_bytes,
        .send_bytes = buffer_bytes(send_bytes, bytes),
    };
    return reserve(io, context, &memory->reservation,
                   PIECES_HELD * buffer_bytes(piece_bytes, read_bytes) + memory->send_bytes);
}

enum {
    /* With the parity from which half of it is decoded. */
    WINDOW_PIECE_BYTES = TRANSFER_PIECE_BYTES_MAX * 3 / 2,
    /* Windows leave room below the half of the budget at which pieces shrink. */
    WINDOW_EIGHTHS_MAX = 3,
};

static size_t window_bytes(const struct download_memory *memory, uint32_t count)
{
    size_t extra_count = count > PIECES_HELD ? count - PIECES_HELD : 0;
    return memory->send_bytes + (size_t)PIECES_HELD * TRANSFER_PIECE_BYTES_MAX +
           extra_count * WINDOW_PIECE_BYTES;
}

static size_t window_count_max(const struct download_memory *memory, uint32_t stream_count)
{
    assert(stream_count > 0);
    const struct memory_queue *queue = memory->reservation.queue;
    size_t limit = memory_queue_budget_bytes(queue) / 8 * WINDOW_EIGHTHS_MAX;
    size_t used = memory_queue_reserved_bytes(queue) - memory->reservation.bytes +
                  window_bytes(memory, PIECES_HELD);
    size_t idle = limit > used ? limit - used : 0;
    size_t share = limit / stream_count;
    return PIECES_HELD + (idle < share ? idle : share) / WINDOW_PIECE_BYTES;
}

uint32_t download_memory_adapt(struct download_memory *memory, uint32_t held_count,
                               uint32_t wanted_count, uint32_t stream_count)
{
    memory->piece_bytes = download_piece_bytes(memory->reservation.queue);
    if (memory->is_slow)
        memory->piece_bytes =
            memory->piece_bytes > PIECE_BYTES_FRUGAL ? PIECE_BYTES_FRUGAL : PIECE_BYTES_MIN;
    memory->piece_bytes = paced_piece_bytes(memory->exchange, memory->piece_bytes);
    /* Nobody reads ahead while memory is scarce: slow clients would keep all of it. */
    bool is_scarce = memory->piece_bytes < TRANSFER_PIECE_BYTES_MAX;
    size_t count_max = is_scarce ? 1 : window_count_max(memory, stream_count);
    uint32_t count = wanted_count < count_max ? wanted_count : (uint32_t)count_max;
    size_t bytes = window_bytes(memory, count > held_count ? count : held_count);
    if (is_scarce && held_count < PIECES_HELD)
        bytes -= (PIECES_HELD - held_count) * (TRANSFER_PIECE_BYTES_MAX - memory->piece_bytes);
    memory_reservation_resize(&memory->reservation, bytes);
    return count;
}

void download_memory_hold(struct download_memory *memory, uint32_t count)
{
    if (window_bytes(memory, count) < memory->reservation.bytes)
        memory_reservation_resize(&memory->reservation, window_bytes(memory, count));
}

bool download_memory_is_wanted(const struct download_memory *memory)
{
    return download_piece_bytes(memory->reservation.queue) < TRANSFER_PIECE_BYTES_MAX &&
           memory->reservation.bytes > memory->send_bytes + PIECE_BYTES_MIN;
}

void download_memory_pause(struct download_memory *memory, size_t send_bytes)
{
    memory->is_slow = true;
    memory->send_bytes = send_bytes;
    memory_reservation_resize(&memory->reservation, send_bytes + PIECE_BYTES_MIN);
}
