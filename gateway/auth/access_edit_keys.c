/* Access keys; see gateway/access_edit.h. */
#include "access_edit_private.h"

#include "base/mem.h"
#include "gateway/directory_keys.h"
#include "gateway/external_identity.h"
#include "gateway/key_options.h"
#include "meta/key_options.h"

#include <openssl/crypto.h>

/* A stored key, whose secret stays in the secure heap. Starts all zero. */
struct stored_key {
    struct identity *identity; /* NULL: there is none */
    struct bytes record;       /* set by `inherit`, as is the next */
    json_t *options;
};

static void stored_key_deinit(struct stored_key *stored)
{
    OPENSSL_secure_clear_free(stored->identity, sizeof *stored->identity);
    bytes_deinit(&stored->record);
    json_decref(stored->options);
}

static enum err find_key(struct access_editor *editor, const char *access_key,
                         struct stored_key *stored)
{
    assert(stored->identity == NULL);
    stored->record.max = META_ACCESS_VALUE_BYTES_MAX;
    stored->identity = OPENSSL_secure_zalloc(sizeof *stored->identity);
    if (stored->identity == NULL)
        return FAIL(ERR_BUSY, "the secure heap is full");
    enum err err =
        meta_identity_find(editor->io, editor->meta, slice_of_text(access_key), stored->identity);
    if (err != ERR_NOT_FOUND)
        return err;
    OPENSSL_secure_clear_free(TAKE(stored->identity), sizeof *stored->identity);
    return OK;
}

static uint64_t id_of(const json_t *user)
{
    return (uint64_t)json_integer_value(json_object_get(user, "id"));
}

static void set_text(char *field, size_t field_bytes, struct slice text)
{
    assert(text.bytes > 0);
    assert(text.bytes < field_bytes);
    memcpy(field, text.data, text.bytes);
    field[text.bytes] = '\0';
}

/* --- owners --- */

enum err access_key_find_user(struct access_editor *editor, struct slice access_key,
                              char **out_user)
{
    AUTO_VALUE(stored_key) stored = {0};
    AUTO_STRING text = slice_to_text(access_key);
    if (text[0] == '\0' || access_key.bytes > META_ACCESS_NAME_BYTES_MAX)
        return OK;
    enum err err = find_key(editor, text, &stored);
    if (err == OK && stored.identity != NULL && stored.identity->user[0] != '\0')
        *out_user = mem_format("%s", stored.identity->user);
    return err == ERR_MISMATCH ? OK : err; /* a key that cannot be decrypted is nobody's */
}

enum err access_key_set_owner(struct access_editor *editor, struct identity *key, struct slice user,
                              struct principal *caller)
{
    json_auto_t *record = NULL;
    AUTO_VALUE(stored_key) stored = {0};
    set_text(key->user, sizeof key->user, user);
    TRY(access_record_find(editor, ACCESS_USER, user, &record));
    if (json_object_get(record, "trust") != NULL)
        return access_refuse(editor, ERR_INVALID,
                             "cannot store the key: '%s' is a role; assume it instead", key->user);
    if (!is_external_user_name(user)) {
        key->user_id = id_of(record);
        return record != NULL ? OK : editor_refuse_unknown(editor, ACCESS_USER, user);
    }
    if (caller != NULL && slice_equal_text(user, principal_user(caller))) {
        key->user_id = principal_user_id(caller);
        return OK;
    }
    /* Unless the key lasts as long as an LDAP account, it must end with a session. */
    TRY(find_key(editor, key->access_key, &stored));
    key->user_id = stored.identity != NULL ? stored.identity->user_id : 0;
    if (key->user_id != 0 && directory_keys_login(record, key->user_id) != NULL)
        return OK;
    return access_refuse(editor, ERR_INVALID,
                         "cannot store the key: only '%s' can create its keys, which end with its "
                         "session; use a local user for a lasting key",
                         key->user);
}

