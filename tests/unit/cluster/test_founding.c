/* Hosts that start, crash and are emptied at any time, over a network that delays and loses: there
 * is one cluster at most, and in the end there is one. */
#include "cluster/founding.h"
#include "seeds.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { HOSTS_MAX = 4, MESSAGES_MAX = 32, EVENTS = 1000, STRETCH_EVENTS = 100, CALM_EVENTS = 3000 };

static struct host_list list_of(uint32_t count, uint32_t own)
{
    struct host_list list = {0};
    for (uint32_t i = 0; i < count; i++) {
        char address[24];
        snprintf(address, sizeof address, "s%u:9100", (unsigned)i);
        assert_int_equal(host_list_add(&list, slice_of_text(address)), OK);
    }
    list.own = own;
    return list;
}

/* Parsing the list at each start would take most of the test's time. */
static const struct host_list *shared_list(uint32_t count, uint32_t own)
{
    static struct host_list lists[HOSTS_MAX + 1];
    if (lists[count].count == 0)
        lists[count] = list_of(count, own);
    lists[count].own = own;
    return &lists[count];
}

/* --- a world of hosts --- */

struct host {
    struct founding founding;
    uint64_t drives; /* the cluster that they belong to; 0: empty */
    bool settled;
};

struct message {
    uint32_t from, to;
    uint64_t asker_life, round;
    bool claims, answered;
    bool slow; /* overtaken by nearly all others */
    struct founding_word word;
};

struct world {
    unsigned seed;
    uint32_t count;
    bool has_roles; /* at each start, any host but the last may abstain */
    uint64_t lives, clusters;
    uint64_t made; /* the newest cluster that has its metadata */
    struct host hosts[HOSTS_MAX];
    uint32_t message_count;
    struct message messages[MESSAGES_MAX];
};

static uint32_t draw(struct world *world, uint32_t below)
{
    return (uint32_t)rand_r(&world->seed) % below;
}

static void id_of(uint64_t cluster, uint8_t out[CLUSTER_ID_BYTES])
{
    memset(out, 0, CLUSTER_ID_BYTES);
    memcpy(out, &cluster, sizeof cluster);
}

static void start(struct world *world, uint32_t place)
{
    struct host *host = &world->hosts[place];
    const struct host_list *list = shared_list(world->count, place);
    uint8_t id[CLUSTER_ID_BYTES];
    id_of(host->drives, id);
    if (host->settled)
        founding_begin_member(&host->founding, list, ++world->lives, id);
    else if (world->has_roles && place + 1 < world->count && draw(world, 2) == 0)
        founding_begin_abstaining(&host->founding, list, ++world->lives);
    else
        founding_begin(&host->founding, list, ++world->lives);
}

static void ask_all(struct world *world, uint32_t from)
{
    const struct founding *founding = &world->hosts[from].founding;
    for (uint32_t to = 0; to < world->count; to++) {
        if (founding->own.state != FOUNDING_EMPTY || from == to ||
            world->message_count == MESSAGES_MAX)
            continue;
        world->messages[world->message_count++] = (struct message){.from = from,
                                                                   .to = to,
                                                                   .asker_life = founding->own.life,
                                                                   .round = founding->round,
                                                                   .claims = founding->claims};
    }
}

/* Any of those under way: its question arrives, or its answer. */
static void deliver(struct world *world, bool may_lose)
{
    if (world->message_count == 0)
        return;
    struct message *message = &world->messages[draw(world, world->message_count)];
    struct founding *asker = &world->hosts[message->from].founding;
    bool lost = may_lose && draw(world, 8) == 0;
    if (message->slow && draw(world, 20) > 0)
        return;
    if (!message->answered && !lost) {
        message->word = founding_answer(&world->hosts[message->to].founding, message->claims);
        message->answered = true;
        message->slow = draw(world, 10) == 0;
        return;
    }
    if (!lost && message->asker_life == asker->own.life)
        founding_hear(asker, message->to, message->round, &message->word);
    *message = world->messages[--world->message_count];
}

static bool is_founder(const struct host *host)
{
    return host->founding.own.state == FOUNDING_DECIDED && host->founding.founds;
}

