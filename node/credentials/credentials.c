/* See credentials.h. */
#include "node/credentials.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "gateway/random_word.h"
#include "s3/uri.h"
#include "storaged/drive_file.h"
#include "storaged/host_files.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <stdio.h>

enum {
    ACCESS_KEY_CHARACTERS_MIN = 3,
    SECRET_KEY_CHARACTERS_MIN = 8,
    CREDENTIAL_CHARACTERS_MAX = 128,
};

#define COPY_NAME "root-credentials"

static bool is_key(const char *text)
{
    size_t count = strlen(text);
    for (size_t i = 0; i < count; i++)
        if (text[i] <= ' ' || text[i] > '~')
            return false;
    return count >= ACCESS_KEY_CHARACTERS_MIN && count <= CREDENTIAL_CHARACTERS_MAX &&
           strpbrk(text, "/,=") == NULL;
}

/* Spaces at either end would be lost in a secret file. */
static bool is_printable(const char *text, size_t bytes_min)
{
    size_t bytes = strlen(text);
    for (size_t i = 0; i < bytes; i++)
        if (iscntrl((unsigned char)text[i]))
            return false;
    return bytes >= bytes_min && bytes <= CREDENTIAL_CHARACTERS_MAX && text[0] != ' ' &&
           text[bytes - 1] != ' ' && s3_utf8_valid(slice_of(text, bytes));
}

static bool is_secret(const char *text)
{
    return is_printable(text, SECRET_KEY_CHARACTERS_MIN);
}

/* As lenient as MinIO. A comma would end the credential in an Authorization header. */
static bool is_root_key(const char *text)
{
    return is_printable(text, ACCESS_KEY_CHARACTERS_MIN) && strchr(text, ',') == NULL;
}

bool credentials_are_valid_for_root(const char *user, const char *password)
{
    return is_root_key(user) && is_secret(password);
}

bool credentials_are_valid(const char *user, const char *password)
{
    return is_key(user) && is_secret(password);
}

/* `prefix` is that of the variables that the messages name. */
static enum err check_variables(const char *prefix, const char *user, const char *password)
{
    if ((user == NULL) != (password == NULL)) {
        log_error("credentials: set both %s_ROOT_USER and %s_ROOT_PASSWORD, or neither", prefix,
                  prefix);
        return ERR_INVALID;
    }
    if (user == NULL)
        return OK;
    if (!is_root_key(user)) {
        log_error("credentials: %s_ROOT_USER must be " ROOT_USER_RULE, prefix);
        return ERR_INVALID;
    }
    if (!is_secret(password)) {
        log_error("credentials: %s_ROOT_PASSWORD must be " SECRET_KEY_RULE, prefix);
        return ERR_INVALID;
    }
    return OK;
}

enum err credentials_check(const char *user, const char *password)
{
    return check_variables("SHALE", user, password);
}

void credentials_make(struct io *io, struct identity *identity)
{
    random_word(io, identity->access_key, ACCESS_KEY_RANDOM_CHARACTERS);
    random_word(io, identity->secret_key, SECRET_KEY_RANDOM_CHARACTERS);
}

/* --- the copy for the owner --- */

/* `content` is the path of the copy, a NUL and its text, or empty. A pair that is not in force any
 * more must not look as if it were, so every other drive loses its copy. */
static enum err write_copy(struct io *io, const char *directory, const char *name,
                           struct slice content)
{
    AUTO_STRING path = mem_format("%s/%s", directory, name);
    struct slice prefix = slice_of(path, strlen(path) + 1);
    return slice_starts_with(content, prefix)
               ? drive_file_write(io, directory, name, slice_skip(content, prefix.bytes))
               : drive_file_remove(io, directory, name);
}

static enum err put_copy(struct io *io, struct storage *storage, struct slice content)
{
    struct host_file file = {.name = COPY_NAME,
                             .content = content,
                             .coverage = HOST_FILE_ON_SERVING_DRIVES,
                             .write = write_copy};
    return storage_put_host_file(io, storage, file);
}

enum err credentials_remove_copies(struct io *io, struct storage *storage)
{
    return put_copy(io, storage, (struct slice){0});
}

/* By make_identity, and not chosen by the operator, whose password is not ours to write down. */
bool credentials_are_generated(const struct identity *identity)
{
    return is_random_word(identity->access_key, ACCESS_KEY_RANDOM_CHARACTERS) &&
           is_random_word(identity->secret_key, SECRET_KEY_RANDOM_CHARACTERS);
}

static void make_identity(struct io *io, struct identity *out_identity)
{
    out_identity->root = true;
    credentials_make(io, out_identity);
}

