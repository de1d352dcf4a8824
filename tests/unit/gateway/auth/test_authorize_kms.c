/* Which statements deny the use of a named key (I146): authorize_kms.c and policy_kms.c. */
#include "authorize_kms.h"
#include "base/mem.h"
#include "s3/policy.h"
#include "service.h"

#define ALL_ON(resource) "\"Action\":\"kms:*\",\"Resource\":\"" resource "\""
#define ALL_IF(condition) "\"Action\":\"kms:*\",\"Condition\":" condition

static bool is_denied(struct io *io, const char *effect, const char *statement, const char *key_id)
{
    AUTO_STRING text = mem_format("{\"Statement\":{\"Effect\":\"%s\",%s}}", effect, statement);
    AUTO(s3_policy) policy = NULL;
    AUTO_VALUE(memory_exchange) memory = {0};
    assert_int_equal(s3_policy_new(slice_of_text(text), slice_of(NULL, 0), NULL, &policy), S3_OK);
    memory_exchange_init(&memory, "GET", SLICE_LITERAL("/data/report"), slice_of("", 0), 0);
    struct gateway gateway = {.options.s3.region = "eu-west-1"};
    struct context context = {
        .gateway = &gateway, .exchange = &memory.exchange, .session_policy = policy, .user = "ann"};
    struct bucket bucket = {.name = "data"};
    enum s3_error error = authorize_kms(io, &context, KMS_DECRYPT, slice_of_text(key_id), &bucket,
                                        SLICE_LITERAL("report"));
    s3_failure_deinit(&context.failure);
    assert_true(error == S3_OK || error == S3_ACCESS_DENIED);
    return error != S3_OK;
}

static void check_statements(struct io *io, void *unused)
{
    (void)unused;
    static const struct {
        const char *statement;
        bool denies_named, denies_default;
    } cases[] = {
        {"\"Action\":\"KMS:De*\"", true, true},
        {"\"Action\":\"kms:GenerateDataKey\"", false, false},
        {"\"Action\":\"*\",\"Resource\":\"*\"", false, false},
        {"\"NotAction\":\"s3:*\",\"Resource\":\"*\"", false, false},
        {ALL_ON("*"), true, true},
        {ALL_ON("arn:aws-cn:kms:cn-north-1:111122223333:key/finance"), true, false},
        {ALL_ON("arn:aws:kms:*:*:key/Finance"), false, false},
        {ALL_ON("arn:aws:kms:*:*:alias/aws/s3"), false, true},
        {ALL_ON("arn:minio:kms:::fin*"), true, false},
        {ALL_ON("arn:aws:s3:::data/rep*"), true, true},
        {ALL_ON("arn:aws:s3:::other/*"), false, false},
        {ALL_ON("arn:aws:sqs:*:*:finance"), false, false},
        {"\"Action\":\"kms:*\",\"NotResource\":\"arn:aws:kms:*:*:alias/finance\"", false, true},
        {ALL_IF("{\"StringNotEquals\":{\"kms:ViaService\":\"s3.eu-west-1.amazonaws.com\"}}"), false,
         false},
        {ALL_IF("{\"StringEquals\":{\"kms:CallerAccount\":\"" S3_ACCOUNT_ID "\"}}"), true, true},
        {ALL_IF("{\"ArnLike\":{\"kms:EncryptionContext:aws:s3:arn\":\"arn:aws:s3:::data/r*\"}}"),
         true, true},
        {ALL_IF("{\"ArnLike\":{\"kms:EncryptionContext:aws:s3:arn\":\"arn:aws:s3:::data/x*\"}}"),
         false, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *statement = cases[i].statement;
        if (is_denied(io, "Deny", statement, "finance") != cases[i].denies_named ||
            is_denied(io, "Deny", statement, "arn:aws:kms:a:1:key/finance") !=
                cases[i].denies_named ||
            is_denied(io, "Deny", statement, "alias/aws/s3") != cases[i].denies_default ||
            is_denied(io, "Allow", statement, "finance"))
            fail_msg("%s", statement);
    }
}

static void only_a_deny_that_names_the_action_and_key_refuses(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    service_with_meta(service, check_statements);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_deny_that_names_the_action_and_key_refuses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
