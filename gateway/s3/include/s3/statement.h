/* Access to policies as JSON, for the translations of minio_policy.h and foreign_policy.h. Every
 * function accepts any JSON value, and NULL. */
#pragma once
#include "base/slice.h"

#include <jansson.h>
#include <stdbool.h>

#define STATEMENT_ARN_PREFIX "arn:aws:s3:::"

/* Make a member that can be a single value an array, and return it. NULL if it is absent. */
json_t *statement_list(json_t *object, const char *name);
/* Element `index` of an array of strings, or "". */
const char *statement_text(const json_t *list, size_t index);
/* Whether the array has this string. */
bool statement_contains(const json_t *list, const char *text);
/* Append a string to the array, unless it is there. */
void statement_add(json_t *list, const char *text);

/* Whether the effect is Deny. */
bool statement_denies(const json_t *statement);
/* Whether any statement of the policy is a Deny. */
bool statement_any_denies(const json_t *policy);
/* Whether the principal is `*`. */
bool statement_is_for_everyone(json_t *statement);
/* Add one condition. */
void statement_require(json_t *statement, const char *comparison, const char *key,
                       const char *value);

/* A stored policy, whose Statement is made an array; NULL if there is none. */
json_t *statement_document(struct slice stored);

/* A principal with this prefix matches nobody: no user or access key has a slash. */
#define STATEMENT_REMOVED_PREFIX "removed/"
struct removed_user {
    struct slice name;           /* within its account; or an access key */
    struct slice account, owner; /* as in struct s3_policy_question */
    bool knows_iam;              /* of the policy (s3/policy_dialect.h) */
};
/* Put that before each principal that names `user`, wherever being named is an advantage. */
void statement_remove_user(json_t *statement, const struct removed_user *user);

/* Add a line for the report about statement `index`, counted from 0, to the array `notes`. */
void statement_note(json_t *notes, size_t index, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
