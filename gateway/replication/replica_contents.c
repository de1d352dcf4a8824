/* See replica_contents.h. */
#include "replica_contents.h"

#include "admission.h"
#include "authorize.h"
#include "authorize_kms.h"
#include "meta/chunks.h"
#include "meta/class_names.h"
#include "meta/prefix_rename.h"
#include "quota_check.h"
#include "s3/sigv4.h"
#include "transfer.h"

/* --- admission --- */

static enum s3_error find_class(struct io *io, struct replica_contents *contents)
{
    struct context *context = contents->context;
    struct slice name = contents->descriptor->storage_class;
    enum err err = meta_class_find(io, context->gateway->options.meta, name,
                                   &contents->copy.put.storage_class);
    if (err == ERR_NOT_FOUND)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_STORAGE_CLASS,
                           "cannot store the replica: the target has no storage class %.*s; add it "
                           "with `shale admin classes set`",
                           SLICE_PRINT(name));
    return s3_error_from(err, "storage class lookup");
}

/* A plaintext version gets the bucket's default encryption, like a PUT that asks for none. At a
 * standby that default is the primary's, which did not apply to it, so only the server's counts. */
static enum s3_error admit_plaintext(struct io *io, struct replica_contents *contents)
{
    struct context *context = contents->context;
    struct encryption *encryption = &contents->encryption;
    if (!contents->descriptor->is_from_site)
        TRY(encryption_requested(io, context, encryption));
    else if (context->gateway->options.s3.encrypts_by_default)
        encryption->settings = (struct sse_settings){.mode = SSE_S3, .by_default = true};
    if (encryption->settings.mode != SSE_NONE && !encryption->settings.by_default)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "cannot store the replica: only its descriptor can ask for encryption");
    return encryption_create_key(io, context, encryption);
}

static enum s3_error admit_customer_key(struct io *io, struct replica_contents *contents)
{
    struct context *context = contents->context;
    struct encryption *encryption = &contents->encryption;
    struct sse_bucket_rule rule;
    TRY(encryption_find_rule(io, context, &context->bucket, &encryption->bucket_rule, &rule));
    if (rule.blocks_customer_keys && !contents->descriptor->is_from_site)
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "cannot store the replica: the target bucket blocks SSE-C; allow it in "
                           "its encryption configuration");
    encryption->envelope.max = KMS_ENVELOPE_BYTES_MAX;
    bytes_append(&encryption->envelope, contents->descriptor->key);
    return S3_OK;
}

static enum s3_error admit_data_key(struct io *io, struct replica_contents *contents)
{
    struct context *context = contents->context;
    const struct descriptor *descriptor = contents->descriptor;
    const struct sse_settings *settings = &descriptor->encryption;
    struct encryption *encryption = &contents->encryption;
    if (!context->exchange->head.tls && !context->gateway->options.s3.allow_sse_c_over_http)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST,
                           "cannot store the replica: its data key needs an encrypted connection; "
                           "use HTTPS, and name a proxy that ends it in --trusted-proxy");
    if (settings->mode == SSE_KMS && !descriptor->is_from_site) {
        TRY(authorize_kms_choice(io, context, settings->key_id));
        TRY(authorize_kms(io, context, KMS_GENERATE_DATA_KEY, settings->key_id, &context->bucket,
                          s3_request_key(context->request)));
    }
    if (!descriptor->has_data)
        return encryption_check_rule(
            io, context,
            &(struct sse_bucket_rule){.mode = settings->mode, .key_id = settings->key_id});
    encryption->settings = *settings;
    memcpy(encryption->data_key.bytes, descriptor->key.data, sizeof encryption->data_key.bytes);
    return encryption_wrap_key(io, context, encryption);
}

