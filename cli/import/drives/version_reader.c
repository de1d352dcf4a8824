/* See version_reader.h. */
#include "version_reader.h"

#include "base/mem.h"
#include "base/s2.h"
#include "base/text.h"
#include "msgpack.h"

enum { MD5_BYTES = 16, SEALED_ETAG_BYTES = MD5_BYTES + DARE_OVERHEAD_BYTES };
#define ASK_MINIO "start MinIO and import from its endpoint"

/* --- describing --- */

static void obstruct(struct version_reader *reader, enum err obstacle, const char *cause)
{
    if (reader->obstacle != OK)
        return;
    reader->obstacle = obstacle;
    reader->cause = cause;
}

static void find_sizes(struct version_reader *reader)
{
    const struct xl_version *version = reader->choice->version;
    reader->parts = xl_version_parts(version, &reader->part_count);
    uint64_t actual = 0;
    if (reader->part_count == 1 && text_parse_u64(xl_version_internal(version, "actual-size"),
                                                  XL_OBJECT_BYTES_MAX, &actual) == OK)
        reader->parts[0].plain_bytes = actual;
    for (uint32_t i = 0; i < reader->part_count; i++) {
        struct xl_part *part = &reader->parts[i];
        if (!reader->is_compressed) {
            part->plain_bytes = reader->encryption == MINIO_PLAIN
                                    ? part->stored_bytes
                                    : dare_plain_bytes(part->stored_bytes);
        } else if (part->plain_bytes == MSGPACK_NEGATIVE) {
            part->plain_bytes = 0;
            obstruct(reader, ERR_LOCKED, "its size before compression is unknown; " ASK_MINIO);
        }
        reader->bytes += part->plain_bytes;
    }
}

/* The ETag of an encrypted object is encrypted too, unless it was uploaded in parts. */
static void find_etag(struct version_reader *reader)
{
    struct slice etag = msgpack_find(reader->choice->version->user, "etag");
    uint8_t sealed[SEALED_ETAG_BYTES];
    if (reader->encryption != MINIO_PLAIN && text_parse_hex(etag, sealed, sizeof sealed) == OK) {
        AUTO_VALUE(bytes) md5 = {.max = MD5_BYTES};
        if (minio_value_decrypt(reader->object_key, "SSE-etag", slice_of(sealed, sizeof sealed),
                                &md5) == OK)
            text_hex(bytes_slice(&md5), reader->etag);
        return;
    }
    for (size_t i = 0; i < etag.bytes; i++) {
        if (etag.data[i] <= ' ' || etag.data[i] > '~' || i == VERSION_ETAG_CHARS_MAX)
            return;
    }
    /* MinIO's placeholder for a plain file that it has not written itself. */
    if (etag.bytes > 0 && !slice_equal_text(etag, "00000000000000000000000000000000-1"))
        memcpy(reader->etag, etag.data, etag.bytes);
}

static void find_key(struct version_reader *reader)
{
    const struct stored_key *stored = reader->stored;
    const struct minio_master_key *master = &stored->deployment->master_key;
    if (reader->encryption == MINIO_SSE_C)
        obstruct(reader, ERR_LOCKED,
                 "it is encrypted with a customer's key (SSE-C); copy it from MinIO with a client "
                 "that has the key");
    else if (reader->encryption != MINIO_PLAIN &&
             minio_object_key(master, reader->choice->version, stored->bucket, stored->key,
                              reader->object_key) != OK)
        obstruct(reader, ERR_MISMATCH,
                 "it is encrypted; set MINIO_KMS_SECRET_KEY as for MinIO, or, if MinIO used a key "
                 "server, " ASK_MINIO);
}

void version_reader_init(struct version_reader *reader, const struct stored_key *stored,
                         const struct xl_choice *choice)
{
    const struct xl_version *version = choice->version;
    struct slice compression = xl_version_internal(version, "compression");
    *reader = (struct version_reader){.stored = stored,
                                      .choice = choice,
                                      .encryption = minio_encryption_of(version),
                                      .is_compressed = compression.data != NULL,
                                      .package.max = DARE_PACKAGE_BYTES_MAX,
                                      .decrypted.max = DARE_PLAIN_BYTES_MAX,
                                      .chunk.max = 2 * (size_t)S2_BLOCK_BYTES_MAX,
                                      .decompressed.max = S2_BLOCK_BYTES_MAX};
    if (version->kind != XL_OBJECT) {
        obstruct(reader, ERR_LOCKED, "a MinIO from before July 2020 has written it; " ASK_MINIO);
        return;
    }
    if (choice->is_lost)
        obstruct(reader, ERR_LOCKED,
                 "too few drives agree on it; add the missing drives, or restore it from a backup");
    if (slice_equal_text(xl_version_internal(version, "transition-status"), "complete"))
        obstruct(reader, ERR_LOCKED, "its data is in a remote tier; " ASK_MINIO);
    if (reader->is_compressed && !slice_equal_text(compression, "klauspost/compress/s2") &&
        !slice_equal_text(compression, "golang/snappy/LZ77"))
        obstruct(reader, ERR_LOCKED, "it has an unknown kind of compression; " ASK_MINIO);
    find_sizes(reader);
    find_key(reader);
    find_etag(reader);
}

