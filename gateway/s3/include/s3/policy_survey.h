/* A survey asks s3_policy_judge about many requests at once. Each statement is matched alone, so
 * the two verdicts are bounds: no request gets more than S3_AT_BEST, or less than S3_AT_WORST.
 *
 * In the question of a survey, the key is empty or S3_OPEN, a value of a condition key can end in
 * S3_OPEN, and the names of the user, role and session are patterns. */
#pragma once
#include "s3/policy.h"

/* Stands for any text, and as a whole value also for none. UTF-8 does not have this byte. */
#define S3_OPEN "\xfd"
/* As the user: whichever member the caller's account chooses. */
#define S3_ANY_MEMBER "*"

/* Call `found` with the name of each user, role or access key among the principals. */
void s3_policy_name_principals(const struct s3_policy *policy,
                               void (*found)(void *context, struct slice name), void *context);
