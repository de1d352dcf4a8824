/* The list of revoked sessions, against the promises of gateway/revocations.h. */
#include "gateway/revocations.h"
#include "service.h"

enum { HOUR_MS = 3600 * 1000, NAME_BYTES = 32 };

/* The next name that belongs in record 0. */
static struct slice next_session(unsigned *counter, char out[NAME_BYTES])
{
    do
        (void)snprintf(out, NAME_BYTES, "session-%u", (*counter)++);
    while (revocation_record_of(slice_of_text(out)) != 0);
    return slice_of_text(out);
}

static bool is_revoked(struct io *io, struct meta_client *meta, struct slice session)
{
    AUTO_VALUE(bytes) record = {0};
    assert_int_equal(revocation_record_load(io, meta, revocation_record_of(session), &record), OK);
    return revocation_record_lists(bytes_slice(&record), session);
}

/* The number of sessions that can be revoked until there is no room. */
static unsigned fill(struct io *io, struct meta_client *meta, const char *user, unsigned *counter)
{
    char name[NAME_BYTES];
    for (unsigned count = 0;; count++) {
        struct revocation revocation = {next_session(counter, name), io_wall_ms(io) + HOUR_MS,
                                        user};
        enum err err = revocation_add(io, meta, &revocation);
        assert_int_equal(is_revoked(io, meta, revocation.session), err == OK);
        if (err == ERR_LIMIT)
            return count;
        assert_int_equal(err, OK);
    }
}

static void check_bounds(struct io *io, void *service)
{
    struct meta_client *meta = service_meta(service);
    char first[NAME_BYTES];
    unsigned counter = 0;
    struct revocation lasting = {.session = next_session(&counter, first)};
    for (unsigned i = 0; i < REVOCATION_SIGN_OUTS_MAX / REVOCATION_SIGN_OUTS_PER_USER_MAX; i++)
        assert_int_equal(fill(io, meta, (char[]){(char)('a' + i), 0}, &counter),
                         REVOCATION_SIGN_OUTS_PER_USER_MAX);
    assert_int_equal(fill(io, meta, "late", &counter), 0);
    assert_int_equal(revocation_add(io, meta, &lasting), OK);
    assert_int_equal(fill(io, meta, NULL, &counter),
                     REVOCATION_ENTRIES_MAX - REVOCATION_SIGN_OUTS_MAX - 1);
    assert_int_equal(revocation_add(io, meta, &lasting), OK); /* it needs no more room */

    service_advance_clock(service, HOUR_MS); /* other clocks can be behind */
    assert_int_equal(fill(io, meta, NULL, &counter), 0);
    service_advance_clock(service, HOUR_MS);
    assert_int_equal(fill(io, meta, NULL, &counter), REVOCATION_ENTRIES_MAX - 1);
    assert_true(is_revoked(io, meta, lasting.session));
}

static void revocations_are_bounded_and_dropped_after_their_sessions_expire(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    service_run(service, check_bounds, service);
}

static void check_covering(struct io *io, void *service)
{
    struct meta_client *meta = service_meta(service);
    AUTO_VALUE(bytes) first = {0};
    AUTO_VALUE(bytes) both = {0};
    char name[NAME_BYTES];
    unsigned counter = 0;
    uint64_t now_ms = io_wall_ms(io);
    struct revocation lasting = {.session = next_session(&counter, name)};
    assert_int_equal(revocation_add(io, meta, &lasting), OK);
    assert_int_equal(revocation_record_load(io, meta, 0, &first), OK);
    struct revocation brief = {next_session(&counter, name), now_ms + HOUR_MS, NULL};
    assert_int_equal(revocation_add(io, meta, &brief), OK);
    assert_int_equal(revocation_record_load(io, meta, 0, &both), OK);

    struct slice one = bytes_slice(&first), two = bytes_slice(&both), none = {0};
    assert_true(revocation_record_covers(two, one, now_ms));
    assert_true(revocation_record_covers(none, none, now_ms));
    assert_false(revocation_record_covers(one, two, now_ms));
    assert_false(revocation_record_covers(one, two, now_ms + HOUR_MS)); /* clocks can be behind */
    assert_true(revocation_record_covers(one, two, now_ms + HOUR_MS + HOUR_MS));
    assert_false(revocation_record_covers(none, one, now_ms + HOUR_MS + HOUR_MS));

    struct slice truncated = slice_of(two.data, two.bytes - 1);
    assert_false(revocation_record_covers(truncated, one, now_ms));
    assert_false(revocation_record_covers(two, truncated, now_ms));
}

static void a_record_covers_another_if_it_lists_its_unexpired_sessions(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    service_run(service, check_covering, service);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(revocations_are_bounded_and_dropped_after_their_sessions_expire),
        cmocka_unit_test(a_record_covers_another_if_it_lists_its_unexpired_sessions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
