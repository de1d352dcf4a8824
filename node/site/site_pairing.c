/* Forming a pair; see site.h. Each site checks that it can reach the other before anything is
 * stored. The standby stores its record first, and accepts a repetition while it is still empty. */
#include "site_control.h"

#include "base/compare.h"
#include "gateway/site_key.h"
#include "gateway/url.h"
#include "meta/events.h"
#include "meta/features.h"
#include "site_keys.h"

#include <ctype.h>
#include <stdio.h>

/* The other site, as this one has reached it. */
struct reached {
    struct replication_target target;
    struct replication_credentials credentials;
    struct site_peer *peer;
    json_t *identity;
    uint64_t key_id; /* that it gets from this site */
};

static void reached_deinit(struct reached *reached)
{
    replication_credentials_deinit(&reached->credentials);
    site_peer_free(reached->peer);
    json_decref(reached->identity);
}

/* The messages never quote the URL, which can contain a secret. */
static enum err parse_url(struct site_run *run, const char *text, const char *ca, bool allows_http,
                          struct replication_target *target)
{
    AUTO_VALUE(url) url = {0};
    AUTO(http_trust) trust = NULL;
    if (text == NULL || !url_parse(text, &url) || url.has_credentials || url.has_fragment ||
        url.query[0] != '\0' || strcmp(url.path, "/") != 0 ||
        (strcmp(url.scheme, "http") != 0 && strcmp(url.scheme, "https") != 0) ||
        strlen(url.address) >= sizeof target->address)
        return site_refuse(run, "the URL of each site must have the form https://HOST[:PORT], and "
                                "lead to its S3 listener");
    target->https = strcmp(url.scheme, "https") == 0;
    for (size_t i = 0; i <= strlen(url.address); i++)
        target->address[i] = (char)tolower((unsigned char)url.address[i]);
    target->ca = slice_of_text(ca);
    if (!target->https && !allows_http)
        return site_refuse(run, "the sites exchange every secret key, and a URL is not https://; "
                                "use HTTPS, or pass --allow-http on a trusted network");
    if (target->ca.bytes > 0 && (!target->https || target->ca.bytes > META_SETTING_BYTES_MAX ||
                                 http_trust_parse_authorities(target->ca, &trust) != OK))
        return site_refuse(run, "a CA needs an https:// URL, and at most %d bytes of PEM",
                           META_SETTING_BYTES_MAX);
    return OK;
}

static const char *remedy_for(const struct reached *other, const char *access_key)
{
    if (other->peer->remote.status == 0 && other->target.https)
        return "check the URL, and name the CA of a private certificate with --target-ca for the "
               "standby or --own-ca for the primary";
    if (other->peer->remote.status == 403 && site_key_id(slice_of_text(access_key)) != 0)
        return "check whether it leads to another cluster";
    return "it must be the S3 listener of a Shale with format version 14, and the credentials must "
           "be its root's";
}

static enum err reach(struct site_run *run, const char *failure, const char *access_key,
                      const char *secret_key, struct reached *other)
{
    AUTO_VALUE(bytes) error = {.max = REPLICATION_ERROR_BYTES_MAX};
    json_auto_t *request = json_object();
    if (replication_credentials_set(&other->credentials, access_key, secret_key, &error) != OK)
        return site_refuse(run, "%.*s", SLICE_PRINT(bytes_slice(&error)));
    TRY(site_peer_new(run->io, run->site->options.transport, &other->target, &other->credentials,
                      &other->peer));
    if (site_peer_call(run->io, other->peer, "identify", request, &other->identity) != OK)
        return site_refuse(run, "%s: %s; %s", failure, other->peer->remote.cause,
                           remedy_for(other, access_key));
    const char *region = site_text(other->identity, "region");
    if (strlen(site_text(other->identity, "cluster")) != SITE_CLUSTER_CHARS || region[0] == '\0' ||
        strlen(region) >= sizeof other->target.region)
        return site_refuse(run, "%s: its response is malformed", failure);
    memcpy(other->target.region, region, strlen(region) + 1);
    return OK;
}

