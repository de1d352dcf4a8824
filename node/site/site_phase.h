/* The life cycle of a site (docs/reference/sites.md#phases-of-a-site): what it may do in each
 * phase, and which event leads to which phase. Pure functions. */
#pragma once
#include <stdbool.h>

/* The numbers are stored. */
enum site_role {
    SITE_NONE = 0,
    SITE_PRIMARY = 1,
    SITE_SWITCHING = 2, /* still the primary, but read-only until it hands over */
    SITE_STANDBY = 3,
    SITE_LEAVING = 4, /* writable; its links are being removed */
};
const char *site_role_name(enum site_role role);
/* SITE_NONE unless it is one that a peer can have. */
enum site_role site_role_parse(const char *name);

static inline bool site_role_leads(enum site_role role)
{
    return role == SITE_PRIMARY || role == SITE_SWITCHING;
}

/* No phase has all the flags of a later one of its role. */
enum site_phase {
    PHASE_UNPAIRED,
    PHASE_LEAVING,
    PHASE_PRIMARY,
    PHASE_PROMOTED,
    PHASE_SWITCHING,
    PHASE_PROMOTED_SWITCHING,
    PHASE_STANDBY,
    PHASE_HANDING_OVER,
    /* A standby after a recovery of either site. */
    PHASE_COPYING_USERS,
    PHASE_REVIEWING,
    /* A former primary, which goes through these from the last to the first. */
    PHASE_REJOIN_SENDING,
    PHASE_REJOIN_SETTINGS,
    PHASE_REJOIN_USERS,
    PHASE_REJOIN_REVIEW,
    PHASE_STEPPING_DOWN,
    PHASE_COUNT,
};

/* The form in which a phase is stored, and what it means. */
struct site_flags {
    enum site_role role;
    bool is_forced;       /* promoted; nothing is exchanged until the peer is ready for it */
    bool has_offer;       /* it has handed over, and the peer has not taken over yet */
    bool has_old_users;   /* it accepts no versions until it has copied the primary's users */
    bool needs_review;    /* it copies nothing until it has compared those (site_review.h) */
    bool has_unsent;      /* it may have versions from its time as the primary to send */
    bool is_rejoining;    /* its settings are from that time */
    bool needs_snapshots; /* it has not saved its state of that time */
};
struct site_flags site_phase_flags(enum site_phase phase);
/* The first phase of that role that has at least these flags, or PHASE_COUNT. */
enum site_phase site_phase_of_flags(struct site_flags flags);
const char *site_phase_name(enum site_phase phase);

/* Whether clients may change objects and shared settings. */
bool site_phase_may_write(enum site_phase phase);
/* Whether its links run. `is_recovered` is that of struct site_view. */
bool site_phase_may_send(enum site_phase phase, bool is_recovered);

enum site_event {
    ON_NOTHING,
    /* Commands. */
    ON_ADD,
    ON_ADD_BY_PEER,
    ON_RENEW, /* the peer's address or credentials */
    ON_SWITCH,
    ON_CANCEL,
    ON_PROMOTE,
    ON_CANCEL_PROMOTION,
    ON_REMOVE,
    /* The site's own work. */
    ON_SETTLED,
    ON_RECOVERED,
    ON_REVIEWED,
    ON_USERS_COPIED, /* a copy has ended, but some setting has failed */
    ON_ALL_COPIED,
    ON_ALL_SENT,
    ON_ALL_RECEIVED,
    /* Contacts, at a primary. */
    ON_ANNOUNCE, /* the peer is about to learn of the promotion */
    ON_SUPERSEDED,
    ON_PROMOTION_CONFIRMED,
    ON_PEER_DRAINED,
    /* Contacts, at a standby. */
    ON_PEER_LEADS,
    ON_PEER_PROMOTED,
    ON_OFFER,
    ON_OFFER_LAPSED, /* the peer has been recovered, so it can never accept it */
};

/* PHASE_COUNT: the event is not permitted in this phase. */
enum site_phase site_phase_next(enum site_phase phase, enum site_event event);
