/* The groups and policies that the claims of a web identity token name. */
#pragma once
#include "base/slice.h"

#include <jansson.h>

/* The claim at `path`, such as realm_access.roles, or NULL. Names can contain dots themselves. */
const json_t *web_claim_find(const json_t *claims, struct slice path);

/* Whether the provider says that it has left out one of the claims at `paths`, which are separated
 * by commas and can be NULL. Providers do that if a person has too many groups. */
bool web_claim_is_withheld(const json_t *claims, const char *paths);
/* Add the claims of a UserInfo response that the token lacks, which are then no longer withheld. */
void web_claims_complete(json_t *claims, json_t *userinfo);

/* Both return an array of strings, which the caller releases. `paths` are separated by commas and
 * can be NULL. A claim is an array of strings, or a string of values separated by commas. */

/* An element of an array is one group, whatever it contains. */
json_t *web_claim_groups(const json_t *claims, const char *paths);
/* The names in `fixed` (separated by commas, or NULL) come first. A leading slash, as in the path
 * of a top-level group, is dropped. */
json_t *web_claim_policies(const json_t *claims, const char *paths, const char *fixed);