static enum err store_peer(struct site_run *run, enum site_event event, uint64_t pair_id,
                           const struct reached *other)
{
    struct site_record *record = &run->record;
    if (event != ON_RENEW)
        *record = (struct site_record){.pair_id = pair_id, .paired_ms = run->own.now_ms};
    record->key_id = other->key_id;
    record->https = other->target.https;
    memcpy(record->address, other->target.address, sizeof record->address);
    memcpy(record->region, other->target.region, sizeof record->region);
    memcpy(record->peer_cluster, site_text(other->identity, "cluster"), SITE_CLUSTER_CHARS);
    site_keys_seal(run, &other->credentials);
    TRY(meta_setting_put(run->io, run->meta, SETTING_SITE, SITE_ROW_PEER_CA, NULL,
                         other->target.ca));
    TRY(site_level_store(run, site_number(other->identity, "level")));
    return site_run_apply(run, event,
                          &(struct site_view){.root = site_id(other->identity, "root")});
}

/* --- the site that is asked --- */

enum err site_serve_identify(struct site_run *run, const json_t *request, json_t *response)
{
    (void)request;
    site_set(response, "cluster", json_string(run->site->cluster));
    site_set(response, "region", json_string(gateway_region(run->site->options.gateway)));
    site_set_number(response, "level", run->own.level);
    site_set(response, "root", site_id_json(run->own.root));
    return OK;
}

/* The first copy would remove whatever it has. */
static enum err require_empty(struct site_run *run)
{
    struct slice start = slice_of(NULL, 0);
    AUTO(bucket_page) buckets = NULL;
    AUTO(event_target_list) targets = NULL;
    TRY(meta_bucket_list(run->io, run->meta, start, start, 1, &buckets));
    TRY(meta_event_target_list(run->io, run->meta, &targets));
    const char *found = buckets->count > 0   ? "buckets"
                        : targets->count > 0 ? "notification targets"
                                             : NULL;
    static const char *const names[] = {
        [ACCESS_USER] = "users", [ACCESS_GROUP] = "groups", [ACCESS_POLICY] = "policies"};
    for (enum access_kind kind = ACCESS_USER; found == NULL && kind <= ACCESS_POLICY; kind++) {
        AUTO(access_page) page = NULL;
        TRY(meta_access_list(run->io, run->meta, kind, start, &page));
        found = page->count > 0 ? names[kind] : NULL;
    }
    return found == NULL ? OK : site_refuse(run, "the standby has %s; use an empty cluster", found);
}

static enum err check_request(struct site_run *run, const json_t *request)
{
    const struct site_record *record = &run->record;
    bool is_known = strcmp(record->peer_cluster, site_text(request, "cluster")) == 0;
    if (site_id(request, "pair") == 0)
        return site_refuse(run, "the request is malformed");
    if (site_flag(request, "renews"))
        return is_known && record->pair_id == site_id(request, "pair") &&
                       site_role(record) != SITE_LEAVING
                   ? OK
                   : site_refuse(run, "the other site has left the pair; run `shale admin site "
                                      "remove` here first");
    if (site_role(record) != SITE_NONE && !(is_known && site_role(record) == SITE_STANDBY))
        return site_refuse(run, "the other site is already paired; run `shale admin site remove` "
                                "there first");
    return require_empty(run);
}

