/* Policies in MinIO's dialect, and claims (s3/policy_dialect.h). */
#include "s3/policy_dialect.h"

#include "base/array.h"
#include "base/mem.h"
#include "s3/minio_policy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ALLOW(actions, more) "{'Effect':'Allow','Action':[" actions "]" more "}"
#define DENY(actions, more) "{'Effect':'Deny','Action':[" actions "]" more "}"
#define ON(pattern) ",'Resource':'arn:aws:s3:::" pattern "'"
#define NOT_ON(pattern) ",'NotResource':'arn:aws:s3:::" pattern "'"
#define WHEN(comparison, key, value)                                                               \
    ON("*") ",'Condition':{'" comparison "':{'" key "':'" value "'}}"
#define ANY "'s3:*'"
#define NO_BUCKET slice_of(NULL, 0)

/* The statements are written with single quotes. */
static char *text_of(const char *statements)
{
    char *text = mem_format("{'Version':'2012-10-17','Statement':[%s]}", statements);
    for (char *quote = strchr(text, '\''); quote != NULL; quote = strchr(quote, '\''))
        *quote = '"';
    return text;
}

static bool claim(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    static const char *const claims[][2] = {{"jwt:sub", "ann"},
                                            {"minio:username", "ann"},
                                            {"jwt:name", ""},
                                            {"minio:groups", "a"},
                                            {"minio:groups", "b"}};
    (void)context;
    for (size_t i = 0; i < COUNT_OF(claims); i++) {
        *out_value = slice_of_text(claims[i][1]);
        if (slice_equal_text(name, claims[i][0]) && index-- == 0)
            return true;
    }
    return false;
}

static bool is_unknown(const void *caller, struct slice name)
{
    (void)caller;
    return slice_equal_text(name, "jwt:email");
}

static enum s3_verdict judge(const struct s3_policy *policy, const char *action,
                             struct s3_policy_trace *trace)
{
    struct s3_policy_question question = {.action = action,
                                          .bucket = SLICE_LITERAL("b"),
                                          .key = SLICE_LITERAL("ann"),
                                          .value = claim,
                                          .is_unknown = is_unknown,
                                          .trace = trace};
    return s3_policy_judge(policy, &question);
}

static struct s3_policy *submit(enum s3_policy_form form, const char *statements)
{
    AUTO_STRING text = text_of(statements);
    struct s3_policy *policy = NULL;
    enum s3_error error = s3_policy_new_as(form, slice_of_text(text), NO_BUCKET, NULL, &policy);
    assert_int_equal(error, policy != NULL ? S3_OK : S3_MALFORMED_POLICY);
    return policy;
}

static void what_is_uncertain_denies(void **state)
{
    (void)state;
    static const struct {
        const char *members;
        bool allows, denies;
    } cases[] = {
        {ON("b/${jwt:sub}"), true, true},
        {ON("b/${ldap:username}"), true, true},
        {ON("b/${jwt:upn}*"), false, false},
        {ON("b/${jwt:name}*"), false, true},
        {ON("b/${jwt:groups}*"), false, true},
        {ON("b/${jwt:email}"), false, true},
        {ON("c/${jwt:email}"), false, false},
        {NOT_ON("b/${jwt:email}"), false, true},
        {WHEN("StringEquals", "jwt:email", "x"), false, true},
        {WHEN("StringNotEquals", "jwt:email", "x"), false, true},
        {WHEN("StringNotEquals", "jwt:sub", "${jwt:email}"), false, true},
        {WHEN("StringEqualsIgnoreCase", "jwt:sub", "\\u00c4"), false, true},
        {WHEN("StringEquals", "ldap:groups", "b"), true, true},
        {WHEN("StringNotEquals", "jwt:groups", "b"), false, false},
        {WHEN("ForAnyValue:StringNotEquals", "jwt:groups", "b"), false, false},
        {WHEN("ForAllValues:StringNotEquals", "jwt:groups", "b"), true, true},
    };
    for (size_t i = 0; i < 2 * COUNT_OF(cases); i++) {
        bool denies = i % 2 != 0;
        AUTO_STRING statement = mem_format("{'Effect':'%s','Action':'s3:*'%s}",
                                           denies ? "Deny" : "Allow", cases[i / 2].members);
        AUTO(s3_policy) policy = submit(S3_POLICY_MARKED, statement);
        bool applies = judge(policy, "s3:GetObject", NULL) != S3_VERDICT_NONE;
        if (applies != (denies ? cases[i / 2].denies : cases[i / 2].allows))
            fail_msg("%s", statement);
    }
}

