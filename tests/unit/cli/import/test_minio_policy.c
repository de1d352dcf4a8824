/* The form of translated policies, and the cases that test_import_minio.py does not compare with a
 * real MinIO. */
#include "s3/minio_policy.h"

#include "base/mem.h"
#include "equivalence.h"
#include "foreign_policy.h"
#include "minio_action.h"
#include "s3/policy.h"
#include "s3/policy_operation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

/* The statements are written with single quotes. */
static json_t *policy_of(const char *statements)
{
    AUTO_STRING text = mem_format("{'Version':'2012-10-17','Statement':[%s]}", statements);
    for (char *quote = strchr(text, '\''); quote != NULL; quote = strchr(quote, '\''))
        *quote = '"';
    json_t *policy = json_loads(text, 0, NULL);
    assert_non_null(policy);
    return policy;
}

#define ALLOW(members) "{'Effect':'Allow'," members "}"
#define DENY(members) "{'Effect':'Deny'," members "}"

#define ARN(pattern) "'arn:aws:s3:::" pattern "'"
#define ON(pattern) ",'Resource':" ARN(pattern)
#define ON_BOTH(bucket) ",'Resource':[" ARN(bucket) "," ARN(bucket "/*") "]"
#define WHEN(comparison, key, value) ",'Condition':{'" comparison "':{'" key "':" value "}}"
#define GET "'Action':['s3:GetObject','s3:GetObjectVersion']"
#define NOTHING DENY("'Sid':'NoEffect','Action':'s3:GetObjectTorrent','Resource':'*'")
#define PUBLIC "'Principal':'*','Action':'s3:GetObject'" ON("b/*")

struct example {
    const char *given, *expected; /* NULL: untranslatable */
    size_t note_count;
};

static void check_result(const struct example *example, json_t *result, const json_t *notes,
                         struct slice bucket)
{
    AUTO_STRING text = json_dumps(result, JSON_COMPACT);
    json_auto_t *expected = example->expected != NULL ? policy_of(example->expected) : NULL;
    if ((result == NULL) != (expected == NULL) || json_array_size(notes) != example->note_count ||
        (result != NULL && !equivalent_json(result, expected)))
        fail_msg("%s became %s with %zu notes", example->given, text != NULL ? text : "nothing",
                 json_array_size(notes));
    AUTO(s3_policy) parsed = NULL;
    if (json_array_size(json_object_get(result, "Statement")) > 0)
        assert_int_equal(s3_policy_new(slice_of_text(text), bucket, NULL, &parsed), S3_OK);
}

static void check_minio(const struct example *example, enum minio_policy_kind kind)
{
    json_auto_t *policy = policy_of(example->given);
    json_auto_t *notes = json_array();
    json_auto_t *result = minio_policy_translate_v11(policy, kind, notes);
    check_result(example, result, notes,
                 kind == MINIO_POLICY_OF_IDENTITY ? slice_of(NULL, 0) : SLICE_LITERAL("b"));
}

