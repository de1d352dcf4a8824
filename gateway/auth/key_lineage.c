/* See key_lineage.h. */
#include "key_lineage.h"

#include "base/hash.h"
#include "gateway/external_identity.h"
#include "gateway/key_uses.h"
#include "gateway/permissions.h"
#include "gateway/revocations.h"
#include "meta/key_options.h"
#include "meta/settings.h"
#include "s3/json_fields.h"

#include <openssl/crypto.h>

json_t *key_lineage_find(const json_t *lineage, const char *field, const char *value)
{
    for (size_t i = 0; i < json_array_size(lineage); i++) {
        json_t *link = json_array_get(lineage, i);
        if (json_object_get(link, field) != NULL && strcmp(text_of(link, field), value) == 0)
            return link;
    }
    return NULL;
}

static json_t *last_link(const json_t *lineage)
{
    return json_array_get(lineage, json_array_size(lineage) - 1);
}

bool key_lineage_has_ended(const json_t *lineage)
{
    return json_is_true(json_object_get(last_link(lineage), "ended"));
}

enum err key_lineage_roots(struct io *io, struct meta_client *meta, json_int_t *out_roots)
{
    AUTO_VALUE(bytes) history = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, meta, SETTING_REVOKED_ROOTS, 0, &history);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_roots = (json_int_t)(hash64_of(bytes_slice(&history)) >> 1);
    return OK;
}

/* --- links; ERR_NOT_FOUND: the credential is gone for good --- */

/* Takes `options`. */
static void append_link(const struct identity *key, json_t *options, json_t *lineage)
{
    (void)json_object_set_new(options, "access_key", json_string(key->access_key));
    (void)json_object_set_new(options, "user", json_string(key->user));
    (void)json_array_append_new(lineage, options);
}

static enum err append_key(struct io *io, struct meta_client *meta, const struct identity *key,
                           json_t *lineage)
{
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    json_t *link = NULL;
    if (key->user[0] != '\0')
        TRY(key_options_load(io, meta, key, &record, &link));
    else
        link = json_object(); /* root's key has no options */
    append_link(key, link, lineage);
    return OK;
}

