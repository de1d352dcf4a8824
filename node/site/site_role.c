/* See site_role.h. */
#include "site_role.h"

/* --- the meaning of a contact --- */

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

static enum site_event event_at_primary(const struct site_record *record,
                                        const struct site_contact *contact)
{
    const struct site_view *peer = &contact->peer;
    if (is_superseded(record, contact))
        return ON_SUPERSEDED;
    if (peer->role != SITE_STANDBY || peer->epoch != record->epoch)
        return ON_NOTHING;
    /* A restored site can be promoted to the standby's epoch, of which the standby may not know. */
    bool has_reviewed = !peer->needs_review && peer->reviewed_root == contact->own.root;
    if (site_flags(record).is_forced && peer->is_settled && has_reviewed)
        return ON_PROMOTION_CONFIRMED;
    bool is_waiting =
        record->phase == PHASE_SWITCHING && record->is_settled && !contact->own.is_recovered;
    return is_waiting && peer->drained == record->switch_id ? ON_PEER_DRAINED : ON_NOTHING;
}

static enum site_event event_at_standby(const struct site_record *record,
                                        const struct site_contact *contact)
{
    const struct site_view *peer = &contact->peer;
    bool is_later = peer->epoch > record->epoch, is_earlier = peer->epoch < record->epoch;
    bool hands_over = record->phase == PHASE_HANDING_OVER;
    if (site_role_leads(peer->role)) {
        if (is_earlier)
            return ON_NOTHING;
        if (peer->is_forced && !peer->is_recovered &&
            (is_later || peer->root != record->reviewed_root))
            return ON_PEER_PROMOTED;
        return is_later || (hands_over && peer->is_settled) ? ON_PEER_LEADS : ON_NOTHING;
    }
    if (!contact->is_response)
        return ON_NOTHING;
    if (is_later && peer->offer == contact->own.incarnation && site_role_may_take_over(record))
        return ON_OFFER;
    return hands_over && is_earlier && peer->incarnation != record->offer ? ON_OFFER_LAPSED
                                                                          : ON_NOTHING;
}

enum site_event site_role_event(const struct site_record *record,
                                const struct site_contact *contact)
{
    assert(!site_is_unannounced(record));
    if (site_role_leads(site_role(record)))
        return event_at_primary(record, contact);
    return site_role(record) == SITE_STANDBY ? event_at_standby(record, contact) : ON_NOTHING;
}

bool site_role_may_take_over(const struct site_record *record)
{
    return !site_has_cancelled(record) || !site_flags(record).has_unsent;
}

bool site_role_follows(const struct site_record *record, const struct site_view *peer)
{
    return site_role(record) == SITE_STANDBY && record->is_settled && site_role_leads(peer->role) &&
           !peer->is_recovered && peer->epoch == record->epoch;
}

/* --- the effects of an event --- */

static void unsettle(struct site_record *record)
{
    record->is_settled = record->is_renewing = false;
}

uint64_t site_next_since_ms(const struct site_record *record, const struct site_view *own)
{
    return own->now_ms > record->since_ms ? own->now_ms : record->since_ms + 1;
}

static void begin_epoch(struct site_record *record, uint64_t epoch, const struct site_view *own)
{
    record->epoch = epoch;
    record->complete_in = 0;
    record->since_ms = site_next_since_ms(record, own);
    unsettle(record);
}

static void take_role(struct site_record *record, uint64_t epoch, const struct site_view *own)
{
    begin_epoch(record, epoch, own);
    record->own_root = own->root;
}

