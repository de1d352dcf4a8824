/* See kms/kms.h. */
#include "kms/kms.h"

#include "base/cause.h"
#include "base/mem.h"
#include "key_cache.h"
#include "kms/master_keys.h"
#include "service.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

enum { DEFAULT_CACHE_S = 300 };

static void register_metrics(struct kms *kms, struct metrics *metrics)
{
    static const char unwraps[] = "Versions of named keys that were unwrapped with a master key.";
    kms->problem = metrics_gauge(metrics, "shale_kms_problem", NULL,
                                 "1 if this host cannot use a master key that it needs.");
    kms->change_pending =
        metrics_gauge(metrics, "shale_kms_master_key_differs", NULL,
                      "1 if the cluster does not use this host's configured master key.");
    kms->token_expiry = metrics_gauge(
        metrics, "shale_kms_token_expiry_seconds", NULL,
        "Unix time at which a Vault token that must be replaced expires; otherwise 0.");
    kms->pending = metrics_gauge(metrics, "shale_kms_rewraps_pending", NULL,
                                 "Named keys and key versions that await rewrapping.");
    kms->unwrapped = metrics_counter(metrics, "shale_kms_unwraps_total", "result=\"ok\"", unwraps);
    kms->unwrap_failures =
        metrics_counter(metrics, "shale_kms_unwraps_total", "result=\"error\"", unwraps);
    kms->rewrapped = metrics_counter(metrics, "shale_kms_rewrapped_total", NULL,
                                     "Data keys that this host has rewrapped after a rotation.");
}

struct kms *kms_new(struct io *io, const struct kms_options *options)
{
    struct kms *kms = mem_new(struct kms);
    *kms = (struct kms){.home = io,
                        .meta = options->meta,
                        .host_id = options->host_id,
                        .config = options->config,
                        .cluster = options->cluster};
    uint64_t cache_s = kms->config.cache_s != 0 ? kms->config.cache_s : DEFAULT_CACHE_S;
    kms->cache = key_cache_new(cache_s * 1000);
    kms->masters = master_keys_new(&kms->config, options->generated_key);
    master_keys_share_logins(kms->masters, kms->meta);
    for (uint32_t i = 0; i < options->former_key_count; i++)
        master_keys_add_former(kms->masters, &options->former_keys[i]);
    master_keys_report(kms->masters, &kms->report);
    register_metrics(kms, options->metrics);
    return kms;
}

void kms_free(struct kms *kms)
{
    if (kms == NULL)
        return;
    key_cache_free(kms->cache);
    master_keys_free(kms->masters);
    mem_free(kms);
}

enum err kms_fail(struct kms_failure *failure, enum err err, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(failure->message, sizeof failure->message, format, arguments);
    va_end(arguments);
    failure->detail[0] = '\0';
    (void)FAIL(err, "%s", failure->message); /* for the debug log */
    cause_record(err, __FILE__, __LINE__, format);
    return err;
}

enum err kms_require_enabled(const struct kms_key *key, struct kms_failure *failure)
{
    if (!key->disabled)
        return OK;
    return kms_fail(failure, ERR_LOCKED,
                    "cannot use key %s: it is disabled; an administrator can enable it with `shale "
                    "admin kms key enable`",
                    key->name);
}

enum err kms_new_data_key(struct io *io, struct kms *kms, const struct kms_envelope *fields,
                          struct kms_secret *out_data_key, struct bytes *out_envelope,
                          struct kms_failure *failure)
{
    io_random(io, out_data_key->bytes, sizeof out_data_key->bytes);
    return kms_wrap(io, kms, fields, out_data_key, out_envelope, failure);
}

enum err kms_wrap(struct io *io, struct kms *kms, const struct kms_envelope *fields,
                  const struct kms_secret *data_key, struct bytes *out_envelope,
                  struct kms_failure *failure)
{
    assert(fields->mode != KMS_MODE_CUSTOMER);
    AUTO_VALUE(kms_secret) named = {0};
    struct kms_envelope envelope = *fields;
    uint8_t salt[KMS_SALT_BYTES];
    failure->message[0] = '\0';
    envelope.key_version = 0;
    if (envelope.key_name.bytes == 0)
        envelope.key_name = SLICE_LITERAL(KMS_DEFAULT_KEY);
    TRY(key_cache_get(io, kms, envelope.key_name, &envelope.key_version, &named, failure));
    io_random(io, salt, sizeof salt);
    kms_envelope_seal(&envelope, &named, salt, data_key, out_envelope);
    return OK;
}

enum err kms_open(struct io *io, struct kms *kms, const struct kms_envelope *envelope,
                  struct kms_secret *out_data_key, struct kms_failure *failure)
{
    assert(envelope->mode != KMS_MODE_CUSTOMER);
    AUTO_VALUE(kms_secret) named = {0};
    uint32_t version = envelope->key_version;
    failure->message[0] = '\0';
    TRY(key_cache_get(io, kms, envelope->key_name, &version, &named, failure));
    if (kms_envelope_open(envelope, &named, out_data_key) == OK)
        return OK;
    return kms_fail(failure, ERR_CORRUPT,
                    "cannot unwrap the data key: it does not match version %u of key %.*s", version,
                    SLICE_PRINT(envelope->key_name));
}

enum err kms_key_check(struct io *io, struct kms *kms, struct slice name,
                       struct kms_failure *failure)
{
    struct kms_key key;
    failure->message[0] = '\0';
    enum err err = key_store_find(io, kms, name, &key, failure);
    if (err == ERR_NOT_FOUND && slice_equal_text(name, KMS_DEFAULT_KEY))
        return OK;
    TRY(err);
    return kms_require_enabled(&key, failure);
}

struct creation {
    struct kms *kms;
    struct slice name;
    struct kms_failure *failure;
    enum err err;
};

static void create_fiber(struct io *io, void *argument)
{
    struct creation *creation = argument;
    creation->err = key_store_create(io, creation->kms, creation->name, creation->failure);
}

enum err kms_key_create(struct io *io, struct kms *kms, struct slice name,
                        struct kms_failure *failure)
{
    struct creation creation = {.kms = kms, .name = name, .failure = failure};
    failure->message[0] = '\0';
    io_call(io, kms->home, create_fiber, &creation);
    return creation.err;
}
