/* See kms/master_keys.h. */
#include "kms/master_keys.h"

#include "base/mem.h"
#include "base/secret_file.h"
#include "key_wrap.h"
#include "kms/key_file.h"
#include "secret_load.h"
#include "service.h"
#include "vault.h"

#include <openssl/crypto.h>
#include <stdio.h>

enum { PROBE_MS = 10000, PROBE_AFTER_FAILURE_MS = 1000 };
static_assert(KEY_FILE_KEYS_MAX + 2 <= KMS_REPORT_MASTERS_MAX);

struct local_key {
    struct kms_master master;
    struct kms_secret secret;
};

/* Outside core dumps. */
struct master_keys {
    const struct kms_config *config;
    struct lane *lane;
    struct meta_client *meta;   /* NULL in offline tools */
    struct local_key generated; /* of KMS_PROVIDER_NONE if there is none */
    struct local_key former[KMS_FORMER_KEYS_MAX];
    uint32_t former_count;
    struct local_key file[KEY_FILE_KEYS_MAX];
    uint32_t file_count;
    struct vault *vault;
    struct kms_master vault_identity; /* KMS_PROVIDER_NONE until Vault has responded */
    uint64_t next_probe_ns;
    char file_problem[KMS_PROBLEM_BYTES];
    char vault_problem[KMS_PROBLEM_BYTES];
};

static void local_key_init(struct local_key *key, enum kms_provider provider, const char *label,
                           const struct kms_secret *secret)
{
    AUTO_VALUE(kms_secret) digest = {0};
    kms_derive(secret, SLICE_LITERAL("shale master key fingerprint"), &digest);
    *key = (struct local_key){.master.provider = provider, .secret = *secret};
    memcpy(key->master.fingerprint, digest.bytes, KMS_FINGERPRINT_BYTES);
    (void)snprintf(key->master.label, sizeof key->master.label, "%s", label);
}

struct master_keys *master_keys_new(const struct kms_config *config,
                                    const struct kms_secret *generated_key)
{
    struct master_keys *masters = OPENSSL_secure_zalloc(sizeof *masters);
    assert(masters != NULL);
    masters->config = config;
    if (generated_key != NULL)
        local_key_init(&masters->generated, KMS_PROVIDER_GENERATED, "", generated_key);
    return masters;
}

void master_keys_add_former(struct master_keys *masters, const struct kms_secret *generated_key)
{
    if (masters->former_count < KMS_FORMER_KEYS_MAX)
        local_key_init(&masters->former[masters->former_count++], KMS_PROVIDER_GENERATED, "",
                       generated_key);
}

void master_keys_share_logins(struct master_keys *masters, struct meta_client *meta)
{
    masters->meta = meta;
}

void master_keys_free(struct master_keys *masters)
{
    vault_free(masters->vault);
    if (masters->lane != NULL)
        lane_free(masters->lane);
    OPENSSL_secure_clear_free(masters, sizeof *masters);
}

/* --- finding the keys --- */

/* One source that fails does not hide the keys of the other. */
static void read_keys(struct io *io, const struct master_keys *masters, struct key_file *file,
                      char problem[KMS_PROBLEM_BYTES])
{
    const struct kms_config *config = masters->config;
    char fault[KEY_FILE_CAUSE_BYTES];
    if (config->key_file != NULL) {
        char *text = NULL;
        const char *cause = fault;
        if (secret_load_verbatim(io, masters->lane, config->key_file, &text, &cause) != OK ||
            key_file_parse(slice_of_text(text), file, fault) != OK)
            (void)snprintf(problem, KMS_PROBLEM_BYTES,
                           "cannot load the key file %s: %s; it is read again every few seconds",
                           config->key_file, cause);
        secret_free(text);
    }
    if (config->key_text != NULL &&
        key_file_parse(slice_of_text(config->key_text), file, fault) != OK)
        (void)snprintf(
            problem, KMS_PROBLEM_BYTES,
            "cannot use SHALE_KMS_SECRET_KEY or MINIO_KMS_SECRET_KEY: %s; correct it and "
            "restart",
            fault);
}

static void refresh_file(struct io *io, struct master_keys *masters)
{
    char problem[KMS_PROBLEM_BYTES] = "";
    struct key_file *file = OPENSSL_secure_zalloc(sizeof *file);
    assert(file != NULL);
    read_keys(io, masters, file, problem);
    if (problem[0] == '\0' || masters->file_count == 0) {
        OPENSSL_cleanse(masters->file, sizeof masters->file);
        masters->file_count = file->count;
        for (uint32_t i = 0; i < file->count; i++)
            local_key_init(&masters->file[i], KMS_PROVIDER_FILE, file->keys[i].label,
                           &file->keys[i].secret);
    }
    memcpy(masters->file_problem, problem, sizeof problem);
    OPENSSL_secure_clear_free(file, sizeof *file);
}