/* What was decided gets one step further: it is on the drives, and then they have its metadata. */
static void write_down(struct world *world, struct host *host)
{
    uint64_t joined = 0;
    uint8_t id[CLUSTER_ID_BYTES];
    if (host->founding.own.state != FOUNDING_DECIDED)
        return;
    memcpy(&joined, host->founding.own.cluster_id, sizeof joined);
    if (host->drives == 0) {
        host->drives = host->founding.founds ? ++world->clusters : joined;
        return;
    }
    if (!host->founding.founds && joined != host->drives) { /* refused: the operator empties them */
        host->drives = 0;
        start(world, (uint32_t)(host - world->hosts));
        return;
    }
    if (host->founding.founds)
        world->made = host->drives;
    host->settled = true;
    id_of(host->drives, id);
    founding_settle(&host->founding, id);
}

/* That others may join or rely on. 0: none; UINT64_MAX: one that has no id yet. */
static uint64_t cluster_of(const struct host *host)
{
    uint64_t cluster = 0;
    if (is_founder(host))
        return host->drives != 0 ? host->drives : UINT64_MAX;
    memcpy(&cluster, host->founding.own.cluster_id, sizeof cluster);
    return cluster;
}

/* What is wrong; NULL. */
static const char *judge(const struct world *world)
{
    uint64_t found = 0;
    for (uint32_t i = 0; i < world->count; i++) {
        const struct host *host = &world->hosts[i];
        uint64_t cluster = cluster_of(host);
        if (cluster != 0 && found != 0 && cluster != found)
            return "two clusters";
        if (is_founder(host) && host->founding.own.abstains)
            return "a host that abstains founds";
        if (cluster > world->made && !is_founder(host))
            return "a cluster is joined before it is made";
        found = cluster != 0 ? cluster : found;
    }
    return NULL;
}

/* Some start anew at once, with the drives they had or with empty ones. */
static void restart_some(struct world *world)
{
    uint32_t which = draw(world, 1 << world->count);
    uint32_t emptied = which & draw(world, 1 << world->count);
    for (uint32_t i = 0; i < world->count; i++) {
        if ((emptied >> i & 1) != 0) {
            world->hosts[i].drives = 0;
            world->hosts[i].settled = false;
        }
        if ((which >> i & 1) != 0)
            start(world, i);
    }
}

/* `restarts`: of 100 events. */
static void do_anything(struct world *world, uint32_t restarts)
{
    uint32_t place = draw(world, world->count);
    if (draw(world, 100) < restarts) {
        restart_some(world);
        return;
    }
    uint32_t what = draw(world, 10);
    if (what == 0)
        ask_all(world, place);
    else if (what == 1)
        write_down(world, &world->hosts[place]);
    else
        deliver(world, true);
}

static bool all_are_members(const struct world *world)
{
    for (uint32_t i = 0; i < world->count; i++) {
        if (world->hosts[i].founding.own.state != FOUNDING_MEMBER)
            return false;
    }
    return true;
}

static void calm_down(struct world *world)
{
    for (uint32_t i = 0; i < CALM_EVENTS && !all_are_members(world); i++) {
        uint32_t place = draw(world, world->count);
        if (i % 10 == 0)
            ask_all(world, place);
        deliver(world, false);
        write_down(world, &world->hosts[place]);
    }
}

/* What is wrong; NULL. */
static const char *live(unsigned seed, bool has_roles)
{
    uint32_t stretch = 0;
    struct world world = {
        .seed = seed, .count = 2 + seed % (HOSTS_MAX - 1), .has_roles = has_roles};
    for (uint32_t i = 0; i < world.count; i++)
        start(&world, i);
    static const uint32_t restarts[] = {0, 1, 5, 40};
    for (uint32_t i = 0; i < EVENTS; i++) {
        if (i % STRETCH_EVENTS == 0)
            stretch = draw(&world, 4);
        do_anything(&world, restarts[stretch]);
        const char *wrong = judge(&world);
        if (wrong != NULL)
            return wrong;
    }
    calm_down(&world);
    if (!all_are_members(&world))
        return "a host is left over";
    return judge(&world);
}

static void one_cluster_comes_of_any_start(void **state)
{
    (void)state;
    SEEDS_EACH (seed, 10000) {
        const char *what = live((unsigned)seed, false);
        if (what == NULL && seed % 4 == 0)
            what = live((unsigned)seed, true);
        if (what != NULL)
            fail_msg("%s", what);
    }
}

/* --- cases --- */

static struct founding_word empty_word(const struct founding *first, uint64_t life)
{
    struct founding_word word = first->own;
    word.first_life = first->own.life;
    word.life = life;
    return word;
}

/* Both questions. */
static void let_all_answer(struct founding *first, const struct founding_word *word)
{
    for (unsigned question = 0; question < 2; question++) {
        for (uint32_t place = 1; place < first->count; place++)
            founding_hear(first, place, first->round, word);
    }
}

