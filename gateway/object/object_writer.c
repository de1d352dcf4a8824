/* See object_writer.h. Bytes are kept inline until they outgrow META_INLINE_BYTES_MAX; then they go
 * to blocks, one after the other. A finished block is staged when the next one begins, so that it
 * counts as live for repair and collection; the last one is named by the commit entry alone. */
#include "object_writer.h"

#include "admission.h"
#include "base/array.h"
#include "base/mem.h"
#include "block_framer.h"
#include "context_events.h"
#include "gateway/chunk_cipher.h"
#include "intent_keeper.h"
#include "meta/pack.h"
#include "meta/prefix_crc.h"
#include "minio_names.h"
#include "quota_check.h"
#include "reauthorize.h"
#include "storaged/fine_stripes.h"
#include "storaged/profiles.h"
#include "upload_watch.h"

enum {
    BODY_PIECE_BYTES_MIN = 4 << 10,
    GROWTH_CHECK_BYTES = 8 << 20, /* of a body of unknown length, between calls of check_growth */
};

struct object_writer {
    struct context *context;
    struct upload_memory memory;
    struct slice key;
    uint64_t upload_id;
    uint32_t part_number;
    uint8_t storage_class;
    const struct encryption *encryption;
    struct chunk_encryptor *encryptor; /* NULL: the bytes are stored as they are */
    struct buf *chunks;                /* ciphertext that was not yet stored, or NULL */
    size_t chunks_bytes;
    struct digest *tee;      /* borrowed, or NULL */
    uint64_t plain_bytes;    /* appended so far */
    struct prefix_crc crc;   /* of those */
    uint64_t expected_bytes; /* to be stored, before compression; UINT64_MAX: unknown */
    uint64_t bytes;          /* of those so far */
    struct bytes inline_bytes;
    uint32_t block_bytes;       /* of the present block, before compression; 0: there is none */
    struct block_framer framer; /* of that block */
    struct block_writer *block; /* NULL until the framer has output */
    /* The last finished block's, until an entry names the block: its lease stays in use so long. */
    struct block_writer *finished;
    struct block_ref *blocks; /* finished ones */
    struct lease *leases;
    uint32_t block_count;
    uint32_t staged_count;
    struct block_id write_id;
    uint64_t intent;
    struct intent_keeper *keeper; /* while there is an intent */
};

static void set_length(struct object_writer *writer, uint64_t plain_bytes)
{
    bool has_overhead = writer->encryptor != NULL && plain_bytes != UINT64_MAX;
    writer->expected_bytes = has_overhead ? chunks_stored_bytes(plain_bytes) : plain_bytes;
}

enum s3_error object_writer_new(struct io *io, struct context *context, struct slice key,
                                uint64_t upload_id, uint32_t part_number, uint8_t storage_class,
                                const struct encryption *encryption, uint64_t bytes_expected,
                                struct object_writer **out_writer)
{
    static const struct encryption none = {.has_key = false};
    struct upload_memory memory = {
        .context = context, .storage_class = storage_class, .bytes = bytes_expected};
    /* I620. The lengths of frames would reveal something about encrypted contents. */
    memory.compresses = encryption != NULL && encryption->settings.mode == SSE_NONE &&
                        bytes_expected > META_INLINE_BYTES_MAX &&
                        storage_client_compresses(context->gateway->options.storage, storage_class);
    memory.avoids_inline = bytes_expected > PACK_BLOCK_BYTES_MIN &&
                           bytes_expected <= META_INLINE_BYTES_MAX &&
                           storage_class == STORAGE_CLASS_STANDARD &&
                           storage_client_has_small_blocks(context->gateway->options.storage);
    if (encryption == NULL)
        encryption = &none;
    TRY(admit_upload(io, &memory));
    struct object_writer *writer = mem_new(struct object_writer);
    writer->context = context;
    writer->memory = memory;
    writer->key = key;
    writer->upload_id = upload_id;
    writer->part_number = part_number;
    writer->storage_class = storage_class;
    writer->inline_bytes.max = META_INLINE_BYTES_MAX;
    writer->encryption = encryption;
    if (encryption->settings.mode != SSE_NONE) {
        assert(encryption->has_key);
        uint8_t salt[CHUNK_SALT_BYTES];
        io_random(io, salt, sizeof salt);
        writer->encryptor = chunk_encryptor_new(encryption->data_key.bytes, salt, part_number);
        writer->inline_bytes.max = META_INLINE_ENCRYPTED_BYTES_MAX;
    }
    set_length(writer, bytes_expected);
    *out_writer = writer;
    return S3_OK;
}

