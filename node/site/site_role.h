/* How the role of a site changes (rules 17 and 18 of tests/models/replication.h). Pure functions.
 *
 * Without a forced promotion, at most one site is writable (I271): the primary stores that it is
 * the standby before the peer learns that it may take over. */
#pragma once
#include "site_record.h"

/* Become the primary or the standby of `epoch`. */
void site_role_take(struct site_record *record, enum site_role role, uint64_t epoch,
                    const struct site_view *own);

struct site_contact {
    struct site_view own, peer;
    bool is_response;        /* `peer` was read after `own`. A request may have been delayed */
    uint64_t copied_version; /* of a primary's settings, as the peer last reported */
    bool wins_ties;          /* true at exactly one of the two sites */
};
/* Change the record as the contact demands. False: it is unchanged. */
bool site_role_react(struct site_record *record, const struct site_contact *contact);