void version_reader_deinit(struct version_reader *reader)
{
    mem_free(reader->parts);
    part_reader_deinit(&reader->part);
    bytes_deinit(&reader->package);
    bytes_deinit(&reader->decrypted);
    bytes_deinit(&reader->chunk);
    bytes_deinit(&reader->decompressed);
    explicit_bzero(reader, sizeof *reader);
}

/* --- the stages; each supplies its next piece, which is empty at the end of the part --- */

typedef enum err stage_fn(struct version_reader *reader, struct slice *out_piece);

/* Replace the content of `out` by the next `bytes` of a stage, or by fewer at its end. */
static enum err gather(struct version_reader *reader, stage_fn *next, struct slice *rest,
                       size_t bytes, struct bytes *out)
{
    bytes_clear(out);
    if (bytes > out->max)
        return FAIL(ERR_CORRUPT, "a chunk is too long");
    while (out->bytes < bytes) {
        if (rest->bytes == 0)
            TRY(next(reader, rest));
        if (rest->bytes == 0)
            break;
        struct slice piece = slice_first(*rest, bytes - out->bytes);
        bytes_append(out, piece);
        *rest = slice_skip(*rest, piece.bytes);
    }
    return OK;
}

static enum err next_stored(struct version_reader *reader, struct slice *out_piece)
{
    return part_reader_next(&reader->part, out_piece);
}

static enum err next_decrypted(struct version_reader *reader, struct slice *out_piece)
{
    if (reader->encryption == MINIO_PLAIN)
        return next_stored(reader, out_piece);
    TRY(gather(reader, next_stored, &reader->stored_rest, DARE_PACKAGE_BYTES_MAX,
               &reader->package));
    bool is_last =
        reader->stored_rest.bytes == 0 && reader->part.offset == reader->part.part.stored_bytes;
    bytes_clear(&reader->decrypted);
    if (reader->package.bytes > 0)
        TRY(dare_decrypt(reader->part_key, reader->package_number++, is_last,
                         bytes_slice(&reader->package), &reader->decrypted));
    *out_piece = bytes_slice(&reader->decrypted);
    return OK;
}

static enum err next_plain(struct version_reader *reader, struct slice *out_piece)
{
    if (!reader->is_compressed)
        return next_decrypted(reader, out_piece);
    struct bytes *chunk = &reader->chunk;
    bytes_clear(&reader->decompressed);
    while (reader->decompressed.bytes == 0) {
        TRY(gather(reader, next_decrypted, &reader->decrypted_rest, S2_HEADER_BYTES, chunk));
        if (chunk->bytes < S2_HEADER_BYTES)
            break;
        uint8_t type = chunk->data[0];
        TRY(gather(reader, next_decrypted, &reader->decrypted_rest, s2_body_bytes(chunk->data),
                   chunk));
        TRY(s2_decode_chunk(type, bytes_slice(chunk), &reader->decompressed));
    }
    *out_piece = bytes_slice(&reader->decompressed);
    return OK;
}

/* --- reading --- */

static void begin_part_with(struct version_reader *reader, uint64_t offset)
{
    const struct xl_part *part = reader->parts;
    uint64_t plain_start = 0, stored_start = 0;
    for (; offset >= plain_start + part->plain_bytes; part++) {
        plain_start += part->plain_bytes;
        stored_start += part->stored_bytes;
    }
    part_reader_begin(&reader->part, reader->stored, reader->choice, *part, stored_start);
    if (reader->encryption != MINIO_PLAIN)
        minio_part_key(reader->object_key, reader->choice->version, part->number, reader->part_key);
    reader->is_positioned = true;
    reader->offset = plain_start;
    reader->part_end = plain_start + part->plain_bytes;
    reader->package_number = 0;
    reader->stored_rest = reader->decrypted_rest = reader->plain_rest = slice_of(NULL, 0);
}

static enum err read_range(struct version_reader *reader, uint64_t offset, uint64_t end,
                           struct bytes *out)
{
    while (offset < end) {
        if (!reader->is_positioned || offset < reader->offset || offset >= reader->part_end)
            begin_part_with(reader, offset);
        struct slice *rest = &reader->plain_rest;
        if (rest->bytes == 0)
            TRY(next_plain(reader, rest));
        if (rest->bytes == 0 || rest->bytes > reader->part_end - reader->offset)
            return FAIL(ERR_CORRUPT, "a part has the wrong size");
        bool skips = reader->offset < offset;
        struct slice piece = slice_first(*rest, (skips ? offset : end) - reader->offset);
        if (!skips) {
            bytes_append(out, piece);
            offset += piece.bytes;
        }
        *rest = slice_skip(*rest, piece.bytes);
        reader->offset += piece.bytes;
    }
    return OK;
}

enum err version_reader_read(struct version_reader *reader, uint64_t offset, uint64_t bytes,
                             struct bytes *out)
{
    TRY(reader->obstacle);
    assert(offset + bytes <= reader->bytes);
    enum err err = read_range(reader, offset, offset + bytes, out);
    if (err == OK)
        return OK;
    reader->is_positioned = false;
    reader->cause = err == ERR_BUSY
                        ? "out of file descriptors or memory; raise ulimit -n"
                        : "too much of its data is missing, unreadable or corrupt; add the missing "
                          "drives, or restore it from a backup";
    return err == ERR_BUSY ? err : ERR_LOCKED;
}
