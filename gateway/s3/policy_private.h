/* What the files of s3/policy.h share. */
#pragma once
#include "base/bytes.h"
#include "s3/json_text.h"
#include "s3/policy.h"
#include "s3/policy_key.h"
#include "s3/policy_survey.h"

struct policy_statement {
    uint32_t index; /* in the document as it was written */
    bool denies;
    bool not_principals, not_actions, not_resources; /* all but the ones named */
    json_t *principals, *actions, *resources, *conditions;
};

struct s3_policy {
    uint32_t reference_count;
    json_t *document;
    json_t *translation; /* which `statements` refer to, if the document is MinIO's; else NULL */
    bool of_bucket;      /* or of a role: its statements have principals */
    bool is_trust;
    bool knows_iam; /* it has S3_POLICY_IAM_MARK, or is a trust policy */
    bool needs_iam;
    bool has_variables; /* version 2012-10-17 */
    uint32_t statement_count;
    struct policy_statement *statements;
    /* For s3_policy_check_storable: the first item that has no effect, or NULL. */
    char *ineffective;
    bool needs_claims;
    bool predates_claims;       /* it names one, and was stored when they had no values */
    struct s3_policy *boundary; /* or NULL */
    struct s3_policy *source;   /* owns what the other members point to; NULL: this one does */
    struct slice text;          /* behind the struct */
};

/* --- validation (policy_parse.c) --- */

struct policy_parser {
    struct s3_policy *policy;
    struct slice bucket; /* data NULL: an identity-based or session policy */
    struct s3_failure *failure;
    bool is_trust;
    bool is_stored;            /* so it was valid when it was submitted */
    uint32_t statement_number; /* from 1; 0: outside the statements */
    struct slice sid;
};

/* Whether a stored text has any mark of s3/policy_dialect.h, and whether it has that for IAM. */
bool policy_is_marked(struct slice stored);
bool policy_knows_iam(struct slice stored);
/* Parse a document, and remove what precedes its brace from *given. S3_MALFORMED_POLICY. */
enum s3_error policy_read_json(struct slice *given, struct s3_failure *failure, json_t **out_json);
/* S3_MALFORMED_POLICY with the last of the notes of a translation that has failed. */
enum s3_error policy_reject_translation(const json_t *notes, struct s3_failure *failure);

/* S3_MALFORMED_POLICY, with `problem`, the item (data NULL: none) and the current statement. */
enum s3_error policy_reject(struct policy_parser *parser, const char *problem, struct slice item);
/* The same where Amazon's message is `label` followed by the item. */
enum s3_error policy_reject_word(struct policy_parser *parser, const char *problem,
                                 const char *label, struct slice word);
/* Records an item that has no effect, and that format version 4 stored nevertheless. */
void policy_note_ineffective(struct policy_parser *parser, const char *problem, struct slice item);
/* S3_MALFORMED_POLICY unless `list` is a string or a non-empty array of strings. */
enum s3_error policy_check_strings(struct policy_parser *parser, json_t *list, const char *element,
                                   const char *problem_if_empty);

/* --- lists: a value alone is a list of one --- */

static inline size_t policy_list_count(json_t *list)
{
    return json_is_array(list) ? json_array_size(list) : list != NULL;
}
static inline json_t *policy_list_at(json_t *list, size_t index)
{
    return json_is_array(list) ? json_array_get(list, index) : list;
}

/* --- surveys (policy_survey.c) --- */

/* For which of the question's requests a statement must hold in order to apply. */
enum policy_reach { POLICY_THIS_REQUEST, POLICY_SOME_REQUEST, POLICY_EVERY_REQUEST };
enum policy_reach policy_reach(const struct s3_policy_question *question, bool denies);
/* Whether the requests of a survey differ in a normalized key. Its values start with *out_start. */
bool policy_value_is_open(struct slice key, const struct s3_policy_question *question,
                          struct slice *out_start);

/* --- patterns: `*` any text, `?` one character (policy_match.c) --- */

enum { POLICY_PATTERN_BYTES_MAX = 8 << 10 };

struct policy_reading {
    bool variables; /* ${name} is filled in; what comes from there has no wildcards */
    bool wildcards; /* else `*` and `?` are themselves */
};
/* The pattern to match with. `out` is empty and has room for POLICY_PATTERN_BYTES_MAX. False: the
 * request has no such value, and nothing matches. */
bool policy_expand(struct slice pattern, struct policy_reading reading,
                   const struct s3_policy_question *question, struct bytes *out);

/* Whether a variable of `pattern` is a claim that cannot be filled in with certainty. */
bool policy_is_uncertain(struct slice pattern, const struct s3_policy_question *question);

/* Whether the requests of a survey differ in a variable of `pattern`. */
bool policy_has_open_variable(struct slice pattern, const struct s3_policy_question *question);
/* Whether the pattern matches some text that is longer than `start`, which is ASCII, and begins
 * with it. */
