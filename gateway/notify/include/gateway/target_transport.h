/* The senders of a real server. Not available in the simulator. */
#pragma once
#include "gateway/event_sender.h"

/* Opens the targets that target_definition_store has stored. */
extern const struct event_transport TARGET_TRANSPORT;
