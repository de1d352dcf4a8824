/* See gateway/key_options.h. */
#include "gateway/key_options.h"

#include "access_cache.h"
#include "base/mem.h"
#include "meta/key_options.h"
#include "public_key.h"
#include "s3/date.h"

enum { NAME_BYTES_MAX = 128, DESCRIPTION_BYTES_MAX = 1024 };

void key_limits_deinit(struct key_limits *limits)
{
    s3_policy_unref(TAKE(limits->policy));
}

static enum s3_error parse_policy(struct cache *policies, const json_t *document,
                                  struct s3_policy **out_policy)
{
    AUTO_STRING text = json_dumps(document, JSON_COMPACT | JSON_ENCODE_ANY);
    return access_cache_policy(policies, slice_of_text(text), slice_of(NULL, 0), out_policy);
}

static bool parse_expiry(const json_t *time, uint64_t *out_ms)
{
    return s3_date_parse_extended(slice_of_text(json_string_value(time)), out_ms) && *out_ms > 0;
}

enum err key_options_load(struct io *io, struct meta_client *meta, const struct identity *key,
                          struct bytes *out_record, json_t **out_options)
{
    struct slice text;
    TRY(meta_key_options_find(io, meta, key, out_record, &text));
    json_t *options =
        text.bytes == 0 ? json_object() : json_loadb((const char *)text.data, text.bytes, 0, NULL);
    if (!json_is_object(options)) {
        json_decref(options);
        return FAIL(ERR_CORRUPT, "cannot parse the options of a key access_key=%s",
                    key->access_key);
    }
    *out_options = options;
    return OK;
}

enum err key_limits_narrow(struct key_limits *limits, const json_t *options)
{
    const json_t *expires = json_object_get(options, "expires");
    const json_t *document = json_object_get(options, "policy");
    uint64_t expires_ms = 0;
    AUTO(s3_policy) policy = NULL;
    if ((expires != NULL && !parse_expiry(expires, &expires_ms)) ||
        (document != NULL && parse_policy(limits->policies, document, &policy) != S3_OK))
        return FAIL(ERR_CORRUPT, "cannot parse the expiry or the policy of a key");
    limits->disabled = limits->disabled || json_is_true(json_object_get(options, "disabled"));
    limits->is_self_named |= json_is_true(json_object_get(options, "self_named"));
    if (expires_ms != 0 && (limits->expires_ms == 0 || expires_ms < limits->expires_ms))
        limits->expires_ms = expires_ms;
    if (policy != NULL)
        limits->policy = s3_policy_bounded(policy, limits->policy);
    return OK;
}

json_t *key_options_time(uint64_t ms)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms, text);
    return json_string(text);
}

static enum s3_error check_text(const char *field, const json_t *value, size_t bytes_max,
                                struct s3_failure *failure)
{
    if (json_is_null(value) || (json_is_string(value) && json_string_length(value) <= bytes_max))
        return S3_OK;
    return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT, "the %s must be a text of at most %zu bytes",
                       field, bytes_max);
}

static enum s3_error set_policy(json_t *options, const json_t *value, struct policy_rules rules,
                                struct s3_failure *failure)
{
    AUTO(s3_policy) policy = NULL;
    AUTO_STRING text = json_dumps(value, JSON_COMPACT);
    TRY(policy_accept(rules, slice_of_text(text), slice_of(NULL, 0), failure, &policy));
    struct slice stored = s3_policy_text(policy);
    json_t *document = json_loadb((const char *)stored.data, stored.bytes, 0, NULL);
    assert(document != NULL);
    (void)json_object_set_new(options, "policy", document);
    return S3_OK;
}

static enum s3_error check_public_key(const json_t *value, struct s3_failure *failure)
{
    AUTO(public_key) key = NULL;
    if (json_is_null(value) ||
        public_key_parse(slice_of_text(json_string_value(value)), &key) == OK)
        return S3_OK;
    return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                       "public_key must be an RSA public key of %d to %d bits, in PEM format",
                       PUBLIC_KEY_BITS_MIN, PUBLIC_KEY_BITS_MAX);
}

static enum s3_error check_option(const char *field, const json_t *value,
                                  struct s3_failure *failure)
{
    uint64_t expires_ms = 0;
    if (strcmp(field, "policy") == 0)
        return json_is_null(value) || json_is_object(value)
                   ? S3_OK
                   : S3_FAIL_SAY(failure, S3_MALFORMED_POLICY, "the policy must be a JSON object");
    if (strcmp(field, "public_key") == 0)
        return check_public_key(value, failure);
    if (strcmp(field, "name") == 0)
        return check_text(field, value, NAME_BYTES_MAX, failure);
    if (strcmp(field, "description") == 0)
        return check_text(field, value, DESCRIPTION_BYTES_MAX, failure);
    if (strcmp(field, "expires") == 0)
        return json_is_null(value) || parse_expiry(value, &expires_ms)
                   ? S3_OK
                   : S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                                 "expires must be a time such as 2030-01-31T12:00:00Z");
    if (strcmp(field, "disabled") == 0 || strcmp(field, "service_account") == 0)
        return json_is_null(value) || json_is_boolean(value)
                   ? S3_OK
                   : S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT, "%s must be true or false", field);
    if (strcmp(field, "maker") == 0)
        return json_is_null(value)
                   ? S3_OK
                   : S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT, "the maker can only be set to null");
    return S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                       "unknown option; use policy, expires, disabled, name, description, "
                       "service_account, maker or public_key");
}

enum s3_error key_options_change(json_t *options, json_t *changes, struct policy_rules rules,
                                 struct s3_failure *failure)
{
    const char *field = NULL;
    json_t *value = NULL;
    json_object_foreach(changes, field, value)
    {
        TRY(check_option(field, value, failure));
        if (json_is_null(value) || json_is_false(value))
            (void)json_object_del(options, field); /* it can be absent */
        else if (strcmp(field, "policy") == 0)
            TRY(set_policy(options, value, rules, failure));
        else
            (void)json_object_set(options, field, value);
    }
    return S3_OK;
}