enum err access_key_set_ldap_owner(struct access_editor *editor, struct identity *key,
                                   struct slice dn, struct slice login)
{
    AUTO_VALUE(external_identity) identity = {0};
    struct directory *directory = directory_of(editor->gateway);
    if (directory == NULL)
        return access_refuse(
            editor, ERR_UNSUPPORTED,
            "cannot store the key of an LDAP account: LDAP is not configured; set --ldap-server");
    enum err err = directory_look_up(editor->io, directory, dn, &identity);
    if (err != OK)
        return access_refuse(
            editor, err == ERR_IO ? ERR_BUSY : ERR_PRECONDITION, "cannot store the key: %s",
            err == ERR_IO ? "the LDAP directory is unavailable; the server's log has the cause"
                          : "its account has left the LDAP directory, or cannot sign in");
    AUTO_STRING name = external_user_name(&identity);
    AUTO_STRING login_text = slice_to_text(login);
    set_text(key->user, sizeof key->user, slice_of_text(name));
    err = editor_wrote(editor, directory_keys_enroll(editor->io, editor->meta, &identity,
                                                     login_text, &key->user_id));
    const char *cause = err == ERR_LOCKED ? "it is disabled; enable it"
                        : err == ERR_LIMIT
                            ? "it has too many groups or names; narrow --ldap-group-filter"
                            : NULL;
    return cause == NULL ? err
                         : access_refuse(editor, ERR_PRECONDITION, "cannot store a key of '%s': %s",
                                         name, cause);
}

/* --- storing --- */

enum err access_key_check_choice(struct access_editor *editor, const char *access_key)
{
    json_auto_t *user = NULL;
    TRY(access_record_find(editor, ACCESS_USER, slice_of_text(access_key), &user));
    if (user == NULL && !is_external_user_name(slice_of_text(access_key)))
        return OK;
    return access_refuse(editor, ERR_LOCKED,
                         "cannot create the key: a user has its name; choose another access key");
}

enum err access_check_delegation(struct access_editor *editor, enum s3_error error,
                                 const struct s3_failure *failure)
{
    if (error == S3_OK)
        return OK;
    enum err err = s3_error_status(error) >= 500 ? ERR_BUSY
                   : error == S3_ACCESS_DENIED   ? ERR_LOCKED
                                                 : ERR_INVALID;
    return access_refuse(editor, err, "%s%.*s",
                         err == ERR_INVALID ? "cannot set the options of the key: " : "",
                         SLICE_PRINT(s3_failure_message(failure, error)));
}

/* A key of somebody else is never taken over. Adding the same pair again keeps its id, and so its
 * temporary credentials; a new secret revokes them. Either way the key keeps its options. */
static enum err inherit(struct access_editor *editor, struct key_request *request,
                        struct stored_key *stored, bool *sets_secret)
{
    struct identity *key = &request->key;
    const struct identity *found = stored->identity;
    if (strcmp(found->user, key->user) != 0)
        return access_refuse(editor, ERR_PRECONDITION, "the access key belongs to another user");
    enum err err =
        key_options_load(editor->io, editor->meta, found, &stored->record, &stored->options);
    TRY(err == ERR_NOT_FOUND || err == ERR_PRECONDITION ? ERR_STALE : err);
    if (found->user_id != key->user_id) { /* left over from a removed user */
        json_decref(TAKE(stored->options));
        return OK;
    }
    if (request->keeps_secret)
        memcpy(key->secret_key, found->secret_key, sizeof key->secret_key);
    *sets_secret = strcmp(found->secret_key, key->secret_key) != 0;
    if (!*sets_secret)
        key->id = found->id;
    return OK;
}

static enum err check_key_room(struct access_editor *editor, struct slice user)
{
    json_auto_t *keys = json_array();
    if (account_prefix(user).bytes > 0)
        TRY(access_keys_list(editor, user, keys));
    return json_array_size(keys) < ACCOUNT_USER_KEYS_MAX
               ? OK
               : access_refuse(editor, ERR_LIMIT,
                               "cannot create the key: the user has %d already; remove one",
                               ACCOUNT_USER_KEYS_MAX);
}

static enum err note_creation(struct access_editor *editor, json_t *options)
{
    bool is_known = false; /* an older host would keep the time when it replaces the secret */
    TRY(accounts_are_available(editor->io, editor->meta, &is_known));
    if (is_known)
        (void)json_object_set_new(options, "created", key_options_time(io_wall_ms(editor->io)));
    return OK;
}

