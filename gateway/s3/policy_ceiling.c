/* See s3/policy_ceiling.h. */
#include "s3/policy_ceiling.h"

#include "base/array.h"
#include "policy_private.h"
#include "s3/policy_admin.h"

static bool changes_access(const char *name)
{
    static const enum admin_action actions[] = {
        ADMIN_CREATE_USER,   ADMIN_DELETE_USER,       ADMIN_ENABLE_USER,
        ADMIN_DISABLE_USER,  ADMIN_ADD_USER_TO_GROUP, ADMIN_REMOVE_USER_FROM_GROUP,
        ADMIN_CREATE_POLICY, ADMIN_DELETE_POLICY,     ADMIN_ATTACH_POLICY,
        ADMIN_CREATE_KEY,    ADMIN_REMOVE_KEY,        ADMIN_UPDATE_KEY,
    };
    for (size_t i = 0; i < COUNT_OF(actions); i++) {
        if (strcmp(name, s3_admin_action_name(actions[i])) == 0)
            return true;
    }
    return false;
}

/* Whether an item of `list` matches `pattern`, as if it had no wildcards itself. */
static bool has_item(json_t *list, const char *pattern)
{
    for (size_t i = 0; i < policy_list_count(list); i++) {
        if (policy_matches(slice_of_text(pattern), json_text_string(policy_list_at(list, i)),
                           false))
            return true;
    }
    return false;
}

static bool allows_all_of_iam(const struct policy_statement *statement)
{
    return !statement->denies && !statement->not_actions && !statement->not_resources &&
           json_object_size(statement->conditions) == 0 &&
           policy_actions_name(statement->actions, "", "iam:*") &&
           policy_actions_name(statement->resources, "", "*");
}

/* A Deny of all actions on all resources applies to admin: actions by itself. */
static bool denies_part_of_iam(const struct policy_statement *statement)
{
    return statement->denies &&
           (statement->not_actions || has_item(statement->actions, "iam:*") ||
            (policy_actions_name(statement->actions, "", "iam:*") &&
             (statement->not_resources || has_item(statement->resources, "arn:*:iam:*"))));
}

static bool limits_iam(const struct s3_policy *ceiling)
{
    bool allows_all = false;
    for (uint32_t i = 0; i < ceiling->statement_count; i++) {
        if (denies_part_of_iam(&ceiling->statements[i]))
            return true;
        allows_all |= allows_all_of_iam(&ceiling->statements[i]);
    }
    return !allows_all;
}

enum s3_verdict s3_ceiling_judge(const struct s3_policy *ceiling,
                                 const struct s3_policy_question *question)
{
    enum s3_verdict verdict = s3_policy_judge(ceiling, question);
    if (verdict == S3_VERDICT_DENY || !s3_admin_action_is_for_teams(question->action))
        return verdict;
    /* The admin API cannot judge IAM's resources and conditions, and must not be a way around. */
    return changes_access(question->action) && limits_iam(ceiling) ? S3_VERDICT_DENY
                                                                   : S3_VERDICT_ALLOW;
}
