/* See site_phase.h. */
#include "site_phase.h"

#include <assert.h>
#include <string.h>

enum { FORCED = 1, OFFER = 2, OLD_USERS = 4, REVIEW = 8, UNSENT = 16, REJOIN = 32, SNAPSHOTS = 64 };

static const struct {
    const char *name;
    enum site_role role;
    unsigned flags;
} PHASES[PHASE_COUNT] = {
    [PHASE_UNPAIRED] = {"unpaired", SITE_NONE, 0},
    [PHASE_LEAVING] = {"leaving", SITE_LEAVING, 0},
    [PHASE_PRIMARY] = {"primary", SITE_PRIMARY, 0},
    [PHASE_PROMOTED] = {"promoted", SITE_PRIMARY, FORCED},
    [PHASE_SWITCHING] = {"switching", SITE_SWITCHING, 0},
    [PHASE_PROMOTED_SWITCHING] = {"promoted-switching", SITE_SWITCHING, FORCED},
    [PHASE_STANDBY] = {"standby", SITE_STANDBY, 0},
    [PHASE_HANDING_OVER] = {"handing-over", SITE_STANDBY, OFFER},
    [PHASE_COPYING_USERS] = {"copying-users", SITE_STANDBY, OLD_USERS},
    [PHASE_REVIEWING] = {"reviewing", SITE_STANDBY, OLD_USERS | REVIEW},
    [PHASE_REJOIN_SENDING] = {"rejoin-sending", SITE_STANDBY, UNSENT},
    [PHASE_REJOIN_SETTINGS] = {"rejoin-settings", SITE_STANDBY, UNSENT | REJOIN},
    [PHASE_REJOIN_USERS] = {"rejoin-users", SITE_STANDBY, UNSENT | REJOIN | OLD_USERS},
    [PHASE_REJOIN_REVIEW] = {"rejoin-review", SITE_STANDBY, UNSENT | REJOIN | OLD_USERS | REVIEW},
    [PHASE_STEPPING_DOWN] = {"stepping-down", SITE_STANDBY,
                             UNSENT | REJOIN | OLD_USERS | REVIEW | SNAPSHOTS},
};

#define IN(name) (1U << PHASE_##name)
#define UNCHANGED PHASE_COUNT
enum {
    LEADING = IN(PRIMARY) | IN(PROMOTED) | IN(SWITCHING) | IN(PROMOTED_SWITCHING),
    FOLLOWING = IN(STANDBY) | IN(HANDING_OVER),
    REJOINED_USERS = IN(REJOIN_SETTINGS) | IN(REJOIN_SENDING),
    STANDING_BY = FOLLOWING | IN(COPYING_USERS) | IN(REVIEWING) | REJOINED_USERS |
                  IN(REJOIN_USERS) | IN(REJOIN_REVIEW) | IN(STEPPING_DOWN),
    PAIRED = LEADING | STANDING_BY,
};

/* The first row that matches applies. */
static const struct {
    enum site_event event;
    unsigned from;
    enum site_phase to;
} TRANSITIONS[] = {
    {ON_ADD, IN(UNPAIRED), PHASE_PRIMARY},
    {ON_ADD_BY_PEER, IN(UNPAIRED), PHASE_STANDBY},
    {ON_RENEW, PAIRED, UNCHANGED},
    {ON_REMOVE, PAIRED | IN(UNPAIRED), PHASE_LEAVING},
    {ON_SETTLED, IN(LEAVING), PHASE_UNPAIRED},
    {ON_SETTLED, IN(STEPPING_DOWN), PHASE_REJOIN_REVIEW},
    {ON_SETTLED, PAIRED, UNCHANGED},

    /* A planned switch. */
    {ON_SWITCH, IN(PRIMARY), PHASE_SWITCHING},
    {ON_SWITCH, IN(PROMOTED), PHASE_PROMOTED_SWITCHING},
    {ON_CANCEL, IN(SWITCHING), PHASE_PRIMARY},
    {ON_CANCEL, IN(PROMOTED_SWITCHING), PHASE_PROMOTED},
    {ON_PEER_DRAINED, IN(SWITCHING), PHASE_HANDING_OVER},
    {ON_OFFER, STANDING_BY, PHASE_PRIMARY},
    {ON_OFFER_LAPSED, IN(HANDING_OVER), PHASE_SWITCHING},
    {ON_PEER_LEADS, IN(HANDING_OVER), PHASE_STANDBY},
    {ON_PEER_LEADS, STANDING_BY, UNCHANGED},

    /* A forced promotion. */
    {ON_PROMOTE, PAIRED, PHASE_PROMOTED},
    {ON_CANCEL_PROMOTION, IN(PROMOTED), PHASE_STEPPING_DOWN},
    {ON_ANNOUNCE, IN(PROMOTED), UNCHANGED},
    {ON_SUPERSEDED, LEADING, PHASE_STEPPING_DOWN},
    {ON_PEER_PROMOTED, FOLLOWING | IN(COPYING_USERS), PHASE_REVIEWING},
    {ON_PEER_PROMOTED, REJOINED_USERS | IN(REJOIN_USERS), PHASE_REJOIN_REVIEW},
    {ON_PEER_PROMOTED, STANDING_BY, UNCHANGED},
    {ON_REVIEWED, IN(REVIEWING), PHASE_COPYING_USERS},
    {ON_REVIEWED, IN(REJOIN_REVIEW), PHASE_REJOIN_USERS},
    {ON_PROMOTION_CONFIRMED, IN(PROMOTED), PHASE_PRIMARY},
    {ON_PROMOTION_CONFIRMED, IN(PROMOTED_SWITCHING), PHASE_SWITCHING},

    /* Catching up after that, or after a recovery. */
    {ON_RECOVERED, FOLLOWING, PHASE_COPYING_USERS},
    {ON_RECOVERED, REJOINED_USERS, PHASE_REJOIN_USERS},
    {ON_RECOVERED, PAIRED | IN(LEAVING), UNCHANGED},
    {ON_USERS_COPIED, IN(COPYING_USERS), PHASE_STANDBY},
    {ON_USERS_COPIED, IN(REJOIN_USERS), PHASE_REJOIN_SETTINGS},
    {ON_ALL_COPIED, IN(COPYING_USERS), PHASE_STANDBY},
    {ON_ALL_COPIED, REJOINED_USERS | IN(REJOIN_USERS), PHASE_REJOIN_SENDING},
    {ON_ALL_COPIED, FOLLOWING, UNCHANGED},
    {ON_ALL_RECEIVED, IN(PRIMARY) | IN(SWITCHING), UNCHANGED},
    {ON_ALL_SENT, IN(REJOIN_SENDING), PHASE_STANDBY},
};