/* ERR_STALE: the key was changed concurrently. */
static enum err store_once(struct access_editor *editor, struct key_request *request)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO_VALUE(stored_key) stored = {0};
    struct identity *key = &request->key;
    struct key_change change = {
        .user = key->user, .access_key = key->access_key, .sets_secret = true};
    key->id = editor_new_id(editor);
    TRY(find_key(editor, key->access_key, &stored));
    if (stored.identity != NULL && request->must_be_new)
        return access_refuse(editor, ERR_PRECONDITION,
                             "cannot create the key: the access key is already taken");
    if (stored.identity != NULL)
        TRY(inherit(editor, request, &stored, &change.sets_secret));
    if (stored.options == NULL && request->must_exist)
        return editor_refuse_unknown(editor, ACCESS_KEY, slice_of_text(key->access_key));
    if (stored.options == NULL && request->keeps_secret)
        return access_refuse(editor, ERR_INVALID,
                             "invalid credentials: a new access_key needs a secret_key");
    if (stored.options == NULL) {
        TRY(check_key_room(editor, slice_of_text(key->user)));
        stored.options =
            json_pack("{s:o*}", "self_named", request->is_self_named ? json_true() : NULL);
    }
    enum s3_error error =
        delegation_change_key(editor->io, editor->meta, request->delegation, &change,
                              stored.options, request->changes, &failure);
    TRY(access_check_delegation(editor, error, &failure));
    if (change.sets_secret)
        TRY(note_creation(editor, stored.options));
    AUTO_STRING text =
        json_object_size(stored.options) > 0 ? json_dumps(stored.options, JSON_COMPACT) : NULL;
    enum err err = meta_key_replace(editor->io, editor->meta, key, slice_of_text(text),
                                    bytes_slice(&stored.record));
    return err == ERR_PRECONDITION ? ERR_STALE : editor_wrote(editor, err);
}

enum err access_key_store(struct access_editor *editor, struct key_request *request)
{
    assert(request->key.user[0] != '\0'); /* such a key would be root's */
    for (unsigned attempt = 0; attempt < UPDATE_ATTEMPTS_MAX; attempt++) {
        enum err err = store_once(editor, request);
        if (err != ERR_STALE)
            return err;
    }
    return access_refuse(editor, ERR_PRECONDITION,
                         "cannot store the key: it is being modified concurrently; try again");
}

/* --- keys that the server keeps --- */

enum err access_key_compare(struct access_editor *editor, const struct user_key *key,
                            enum key_match *out_match)
{
    AUTO_VALUE(stored_key) stored = {0};
    json_auto_t *user = NULL;
    enum err err = find_key(editor, key->access_key, &stored);
    if (err == ERR_MISMATCH)
        return access_refuse(editor, ERR_INVALID, "the stored key cannot be decrypted; remove it");
    TRY(err);
    const struct identity *found = stored.identity;
    if (found != NULL && found->user[0] == '\0')
        return access_refuse(editor, ERR_INVALID, "this is the root access key; choose another");
    if (found != NULL && strcmp(found->user, key->user) != 0)
        return access_refuse(
            editor, ERR_INVALID,
            "the access key belongs to the user %s; remove it there, or choose another",
            found->user);
    TRY(access_record_find(editor, ACCESS_USER, slice_of_text(key->user), &user));
    /* A key with another user id is left over from an earlier user of that name. */
    if (found == NULL || user == NULL || found->user_id != id_of(user))
        *out_match = KEY_MISSING;
    else
        *out_match = slice_equal_text(key->secret, found->secret_key) ? KEY_EQUAL : KEY_DIFFERENT;
    return OK;
}

enum err access_key_put(struct access_editor *editor, const struct user_key *key)
{
    struct key_request request = {0};
    set_text(request.key.access_key, sizeof request.key.access_key, slice_of_text(key->access_key));
    set_text(request.key.secret_key, sizeof request.key.secret_key, key->secret);
    enum err err = access_key_set_owner(editor, &request.key, slice_of_text(key->user), NULL);
    if (err == OK)
        err = access_key_store(editor, &request);
    OPENSSL_cleanse(&request, sizeof request);
    return err;
}