static void policies_of_users_keep_their_form_where_possible(void **state)
{
    (void)state;
    static const struct example examples[] = {
        {ALLOW("'Action':'s3:*'" ON("*")), ALLOW("'Action':'s3:*'" ON("*")), 0},
        {ALLOW("'Action':'s3:*'" ON_BOTH("b")), ALLOW("'Action':'s3:*'" ON_BOTH("b")), 0},
        {DENY("'Action':'s3:*'" ON("b/*")), DENY("'Action':'s3:*'" ON_BOTH("b")), 0},
        {ALLOW("'Action':'s3:GetObject'" ON("b/*")), ALLOW(GET ON("b/*")), 0},
        {ALLOW("'Action':'s3:GetObjectVersion'" ON("b/${aws:userid}/*")),
         ALLOW(GET ON("b/${aws:username}/*")), 0},
        {ALLOW("'Action':'s3:DeleteObjectVersion'" ON("*")), NOTHING, 0},
        {ALLOW("'Action':'s3:ListBucket'" ON("*-logs")), NOTHING, 0},
        {ALLOW("'Action':'s3:GetObject'" ON("*") WHEN("Null", "aws:Referer", "true")), NOTHING, 1},
        {DENY("'Action':'s3:GetObject'" ON("*") WHEN("Null", "aws:Referer", "true")),
         DENY(GET ON("*")), 1},
        {ALLOW("'Action':'admin:*'"), ALLOW("'Action':'admin:*'"), 0},
        {ALLOW("'Action':'admin:*'" ON("b")), ALLOW("'Action':'admin:*'" ON("b")), 1},
        {ALLOW("'Action':'*'" ON("*")), ALLOW("'Action':'s3:*'" ON("*")), 1},
        {DENY("'Action':'*'" ON("*")),
         DENY("'Action':'s3:*'" ON("*")) "," DENY("'NotAction':'s3:*','Resource':'*'"), 0},
        {ALLOW("'Action':'s3:*'" ON("b/${*}")), NULL, 1},
        {ALLOW("'Action':'s3:*'" ON("")), NULL, 1},
        {ALLOW("'Action':'s3:*'"), NULL, 1},
        {"7", NULL, 1},
    };
    for (size_t i = 0; i < sizeof examples / sizeof examples[0]; i++)
        check_minio(&examples[i], MINIO_POLICY_OF_IDENTITY);
}

static void bucket_policies_open_neither_versions_nor_more_to_signed_users(void **state)
{
    (void)state;
#define ERASE DENY("'Principal':'*','Action':'s3:DeleteObjectVersion'" ON("b/*"))
    check_minio(&(struct example){ERASE, ERASE, 1}, MINIO_POLICY_OF_BUCKET);
#define ONLY_ANN "'Principal':'*'," GET ON("b/*") WHEN("StringNotEquals", "aws:username", "'ann'")
    check_minio(&(struct example){ALLOW(PUBLIC), ALLOW(PUBLIC), 0}, MINIO_POLICY_OF_BUCKET);
    check_minio(&(struct example){ALLOW(PUBLIC), ALLOW(PUBLIC), 1},
                MINIO_POLICY_OF_VERSIONED_BUCKET);
    check_minio(&(struct example){DENY(PUBLIC), DENY("'Principal':'*'," GET ON("b/*")), 0},
                MINIO_POLICY_OF_BUCKET);
    check_minio(&(struct example){DENY(ONLY_ANN) "," ALLOW(PUBLIC), DENY(ONLY_ANN), 1},
                MINIO_POLICY_OF_BUCKET);
}

static void a_lost_legal_hold_is_found(void **state)
{
    (void)state;
    static const char *const statements[] = {ALLOW("'Action':'s3:PutObject'"),
                                             DENY("'Action':'s3:*Hold'"),
                                             ALLOW("'Action':'s3:Put*'"), DENY("'Action':'s3:*'")};
    for (size_t i = 0; i < sizeof statements / sizeof statements[0]; i++) {
        json_auto_t *policy = policy_of(statements[i]);
        assert_int_equal(minio_policy_limits_legal_holds(policy), i < 2);
    }
}

static bool no_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    (void)context;
    (void)name;
    (void)index;
    (void)out_value;
    return false;
}

