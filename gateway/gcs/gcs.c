/* See gateway/gcs.h. */
#include "gateway/gcs.h"

#include "gcs_account.h"
#include "gcs_error.h"
#include "gcs_operations.h"
#include "gcs_signed_url.h"
#include "protocol.h"

static enum s3_error handle(struct io *io, struct context *context, void *state)
{
    struct gcs_call *call = state;
    call->context = context;
    TRY(gcs_call_parse(call));
    TRY(gcs_is_signed_url(call) ? gcs_signed_url_authenticate(io, call)
                                : gcs_account_authenticate(io, context));
    if (call->is_xml)
        return gcs_xml_run(io, call);
    TRY(gcs_json_run(io, call));
    return context->exchange->responded ? S3_OK : gcs_respond(io, call);
}

static void respond_error(struct io *io, struct context *context, void *state, enum s3_error error)
{
    struct gcs_call *call = state;
    call->context = context;
    gcs_error_respond(io, call, error);
}

void gcs_serve(struct io *io, struct gateway *gateway, struct exchange *exchange)
{
    static const struct protocol protocol = {GCS_PROTOCOL, handle, respond_error};
    static const struct oauth_endpoint endpoint = {
        .protocol = GCS_PROTOCOL,
        .grant_type = "urn:ietf:params:oauth:grant-type:jwt-bearer",
        .authenticate = gcs_account_grant,
        .policy_of_scope = gcs_policy_of_scope,
    };
    if (oauth_serve(io, gateway, exchange, &endpoint))
        return;
    AUTO_VALUE(gcs_call)
    call = {.head = &exchange->head,
            .body = body_source_of_exchange(exchange),
            .is_xml = !gcs_is_json_target(exchange->head.target)};
    protocol_serve(io, gateway, exchange, &protocol, &call);
}
