/* PutBucketEncryption and GetBucketEncryption. */
#include "authorize_kms.h"
#include "bucket_config.h"
#include "bucket_request.h"
#include "encryption.h"
#include "operations.h"
#include "xml_body.h"

enum s3_error op_put_bucket_encryption(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(body_parser) parser = NULL;
    const struct body *body;
    TRY(xml_body_read(io, context, BODY_ENCRYPTION, &parser, &body));
    if (body->encryption.mode == SSE_KMS)
        TRY(authorize_kms_choice(io, context, body->encryption.key_id));
    TRY(encryption_check_rule(io, context, &body->encryption));
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    sse_bucket_rule_encode(&body->encryption, &value);
    TRY(bucket_request_configure(io, context, BUCKET_CONFIG_ENCRYPTION, bytes_slice(&value)));
    return context_respond_empty(io, context, 200);
}

static void write_rule(struct xml_writer *xml, const struct sse_bucket_rule *rule)
{
    xml_open(xml, "Rule");
    if (rule->mode != SSE_NONE) {
        xml_open(xml, "ApplyServerSideEncryptionByDefault");
        xml_element_text(xml, "SSEAlgorithm", sse_algorithm_name(rule->mode));
        if (rule->key_id.bytes > 0)
            xml_element(xml, "KMSMasterKeyID", rule->key_id);
        xml_close(xml);
    }
    if (rule->has_bucket_key)
        xml_element_bool(xml, "BucketKeyEnabled", rule->bucket_key);
    if (rule->has_blocked_types) {
        xml_open(xml, "BlockedEncryptionTypes");
        xml_element_text(xml, "EncryptionType", rule->blocks_customer_keys ? "SSE-C" : "NONE");
        xml_close(xml);
    }
    xml_close(xml);
}

enum s3_error op_get_bucket_encryption(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    struct sse_bucket_rule rule;
    TRY(bucket_config_get(io, context, BUCKET_CONFIG_ENCRYPTION,
                          S3_SERVER_SIDE_ENCRYPTION_CONFIGURATION_NOT_FOUND, &value));
    TRY(s3_error_from(sse_bucket_rule_decode(bytes_slice(&value), &rule), "default encryption"));
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    struct xml_writer xml = xml_document(&document, "ServerSideEncryptionConfiguration", true);
    write_rule(&xml, &rule);
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}
