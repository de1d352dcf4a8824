/* Changing users, groups, policies and keys: the records of gateway/permissions.h. The caller
 * names them as they are stored (gateway/account.h), and authorizes and audits the change. Each
 * function can be repeated after an interruption.
 *
 * A refusal sets the editor's `cause`, and is one of:
 * ERR_INVALID, ERR_LIMIT  the change is malformed, or too large.
 * ERR_NOT_FOUND     something that it names does not exist.
 * ERR_EXISTS        what has to be new exists.
 * ERR_PRECONDITION  it conflicts with the stored state.
 * ERR_LOCKED        the caller's delegation does not allow it.
 * ERR_UNSUPPORTED, ERR_BUSY  a service that it needs is not configured, or is unavailable.
 * Errors without a cause are those of meta/client.h, such as ERR_FENCED on a standby site. */
#pragma once
#include "gateway/delegation.h"
#include "meta/client.h"

struct gateway;

struct access_editor {
    struct io *io;
    struct gateway *gateway;
    struct meta_client *meta;
    bool skips_unchanged; /* a user, group or policy that is as requested is not stored again */
    bool speaks_iam;      /* policies get the meaning that they have in Amazon's IAM */
    uint32_t write_count;
    char cause[S3_FAILURE_MESSAGE_BYTES_MAX];
};
struct access_editor access_editor_of(struct io *io, struct gateway *gateway);
/* Set the cause, and return `err`. */
enum err access_refuse(struct access_editor *editor, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for an error of gateway/delegation.h; OK for S3_OK. */
enum err access_check_delegation(struct access_editor *editor, enum s3_error error,
                                 const struct s3_failure *failure);
/* The HTTP status that reports the result `err`. */
unsigned access_status(const struct access_editor *editor, enum err err);

/* --- reading --- */

/* A user or group; NULL if there is none, or if its removal has begun. */
enum err access_record_find(struct access_editor *editor, enum access_kind kind, struct slice name,
                            json_t **out_record);

/* The users, groups or policies of one account; see meta/iterators.h. */
struct account_iterator {
    const struct account_id *account;
    struct access_iterator records; /* has the value and the error; a selection can be set */
    struct slice after;             /* optional; a local name, like the next */
    struct slice name;
    char *start; /* this and the next are private */
    struct account_id skipped;
};
#define ACCOUNT_RECORDS(meta, id, record_kind)                                                     \
    {                                                                                              \
        .account = (id), .records = {.client = (meta), .kind = (record_kind) }                     \
    }
bool account_iterator_next(struct io *io, struct account_iterator *iterator);
void account_iterator_deinit(struct account_iterator *iterator);

/* The user of an access key, for mem_free. It stays NULL for an unknown key and for root's. */
enum err access_key_find_user(struct access_editor *editor, struct slice access_key,
                              char **out_user);
/* Append the access keys of a user to the array `keys`. */
enum err access_keys_list(struct access_editor *editor, struct slice user, json_t *keys);

/* --- accounts --- */

/* ERR_UNSUPPORTED unless accounts_are_available. */
enum err access_require_accounts(struct access_editor *editor);
/* account_find, with a cause. */
enum err access_account_find(struct access_editor *editor, struct slice name,
                             struct account_id *out_account);

/* The fields of an account's record that the operator sets, followed by NULL. */
extern const char *const ACCOUNT_SETTINGS[];
struct account_change {
    struct slice name;
    bool must_exist, must_be_new;
    const json_t *settings; /* any of those, where null means the default; or NULL */
};
enum err access_account_change(struct access_editor *editor, const struct account_change *change);
/* Set the account's own public access block, or with NULL remove it. */
enum err access_account_block(struct access_editor *editor, const struct account_id *account,
                              const uint8_t *bits);
/* Only a team that has nothing left. */
enum err access_account_remove(struct access_editor *editor, struct slice name);

/* --- users, groups and policies --- */

/* Arrays of strings, applied in this order. NULL changes nothing. */
struct list_change {
    const json_t *replacement, *removed, *added;
};
struct record_change {
    struct slice name;
    bool must_exist; /* otherwise a missing record is created */
    bool must_be_new;
    bool sets_disabled, is_disabled;
    struct list_change policies;
    struct list_change groups;        /* of a user */
    const json_t *subjects;           /* likewise; replaces them */
    const struct rate_limits *limits; /* likewise */
    struct list_change identities;    /* of a group */
    json_t *lost; /* NULL, or an object that gets each list's removed entries, if it has any */
    /* NULL, or changes the other fields after all that. It can be called several times. */
    enum err (*amend)(struct access_editor *editor, json_t *record, void *context);
    void *context;
};
/* `kind` is ACCESS_USER or ACCESS_GROUP. A concurrent change is never overwritten. */
enum err access_record_change(struct access_editor *editor, enum access_kind kind,
                              const struct record_change *change);
/* Validate the document, and store it in the cluster's dialect. */
enum err access_policy_put(struct access_editor *editor, struct slice name, struct slice document);
/* The same for a policy that does not exist. */
enum err access_policy_add(struct access_editor *editor, struct slice name, struct slice document);
/* Followed by the name of a policy, the record of the kind ACCESS_TENANCY with what only the IAM
 * API knows of it. It is removed with the policy. */
#define POLICY_DETAILS_PREFIX "iam/"
/* Remove a key, or a user with its keys, and their grants in bucket policies; or a group or policy
 * that is not in use. */
enum err access_remove(struct access_editor *editor, enum access_kind kind, struct slice name);

/* Changes a result of statement_document (s3/statement.h). It can be called several times. */
typedef void policy_edit_fn(json_t *document, const void *context);
/* Store what `edit` makes of the bucket's policy, if there is one and that differs. A policy
 * without statements is deleted. A concurrent change is never overwritten. */
enum err access_bucket_policy_edit(struct access_editor *editor, const struct bucket *bucket,
                                   policy_edit_fn *edit, const void *context);

/* --- keys --- */

struct key_request {
    struct identity key; /* has a valid pair; the functions below set the rest */
    bool must_exist, must_be_new;
    bool is_self_named;                  /* see struct key_limits */
    bool keeps_secret;                   /* the key exists, and its secret replaces this one */
    json_t *changes;                     /* of the options (gateway/key_options.h), or NULL */
    const struct delegation *delegation; /* of the caller, or NULL */
};
/* Make `user` the owner of the key. `caller` is NULL for root and for the server itself. */
enum err access_key_set_owner(struct access_editor *editor, struct identity *key, struct slice user,
                              struct principal *caller);
/* The same for the LDAP account `dn`, which signs in as `login` (gateway/directory_keys.h). */
enum err access_key_set_ldap_owner(struct access_editor *editor, struct identity *key,
                                   struct slice dn, struct slice login);
/* Whether a user may choose `access_key` for a new key. ERR_LOCKED: it is the name of a user. */
enum err access_key_check_choice(struct access_editor *editor, const char *access_key);
/* Create or change a key that has its owner. */
enum err access_key_store(struct access_editor *editor, struct key_request *request);

/* A valid pair that the server keeps for a local user. */
struct user_key {
    const char *user, *access_key;
    struct slice secret;
};
enum key_match { KEY_MISSING, KEY_DIFFERENT, KEY_EQUAL };
/* ERR_INVALID: the stored key cannot be replaced by this one. */
enum err access_key_compare(struct access_editor *editor, const struct user_key *key,
                            enum key_match *out_match);
/* Store the pair. An existing key keeps its options. */
enum err access_key_put(struct access_editor *editor, const struct user_key *key);
