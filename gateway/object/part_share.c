/* See part_share.h. */
#include "part_share.h"

#include "meta/pack.h"
#include "meta/part_copy.h"
#include "multipart.h"
#include "object_rewrite.h"

static bool is_compatible(const struct part_source *source, const struct upload *upload)
{
    const struct object *object = source->object;
    return source->range.bytes > 0 && !object_is_small(object) &&
           object->storage_class == upload->storage_class && object->encryption.bytes == 0 &&
           upload->encryption.bytes == 0;
}

/* The number of the part that has the byte at `offset`. */
static enum err part_at(struct io *io, struct meta_client *meta, const struct object *object,
                        uint64_t offset, uint32_t *out_number)
{
    AUTO(extent_page) page = NULL;
    TRY(meta_object_extents(io, meta, object, offset, 1, &page));
    if (page->count == 0 || page->extents[0].part_number == 0)
        return FAIL(ERR_CORRUPT, "the copy source has a gap");
    *out_number = page->extents[0].part_number;
    return OK;
}

/* The part that contains the whole range. *part is unchanged if there is none. ERR_STALE. */
static enum err find_part(struct io *io, struct meta_client *meta, const struct part_source *source,
                          struct part *part)
{
    const struct object *object = source->object;
    if (object->layout == LAYOUT_BLOCKS) {
        *part = (struct part){
            .bytes = object->bytes, .etag = object->etag, .checksum = object->checksum};
        return OK;
    }
    uint32_t first = 0;
    uint32_t last = 0;
    TRY(part_at(io, meta, object, source->range.offset, &first));
    TRY(part_at(io, meta, object, source->range.offset + source->range.bytes - 1, &last));
    if (first != last)
        return OK;
    AUTO(part_page) page = NULL;
    TRY(meta_object_parts(io, meta, object, first - 1, 1, &page));
    if (page->count == 0 || page->parts[0].number != first)
        return FAIL(ERR_CORRUPT, "the copy source lacks part=%u", first);
    *part = page->parts[0];
    return OK;
}

/* A part with a CRC32C may be of a resumable upload, whose ETags are not the MD5s of its parts
 * (multipart_put_next_part). */
static bool has_digests(const struct part *part, enum checksum_algorithm algorithm)
{
    return part->checksum.algorithm == algorithm && part->checksum.type == CHECKSUM_FULL_OBJECT &&
           part->etag.part_count == 0 && (part->number == 0 || algorithm != CHECKSUM_CRC32C);
}

static enum s3_error compute_digests(struct io *io, struct context *context,
                                     struct object_reader *reader,
                                     enum checksum_algorithm algorithm, struct part *part)
{
    struct digest_values values;
    TRY(object_digest(io, context, reader, DIGEST_MD5 | digest_bit(algorithm), &values));
    struct checksum checksum = digest_checksum(&values, algorithm);
    struct prefix_crc crc32c = part->checksum.crc32c;
    part->checksum = checksum_to_object(&checksum);
    part->checksum.crc32c = crc32c;
    part->etag = (struct object_etag){0};
    memcpy(part->etag.md5, values.md5, sizeof part->etag.md5);
    return S3_OK;
}

static enum s3_error unless_raced(enum err err, enum share_outcome *out_outcome)
{
    if (err != ERR_STALE && err != ERR_MOVED)
        return s3_error_from(err, "part copy");
    *out_outcome = SHARE_RACED;
    return S3_OK;
}

static enum s3_error commit(struct io *io, struct context *context, const struct part *part,
                            struct part_copy *copy, enum share_outcome *out_outcome,
                            struct object_stored *out_stored)
{
    copy->source_part_number = part->number;
    copy->source_part_id = part->id;
    copy->etag = part->etag;
    copy->checksum = part->checksum;
    struct object_written written;
    enum err err = meta_part_copy(io, context->gateway->options.meta, copy, &written);
    if (err != OK)
        return err == ERR_NOT_FOUND ? multipart_missing(context) : unless_raced(err, out_outcome);
    *out_outcome = SHARE_DONE;
    *out_stored = (struct object_stored){
        .written = written, .bytes = part->bytes, .etag = part->etag, .checksum = part->checksum};
    return S3_OK;
}

enum s3_error part_share(struct io *io, struct context *context, const struct part_source *source,
                         const struct upload *upload, uint32_t number,
                         enum share_outcome *out_outcome, struct object_stored *out_stored)
{
    struct meta_client *meta = context->gateway->options.meta;
    const struct object *object = source->object;
    struct part_copy copy = {.source_bucket_id = object->bucket_id,
                             .source_key = object->key,
                             .source_stamp = object->stamp,
                             .source_serial = object_serial(object),
                             .bucket_id = context->bucket.id,
                             .key = upload->key,
                             .upload_id = upload->id,
                             .part_number = number,
                             .bytes = source->range.bytes};
    *out_outcome = SHARE_IMPOSSIBLE;
    if (!is_compatible(source, upload) || !meta_part_copy_is_possible(meta, &copy))
        return S3_OK;
    struct part part = {0};
    enum err err = find_part(io, meta, source, &part);
    if (err != OK)
        return unless_raced(err, out_outcome);
    if (part.bytes != source->range.bytes)
        return S3_OK;
    if (!has_digests(&part, multipart_algorithm(upload))) {
        AUTO(object_reader) reader = NULL;
        err = object_reader_open(io, context, object, NULL, source->range, source->guard, &reader);
        if (err != OK)
            return unless_raced(err, out_outcome);
        TRY(compute_digests(io, context, reader, multipart_algorithm(upload), &part));
    }
    read_guard_narrow(source->guard, NULL, 0); /* the commit checks that the source still exists */
    return commit(io, context, &part, &copy, out_outcome, out_stored);
}
