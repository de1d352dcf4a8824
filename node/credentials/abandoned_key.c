/* See abandoned_key.h. */
#include "abandoned_key.h"

#include "backup_config.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/events.h"
#include "meta/iterators.h"
#include "meta/settings.h"
#include "runtime/deadline.h"
#include "site_record.h"

#include <openssl/crypto.h>

enum { TEXT_BYTES_MAX = 16 << 10 };
#define SURVEY_NS IO_NS_PER_S

enum err abandoned_key_record(struct io *io, struct meta_client *meta)
{
    AUTO_VALUE(access_iterator) keys = {.client = meta, .kind = ACCESS_KEY};
    while (access_iterator_next(io, &keys)) {
        if (keys.value.bytes > 0) /* root's has no user */
            log_warn("credentials: an access key is lost with the seal key access_key=%.*s",
                     SLICE_PRINT(keys.name));
    }
    TRY(keys.err);
    return meta_setting_put(io, meta, SETTING_ABANDONED_KEY, 0, NULL, SLICE_LITERAL("\1"));
}

/* --- each of these appends a remedy if a secret of its kind cannot be decrypted --- */

static enum err survey_access_keys(struct io *io, struct meta_client *meta, struct bytes *out)
{
    AUTO_VALUE(access_iterator) keys = {.client = meta, .kind = ACCESS_KEY};
    while (access_iterator_next(io, &keys)) {
        struct identity identity;
        enum err err = meta_identity_find(io, meta, keys.name, &identity);
        OPENSSL_cleanse(&identity, sizeof identity);
        if (err == ERR_MISMATCH) {
            /* Problems need no credentials, and a key is often the name of its user. */
            bytes_append_text(out, "; earlier access keys, which were logged then, do not work: "
                                   "replace or delete them");
            return OK;
        }
        if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return keys.err;
}

static enum err survey_targets(struct io *io, struct meta_client *meta, struct bytes *out)
{
    AUTO(event_target_list) list = NULL;
    TRY(meta_event_target_list(io, meta, &list));
    for (uint32_t i = 0; i < list->count; i++) {
        const char *name = list->targets[i].name;
        AUTO_VALUE(bytes) config = {.max = EVENT_TARGET_CONFIG_BYTES_MAX};
        struct event_target target;
        enum err err = meta_event_target_find(io, meta, slice_of_text(name), &target, &config);
        OPENSSL_cleanse(config.data, config.bytes);
        if (err == ERR_MISMATCH) {
            bytes_append_format(out,
                                "; earlier notification targets, such as %s, receive nothing: "
                                "remove and add them again",
                                name);
            return OK;
        }
        if (err != ERR_NOT_FOUND)
            TRY(err);
    }
    return OK;
}

static enum err survey_backups(struct io *io, struct meta_client *meta, const uint8_t *seal_key,
                               struct bytes *out)
{
    struct backup_config config;
    struct backup_destination destination;
    TRY(backup_config_find(io, meta, &config));
    if (config.id != 0 && backup_config_unseal(&config, seal_key, &destination) != OK)
        bytes_append_text(out, "; no backups are taken: save the last one, which holds the lost "
                               "key, and set the schedule again");
    OPENSSL_cleanse(&destination, sizeof destination);
    return OK;
}

static enum err survey_site(struct io *io, struct meta_client *meta, struct bytes *out)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(replication_credentials) credentials = {0};
    struct site_record record;
    enum err err = meta_setting_find(io, meta, SETTING_SITE, SITE_ROW_FENCE, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(site_record_decode(bytes_slice(&value), &record));
    struct replication_target peer = site_record_target(&record);
    if (replication_credentials_open(meta, &peer, &credentials) != OK)
        bytes_append_text(out,
                          "; the other site cannot be contacted: repeat `shale admin site add`");
    return OK;
}

static void survey(struct io *io, struct meta_client *meta, const uint8_t *seal_key,
                   struct bytes *out)
{
    AUTO_VALUE(bytes) mark = {.max = META_SETTING_BYTES_MAX};
    if (meta_setting_find(io, meta, SETTING_ABANDONED_KEY, 0, &mark) != OK)
        return;
    if (survey_backups(io, meta, seal_key, out) != OK || survey_targets(io, meta, out) != OK ||
        survey_site(io, meta, out) != OK || survey_access_keys(io, meta, out) != OK)
        bytes_append_text(out, "; not all access keys and notification targets could be checked");
    if (out->bytes == 0) /* after an error, the next call tries again */
        (void)meta_setting_put(io, meta, SETTING_ABANDONED_KEY, 0, NULL, slice_of(NULL, 0));
}

char *abandoned_key_problem(struct io *io, struct meta_client *meta,
                            const uint8_t seal_key[META_SEAL_KEY_BYTES])
{
    AUTO_VALUE(bytes) text = {.max = TEXT_BYTES_MAX};
    WITH_DETACHED_TIMEOUT(io, SURVEY_NS, survey(io, meta, seal_key, &text));
    return text.bytes == 0
               ? NULL
               : mem_format("the seal key was abandoned%.*s", SLICE_PRINT(bytes_slice(&text)));
}
