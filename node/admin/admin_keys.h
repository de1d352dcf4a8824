/* The access keys of users. */
#pragma once
#include "admin_call.h"
#include "gateway/access_edit.h"

#include <jansson.h>

/* The object {"access_key", "user"} with the options of that key (gateway/key_options.h), which the
 * caller releases. ERR_NOT_FOUND: no user has such a key. */
enum err admin_key_describe(struct io *io, struct meta_client *meta, struct slice access_key,
                            json_t **out_key);
/* Add such descriptions of the keys behind `after` to an array, until it has `max`. If `user` has
 * data, only its keys are added. */
enum err admin_keys_add(struct io *io, struct meta_client *meta, const struct account_id *scope,
                        struct slice user, struct slice after, size_t max, json_t *keys);
struct key_uses;
/* The same for a caller that has done key_uses_load. */
enum err admin_keys_add_with(struct io *io, struct meta_client *meta,
                             const struct account_id *scope, struct slice user, struct slice after,
                             size_t max, const struct key_uses *uses, json_t *keys);
/* The array of such objects, which the caller releases. Reads the keys of all users. */
enum err admin_keys_of(struct io *io, struct meta_client *meta, const struct account_id *scope,
                       struct slice user, json_t **out_keys);

/* A selection for those, which borrows the empty `terms`. */
struct selection admin_select_keys(struct slice user, const struct account_id *scope,
                                   struct bytes *terms);

admin_handler_fn admin_list_keys;

/* Create the user who holds root's further keys, if `caller` (NULL: an administrator) could. An
 * existing one keeps its policies, which the operator can have narrowed. */
enum err admin_provide_user_of_root(const struct node *node, struct access_editor *editor,
                                    struct principal *caller);

/* Whether users may choose the access key and secret of their own new keys, as mc always does. That
 * needs MinIO's dialect from the start, and hosts that give such a key nothing for its name
 * (gateway/key_options.h). */
enum err admin_users_choose_keys(struct io *io, struct meta_client *meta, bool *out_choose);
