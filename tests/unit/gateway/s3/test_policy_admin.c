/* Which statements grant and deny admin actions (docs/reference/authorization.md). */
#include "base/mem.h"
#include "s3/policy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* Single quotes in `statement` stand for double quotes. */
static struct s3_policy *policy_of(const char *effect, const char *statement)
{
    struct s3_policy *policy = NULL;
    AUTO_STRING text =
        mem_format("{'Version':'2012-10-17','Statement':{'Effect':'%s',%s}}", effect, statement);
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '\'' ? '"' : *c;
    if (s3_policy_new(slice_of_text(text), slice_of(NULL, 0), NULL, &policy) != S3_OK)
        fail_msg("%s", text);
    return policy;
}

static bool no_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    (void)context, (void)name, (void)index, (void)out_value;
    return false;
}

static void an_allow_must_name_the_service_and_a_deny_need_not(void **state)
{
    (void)state;
    static const struct {
        const char *statement;
        bool allows, denies;
    } cases[] = {
        {"'Action':'admin:Heal'", true, true},
        {"'Action':'ADMIN:h*','Resource':'*'", true, true},
        {"'Action':['s3:*','admin:*'],'Resource':'arn:aws:s3:::*'", true, true},
        {"'Action':['s3:*','admin:*'],'Resource':'arn:aws:s3:::b/*'", false, true},
        {"'Action':'admin:ServerInfo'", false, false},
        {"'Action':'*','Resource':'*'", false, true},
        {"'Action':'*:*','Resource':'*'", false, true},
        {"'Action':'a*:Heal','Resource':'*'", false, true},
        {"'Action':'*','Resource':'arn:aws:s3:::b/*'", false, false},
        {"'Action':'*','NotResource':'arn:aws:s3:::b/*'", false, true},
        {"'Action':'s3:*','Resource':'*'", false, false},
        {"'NotAction':'s3:*','Resource':'*'", false, true},
        {"'NotAction':'admin:ServerInfo','Resource':'*'", false, true},
        {"'NotAction':'admin:*','Resource':'*'", false, false},
        {"'Action':'admin:*','Condition':{'Null':{'aws:SourceIp':false}}", false, false},
    };
    struct s3_policy_question question = {.action = "admin:Heal", .value = no_value};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO(s3_policy) allow = policy_of("Allow", cases[i].statement);
        AUTO(s3_policy) deny = policy_of("Deny", cases[i].statement);
        if ((s3_policy_judge(allow, &question) == S3_VERDICT_ALLOW) != cases[i].allows ||
            (s3_policy_judge(deny, &question) == S3_VERDICT_DENY) != cases[i].denies)
            fail_msg("%s", cases[i].statement);
    }
}

static void only_policies_that_can_apply_are_stored(void **state)
{
    (void)state;
    static const struct {
        const char *statement;
        bool is_storable;
    } cases[] = {
        {"'Action':'admin:*','Resource':'*'", true},
        {"'Action':'admin:*'", true},
        {"'Action':'admin:*','Condition':{'Null':{'aws:SorceIp':true}}", false},
        {"'Action':'admin:*','Condition':{'StringLike':{'aws:userid':'${x}'}}", false},
        {"'Action':'admin:SetTier','Condition':{'Null':{'svc:x':true}}", true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO(s3_policy) policy = policy_of("Deny", cases[i].statement);
        AUTO_VALUE(s3_failure) failure = {0};
        if ((s3_policy_check_storable(policy, &failure) == S3_OK) != cases[i].is_storable)
            fail_msg("%s", cases[i].statement);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_allow_must_name_the_service_and_a_deny_need_not),
        cmocka_unit_test(only_policies_that_can_apply_are_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
