/* See minio_condition.h. A key that Shale does not know stays, so that the policy is refused. */
#include "minio_condition.h"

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

/* MinIO negates the result of the whole comparison, fails a comparison of numbers if the key is
 * absent, and decodes binary values. */
static bool operator_differs(const char *comparison)
{
    return (strchr(comparison, ':') != NULL && strstr(comparison, "Not") != NULL) ||
           strcmp(comparison, "NumericNotEquals") == 0 || strstr(comparison, "Binary") != NULL;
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
    if (operator_differs(comparison))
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
        if (key != NULL && differs(comparison, key->source, values, action)) {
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

bool minio_conditions_apply(json_t *statement, const struct minio_action *action, size_t index,
                            json_t *notes)
{
    json_t *conditions = json_object_get(statement, "Condition");
    bool denies = statement_denies(statement);
    const char *comparison = NULL;
    json_t *keys = NULL;
    void *next = NULL;
    bool is_same = true;
    json_object_foreach_safe(conditions, next, comparison, keys)
    {
        is_same = apply_operator(comparison, keys, denies, action, index, notes) && is_same;
        if (json_is_object(keys) && json_object_size(keys) == 0)
            (void)json_object_del(conditions, comparison);
    }
    if (json_is_object(conditions) && json_object_size(conditions) == 0)
        (void)json_object_del(statement, "Condition");
    return is_same || denies;
}
