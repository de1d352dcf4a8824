/* See target_session.h. */
#include "target_session.h"

#define DEFAULT_REGION "us-east-1"

enum { CALL_TIMEOUT_MS = 10000, LANE_IDLE_MS = 100 };

void target_session_deinit(struct target_session *session)
{
    remote_deinit(&session->remote);
    lane_free(session->lane); /* it is idle */
    http_trust_free(session->service.trust);
    replication_credentials_deinit(&session->credentials);
    bytes_deinit(&session->sealed);
}

static enum err take_credentials(struct io *io, struct target_session *session,
                                 struct meta_client *meta, const struct link_settings *settings,
                                 struct bytes *out_error)
{
    struct replication_target *target = &session->target;
    bool has_stored = target->credentials.bytes > 0 &&
                      replication_credentials_open(meta, target, &session->credentials) == OK;
    if (settings->access_key == NULL && settings->secret_key == NULL &&
        target->credentials.bytes > 0)
        return OK;
    AUTO_VALUE(replication_credentials) given = {0};
    TRY(replication_credentials_set(&given, settings->access_key, settings->secret_key, out_error));
    if (has_stored && strcmp(given.access_key, session->credentials.access_key) == 0 &&
        strcmp(given.secret_key, session->credentials.secret_key) == 0)
        return OK;
    session->credentials = given;
    session->sealed.max = REPLICATION_SEALED_BYTES_MAX;
    replication_credentials_seal(io, meta, target, &given, &session->sealed);
    target->credentials = bytes_slice(&session->sealed);
    return OK;
}

static enum err annotate(struct replication_target *target, const struct link_settings *settings,
                         struct bytes *out_error)
{
    if (settings->region != NULL && strcmp(settings->region, target->region) != 0)
        target->annotation[0] = '\0'; /* it would hide the change from its client */
    if (settings->annotation == NULL)
        return OK;
    if (strlen(settings->annotation) >= sizeof target->annotation)
        return replication_refuse(out_error, ERR_INVALID, "the annotation is too long");
    memcpy(target->annotation, settings->annotation, strlen(settings->annotation) + 1);
    return OK;
}

enum err target_session_configure(struct io *io, struct target_session *session,
                                  struct gateway *gateway, const struct link_settings *settings,
                                  struct bytes *out_error)
{
    struct replication_target *target = &session->target;
    const char *region = settings->region != NULL    ? settings->region
                         : target->region[0] == '\0' ? DEFAULT_REGION
                                                     : NULL;
    if (region != NULL && strlen(region) >= sizeof target->region)
        return replication_refuse(out_error, ERR_INVALID, "the region is too long");
    TRY(annotate(target, settings, out_error));
    if (region != NULL)
        memcpy(target->region, region, strlen(region) + 1);
    if (settings->ca != NULL)
        target->ca = slice_of_text(settings->ca);
    if (settings->bytes_per_second != NULL)
        target->bytes_per_second = *settings->bytes_per_second;
    if (settings->is_paused != NULL)
        target->is_paused = *settings->is_paused;
    TRY(replication_target_check(target, out_error));
    return take_credentials(io, session, gateway->options.meta, settings, out_error);
}

/* Find out what kind of service the target is. */
static enum err identify(struct io *io, struct target_session *session, struct slice storage_class,
                         struct explanation *out_error)
{
    session->target.kind = REPLICATION_TO_SHALE;
    enum err err = sender_probe(io, &session->remote, &session->target, storage_class,
                                &session->heartbeat, out_error);
    if (err != ERR_UNSUPPORTED)
        return err;
    session->target.kind = REPLICATION_TO_S3;
    return sender_probe(io, &session->remote, &session->target, storage_class, &session->heartbeat,
                        out_error);
}

enum err target_session_probe(struct io *io, struct target_session *session,
                              struct gateway *gateway, struct slice storage_class,
                              struct bytes *out_error)
{
    struct replication_target *target = &session->target;
    if (gateway->options.remote_transport == NULL)
        return replication_refuse(out_error, ERR_IO, "this host makes no outgoing requests");
    if (session->credentials.secret_key[0] == '\0')
        return replication_refuse(out_error, ERR_INVALID,
                                  "the key that sealed the credentials is lost; give them again");
    session->service =
        sender_service(gateway->options.remote_transport, target, &session->credentials);
    session->service.timeout_ms = CALL_TIMEOUT_MS;
    session->service.fails_fast = session->keeps_deadline;
    if (target->ca.bytes > 0)
        TRY(http_trust_parse_authorities(target->ca, &session->service.trust));
    if (target->https)
        session->lane = lane_new_on_demand(io, "replication", LANE_IDLE_MS);
    session->remote = remote_of(&session->service, session->lane);
    struct explanation error = {0};
    enum err err = target->kind == 0 ? identify(io, session, storage_class, &error)
                                     : sender_probe(io, &session->remote, target, storage_class,
                                                    &session->heartbeat, &error);
    if (err != OK)
        return replication_refuse(out_error, ERR_IO, "%s", error.text);
    memcpy(target->region, session->service.region, sizeof target->region);
    return replication_target_check(target, out_error); /* the target may have chosen the region */
}

enum err target_session_call(struct io *io, struct target_session *session, const char *action,
                             struct remote_request request, struct bytes *out_error)
{
    request.bucket = session->target.bucket;
    if (remote_call(io, &session->remote, &request) == OK ||
        strcmp(session->remote.code, "BucketAlreadyOwnedByYou") == 0) /* by another attempt */
        return OK;
    return replication_refuse(out_error, ERR_IO, "cannot %s: %s", action,
                              explanation_of_remote(&session->remote, &session->target).text);
}
