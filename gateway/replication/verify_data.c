/* See verification.h. */
#include "verification.h"

#include "base/mem.h"

#include <inttypes.h>

enum {
    RANGE_BYTES_MAX = 4 << 20,
    ERROR_BYTES_MAX = 64 << 10, /* an error document takes the place of the data */
};

static uint64_t range_bytes(const struct verification *run, const struct version_progress *progress,
                            uint64_t rest)
{
    uint64_t rate = run->bytes_per_second;
    uint64_t most = rate != 0 && rate < RANGE_BYTES_MAX ? rate : RANGE_BYTES_MAX;
    /* A cursor can continue an MD5 only between its blocks. */
    uint64_t excess = (progress->etags.md5.bytes + most) % MD5_BLOCK_BYTES;
    most -= excess < most ? excess : 0;
    return rest < most ? rest : most;
}

/* *out_equal_bytes: the length of the common beginning. */
static enum err compare_range(struct io *io, struct version_source *source, struct slice remote,
                              uint64_t *out_equal_bytes)
{
    for (*out_equal_bytes = 0; remote.bytes > 0;) {
        struct slice piece;
        TRY(version_source_read(io, source, remote.bytes, &piece));
        if (!slice_starts_with(remote, piece)) {
            for (size_t i = 0; piece.data[i] == remote.data[i]; i++)
                ++*out_equal_bytes;
            return OK;
        }
        *out_equal_bytes += piece.bytes;
        remote = slice_skip(remote, piece.bytes);
    }
    return OK;
}

/* The next part that has an ETag of its own, or the whole object. */
static enum err find_part(struct io *io, struct verification *run, const struct object *object,
                          uint64_t after, struct part *out_part)
{
    AUTO(part_page) page = NULL;
    *out_part = (struct part){.bytes = object->bytes, .etag = object->etag};
    if (object->etag.part_count == 0)
        return OK;
    enum err err = meta_object_parts(io, run->context.gateway->options.meta, object,
                                     (uint32_t)after, 1, &page);
    TRY(err == ERR_STALE ? ERR_NOT_FOUND : err);
    if (page->count == 0)
        return ERR_NOT_FOUND; /* the version is being deleted */
    *out_part = page->parts[0];
    return OK;
}

/* The replica was sent through the reader that it is compared with, so a fault of that reader would
 * be in both. The ETags were computed from what the client sent (I290). */
static enum err check_etags(struct io *io, struct verification *run, const struct object *object,
                            struct etag_progress *progress, struct slice data)
{
    while (data.bytes > 0 && progress->part != ETAG_UNCHECKED) {
        struct part part;
        TRY(find_part(io, run, object, progress->part, &part));
        struct slice piece = slice_first(data, part.bytes - progress->md5.bytes);
        md5_update(&progress->md5, piece);
        data = slice_skip(data, piece.bytes);
        if (progress->md5.bytes < part.bytes)
            break;
        uint8_t md5[MD5_BYTES];
        md5_value(&progress->md5, md5);
        if (memcmp(md5, part.etag.md5, sizeof md5) != 0)
            return ERR_MISMATCH;
        progress->part = part.number;
        md5_init(&progress->md5);
    }
    return OK;
}

static enum err compare_ranges(struct io *io, struct verification *run,
                               struct version_source *source, const char *id,
                               struct version_progress *progress,
                               struct explanation *out_difference)
{
    uint64_t total = source->object->bytes, *offset = &progress->offset;
    AUTO_STRING query = remote_key_query(NULL, id);
    AUTO_VALUE(bytes) data = {.max = RANGE_BYTES_MAX + ERROR_BYTES_MAX};
    do {
        uint64_t bytes = range_bytes(run, progress, total - *offset), equal_bytes = 0;
        uint64_t start_ns = io_now_ns(io);
        TRY(remote_key_call(io, &run->key,
                            (struct remote_request){.method = "GET",
                                                    .query = query,
                                                    .data = &data,
                                                    .range_offset = *offset,
                                                    .range_bytes = bytes,
                                                    .version = &(struct listed){.bytes = total}}));
        TRY(compare_range(io, source, bytes_slice(&data), &equal_bytes));
        run->page->compared_bytes += equal_bytes;
        *offset += equal_bytes;
        if (equal_bytes < bytes)
            *out_difference = explanation_of("its data differs at byte %" PRIu64, *offset);
        else
            TRY(check_etags(io, run, source->object, &progress->etags, bytes_slice(&data)));
        run->page->unconfirmed += *offset == total && progress->etags.part == ETAG_UNCHECKED;
        if (equal_bytes < bytes || *offset == total)
            *offset = 0;
        /* Afterwards, so that the limit also holds across pages. */
        if (run->bytes_per_second != 0)
            TRY(io_sleep_until(io, start_ns + bytes * IO_NS_PER_S / run->bytes_per_second));
    } while (*offset != 0 && io_now_ns(io) < run->until_ns);
    return OK;
}

enum err verify_data(struct io *io, struct verification *run, const struct object *object,
                     const char *id, struct version_progress *progress,
                     struct explanation *out_difference)
{
    uint64_t *offset = &progress->offset;
    AUTO_VALUE(encryption) encryption = {0};
    struct explanation obstacle = {0};
    if (*offset >= object->bytes) {
        *offset = 0;
        return OK;
    }
    TRY(plaintext_unlock(io, &run->context, object, &run->session.target, &encryption, &obstacle));
    if (obstacle.text[0] != '\0')
        return remote_key_refuse(&run->key, obstacle);
    if (*offset == 0) {
        bool has_md5s = !encryption_hides_digests(&encryption) &&
                        (object->etag.part_count == 0 || object->layout == LAYOUT_PARTS);
        progress->etags.part = has_md5s ? 0 : ETAG_UNCHECKED;
        md5_init(&progress->etags.md5);
    }
    struct version_source source = {0};
    enum err err = plaintext_open(
        io, &run->context, object, &encryption,
        (struct range){.offset = *offset, .bytes = object->bytes - *offset}, &source);
    if (err == OK)
        err = compare_ranges(io, run, &source, id, progress, out_difference);
    version_source_close(io, &source);
    return err;
}
