/* What the readers of a provisioning file's sections share. Every function that fails has set
 * `error`, and returns ERR_INVALID. */
#pragma once
#include "gateway/account.h"
#include "plan.h"
#include "s3/error.h"
#include "s3/policy.h"
#include "yaml_tree.h"

struct plan_reader {
    struct provision_plan *plan;
    const struct provision_source *source;
    struct yaml_tree tree;
    const struct tree_node *root;
    json_t *paths;    /* an array that owns the file names of the tree */
    json_t *keys;     /* maps each access key to the origin of its step */
    json_t *accounts; /* maps each declared name to its provision_step.account */
    json_t *account;  /* one of those, or NULL: that of the item that is being read */
    size_t input_bytes;
    /* What is being read: "bucket", "photos", "cors". Each can be NULL. */
    const char *noun, *name, *setting;
    char *item; /* of the steps that are added */
    char *error;
};

/* --- plan_reader.c --- */

/* "FILE:LINE: what is being read: cause"; release it with mem_free. */
char *reader_message(const struct plan_reader *reader, const struct tree_node *node,
                     const char *cause);
/* Fail with a message about `node`. */
enum err reader_fail(struct plan_reader *reader, const struct tree_node *node, const char *format,
                     ...) __attribute__((format(printf, 3, 4)));
/* Fail with the message of an S3 error, unless `error` is S3_OK. */
enum err reader_check(struct plan_reader *reader, const struct tree_node *node, enum s3_error error,
                      const struct s3_failure *failure);
/* Fail for a value that earlier releases may have accepted. If the source is tolerant, only warn,
 * and keep the current item from being applied. */
enum err reader_refuse(struct plan_reader *reader, const struct tree_node *node, const char *cause);
/* `node` must be null, or a mapping with none but the `keys`, which ", " separates. */
enum err reader_mapping(struct plan_reader *reader, const struct tree_node *node, const char *keys);
/* The same where an unknown key could be part of a secret, and must not be quoted. */
enum err reader_secret_mapping(struct plan_reader *reader, const struct tree_node *node,
                               const char *keys);
/* The value of `key`, or NULL. Later messages and steps are about that setting. */
const struct tree_node *reader_setting(struct plan_reader *reader, const struct tree_node *mapping,
                                       const char *key);
/* `node` must be a scalar that is not null. */
enum err reader_text(struct plan_reader *reader, const struct tree_node *node,
                     const char **out_text);
/* Whether `node` is the scalar `word`, in any letter case. */
bool reader_is_word(const struct tree_node *node, const char *word);
/* Whether `node` spells `value` in letters (base/choice.h). */
bool reader_is_bool(const struct tree_node *node, bool value);
/* `node` must spell true or false. */
enum err reader_bool(struct plan_reader *reader, const struct tree_node *node, bool *out_value);
/* The setting `limits`: none, or a mapping with requests, bytes or both. */
enum err reader_limits(struct plan_reader *reader, const struct tree_node *node,
                       struct rate_limits *out_limits);
/* Where a list is expected, a single item can stand for it. These count and index either form. */
uint32_t reader_count(const struct tree_node *node);
const struct tree_node *reader_item(const struct tree_node *node, uint32_t index);
/* If *node is {file: PATH}, replace it with the document in that file. */
enum err reader_include(struct plan_reader *reader, const struct tree_node **node);
/* Append to `out` the input that `reference` names: a path relative to its own file, or a variable.
 */
enum err reader_input(struct plan_reader *reader, enum input_kind kind,
                      const struct tree_node *reference, struct bytes *out);
/* Add a step about what is being read. *out_step is valid until the next one is added. */
enum err reader_add_step(struct plan_reader *reader, enum step_kind kind,
                         const struct tree_node *node, struct provision_step **out_step);
/* Note that the current item refers to the earlier `item`. */
void reader_use(struct plan_reader *reader, const char *item);
/* Add a STEP_NEEDS step for `name`, unless the top-level `section` (NULL: none) declares it. */
enum err reader_require(struct plan_reader *reader, enum step_kind kind, const char *section,
                        const struct tree_node *node, const char *name);

/* --- plan.c --- */

/* What an entry of the top-level section `key` is called: "policy" for "policies". */
const char *plan_section_noun(const char *key);

/* --- plan_account.c --- */

/* The declared account of that name, or NULL. */
json_t *reader_find_account(const struct plan_reader *reader, struct slice name);
/* Give the current item to an account, which must be declared. */
enum err reader_enter_account(struct plan_reader *reader, const struct tree_node *node,
                              struct slice name);
/* That of the current item, without its number. */
struct account_id reader_account(const struct plan_reader *reader);
/* If the current item is a team's, add a STEP_NEEDS_ALLOWED. */
enum err reader_require_allowed(struct plan_reader *reader, const char *list,
                                const struct tree_node *node, const char *name);

/* --- plan_secret.c --- */

/* A scalar, {text: TEXT}, {env: NAME} or {file: PATH}. Release *out_secret with secret_free.
 * placeholder  stands for a file or variable if the source omits secrets.
 * verbatim     keep the padding of a file or variable (base/secret_file.h), and log a warning. */
enum err reader_secret(struct plan_reader *reader, const struct tree_node *node,
                       const char *placeholder, bool verbatim, char **out_secret);
/* Whether `node` is {env: NAME} or {file: PATH}. */
bool reader_is_reference(const struct tree_node *node);

/* --- plan_document.c --- */

/* Append the XML document `root` of the S3 API, whose content `node` gives as the AWS CLI's JSON
 * would. If `member` is not NULL, `node` is the value of that sole member. */
enum err reader_xml(struct plan_reader *reader, const char *root, const char *member,
                    const struct tree_node *node, struct bytes *out);
/* Validate a policy: a mapping, JSON text, or {file: PATH}. `bucket` is as in s3_policy_new. */
enum err reader_policy(struct plan_reader *reader, const struct tree_node *node,
                       struct slice bucket, struct s3_policy **out_policy);

/* --- one entry of a section, whose name is reader->name and whose line is that of `key` --- */

typedef enum err entry_fn(struct plan_reader *reader, const struct tree_node *key,
                          const struct tree_node *value);
entry_fn plan_read_policy, plan_read_group, plan_read_user; /* plan_access.c */
entry_fn plan_read_account;                                 /* plan_account.c */
entry_fn plan_read_kms_key, plan_read_target;               /* plan_services.c */
/* plan_bucket.c. A bucket is read by one of the last two, and a team's also by the first. */
entry_fn plan_read_quota_reduction, plan_read_bucket, plan_read_bucket_with_share;

/* The setting `notifications` of a bucket. */
enum err plan_read_notifications(struct plan_reader *reader, const struct tree_node *rules);

/* The setting `replication` of a bucket; plan_replication.c. */
enum err plan_read_replication(struct plan_reader *reader, const struct tree_node *entries);

#define BUCKET_NAME_RULE                                                                           \
    "a bucket name has 3 to 63 lower-case letters, digits, dots and hyphens, starts and ends "     \
    "with a letter or digit, and is not an IP address or reserved by S3"