void object_writer_free(struct object_writer *writer)
{
    if (writer == NULL)
        return;
    struct context *context = writer->context;
    if (writer->intent != 0 && context->abandoned_intent_count < CONTEXT_INTENTS_MAX)
        context->abandoned_intents[context->abandoned_intent_count++] = writer->intent;
    intent_keeper_free(writer->keeper);
    block_framer_deinit(&writer->framer);
    block_writer_free(writer->block);
    block_writer_free(writer->finished);
    bytes_deinit(&writer->inline_bytes);
    chunk_encryptor_free(writer->encryptor);
    buf_unref(writer->chunks);
    ample_memory_deinit(&writer->memory.ample);
    mem_free(writer->blocks);
    mem_free(writer->leases);
    mem_free(writer);
}

static enum s3_error block_finish(struct io *io, struct object_writer *writer)
{
    TRY(block_framer_finish(io, &writer->framer));
    struct block_ref *ref = &writer->blocks[writer->block_count];
    struct lease *lease = &writer->leases[writer->block_count];
    AUTO_VALUE(memory_reservation) loan = {0};
    TRY(s3_error_from(upload_borrow(io, &writer->memory, &loan), "memory"));
    TRY(s3_error_from(block_writer_finish(io, writer->block, ref, lease), "block finish"));
    assert(writer->finished == NULL);
    assert(ref->framed ? ref->bytes < writer->block_bytes : ref->bytes == writer->block_bytes);
    /* A block that was written again has another id than it began with. */
    if (writer->block_count == 0)
        writer->write_id = ref->id;
    writer->finished = TAKE(writer->block);
    writer->block_count++;
    writer->block_bytes = 0;
    return S3_OK;
}

static enum s3_error block_stage(struct io *io, struct object_writer *writer)
{
    while (writer->staged_count < writer->block_count) {
        uint32_t i = writer->staged_count;
        TRY(s3_error_from(meta_block_stage(io, writer->context->gateway->options.meta,
                                           writer->context->bucket.id, writer->key,
                                           &writer->leases[i], &writer->blocks[i], &writer->intent),
                          "block stage"));
        writer->staged_count++;
    }
    block_writer_free(TAKE(writer->finished));
    if (writer->intent == 0 || writer->keeper != NULL)
        return S3_OK;
    struct context *context = writer->context;
    return s3_error_from(intent_keeper_start(io, &context->fibers, context->gateway->options.meta,
                                             context->bucket.id, writer->key, writer->intent,
                                             &writer->keeper),
                         "intent renewal");
}

static enum s3_error block_open(struct io *io, struct object_writer *writer)
{
    struct block_hint hint = {
        .bucket_id = writer->context->bucket.id,
        .bucket_name = slice_of_text(writer->context->bucket.name),
        .key = writer->key,
        .write_id = writer->write_id,
        .ordinal = writer->block_count,
        .upload_id = writer->upload_id,
        .part_number = writer->part_number,
        .is_framed = writer->framer.is_framed,
        .storage_class = writer->storage_class,
        .overflow = OVERFLOW_IF_SAFE,
        .is_frugal = writer->context->is_frugal,
    };
    uint32_t expected = writer->framer.bytes_expected;
    struct storage_client *storage = writer->context->gateway->options.storage;
    enum err err = writer->memory.is_fine
                       ? block_writer_open_fine(io, storage, &hint, expected, &writer->block)
                       : block_writer_open(io, storage, &hint, expected, &writer->block);
    return s3_error_from(err, "block open");
}

