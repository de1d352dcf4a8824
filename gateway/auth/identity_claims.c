/* See identity_claims.h. */
#include "identity_claims.h"

#include "base/hmac.h"
#include "base/mem.h"
#include "base/text.h"
#include "directory_names.h"
#include "s3/web_claims.h"

#include <stdlib.h>
#include <strings.h>

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Takes `values`. They are sorted, because another order must not make another grant. */
static void set_values(json_t *claims, const char *key, json_t *values)
{
    AUTO_FREE const char **texts = mem_alloc_array(json_array_size(values) + 1, sizeof *texts);
    json_auto_t *sorted = json_array();
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(values); i++)
        if (json_is_string(json_array_get(values, i)))
            texts[count++] = json_string_value(json_array_get(values, i));
    qsort(texts, count, sizeof *texts, compare_texts);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(sorted, json_string(texts[i]));
    bool fits = json_dumpb(sorted, NULL, 0, JSON_COMPACT) <= IDENTITY_CLAIM_BYTES_MAX;
    if (count > 0)
        (void)json_object_set(claims, key, fits ? sorted : json_null());
    json_decref(values);
}

/* --- OpenID Connect --- */

/* MinIO ignores the case of a claim's name. */
static json_t *find_claim(json_t *token, const char *name)
{
    json_t *found = json_object_get(token, name);
    for (void *at = json_object_iter(token); at != NULL && found == NULL;
         at = json_object_iter_next(token, at))
        if (strcasecmp(json_object_iter_key(at), name) == 0)
            found = json_object_iter_value(at);
    return json_is_null(found) ? NULL : found;
}

static void copy_claim(json_t *claims, const char *key, json_t *token)
{
    const char *name = strchr(key, ':') + 1;
    json_t *value = find_claim(token, name);
    bool is_withheld = web_claim_is_withheld(token, name);
    if (!is_withheld && json_is_string(value))
        set_values(claims, key, json_pack("[O]", value));
    else if (!is_withheld && json_is_array(value) && strcmp(name, "groups") == 0)
        set_values(claims, key, json_incref(value));
    else if (value != NULL || is_withheld)
        (void)json_object_set_new(claims, key, json_null());
}

/* MinIO names the user after a hash, in unpadded base64url. */
static char *minio_user_name(const json_t *token)
{
    const char *issuer = json_string_value(json_object_get(token, "iss"));
    AUTO_STRING text = mem_format("openid:%s:%s", json_string_value(json_object_get(token, "sub")),
                                  issuer != NULL ? issuer : "");
    uint8_t hash[32];
    AUTO_VALUE(bytes) name = {.max = 2 * sizeof hash};
    sha256_of(slice_of_text(text), hash);
    text_base64(&name, slice_of(hash, sizeof hash));
    for (uint8_t *c = name.data; c < name.data + name.bytes; c++)
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c;
    return slice_to_text(slice_of(name.data, name.bytes - 1));
}

json_t *identity_claims_of_token(json_t *token)
{
    static const char *const keys[] = {"jwt:sub",
                                       "jwt:iss",
                                       "jwt:aud",
                                       "jwt:upn",
                                       "jwt:name",
                                       "jwt:groups",
                                       "jwt:given_name",
                                       "jwt:family_name",
                                       "jwt:middle_name",
                                       "jwt:nickname",
                                       "jwt:preferred_username",
                                       "jwt:profile",
                                       "jwt:website",
                                       "jwt:email",
                                       "jwt:gender",
                                       "jwt:birthdate",
                                       "jwt:phone_number",
                                       "jwt:address",
                                       "jwt:scope",
                                       "jwt:client_id",
                                       "aws:username",
                                       "aws:userid"};
    AUTO_STRING user = minio_user_name(token);
    /* The first two can differ in every token, and each sign-in would then displace a grant. */
    json_t *claims = json_pack("{s:n, s:n, s:[s], s:[s]}", "jwt:jti", "jwt:picture", "aws:username",
                               user, "aws:userid", user);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        copy_claim(claims, keys[i], token);
    json_t *audiences = json_object_get(token, "aud");
    if (json_is_array(audiences)) /* MinIO has no value for it then, but a trust policy needs one */
        set_values(claims, "alias:jwt:aud", json_incref(audiences));
    return claims;
}

/* --- LDAP --- */

/* MinIO used the directory's spelling until 2024, so a Deny can be written for either. */
static void set_dns(json_t *claims, const char *key, const json_t *dns)
{
    AUTO_STRING alias_key = mem_format("alias:%s", key);
    json_t *values = json_array();
    json_t *aliases = json_array();
    for (size_t i = 0; i < json_array_size(dns); i++) {
        const char *given = json_string_value(json_array_get(dns, i));
        AUTO_STRING dn = directory_dn_as_minio(given);
        (void)json_array_append_new(values, json_string(dn));
        if (strcmp(dn, given) != 0)
            (void)json_array_append_new(aliases, json_string(given));
    }
    set_values(claims, key, values);
    set_values(claims, alias_key, aliases);
    if (json_is_null(json_object_get(claims, alias_key)))
        (void)json_object_set_new(claims, key, json_null());
}

json_t *identity_claims_of_entry(const json_t *entry, const char *typed_name)
{
    const char *name = json_string_value(json_object_get(entry, "name"));
    AUTO_STRING folded = directory_name_fold(slice_of_text(name));
    json_t *claims = json_pack("{s:[s], s:[s, s]}", "ldap:username", typed_name,
                               "alias:ldap:username", name, folded);
    json_auto_t *user = json_pack("[O]", json_object_get(entry, "dn"));
    set_dns(claims, "ldap:user", user);
    set_dns(claims, "ldap:groups", json_object_get(entry, "groups"));
    return claims;
}
