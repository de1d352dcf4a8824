/* See backup_config.h. */
#include "backup_config.h"

#include "meta/catalog.h"
#include "meta/settings.h"

#include <assert.h>
#include <openssl/crypto.h>

enum { VERSION = 1, UPDATE_ATTEMPTS_MAX = 16 };
static_assert(sizeof(struct backup_config) + 64 <= META_SETTING_BYTES_MAX); /* with lengths */
#define CREDENTIALS_PURPOSE "backup destination"

/* --- credentials --- */

void backup_config_keys(const struct backup_config *config,
                        const uint8_t seal_key[BACKUP_KEY_BYTES], struct backup_keys *out_keys)
{
    backup_derive_key(seal_key, slice_of(config->key_seed, sizeof config->key_seed),
                      out_keys->backup);
    memcpy(out_keys->seal, seal_key, sizeof out_keys->seal);
}

static void walk_credentials(struct codec *codec, struct backup_destination *destination)
{
    codec_text(codec, destination->region, sizeof destination->region);
    codec_text(codec, destination->access_key, sizeof destination->access_key);
    codec_text(codec, destination->secret_key, sizeof destination->secret_key);
    codec_text(codec, destination->ca_path, sizeof destination->ca_path);
    if (codec_reading(codec)) {
        destination->is_direct = codec->in.rest.bytes == 0;
        destination->session_token[0] = '\0';
    }
    if (!destination->is_direct)
        codec_text(codec, destination->session_token, sizeof destination->session_token);
}

void backup_config_seal(struct backup_config *config, const struct backup_destination *destination,
                        const uint8_t seal_key[BACKUP_KEY_BYTES],
                        const uint8_t nonce[BACKUP_NONCE_BYTES])
{
    struct backup_destination copy = *destination;
    uint8_t key[BACKUP_KEY_BYTES];
    AUTO_VALUE(bytes) plain = {.max = BACKUP_CREDENTIALS_BYTES_MAX};
    AUTO_VALUE(bytes) box = {.max = BACKUP_CREDENTIALS_BYTES_MAX};
    bytes_reserve(&plain, plain.max); /* so that growing leaves no copy of the secret */
    struct codec codec = codec_writer(&plain);
    walk_credentials(&codec, &copy);
    backup_derive_key(seal_key, SLICE_LITERAL(CREDENTIALS_PURPOSE), key);
    backup_box_seal(key, nonce, bytes_slice(&plain), &box);
    OPENSSL_cleanse(key, sizeof key);
    OPENSSL_cleanse(&copy, sizeof copy);
    OPENSSL_cleanse(plain.data, plain.bytes);
    memcpy(config->location, destination->location, sizeof config->location);
    memcpy(config->credentials, box.data, box.bytes);
    config->credentials_bytes = (uint32_t)box.bytes;
}

enum err backup_config_unseal(const struct backup_config *config,
                              const uint8_t seal_key[BACKUP_KEY_BYTES],
                              struct backup_destination *out_destination)
{
    uint8_t key[BACKUP_KEY_BYTES];
    uint8_t plain[BACKUP_CREDENTIALS_BYTES_MAX];
    backup_derive_key(seal_key, SLICE_LITERAL(CREDENTIALS_PURPOSE), key);
    enum err err =
        backup_box_open(key, slice_of(config->credentials, config->credentials_bytes), plain);
    OPENSSL_cleanse(key, sizeof key);
    TRY(err);
    struct codec codec =
        codec_reader(slice_of(plain, config->credentials_bytes - BACKUP_BOX_OVERHEAD_BYTES));
    walk_credentials(&codec, out_destination);
    OPENSSL_cleanse(plain, sizeof plain);
    memcpy(out_destination->location, config->location, sizeof config->location);
    return codec_finish(&codec, "backup credentials");
}

/* --- the configuration --- */

static void walk_config(struct codec *codec, struct backup_config *config)
{
    codec_version(codec, VERSION);
    codec_u64(codec, &config->id);
    codec_number(codec, &config->since_ms, UINT64_MAX);
    CODEC_NUMBER(codec, config->interval_s, BACKUP_INTERVAL_S_MAX);
    CODEC_NUMBER(codec, config->keep, BACKUP_KEEP_MAX);
    codec_text(codec, config->location, sizeof config->location);
    backup_key_walk(codec, &config->key);
    codec_raw(codec, config->key_seed, sizeof config->key_seed);
    CODEC_NUMBER(codec, config->credentials_bytes, sizeof config->credentials);
    codec_raw(codec, config->credentials, config->credentials_bytes);
}

