/* The form of an event's message. It is chosen by the rule and stored with each queued event,
 * because the rule can be gone when the event is delivered. */
#pragma once
#include "meta/events.h"

/* The numbers are stored. */
enum event_envelope { EVENT_ENVELOPE_AMAZON = 0, EVENT_ENVELOPE_MINIO = 1 };

/* In event_rule.types, where no type has this bit: the rule's events get MinIO's envelope. */
#define EVENT_RULE_MINIO EVENT_BIT(EVENT_NONE)

/* Complete the encoded row of an event that `rule` has selected. */
void event_row_add_envelope(struct bytes *row, const struct event_rule *rule);
/* The envelope of page->events[index]. */
enum event_envelope event_page_envelope(const struct event_page *page, uint32_t index);