static void probe_vault(struct io *io, struct master_keys *masters)
{
    char cause[VAULT_CAUSE_BYTES];
    uint64_t interval_ms = PROBE_MS;
    enum err err = vault_probe(io, masters->vault, &masters->vault_identity, &interval_ms, cause);
    masters->vault_problem[0] = '\0';
    if (err != OK)
        (void)snprintf(masters->vault_problem, sizeof masters->vault_problem,
                       "cannot use Vault: %s; keys that are not cached are unavailable", cause);
    masters->next_probe_ns =
        io_now_ns(io) + (err == OK ? interval_ms : PROBE_AFTER_FAILURE_MS) * IO_NS_PER_MS;
}

void master_keys_refresh(struct io *io, struct master_keys *masters)
{
    const struct kms_config *config = masters->config;
    bool needs_lane = config->key_file != NULL || config->vault.address != NULL;
    if (needs_lane && masters->lane == NULL && lane_new(io, "kms", 2, &masters->lane) != OK) {
        (void)snprintf(config->key_file != NULL ? masters->file_problem : masters->vault_problem,
                       KMS_PROBLEM_BYTES,
                       "cannot load the master key: no thread can be started; check ulimit");
        return;
    }
    if (config->key_file != NULL || config->key_text != NULL)
        refresh_file(io, masters);
    if (config->vault.address != NULL && masters->vault == NULL)
        masters->vault = vault_new(&config->vault, masters->lane, masters->meta);
    if (masters->vault != NULL && io_now_ns(io) >= masters->next_probe_ns)
        probe_vault(io, masters);
}

enum kms_provider kms_config_provider(const struct kms_config *config)
{
    if (config->provider != KMS_PROVIDER_NONE)
        return config->provider;
    if (config->vault.address != NULL)
        return KMS_PROVIDER_VAULT;
    return config->key_file != NULL || config->key_text != NULL ? KMS_PROVIDER_FILE
                                                                : KMS_PROVIDER_GENERATED;
}

void master_keys_report(const struct master_keys *masters, struct kms_report *out_report)
{
    struct kms_report report = {0};
    if (masters->generated.master.provider != KMS_PROVIDER_NONE)
        report.held[report.held_count++] = masters->generated.master;
    for (uint32_t i = 0; i < masters->file_count; i++)
        report.held[report.held_count++] = masters->file[i].master;
    if (masters->vault_identity.provider != KMS_PROVIDER_NONE)
        report.held[report.held_count++] = masters->vault_identity;
    for (uint32_t i = 0; i < masters->former_count && report.held_count < KMS_REPORT_MASTERS_MAX;
         i++)
        report.held[report.held_count++] = masters->former[i].master;
    memcpy(report.problem,
           masters->file_problem[0] != '\0' ? masters->file_problem : masters->vault_problem,
           sizeof report.problem);
    if (masters->vault != NULL)
        report.token_expiry_ms = vault_token_expiry_ms(masters->vault);
    /* The cluster must not move to a key that a restart would lose. */
    enum kms_provider provider = kms_config_provider(masters->config);
    if (provider == KMS_PROVIDER_GENERATED)
        report.configured = masters->generated.master;
    else if (provider == KMS_PROVIDER_FILE && masters->file_problem[0] == '\0')
        report.configured = masters->file[0].master;
    else if (provider == KMS_PROVIDER_VAULT && masters->vault_problem[0] == '\0')
        report.configured = masters->vault_identity;
    *out_report = report;
}

/* --- using them --- */

static const struct local_key *find_local(const struct master_keys *masters,
                                          const struct kms_master *master)
{
    for (uint32_t i = 0; i < masters->file_count; i++) {
        if (kms_master_equal(&masters->file[i].master, master))
            return &masters->file[i];
    }
    for (uint32_t i = 0; i < masters->former_count; i++) {
        if (kms_master_equal(&masters->former[i].master, master))
            return &masters->former[i];
    }
    bool is_generated = master->provider == KMS_PROVIDER_GENERATED &&
                        kms_master_equal(&masters->generated.master, master);
    return is_generated ? &masters->generated : NULL;
}

