/* Policies in the language of IAM: who may do what, on which bucket or object, under which
 * conditions. Parsed once, judged for each request; nothing here looks anything up.
 *
 * Source: IAM User Guide, "Policy evaluation logic" and "IAM JSON policy element reference"; Amazon
 * S3 User Guide, "Policies and permissions in Amazon S3". */
#pragma once
#include "base/own.h"
#include "base/slice.h"
#include "s3/error.h"
#include <stdbool.h>
#include <stdint.h>

enum { S3_POLICY_BYTES_MAX = 20 << 10 };
/* The number of the default account (gateway/account.h). */
#define S3_ACCOUNT_ID "000000000000"
/* Those of teams begin like this, so that a policy can tell them from numbers that were written for
 * AWS, without a lookup. */
#define S3_TEAM_NUMBER_PREFIX "74253"
bool s3_is_team_number(struct slice text);
/* The fifth field of an ARN; empty if `text` is none. */
struct slice s3_arn_account(struct slice text);
/* On a bucket: its snapshots may be read with the permissions that the bucket has now. A statement
 * that allows everybody grants it only by name, so that no deleted object becomes public again. */
#define S3_READ_SNAPSHOT "s3:ReadSnapshot"

struct s3_policy;

/* `bucket`: it is that bucket's, whose statements name principals and nothing outside the bucket;
 * data NULL: it belongs to users, and its statements have no principals. The text is copied.
 * S3_MALFORMED_POLICY with the reason, which names the statement and the item, or the line.
 * Accepts every document that an earlier release stored. One that is marked as MinIO's
 * (s3/policy_dialect.h) gets MinIO's meaning here, and nowhere else (I300). */
enum s3_error s3_policy_new(struct slice text, struct slice bucket, struct s3_failure *failure,
                            struct s3_policy **out_policy);
/* The same for a text that s3_policy_new has accepted before. It skips the costly checks of the
 * actions, so s3_policy_check_storable does not apply. */
enum s3_error s3_policy_load(struct slice text, struct slice bucket, struct s3_policy **out_policy);
/* The trust policy of a role, which names principals and actions of STS, and no resources. */
enum s3_error s3_trust_policy_new(struct slice text, struct s3_failure *failure,
                                  struct s3_policy **out_policy);
struct s3_policy *s3_policy_ref(struct s3_policy *policy);
void s3_policy_unref(struct s3_policy *policy); /* by the thread that took it */
DEFINE_AUTO(s3_policy, s3_policy_unref)

/* Whether it has more than one reference. */
bool s3_policy_is_shared(const struct s3_policy *policy);
/* An estimate of the memory that it and its boundaries occupy, without the statements that
 * s3_policy_bounded has borrowed. */
size_t s3_policy_bytes(const struct s3_policy *policy);

/* A new policy with the statements of `policy`, which allows only what `boundary` allows too, and
 * denies what it denies. Takes `boundary`, which can be NULL and replaces that of `policy`. */
struct s3_policy *s3_policy_bounded(struct s3_policy *policy, struct s3_policy *boundary);

/* Whether a policy that was just submitted may be stored. S3_MALFORMED_POLICY: it has an item that
 * could never take effect. */
enum s3_error s3_policy_check_storable(const struct s3_policy *policy, struct s3_failure *failure);

/* As it was given, without a byte order mark or leading whitespace. This is the text to store. */
struct slice s3_policy_text(const struct s3_policy *policy);
/* It lets everybody do something, whoever asks and from wherever. */
bool s3_policy_is_public(const struct s3_policy *policy);

/* Value number `index` of a condition key, whose name is in lower case but for what follows a
 * slash; false: no more. The value stays valid during the evaluation. May wait. */
typedef bool s3_policy_value_fn(void *context, struct slice name, uint32_t index,
                                struct slice *out_value);

/* The statement that decides among the policies evaluated so far: the first Deny that applied, or
 * else the first Allow. All zero: none did. */
