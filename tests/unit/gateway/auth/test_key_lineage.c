/* A key has the limits of its makers and ends with them (key_lineage.h, I143). */
#include "gateway/revocations.h"
#include "key_lineage.h"
#include "meta/settings.h"
#include "service.h"

enum { HOUR_MS = 3600 * 1000 };

static void put_user(struct io *io, struct meta_client *meta, const char *record)
{
    assert_int_equal(
        meta_access_put(io, meta, ACCESS_USER, SLICE_LITERAL("ann"), slice_of_text(record)), OK);
}

static void put_key(struct io *io, struct meta_client *meta, uint64_t id)
{
    struct identity key = {
        .access_key = "ann-key", .secret_key = "secret", .user = "ann", .id = id, .user_id = 7};
    assert_int_equal(meta_access_key_put(io, meta, &key), OK);
}

static json_t *prepare_maker(struct io *io, struct meta_client *meta)
{
    put_user(io, meta, "{\"id\":7}");
    put_key(io, meta, 1);
    return json_pack("{s:s, s:i, s:s, s:i}", "user", "ann", "user_id", 7, "access_key", "ann-key",
                     "id", 1);
}

/* Of a key of another user that `maker` has created. */
static struct key_limits limits_under(struct io *io, struct meta_client *meta, const json_t *maker)
{
    struct key_limits limits = {0};
    json_auto_t *lineage = json_pack("[{s:s, s:s}]", "access_key", "made", "user", "bob");
    assert_int_equal(key_lineage_extend(io, meta, maker, lineage), OK);
    assert_int_equal(key_lineage_limits(lineage, &limits), OK);
    assert_true(limits.disabled || !limits.has_ended);
    return limits;
}

static void check_key(struct io *io, void *meta)
{
    json_auto_t *maker = prepare_maker(io, meta);
    assert_false(limits_under(io, meta, maker).disabled);
    put_user(io, meta, "{\"id\":7,\"disabled\":true}");
    assert_true(limits_under(io, meta, maker).disabled);
    assert_false(limits_under(io, meta, maker).has_ended);
    put_user(io, meta, "{\"id\":8}"); /* another user of that name */
    assert_true(limits_under(io, meta, maker).has_ended);
    put_user(io, meta, "{\"id\":7}");
    assert_false(limits_under(io, meta, maker).disabled);
    put_key(io, meta, 2);
    assert_true(limits_under(io, meta, maker).has_ended);
}

static uint64_t set_session(struct io *io, struct meta_client *meta, json_t *maker,
                            const char *name)
{
    json_int_t roots = 0;
    uint64_t expires_ms = io_wall_ms(io) / 1000 * 1000 + HOUR_MS; /* it is kept in seconds */
    assert_int_equal(key_lineage_roots(io, meta, &roots), OK);
    (void)json_object_set_new(maker, "session",
                              json_pack("{s:s, s:o, s:I}", "access_key", name, "expires",
                                        key_options_time(expires_ms), "roots", roots));
    assert_false(limits_under(io, meta, maker).disabled);
    assert_int_equal(limits_under(io, meta, maker).expires_ms, expires_ms);
    return expires_ms;
}

static void check_session(struct io *io, void *service)
{
    struct meta_client *meta = service_meta(service);
    json_auto_t *maker = prepare_maker(io, meta);
    (void)set_session(io, meta, maker, "expiring");
    service_advance_clock(service, HOUR_MS);
    assert_true(limits_under(io, meta, maker).has_ended);

    struct revocation revocation = {SLICE_LITERAL("revoked"),
                                    set_session(io, meta, maker, "revoked"), NULL};
    assert_int_equal(revocation_add(io, meta, &revocation), OK);
    assert_true(limits_under(io, meta, maker).has_ended);

    (void)set_session(io, meta, maker, "before-a-new-root");
    assert_int_equal(meta_setting_put(io, meta, SETTING_REVOKED_ROOTS, 0, NULL, SLICE_LITERAL("x")),
                     OK);
    assert_true(limits_under(io, meta, maker).has_ended);

    (void)set_session(io, meta, maker, "of-a-replaced-key");
    put_key(io, meta, 2);
    assert_true(limits_under(io, meta, maker).has_ended);
}

static void a_key_follows_the_key_and_user_that_made_it(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    service_with_meta(service, check_key);
}

static void a_key_ends_with_the_session_that_made_it(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    service_run(service, check_session, service);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_follows_the_key_and_user_that_made_it),
        cmocka_unit_test(a_key_ends_with_the_session_that_made_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