/* A framer_sink_fn. */
static enum s3_error block_write(struct io *io, void *argument, struct buf *buf, size_t offset,
                                 size_t bytes)
{
    struct object_writer *writer = argument;
    if (writer->block == NULL)
        TRY(block_open(io, writer));
    AUTO_VALUE(memory_reservation) loan = {0};
    TRY(s3_error_from(upload_borrow(io, &writer->memory, &loan), "memory"));
    return s3_error_from(block_writer_append(io, writer->block, buf, offset, bytes),
                         "block append");
}

static enum s3_error block_begin(struct io *io, struct object_writer *writer)
{
    if (writer->block_count == META_OBJECT_BLOCKS_MAX)
        return S3_FAIL(S3_ENTITY_TOO_LARGE, "blocks=%u", writer->block_count);
    size_t count = writer->block_count + (size_t)1;
    ARRAY_RESIZE(writer->blocks, count);
    ARRAY_RESIZE(writer->leases, count);
    TRY(block_stage(io, writer));
    upload_memory_adapt(io, &writer->memory, writer->plain_bytes);
    uint64_t rest = writer->expected_bytes == UINT64_MAX || writer->expected_bytes < writer->bytes
                        ? 0
                        : writer->expected_bytes - writer->bytes;
    writer->framer = (struct block_framer){
        .context = writer->context,
        .sink = block_write,
        .argument = writer,
        .piece_bytes = object_writer_piece_bytes(writer),
        .bytes_expected = (uint32_t)(rest < BLOCK_BYTES_MAX ? rest : BLOCK_BYTES_MAX),
        .may_compress = writer->memory.compresses && !writer->memory.is_fine,
    };
    return S3_OK;
}

static enum s3_error append_to_blocks(struct io *io, struct object_writer *writer, struct buf *buf,
                                      size_t offset, size_t bytes)
{
    while (bytes > 0) {
        if (writer->block_bytes == BLOCK_BYTES_MAX)
            TRY(block_finish(io, writer));
        if (writer->block_bytes == 0)
            TRY(block_begin(io, writer));
        TRY(s3_error_from(intent_keeper_check(writer->keeper), "intent renewal"));
        size_t room = BLOCK_BYTES_MAX - writer->block_bytes;
        size_t count = bytes < room ? bytes : room;
        uint32_t expected = writer->framer.bytes_expected;
        if (expected != 0 && count > expected - writer->block_bytes)
            return s3_error_from(FAIL(ERR_LIMIT, "write exceeds the declared size"),
                                 "block append");
        TRY(block_framer_append(io, &writer->framer, buf, offset, count));
        writer->block_bytes += (uint32_t)count;
        writer->bytes += count;
        offset += count;
        bytes -= count;
    }
    return S3_OK;
}

/* What was kept inline becomes the start of the first block. */
static enum s3_error spill_inline(struct io *io, struct object_writer *writer)
{
    size_t bytes = writer->inline_bytes.bytes;
    if (bytes == 0)
        return S3_OK;
    AUTO(buf) buf = reserved_buf(writer->context, bytes);
    memcpy(buf->data, writer->inline_bytes.data, bytes);
    bytes_deinit(&writer->inline_bytes);
    writer->inline_bytes = (struct bytes){.max = META_INLINE_BYTES_MAX};
    writer->bytes = 0;
    return append_to_blocks(io, writer, buf, 0, bytes);
}

static enum s3_error store(struct io *io, struct object_writer *writer, struct buf *buf,
                           size_t offset, size_t bytes)
{
    /* Parts are never inline: they are joined without moving a byte. */
    bool in_blocks = writer->upload_id != 0 || writer->memory.avoids_inline ||
                     writer->block_bytes > 0 || writer->block_count > 0;
    if (!in_blocks && writer->bytes + bytes <= writer->inline_bytes.max) {
        bytes_append(&writer->inline_bytes, buf_slice(buf, offset, bytes));
        writer->bytes += bytes;
        return S3_OK;
    }
    if (!in_blocks)
        TRY(spill_inline(io, writer));
    return append_to_blocks(io, writer, buf, offset, bytes);
}

