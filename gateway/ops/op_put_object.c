/* PutObject: check, stream, verify, make durable, commit, answer. */
#include "attributes.h"
#include "bucket_lifecycle.h"
#include "context_class.h"
#include "context_events.h"
#include "encryption.h"
#include "imported.h"
#include "object_writer.h"
#include "operations.h"
#include "protection.h"
#include "quota_check.h"
#include "tag_set.h"
#include "version_id.h"

static enum s3_error refuse_early(struct io *io, struct context *context, struct object_put *put)
{
    TRY(context_bucket(io, context));
    TRY(context_refuse_unsupported(context));
    TRY(context_class_requested(io, context, &put->storage_class));
    TRY(context_write_conditions(context, &put->conditions));
    return imported_conditions(io, context, &put->conditions);
}

enum s3_error op_put_object(struct io *io, struct context *context)
{
    struct object_put put = {0};
    TRY(refuse_early(io, context, &put));
    AUTO_VALUE(encryption) encryption = {0};
    TRY(encryption_requested(io, context, &encryption));
    AUTO_VALUE(bytes) acl = {0};
    TRY(protection_read(io, context, &acl, &put.protection));
    AUTO_VALUE(bytes) attributes = {.max = META_ATTRIBUTES_BYTES_MAX};
    TRY(attributes_from_request(context, &attributes));
    TRY(imported_add_origin(io, context, &attributes));
    AUTO_VALUE(bytes) tags = {.max = TAGS_BYTES_MAX};
    TRY(tag_set_from_header(context, &tags));

    AUTO(body_reader) reader = NULL;
    struct body_expectation expectation = {.md5 = !encryption_hides_digests(&encryption),
                                           .checksum = CHECKSUM_CRC64NVME};
    TRY(body_reader_new(io, context, &expectation, &reader));
    TRY(quota_check(io, context, s3_request_key(context->request), 0, 0,
                    body_reader_expected_bytes(reader)));
    TRY(encryption_create_key(io, context, &encryption));
    AUTO(object_writer) writer = NULL;
    TRY(object_writer_new(io, context, s3_request_key(context->request), 0, 0, put.storage_class,
                          &encryption, body_reader_expected_bytes(reader), &writer));
    TRY(body_store(io, context, reader, writer, &put));

    put.attributes = bytes_slice(&attributes);
    put.tags = bytes_slice(&tags);
    struct object_written written;
    storage_demand_begin(io, context->gateway->options.storage);
    enum err err = meta_object_put(io, context_event_client(context), &put, &written);
    storage_demand_end(io, context->gateway->options.storage);
    TRY(context_written(context, &put.conditions, err, "object put"));
    object_writer_committed(writer);

    version_id_written(context, &written);
    lifecycle_written_header(io, context, put.tags, put.bytes, &written);
    context_etag_header(context, &put.etag);
    struct object_checksum checksum =
        encryption_convert_checksum(&encryption, &put.etag, &put.checksum);
    context_checksum_headers(context, &checksum, 0, checksum.type);
    encryption_headers(context, &encryption);
    return context_respond_empty(io, context, 200);
}
