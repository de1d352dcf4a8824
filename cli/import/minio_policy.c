/* See minio_policy.h. */
#include "minio_policy.h"

#include "base/mem.h"
#include "s3/policy.h"

#include <string.h>

/* Make a member that can be a single value an array. NULL if it is absent. */
static json_t *list_of(json_t *object, const char *name)
{
    json_t *value = json_object_get(object, name);
    if (value != NULL && !json_is_array(value))
        (void)json_object_set_new(object, name, json_pack("[O]", value));
    return json_object_get(object, name);
}

static bool is_text(const json_t *value, const char *text)
{
    return slice_equal_text(slice_of_text(json_string_value(value)), text);
}

/* The position of `text`, or the size of the list. */
static size_t find_text(const json_t *list, const char *text)
{
    size_t i = 0;
    while (i < json_array_size(list) && !is_text(json_array_get(list, i), text))
        i++;
    return i;
}

static bool is_deny(const json_t *statement)
{
    return is_text(json_object_get(statement, "Effect"), "Deny");
}

bool minio_policy_has_deny(const json_t *policy)
{
    const json_t *statements = json_object_get(policy, "Statement");
    for (size_t i = 0; i < json_array_size(statements); i++) {
        if (is_deny(json_array_get(statements, i)))
            return true;
    }
    return is_deny(statements);
}

/* --- actions on versions --- */

static const struct pair {
    const char *plain, *version;
    bool implies_plain; /* in MinIO, naming the Version form names the plain action too */
    bool is_sufficient; /* in MinIO, an Allow of the Version form permits the request */
} PAIRS[] = {
    {"s3:GetObject", "s3:GetObjectVersion", true, false},
    {"s3:DeleteObject", "s3:DeleteObjectVersion", false, false},
    {"s3:GetObjectTagging", "s3:GetObjectVersionTagging", false, false},
    {"s3:PutObjectTagging", "s3:PutObjectVersionTagging", false, false},
    {"s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging", false, false},
    {"s3:ListBucket", "s3:ListBucketVersions", false, true},
};

static bool matches(const json_t *patterns, const char *action)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        if (policy_matches(slice_of_text(json_string_value(json_array_get(patterns, i))),
                           slice_of_text(action), false))
            return true;
    }
    return false;
}

/* Make `patterns` match the action or not. False if a wildcard prevents that. */
static bool set_match(json_t *patterns, const char *action, bool wanted)
{
    if (wanted && !matches(patterns, action))
        (void)json_array_append_new(patterns, json_string(action));
    while (!wanted && find_text(patterns, action) < json_array_size(patterns))
        (void)json_array_remove(patterns, find_text(patterns, action));
    return matches(patterns, action) == wanted;
}

/* `inverted`: the patterns are those of NotAction. */
static bool translate_pair(json_t *patterns, const struct pair *pair, bool inverted, bool denies,
                           bool extends_allows)
{
    bool is_implied =
        pair->implies_plain && find_text(patterns, pair->version) < json_array_size(patterns);
    bool has_plain = (is_implied || matches(patterns, pair->plain)) != inverted;
    bool has_version = matches(patterns, pair->version) != inverted;
    bool can_extend = denies || extends_allows;
    if (is_implied && (can_extend || inverted))
        (void)set_match(patterns, pair->plain, true); /* adding cannot fail */
    bool wanted =
        has_version ? has_plain || denies || pair->is_sufficient : has_plain && can_extend;
    return set_match(patterns, pair->version, wanted != inverted);
}

const char *minio_policy_translate(json_t *policy, bool extends_allows)
{
    json_t *statements = list_of(policy, "Statement");
    for (size_t i = json_array_size(statements); i-- > 0;) {
        json_t *statement = json_array_get(statements, i);
        bool inverted = json_array_size(list_of(statement, "NotAction")) > 0;
        json_t *patterns = list_of(statement, inverted ? "NotAction" : "Action");
        if (json_array_size(patterns) == 0)
            continue;
        for (size_t k = 0; k < sizeof PAIRS / sizeof PAIRS[0]; k++) {
            if (!translate_pair(patterns, &PAIRS[k], inverted, is_deny(statement), extends_allows))
                return PAIRS[k].version;
        }
        if (json_array_size(patterns) == 0 && inverted) {
            (void)json_object_del(statement, "NotAction");
            (void)json_object_set_new(statement, "Action", json_string("s3:*"));
        } else if (json_array_size(patterns) == 0) {
            (void)json_array_remove(statements, i); /* it had no effect in MinIO */
        }
    }
    return NULL;
}

/* --- bucket policies --- */

static bool is_for_everyone(json_t *statement)
{
    json_t *principal = json_object_get(statement, "Principal");
    const json_t *names = list_of(principal, "AWS");
    return is_text(principal, "*") || find_text(names, "*") < json_array_size(names);
}

/* Whether a condition or a variable tells signed requests from anonymous ones. */
static bool depends_on_signer(const json_t *statement)
{
    static const char *const keys[] = {"aws:username", "aws:userid",   "aws:principal",
                                       "s3:authtype",  "s3:signature", "s3:x-amz-content-sha256"};
    AUTO_STRING text = json_dumps(statement, JSON_COMPACT | JSON_ENCODE_ANY);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        if (text == NULL || strcasestr(text, keys[i]) != NULL)
            return true;
    }
    return false;
}

void minio_policy_remove_signed_allows(json_t *policy, json_t *numbers)
{
    json_t *statements = list_of(policy, "Statement");
    size_t count = json_array_size(statements);
    /* A signed request could escape such a Deny, and then use an Allow that nobody could use. */
    bool has_escapable_deny = false;
    for (size_t i = 0; i < count; i++) {
        json_t *statement = json_array_get(statements, i);
        if (is_deny(statement) && is_for_everyone(statement) && depends_on_signer(statement))
            has_escapable_deny = true;
    }
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        json_t *statement = json_array_get(statements, kept);
        if (is_deny(statement) ||
            (is_for_everyone(statement) && !depends_on_signer(statement) && !has_escapable_deny)) {
            kept++;
            continue;
        }
        (void)json_array_remove(statements, kept);
        (void)json_array_append_new(numbers, json_integer((json_int_t)i + 1));
    }
}