size_t object_writer_piece_bytes(const struct object_writer *writer)
{
    return upload_piece_bytes(&writer->memory);
}

/* Pieces as large as what is left, so that a small body takes little of the budget. */
static size_t piece_bytes(const struct object_writer *writer, uint64_t expected, uint64_t done)
{
    size_t most = object_writer_piece_bytes(writer);
    uint64_t rest = expected == UINT64_MAX || expected < done ? most : expected - done;
    if (rest >= most)
        return most;
    return rest < BODY_PIECE_BYTES_MIN ? BODY_PIECE_BYTES_MIN : (size_t)rest;
}

static enum s3_error store_chunks(struct io *io, struct object_writer *writer)
{
    AUTO(buf) chunks = TAKE(writer->chunks);
    size_t bytes = writer->chunks_bytes;
    writer->chunks_bytes = 0;
    return chunks == NULL ? S3_OK : store(io, writer, chunks, 0, bytes);
}

/* For at least a trailer. Only full buffers are stored, so that the writes stay aligned. */
static enum s3_error make_room(struct io *io, struct object_writer *writer)
{
    if (writer->chunks != NULL &&
        writer->chunks->capacity - writer->chunks_bytes >= CHUNK_TRAILER_BYTES)
        return S3_OK;
    TRY(store_chunks(io, writer));
    size_t bytes = piece_bytes(writer, writer->expected_bytes, writer->bytes);
    writer->chunks = reserved_buf(writer->context, bytes);
    return S3_OK;
}

void object_writer_tee(struct object_writer *writer, struct digest *digest)
{
    writer->tee = digest;
}

enum s3_error object_writer_append(struct io *io, struct object_writer *writer, struct buf *buf,
                                   size_t offset, size_t bytes)
{
    writer->plain_bytes += bytes;
    prefix_crc_update(&writer->crc, buf_slice(buf, offset, bytes));
    if (writer->tee != NULL)
        digest_update(writer->tee, buf_slice(buf, offset, bytes));
    if (writer->encryptor == NULL)
        return store(io, writer, buf, offset, bytes);
    /* Not in place: the plaintext is still being hashed. */
    for (struct slice plain = buf_slice(buf, offset, bytes); plain.bytes > 0;) {
        TRY(make_room(io, writer));
        writer->chunks_bytes +=
            chunk_encrypt(writer->encryptor, &plain, writer->chunks->data + writer->chunks_bytes,
                          writer->chunks->capacity - writer->chunks_bytes);
    }
    return S3_OK;
}

enum s3_error object_writer_finish(struct io *io, struct object_writer *writer,
                                   struct object_put *put)
{
    if (writer->encryptor != NULL && writer->plain_bytes > 0) {
        TRY(make_room(io, writer));
        chunk_encrypt_finish(writer->encryptor, writer->chunks->data + writer->chunks_bytes);
        writer->chunks_bytes += CHUNK_TRAILER_BYTES;
        TRY(store_chunks(io, writer));
    }
    if (writer->block_bytes > 0)
        TRY(block_finish(io, writer));
    if (writer->encryption->settings.mode != SSE_NONE)
        assert(writer->bytes == chunks_stored_bytes(writer->plain_bytes)); /* I64 */
    put->encryption = bytes_slice(&writer->encryption->envelope);
    put->bucket_id = writer->context->bucket.id;
    put->key = writer->key;
    put->bytes = writer->plain_bytes;
    put->inline_bytes = bytes_slice(&writer->inline_bytes);
    put->blocks = writer->blocks;
    put->leases = writer->leases;
    put->block_count = writer->block_count;
    put->intent = writer->intent;
    put->storage_class = writer->storage_class;
    return S3_OK;
}

struct prefix_crc object_writer_crc(const struct object_writer *writer)
{
    return writer->crc;
}

