/* See gcs_crc.h. */
#include "gcs_crc.h"

#include "admission.h"
#include "gcs_preconditions.h"
#include "meta/prefix_crc.h"
#include "object_read.h"
#include "runtime/deadline.h"

#define REQUESTED_NS_MAX (10 * IO_NS_PER_S) /* the Java client waits for 20 seconds */
#define INCIDENTAL_NS_MAX IO_NS_PER_S
#define STEP_NS_MAX (2 * IO_NS_PER_S) /* beyond those, for the last piece and for the commit */
enum { INCIDENTAL_BYTES_MAX = 32 << 20 };

struct computation {
    struct gcs_read read;
    const struct object *wanted;
    uint64_t until_ns;
    bool holds_memory;
    struct object_checksum checksum; /* not masked */
};

static enum s3_error add_piece(struct io *io, void *argument, struct buf *buf, size_t offset,
                               size_t bytes)
{
    struct computation *computation = argument;
    prefix_crc_update(&computation->checksum.crc32c, buf_slice(buf, offset, bytes));
    return io_now_ns(io) < computation->until_ns ? S3_OK : S3_SLOW_DOWN;
}

static enum s3_error read_rest(struct io *io, struct context *context, const struct object *object,
                               const struct encryption *encryption, struct computation *computation)
{
    uint64_t offset = computation->checksum.crc32c.bytes;
    struct range rest = {offset, object->bytes - offset};
    AUTO(object_reader) reader = NULL;
    /* A short read would wait for the budget of which a listing holds a part (I330). */
    context->is_admitted |= computation->holds_memory && rest.bytes <= TRANSFER_PIECE_BYTES_MAX;
    TRY(s3_error_from(
        object_reader_open(io, context, object, encryption, rest, &context->guard, &reader),
        "object extents"));
    return object_reader_run(io, reader, add_piece, computation);
}

static enum s3_error compute(struct io *io, struct context *context, void *argument)
{
    struct computation *computation = argument;
    struct meta_client *meta = context->gateway->options.meta;
    AUTO(object) object = NULL;
    AUTO_VALUE(encryption) encryption = {0};
    context_guard_begin(io, context);
    TRY(gcs_read_find(io, context, &computation->read, &object));
    if (!object_etag_equal(&object->etag, &computation->wanted->etag))
        return S3_FAIL(S3_PRECONDITION_FAILED, "the version has been repaired meanwhile");
    TRY(encryption_open_object(io, context, object, ENCRYPTION_NEED_DATA, &encryption));
    computation->checksum = object->checksum;
    if (gcs_hashes_of(&object->etag, &object->checksum, object->bytes, true).crc32c[0] != '\0')
        return S3_OK;
    enum s3_error error = read_rest(io, context, object, &encryption, computation);
    struct prefix_crc stored =
        encryption_convert_checksum(&encryption, &object->etag, &computation->checksum).crc32c;
    if (stored.bytes > object->checksum.crc32c.bytes) {
        SCOPED_DETACHED_TIMEOUT(io, STEP_NS_MAX);
        (void)meta_version_extend_crc(io, meta, object, stored); /* or it is computed again */
    }
    return error;
}

static bool admit_incidental(struct gcs_call *call, const struct object *object)
{
    uint64_t bytes = object->bytes - object->checksum.crc32c.bytes;
    if (bytes > INCIDENTAL_BYTES_MAX - call->crc_read_bytes)
        return false;
    call->crc_read_bytes += bytes;
    return true;
}

void gcs_crc_supply(struct io *io, struct gcs_call *call, const struct object *object,
                    enum gcs_crc_effort effort, struct gcs_hashes *hashes)
{
    struct context *context = call->context;
    if (hashes->crc32c[0] != '\0' || call->omits_crc)
        return;
    bool is_incidental = effort == GCS_CRC_INCIDENTAL;
    uint64_t now_ns = io_now_ns(io);
    struct computation computation = {
        .read = {slice_of_text(context->bucket.name), object->key, object->stamp,
                 .has_content = true, .is_aside = true},
        .wanted = object,
        .until_ns =
            context->exchange->started_ns + (is_incidental ? INCIDENTAL_NS_MAX : REQUESTED_NS_MAX),
        .holds_memory = context->inner->documents.bytes > 0 || context->upload.bytes > 0,
    };
    if (now_ns >= computation.until_ns || (is_incidental && !admit_incidental(call, object)))
        return;
    SCOPED_TIMEOUT(io, computation.until_ns - now_ns + STEP_NS_MAX);
    /* Metadata stays readable without the data or its key. A download fails by itself. */
    (void)gcs_read_run(io, context, &computation.read, compute, &computation);
    s3_failure_deinit(&context->failure);
    context->failure = (struct s3_failure){0};
    struct gcs_hashes found =
        gcs_hashes_of(&object->etag, &computation.checksum, object->bytes, true);
    memcpy(hashes->crc32c, found.crc32c, sizeof found.crc32c);
}
