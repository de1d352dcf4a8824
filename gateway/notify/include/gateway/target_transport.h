/* The senders of a real server. Not available in the simulator. */
#pragma once
#include "gateway/audit_queue.h"
#include "gateway/event_sender.h"

/* Opens the targets that target_definition_store has stored. */
extern const struct event_transport TARGET_TRANSPORT;
/* The same, but its webhooks and Kafka clients present `certificate`, which must outlive them. It
 * is no part of a definition, because administrators must not be able to use local files. */
struct event_transport target_transport_presenting(const struct client_certificate *certificate);
/* Why the files cannot be used, as a static text, or NULL. Blocks. */
const char *client_certificate_fault(const struct client_certificate *certificate);