enum site_phase site_phase_next(enum site_phase phase, enum site_event event)
{
    assert(phase < PHASE_COUNT);
    for (size_t i = 0; i < sizeof TRANSITIONS / sizeof TRANSITIONS[0]; i++) {
        if (TRANSITIONS[i].event == event && (TRANSITIONS[i].from & 1U << phase) != 0)
            return TRANSITIONS[i].to == UNCHANGED ? phase : TRANSITIONS[i].to;
    }
    return PHASE_COUNT;
}

struct site_flags site_phase_flags(enum site_phase phase)
{
    assert(phase < PHASE_COUNT);
    unsigned flags = PHASES[phase].flags;
    return (struct site_flags){.role = PHASES[phase].role,
                               .is_forced = (flags & FORCED) != 0,
                               .has_offer = (flags & OFFER) != 0,
                               .has_old_users = (flags & OLD_USERS) != 0,
                               .needs_review = (flags & REVIEW) != 0,
                               .has_unsent = (flags & UNSENT) != 0,
                               .is_rejoining = (flags & REJOIN) != 0,
                               .needs_snapshots = (flags & SNAPSHOTS) != 0};
}

/* Format 11 has further combinations. An additional flag only makes the site repeat a step. */
enum site_phase site_phase_of_flags(struct site_flags flags)
{
    unsigned wanted = (flags.is_forced ? FORCED : 0U) | (flags.has_offer ? OFFER : 0U) |
                      (flags.has_old_users ? OLD_USERS : 0U) | (flags.needs_review ? REVIEW : 0U) |
                      (flags.has_unsent ? UNSENT : 0U) | (flags.is_rejoining ? REJOIN : 0U) |
                      (flags.needs_snapshots ? SNAPSHOTS : 0U);
    for (enum site_phase phase = PHASE_UNPAIRED; phase < PHASE_COUNT; phase++) {
        if (PHASES[phase].role == flags.role && (PHASES[phase].flags & wanted) == wanted)
            return phase;
    }
    return PHASE_COUNT;
}

bool site_phase_may_write(enum site_phase phase)
{
    enum site_role role = site_phase_flags(phase).role;
    return role != SITE_STANDBY && role != SITE_SWITCHING;
}

/* A primary that is past its promotion would not wait for the review of a site that was restored to
 * an earlier epoch. */
bool site_phase_may_send(enum site_phase phase, bool is_recovered)
{
    return !site_phase_flags(phase).is_forced && !is_recovered && phase != PHASE_STEPPING_DOWN &&
           phase != PHASE_REJOIN_REVIEW;
}

const char *site_phase_name(enum site_phase phase)
{
    assert(phase < PHASE_COUNT);
    return PHASES[phase].name;
}

const char *site_role_name(enum site_role role)
{
    static const char *const names[] = {[SITE_NONE] = "none",
                                        [SITE_PRIMARY] = "primary",
                                        [SITE_SWITCHING] = "switching",
                                        [SITE_STANDBY] = "standby",
                                        [SITE_LEAVING] = "leaving"};
    return names[role];
}

enum site_role site_role_parse(const char *name)
{
    for (enum site_role role = SITE_PRIMARY; role <= SITE_STANDBY; role++) {
        if (strcmp(name, site_role_name(role)) == 0)
            return role;
    }
    return SITE_NONE;
}