static void only_who_agrees_lets_found(void **state)
{
    (void)state;
    struct host_list list = list_of(3, 0);
    struct founding first;
    founding_begin(&first, &list, 7);
    struct founding_word good = empty_word(&first, 8), other_list = good, other_first = good;
    other_list.list_hash++;
    other_first.first_life = 9; /* two hosts go by the first name */
    let_all_answer(&first, &other_list);
    let_all_answer(&first, &other_first);
    assert_int_equal(first.own.state, FOUNDING_EMPTY);
    let_all_answer(&first, &good);
    assert_int_equal(first.own.state, FOUNDING_DECIDED);
    assert_true(first.founds);
}

/* In between it may have been a member. */
static void who_started_anew_is_asked_again(void **state)
{
    (void)state;
    struct host_list list = list_of(3, 0);
    struct founding first;
    founding_begin(&first, &list, 7);
    struct founding_word word = empty_word(&first, 8), anew = empty_word(&first, 9);
    for (uint32_t place = 1; place < 3; place++)
        founding_hear(&first, place, first.round, &word);
    assert_true(first.claims);
    founding_hear(&first, 1, first.round, &anew);
    founding_hear(&first, 2, first.round, &word);
    assert_int_equal(first.own.state, FOUNDING_EMPTY);
    assert_false(first.claims);
}

/* Its sender may have joined another founder since. */
static void a_response_to_the_first_question_does_not_answer_the_second(void **state)
{
    (void)state;
    struct host_list list = list_of(2, 0);
    struct founding first;
    founding_begin(&first, &list, 7);
    struct founding_word word = empty_word(&first, 8);
    uint64_t round = first.round;
    founding_hear(&first, 1, round, &word);
    assert_true(first.claims);
    founding_hear(&first, 1, round, &word);
    assert_int_equal(first.own.state, FOUNDING_EMPTY);
    founding_hear(&first, 1, first.round, &word);
    assert_true(first.founds);
}

/* The founder would forget it in a crash, and found another. */
static void a_cluster_that_is_on_no_drive_is_not_joined(void **state)
{
    (void)state;
    struct host_list list = list_of(2, 1);
    struct founding second;
    founding_begin(&second, &list, 7);
    struct founding_word word = empty_word(&second, 8);
    word.state = FOUNDING_DECIDED;
    word.cluster_id[0] = 5;
    founding_hear(&second, 0, second.round, &word);
    assert_int_equal(second.own.state, FOUNDING_EMPTY);
}

static void only_the_first_name_founds(void **state)
{
    (void)state;
    const uint32_t places[] = {1, HOST_OUTSIDE};
    for (unsigned i = 0; i < 2; i++) {
        struct host_list list = list_of(2, places[i]);
        struct founding other;
        founding_begin(&other, &list, 7);
        struct founding_word word = empty_word(&other, 8);
        founding_hear(&other, 0, other.round, &word);
        founding_hear(&other, 0, other.round, &word);
        assert_int_equal(other.own.state, FOUNDING_EMPTY);
        word.state = FOUNDING_MEMBER;
        word.cluster_id[0] = 5;
        founding_hear(&other, 0, other.round, &word);
        assert_int_equal(other.own.state, FOUNDING_DECIDED);
        assert_false(other.founds);
        assert_int_equal(other.own.cluster_id[0], 5);
    }
}

static void a_list_in_which_all_abstain_is_noticed(void **state)
{
    (void)state;
    struct host_list list = list_of(2, 1);
    struct founding second;
    founding_begin_abstaining(&second, &list, 7);
    assert_false(founding_lacks_founder(&second));
    struct founding_word word = empty_word(&second, 8);
    founding_hear(&second, 0, second.round, &word);
    assert_true(founding_lacks_founder(&second));
    word.abstains = false; /* it was started again with another role */
    founding_hear(&second, 0, second.round, &word);
    assert_false(founding_lacks_founder(&second));
    list = list_of(1, 0);
    founding_begin_abstaining(&second, &list, 7);
    assert_true(founding_lacks_founder(&second));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_who_agrees_lets_found),
        cmocka_unit_test(who_started_anew_is_asked_again),
        cmocka_unit_test(a_response_to_the_first_question_does_not_answer_the_second),
        cmocka_unit_test(a_cluster_that_is_on_no_drive_is_not_joined),
        cmocka_unit_test(only_the_first_name_founds),
        cmocka_unit_test(a_list_in_which_all_abstain_is_noticed),
        cmocka_unit_test(one_cluster_comes_of_any_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
