/* See root_sync.h. */
#include "root_sync.h"

#include "base/log.h"
#include "meta/settings.h"
#include "node/credentials.h"
#include "runtime/task.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdatomic.h>

enum {
    WATCH_INTERVAL_MS = 1000,
    /* Gateways cache identities and sessions for 5 s (gateway/auth/access.c), in every release. */
    CACHE_EXPIRY_MS = 6000,
};
#define METADATA_TIMEOUT_NS (2 * IO_NS_PER_S)

/* SHA-256 of the seal key, the user and the password. The key prevents guessing the password from
 * the metadata alone. EVP_MD_CTX_free clears the state. */
static void compute_fingerprint(const uint8_t *seal_key, const char *user, const char *password,
                                uint8_t out[ROOT_SYNC_FINGERPRINT_BYTES])
{
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    bool done = digest != NULL && EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1 &&
                EVP_DigestUpdate(digest, seal_key, META_SEAL_KEY_BYTES) == 1 &&
                EVP_DigestUpdate(digest, user, strlen(user) + 1) == 1 &&
                EVP_DigestUpdate(digest, password, strlen(password) + 1) == 1 &&
                EVP_DigestFinal_ex(digest, out, NULL) == 1;
    assert(done);
    EVP_MD_CTX_free(digest);
}

/* ERR_NOT_FOUND: this host has no record. */
static enum err compare_record(struct io *io, const struct root_sync *sync,
                               const uint8_t *fingerprint, bool *out_same)
{
    AUTO_VALUE(bytes) record = {.max = META_SETTING_BYTES_MAX};
    TRY(meta_setting_find(io, sync->meta, SETTING_ROOT_VARIABLES, sync->host_id, &record));
    *out_same =
        slice_equal(bytes_slice(&record), slice_of(fingerprint, ROOT_SYNC_FINGERPRINT_BYTES));
    return OK;
}

/* Fingerprints, oldest first. */
static enum err read_revoked(struct io *io, struct meta_client *meta, struct bytes *out)
{
    enum err err = meta_setting_find(io, meta, SETTING_REVOKED_ROOTS, 0, out);
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err root_sync_revoke(struct io *io, struct meta_client *meta, const uint8_t *seal_key,
                          const char *user, const char *password)
{
    uint8_t fingerprint[ROOT_SYNC_FINGERPRINT_BYTES];
    struct identity *root = OPENSSL_secure_zalloc(sizeof *root);
    assert(root != NULL); /* the secure heap is sized for it */
    enum err err = meta_identity_root(io, meta, root);
    bool replaces = err == OK && !credentials_equal(root, user, password);
    if (replaces)
        compute_fingerprint(seal_key, root->access_key, root->secret_key, fingerprint);
    OPENSSL_secure_clear_free(root, sizeof *root);
    if (!replaces)
        return err == ERR_NOT_FOUND || err == ERR_MISMATCH ? OK : err;

    AUTO_VALUE(bytes) before = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) after = {.max = META_SETTING_BYTES_MAX};
    TRY(read_revoked(io, meta, &before));
    bool is_full = before.bytes + sizeof fingerprint > META_SETTING_BYTES_MAX;
    bytes_append(&after, slice_skip(bytes_slice(&before), is_full ? sizeof fingerprint : 0));
    bytes_append(&after, slice_of(fingerprint, sizeof fingerprint));
    return meta_setting_put(io, meta, SETTING_REVOKED_ROOTS, 0, NULL, bytes_slice(&after));
}

/* The variables name revoked credentials, and this host was not configured with the current ones
 * before, so the operator has not asked to go back. */