void object_writer_digests(struct io *io, const struct object_writer *writer, const uint8_t *md5,
                           const struct checksum *checksum, struct object_put *put)
{
    if (encryption_hides_digests(writer->encryption))
        io_random(io, put->etag.md5, sizeof put->etag.md5);
    else
        memcpy(put->etag.md5, md5, sizeof put->etag.md5);
    struct object_checksum plain = checksum_to_object(checksum);
    plain.crc32c = object_writer_crc(writer);
    put->checksum = encryption_convert_checksum(writer->encryption, &put->etag, &plain);
}

void object_writer_make_first_part(struct object_writer *writer, uint64_t upload_id)
{
    assert(writer->upload_id == 0);
    assert(writer->block_count > 0);
    writer->upload_id = upload_id;
    writer->part_number = writer->encryptor != NULL ? 0 : 1; /* its chunks are bound to number 0 */
}

enum err object_writer_commit(struct io *io, struct object_writer *writer,
                              const struct object_put *put, struct object_written *out_written)
{
    const struct gateway_options *options = &writer->context->gateway->options;
    if (writer->upload_id != 0) {
        TRY(meta_part_put(io, options->meta, writer->upload_id, writer->part_number, put,
                          out_written));
    } else {
        storage_demand_begin(io, options->storage);
        enum err err = meta_object_put(io, context_event_client(writer->context), put, out_written);
        storage_demand_end(io, options->storage);
        TRY(err);
        context_note_write(writer->context, put->key, out_written);
    }
    object_writer_committed(writer);
    return OK;
}

void object_writer_committed(struct object_writer *writer)
{
    writer->intent = 0; /* the staged blocks belong to the object now */
    intent_keeper_free(TAKE(writer->keeper));
    block_writer_free(TAKE(writer->finished));
}

/* Repeat the checks that admitted the request, so that a stream that cannot be committed does not
 * go on filling the drives. */
static enum s3_error check_growth(struct io *io, struct object_writer *writer)
{
    struct context *context = writer->context;
    TRY(s3_error_from(storage_await_space(io, context->gateway->options.storage), "space"));
    return quota_check(io, context, writer->key, writer->upload_id, writer->part_number,
                       writer->plain_bytes);
}

static enum s3_error append_body(struct io *io, struct object_writer *writer,
                                 struct body_reader *reader, struct upload_watch *watch)
{
    struct context *context = writer->context;
    uint64_t expected = body_reader_part_bytes(reader);
    uint64_t checked_bytes = 0;
    for (;;) {
        if (expected == UINT64_MAX && writer->plain_bytes - checked_bytes >= GROWTH_CHECK_BYTES) {
            TRY(check_growth(io, writer));
            checked_bytes = writer->plain_bytes;
        }
        size_t bytes = piece_bytes(writer, expected, writer->plain_bytes);
        AUTO(buf) buf = reserved_buf(context, bytes);
        size_t got = 0;
        upload_watch_begin_piece(io, watch);
        TRY(body_reader_fill(io, reader, buf, 0, bytes, &got));
        upload_watch_end_piece(io, watch);
        /* A block of unknown length reserves the maximum and has the widest stripes. A stream that
         * ends in its first piece is spared both. */
        if (expected == UINT64_MAX && got < bytes)
            set_length(writer, writer->plain_bytes + got);
        if (got > 0)
            TRY(object_writer_append(io, writer, buf, 0, got));
        if (got < bytes)
            return S3_OK;
    }
}

enum s3_error object_writer_receive(struct io *io, struct object_writer *writer,
                                    struct body_reader *reader, struct object_put *put,
                                    struct digest_values *out_values)
{
    struct upload_watch watch = {.ample = &writer->memory.ample};
    enum s3_error error = append_body(io, writer, reader, &watch);
    upload_watch_stop(io, &watch);
    TRY(error);
    TRY(object_writer_finish(io, writer, put)); /* first: hashing goes on while drives write */
    TRY(body_reader_finish(io, reader, out_values));
    TRY(reauthorize_write(io, writer->context, put->tags));
    /* The bucket's setting can have changed while the body arrived. */
    return minio_names_check_write(io, writer->context, s3_request_key(writer->context->request));
}
