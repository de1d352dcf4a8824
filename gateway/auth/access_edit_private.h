/* What the files that implement gateway/access_edit.h share. */
#pragma once
#include "gateway/access_edit.h"
#include "meta/access_history.h"

enum { UPDATE_ATTEMPTS_MAX = 16 };

/* access_record_find that also puts the stored bytes in `stored`, which is empty. */
enum err editor_read(struct access_editor *editor, enum access_kind kind, struct slice name,
                     struct bytes *stored, json_t **out_record);
/* Pass on the result of a write, after which this host must not use cached rights. */
enum err editor_wrote(struct access_editor *editor, enum err err);
/* The account of the record `name`. ERR_NOT_FOUND: it is a user of one that does not exist. */
enum err editor_account_of(struct access_editor *editor, enum access_kind kind, struct slice name,
                           struct account_id *out_account);
/* ERR_LIMIT: the team can have no further record of that kind. */
enum err editor_check_room(struct access_editor *editor, const struct account_id *account,
                           enum access_kind kind);
/* Refuse with ERR_NOT_FOUND. */
enum err editor_refuse_unknown(struct access_editor *editor, enum access_kind kind,
                               struct slice name);
/* Refuse a name that a policy or group cannot have. */
enum err editor_check_name(struct access_editor *editor, struct slice name);
/* An id for a new user or key (struct identity). */
uint64_t editor_new_id(struct access_editor *editor);
/* Remove all keys that name this user. With `has_grants`, also end its grants and theirs. */
enum err editor_remove_remains(struct access_editor *editor, struct slice user, bool has_grants);
/* End what bucket and trust policies grant to an array of the account's local names, and keep what
 * they deny them. */
enum err editor_remove_grants(struct access_editor *editor, const struct account_id *account,
                              const json_t *names);
/* The position of `name` in an array of strings, or the size of the array. */
size_t name_index(const json_t *names, struct slice name);