enum err site_serve_pair(struct site_run *run, const json_t *request, json_t *response)
{
    AUTO_VALUE(reached) other = {0};
    TRY(check_request(run, request));
    TRY(parse_url(run, site_text(request, "url"), site_text(request, "ca"),
                  site_flag(request, "allows_http"), &other.target));
    TRY(reach(run, "the other site cannot use this site's own URL",
              site_text(request, "access_key"), site_text(request, "secret_key"), &other));
    if (strcmp(site_text(other.identity, "cluster"), site_text(request, "cluster")) != 0)
        return site_refuse(run, "this site's own URL leads to another cluster; correct it");
    /* With the id of the other site's key, a repeated request yields the same key. */
    other.key_id = site_key_id(slice_of_text(other.credentials.access_key));
    if (other.key_id == 0)
        return site_refuse(run, "this site is below format version 14; upgrade it first");
    TRY(site_keys_offer(run, other.key_id, response));
    return store_peer(run, site_flag(request, "renews") ? ON_RENEW : ON_ADD_BY_PEER,
                      site_id(request, "pair"), &other);
}

/* --- the site that asks --- */

static enum err ask_to_pair(struct site_run *run, const struct site_pairing *pairing,
                            uint64_t pair_id, struct reached *other)
{
    json_auto_t *response = NULL;
    json_auto_t *request =
        json_pack("{s:s, s:o, s:b, s:s, s:s*, s:b}", "cluster", run->site->cluster, "pair",
                  site_id_json(pair_id), "renews", run->record.phase != PHASE_UNPAIRED, "url",
                  pairing->own_url, "ca", pairing->own_ca, "allows_http", pairing->allows_http);
    if (request == NULL)
        return site_refuse(run, "the URL or the CA of this site is not UTF-8");
    other->key_id = site_key_new_id(run->io);
    TRY(site_keys_offer(run, other->key_id, request));
    enum err err = site_peer_call(run->io, other->peer, "pair", request, &response);
    if (err != OK)
        return site_refuse(run, "%s%s", other->peer->remote.cause,
                           err == ERR_INVALID ? "" : "; repeat the command");
    if (json_object_get(response, "access_key") == NULL)
        return site_refuse(run, "the other site is below format version 14; upgrade it first");
    return site_keys_read(run, response, &other->credentials);
}

static enum err add(struct site_run *run, const void *argument)
{
    const struct site_pairing *pairing = argument;
    struct site_record *record = &run->record;
    AUTO_VALUE(reached) other = {0};
    struct replication_target own = {0};
    if (site_role(record) == SITE_LEAVING)
        return site_refuse(run, "the former pair is still being removed; try again later");
    TRY(parse_url(run, pairing->peer_url, pairing->peer_ca, pairing->allows_http, &other.target));
    TRY(parse_url(run, pairing->own_url, pairing->own_ca, pairing->allows_http, &own));
    TRY(reach(run, "the other site is unusable", pairing->access_key, pairing->secret_key, &other));
    const char *cluster = site_text(other.identity, "cluster");
    if (strcmp(cluster, run->site->cluster) == 0)
        return site_refuse(run, "the URL leads to this cluster itself; name another one");
    if (site_role(record) != SITE_NONE && strcmp(cluster, record->peer_cluster) != 0)
        return site_refuse(run, "this site is already paired with another cluster; run `shale "
                                "admin site remove` first");
    uint64_t level = MAX(site_number(other.identity, "level"), (uint64_t)FEATURE_LEVEL_14);
    if (site_role(record) == SITE_NONE && level < run->own.level)
        return site_refuse(run,
                           "the other site is below format version %u, and could not read all that "
                           "this one stores; upgrade all its hosts, and finalize the upgrade",
                           (unsigned)run->own.level);
    uint64_t pair_id = record->pair_id;
    while (pair_id == 0)
        io_random(run->io, &pair_id, sizeof pair_id);
    TRY(ask_to_pair(run, pairing, pair_id, &other));
    return store_peer(run, record->phase == PHASE_UNPAIRED ? ON_ADD : ON_RENEW, pair_id, &other);
}

enum err site_add(struct io *io, struct site *site, const struct site_pairing *pairing,
                  char **out_cause)
{
    return site_command(io, site, add, pairing, out_cause);
}
