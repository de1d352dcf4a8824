/* Finds the parts of a valid policy that can never have an effect (docs/reference/review.md). It
 * reports only what is certain, and no decision depends on it. */
#pragma once
#include "s3/policy.h"

#include <jansson.h>

/* Add a line to the array `notes` for each statement that has such a part. */
void s3_policy_note_futile(const struct s3_policy *policy, json_t *notes);
