/* The access that a plan grants, without its secrets. A *grant* is a JSON object for one user,
 * group, key or bucket:
 *
 *     {"kind": KIND, "name": NAME, "item": the provision_step.item that stores it,
 *      "policies", "groups", "subjects", "identities": those that are declared,
 *      "statements": the entries of policy_terms.h, if a bucket policy is declared,
 *      "user": of a key, "account": of a team's bucket,
 *      "has_keys", "disabled": of a user, if declared} */
#pragma once
#include "plan.h"

/* The lists of a grant, followed by NULL. */
extern const char *const GRANT_LISTS[];

struct short_digest {
    char text[33];
};
struct short_digest short_digest_of(struct slice data);

/* An object that maps the grant_subject of each grant to it. */
json_t *plan_grants(const struct provision_plan *plan);
/* "user ann"; release it with mem_free. */
char *grant_subject(const json_t *grant);
bool grant_is(const json_t *grant, const char *kind);

/* Whether the step can decide who has access. */
bool step_decides_access(const struct provision_step *step);
/* Of those steps. A new secret does not change it. */
struct short_digest plan_access_digest(const struct provision_plan *plan);
