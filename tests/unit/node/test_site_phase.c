/* Every state that two sites can reach within a budget of commands and faults (I271, I275,
 * I479).
 *
 * The records, events and permissions are the product's. The data is one user, and one secret that
 * is written after that user's removal. */
#include "base/hash.h"
#include "base/mem.h"
#include "meta/settings.h"
#include "site_role.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { SLOTS = 1 << 21, DEPTH_MAX = 400 };

struct model_site {
    struct site_record record;
    uint64_t root, drained;
    bool has_user, has_secret;
};

struct budget {
    uint8_t switches, promotions, images, delays, secrets;
};

struct world {
    struct model_site sites[2];
    struct budget left;
    bool was_forced, was_restored;
    uint8_t uncancelled;      /* promotions */
    bool is_overtaken[2];     /* a following standby that has yet to copy the removal */
    struct model_site image;  /* of the site image_of; its root is 0 if there is none */
    struct site_view delayed; /* a request to the site delayed_to, which can arrive repeatedly */
    unsigned image_of, delayed_to;
};

static struct site_view view_of(const struct model_site *site)
{
    struct site_view view = {
        .root = site->root, .incarnation = site->root, .drained = site->drained};
    site_view_update(&view, &site->record);
    return view;
}

static struct site_contact contact_of(const struct world *world, unsigned at)
{
    return (struct site_contact){.own = view_of(&world->sites[at]),
                                 .peer = view_of(&world->sites[!at]),
                                 .wins_ties = at == 0};
}

static bool apply_with(struct world *world, unsigned at, enum site_event event,
                       const struct site_contact *contact)
{
    struct model_site *site = &world->sites[at];
    if (site_phase_next(site->record.phase, event) == PHASE_COUNT)
        return false;
    site->record.token = site->record.epoch << 8 | world->left.switches;
    site_role_apply(&site->record, event, contact);
    if (site_role(&site->record) != SITE_STANDBY)
        site->drained = world->is_overtaken[at] = false;
    return true;
}

static bool apply(struct world *world, unsigned at, enum site_event event)
{
    struct site_contact contact = contact_of(world, at);
    return apply_with(world, at, event, &contact);
}

static bool react(struct world *world, unsigned at, const struct site_contact *contact)
{
    enum site_event event = site_role_event(&world->sites[at].record, contact);
    if (event == ON_OFFER) /* I271: a restore clears it */
        assert_true(world->was_forced || world->sites[at].drained != 0);
    bool is_permitted = apply_with(world, at, event, contact);
    assert_true(is_permitted == (event != ON_NOTHING));
    return is_permitted;
}

/* --- steps of the sites. False: it is not possible, and the world is dropped --- */

/* Before a site sends or answers a greeting. */
static bool announce(struct world *world, unsigned at)
{
    return site_is_unannounced(&world->sites[at].record) && apply(world, at, ON_ANNOUNCE);
}

static bool can_greet(const struct world *world, unsigned at)
{
    return !site_is_unannounced(&world->sites[at].record);
}

static bool take_request(struct world *world, unsigned at)
{
    struct site_contact contact = contact_of(world, at);
    return can_greet(world, at) && can_greet(world, !at) && react(world, at, &contact);
}

static bool take_response(struct world *world, unsigned at)
{
    if (!can_greet(world, at) || !can_greet(world, !at))
        return false;
    (void)take_request(world, !at); /* either way */
    struct site_contact contact = contact_of(world, at);
    contact.is_response = true;
    return react(world, at, &contact);
}

static bool settle(struct world *world, unsigned at)
{
    return !world->sites[at].record.is_settled && apply(world, at, ON_SETTLED);
}

/* A standby's work follows a greeting. */
static bool follows(const struct world *world, unsigned at)
{
    struct site_contact contact = contact_of(world, at);
    return can_greet(world, !at) && site_role_follows(&world->sites[at].record, &contact.peer) &&
           site_role_event(&world->sites[at].record, &contact) == ON_NOTHING;
}

/* As site_review.c. */
static bool review(struct world *world, unsigned at)
{
    const struct model_site *site = &world->sites[at], *peer = &world->sites[!at];
    bool may_lack = site->record.peer_root != peer->root ||
                    (site_flags(&site->record).has_unsent && !site_has_cancelled(&site->record));
    bool waits = peer->has_user && site->has_secret && may_lack;
    return follows(world, at) && !waits && apply(world, at, ON_REVIEWED);
}