static enum err check_revoked(struct io *io, const struct root_sync *sync, const uint8_t *seal_key,
                              bool *out_outdated)
{
    AUTO_VALUE(bytes) revoked = {.max = META_SETTING_BYTES_MAX};
    TRY(read_revoked(io, sync->meta, &revoked));
    bool is_revoked = false;
    for (size_t at = 0; at + sizeof sync->fingerprint <= revoked.bytes;
         at += sizeof sync->fingerprint)
        is_revoked |= memcmp(revoked.data + at, sync->fingerprint, sizeof sync->fingerprint) == 0;

    uint8_t current[ROOT_SYNC_FINGERPRINT_BYTES];
    bool had_current = false;
    compute_fingerprint(seal_key, sync->root->access_key, sync->root->secret_key, current);
    enum err err = compare_record(io, sync, current, &had_current);
    *out_outdated = is_revoked && !had_current;
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err root_sync_examine(struct io *io, struct root_sync *sync, const uint8_t *seal_key,
                           bool joins, const char *user, const char *password)
{
    bool given = user != NULL;
    compute_fingerprint(seal_key, given ? user : "", given ? password : "", sync->fingerprint);
    sync->has_variables = given;
    sync->outdated = false;
    if (!given)
        return OK;
    enum err err = meta_identity_root(io, sync->meta, sync->root);
    if (err == ERR_NOT_FOUND || err == ERR_MISMATCH)
        return OK; /* there are no usable credentials to protect */
    TRY(err);
    if (credentials_equal(sync->root, user, password))
        return OK;
    err = compare_record(io, sync, sync->fingerprint, &sync->outdated);
    if (err == ERR_NOT_FOUND)
        /* Generated credentials are only ever the first, so they have revoked nothing. */
        sync->outdated = joins && !credentials_are_generated(sync->root);
    else
        TRY(err);
    if (!sync->outdated)
        TRY(check_revoked(io, sync, seal_key, &sync->outdated));
    sync->replaces = !sync->outdated;
    return OK;
}

static enum err record_fingerprint(struct io *io, const struct root_sync *sync)
{
    bool same = false;
    enum err err = compare_record(io, sync, sync->fingerprint, &same);
    /* A start without variables must not make the recorded ones look new at the next start. */
    if (same || (err == OK && !sync->has_variables) || (err != OK && err != ERR_NOT_FOUND))
        return err;
    TRY(meta_setting_put(io, sync->meta, SETTING_ROOT_VARIABLES, sync->host_id, NULL,
                         slice_of(sync->fingerprint, sizeof sync->fingerprint)));
    log_info("credentials: recorded this host's SHALE_ROOT_USER and SHALE_ROOT_PASSWORD");
    return OK;
}

static enum err refresh_root(struct io *io, struct root_sync *sync)
{
    struct identity *current = OPENSSL_secure_zalloc(sizeof *current);
    enum err err = current != NULL ? meta_identity_root(io, sync->meta, current) : ERR_BUSY;
    bool changed =
        err == OK && !credentials_equal(sync->root, current->access_key, current->secret_key);
    if (err == ERR_MISMATCH && sync->only_follows && !atomic_exchange(&sync->key_is_outdated, true))
        log_warn("credentials: the cluster has a new seal key; restarting to fetch it");
    if (changed) {
        memcpy(sync->root, current, sizeof *current);
        log_info("credentials: another host has replaced the root credentials access_key=%s",
                 current->access_key);
    }
    OPENSSL_secure_clear_free(current, sizeof *current);
    sync->must_notify |= changed;
    return err;
}

static enum err watch(struct io *io, struct task *task)
{
    struct root_sync *sync = task->owner;
    enum err err = refresh_root(io, sync);
    sync->is_recorded =
        sync->is_recorded || sync->only_follows || record_fingerprint(io, sync) == OK;
    (void)io_set_deadline(io, 0); /* it was for the metadata */
    if (sync->must_notify)
        TRY(sync->changed(io, sync->context));
    sync->must_notify = false;
    return err;
}

static const struct task_type WATCH_TASK =
    TASK("root-credentials", watch, WATCH_INTERVAL_MS, .delay_ms = WATCH_INTERVAL_MS,
         .timeout_ms = METADATA_TIMEOUT_NS / IO_NS_PER_MS);

enum err root_sync_start(struct io *io, struct root_sync *sync)
{
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_NS);
    (void)record_fingerprint(io, sync); /* the watcher retries */
    (void)io_set_deadline(io, former_ns);
    if (sync->outdated)
        log_warn(
            "credentials: SHALE_ROOT_USER and SHALE_ROOT_PASSWORD are not applied: the cluster has "
            "different root credentials, and these values were revoked, are unchanged on this "
            "host, or the host is new; set the current credentials access_key=%s",
            sync->root->access_key);
    TRY(task_start(io, &WATCH_TASK, sync, NULL));
    if (!sync->replaces)
        return OK;
    log_info(
        "credentials: root credentials replaced, waiting for the caches of other hosts wait_ms=%d",
        CACHE_EXPIRY_MS);
    return io_sleep_ms(io, CACHE_EXPIRY_MS);
}

enum err root_sync_follow(struct io *io, struct root_sync *sync, const char *user,
                          const char *password)
{
    if (user != NULL && !credentials_equal(sync->root, user, password))
        log_warn("credentials: SHALE_ROOT_USER and SHALE_ROOT_PASSWORD are not applied: a gateway "
                 "uses the root credentials of the cluster; to change those, set the variables on "
                 "a host with drives access_key=%s",
                 sync->root->access_key);
    sync->only_follows = true;
    return task_start(io, &WATCH_TASK, sync, NULL);
}
