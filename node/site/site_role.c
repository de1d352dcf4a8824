/* See site_role.h. */
#include "site_role.h"

void site_role_take(struct site_record *record, enum site_role role, uint64_t epoch,
                    const struct site_view *own)
{
    record->role = role;
    record->epoch = epoch;
    record->since_ms = own->now_ms > record->since_ms ? own->now_ms : record->since_ms + 1;
    record->own_root = own->root;
    record->switch_id = record->offer = 0;
    record->is_settled = record->is_forced = false;
    record->needs_snapshots = record->is_rejoining = record->has_unsent = false;
    record->needs_review = record->has_old_users = false;
}

/* Two promotions without contact can choose the same epoch. The later one holds. */
static bool is_superseded(const struct site_record *record, const struct site_contact *contact)
{
    const struct site_view *peer = &contact->peer;
    if (peer->epoch != record->epoch || !site_role_leads(peer->role))
        return peer->epoch > record->epoch;
    /* A request could be from before the peer stepped down in this epoch. */
    return contact->is_response &&
           (peer->since_ms != record->since_ms ? peer->since_ms > record->since_ms
                                               : !contact->wins_ties);
}

static void begin_review(struct site_record *record, const struct site_view *peer)
{
    record->needs_review = true;
    record->reviewed_root = peer->root;
}

static bool react_as_primary(struct site_record *record, const struct site_contact *contact)
{
    const struct site_view *peer = &contact->peer;
    if (is_superseded(record, contact)) {
        site_role_take(record, SITE_STANDBY, peer->epoch, &contact->own);
        record->needs_snapshots = record->is_rejoining = record->has_unsent = true;
        record->has_old_users = true;
        begin_review(record, peer);
        record->copied_version =
            contact->own.is_recovered ? SITE_VERSION_UNKNOWN : contact->copied_version;
        return true;
    }
    if (peer->role != SITE_STANDBY || peer->epoch != record->epoch)
        return false;
    /* A restored site can be promoted to the standby's epoch, of which the standby may not know. */
    bool has_reviewed = !peer->needs_review && peer->reviewed_root == contact->own.root;
    if (record->is_forced && peer->is_settled && has_reviewed) {
        record->is_forced = record->is_settled = false;
        return true;
    }
    if (record->role != SITE_SWITCHING || !record->is_settled || contact->own.is_recovered ||
        peer->drained != record->switch_id)
        return false;
    site_role_take(record, SITE_STANDBY, record->epoch + 1, &contact->own);
    record->offer = peer->incarnation;
    record->peer_root = peer->root; /* it has everything, whatever recoveries it has had */
    return true;
}

static bool react_as_standby(struct site_record *record, const struct site_contact *contact)
{
    const struct site_view *peer = &contact->peer;
    if (site_role_leads(peer->role)) {
        bool ends_handover = record->offer != 0 && peer->is_settled;
        bool is_promoted = peer->is_forced && !peer->is_recovered &&
                           (peer->epoch > record->epoch || peer->root != record->reviewed_root);
        if (peer->epoch < record->epoch ||
            (peer->epoch == record->epoch && !ends_handover && !is_promoted))
            return false;
        if (is_promoted)
            begin_review(record, peer);
        record->epoch = peer->epoch;
        record->offer = 0;
        return true;
    }
    if (!contact->is_response)
        return false;
    if (peer->epoch > record->epoch && peer->offer == contact->own.incarnation) {
        site_role_take(record, SITE_PRIMARY, peer->epoch, &contact->own);
        return true;
    }
    /* The peer has been recovered, so it can never accept the offer. The switch starts again. */
    uint64_t offer = record->offer;
    if (offer == 0 || peer->epoch >= record->epoch || peer->incarnation == offer)
        return false;
    uint64_t own_root = record->own_root;
    site_role_take(record, SITE_SWITCHING, record->epoch + 1, &contact->own);
    record->own_root = own_root;
    record->switch_id = record->token;
    return true;
}

bool site_role_react(struct site_record *record, const struct site_contact *contact)
{
    if (site_role_leads(record->role))
        return react_as_primary(record, contact);
    return record->role == SITE_STANDBY && react_as_standby(record, contact);
}
