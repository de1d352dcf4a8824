/* The cases that test_import_minio.py does not compare with a real MinIO. */
#include "minio_policy.h"

#include "base/mem.h"
#include "equivalence.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

/* The statements are written with single quotes. */
static json_t *policy_of(const char *statements)
{
    AUTO_STRING text = mem_format("{'Statement':[%s]}", statements);
    for (char *quote = strchr(text, '\''); quote != NULL; quote = strchr(quote, '\''))
        *quote = '"';
    json_t *policy = json_loads(text, 0, NULL);
    assert_non_null(policy);
    return policy;
}

#define ALLOW(members) "{'Effect':'Allow'," members "}"
#define DENY(members) "{'Effect':'Deny'," members "}"

static void actions_on_versions_follow_their_plain_actions(void **state)
{
    (void)state;
    static const struct {
        bool extends_allows;
        const char *given, *expected; /* NULL: untranslatable */
    } cases[] = {
        {true, ALLOW("'NotAction':'s3:DeleteObject'"),
         ALLOW("'NotAction':['s3:DeleteObject','s3:DeleteObjectVersion']")},
        {true, ALLOW("'NotAction':'s3:GetObjectVersion'"),
         ALLOW("'NotAction':['s3:GetObject','s3:GetObjectVersion']")},
        {true, DENY("'NotAction':'s3:DeleteObjectVersion'"), DENY("'Action':'s3:*'")},
        {true, ALLOW("'Action':'s3:DeleteObjectVersion'"), ""},
        {true, ALLOW("'Action':'s3:GetObject*'"), ALLOW("'Action':'s3:GetObject*'")},
        {true, ALLOW("'Action':'s3:GetObjectVersion*'"), NULL},
        {false, ALLOW("'Action':'s3:GetObject'"), ALLOW("'Action':'s3:GetObject'")},
        {false, DENY("'Action':'s3:GetObject'"),
         DENY("'Action':['s3:GetObject','s3:GetObjectVersion']")},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_auto_t *policy = policy_of(cases[i].given);
        const char *action = minio_policy_translate(policy, cases[i].extends_allows);
        assert_int_equal(action != NULL, cases[i].expected == NULL);
        if (action != NULL)
            continue;
        json_auto_t *expected = policy_of(cases[i].expected);
        assert_true(equivalent_json(policy, expected));
    }
}

#define PUBLIC ALLOW("'Principal':'*','Action':'s3:GetObject'")
#define ONLY_ANN DENY("'Principal':'*','Condition':{'StringNotEquals':{'aws:username':'ann'}}")

static void an_allow_behind_a_deny_of_anonymous_requests_is_removed(void **state)
{
    (void)state;
    json_auto_t *policy = policy_of(ONLY_ANN "," PUBLIC);
    json_auto_t *expected = policy_of(ONLY_ANN);
    json_auto_t *numbers = json_array();
    minio_policy_remove_signed_allows(policy, numbers);
    assert_true(equivalent_json(policy, expected));
    assert_int_equal(json_array_size(numbers), 1);
    assert_int_equal(json_integer_value(json_array_get(numbers, 0)), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(actions_on_versions_follow_their_plain_actions),
        cmocka_unit_test(an_allow_behind_a_deny_of_anonymous_requests_is_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