enum err backup_config_find(struct io *io, struct meta_client *meta,
                            struct backup_config *out_config)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_config = (struct backup_config){0};
    enum err err = meta_setting_find(io, meta, SETTING_BACKUP_CONFIG, 0, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    walk_config(&codec, out_config);
    return codec_finish(&codec, "backup configuration");
}

enum err backup_config_publish(struct io *io, struct meta_client *meta, const char *location)
{
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, meta, SETTING_BACKUP_PLACE, 0, &stored);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    if (slice_equal_text(bytes_slice(&stored), location))
        return OK;
    TRY(meta_setting_put(io, meta, SETTING_BACKUP_PLACE, 0, NULL, slice_of_text(location)));
    (void)meta_catalog_flush(io, meta); /* or the hosts catch up by themselves */
    return OK;
}

enum err backup_config_put(struct io *io, struct meta_client *meta,
                           const struct backup_config *config)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    if (config != NULL) {
        struct backup_config copy = *config;
        struct codec codec = codec_writer(&value);
        walk_config(&codec, &copy);
        assert(!value.overflow);
    }
    return meta_setting_put(io, meta, SETTING_BACKUP_CONFIG, 0, NULL, bytes_slice(&value));
}

/* --- the status --- */

static void walk_status(struct codec *codec, struct backup_status *status)
{
    uint64_t *const numbers[] = {
        &status->config_id,       &status->requested,        &status->served,
        &status->run.id,          &status->run.host,         &status->run.started_ms,
        &status->run.renewed_ms,  &status->run.bytes,        &status->last.host,
        &status->last.created_ms, &status->last.finished_ms, &status->last.index,
        &status->last.bytes,      &status->failure.host,     &status->failure.time_ms,
    };
    codec_version(codec, VERSION);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        codec_number(codec, numbers[i], UINT64_MAX);
    CODEC_NUMBER(codec, status->failure.count, UINT32_MAX);
    codec_text(codec, status->last.name, sizeof status->last.name);
    codec_text(codec, status->failure.cause, sizeof status->failure.cause);
}

static enum err read_status(struct io *io, struct meta_client *meta, uint64_t config_id,
                            struct bytes *out_value, struct backup_status *out_status)
{
    *out_status = (struct backup_status){.config_id = config_id};
    enum err err = meta_setting_find(io, meta, SETTING_BACKUP_STATUS, 0, out_value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(out_value));
    walk_status(&codec, out_status);
    /* Dropping the run also ends it: its host notices that at the next renewal. */
    if (out_status->config_id != config_id)
        *out_status = (struct backup_status){.config_id = config_id,
                                             .requested = out_status->requested,
                                             .served = out_status->served};
    return codec_finish(&codec, "backup status");
}

enum err backup_status_find(struct io *io, struct meta_client *meta, uint64_t config_id,
                            struct backup_status *out_status)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    return read_status(io, meta, config_id, &value, out_status);
}

enum err backup_status_update(struct io *io, struct meta_client *meta, uint64_t config_id,
                              backup_status_edit_fn *edit, void *context)
{
    for (unsigned i = 0; i < UPDATE_ATTEMPTS_MAX; i++) {
        AUTO_VALUE(bytes) before = {.max = META_SETTING_BYTES_MAX};
        AUTO_VALUE(bytes) after = {.max = META_SETTING_BYTES_MAX};
        struct backup_status status;
        struct backup_config config;
        TRY(read_status(io, meta, config_id, &before, &status));
        /* In this order, the status of a newer configuration is never replaced. */
        TRY(backup_config_find(io, meta, &config));
        if (config.id != config_id)
            return FAIL(ERR_STALE, "the backup configuration has changed");
        TRY(edit(&status, context));
        struct codec codec = codec_writer(&after);
        walk_status(&codec, &status);
        struct slice expected = bytes_slice(&before);
        enum err err =
            meta_setting_put(io, meta, SETTING_BACKUP_STATUS, 0, &expected, bytes_slice(&after));
        if (err != ERR_PRECONDITION)
            return err;
    }
    return FAIL(ERR_BUSY, "the backup status keeps changing");
}
