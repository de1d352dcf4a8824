/* See gateway/target_transport.h. */
#include "gateway/target_transport.h"

#include "senders.h"

static enum err open_sender(struct io *io, void *context, const struct event_target *target,
                            struct slice stored, struct event_sender **out_sender,
                            struct bytes *out_error)
{
    (void)context;
    (void)target; /* the URL implies its type */
    AUTO_VALUE(target_config) config = {0};
    TRY(target_config_decode(&config, stored, out_error));
    enum err err = config.type == EVENT_TARGET_WEBHOOK
                       ? webhook_sender_open(io, &config, out_sender)
                   : config.type == EVENT_TARGET_NATS ? nats_sender_open(io, &config, out_sender)
                                                      : broker_sender_open(io, &config, out_sender);
    if (err != OK)
        bytes_append_text(out_error, "cannot create a thread");
    return err;
}

const struct event_transport TARGET_TRANSPORT = {.open = open_sender};
