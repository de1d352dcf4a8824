/* Rewrites the spellings of a form's policy that only MinIO accepts into Amazon's. No condition is
 * dropped or widened, and whatever is invalid in both stays as it is. */
#pragma once
#include "base/bytes.h"

#include <jansson.h>

/* `base64` without line breaks, in `storage`, which is empty and has room for it. */
struct slice post_policy_join_lines(struct slice base64, struct bytes *storage);
/* `document` is an object. Its members get lower-case names, each condition gets an object of its
 * own, and sizes become integers. */
void post_policy_respell(json_t *document);
