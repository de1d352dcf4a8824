/* See s3/policy_admin.h. */
#include "s3/policy_admin.h"

#include "base/array.h"
#include "policy_private.h"

static const char *const NAMES[ADMIN_ACTION_COUNT] = {
#define X(name, text) [name] = (text),
    ADMIN_ACTION_LIST(X)
#undef X
};

const char *s3_admin_action_name(enum admin_action action)
{
    assert(action < ADMIN_ACTION_COUNT);
    return NAMES[action];
}

bool s3_admin_action_is_for_teams(const char *name)
{
    static const enum admin_action actions[] = {
        ADMIN_DATA_USAGE_INFO,  ADMIN_GET_BUCKET_QUOTA,  ADMIN_SET_BUCKET_QUOTA,
        ADMIN_GET_BUCKET_CLASS, ADMIN_LIST_SNAPSHOTS,    ADMIN_CREATE_SNAPSHOT,
        ADMIN_DELETE_SNAPSHOT,  ADMIN_RESTORE_SNAPSHOT,  ADMIN_LIST_USERS,
        ADMIN_CREATE_USER,      ADMIN_DELETE_USER,       ADMIN_ENABLE_USER,
        ADMIN_DISABLE_USER,     ADMIN_ADD_USER_TO_GROUP, ADMIN_REMOVE_USER_FROM_GROUP,
        ADMIN_GET_POLICY,       ADMIN_CREATE_POLICY,     ADMIN_DELETE_POLICY,
        ADMIN_ATTACH_POLICY,    ADMIN_LIST_KEYS,         ADMIN_CREATE_KEY,
        ADMIN_REMOVE_KEY,       ADMIN_UPDATE_KEY,
    };
    for (size_t i = 0; i < COUNT_OF(actions); i++)
        if (strcmp(name, NAMES[actions[i]]) == 0)
            return true;
    return false;
}

bool s3_admin_action_exists(struct slice name)
{
    for (unsigned i = 0; i < ADMIN_ACTION_COUNT; i++)
        if (slice_equal_text(name, NAMES[i]))
            return true;
    return false;
}

bool policy_action_is_admin(struct slice action)
{
    struct slice service = SLICE_LITERAL("admin:");
    return slice_equal_nocase(slice_first(action, service.bytes), service);
}

bool policy_names_admin_action(const struct policy_statement *statement)
{
    for (unsigned i = 0; i < ADMIN_ACTION_COUNT && !statement->not_actions; i++)
        if (policy_actions_name(statement->actions, "admin:", NAMES[i]))
            return true;
    return false;
}

/* The resource of an admin action is the whole service, like that of s3:ListAllMyBuckets. */
static bool covers_service(const struct policy_statement *statement,
                           const struct s3_policy_question *question)
{
    return statement->resources == NULL ||
           policy_resources_apply(statement, false, question, SLICE_LITERAL(""));
}

bool policy_admin_applies(const struct policy_statement *statement,
                          const struct s3_policy_question *question)
{
    bool is_named = !statement->not_actions &&
                    policy_actions_name(statement->actions, "admin:", question->action);
    if (!statement->denies)
        return is_named && covers_service(statement, question);
    /* MinIO ignores the resources of admin statements, so a Deny from there must not lapse. */
    return is_named || (policy_actions_name(statement->actions, "", question->action) !=
                            statement->not_actions &&
                        covers_service(statement, question));
}
