/* See provision_history.h. */
#include "provision_history.h"

#include "base/array.h"
#include "base/encode.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "meta/events.h"
#include "meta/settings.h"
#include "provision_replication.h"

#include <openssl/crypto.h>

/* The secrets of a target. A key and a replication target have only the first. */
static const char *const FIELDS[] = {"token", "password", "url"};
enum { FIELD_COUNT = COUNT_OF(FIELDS), FIELD_URL = 2 };

struct fingerprints {
    uint64_t of[FIELD_COUNT]; /* 0: there is no such secret */
};

/* --- fingerprints --- */

/* `owner` is the user of a key, or the field of a target. */
static uint64_t fingerprint(const struct step_run *run, const char *owner, struct slice secret)
{
    if (secret.bytes == 0)
        return 0;
    uint8_t digest[32];
    char *purpose =
        mem_format("provisioned %s %s %s %.*s", run->step->kind == STEP_KEY ? "key" : "target",
                   run->step->name, owner, SLICE_PRINT(secret));
    node_derive_key(run->node, purpose, digest);
    secret_free(purpose);
    return load_u64(digest) | 1;
}

/* --- the kinds of steps that have secrets --- */

static struct fingerprints declared_of_key(const struct step_run *run)
{
    const char *user = json_string_value(json_object_get(run->step->fields, "user"));
    return (struct fingerprints){{fingerprint(run, user, bytes_slice(&run->step->value))}};
}

static enum err find_of_key(const struct step_run *run, struct fingerprints *out)
{
    struct identity *key = OPENSSL_secure_zalloc(sizeof *key);
    assert(key != NULL); /* the secure heap is sized for it */
    enum err err = meta_identity_find(run->io, run->meta, slice_of_text(run->step->name), key);
    if (err == OK)
        out->of[0] = fingerprint(run, key->user, slice_of_text(key->secret_key));
    OPENSSL_secure_clear_free(key, sizeof *key);
    return err;
}

static struct fingerprints of_target(const struct step_run *run, struct slice definition)
{
    struct fingerprints result = {0};
    json_auto_t *fields = json_loadb((const char *)definition.data, definition.bytes, 0, NULL);
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        const char *secret = json_string_value(json_object_get(fields, FIELDS[i]));
        result.of[i] = fingerprint(run, FIELDS[i], slice_of_text(secret));
    }
    return result;
}

static struct fingerprints declared_of_target(const struct step_run *run)
{
    struct fingerprints result = of_target(run, bytes_slice(&run->step->value));
    if (!run->step->has_secret_url)
        result.of[FIELD_URL] = 0;
    return result;
}

static enum err find_of_target(const struct step_run *run, struct fingerprints *out)
{
    struct event_target target;
    AUTO_VALUE(bytes) config = {.max = EVENT_TARGET_CONFIG_BYTES_MAX};
    enum err err = meta_event_target_find(run->io, run->meta, slice_of_text(run->step->name),
                                          &target, &config);
    if (err == OK)
        *out = of_target(run, bytes_slice(&config));
    if (config.bytes > 0)
        explicit_bzero(config.data, config.bytes);
    return err;
}

/* Takes `secret`, which may be NULL. */
static struct fingerprints of_replication(const struct step_run *run, char *secret)
{
    struct fingerprints result = {{fingerprint(run, "replication", slice_of_text(secret))}};
    secret_free(secret);
    return result;
}

static struct fingerprints declared_of_replication(const struct step_run *run)
{
    return of_replication(run, provision_replication_declared_secret(run->step));
}

static enum err find_of_replication(const struct step_run *run, struct fingerprints *out)
{
    char *secret = NULL;
    enum err err = provision_replication_stored_secret(run, &secret);
    *out = of_replication(run, secret);
    return err;
}

static const struct secret_kind {
    enum step_kind step;
    struct fingerprints (*declared)(const struct step_run *run);
    enum err (*find_stored)(const struct step_run *run, struct fingerprints *out);
    const char *field;   /* in the file; NULL: one of FIELDS */
    const char *command; /* that restores a secret */
    /* A target must be removed to change its type, and its secret gives no access to Shale. It
     * may therefore return once it lacks this fingerprint. -1: never. */
    int required_field;
} KINDS[] = {
    {STEP_KEY, declared_of_key, find_of_key, "secret_key", "key add", -1},
    {STEP_TARGET, declared_of_target, find_of_target, NULL, "targets update", FIELD_URL},
    {STEP_BUCKET_REPLICATION, declared_of_replication, find_of_replication, "secret_key",
     "replication set --new-credentials", 0},
};

/* NULL: the step has no secrets. */
static const struct secret_kind *kind_of(const struct step_run *run)
{
    for (size_t i = 0; i < COUNT_OF(KINDS); i++) {
        if (KINDS[i].step == run->step->kind)
            return &KINDS[i];
    }
    return NULL;
}

/* Sets nothing if the key or target does not exist. */
static enum err find_stored_secrets(const struct step_run *run, struct fingerprints *out)
{
    const struct secret_kind *kind = kind_of(run);
    enum err err = kind != NULL ? kind->find_stored(run, out) : OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- the record --- */

static enum err is_recorded(struct io *io, struct meta_client *meta, uint64_t id, bool *out_found)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, meta, SETTING_PROVISIONED_SECRET, id, &value);
    *out_found = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err record(struct io *io, struct meta_client *meta, uint64_t id)
{
    bool found = false;
    TRY(is_recorded(io, meta, id, &found));
    return found ? OK
                 : meta_setting_put(io, meta, SETTING_PROVISIONED_SECRET, id, NULL,
                                    SLICE_LITERAL("\1"));
}

enum err provision_history_check(struct step_run *run)
{
    const struct secret_kind *kind = kind_of(run);
    if (kind == NULL)
        return OK;
    struct fingerprints declared = kind->declared(run);
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        bool recorded = false;
        if (declared.of[i] != 0)
            TRY(is_recorded(run->io, run->meta, declared.of[i], &recorded));
        if (!recorded)
            continue;
        /* A secret is recorded after it is stored. Reading in the opposite order therefore cannot
         * mistake another host that applies the same file for a rotation. */
        struct fingerprints stored = {0};
        TRY(find_stored_secrets(run, &stored));
        bool is_new = kind->required_field >= 0 && stored.of[kind->required_field] == 0;
        if (stored.of[i] == declared.of[i] || is_new)
            continue;
        mem_free(run->cause);
        run->cause =
            mem_format("this %s was in effect before, and has been replaced or deleted; update the "
                       "file, or restore it with `shale admin %s`",
                       kind->field != NULL ? kind->field : FIELDS[i], kind->command);
        return ERR_INVALID;
    }
    return OK;
}

enum err provision_history_record(struct step_run *run)
{
    struct fingerprints stored = {0};
    TRY(find_stored_secrets(run, &stored));
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (stored.of[i] != 0)
            TRY(record(run->io, run->meta, stored.of[i]));
    }
    return OK;
}
