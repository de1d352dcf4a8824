/* What the evaluation of expirations and of transitions share. */
#pragma once
#include "s3/lifecycle.h"

/* Whether the rule is enabled and its filter matches the object. */
bool lifecycle_rule_matches(const struct lifecycle_rule *rule,
                            const struct lifecycle_object *object);
/* The first midnight that is at least `days` after `since_ms`. */
uint64_t lifecycle_due_ms(uint64_t since_ms, uint32_t days, uint64_t day_ms);