static bool copy_users(struct world *world, unsigned at)
{
    if (!follows(world, at) || site_flags(&world->sites[at].record).needs_review)
        return false;
    world->sites[at].has_user = world->sites[!at].has_user;
    world->is_overtaken[at] = false;
    (void)apply(world, at, ON_USERS_COPIED); /* only some phases wait for it */
    return true;
}

static bool copy_all(struct world *world, unsigned at)
{
    struct model_site *site = &world->sites[at], *peer = &world->sites[!at];
    if (!copy_users(world, at))
        return false;
    assert_true(apply(world, at, ON_ALL_COPIED));
    if (peer->record.switch_id != 0 && peer->record.is_settled &&
        site->has_secret >= peer->has_secret)
        site->drained = peer->record.switch_id;
    return true;
}

/* Objects that overtake a removal are a documented limit. */
static bool send_secret(struct world *world, unsigned at)
{
    struct model_site *site = &world->sites[at], *peer = &world->sites[!at];
    if (!site->has_secret || peer->has_secret || world->is_overtaken[!at])
        return false;
    struct site_fence fence = site_record_fence(&peer->record);
    peer->has_secret = true;
    return site_phase_may_send(site->record.phase, view_of(site).is_recovered) &&
           site_fence_may_receive(&fence, peer->root);
}

static bool end_sending(struct world *world, unsigned at)
{
    return world->sites[!at].has_secret >= world->sites[at].has_secret &&
           apply(world, at, ON_ALL_SENT);
}

/* --- steps of clients, operators and faults --- */

static bool write_secret(struct world *world, unsigned at)
{
    world->sites[at].has_user = false;
    world->sites[at].has_secret = true;
    struct site_view own = view_of(&world->sites[at]);
    world->is_overtaken[!at] = !own.is_recovered && (!own.is_forced || follows(world, !at)) &&
                               site_role(&world->sites[!at].record) == SITE_STANDBY &&
                               !site_flags(&world->sites[!at].record).has_old_users;
    /* A cancellation would undo it, and is the operator's consent to the primary's users. */
    return can_greet(world, at) && world->left.secrets-- > 0 &&
           site_phase_may_write(world->sites[at].record.phase);
}

static bool repeat_removal(struct world *world, unsigned at)
{
    world->sites[at].has_user = false;
    return world->sites[!at].has_secret && site_phase_may_write(world->sites[at].record.phase);
}

static bool begin_switch(struct world *world, unsigned at)
{
    return world->left.switches-- > 0 && follows(world, !at) &&
           !site_flags(&world->sites[!at].record).has_unsent && apply(world, at, ON_SWITCH);
}

static bool cancel_switch(struct world *world, unsigned at)
{
    return apply(world, at, ON_CANCEL);
}

static bool promote(struct world *world, unsigned at)
{
    struct site_contact contact = {.own = view_of(&world->sites[at])};
    world->was_forced = true;
    world->uncancelled++;
    return world->left.promotions-- > 0 &&
           (contact.own.role == SITE_STANDBY || contact.own.is_recovered) &&
           apply_with(world, at, ON_PROMOTE, &contact);
}

static bool cancel_promotion(struct world *world, unsigned at)
{
    world->uncancelled--;
    return site_is_unannounced(&world->sites[at].record) && apply(world, at, ON_CANCEL_PROMOTION);
}

static bool take_image(struct world *world, unsigned at)
{
    world->image = world->sites[at];
    world->image.drained = 0;
    world->image_of = at;
    return world->left.images-- > 0;
}

static bool restore(struct world *world, unsigned at)
{
    if (world->image.root == 0 || world->image_of != at)
        return false;
    world->image.root = world->sites[at].root + 2;
    world->was_restored = true;
    world->sites[at] = world->image;
    world->image = (struct model_site){0};
    world->is_overtaken[at] = false;
    return apply(world, at, ON_RECOVERED);
}

static bool delay_request(struct world *world, unsigned at)
{
    world->delayed = view_of(&world->sites[!at]);
    world->delayed_to = at;
    return world->left.delays-- > 0 && can_greet(world, !at);
}

