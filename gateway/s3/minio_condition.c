/* See minio_condition.h. A key that Shale does not know stays, so that the policy is refused. */
#include "minio_condition.h"

#include "base/mem.h"
#include "base/slice.h"
#include "s3/policy_key.h"
#include "s3/statement.h"

static bool matches_empty(const char *comparison, const json_t *values)
{
    bool has_wildcards = strstr(comparison, "Like") != NULL;
    for (size_t i = 0; i < json_array_size(values); i++) {
        const char *value = json_string_value(json_array_get(values, i));
        if (value != NULL && value[has_wildcards ? strspn(value, "*") : 0] == '\0')
            return true;
    }
    return false;
}

static bool is_ascii(const json_t *values)
{
    for (size_t i = 0; i < json_array_size(values); i++) {
        for (const char *at = statement_text(values, i); *at != '\0'; at++) {
            if ((uint8_t)*at > 0x7f)
                return false;
        }
    }
    return true;
}

/* MinIO negates the result of the whole comparison, fails a comparison of numbers if the key is
 * absent, decodes binary values, and ignores the case of all letters. */
static bool operator_differs(const char *comparison, enum s3_key_source source,
                             const json_t *values)
{
    bool is_of_set = strchr(comparison, ':') != NULL || source == S3_KEY_REQUEST_TAG_KEYS;
    return (is_of_set && source != S3_KEY_CLAIM && strstr(comparison, "Not") != NULL) ||
           strcmp(comparison, "NumericNotEquals") == 0 || strstr(comparison, "Binary") != NULL ||
           (strstr(comparison, "IgnoreCase") != NULL && !is_ascii(values));
}

/* MinIO has one set of tags for both kinds of key: the object's, or else the request's. */
static bool tags_differ(enum s3_key_source source, const struct minio_action *action)
{
    if (action == NULL || action->scope == MINIO_BUCKET || action->scope == MINIO_SERVICE)
        return false;
    return (source == S3_KEY_EXISTING_TAG) != ((action->flags & MINIO_STORED_TAGS) != 0);
}

static bool differs(const char *comparison, enum s3_key_source source, const json_t *values,
                    const struct minio_action *action)
{
    if (operator_differs(comparison, source, values))
        return true;
    if (source == S3_KEY_EXISTING_TAG || source == S3_KEY_REQUEST_TAG ||
        source == S3_KEY_REQUEST_TAG_KEYS)
        return tags_differ(source, action);
    /* In MinIO, these are empty if the request lacks the header. */
    if (source == S3_KEY_REFERER || source == S3_KEY_USER_AGENT)
        return strncmp(comparison, "String", strlen("String")) != 0 ||
               matches_empty(comparison, values);
    /* Version ids change, and a service account is an assumed role in MinIO. The other keys are
     * supplied to different requests, or have another unit. */
    return source == S3_KEY_VERSION_ID || source == S3_KEY_PRINCIPAL_TYPE ||
           source == S3_KEY_SIGNATURE_AGE || source == S3_KEY_RETENTION_DAYS ||
           source == S3_KEY_LOCATION_CONSTRAINT;
}

/* Returns false if a condition was removed. */
static bool apply_operator(const char *comparison, json_t *keys, bool denies,
                           const struct minio_action *action, size_t index, json_t *notes)
{
    const char *name = NULL;
    json_t *value = NULL;
    void *next = NULL;
    bool is_same = true;
    json_object_foreach_safe(keys, next, name, value)
    {
        const struct s3_policy_key *key = s3_policy_key_find(slice_of_text(name));
        json_auto_t *values = json_is_array(value) ? json_incref(value) : json_pack("[O]", value);
        if (key != NULL ? differs(comparison, key->source, values, action)
                        : strcmp(name, "svc:DurationSeconds") == 0) {
            statement_note(notes, index, "%s wherever Shale evaluates %s of %s unlike MinIO",
                           denies ? "denies without that condition" : "grants nothing", comparison,
                           name);
            (void)json_object_del(keys, name);
            is_same = false;
        } else if (key != NULL && key->source == S3_KEY_PREFIX &&
                   matches_empty(comparison, values) &&
                   denies == (strstr(comparison, "Not") == NULL)) {
            statement_note(notes, index,
                           "restricts the empty prefix, which in Shale includes a listing without "
                           "a prefix");
        }
    }
    return is_same;
}

/* "Not any value matches" is "all values do not match", and the reverse. */
static char *operator_of_shale(const char *comparison)
{
    const char *colon = strchr(comparison, ':');
    bool is_any = strstr(comparison, "ForAnyValue:") == comparison;
    if (strstr(comparison, "Not") == NULL ||
        (!is_any && strstr(comparison, "ForAllValues:") != comparison))
        return mem_format("%s", comparison);
    return mem_format("%s%s", is_any ? "ForAllValues" : "ForAnyValue", colon);
}

bool minio_conditions_apply(json_t *statement, const struct minio_action *action, size_t index,
                            json_t *notes)
{
    json_t *conditions = json_object_get(statement, "Condition");
    bool denies = statement_denies(statement);
    const char *comparison = NULL;
    json_t *keys = NULL;
    bool is_same = true;
    if (!json_is_object(conditions))
        return true;
    json_auto_t *kept = json_object();
    json_object_foreach(conditions, comparison, keys)
    {
        is_same = apply_operator(comparison, keys, denies, action, index, notes) && is_same;
        AUTO_STRING name = operator_of_shale(comparison);
        if (!json_is_object(keys) || json_object_size(keys) > 0)
            (void)json_object_set(kept, name, keys);
    }
    if (json_object_size(kept) == 0)
        (void)json_object_del(statement, "Condition");
    else
        (void)json_object_set(statement, "Condition", kept);
    return is_same || denies;
}