static enum err append_key_of_maker(struct io *io, struct meta_client *meta, const json_t *maker,
                                    json_t *lineage)
{
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    if (key == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err = meta_identity_find(io, meta, slice_of_text(text_of(maker, "access_key")), key);
    if (err == OK &&
        (key->id != number_of(maker, "id") || strcmp(key->user, text_of(maker, "user")) != 0))
        err = FAIL(ERR_NOT_FOUND, "the maker of the key has a new secret");
    if (err == OK)
        err = append_key(io, meta, key, lineage);
    OPENSSL_secure_clear_free(key, sizeof *key);
    return err;
}

static enum err append_session(struct io *io, struct meta_client *meta, const json_t *maker,
                               json_t *lineage)
{
    json_t *session = json_object_get(maker, "session");
    struct slice access_key = slice_of_text(text_of(session, "access_key"));
    AUTO_VALUE(bytes) revoked = {0};
    AUTO_VALUE(key_limits) limits = {0};
    json_int_t roots = 0;
    TRY(key_limits_narrow(&limits, session));
    TRY(revocation_record_load(io, meta, revocation_record_of(access_key), &revoked));
    TRY(key_lineage_roots(io, meta, &roots));
    if (limits.expires_ms <= io_wall_ms(io) || (uint64_t)roots != number_of(session, "roots") ||
        revocation_record_lists(bytes_slice(&revoked), access_key))
        return FAIL(ERR_NOT_FOUND, "the session that made the key has ended");
    json_t *link = json_copy(session);
    (void)json_object_set_new(link, "user", json_string(text_of(maker, "user")));
    (void)json_object_set_new(link, "temporary", json_true());
    (void)json_array_append_new(lineage, link);
    return OK;
}

static enum err append_maker(struct io *io, struct meta_client *meta, const json_t *maker,
                             json_t *lineage)
{
    const char *user = text_of(maker, "user");
    bool is_enabled = true;
    if (json_array_size(lineage) > KEY_LINEAGE_LINKS_MAX)
        return FAIL(ERR_CORRUPT, "the lineage of a key is too long");
    /* Authentication checks the user of the first link. */
    if (json_array_size(lineage) > 0 && key_lineage_find(lineage, "user", user) == NULL)
        TRY(permissions_check_user(io, meta, slice_of_text(user), number_of(maker, "user_id"),
                                   &is_enabled));
    if (json_object_get(maker, "session") != NULL)
        TRY(append_session(io, meta, maker, lineage));
    if (json_object_get(maker, "access_key") != NULL)
        TRY(append_key_of_maker(io, meta, maker, lineage));
    if (!is_enabled)
        (void)json_object_set_new(last_link(lineage), "disabled", json_true());
    return OK;
}

enum err key_lineage_extend(struct io *io, struct meta_client *meta, const json_t *maker,
                            json_t *lineage)
{
    for (; maker != NULL; maker = json_object_get(last_link(lineage), "maker")) {
        enum err err = append_maker(io, meta, maker, lineage);
        if (err == ERR_NOT_FOUND)
            (void)json_array_append_new(lineage,
                                        json_pack("{s:b, s:b}", "disabled", true, "ended", true));
        else
            TRY(err);
    }
    return OK;
}

enum err key_lineage_load(struct io *io, struct meta_client *meta, const struct identity *key,
                          json_t **out_lineage)
{
    json_auto_t *lineage = json_array();
    TRY(append_key(io, meta, key, lineage));
    TRY(key_lineage_extend(io, meta, json_object_get(last_link(lineage), "maker"), lineage));
    *out_lineage = json_incref(lineage);
    return OK;
}

enum err key_lineage_limits(const json_t *lineage, struct key_limits *limits)
{
    limits->has_ended = key_lineage_has_ended(lineage);
    for (size_t i = 0; i < json_array_size(lineage); i++) {
        const json_t *link = json_array_get(lineage, i);
        TRY(key_limits_narrow(limits, link));
        /* Sessions expire, and so does the confirmation of an LDAP account. */
        limits->depends_on_clock |=
            i > 0 && (flag_of(link, "temporary") || flag_of(link, "ended") ||
                      is_external_user_name(text_slice_of(link, "user")));
    }
    return OK;
}

/* --- see gateway/key_options.h --- */

enum err key_limits_load(struct io *io, struct meta_client *meta, const struct identity *key,
                         struct key_limits *limits)
{
    json_auto_t *lineage = NULL;
    TRY(key_lineage_load(io, meta, key, &lineage));
    return key_lineage_limits(lineage, limits);
}

static enum err describe(struct io *io, struct meta_client *meta, const struct identity *key,
                         const json_t *lineage, const struct key_uses *uses,
                         json_t **out_description)
{
    AUTO_VALUE(key_limits) limits = {0};
    json_t *description = json_array_get(lineage, 0);
    const json_t *maker = json_object_get(description, "maker");
    if (maker != NULL) {
        TRY(key_lineage_limits(lineage, &limits));
        const json_t *session = json_object_get(maker, "session");
        (void)json_object_set_new(
            description, "maker",
            json_string(text_of(session != NULL ? session : maker, "access_key")));
    }
    bool is_enabled = true;
    if (is_external_user_name(slice_of_text(key->user))) { /* its keys end without being removed */
        enum err err =
            permissions_check_user(io, meta, slice_of_text(key->user), key->user_id, &is_enabled);
        TRY(err == ERR_NOT_FOUND ? OK : err);
        is_enabled &= err == OK;
    }
    if (limits.disabled || !is_enabled)
        (void)json_object_set_new(description, "disabled", json_true());
    if (limits.expires_ms != 0)
        (void)json_object_set_new(description, "expires", key_options_time(limits.expires_ms));
    uint64_t used_ms = key_uses_find(uses, key);
    if (used_ms != 0)
        (void)json_object_set_new(description, "last_used", key_options_time(used_ms));
    (void)json_object_del(description, "self_named");
    json_t *policy = json_object_get(description, "policy");
    if (strcmp(text_of(policy, S3_POLICY_DIALECT), "aws") != 0)
        (void)json_object_del(policy, S3_POLICY_DIALECT); /* as its author wrote it */
    *out_description = json_incref(description);
    return OK;
}

enum err key_describe(struct io *io, struct meta_client *meta, const struct identity *key,
                      json_t **out_description)
{
    json_auto_t *lineage = NULL;
    AUTO_VALUE(key_uses) uses = {0};
    TRY(key_lineage_load(io, meta, key, &lineage));
    TRY(key_uses_load_one(io, meta, key, &uses));
    return describe(io, meta, key, lineage, &uses, out_description);
}

enum err key_describe_listed(struct io *io, struct meta_client *meta,
                             const struct access_record *listed, const struct key_uses *uses,
                             json_t **out_description)
{
    AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
    json_auto_t *lineage = json_array();
    struct identity key;
    TRY(meta_listed_key_read(io, meta, listed, &key, &text));
    json_auto_t *options =
        text.bytes == 0 ? json_object() : json_loadb((const char *)text.data, text.bytes, 0, NULL);
    if (!json_is_object(options))
        return FAIL(ERR_CORRUPT, "cannot parse the options of a key access_key=%s", key.access_key);
    append_link(&key, json_incref(options), lineage);
    TRY(key_lineage_extend(io, meta, json_object_get(options, "maker"), lineage));
    return describe(io, meta, &key, lineage, uses, out_description);
}
