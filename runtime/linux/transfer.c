/* Operations on open files: each place has its share of a reactor's engine, what was cut short
 * goes on, and what the kernel says gets its meaning. */
#include "base/log.h"
#include "base/mem.h"
#include "page_cache.h"
#include "reactor.h"
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/uio.h>

enum {
    TRANSFER_ATTEMPTS_MAX = 64, /* in a row without a byte moved */
    DIRECT_ALIGN_BYTES = 4096,
};

unsigned transfer_iovecs(const struct io_operation *operation, struct iovec *out)
{
    size_t done = operation->out_bytes;
    unsigned count = 0;
    for (unsigned i = 0; i < operation->part_count; i++) {
        const struct io_part *part = &operation->parts[i];
        if (done >= part->bytes) {
            done -= part->bytes;
            continue;
        }
        out[count++] = (struct iovec){.iov_base = part->buf->data + part->offset + done,
                                      .iov_len = part->bytes - done};
        done = 0;
    }
    return count;
}

bool transfer_is_cached_read(const struct io_operation *operation)
{
    return operation->kind == IO_READ && operation->backend_value == 0 &&
           open_file_of(operation->file)->has_plain_reads &&
           page_cache_can_serve(operation->file, operation->offset + operation->out_bytes,
                                operation->bytes - operation->out_bytes);
}

static bool try_start(struct reactor *reactor, struct io_operation *operation)
{
    if (reactor->in_flight >= IN_FLIGHT_MAX)
        return false;
    if (!reactor->engine->start(reactor, operation))
        return false;
    reactor->in_flight++;
    return true;
}

/* A device that hangs keeps what it was given. */
static void start(struct reactor *reactor, struct io_operation *operation)
{
    struct place_share *share = &reactor->shares[open_file_of(operation->file)->place];
    if (share->in_flight >= PLACE_OPERATIONS_MAX) {
        list_push_back(&share->waiting, &operation->node);
        return;
    }
    share->in_flight++;
    if (!list_empty(&reactor->backlog) || !try_start(reactor, operation))
        list_push_back(&reactor->backlog, &operation->node);
}

static void leave_share(struct reactor *reactor, struct place_share *share)
{
    assert(share->in_flight > 0);
    share->in_flight--;
    struct list_node *node = list_pop_front(&share->waiting);
    if (node != NULL)
        start(reactor, CONTAINER_OF(node, struct io_operation, node));
}

void transfer_start_backlog(struct reactor *reactor)
{
    while (!list_empty(&reactor->backlog)) {
        struct list_node *node = list_first(&reactor->backlog);
        list_remove(&reactor->backlog, node);
        if (try_start(reactor, CONTAINER_OF(node, struct io_operation, node)))
            continue;
        list_push_front(&reactor->backlog, node);
        break;
    }
}

void transfer_start(struct reactor *reactor, struct io_operation *operation)
{
    start(reactor, operation);
}

/* --- the end --- */

static const char *call_name(enum io_kind kind)
{
    switch (kind) {
    case IO_READ:
        return "read";
    case IO_WRITE:
        return "write";
    case IO_SYNC:
        return "fsync";
    case IO_ALLOCATE:
        return "fallocate";
    case IO_PUNCH:
        return "punch";
    case IO_OPEN:
    case IO_TRUNCATE:
    case IO_LOCK:
    case IO_FILE_INFO:
    case IO_FIND_DATA:
    case IO_REVOKE:
    case IO_STAT:
    case IO_MAKE_DIRECTORY:
    case IO_RENAME:
    case IO_UNLINK:
    case IO_REMOVE_DIRECTORY:
    case IO_LIST_DIRECTORY:
    case IO_SPACE:
    case IO_RESOLVE:
        break;
    }
    return "?";
}

static void finish(struct io_operation *operation, enum err result)
{
    mem_free(operation->backend_data);
    operation->backend_data = NULL;
    operation->backend_value = 0;
    io_operation_complete(operation, result);
}

static void finish_errno(struct io_operation *operation, int number)
{
    const char *path = operation->file->path;
    enum err result = error_of_errno(number, call_name(operation->kind), path);
    /* Whatever the reason, what was written before may be lost: nothing but ERR_IO is safe. Only a
     * sync that was never begun says nothing. */
    bool begun = number != ECANCELED;
    if (operation->kind == IO_SYNC && result != OK && result != ERR_IO && begun) {
        log_warn("io: fsync failed path=%s cause=\"%s\"", path, strerrordesc_np(number));
        result = FAIL(ERR_IO, "fsync failed path=%s errno=%d", path, number);
    }
    finish(operation, result);
}

/* An attempt moved nothing: once more, unless there were too many. */
static void retry(struct reactor *reactor, struct io_operation *operation, int number)
{
    if (++operation->backend_value >= TRANSFER_ATTEMPTS_MAX)
        finish_errno(operation, number);
    else
        start(reactor, operation);
}

static void transfer_failed(struct reactor *reactor, struct io_operation *operation, int number)
{
    bool direct = (operation->file->flags & FILE_DIRECT) != 0;
    bool transient = number == EINTR || number == EAGAIN;
    /* Arguments of a direct file are aligned, so EINVAL means that the file system cannot. */
    bool refused = number == EINVAL && direct && operation->backend_value == 0;
    if (refused)
        offload_make_buffered(open_file_of(operation->file));
    if (transient || refused)
        retry(reactor, operation, number);
    else
        finish_errno(operation, number);
}

static void read_completed(struct reactor *reactor, struct io_operation *operation, size_t got)
{
    operation->out_bytes += got;
    bool at_end = got == 0;
    /* Only the end of the file cuts a direct read in the midst of a block. */
    if (file_is_direct(operation->file) && operation->out_bytes % DIRECT_ALIGN_BYTES != 0)
        at_end = true;
    if (at_end || operation->out_bytes == operation->bytes) {
        finish(operation, OK);
        return;
    }
    operation->backend_value = 0;
    start(reactor, operation);
}

static void write_completed(struct reactor *reactor, struct io_operation *operation, size_t put)
{
    if (file_is_direct(operation->file))
        put -= put % DIRECT_ALIGN_BYTES; /* the rest of the block is written again */
    operation->out_bytes += put;
    if (operation->out_bytes == operation->bytes) {
        finish(operation, OK);
    } else if (put == 0) {
        retry(reactor, operation, EIO);
    } else {
        operation->backend_value = 0;
        start(reactor, operation);
    }
}

void transfer_ended(struct reactor *reactor, struct io_operation *operation, int result)
{
    assert(reactor->in_flight > 0);
    reactor->in_flight--;
    leave_share(reactor, &reactor->shares[open_file_of(operation->file)->place]);
    bool transfer = operation->kind == IO_READ || operation->kind == IO_WRITE;
    bool allocation = operation->kind == IO_ALLOCATE || operation->kind == IO_PUNCH;
    if (transfer && result < 0)
        transfer_failed(reactor, operation, -result);
    else if (operation->kind == IO_READ)
        read_completed(reactor, operation, (size_t)result);
    else if (operation->kind == IO_WRITE)
        write_completed(reactor, operation, (size_t)result);
    else if (allocation && (result == -EINTR || result == -EAGAIN))
        retry(reactor, operation, -result);
    else
        finish_errno(operation, result < 0 ? -result : 0);
}
