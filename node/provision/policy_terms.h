/* What the Allow statements of a bucket policy grant, however they are written. Tools such as
 * `mc anonymous set` reorder, merge and split the statements of a policy that they edit.
 *
 * A statement grants every combination of its principals, actions, resources and prefixes. A *term*
 * is the digest of one of those, or of the rest of the statement. An *entry* is a string of the
 * terms of one statement. Patterns are compared as text, so `photos/a*` is no part of `photos*`. */
#pragma once
#include "base/slice.h"

#include <jansson.h>

/* An array with an entry for each Allow of a stored policy, which can be empty. */
json_t *policy_terms_of(struct slice policy);
/* The entries for what the array `entries` grants and the array `others` does not. */
json_t *policy_terms_subtract(const json_t *entries, const json_t *others);
/* Take what the array `entries` grants out of a document. It is a policy_edit_fn. */
void policy_terms_withdraw(json_t *document, const void *entries);
