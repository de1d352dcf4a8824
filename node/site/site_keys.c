/* See site_keys.h. */
#include "site_keys.h"

#include "base/log.h"
#include "gateway/site_key.h"

enum err site_keys_offer(struct site_run *run, uint64_t id, json_t *document)
{
    AUTO_VALUE(site_key) key = {0};
    TRY(site_key_derive(run->site->options.gateway, id, &key));
    site_set(document, "access_key", json_string(key.access_key));
    site_set(document, "secret_key", json_string(key.secret_key));
    return OK;
}

enum err site_keys_read(struct site_run *run, const json_t *document,
                        struct replication_credentials *out_credentials)
{
    AUTO_VALUE(bytes) error = {.max = REPLICATION_ERROR_BYTES_MAX};
    const char *access_key = site_text(document, "access_key");
    if (site_key_id(slice_of_text(access_key)) == 0 ||
        replication_credentials_set(out_credentials, access_key, site_text(document, "secret_key"),
                                    &error) != OK)
        return site_refuse(run, "the key of the other site is malformed");
    return OK;
}

void site_keys_seal(struct site_run *run, const struct replication_credentials *credentials)
{
    struct site_record *record = &run->record;
    struct replication_target target = site_record_target(record);
    AUTO_VALUE(bytes) sealed = {.max = sizeof record->sealed};
    replication_credentials_seal(run->io, run->meta, &target, credentials, &sealed);
    memcpy(record->sealed, sealed.data, sealed.bytes);
    record->sealed_bytes = (uint32_t)sealed.bytes;
}

static uint64_t held_id(const struct site_run *run)
{
    return site_key_id(slice_of_text(run->credentials.access_key));
}

/* A key is in force before the peer learns it, and is the same in every attempt, so both sites can
 * ask at once and any response can be lost. A site that got a key in format 11 cannot ask, so it
 * takes that key's id, and issues the same key again after a restore. */
static enum err issue(struct site_run *run)
{
    if (run->record.key_id != 0)
        return OK;
    run->record.key_id = held_id(run) != 0 ? held_id(run) : site_key_new_id(run->io);
    return site_run_store(run);
}

static enum err adopt(struct site_run *run, const json_t *document)
{
    AUTO_VALUE(replication_credentials) credentials = {0};
    TRY(site_keys_read(run, document, &credentials));
    if (strcmp(credentials.secret_key, run->credentials.secret_key) == 0)
        return OK;
    site_keys_seal(run, &credentials);
    TRY(site_run_apply(run, ON_RENEW, NULL));
    log_info("site: a key has replaced the other site's root credentials key=%s",
             credentials.access_key);
    return OK;
}

/* Both keys travel, because a site that is restored from before the exchange has lost its own. */
enum err site_keys_upgrade(struct site_run *run, const struct site_view *peer)
{
    if (peer->role == SITE_NONE)
        return OK;
    TRY(issue(run));
    if (held_id(run) != 0)
        return OK;
    json_auto_t *request = json_object();
    json_auto_t *response = NULL;
    TRY(site_keys_offer(run, run->record.key_id, request));
    TRY(site_call(run, "keys", json_incref(request), &response));
    TRY(adopt(run, response));
    return ERR_PRECONDITION;
}

enum err site_serve_keys(struct site_run *run, const json_t *request, json_t *response)
{
    TRY(issue(run));
    TRY(site_keys_offer(run, run->record.key_id, response));
    return adopt(run, request);
}
