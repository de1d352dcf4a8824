/* ServerSideEncryptionConfiguration: one rule. */
#include "document.h"

enum { CONFIGURATION = 1, RULE, DEFAULT, ALGORITHM, KEY_ID, BUCKET_KEY, BLOCKED, BLOCKED_TYPE };
static const struct element elements[] = {
    {0, "ServerSideEncryptionConfiguration", CONFIGURATION, false, false},
    {CONFIGURATION, "Rule", RULE, false, false},
    {RULE, "ApplyServerSideEncryptionByDefault", DEFAULT, false, false},
    {DEFAULT, "SSEAlgorithm", ALGORITHM, true, false},
    {DEFAULT, "KMSMasterKeyID", KEY_ID, true, false},
    {RULE, "BucketKeyEnabled", BUCKET_KEY, true, false},
    {RULE, "BlockedEncryptionTypes", BLOCKED, false, false},
    {BLOCKED, "EncryptionType", BLOCKED_TYPE, true, true},
};

static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    (void)text;
    struct sse_bucket_rule *rule = &parser->body.encryption;
    if (node == ALGORITHM && slice_equal_text(trimmed, "aws:kms:dsse")) {
        body_unimplemented(parser);
    } else if (node == ALGORITHM) {
        rule->mode = body_one_of(parser, trimmed, "AES256", "aws:kms") ? SSE_S3 : SSE_KMS;
    } else if (node == KEY_ID && trimmed.bytes > SSE_KEY_ID_BYTES_MAX) {
        body_malformed(parser, "KMSMasterKeyID is longer than %d bytes", SSE_KEY_ID_BYTES_MAX);
    } else if (node == KEY_ID) {
        rule->key_id = body_keep_text(parser, trimmed);
    } else if (node == BUCKET_KEY) {
        rule->has_bucket_key = true;
        body_set_bool(parser, trimmed, &rule->bucket_key);
    } else {
        rule->has_blocked_types = true;
        rule->blocks_customer_keys |= body_one_of(parser, trimmed, "SSE-C", "NONE");
    }
}

static void end(struct body_parser *parser, unsigned node)
{
    const struct sse_bucket_rule *rule = &parser->body.encryption;
    if (node == CONFIGURATION)
        body_require(parser, RULE, "ServerSideEncryptionConfiguration without Rule");
    if (node == RULE && !rule->has_blocked_types && !rule->has_bucket_key)
        body_require(parser, DEFAULT, "Rule without ApplyServerSideEncryptionByDefault");
    if (node == DEFAULT)
        body_require(parser, ALGORITHM, "ApplyServerSideEncryptionByDefault without SSEAlgorithm");
    if (node == DEFAULT && rule->mode == SSE_S3 && rule->key_id.bytes > 0)
        body_fail(parser, s3_fail_argument(parser->failure, "ApplyServerSideEncryptionByDefault",
                                           rule->key_id,
                                           "a KMSMasterKeyID is not applicable if the default sse "
                                           "algorithm is not aws:kms or aws:kms:dsse"));
}

const struct document document_encryption = {
    DOCUMENT_ELEMENTS(elements),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = 64 << 10,
    .text = take_text,
    .end = end,
};
