/* The conditions and resources of a MinIO statement (minio_condition.h, minio_resource.h). */
#include "base/array.h"
#include "base/mem.h"
#include "minio_condition.h"
#include "minio_resource.h"
#include "s3/policy.h"
#include "s3/statement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void a_condition_that_differs_never_widens_access(void **state)
{
    (void)state;
    static const struct minio_action get = {.scope = MINIO_OBJECT, .flags = MINIO_STORED_TAGS};
    static const struct {
        const char *comparison, *key, *value;
        bool differs;
    } cases[] = {
        {"IpAddress", "aws:SourceIp", "192.0.2.0/24", false},
        {"StringLike", "aws:Referer", "https://a/*", false},
        {"StringLike", "aws:Referer", "*", true},
        {"StringEquals", "aws:UserAgent", "", true},
        {"Null", "aws:Referer", "true", true},
        {"StringEquals", "s3:ExistingObjectTag/a", "b", false},
        {"StringEquals", "s3:RequestObjectTag/a", "b", true},
        {"StringEquals", "s3:versionid", "1", true},
        {"NumericNotEquals", "s3:max-keys", "1", true},
        {"ForAnyValue:StringNotEquals", "aws:username", "ann", true},
        {"StringEquals", "jwt:unknown", "a", false}, /* stays, so that the policy is refused */
    };
    for (size_t i = 0; i < 2 * COUNT_OF(cases); i++) {
        bool denies = i % 2 != 0, differs = cases[i / 2].differs;
        json_auto_t *notes = json_array();
        json_auto_t *statement = json_pack("{s:s}", "Effect", denies ? "Deny" : "Allow");
        statement_require(statement, "Bool", "aws:SecureTransport", "true");
        statement_require(statement, cases[i / 2].comparison, cases[i / 2].key, cases[i / 2].value);
        assert_int_equal(minio_conditions_apply(statement, &get, 0, notes), denies || !differs);
        assert_int_equal(json_array_size(notes), differs);
        assert_int_equal(json_object_size(json_object_get(statement, "Condition")), 2 - differs);
    }
}

static bool matches(const char *pattern, const char *text)
{
    return policy_matches(slice_of_text(pattern), slice_of_text(text), true);
}

/* The rules at the top of minio_resource.h. */
static bool minio_matches(const char *pattern, const char *path, bool of_bucket_policy)
{
    bool adds_slash = strchr(path, '/') == NULL && !of_bucket_policy;
    AUTO_STRING resource = mem_format("%s%s", path, adds_slash ? "/" : "");
    AUTO_STRING folder = mem_format("%s/", pattern);
    return matches(pattern, resource) ||
           (strpbrk(pattern, "*?") == NULL && strcmp(folder, resource) == 0);
}

/* The bucket policies of MinIO 2023 have no rule for folders. */
static bool old_minio_matches(const char *pattern, const char *path, bool of_bucket_policy)
{
    return of_bucket_policy ? matches(pattern, path) : minio_matches(pattern, path, false);
}

static bool shale_applies(const json_t *statement, const char *path)
{
    const json_t *excluded = json_object_get(statement, "NotResource");
    const json_t *arns = excluded != NULL ? excluded : json_object_get(statement, "Resource");
    bool found = false;
    for (size_t i = 0; i < json_array_size(arns); i++)
        found = found || matches(statement_text(arns, i) + strlen(STATEMENT_ARN_PREFIX), path);
    return found != (excluded != NULL);
}

/* Shale allows what both releases allow, and denies what either denies. */
static void check_pattern(const char *pattern, bool is_inverted, bool of_bucket_policy, bool denies)
{
    static const char *const paths[] = {"ab",   "abc",  "b",     "ba",    "ab/a",
                                        "ab/b", "b/ab", "ab/a/", "abc/b", "ab/a/b"};
    AUTO_STRING arn = mem_format(STATEMENT_ARN_PREFIX "%s", pattern);
    json_auto_t *original = json_pack("{s:s, s:s}", "Effect", denies ? "Deny" : "Allow",
                                      is_inverted ? "NotResource" : "Resource", arn);
    AUTO_VALUE(minio_resources) resources = {0};
    assert_true(minio_resources_init(&resources, original, of_bucket_policy, true));
    for (size_t i = 0; i < COUNT_OF(paths); i++) {
        json_auto_t *statement = json_deep_copy(original);
        enum minio_scope scope = strchr(paths[i], '/') != NULL ? MINIO_OBJECT : MINIO_BUCKET;
        bool applies = minio_resources_apply(&resources, scope, statement) &&
                       shale_applies(statement, paths[i]);
        bool in_new = minio_matches(pattern, paths[i], of_bucket_policy) != is_inverted;
        bool in_old = old_minio_matches(pattern, paths[i], of_bucket_policy) != is_inverted;
        assert_true(in_new == in_old || resources.is_folder_inexact);
        if (applies != (denies ? in_new || in_old : in_new && in_old))
            fail_msg("%s on %s, denies=%d inverted=%d bucket policy=%d", pattern, paths[i], denies,
                     is_inverted, of_bucket_policy);
    }
}

/* Every pattern of up to five characters. */
static void resources_match_the_same_requests(void **state)
{
    (void)state;
    static const char alphabet[] = "ab/*?";
    for (unsigned number = 1; number <= 3905; number++) {
        char pattern[6] = "";
        for (unsigned rest = number, at = 0; rest > 0; rest = (rest - 1) / 5)
            pattern[at++] = alphabet[(rest - 1) % 5];
        for (unsigned kind = 0; kind < 8 && pattern[0] != '/'; kind++)
            check_pattern(pattern, kind % 2 != 0, kind / 2 % 2 != 0, kind / 4 != 0);
    }
}

static void a_resource_of_another_service_is_refused(void **state)
{
    (void)state;
    json_auto_t *statement = json_pack("{s:[s, s]}", "Resource", "*", "arn:minio:kms:::key");
    AUTO_VALUE(minio_resources) resources = {0};
    assert_false(minio_resources_init(&resources, statement, false, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_condition_that_differs_never_widens_access),
        cmocka_unit_test(resources_match_the_same_requests),
        cmocka_unit_test(a_resource_of_another_service_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