bool policy_matches_extension(struct slice pattern, struct slice start);

/* Records the variables of `pattern` that are no condition keys. */
void policy_variables_check(struct policy_parser *parser, struct slice pattern);

enum { POLICY_KEY_BYTES_MAX = 600 }; /* holds a tag key of 128 four-byte characters */
/* A condition key in lower case up to the name of a tag; empty if it is too long. */
struct slice policy_key_normalize(struct slice name, char out[POLICY_KEY_BYTES_MAX]);

/* --- actions (policy_action.c) --- */

enum { POLICY_ON_SERVICE = 1, POLICY_ON_BUCKET = 2, POLICY_ON_OBJECT = 4 };
/* On what the actions that `pattern` means are done; 0: it means none of S3's. */
unsigned policy_action_scope(struct slice pattern);
/* The action that the operation called `name` requires, or NULL. */
const char *policy_action_of_operation(struct slice name);
/* Whether some operation that requires the action supplies keys of that group. */
bool policy_action_has_keys(struct slice name, enum s3_key_group group);

/* Whether one of `patterns` starts with `prefix` and matches `action`. */
bool policy_actions_name(json_t *patterns, const char *prefix, const char *action);

/* --- actions of other services (policy_service.c) --- */

/* Whether an action or a pattern is meant for s3:, admin:, kms: or sts:, but matches no action of
 * Shale, MinIO or Amazon. Actions of further services are not checked. */
bool policy_action_is_unknown(struct slice pattern);

/* Whether an action, or a pattern by its prefix, is granted only by policies that know IAM. */
bool policy_action_needs_iam(struct slice action);

/* --- kms: actions (policy_kms.c) --- */

/* Whether the statement denies the question's action on its key; `path` is that of the object. */
bool policy_kms_applies(const struct policy_statement *statement, bool variables,
                        const struct s3_policy_question *question, struct slice path);

/* --- admin actions (policy_admin.c) --- */

/* Whether an action or a pattern starts with "admin:". */
bool policy_action_is_admin(struct slice action);
/* Whether the statement's Action spells out one of the admin actions, or a pattern for one. */
bool policy_names_admin_action(const struct policy_statement *statement);
/* Whether the statement's actions and resources cover the question's admin action. */
bool policy_admin_applies(const struct policy_statement *statement,
                          const struct s3_policy_question *question);

/* --- principals (policy_principal.c) --- */

/* Validates Principal or NotPrincipal. S3_MALFORMED_POLICY. */
enum s3_error policy_principals_check(struct policy_parser *parser, json_t *principals);
/* Whether the element is the wildcard. */
bool policy_principals_are_everybody(json_t *principals);
/* Whether it has a type of principal from which a request to a bucket can come. */
bool policy_principals_are_local(json_t *principals);
/* Whether the statement applies to the caller. */
bool policy_principals_apply(const struct s3_policy *policy,
                             const struct policy_statement *statement,
                             const struct s3_policy_question *question);

/* --- resources (policy_resource.c) --- */

/* Validates Resource or NotResource. `out_scope`: the kinds of S3 resources among them.
 * S3_MALFORMED_POLICY. */
enum s3_error policy_resources_check(struct policy_parser *parser, json_t *resources,
                                     bool names_s3_action, unsigned *out_scope);
/* All that the valid resources can match, as a set of POLICY_ON_*. */
unsigned policy_resources_reach(json_t *resources);
/* Whether the pattern `arn` can name resources of `service`; `out_resource` is its last field. */
bool policy_resource_of_service(struct slice arn, const char *service, struct slice *out_resource);
/* Whether the statement applies to the question's resource; `path` is BUCKET or BUCKET/KEY. */
bool policy_resources_apply(const struct policy_statement *statement, bool variables,
                            const struct s3_policy_question *question, struct slice path);

/* --- conditions (policy_condition.c) --- */

/* Validates the Condition element. `is_evaluated`: false for a statement whose actions all belong
 * to other services, which can then use any key. S3_MALFORMED_POLICY. */
enum s3_error policy_conditions_check(struct policy_parser *parser,
                                      const struct policy_statement *statement, bool is_evaluated);
/* All conditions of the statement hold, or it has none. */
bool policy_conditions_hold(const struct policy_statement *statement, bool variables,
                            const struct s3_policy_question *question);
/* The key of a condition that fails because no request with the statement's actions has that key;
 * or NULL. */
const char *policy_conditions_find_futile(const struct policy_statement *statement);
/* One of them holds for some people or places only. */
bool policy_conditions_narrow(json_t *conditions);

/* MinIO ignores the case of the names of elements. Give them their usual spelling. */
void minio_policy_respell(json_t *document);