enum s3_error replica_contents_admit(struct io *io, struct replica_contents *contents)
{
    struct context *context = contents->context;
    const struct descriptor *descriptor = contents->descriptor;
    enum sse_mode mode = descriptor->encryption.mode;
    TRY(find_class(io, contents));
    TRY(s3_error_from(storage_await_space(io, context->gateway->options.storage), "space"));
    if (!descriptor->is_from_site) {
        TRY(authorize_growth(io, context));
        TRY(quota_check(io, context, s3_request_key(context->request), 0, 0,
                        descriptor->version.bytes));
    }
    if (mode == SSE_NONE)
        return admit_plaintext(io, contents);
    return mode == SSE_CUSTOMER ? admit_customer_key(io, contents) : admit_data_key(io, contents);
}

/* --- the data --- */

static enum s3_error append_body(struct io *io, struct replica_contents *contents, uint64_t bytes)
{
    struct context *context = contents->context;
    while (bytes > 0) {
        size_t most = object_writer_piece_bytes(contents->writer);
        size_t piece_bytes = bytes < most ? (size_t)bytes : most;
        TRY(s3_error_from(intent_keeper_check(contents->keeper), "intent renewal"));
        AUTO(buf) buf = reserved_buf(context, piece_bytes);
        TRY(replica_body_read(io, contents->body, buf->data, piece_bytes));
        aead_associate(&contents->tag, buf_slice(buf, 0, piece_bytes));
        TRY(object_writer_append(io, contents->writer, buf, 0, piece_bytes));
        bytes -= piece_bytes;
    }
    return S3_OK;
}

static bool is_ciphertext(const struct replica_contents *contents)
{
    return contents->descriptor->encryption.mode != SSE_NONE;
}

/* That of a ciphertext is in its stored form already. */
static struct object_checksum stored_checksum(const struct replica_contents *contents,
                                              const struct object_etag *etag,
                                              const struct object_checksum *checksum)
{
    return is_ciphertext(contents)
               ? *checksum
               : encryption_convert_checksum(&contents->encryption, etag, checksum);
}

/* Write an object or a part of put->bytes with a new contents->writer, and fill in the rest. */
static enum s3_error write_run(struct io *io, struct replica_contents *contents,
                               uint32_t part_number, struct object_put *put)
{
    struct context *context = contents->context;
    uint64_t plain_bytes = put->bytes;
    uint64_t sent_bytes = is_ciphertext(contents) ? chunks_stored_bytes(plain_bytes) : plain_bytes;
    TRY(object_writer_new(io, context, s3_request_key(context->request), contents->copy.intent,
                          part_number, contents->copy.put.storage_class,
                          is_ciphertext(contents) ? NULL : &contents->encryption, sent_bytes,
                          &contents->writer));
    TRY(append_body(io, contents, sent_bytes));
    TRY(object_writer_finish(io, contents->writer, put));
    put->bytes = plain_bytes;
    put->encryption = bytes_slice(&contents->encryption.envelope);
    return S3_OK;
}

/* A transfer_commit_fn. */
static enum s3_error commit_part(struct io *io, void *argument, struct part *part,
                                 struct object_writer *writer, struct object_put *put)
{
    const struct replica_contents *contents = argument;
    uint32_t number = part->number == 0 && put->encryption.bytes == 0 ? 1 : part->number;
    enum err err = meta_rename_part(io, contents->context->gateway->options.meta,
                                    contents->copy.intent, number, put);
    TRY(s3_error_from(err == ERR_OUTCOME_UNKNOWN ? ERR_TIMEOUT : err, "replica part"));
    object_writer_committed(writer);
    return S3_OK;
}

static enum s3_error write_part(struct io *io, struct replica_contents *contents,
                                const struct part *part)
{
    const struct gateway_options *options = &contents->context->gateway->options;
    uint32_t number =
        part->number == 1 && contents->descriptor->has_unnumbered_part ? 0 : part->number;
    struct object_put put = {.bytes = part->bytes,
                             .etag = part->etag,
                             .checksum = stored_checksum(contents, &part->etag, &part->checksum)};
    TRY(s3_error_from(storage_await_space(io, options->storage), "space"));
    TRY(write_run(io, contents, number, &put));
    TRY(commit_part(io, contents, &(struct part){.number = number}, contents->writer, &put));
    object_writer_free(TAKE(contents->writer));
    return S3_OK;
}

