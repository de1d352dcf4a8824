/* Takes back the access that a grant (plan_grants.h) describes. Nothing is deleted that a file
 * could not restore, and what only denies stays. Errors: gateway/access_edit.h. */
#pragma once
#include "gateway/access_edit.h"
#include "node/node.h"

#include <jansson.h>

struct withdrawal {
    struct access_editor editor;
    struct node *node;
    bool is_preview;
    json_t *changes; /* an array that gets a line for each change */
};

/* The user or key of a grant. */
struct holder {
    bool exists; /* and is not a namesake */
    bool is_disabled;
    uint64_t id; /* of a user */
};
/* A user with another id than the grant's "id", if it has one, is a namesake. So is a key of
 * another user. */
enum err withdrawal_find_holder(struct withdrawal *run, const json_t *grant,
                                struct holder *out_holder);
enum err withdrawal_set_disabled(struct withdrawal *run, const json_t *grant, bool is_disabled);

struct policy_effects {
    bool allows, denies;
};
/* Of the policies that an entry of the grant's `list` attaches, directly or through a group. */
enum err withdrawal_find_effects(struct withdrawal *run, const json_t *grant, const char *list,
                                 const char *entry, struct policy_effects *out_effects);

/* Remove `entries` from what the grant's `list` stands for, as far as they are still there. */
enum err withdrawal_remove(struct withdrawal *run, const json_t *grant, const char *list,
                           const json_t *entries);