static bool take_delayed(struct world *world, unsigned at)
{
    struct site_contact contact = contact_of(world, at);
    contact.peer = world->delayed;
    return world->delayed.role != SITE_NONE && world->delayed_to == at && can_greet(world, at) &&
           react(world, at, &contact);
}

#define STEP(function) {#function, function}
static const struct {
    const char *name;
    bool (*take)(struct world *world, unsigned at);
} STEPS[] = {STEP(take_request), STEP(take_response),  STEP(settle),          STEP(review),
             STEP(copy_users),   STEP(copy_all),       STEP(send_secret),     STEP(end_sending),
             STEP(write_secret), STEP(repeat_removal), STEP(begin_switch),    STEP(cancel_switch),
             STEP(promote),      STEP(take_image),     STEP(restore),         STEP(delay_request),
             STEP(take_delayed), STEP(announce),       STEP(cancel_promotion)};

/* --- the search --- */

struct search {
    uint64_t *seen; /* SLOTS hashes */
    unsigned count, phases;
    struct world path[DEPTH_MAX];
    unsigned choices[DEPTH_MAX]; /* how many have been tried at each depth */
    bool has_cancelled;
};

#define HASH(...) hash64_of(slice_of((uint64_t[]){__VA_ARGS__}, sizeof((uint64_t[]){__VA_ARGS__})))

static uint64_t hash_view(struct site_view view)
{
    return HASH(view.role, view.epoch, view.since_ms, view.switch_id, view.offer, view.is_settled,
                view.is_forced, view.needs_review, view.reviewed_root, view.is_recovered, view.root,
                view.drained);
}

static uint64_t hash_site(const struct model_site *site)
{
    return HASH(hash_view(view_of(site)), site->record.phase, site->record.origin,
                site->record.peer_root, site->has_user, site->has_secret);
}

static bool is_new(struct search *search, const struct world *world)
{
    uint64_t hash = HASH(hash_site(&world->sites[0]), hash_site(&world->sites[1]),
                         hash_site(&world->image), hash_view(world->delayed), world->image_of,
                         world->delayed_to, world->is_overtaken[0], world->is_overtaken[1],
                         world->uncancelled, hash64_of(slice_of(&world->left, sizeof world->left)));
    size_t slot = hash % SLOTS;
    for (; search->seen[slot] != 0; slot = (slot + 1) % SLOTS) {
        if (search->seen[slot] == hash)
            return false;
    }
    search->seen[slot] = hash;
    assert_true(++search->count < SLOTS / 2);
    return true;
}

/* A restore also restores the role, so a recovered primary is writable until it has contact. */
static const char *violation_of(const struct world *world)
{
    unsigned writable = 0;
    for (const struct model_site *site = world->sites; site < world->sites + 2; site++) {
        writable += site_phase_may_write(site->record.phase) && !view_of(site).is_recovered;
        if (world->uncancelled == 0 && site->record.phase == PHASE_STEPPING_DOWN &&
            !site_has_cancelled(&site->record) && !world->was_restored)
            return "I479: a cancelled promotion has demoted the primary";
        if (site->has_user && site->has_secret)
            return "I275: a removed user can read a later object";
    }
    return writable == 2 &&
                   (!world->was_forced || (world->uncancelled == 0 && !world->was_restored))
               ? "I271: both sites are writable"
               : NULL;
}

static void check(const struct search *search, unsigned depth)
{
    const char *violation = violation_of(&search->path[depth]);
    if (violation == NULL)
        return;
    for (unsigned i = 0; i < depth; i++) {
        const struct model_site *sites = search->path[i + 1].sites;
        unsigned choice = search->choices[i] - 1;
        print_error("%s at %u: %s %u, %s %u\n", STEPS[choice / 2].name, choice % 2,
                    site_phase_name(sites[0].record.phase), (unsigned)sites[0].record.epoch,
                    site_phase_name(sites[1].record.phase), (unsigned)sites[1].record.epoch);
    }
    fail_msg("%s", violation);
}

