/* What the evaluation of expirations and of transitions share. */
#pragma once
#include "s3/lifecycle.h"

/* Whether the rule is enabled and its filter matches the object. */
bool lifecycle_rule_matches(const struct lifecycle_rule *rule,
                            const struct lifecycle_object *object);
/* The first midnight that is at least `days` after `since_ms`, or the end of the year 9999. */
uint64_t lifecycle_due_ms(uint64_t since_ms, uint32_t days, uint64_t day_ms);
/* Whether each transition precedes the rule's expiration and is given in the same way, by days or
 * by date. Amazon S3 requires that, and MinIO does not. */
bool lifecycle_moves_before_expiring(const struct lifecycle_rule *rule);