struct s3_policy_trace {
    const void *policy; /* only to compare; it may have been released */
    bool of_bucket, denies;
    uint32_t statement_number; /* from 1 */
    char *statement;           /* as JSON; owned */
};
/* Releases the statement. */
void s3_policy_trace_deinit(struct s3_policy_trace *trace);

enum s3_bound { S3_NO_SURVEY, S3_AT_BEST, S3_AT_WORST }; /* s3/policy_survey.h */

/* What is asked. */
struct s3_policy_question {
    const char *action;       /* "s3:GetObject" */
    const char *synonym;      /* matches only where a statement spells it out; or NULL */
    struct slice bucket, key; /* key empty: the bucket itself; both empty: all buckets */
    struct slice arn;         /* replaces both for a resource of another service */
    struct slice kms_key;     /* of a kms: action: the name of the key for that object */
    bool kms_key_is_default;  /* so it is also alias/aws/s3 */
    struct slice user;        /* who asks, by the name within its account; empty: nobody knows */
    struct slice access_key;  /* the same by the key that signed, or that a session is of */
    bool key_only_restricts;  /* being named by that key is no advantage */
    bool is_root;
    /* The account numbers of the caller, and of the bucket or role; empty for the default one. */
    struct slice account, owner;
    bool is_delegated; /* the caller's own policies must allow it too, so its account admits it */
    struct slice provider; /* of a web identity that asks for a role */
    /* Of an assumed-role session, else empty. A role without a session name is a token that does
     * not record one: it is denied what any session of the role is denied. */
    struct slice role, session_name;
    /* Asks whether some request could be allowed, whatever its parameters. With `any_key`,
     * whatever its object key too. */
    bool any_request, any_key;
    enum s3_bound survey; /* it excludes those two */
    s3_policy_value_fn *value;
    s3_policy_value_fn *value_in_minio; /* replaces it in policies of that dialect; or NULL */
    /* Other spellings of what the request does, such as the canned ACL that its grants amount to;
     * or NULL. An alias can make a Deny apply or keep an Allow from applying, never the reverse. */
    s3_policy_value_fn *alias;
    /* Whether the values of a claim are unknown; NULL: the caller is a local one. Whatever depends
     * on an unknown claim makes a Deny apply, and an Allow not (I301). */
    bool (*is_unknown)(const void *caller, struct slice name);
    const void *caller;
    void *context;
    struct s3_policy_trace *trace; /* updated by each evaluation; may be NULL */
};

/* `alias` has one value for this name if policies ignore leading slashes in the bucket: BUCKET/KEY
 * after s3_strip_slashes. No condition key has it, because those are in lower case. */
#define S3_POLICY_RESOURCE_ALIAS "Resource"

enum s3_verdict {
    S3_VERDICT_NONE, /* no statement speaks of it */
    S3_VERDICT_ALLOW,
    S3_VERDICT_DENY, /* wins over every other policy */
};
enum s3_verdict s3_policy_judge(const struct s3_policy *policy,
                                const struct s3_policy_question *question);

/* `prefix` is valid during the call, and need not be UTF-8. */
typedef void s3_policy_prefix_fn(void *context, struct slice prefix);
/* Call `found` for each value of s3:prefix in the conditions of the statements for the caller of
 * `question`, with its variables filled in, up to its first wildcard. */
void s3_policy_name_prefixes(const struct s3_policy *policy,
                             const struct s3_policy_question *question, s3_policy_prefix_fn *found,
                             void *context);

/* With `is_prefix`, it stands for all buckets whose names start with `name`. */
typedef void s3_policy_bucket_fn(void *context, struct slice name, bool is_prefix);
/* Call `found` for the buckets on which an identity-based policy may allow anything. */
void s3_policy_name_buckets(const struct s3_policy *policy, s3_policy_bucket_fn *found,
                            void *context);

/* A pattern means the text: `*` stands for any text, `?` for one character. */
bool policy_matches(struct slice pattern, struct slice text, bool letter_case);
