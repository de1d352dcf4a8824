/* The shared count of logins, against a model of Vault's default lockout. */
#include "vault_logins.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MINUTE_MS = 60 * 1000, LOCKOUT_THRESHOLD = 5, RIGHT = 1000 };

struct cluster {
    struct vault_logins logins;
    uint64_t now_ms, next_id;
    uint64_t vault_failures, vault_failure_ms;
};

static enum err begin(struct cluster *cluster, uint64_t secret, struct vault_attempt *out_attempt)
{
    *out_attempt = (struct vault_attempt){
        .id = ++cluster->next_id, .role = 1, .secret = secret, .time_ms = cluster->now_ms};
    return vault_logins_admit(&cluster->logins, out_attempt);
}

/* Whether it was sent. Secrets from RIGHT on are accepted. */
static bool log_in(struct cluster *cluster, uint64_t secret)
{
    struct vault_attempt attempt;
    if (begin(cluster, secret, &attempt) != OK)
        return false;
    if (secret >= RIGHT || cluster->now_ms - cluster->vault_failure_ms > 15 * MINUTE_MS)
        cluster->vault_failures = 0;
    if (secret < RIGHT) {
        cluster->vault_failure_ms = cluster->now_ms;
        assert_true(++cluster->vault_failures < LOCKOUT_THRESHOLD);
    }
    vault_logins_settle(&cluster->logins, &attempt, secret >= RIGHT ? VAULT_ACCEPTED : VAULT_WRONG);
    return true;
}

static void wrong_secrets_never_lock_the_role_or_hold_up_a_healthy_host(void **state)
{
    (void)state;
    struct cluster cluster = {0};
    uint64_t random = 1, sent = 0;
    assert_true(log_in(&cluster, RIGHT));
    for (unsigned i = 0; i < 100000; i++) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        cluster.now_ms += (random >> 20) % (3 * MINUTE_MS);
        if (i % 100 == 99)
            assert_true(log_in(&cluster, RIGHT));
        else
            sent += log_in(&cluster, (random >> 50) % 9);
    }
    assert_true(sent > 10000); /* the count is forgotten in time */
}

static void a_shared_wrong_secret_leaves_room_for_its_correction(void **state)
{
    (void)state;
    struct cluster cluster = {0};
    for (unsigned host = 0; host < 50; host++)
        assert_int_equal(log_in(&cluster, 1), host < 2);
    assert_true(log_in(&cluster, RIGHT));
    assert_true(log_in(&cluster, 1));
}

static void a_secret_that_has_expired_is_not_sent_by_all_hosts_at_once(void **state)
{
    (void)state;
    struct cluster cluster = {0};
    struct vault_attempt first, second, third;
    assert_true(log_in(&cluster, RIGHT));
    assert_int_equal(begin(&cluster, RIGHT, &first), OK);
    assert_int_equal(begin(&cluster, RIGHT, &second), OK);
    assert_int_equal(begin(&cluster, RIGHT, &third), ERR_WOULD_BLOCK);
    vault_logins_settle(&cluster.logins, &first, VAULT_WRONG);
    cluster.now_ms += MINUTE_MS; /* the second host has crashed */
    assert_int_equal(begin(&cluster, RIGHT, &third), ERR_LOCKED);
    third.role++;
    assert_int_equal(vault_logins_admit(&cluster.logins, &third), OK);
}

static void an_outage_of_vault_counts_for_nothing(void **state)
{
    (void)state;
    struct cluster cluster = {0};
    for (unsigned i = 0; i < 20; i++) {
        struct vault_attempt attempt;
        assert_int_equal(begin(&cluster, RIGHT, &attempt), OK);
        vault_logins_settle(&cluster.logins, &attempt, VAULT_UNCOUNTED);
    }
}

static void the_oldest_accepted_secrets_are_dropped(void **state)
{
    (void)state;
    struct cluster cluster = {0};
    for (unsigned i = 0; i <= VAULT_ACCEPTED_MAX; i++)
        assert_true(log_in(&cluster, RIGHT + i));
    for (unsigned wrong = 0; wrong < LOCKOUT_THRESHOLD - 1; wrong++)
        assert_true(log_in(&cluster, wrong));
    assert_false(log_in(&cluster, RIGHT));
    assert_true(log_in(&cluster, RIGHT + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wrong_secrets_never_lock_the_role_or_hold_up_a_healthy_host),
        cmocka_unit_test(a_shared_wrong_secret_leaves_room_for_its_correction),
        cmocka_unit_test(a_secret_that_has_expired_is_not_sent_by_all_hosts_at_once),
        cmocka_unit_test(an_outage_of_vault_counts_for_nothing),
        cmocka_unit_test(the_oldest_accepted_secrets_are_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