static void no_denied_action_is_lost(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {DENY("'s3:PutObjectAcl'", ON("b/*")), "s3:PutObjectAcl"},
        {DENY("'s3:PutObjectAcl'", ON("b/a*")), "s3:PutObjectAcl"},
        {DENY("'s3:getobject'", ON("*")), "s3:GetObject"},
        {DENY("'s3:ReadSnapshot'", ON("*")), S3_READ_SNAPSHOT},
        {DENY("'s3:GetObject','admin:*'", ON("*")), "admin:CreateUser"},
        {DENY("'admin:UpdateServiceAccount'", ""), "admin:CreateServiceAccount"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO(s3_policy) policy = submit(S3_POLICY_MARKED, cases[i][0]);
        AUTO(s3_policy) copy = s3_policy_bounded(policy, NULL);
        s3_policy_unref(TAKE(policy));
        assert_int_equal(judge(copy, cases[i][1], NULL), S3_VERDICT_DENY);
    }
}

static void a_mistake_is_refused(void **state)
{
    (void)state;
    static const char *const cases[] = {
        DENY("'s3:GetObjects'", ON("*")),
        DENY("'GetObject'", ON("*")),
        DENY(ANY, ON("${jwt:roles}")),
        DENY(ANY, ON("a") NOT_ON("b")),
        DENY(ANY, WHEN("StringEquals", "jwt:roles", "a")),
        "{'Effect':'deny','Action':'s3:DeleteObjectVersion'" ON("*") "}",
        DENY(ANY, ON("*")) "],'Dialect':['minio'",
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_null(submit(S3_POLICY_MARKED, cases[i]));
}

static void a_trace_names_the_statement_as_written(void **state)
{
    (void)state;
    AUTO_VALUE(s3_policy_trace) trace = {0};
    AUTO(s3_policy) policy = submit(
        S3_POLICY_MARKED, ALLOW("'s3:PutObject'", ON("*")) "," DENY("'s3:GetObject'", ON("*")));
    assert_int_equal(judge(policy, "s3:GetObjectVersion", &trace), S3_VERDICT_DENY);
    assert_int_equal(trace.statement_number, 2);
    assert_null(strstr(trace.statement, "GetObjectVersion"));
}

static void a_translation_that_is_submitted_again_gains_no_tagging(void **state)
{
    (void)state;
    json_auto_t *notes = json_array();
    json_auto_t *document = json_pack("{s:{s:s, s:s, s:s}}", "Statement", "Effect", "Allow",
                                      "Action", "s3:PutObject", "Resource", "arn:aws:s3:::*");
    json_auto_t *translation =
        minio_policy_translate_v11(document, MINIO_POLICY_OF_IDENTITY, notes);
    AUTO_STRING text = json_dumps(translation, JSON_COMPACT);
    AUTO(s3_policy) again = NULL;
    assert_int_equal(
        s3_policy_new_as(S3_POLICY_MARKED, slice_of_text(text), NO_BUCKET, NULL, &again), S3_OK);
    assert_int_equal(judge(again, "s3:PutObjectTagging", NULL), S3_VERDICT_NONE);
}

static void a_variable_that_was_stored_without_effect_stays_so(void **state)
{
    (void)state;
    AUTO_STRING text = text_of(ALLOW(ANY, ON("b/${jwt:sub}")));
    AUTO(s3_policy) submitted = submit(S3_POLICY_PLAIN, ALLOW(ANY, ON("b/${jwt:sub}")));
    AUTO(s3_policy) stored = NULL;
    assert_int_equal(s3_policy_new(slice_of_text(text), NO_BUCKET, NULL, &stored), S3_OK);
    assert_int_equal(judge(stored, "s3:GetObject", NULL), S3_VERDICT_NONE);
    assert_int_equal(judge(submitted, "s3:GetObject", NULL), S3_VERDICT_ALLOW);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_uncertain_denies),
        cmocka_unit_test(no_denied_action_is_lost),
        cmocka_unit_test(a_mistake_is_refused),
        cmocka_unit_test(a_trace_names_the_statement_as_written),
        cmocka_unit_test(a_translation_that_is_submitted_again_gains_no_tagging),
        cmocka_unit_test(a_variable_that_was_stored_without_effect_stays_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