static enum err keep_copy(struct io *io, struct storage *storage, const char *directory,
                          const struct identity *identity, char *out_path)
{
    char text[CREDENTIALS_PATH_BYTES_MAX + 512];
    int length = snprintf(out_path, CREDENTIALS_PATH_BYTES_MAX, "%s/" COPY_NAME, directory);
    if (length >= CREDENTIALS_PATH_BYTES_MAX)
        return FAIL(ERR_INVALID, "path too long directory=%s", directory);
    int bytes = snprintf(text, sizeof text, "%s%caccess_key=%s\nsecret_key=%s\n", out_path, '\0',
                         identity->access_key, identity->secret_key);
    assert(bytes > 0 && (size_t)bytes < sizeof text);
    enum err err = put_copy(io, storage, slice_of(text, (size_t)bytes));
    OPENSSL_cleanse(text, sizeof text);
    return err;
}

/* --- the identity --- */

bool credentials_equal(const struct identity *identity, const char *user, const char *password)
{
    return strcmp(user, identity->access_key) == 0 && strcmp(password, identity->secret_key) == 0;
}

/* Earlier releases stored the secret itself. Without a quorum that waits for another start. */
static enum err seal(struct io *io, struct meta_client *meta, const struct identity *identity)
{
    enum err err = identity->sealed ? OK : meta_identity_put(io, meta, identity);
    return err == ERR_NOT_LEADER ? OK : err;
}

static enum err take_given(struct io *io, struct meta_client *meta, const char *user,
                           const char *password, bool found, struct identity *identity)
{
    if (found && credentials_equal(identity, user, password))
        return seal(io, meta, identity);
    identity->root = true;
    snprintf(identity->access_key, sizeof identity->access_key, "%s", user);
    snprintf(identity->secret_key, sizeof identity->secret_key, "%s", password);
    return meta_identity_put(io, meta, identity);
}

enum err credentials_establish(struct io *io, struct meta_client *meta, struct storage *storage,
                               const char *directory, const char *user, const char *password,
                               struct identity *out_identity, char *out_path)
{
    enum err err = meta_identity_root(io, meta, out_identity);
    out_path[0] = '\0';
    if (err == ERR_MISMATCH && user == NULL)
        log_error("credentials: cannot decrypt the root credentials: no drive has the key; set new "
                  "credentials with SHALE_ROOT_USER and SHALE_ROOT_PASSWORD");
    if (err != OK && err != ERR_NOT_FOUND && (err != ERR_MISMATCH || user == NULL))
        return err;
    if (user != NULL) {
        TRY(credentials_remove_copies(io, storage));
        return take_given(io, meta, user, password, err == OK, out_identity);
    }
    if (err == ERR_NOT_FOUND) {
        make_identity(io, out_identity);
        TRY(meta_identity_put(io, meta, out_identity));
    } else {
        TRY(seal(io, meta, out_identity));
    }
    return credentials_are_generated(out_identity)
               ? keep_copy(io, storage, directory, out_identity, out_path)
               : credentials_remove_copies(io, storage);
}

/* --- MinIO's variables --- */

static bool were_given(const struct initial_credentials *initial)
{
    return initial->user != NULL || initial->password != NULL || initial->problem != NULL;
}

static enum err seed(struct io *io, struct meta_client *meta,
                     const struct initial_credentials *initial, struct identity *root)
{
    enum err err = meta_identity_root(io, meta, root);
    if (err != ERR_NOT_FOUND)
        return err == ERR_MISMATCH ? OK : err; /* credentials_establish explains a mismatch */
    if (initial->problem != NULL) {
        log_error("credentials: %s", initial->problem);
        return ERR_INVALID;
    }
    TRY(check_variables("MINIO", initial->user, initial->password));
    return take_given(io, meta, initial->user, initial->password, false, root);
}

enum err credentials_seed(struct io *io, struct meta_client *meta,
                          const struct initial_credentials *initial)
{
    if (!were_given(initial))
        return OK;
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    assert(root != NULL); /* the secure heap is sized for it */
    enum err err = seed(io, meta, initial, root);
    OPENSSL_secure_clear_free(root, sizeof *root);
    return err;
}

void credentials_report_initial(const struct initial_credentials *initial,
                                const struct identity *root, bool overridden)
{
    if (!were_given(initial))
        return;
    if (overridden)
        log_warn("credentials: MINIO_ROOT_USER and MINIO_ROOT_PASSWORD are not used: "
                 "SHALE_ROOT_USER and SHALE_ROOT_PASSWORD take precedence");
    else if (initial->user != NULL && initial->password != NULL &&
             credentials_equal(root, initial->user, initial->password))
        log_info("credentials: the root credentials are those of MINIO_ROOT_USER and "
                 "MINIO_ROOT_PASSWORD");
    else
        log_warn("credentials: MINIO_ROOT_USER and MINIO_ROOT_PASSWORD are not used: they apply "
                 "only to the first start; to change the root credentials, set SHALE_ROOT_USER and "
                 "SHALE_ROOT_PASSWORD access_key=%s",
                 root->access_key);
}