/* Returns the set of the phases that it has reached. */
static unsigned explore(struct budget budget)
{
    struct search *search = mem_new(struct search);
    search->seen = mem_alloc_array(SLOTS, sizeof *search->seen);
    search->path[0] = (struct world){
        .sites = {{.root = 1, .has_user = true}, {.root = 2, .has_user = true}}, .left = budget};
    assert_true(apply(&search->path[0], 0, ON_ADD));
    assert_true(apply(&search->path[0], 1, ON_ADD_BY_PEER));
    for (unsigned depth = 1; depth > 0;) {
        unsigned choice = search->choices[depth - 1]++;
        if (choice == 2 * (sizeof STEPS / sizeof STEPS[0])) {
            depth--;
            continue;
        }
        assert_true(depth < DEPTH_MAX);
        struct world *world = &search->path[depth];
        *world = search->path[depth - 1];
        if (!STEPS[choice / 2].take(world, choice % 2) || !is_new(search, world))
            continue;
        check(search, depth);
        search->has_cancelled |= site_has_cancelled(&world->sites[choice % 2].record);
        search->phases |= 1U << world->sites[choice % 2].record.phase;
        search->choices[depth++] = 0;
    }
    unsigned phases = search->phases;
    assert_int_equal(search->has_cancelled, budget.promotions > 0);
    print_message("%u states\n", search->count);
    mem_free(search->seen);
    mem_free(search);
    return phases;
}

static void switches_leave_at_most_one_site_writable(void **state)
{
    (void)state;
    unsigned phases = explore((struct budget){.switches = 2, .images = 1, .delays = 1});
    assert_true(phases & 1U << PHASE_HANDING_OVER);
}

static void promotions_expose_no_later_object(void **state)
{
    (void)state;
    unsigned phases = explore((struct budget){.switches = 1, .promotions = 2, .secrets = 1});
    assert_int_equal(phases, (1U << PHASE_COUNT) - (1U << PHASE_PRIMARY));
}

static void delayed_requests_expose_no_later_object(void **state)
{
    (void)state;
    assert_true(
        explore((struct budget){.switches = 1, .promotions = 1, .delays = 1, .secrets = 1}));
}

static void restores_expose_no_later_object(void **state)
{
    (void)state;
    assert_true(
        explore((struct budget){.switches = 1, .promotions = 1, .images = 1, .secrets = 1}));
}

/* --- the stored form --- */

static void every_phase_is_stored_and_can_be_left(void **state)
{
    (void)state;
    for (enum site_phase phase = PHASE_LEAVING; phase < PHASE_COUNT; phase++) {
        AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
        bool is_switching = site_phase_flags(phase).role == SITE_SWITCHING;
        struct site_record record = {.token = 1,
                                     .phase = phase,
                                     .origin = is_switching ? ORIGIN_OTHER : ORIGIN_CANCEL,
                                     .switch_id = is_switching,
                                     .offer = phase == PHASE_HANDING_OVER};
        site_record_encode(&value, &record);
        assert_int_equal(site_record_decode(bytes_slice(&value), &record), OK);
        assert_int_equal(record.phase, phase);
        assert_int_equal(record.origin, is_switching ? ORIGIN_OTHER : ORIGIN_CANCEL);
        assert_int_equal(record.switch_id, is_switching);
        assert_true(phase == PHASE_LEAVING || site_phase_next(phase, ON_REMOVE) == PHASE_LEAVING);
    }
}

static void no_flag_of_a_format_11_standby_is_dropped(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < 32; bits++) {
        struct site_flags stored = {.role = SITE_STANDBY,
                                    .has_old_users = bits & 1,
                                    .needs_review = bits & 2,
                                    .has_unsent = bits & 4,
                                    .is_rejoining = bits & 8,
                                    .needs_snapshots = bits & 16};
        struct site_flags flags = site_phase_flags(site_phase_of_flags(stored));
        assert_true(flags.has_old_users >= stored.has_old_users);
        assert_true(flags.needs_review >= stored.needs_review);
        assert_true(flags.has_unsent >= stored.has_unsent);
        assert_true(flags.is_rejoining >= stored.is_rejoining);
        assert_true(flags.needs_snapshots == stored.needs_snapshots);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(switches_leave_at_most_one_site_writable),
        cmocka_unit_test(promotions_expose_no_later_object),
        cmocka_unit_test(delayed_requests_expose_no_later_object),
        cmocka_unit_test(restores_expose_no_later_object),
        cmocka_unit_test(every_phase_is_stored_and_can_be_left),
        cmocka_unit_test(no_flag_of_a_format_11_standby_is_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