static enum s3_error begin_parts(struct io *io, struct replica_contents *contents)
{
    struct context *context = contents->context;
    struct meta_client *meta = context->gateway->options.meta;
    struct rename_copy *copy = &contents->copy;
    copy->has_parts = true;
    enum err err =
        meta_prefix_begin_parts(io, meta, context->bucket.id, copy->put.key, &copy->intent);
    TRY(context_written(context, &copy->put.conditions, err, "replica parts"));
    return s3_error_from(intent_keeper_start(io, &context->fibers, meta, context->bucket.id,
                                             copy->put.key, copy->intent, &contents->keeper),
                         "intent renewal");
}

static enum s3_error write_parts(struct io *io, struct replica_contents *contents)
{
    TRY(begin_parts(io, contents));
    for (uint32_t i = contents->descriptor->omitted_runs; i < contents->descriptor->part_count; i++)
        TRY(write_part(io, contents, &contents->descriptor->parts[i]));
    return S3_OK;
}

enum s3_error replica_contents_receive(struct io *io, struct replica_contents *contents)
{
    struct context *context = contents->context;
    const struct descriptor *descriptor = contents->descriptor;
    struct object_put *put = &contents->copy.put;
    put->bucket_id = context->bucket.id;
    put->key = s3_request_key(context->request);
    put->bytes = descriptor->version.bytes;
    put->etag = descriptor->version.etag;
    put->checksum = stored_checksum(contents, &put->etag, &descriptor->checksum);
    put->encryption = bytes_slice(&contents->encryption.envelope);
    wire_tag_begin(&contents->tag, s3_request_chunk_signing(context->request), false);
    if (descriptor->omitted_runs < descriptor_run_count(descriptor))
        TRY(descriptor->part_count > 0 ? write_parts(io, contents)
                                       : write_run(io, contents, 0, put));
    uint8_t tag[WIRE_TAG_BYTES];
    TRY(replica_body_read(io, contents->body, tag, sizeof tag));
    if (!aead_verify(&contents->tag, tag))
        return S3_FAIL_SAY(&context->failure, S3_BAD_DIGEST,
                           "cannot store the replica: its data was altered on the way");
    return S3_OK;
}

enum s3_error replica_contents_copy_base(struct io *io, struct replica_contents *contents)
{
    AUTO(object) base = TAKE(contents->base);
    struct object_put *put = &contents->copy.put;
    struct transfer transfer = {.context = contents->context,
                                .source_bucket_id = base->bucket_id,
                                .source_stamp = base->stamp,
                                .source_serial = object_serial(base),
                                .source_key = base->key,
                                .key = put->key,
                                .storage_class = put->storage_class};
    if (contents->descriptor->part_count == 0) {
        TRY(transfer_whole(io, &transfer, base, put, &contents->writer));
        put->encryption = bytes_slice(&contents->encryption.envelope);
        return S3_OK;
    }
    struct part whole = {
        .number = 1, .bytes = base->bytes, .etag = base->etag, .checksum = base->checksum};
    struct part_page single = {.parts = &whole, .count = 1};
    AUTO(part_page) page = NULL;
    TRY(transfer_list_parts(io, &transfer, base, &page));
    if (!contents->copy.has_parts)
        TRY(begin_parts(io, contents));
    transfer.keeper = contents->keeper;
    return transfer_parts(io, &transfer, base, page->count > 0 ? page : &single,
                          contents->copy.intent, commit_part, contents);
}

void replica_contents_end(struct io *io, struct replica_contents *contents, bool is_stored)
{
    const struct rename_copy *copy = &contents->copy;
    if (is_stored && contents->writer != NULL)
        object_writer_committed(contents->writer);
    object_writer_free(contents->writer);
    intent_keeper_free(contents->keeper);
    encryption_deinit(&contents->encryption);
    aead_deinit(&contents->tag);
    object_free(contents->base);
    if (!is_stored && copy->intent != 0)
        (void)meta_intent_drop(io, contents->context->gateway->options.meta, copy->put.bucket_id,
                               copy->put.key, copy->intent); /* or it expires */
}
