/* How events change the record of a site (rules 17 and 18 of tests/models/replication.h). Pure
 * functions.
 *
 * Without a forced promotion, at most one site is writable (I271): the primary stores that it is
 * the standby before the peer learns that it may take over.
 *
 * A promoted site stores ON_ANNOUNCE before it sends or answers its first greeting. Until then it
 * can return to its former epoch, and the primary never learns that there was another (I479). */
#pragma once
#include "site_record.h"

struct site_contact {
    struct site_view own, peer;
    bool is_response;        /* `peer` was read after `own`. A request may have been delayed */
    uint64_t copied_version; /* of a primary's settings, as the peer last reported */
    bool wins_ties;          /* true at exactly one of the two sites */
};
/* What the contact means: ON_NOTHING, or an event that the phase permits. */
enum site_event site_role_event(const struct site_record *record,
                                const struct site_contact *contact);

/* The only function that changes the phase, which must permit the event, or what goes with it.
 * Apart from the events of contacts, ON_PROMOTE needs the peer's last known epoch, and ON_ADD,
 * ON_ADD_BY_PEER and ON_ALL_COPIED its root. */
void site_role_apply(struct site_record *record, enum site_event event,
                     const struct site_contact *contact);

/* The `since_ms` of the role that the site would take now. */
uint64_t site_next_since_ms(const struct site_record *record, const struct site_view *own);
/* Why a promotion of this site could not be cancelled, or NULL if it could. */
const char *site_role_cancel_obstacle(const struct site_record *record,
                                      const struct site_view *own);
/* False while a standby has the users and settings of a cancelled promotion, which an offer from
 * before it does not cover. */
bool site_role_may_take_over(const struct site_record *record);
/* Whether a standby may review or copy the settings of this peer. */
bool site_role_follows(const struct site_record *record, const struct site_view *peer);
