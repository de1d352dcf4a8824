/* The verdict of the policy that limits a team (docs/reference/accounts.md). */
#pragma once
#include "s3/policy.h"

/* As s3_policy_judge, except for a team's admin: actions. They need no Allow, but those that change
 * users, groups, policies or keys are denied if the ceiling limits the IAM API in any way. */
enum s3_verdict s3_ceiling_judge(const struct s3_policy *ceiling,
                                 const struct s3_policy_question *question);
