/* Writing a block, in as many attempts as it takes (block_attempt.h).
 *
 * A block that fails by its drives is written again on another volume: a small one from memory, a
 * large one from the shards that are left, if there are k of them (salvage.h). */
#include "base/log.h"
#include "base/mem.h"
#include "base/request_notes.h"
#include "block_attempt.h"
#include "leases.h"
#include "network_fault.h"
#include "salvage.h"
#include "storaged/fine_stripes.h"
#include <assert.h>

enum {
    MOVES_MAX = 2 * META_SHARDS_MAX, /* in one call; each restart of a host may cause one */
    MOVE_RETRY_MS = 100,
};

static enum err open_writer(struct io *io, struct storage_client *client,
                            const struct block_hint *hint, uint32_t bytes_expected, bool is_fine,
                            struct block_writer **out_writer)
{
    if (bytes_expected > BLOCK_BYTES_MAX || hint->key.bytes > META_KEY_BYTES_MAX ||
        hint->bucket_name.bytes > META_BUCKET_NAME_BYTES_MAX)
        return FAIL(ERR_INVALID, "block or hint too large");
    AUTO(block_writer) writer = mem_new(struct block_writer);
    writer->storage = client->storage;
    writer->is_fine = is_fine;
    writer->bytes_expected = bytes_expected;
    if (hint->is_frugal) /* it relies on salvage from the first byte */
        writer->kept_bytes = KEPT_BYTES_MAX + 1;
    writer->hint_memory = record_copy_hint(hint, &writer->hint);
    pace_meter_begin(&writer->storage->clients, io_now_ns(io)); /* a lease may take a log write */
    enum err err = attempt_begin(io, writer);
    pace_meter_end(&writer->storage->clients, io_now_ns(io));
    TRY(err);
    *out_writer = TAKE(writer);
    return OK;
}

/* Why an attempt has failed. That need not be a drive. */
static struct cause_text describe_fault(const struct block_writer *writer)
{
    if (network_fault_blame(writer->storage, "hosts are unreachable"))
        return cause_of(ERR_FENCED);
    struct cause_text fault = request_notes_get().fault;
    return fault.text[0] != '\0' ? fault : (struct cause_text){"a drive, host or link is offline"};
}

enum err block_writer_open(struct io *io, struct storage_client *client,
                           const struct block_hint *hint, uint32_t bytes_expected,
                           struct block_writer **out_writer)
{
    return open_writer(io, client, hint, bytes_expected, false, out_writer);
}

enum err block_writer_open_fine(struct io *io, struct storage_client *client,
                                const struct block_hint *hint, uint32_t bytes_expected,
                                struct block_writer **out_writer)
{
    assert(hint->is_frugal);
    return open_writer(io, client, hint, bytes_expected, true, out_writer);
}

/* --- retrying a small block --- */

/* So that the block can be written again; beyond the limit nothing is kept. */
static void keep(struct block_writer *writer, struct buf *buf, size_t offset, size_t bytes)
{
    writer->kept_bytes += (uint32_t)bytes;
    if (writer->kept_bytes <= KEPT_BYTES_MAX && writer->kept_count < KEPT_PARTS_MAX) {
        writer->kept[writer->kept_count++] =
            (struct io_part){.buf = buf_ref(buf), .offset = offset, .bytes = bytes};
        return;
    }
    writer->kept_bytes = KEPT_BYTES_MAX + 1;
    while (writer->kept_count > 0)
        buf_unref(writer->kept[--writer->kept_count].buf);
}

static bool may_write_again(const struct block_writer *writer, enum err err, unsigned again)
{
    return again < WRITE_AGAIN_MAX && writer->kept_bytes <= KEPT_BYTES_MAX &&
           attempt_failed_by_drives(writer, err);
}

/* All of the kept bytes under a new block id. */
static enum err write_again(struct io *io, struct block_writer *writer)
{
    log_warn("storage: cannot store enough shards, retrying in another placement group cause=%s",
             describe_fault(writer).text);
    attempt_distrust_lease(writer);
    attempt_end(writer);
    writer->retry_count++;
    TRY(attempt_begin(io, writer));
    for (unsigned i = 0; i < writer->kept_count; i++) {
        struct io_part part = writer->kept[i];
        TRY(attempt_append(io, writer, part.buf, part.offset, part.bytes));
    }
    return OK;
}

/* --- salvaging a large block --- */

static bool may_move(const struct block_writer *writer, enum err err, unsigned moves)
{
    return moves < MOVES_MAX && writer->kept_bytes > KEPT_BYTES_MAX &&
           attempt_failed_by_drives(writer, err);
}

static enum err append_salvaged(struct io *io, void *writer, struct buf *buf, size_t offset,
                                size_t bytes)
{
    return attempt_append(io, writer, buf, offset, bytes);
}

/* Begin the block anew with the salvage (of 0 bytes: none) and the bytes that follow it. */
static enum err copy_salvage(struct io *io, struct block_writer *writer,
                             const struct block_ref *salvage, const struct stripe_buffer *tail)
{
    uint64_t until_ns = io_now_ns(io) + SALVAGE_PATIENCE_NS;
    attempt_end(writer);
    writer->retry_count++;
    enum err err = attempt_begin(io, writer);
    while (err == ERR_FENCED && writer->storage->peers.find != NULL && io_now_ns(io) < until_ns) {
        TRY(io_sleep_ms(io, MOVE_RETRY_MS));
        err = attempt_begin(io, writer);
    }
    TRY(err);
    if (salvage->bytes > 0)
        TRY(salvage_copy(io, writer->storage, salvage, append_salvaged, writer));
    for (const struct io_part *part = tail->parts; part < tail->parts + tail->part_count; part++)
        TRY(attempt_append(io, writer, part->buf, part->offset, part->bytes));
    return OK;
}