/* The release of MinIO that the tests use cannot export NotAction. */
static void not_action_excludes_what_it_did_in_minio(void **state)
{
    (void)state;
#define ALL_BUT(action) ALLOW("'NotAction':'s3:" action "'" ON("b/*"))
#define ONLY_READS DENY("'NotAction':['s3:GetObject','s3:GetObjectVersion']" ON("*"))
    static const struct {
        const char *given, *action, *key;
        enum s3_verdict verdict;
    } cases[] = {
        {ALL_BUT("DeleteObject"), "s3:DeleteObjectVersion", "k", S3_VERDICT_NONE},
        {ALL_BUT("DeleteObject"), "s3:ListBucket", "", S3_VERDICT_ALLOW},
        {ALL_BUT("GetObjectVersion"), "s3:GetObject", "k", S3_VERDICT_NONE},
        {ALL_BUT("PutBucketPolicy"), "s3:PutObjectAcl", "k", S3_VERDICT_NONE},
        {ONLY_READS, "s3:GetObjectVersion", "k", S3_VERDICT_NONE},
        {ONLY_READS, "s3:PutBucketAcl", "", S3_VERDICT_DENY},
        {ONLY_READS, "admin:CreateUser", NULL, S3_VERDICT_DENY},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_auto_t *policy = policy_of(cases[i].given);
        json_auto_t *notes = json_array();
        json_auto_t *result = minio_policy_translate(policy, MINIO_POLICY_OF_IDENTITY, notes, NULL);
        AUTO_STRING text = json_dumps(result, JSON_COMPACT);
        AUTO(s3_policy) parsed = NULL;
        assert_int_equal(s3_policy_new(slice_of_text(text), slice_of(NULL, 0), NULL, &parsed),
                         S3_OK);
        struct s3_policy_question question = {.action = cases[i].action,
                                              .bucket =
                                                  slice_of_text(cases[i].key != NULL ? "b" : ""),
                                              .key = slice_of_text(cases[i].key),
                                              .value = no_value};
        assert_int_equal(s3_policy_judge(parsed, &question), cases[i].verdict);
    }
}

static void check_has_row(const char *name)
{
    size_t i = 0;
    while (name != NULL && minio_action_at(i) != NULL &&
           !slice_equal_nocase(slice_of_text(minio_action_at(i)->name), slice_of_text(name)))
        i++;
    if (minio_action_at(i) == NULL)
        fail_msg("minio_action.c lacks %s", name);
}

/* Without a row, a wildcard could grant an action that MinIO did not, or a Deny could miss it. */
static void every_action_that_is_checked_has_a_row(void **state)
{
    (void)state;
    for (enum s3_operation i = S3_OP_NONE + 1; i < S3_OP_END; i++) {
        const struct s3_operation_policy *row = s3_operation_policy(i);
        check_has_row(row->action);
        check_has_row(row->action != NULL ? s3_action_of_version(row->action) : NULL);
        check_has_row(row->synonym);
        for (unsigned k = 0; k < S3_EXTRA_ACTIONS_MAX; k++)
            check_has_row(row->extra[k].action);
    }
}

static void other_services_lose_what_is_bound_to_their_accounts(void **state)
{
    (void)state;
#define BUT_ROOT WHEN("ArnNotEquals", "aws:PrincipalArn", "'arn:aws:iam::000000000000:root'")
#define INSECURE PUBLIC WHEN("Bool", "aws:SecureTransport", "false")
#define HOME "'Principal':'*','Action':'s3:GetObject'" ON("b/${aws:userid}/*")
    static const struct example examples[] = {
        {ALLOW(PUBLIC) "," DENY(INSECURE), ALLOW(PUBLIC) "," DENY(INSECURE), 0},
        {ALLOW(HOME), "", 1},
        {ALLOW(PUBLIC WHEN("StringLike", "aws:Referer", "'${ aws:username, x}'")), "", 1},
        {DENY(HOME), DENY("'Principal':'*','Action':'s3:GetObject'" ON_BOTH("b") BUT_ROOT), 1},
        {DENY(PUBLIC WHEN("ArnNotEquals", "aws:PrincipalArn", "'x'")), DENY(PUBLIC BUT_ROOT), 1},
    };
    for (size_t i = 0; i < sizeof examples / sizeof examples[0]; i++) {
        json_auto_t *policy = policy_of(examples[i].given);
        json_auto_t *notes = json_array();
        json_auto_t *open = json_array();
        json_auto_t *result = foreign_policy_translate(policy, "b", notes, open);
        check_result(&examples[i], result, notes, SLICE_LITERAL("b"));
        assert_int_equal(json_array_size(open), i == 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(policies_of_users_keep_their_form_where_possible),
        cmocka_unit_test(bucket_policies_open_neither_versions_nor_more_to_signed_users),
        cmocka_unit_test(a_lost_legal_hold_is_found),
        cmocka_unit_test(not_action_excludes_what_it_did_in_minio),
        cmocka_unit_test(every_action_that_is_checked_has_a_row),
        cmocka_unit_test(other_services_lose_what_is_bound_to_their_accounts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