static void take_effect(struct site_record *record, enum site_event event,
                        const struct site_contact *contact)
{
    const struct site_view *own = &contact->own, *peer = &contact->peer;
    switch (event) {
    case ON_ADD:
    case ON_ADD_BY_PEER:
        take_role(record, 1, own);
        record->peer_root = peer->root;
        break;
    case ON_RENEW:
        record->is_renewing |= record->is_settled;
        record->is_settled = false;
        break;
    case ON_SWITCH:
    case ON_CANCEL:
        unsettle(record);
        break;
    case ON_PROMOTE:
        take_role(record, (peer->epoch > record->epoch ? peer->epoch : record->epoch) + 1, own);
        break;
    case ON_CANCEL_PROMOTION:
        take_role(record, record->epoch - 1, own);
        record->copied_version = SITE_VERSION_UNKNOWN;
        break;
    case ON_REMOVE:
        take_role(record, record->epoch, own);
        record->key_id = 0;
        break;
    case ON_SETTLED:
        record->is_settled = true;
        record->is_renewing = false;
        break;
    case ON_RECOVERED: /* a primary counts as recovered until it takes a role again */
        record->own_root = site_role_leads(site_role(record)) ? record->own_root : own->root;
        unsettle(record);
        break;
    case ON_ALL_COPIED:
        record->peer_root = peer->root;
        break;
    case ON_SUPERSEDED:
        take_role(record, peer->epoch, own);
        record->reviewed_root = peer->root;
        record->copied_version = own->is_recovered ? SITE_VERSION_UNKNOWN : contact->copied_version;
        break;
    case ON_PEER_DRAINED:
        take_role(record, record->epoch + 1, own);
        record->offer = peer->incarnation;
        record->peer_root = peer->root; /* it has everything, whatever recoveries it has had */
        break;
    case ON_PEER_PROMOTED:
        record->reviewed_root = peer->root;
        record->epoch = peer->epoch;
        break;
    case ON_PEER_LEADS:
        record->epoch = peer->epoch;
        break;
    case ON_OFFER:
        take_role(record, peer->epoch, own);
        break;
    case ON_OFFER_LAPSED:
        begin_epoch(record, record->epoch + 1, own);
        break;
    case ON_NOTHING:
    case ON_ANNOUNCE:
    case ON_PROMOTION_CONFIRMED:
    case ON_REVIEWED:
    case ON_USERS_COPIED:
    case ON_ALL_SENT:
    case ON_ALL_RECEIVED:
        break;
    }
}

/* Without a point to return to, the writes of a cancelled promotion could reach the primary. A
 * former primary that is still rejoining has changes of its own, which a cancellation would give up
 * unreviewed. */
const char *site_role_cancel_obstacle(const struct site_record *record, const struct site_view *own)
{
    if (site_role(record) != SITE_STANDBY)
        return "this site is not the standby";
    if (site_flags(record).has_unsent && !site_has_cancelled(record))
        return "this site is a former primary that has not finished rejoining";
    return own->lacks_point ? "this site has no recovery point to return to" : NULL;
}

static enum role_origin origin_after(const struct site_record *record, enum site_event event,
                                     const struct site_contact *contact)
{
    if (event == ON_PROMOTE)
        return site_role_cancel_obstacle(record, &contact->own) == NULL
                   ? ORIGIN_UNANNOUNCED_PROMOTION
                   : ORIGIN_FINAL_PROMOTION;
    if (event == ON_ANNOUNCE)
        return ORIGIN_PROMOTION;
    if (event == ON_CANCEL || event == ON_CANCEL_PROMOTION)
        return ORIGIN_CANCEL;
    enum site_role role = site_phase_flags(site_phase_next(record->phase, event)).role;
    return role == site_role(record) ? record->origin : ORIGIN_OTHER;
}

void site_role_apply(struct site_record *record, enum site_event event,
                     const struct site_contact *contact)
{
    uint64_t former_epoch = record->epoch;
    enum site_role former_role = site_role(record);
    bool has_sent = site_phase_may_send(record->phase, false);
    assert(event != ON_CANCEL_PROMOTION || site_is_unannounced(record)); /* I479 */
    record->origin = origin_after(record, event, contact);
    record->phase = site_phase_next(record->phase, event);
    assert(record->phase != PHASE_COUNT);
    take_effect(record, event, contact);
    if (site_phase_may_send(record->phase, false) != has_sent)
        unsettle(record);
    if (site_role(record) != former_role)
        record->switch_id = site_role(record) == SITE_SWITCHING ? record->token : 0;
    if (event == ON_ADD || event == ON_OFFER || event == ON_ALL_RECEIVED)
        record->complete_in = contact->own.incarnation;
    if (record->phase != PHASE_HANDING_OVER)
        record->offer = 0;
    assert(record->epoch >= former_epoch || event == ON_CANCEL_PROMOTION);
    assert(site_role(record) == former_role || !record->is_settled ||
           record->phase == PHASE_UNPAIRED);
}
