/* See gateway/directory_keys.h. */
#include "gateway/directory_keys.h"

#include "access_cache.h"
#include "base/log.h"
#include "external_user.h"
#include "identity_mapping.h"
#include "meta/iterators.h"

#include <stdlib.h>

enum {
    REFRESH_MS = 10 * 60 * 1000,
    RETRY_MS = 2000,
    RETRY_MS_MAX = 60 * 1000,
    CONFIRMATION_MS = 24 * 3600 * 1000, /* keys outlast a shorter outage of the directory */
    RENEWAL_MS = 3600 * 1000,           /* an entry that is unchanged is written this often */
    ATTEMPTS_MAX = 16,
};

static json_t *account_field(const json_t *user, const char *name)
{
    return json_object_get(json_object_get(user, "account"), name);
}

/* --- requests --- */

const char *directory_keys_login(const json_t *user, uint64_t user_id)
{
    json_t *logins = account_field(user, "logins");
    for (void *at = json_object_iter(logins); at != NULL; at = json_object_iter_next(logins, at))
        if ((uint64_t)json_integer_value(json_object_iter_value(at)) == user_id)
            return json_object_iter_key(at);
    return NULL;
}

bool directory_keys_are_suspended(struct io *io, const json_t *user)
{
    return (uint64_t)json_integer_value(account_field(user, "until")) <= io_wall_ms(io);
}

enum err directory_keys_grant(struct io *io, struct meta_client *meta, const json_t *user,
                              uint64_t user_id, json_t **out_grant)
{
    AUTO_VALUE(external_identity) identity = {0};
    const char *typed_name = directory_keys_login(user, user_id);
    assert(typed_name != NULL);
    if (directory_keys_are_suspended(io, user))
        return FAIL(ERR_NOT_FOUND, "the directory has not confirmed the key's account");
    if (!external_identity_init_ldap(&identity, account_field(user, "entry"), typed_name))
        return FAIL(ERR_CORRUPT, "cannot parse the stored entry of an LDAP account");
    TRY(identity_map_groups(io, meta, &identity, out_grant));
    (void)json_object_set(*out_grant, "claims", identity.claims);
    (void)json_object_set_new(*out_grant, "id", json_integer((json_int_t)user_id));
    return OK;
}

/* --- changes --- */

static bool suspend(json_t *user)
{
    bool changes = json_object_del(json_object_get(user, "account"), "until") == 0;
    if (changes)
        log_warn("gateway: suspended the keys of an LDAP account that cannot sign in or has too "
                 "many groups dn=\"%s\"",
                 json_string_value(json_object_get(user, "subject")));
    return changes;
}

bool directory_keys_confirm(struct io *io, json_t *user, json_t *entry)
{
    json_t *account = json_object_get(user, "account");
    json_int_t until_ms = (json_int_t)io_wall_ms(io) + CONFIRMATION_MS;
    json_int_t age_ms = until_ms - json_integer_value(json_object_get(account, "until"));
    if (account == NULL ||
        (json_equal(entry, json_object_get(account, "entry")) && llabs(age_ms) < RENEWAL_MS))
        return false;
    if (json_dumpb(entry, NULL, 0, JSON_COMPACT) > DIRECTORY_KEYS_ENTRY_BYTES_MAX)
        return suspend(user);
    (void)json_object_set(account, "entry", entry);
    (void)json_object_set_new(account, "until", json_integer(until_ms));
    return true;
}

static enum err try_enroll(struct io *io, struct meta_client *meta,
                           const struct external_identity *identity, const char *typed_name,
                           uint64_t *out_user_id)
{
    AUTO_STRING name = external_user_name(identity);
    AUTO_VALUE(bytes) stored = {.max = META_ACCESS_VALUE_BYTES_MAX};
    json_auto_t *user = NULL;
    TRY(external_user_load(io, meta, name, &stored, &user));
    if (!external_user_is(user, identity)) { /* as a sign-in would */
        json_auto_t *before = TAKE(user);
        TRY(external_user_new(io, meta, identity, before, &user));
    }
    (void)json_object_update_missing_new(user, json_pack("{s:{s:{}}}", "account", "logins"));
    json_t *logins = account_field(user, "logins");
    (void)json_object_update_missing_new(logins,
                                         json_pack("{s:I}", typed_name, external_user_new_id(io)));
    assert(json_object_get(logins, typed_name) != NULL);
    (void)directory_keys_confirm(io, user, identity->entry); /* it is written in any case */
    if (json_object_size(logins) > DIRECTORY_KEYS_LOGINS_MAX ||
        directory_keys_are_suspended(io, user))
        return FAIL(ERR_LIMIT, "the account is too large user=%s", name);
    TRY(external_user_replace(io, meta, name, bytes_slice(&stored), user));
    *out_user_id = (uint64_t)json_integer_value(json_object_get(logins, typed_name));
    return OK;
}

enum err directory_keys_enroll(struct io *io, struct meta_client *meta,
                               const struct external_identity *identity, const char *typed_name,
                               uint64_t *out_user_id)
{
    enum err err = ERR_PRECONDITION;
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX && err == ERR_PRECONDITION; attempt++)
        err = try_enroll(io, meta, identity, typed_name, out_user_id);
    return err;
}

/* --- the task --- */

/* `stored` was read before the lookup, so a stale result cannot replace a newer one. */
static enum err refresh_user(struct io *io, struct gateway *gateway, struct slice user_name,
                             struct slice stored)
{
    AUTO_VALUE(external_identity) identity = {0};
    json_auto_t *user = json_loadb((const char *)stored.data, stored.bytes, 0, NULL);
    const char *dn = json_string_value(json_object_get(account_field(user, "entry"), "dn"));
    if (dn == NULL)
        return OK;
    enum err found =
        directory_look_up(io, gateway->options.directory, slice_of_text(dn), &identity);
    if (found == ERR_IO)
        return found;
    bool changes = found == OK              ? directory_keys_confirm(io, user, identity.entry)
                   : found == ERR_NOT_FOUND ? json_object_del(user, "account") == 0
                                            : suspend(user);
    if (!changes)
        return OK;
    AUTO_STRING name = slice_to_text(user_name);
    TRY(external_user_replace(io, gateway->options.meta, name, stored, user));
    access_cache_forget(gateway->access);
    if (found == ERR_NOT_FOUND)
        log_info("gateway: ended the keys of an account that has left the directory user=%s", name);
    return OK;
}

/* One account that fails must not keep the keys of the others alive. */
static enum err refresh_all(struct io *io, struct task *task)
{
    struct gateway *gateway = task->owner;
    struct slice prefix = SLICE_LITERAL(PROVIDER_LDAP ":");
    AUTO_VALUE(access_iterator)
    users = {.client = gateway->options.meta, .kind = ACCESS_USER, .after = prefix};
    enum err result = OK;
    while (access_iterator_next(io, &users) && slice_starts_with(users.name, prefix) &&
           !io_canceled(io)) {
        enum err err = refresh_user(io, gateway, users.name, users.value);
        task->is_idle = err == ERR_FENCED; /* a standby gets the records from its primary */
        if (task->is_idle)
            return err;
        result = err != OK ? err : result;
    }
    TRY(users.err);
    return result;
}

const struct task_type DIRECTORY_KEYS_TASK =
    TASK("ldap-keys", refresh_all, REFRESH_MS, .retry_ms = RETRY_MS, .retry_ms_max = RETRY_MS_MAX);
