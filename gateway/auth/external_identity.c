/* See gateway/external_identity.h. */
#include "gateway/external_identity.h"

#include "base/hmac.h"
#include "base/mem.h"
#include "base/text.h"
#include "directory_match.h"
#include "directory_names.h"
#include "gateway/sign_in_options.h"
#include "identity_claims.h"
#include "meta/types.h"
#include "s3/json_fields.h"
#include "s3/policy.h"
#include "s3/uri.h"

#include <ctype.h>

enum { NAME_HASH_BYTES = 20 };

bool external_identity_init_ldap(struct external_identity *identity, json_t *entry,
                                 const char *typed_name)
{
    const json_t *groups = json_object_get(entry, "groups");
    *identity = (struct external_identity){
        .provider = PROVIDER_LDAP,
        .subject = directory_dn_fold(text_slice_of(entry, "dn")),
        .name = directory_name_fold(text_slice_of(entry, "name")),
        .groups = json_array(),
        .entry = json_incref(entry),
    };
    for (size_t i = 0; i < json_array_size(groups); i++) {
        AUTO_STRING dn =
            directory_dn_fold(slice_of_text(json_string_value(json_array_get(groups, i))));
        if (json_array_append_new(identity->groups, json_string(dn)) != 0)
            return false;
    }
    if (identity->subject == NULL)
        return false;
    identity->claims = identity_claims_of_entry(entry, typed_name);
    return true;
}

void external_identity_deinit(struct external_identity *identity)
{
    mem_free(identity->subject);
    mem_free(identity->name);
    json_decref(identity->groups);
    json_decref(identity->policies);
    json_decref(identity->claims);
    json_decref(identity->entry);
}

bool external_identity_is_ldap(const struct external_identity *identity)
{
    return strcmp(identity->provider, PROVIDER_LDAP) == 0;
}

/* --- patterns --- */

struct pattern {
    struct slice provider, kind, value;
};

static struct pattern split(struct slice text)
{
    struct pattern pattern = {.provider = slice_take_field(&text, ':')};
    pattern.kind = slice_take_field(&text, ':');
    pattern.value = text;
    return pattern;
}

static bool names_dn(const struct pattern *pattern)
{
    return slice_equal_text(pattern->provider, PROVIDER_LDAP) &&
           (slice_equal_text(pattern->kind, "group") ||
            slice_find(pattern->value, '=') < pattern->value.bytes);
}

char *identity_pattern_parse(struct slice text)
{
    struct pattern pattern = split(text);
    bool is_group = slice_equal_text(pattern.kind, "group");
    for (size_t i = 0; i < text.bytes; i++)
        if (iscntrl(text.data[i]))
            return NULL;
    if (!provider_name_is_valid(pattern.provider) || pattern.value.bytes == 0 ||
        (!is_group && !slice_equal_text(pattern.kind, "user")) ||
        text.bytes > IDENTITY_PATTERN_BYTES_MAX || !s3_utf8_valid(text))
        return NULL;
    if (!slice_equal_text(pattern.provider, PROVIDER_LDAP))
        return slice_to_text(text);
    AUTO_STRING value =
        names_dn(&pattern) ? directory_dn_fold(pattern.value) : directory_name_fold(pattern.value);
    if (value == NULL || value[0] == '\0')
        return NULL;
    return mem_format(PROVIDER_LDAP ":%.*s:%s", SLICE_PRINT(pattern.kind), value);
}

char *identity_pattern_of_ldap(bool is_group, const char *name)
{
    AUTO_STRING dn = directory_dn_fold(slice_of_text(name)); /* an escape can stand for * */
    AUTO_STRING literal = directory_literal_pattern(slice_of_text(dn != NULL ? dn : name));
    AUTO_STRING text = mem_format(PROVIDER_LDAP ":%s:%s", is_group ? "group" : "user", literal);
    return identity_pattern_parse(slice_of_text(text));
}

size_t identity_pattern_find(const json_t *patterns, const char *pattern)
{
    struct slice wanted = slice_of_text(pattern);
    bool is_ldap = slice_starts_with(wanted, SLICE_LITERAL(PROVIDER_LDAP ":"));
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        struct slice stored = slice_of_text(json_string_value(json_array_get(patterns, i)));
        if (is_ldap ? directory_patterns_equal(stored, wanted) : slice_equal(stored, wanted))
            return i;
    }
    return json_array_size(patterns);
}

static bool matches(const struct pattern *pattern, const char *text)
{
    return slice_equal_text(pattern->provider, PROVIDER_LDAP)
               ? directory_matches(pattern->value, slice_of_text(text))
               : policy_matches(pattern->value, slice_of_text(text), true);
}

bool identity_pattern_admits(const char *text, const struct external_identity *identity)
{
    struct pattern pattern = split(slice_of_text(text));
    if (!slice_equal_text(pattern.provider, identity->provider))
        return false;
    const char *name = names_dn(&pattern) ? identity->subject : identity->name;
    if (slice_equal_text(pattern.kind, "user"))
        return matches(&pattern, name);
    for (size_t i = 0; i < json_array_size(identity->groups); i++) {
        const char *group = json_string_value(json_array_get(identity->groups, i));
        if (matches(&pattern, group))
            return true;
    }
    return false;
}

/* --- names --- */

/* Policies put user names into keys and ARNs, where a slash or a wildcard would widen them. */
static bool is_plain(uint8_t c)
{
    return isalnum(c) || (c != 0 && strchr("._@+-:", c) != NULL);
}

char *external_user_name(const struct external_identity *identity)
{
    struct slice given = slice_of_text(identity->name);
    AUTO_VALUE(bytes) name = {.max = PROVIDER_NAME_BYTES_MAX + 3 * given.bytes + 2};
    bytes_append_format(&name, "%s:", identity->provider);
    for (size_t i = 0; i < given.bytes; i++)
        bytes_append_format(&name, is_plain(given.data[i]) ? "%c" : "=%02X", given.data[i]);
    if (name.bytes <= META_ACCESS_NAME_BYTES_MAX)
        return slice_to_text(bytes_slice(&name));
    uint8_t hash[32];
    char hex[2 * NAME_HASH_BYTES + 1] = "";
    sha256_of(given, hash);
    text_hex(slice_of(hash, NAME_HASH_BYTES), hex);
    /* No name that fits has two equals signs in a row. */
    int kept_bytes = META_ACCESS_NAME_BYTES_MAX - 2 - 2 * NAME_HASH_BYTES;
    return mem_format("%.*s==%s", kept_bytes, (const char *)name.data, hex);
}

bool is_external_user_name(struct slice name)
{
    size_t colon = slice_find(name, ':');
    for (size_t i = 0; i < name.bytes; i++)
        if (!is_plain(name.data[i]) && name.data[i] != '=')
            return false;
    return colon + 1 < name.bytes && name.bytes <= META_ACCESS_NAME_BYTES_MAX &&
           provider_name_is_valid(slice_first(name, colon));
}
