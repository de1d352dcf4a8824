/* Long random histories of the roles of two sites (I271). test_site_phase.c has all short ones. */
#include "site_role.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { SEEDS = 2000, STEPS = 200, DELAYED = 8 };

struct model_site {
    struct site_record record;
    uint64_t incarnation;
    uint64_t drained, drained_incarnation;
    struct site_view sent[DELAYED]; /* requests that can arrive at any time, and again */
};

struct pair {
    struct model_site sites[2];
    uint64_t random, now_ms;
    unsigned switches;
};

static uint64_t draw(struct pair *pair, uint64_t bound)
{
    pair->random = pair->random * 6364136223846793005U + 1442695040888963407U;
    return (pair->random >> 33) % bound;
}

static struct site_view view_of(struct pair *pair, const struct model_site *site)
{
    struct site_view view = {
        .incarnation = site->incarnation,
        .now_ms = ++pair->now_ms,
        .drained = site->drained_incarnation == site->incarnation ? site->drained : 0};
    site_view_update(&view, &site->record);
    return view;
}

static void apply(struct pair *pair, struct model_site *site, enum site_event event)
{
    site_role_apply(&site->record, event, &(struct site_contact){.own = view_of(pair, site)});
    site->record.token = ++pair->now_ms;
}

/* As site_announce, before a site tells or hears anything. */
static struct model_site *announce(struct pair *pair, unsigned at)
{
    struct model_site *site = &pair->sites[at];
    if (site_is_unannounced(&site->record))
        apply(pair, site, ON_ANNOUNCE);
    return site;
}

static void react(struct pair *pair, unsigned at, struct site_view peer, bool is_response)
{
    struct model_site *site = announce(pair, at);
    struct site_contact contact = {
        .own = view_of(pair, site), .peer = peer, .is_response = is_response, .wins_ties = at == 0};
    bool was_standby = site_role(&site->record) == SITE_STANDBY;
    enum site_event event = site_role_event(&site->record, &contact);
    if (peer.role != SITE_NONE && event != ON_NOTHING) {
        site_role_apply(&site->record, event, &contact);
        site->record.token = ++pair->now_ms;
    }
    if (was_standby && site_role(&site->record) == SITE_PRIMARY) {
        assert_int_equal(site->drained_incarnation, site->incarnation);
        pair->switches++;
    }
}

static void greet(struct pair *pair, unsigned from, bool loses_response)
{
    struct model_site *site = announce(pair, from);
    struct site_view request = site->sent[draw(pair, DELAYED)] = view_of(pair, site);
    react(pair, !from, request, false);
    struct site_view response = view_of(pair, &pair->sites[!from]);
    if (loses_response)
        return;
    react(pair, from, response, true);
    if (response.role == SITE_SWITCHING && response.is_settled) {
        site->drained = response.switch_id;
        site->drained_incarnation = site->incarnation;
    }
}

static void take_step(struct pair *pair, bool may_force)
{
    unsigned at = (unsigned)draw(pair, 2);
    struct model_site *site = &pair->sites[at];
    struct site_record *record = &site->record;
    uint64_t choice = draw(pair, 20);
    if (choice < 8) {
        greet(pair, at, choice < 3);
    } else if (choice < 11) {
        react(pair, !at, site->sent[draw(pair, DELAYED)], false);
    } else if (choice < 15) {
        apply(pair, site, ON_SETTLED);
        if (site_flags(record).needs_review)
            apply(pair, site, ON_REVIEWED);
    } else if (choice < 17 && site_role(record) == SITE_PRIMARY) {
        apply(pair, site, ON_SWITCH);
    } else if (choice == 17 && site_role(record) == SITE_SWITCHING) {
        apply(pair, site, ON_CANCEL);
    } else if (choice == 18) {
        site->incarnation = ++pair->now_ms;
    } else if (choice == 19 && may_force && site_role(record) == SITE_STANDBY) {
        apply(pair, site, ON_PROMOTE);
    }
}

static unsigned count_primaries(const struct pair *pair)
{
    return (unsigned)(site_role(&pair->sites[0].record) == SITE_PRIMARY) +
           (unsigned)(site_role(&pair->sites[1].record) == SITE_PRIMARY);
}

static void run_seeds(bool may_force)
{
    unsigned switches = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct pair pair = {.sites = {{.record = {.token = 1, .phase = PHASE_PRIMARY, .epoch = 1},
                                       .incarnation = 1},
                                      {.record = {.token = 2, .phase = PHASE_STANDBY, .epoch = 1},
                                       .incarnation = 2}},
                            .random = seed,
                            .now_ms = 2};
        for (unsigned step = 0; step < STEPS; step++) {
            take_step(&pair, may_force);
            assert_true(may_force || count_primaries(&pair) <= 1);
        }
        for (unsigned step = 0; step < 16; step++) {
            apply(&pair, &pair.sites[step % 2], ON_SETTLED);
            greet(&pair, step % 2, false);
        }
        /* A promotion during a handover can leave two standbys, which status reports. */
        assert_in_range(count_primaries(&pair), may_force ? 0 : 1, 1);
        switches += pair.switches;
    }
    assert_true(switches > SEEDS);
}

static void switches_never_leave_two_writable_sites_and_end(void **state)
{
    (void)state;
    run_seeds(false);
}

static void contact_leaves_at_most_one_primary_after_promotions(void **state)
{
    (void)state;
    run_seeds(true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(switches_never_leave_two_writable_sites_and_end),
        cmocka_unit_test(contact_leaves_at_most_one_primary_after_promotions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