static enum err fail_missing(struct slice name, const struct kms_master *master,
                             struct kms_failure *failure)
{
    char text[KMS_MASTER_TEXT_BYTES];
    enum err err = kms_fail(failure, ERR_MISMATCH,
                            "cannot use key %.*s: this host does not have its master key; an "
                            "administrator must restore it (`shale admin kms status`)",
                            SLICE_PRINT(name));
    (void)snprintf(failure->detail, sizeof failure->detail, "it needs %s",
                   kms_master_text(master, text));
    return err;
}

static enum err fail_vault(struct master_keys *masters, struct slice name, enum err err,
                           const char *cause, struct kms_failure *failure)
{
    masters->next_probe_ns = 0; /* so that the status follows promptly */
    err = kms_fail(failure, err, "cannot use key %.*s: %s", SLICE_PRINT(name),
                   err == ERR_CLOSED ? "Vault is unavailable; try again later"
                                     : "Vault refuses it; an administrator must check the transit "
                                       "key and the token's policy");
    (void)snprintf(failure->detail, sizeof failure->detail, "%.*s", (int)sizeof failure->detail - 1,
                   cause);
    return err;
}

static enum err wrap_in_vault(struct io *io, struct master_keys *masters, struct slice name,
                              const struct kms_secret *secret, struct kms_key_version *version,
                              struct kms_failure *failure)
{
    char cause[VAULT_CAUSE_BYTES];
    if (masters->vault == NULL)
        return fail_missing(name, &version->master, failure);
    probe_vault(io, masters); /* the address may lead to another Vault by now */
    if (masters->vault_problem[0] != '\0')
        return fail_vault(masters, name, ERR_CLOSED, masters->vault_problem, failure);
    if (!kms_master_equal(&masters->vault_identity, &version->master))
        return fail_missing(name, &version->master, failure);
    enum err err = vault_encrypt(io, masters->vault, name, secret, version, cause);
    return err == OK ? OK : fail_vault(masters, name, err, cause, failure);
}

/* Authenticated with a wrapped version, so that it cannot take the place of another one. */
static char *version_name(struct slice name, uint32_t number)
{
    return mem_format("%.*s:%u", SLICE_PRINT(name), number);
}

enum err master_keys_wrap(struct io *io, struct master_keys *masters, struct slice name,
                          uint32_t number, const struct kms_secret *secret,
                          struct kms_key_version *version, struct kms_failure *failure)
{
    if (version->master.provider == KMS_PROVIDER_VAULT) {
        TRY(wrap_in_vault(io, masters, name, secret, version, failure));
    } else {
        uint8_t salt[KMS_SALT_BYTES];
        io_random(io, salt, sizeof salt);
        const struct local_key *key = find_local(masters, &version->master);
        if (key == NULL)
            return fail_missing(name, &version->master, failure);
        AUTO_STRING associated = version_name(name, number);
        kms_key_wrap(&key->secret, salt, slice_of_text(associated), secret, version->ciphertext);
        version->ciphertext_bytes = KMS_WRAPPED_BYTES;
    }
    AUTO_VALUE(kms_secret) check = {0};
    TRY(master_keys_unwrap(io, masters, name, number, version, &check, failure));
    if (CRYPTO_memcmp(check.bytes, secret->bytes, KMS_KEY_BYTES) != 0)
        return kms_fail(failure, ERR_MISMATCH, "cannot wrap key %.*s: it unwraps to another value",
                        SLICE_PRINT(name));
    return OK;
}

/* Any Vault may try: one that was restored from a backup has the keys under another identity. */
enum err master_keys_unwrap(struct io *io, struct master_keys *masters, struct slice name,
                            uint32_t number, const struct kms_key_version *version,
                            struct kms_secret *out_secret, struct kms_failure *failure)
{
    if (version->master.provider == KMS_PROVIDER_VAULT && masters->vault != NULL) {
        char cause[VAULT_CAUSE_BYTES];
        enum err err = vault_decrypt(io, masters->vault, name, version, out_secret, cause);
        return err == OK ? OK : fail_vault(masters, name, err, cause, failure);
    }
    const struct local_key *key = find_local(masters, &version->master);
    if (key == NULL)
        return fail_missing(name, &version->master, failure);
    AUTO_STRING associated = version_name(name, number);
    if (kms_key_unwrap(&key->secret, version->ciphertext, slice_of_text(associated), out_secret) ==
        OK)
        return OK;
    return kms_fail(failure, ERR_CORRUPT, "cannot use key %.*s: version %u is damaged",
                    SLICE_PRINT(name), number);
}