/* Continue on another volume, under a new block id. On OK the writer has as many bytes as before;
 * an error is final. */
static enum err move(struct io *io, struct block_writer *writer)
{
    struct block_ref salvage = {.bytes = 0};
    attempt_distrust_lease(writer);
    if (attempt_pushed_bytes(writer) > 0)
        TRY(attempt_make_salvage(io, writer, &salvage));
    log_warn("storage: cannot store enough shards, moving the block to another placement group "
             "bytes=%u cause=%s",
             writer->bytes, describe_fault(writer).text);
    AUTO_VALUE(stripe_buffer) tail = writer->stripe;
    writer->stripe = (struct stripe_buffer){.bytes = 0};
    assert(salvage.bytes + tail.bytes == writer->bytes);
    struct placed source = writer->placed; /* its lease keeps the salvage from the collector */
    writer->placed = (struct placed){0};
    enum err err = copy_salvage(io, writer, &salvage, &tail);
    for (unsigned moves = 1; may_move(writer, err, moves); moves++)
        err = copy_salvage(io, writer, &salvage, &tail);
    placement_release(&source);
    return err;
}

/* --- appending and finishing --- */

static enum err append_or_move(struct io *io, struct block_writer *writer, struct buf *buf,
                               size_t offset, size_t bytes)
{
    uint32_t before = writer->bytes;
    enum err err = attempt_append(io, writer, buf, offset, bytes);
    for (unsigned moves = 0; may_move(writer, err, moves); moves++) {
        TRY(move(io, writer));
        size_t taken = writer->bytes - before;
        assert(taken < bytes);
        err = attempt_append(io, writer, buf, offset + taken, bytes - taken);
    }
    return err;
}

typedef enum err attempt_step_fn(struct io *io, struct block_writer *writer);

static enum err run_or_move(struct io *io, struct block_writer *writer, attempt_step_fn *step)
{
    enum err err = step(io, writer);
    for (unsigned moves = 0; may_move(writer, err, moves); moves++) {
        TRY(move(io, writer));
        err = step(io, writer);
    }
    return err;
}

enum err block_writer_append(struct io *io, struct block_writer *writer, struct buf *buf,
                             size_t offset, size_t bytes)
{
    assert(!writer->finished);
    assert(offset + bytes <= buf->capacity);
    TRY(writer->err);
    if (bytes == 0)
        return OK;
    uint32_t limit = writer->bytes_expected > 0 ? writer->bytes_expected : BLOCK_BYTES_MAX;
    if (bytes > limit - writer->bytes) {
        writer->err = FAIL(ERR_LIMIT, "write exceeds the declared block size");
        return writer->err;
    }
    struct storage *storage = writer->storage;
    counter_add(storage->written_bytes, bytes);
    keep(writer, buf, offset, bytes);
    pace_meter_begin(&storage->clients, io_now_ns(io));
    enum err err = append_or_move(io, writer, buf, offset, bytes);
    for (unsigned again = 0; err != OK && may_write_again(writer, err, again); again++)
        err = write_again(io, writer);
    if (err == OK && writer->hint.is_frugal)
        err = run_or_move(io, writer, attempt_drain);
    pace_meter_end(&storage->clients, io_now_ns(io));
    writer->err = attempt_client_error(writer, err);
    return writer->err;
}

enum err block_writer_finish(struct io *io, struct block_writer *writer, struct block_ref *out_ref,
                             struct lease *out_lease)
{
    assert(!writer->finished);
    assert(writer->bytes > 0 || writer->err != OK);
    TRY(writer->err);
    writer->finished = true;
    pace_meter_begin(&writer->storage->clients, io_now_ns(io));
    enum err err = run_or_move(io, writer, attempt_finish);
    for (unsigned again = 0; err != OK && may_write_again(writer, err, again); again++) {
        err = write_again(io, writer);
        if (err == OK)
            err = attempt_finish(io, writer);
    }
    pace_meter_end(&writer->storage->clients, io_now_ns(io));
    writer->err = attempt_client_error(writer, err);
    TRY(writer->err);
    assert(attempt_is_durable(writer)); /* I13 */
    attempt_describe(writer, out_ref);
    if (writer->storage->peers.find != NULL)
        attempt_record_timings(io, writer->stripes);
    if (out_ref->missing != 0)
        storage_report_degraded_write(writer->storage);
    *out_lease = writer->placed.lease->lease;
    while (writer->kept_count > 0)
        buf_unref(writer->kept[--writer->kept_count].buf);
    return OK;
}

void block_writer_free(struct block_writer *writer)
{
    if (writer == NULL)
        return;
    attempt_end(writer);
    while (writer->kept_count > 0)
        buf_unref(writer->kept[--writer->kept_count].buf);
    mem_free(writer->hint_memory);
    mem_free(writer);
}

struct block_id block_writer_id(const struct block_writer *writer)
{
    return writer->placed.block;
}
