/* The kinds of sender. None connects before its first message. */
#pragma once
#include "gateway/event_sender.h"
#include "target_config.h"

/* All take the contents of *config on OK. ERR_BUSY: no thread can be created. */

/* POSTs each message; a 2xx status confirms it. */
enum err webhook_sender_open(struct io *io, struct target_config *config,
                             struct event_sender **out_sender);
/* Publishes each message; the response to a following PING confirms it, or JetStream's
 * acknowledgement. */
enum err nats_sender_open(struct io *io, struct target_config *config,
                          struct event_sender **out_sender);
/* Kafka and AMQP. Publishes batches; the broker confirms each message. */
enum err broker_sender_open(struct io *io, struct target_config *config,
                            struct event_sender **out_sender);
