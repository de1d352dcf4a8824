/* What the actions of iam.h share. The dispatcher has found and authorized the subject of the
 * request, and sends the response. Changes of JSON fail only without memory. */
#pragma once
#include "gateway/access_edit.h"
#include "query_form.h"

/* What an action is done to. */
enum iam_type { IAM_ACCOUNT, IAM_USER, IAM_GROUP, IAM_ROLE, IAM_POLICY, IAM_TYPES };

struct iam_words {
    const char *noun;                  /* "user" */
    const char *element, *list;        /* "User", "Users" */
    const char *name_field, *id_field; /* "UserName", "UserId" */
    enum access_kind kind;
};
extern const struct iam_words IAM_WORDS[IAM_TYPES];

struct iam_entity {
    enum iam_type type;
    char *name;     /* as the account's lists have it */
    char *stored;   /* with the account */
    json_t *record; /* NULL: it does not exist. Of a policy: see iam_policies.c */
};
void iam_entity_deinit(struct iam_entity *entity);

struct iam_call {
    struct io *io;
    struct context *context;
    const struct query_form *form;
    const struct account_id *account;
    struct access_editor editor;
    enum iam_type type; /* of the subject, or of what the action lists */
    struct iam_entity subject;
    json_t *tags;          /* of the request: an object, whose values are null for TagKeys */
    struct xml_writer xml; /* in the result */
};
typedef enum s3_error iam_action_fn(struct iam_call *call);

#define IAM_FAIL(call, error, ...) S3_FAIL_SAY(&(call)->context->failure, error, __VA_ARGS__)

/* --- iam_call.c: parameters --- */

/* Text without a NUL; data is NULL if it is absent. */
struct slice iam_parameter(const struct iam_call *call, const char *name);
/* S3_VALIDATION_ERROR unless the parameter is a name of at most so many bytes. */
enum s3_error iam_read_name(struct iam_call *call, const char *parameter, size_t bytes_max,
                            struct slice *out_name);
/* Set the text `field` of `record`, if the request has the parameter. */
enum s3_error iam_read_path(struct iam_call *call, const char *parameter, json_t *record);
enum s3_error iam_read_description(struct iam_call *call, json_t *record);
/* A valid policy, or with `is_trust` a trust policy, of at most so many characters beside white
 * space. The caller releases it. S3_MALFORMED_POLICY_DOCUMENT, S3_LIMIT_EXCEEDED. */
enum s3_error iam_read_document(struct iam_call *call, const char *parameter, bool is_trust,
                                size_t bytes_max, json_t **out_document);
/* Add and remove the request's tags in the field "tags". False: there would be too many. */
bool iam_apply_tags(const struct iam_call *call, json_t *record);

/* --- iam_call.c: users, groups and roles --- */

/* The error for the result of the editor. */
enum s3_error iam_edited(struct iam_call *call, enum err err);
enum s3_error iam_refuse_missing(struct iam_call *call, const char *noun, struct slice name);
/* Whether a record of the type's kind is of that type: users and roles have the same kind. */
bool iam_record_is(enum iam_type type, const json_t *record);
/* Fills the zeroed entity, whose record stays NULL if there is none. */
enum s3_error iam_find(struct iam_call *call, enum iam_type type, struct slice name,
                       struct iam_entity *entity);
/* The same by the type's name_field, but S3_NO_SUCH_ENTITY then. */
enum s3_error iam_require(struct iam_call *call, enum iam_type type, struct iam_entity *entity);
/* For mem_free. `record` may be NULL. */
char *iam_arn(const struct iam_call *call, enum iam_type type, struct slice name,
              const json_t *record);

/* Changes a record, and can be called several times. It refuses through the call's editor. */
typedef enum err iam_amend_fn(struct iam_call *call, json_t *record, const void *argument);
/* Apply `change`, and `amend` unless it is NULL, to the entity, whose record becomes the result. An
 * entity without a record is created. */
enum s3_error iam_change(struct iam_call *call, struct iam_entity *entity,
                         struct record_change change, iam_amend_fn *amend, const void *argument);

/* Called for each entity of the account, in the order of the names. It sets *is_done to stop. */
typedef enum s3_error iam_visit_fn(struct iam_call *call, const struct iam_entity *entity,
                                   void *argument, bool *is_done);
struct iam_search {
    enum iam_type type;
    struct slice after;
    const char *list, *item; /* only those that have `item` in this list; or NULL */
};
enum s3_error iam_visit(struct iam_call *call, struct iam_search search, iam_visit_fn *visit,
                        void *argument);

/* --- iam_call.c: responses --- */

void iam_write_time(struct iam_call *call, const char *element, uint64_t ms);
/* Percent-encoded, as IAM returns documents. */
void iam_write_text(struct iam_call *call, const char *element, struct slice document);
void iam_write_document(struct iam_call *call, const char *element, const json_t *document);
/* An id that is the same for as long as the entity exists. */
void iam_write_id(struct iam_call *call, const struct iam_entity *entity);
/* The element Tags, if the record has any. */
void iam_write_tags(struct iam_call *call, const json_t *record);

/* One page of a list whose items come in the order of their keys. */
struct iam_page {
    struct slice marker;
    uint32_t room;
    char *last;
    bool has_list, is_truncated;
};
void iam_page_deinit(struct iam_page *page);
/* Read Marker and MaxItems into the zeroed page, and open the element `list` unless it is NULL. */
enum s3_error iam_page_begin(struct iam_call *call, const char *list, struct iam_page *page);
/* Whether the item is on the page. */
bool iam_page_takes(struct iam_page *page, const char *key);
/* Close that element, and tell whether more follow. */
enum s3_error iam_page_end(struct iam_call *call, const struct iam_page *page);
/* Whether the record's path begins with the request's PathPrefix. */
bool iam_has_path_prefix(const struct iam_call *call, const json_t *record);
/* The strings of an array, or the keys of an object, as a sorted array that the caller releases. */
json_t *iam_sorted_names(json_t *names);

/* --- iam_entities.c --- */

iam_action_fn iam_create, iam_get, iam_update, iam_delete, iam_list, iam_get_group,
    iam_update_description, iam_update_trust, iam_add_member, iam_remove_member,
    iam_list_groups_of_user, iam_change_tags, iam_list_tags;

/* --- iam_attachments.c --- */

iam_action_fn iam_attach, iam_detach, iam_list_attached, iam_list_holders, iam_put_inline,
    iam_get_inline, iam_delete_inline, iam_list_inline;

/* --- iam_keys.c --- */

iam_action_fn iam_create_key, iam_list_keys, iam_update_key, iam_delete_key, iam_get_key_use;
/* The local name of the user who has the key AccessKeyId; it stays NULL if none of the account
 * has. */
enum s3_error iam_find_key_user(struct iam_call *call, char **out_user);

/* --- iam_policies.c --- */

iam_action_fn iam_create_policy, iam_get_policy, iam_delete_policy, iam_list_policies,
    iam_create_version, iam_get_version, iam_delete_version, iam_list_versions,
    iam_set_default_version, iam_change_policy_tags;
/* Like iam_find, by a name as the lists have it. */
enum s3_error iam_find_policy(struct iam_call *call, struct slice name, struct iam_entity *policy);
/* The same by the parameter PolicyArn, which must be exactly that of the policy. */
enum s3_error iam_find_policy_by_arn(struct iam_call *call, struct iam_entity *policy);
/* What the API calls the policy that the lists call `name`. */
struct slice iam_policy_name(struct slice name);
