/* The cache of keys, sessions and policies: what it loads, and how old it can be. Every read of the
 * metadata waits here, as on a follower. Changes are made as by another host, so this gateway is
 * not told of them. */
#include "base/mem.h"
#include "meta/access_history.h"
#include "meta/settings.h"
#include "s3/policy.h"
#include "s3/session.h"
#include "service.h"

enum { COUNT = 200, ROUNDS = 3 };
#define ELSEWHERE                                                                                  \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Action\":\"s3:*\","        \
    "\"Resource\":\"arn:aws:s3:::other/*\"}]}"

/* The name serves as user name, access key and secret. */
struct clients {
    char names[COUNT][16];
    struct bytes tokens[COUNT];
    struct service_credentials credentials[COUNT];
};

static struct clients *clients_new(void)
{
    struct clients *clients = mem_new(struct clients);
    for (unsigned i = 0; i < COUNT; i++) {
        (void)snprintf(clients->names[i], sizeof clients->names[i], "client-%u", i);
        clients->credentials[i].access_key = slice_of_text(clients->names[i]);
        clients->credentials[i].secret = slice_of_text(clients->names[i]);
    }
    return clients;
}

static void clients_free(struct clients *clients)
{
    for (unsigned i = 0; i < COUNT; i++)
        bytes_deinit(&clients->tokens[i]);
    mem_free(clients);
}
DEFINE_AUTO(clients, clients_free)

static void give_token(struct clients *clients, unsigned i, struct session session)
{
    uint8_t key[SESSION_SEAL_BYTES];
    uint8_t nonce[SESSION_NONCE_BYTES] = {(uint8_t)i};
    session.expires_ms = UINT64_MAX;
    session.access_key = clients->credentials[i].access_key;
    session.secret_key = clients->credentials[i].secret;
    session_seal_key(SLICE_LITERAL(SERVICE_ROOT_SECRET), key);
    clients->tokens[i].max = SESSION_TOKEN_BYTES_MAX;
    session_token_seal(key, nonce, &session, &clients->tokens[i]);
    clients->credentials[i].token = bytes_slice(&clients->tokens[i]);
}

/* The clients with even numbers are allowed; later rounds see what the first left in the caches. */
static void expect_even_ones_allowed(struct service *service, const struct clients *clients)
{
    unsigned statuses[COUNT];
    for (unsigned round = 0; round < ROUNDS; round++) {
        service_get_together(service, "/bucket", clients->credentials, COUNT, statuses);
        for (unsigned i = 0; i < COUNT; i++)
            assert_int_equal(statuses[i], i % 2 == 0 ? 200 : 403);
    }
}

static void sessions_keep_their_own_policy(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    AUTO(clients) clients = clients_new();
    for (unsigned i = 0; i < COUNT; i++)
        give_token(clients, i,
                   (struct session){.kind = SESSION_ROLE,
                                    .policy = slice_of_text(i % 2 == 0 ? "" : ELSEWHERE)});
    expect_even_ones_allowed(service, clients);
}

static void put_user(struct io *io, struct meta_client *meta, const char *name, const char *record)
{
    assert_int_equal(
        meta_access_put(io, meta, ACCESS_USER, slice_of_text(name), slice_of_text(record)), OK);
}

static void put_key(struct io *io, struct meta_client *meta, const char *name, uint64_t id,
                    uint64_t user_id)
{
    struct identity identity = {.id = id, .user_id = user_id};
    (void)snprintf(identity.access_key, sizeof identity.access_key, "%s", name);
    (void)snprintf(identity.secret_key, sizeof identity.secret_key, "%s", name);
    (void)snprintf(identity.user, sizeof identity.user, "%s", name);
    assert_int_equal(meta_access_key_put(io, meta, &identity), OK);
}

static void add_users(struct io *io, void *meta)
{
    AUTO(clients) clients = clients_new();
    for (unsigned i = 0; i < COUNT; i++) {
        put_user(io, meta, clients->names[i],
                 i % 2 == 0 ? "{\"policies\":[\"readonly\"]}" : "{\"policies\":[]}");
        put_key(io, meta, clients->names[i], 0, 0);
    }
}

static void users_keep_their_own_keys_and_policies(void **state)
{
    (void)state;
    AUTO(service) service = service_new();
    AUTO(clients) clients = clients_new();
    service_with_meta(service, add_users);
    expect_even_ones_allowed(service, clients);
}

static unsigned status_of(struct service *service, const struct clients *clients, unsigned i)
{
    unsigned status = 0;
    service_get_together(service, "/bucket", &clients->credentials[i], 1, &status);
    return status;
}

static void recreate_user(struct io *io, void *meta)
{
    put_user(io, meta, "client-0", "{\"policies\":[\"readonly\"],\"id\":7}");
}

static void recreate_key(struct io *io, void *meta)
{
    put_key(io, meta, "client-0", 8, 7);
}

static void credentials_belong_to_one_incarnation(void **state)
{
    (void)state;
    enum { KEY, OLD_WEB, OLD_ROLE, NEW_WEB, NEW_ROLE, ROLE_OF_OLD_KEY };
    AUTO(service) service = service_new();
    AUTO(clients) clients = clients_new();
    struct slice name = slice_of_text(clients->names[KEY]);
    give_token(clients, OLD_WEB, (struct session){.kind = SESSION_UNSPECIFIED, .user = name});
    give_token(clients, OLD_ROLE,
               (struct session){.kind = SESSION_UNSPECIFIED, .user = name, .parent = name});
    give_token(clients, NEW_WEB,
               (struct session){.kind = SESSION_WEB_IDENTITY, .user = name, .user_id = 7});
    struct session role = {
        .kind = SESSION_ROLE, .user = name, .parent = name, .user_id = 7, .parent_id = 8};
    give_token(clients, NEW_ROLE, role);
    role.parent_id = 9;
    give_token(clients, ROLE_OF_OLD_KEY, role);
    service_with_meta(service, add_users);
    for (unsigned i = KEY; i <= OLD_ROLE; i++)
        assert_int_equal(status_of(service, clients, i), 200);

    /* New credentials work at once, although the caches hold the old user and key. */
    service_with_meta(service, recreate_user);
    assert_int_equal(status_of(service, clients, NEW_WEB), 200);
    for (unsigned i = KEY; i <= OLD_ROLE; i++)
        assert_int_equal(status_of(service, clients, i), 403);
    service_with_meta(service, recreate_key);
    assert_int_equal(status_of(service, clients, NEW_ROLE), 200);
    assert_int_equal(status_of(service, clients, KEY), 200);
    assert_int_equal(status_of(service, clients, OLD_ROLE), 400);
    assert_int_equal(status_of(service, clients, ROLE_OF_OLD_KEY), 400);
}

/* --- counting and delaying the loads --- */

#define HERE                                                                                       \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Action\":\"s3:*\","        \
    "\"Resource\":\"arn:aws:s3:::bucket\"}]}"

static struct {
    unsigned compiled, users_read;
    fiber_fn *after_policy; /* runs once, when a policy has been read */
    enum err user_err;      /* of the next read of a user, which takes a second */
} probe;

enum s3_error __real_s3_policy_load(struct slice text, struct slice bucket,
                                    struct s3_policy **out_policy);
enum s3_error __wrap_s3_policy_load(struct slice text, struct slice bucket,
                                    struct s3_policy **out_policy);
enum s3_error __wrap_s3_policy_load(struct slice text, struct slice bucket,
                                    struct s3_policy **out_policy)
{
    probe.compiled++;
    return __real_s3_policy_load(text, bucket, out_policy);
}

enum err __real_meta_access_find(struct io *io, struct meta_client *meta, enum access_kind kind,
                                 struct slice name, struct bytes *out_value);
enum err __wrap_meta_access_find(struct io *io, struct meta_client *meta, enum access_kind kind,
                                 struct slice name, struct bytes *out_value);
enum err __wrap_meta_access_find(struct io *io, struct meta_client *meta, enum access_kind kind,
                                 struct slice name, struct bytes *out_value)
{
    enum err err = __real_meta_access_find(io, meta, kind, name, out_value);
    probe.users_read += kind == ACCESS_USER;
    if (kind == ACCESS_USER && probe.user_err != OK) {
        err = probe.user_err;
        probe.user_err = OK;
        assert_int_equal(io_sleep_ms(io, 1000), OK);
    }
    fiber_fn *after = kind == ACCESS_POLICY ? TAKE(probe.after_policy) : NULL;
    if (after != NULL)
        after(io, meta);
    return err;
}

static void put(struct io *io, struct meta_client *meta, enum access_kind kind, const char *name,
                const char *record)
{
    assert_int_equal(meta_access_put(io, meta, kind, slice_of_text(name), slice_of_text(record)),
                     OK);
}

/* All have the policy "here" through the group "team". */
static void add_team(struct io *io, void *meta)
{
    AUTO(clients) clients = clients_new();
    put(io, meta, ACCESS_POLICY, "here", HERE);
    put(io, meta, ACCESS_GROUP, "team", "{\"policies\":[\"here\"]}");
    for (unsigned i = 0; i < COUNT; i++) {
        put_user(io, meta, clients->names[i], "{\"groups\":[\"team\"]}");
        put_key(io, meta, clients->names[i], 0, 0);
    }
}

static void wait_five_seconds(struct io *io, void *meta)
{
    (void)meta;
    assert_int_equal(io_sleep_ms(io, 5000), OK);
}

static struct service *service_with_team(void)
{
    struct service *service = service_new();
    service_with_meta(service, add_team);
    service_with_meta(service, wait_five_seconds); /* the next request confirms it */
    probe = (typeof(probe)){0};
    return service;
}

static void expect_all_allowed(struct service *service, const struct service_credentials *callers)
{
    unsigned statuses[COUNT];
    service_get_together(service, "/bucket", callers, COUNT, statuses);
    for (unsigned i = 0; i < COUNT; i++)
        assert_int_equal(statuses[i], 200);
}

static void add_group(struct io *io, void *meta)
{
    put(io, meta, ACCESS_GROUP, "other", "{}");
}

static void users_are_loaded_again_only_after_a_change(void **state)
{
    (void)state;
    AUTO(service) service = service_with_team();
    AUTO(clients) clients = clients_new();
    for (unsigned round = 0; round < ROUNDS; round++) {
        expect_all_allowed(service, clients->credentials);
        assert_int_equal(probe.users_read, COUNT);
        AUTO_VALUE(answer) answer = service_put(service, "/bucket/key", 'x', 10);
        assert_int_equal(answer.status, 200);
        service_with_meta(service, wait_five_seconds);
    }
    service_with_meta(service, add_group);
    service_with_meta(service, wait_five_seconds);
    expect_all_allowed(service, clients->credentials);
    assert_int_equal(probe.users_read, 2 * COUNT);
    assert_int_equal(probe.compiled, 1);
}

static void simultaneous_requests_share_one_load(void **state)
{
    (void)state;
    AUTO(service) service = service_with_team();
    AUTO(clients) clients = clients_new();
    for (unsigned i = 1; i < COUNT; i++)
        clients->credentials[i] = clients->credentials[0];
    expect_all_allowed(service, clients->credentials);
    assert_int_equal(probe.users_read, 1);
}

/* --- revocations, each of client-0 or its session --- */

static void remove_key(struct io *io, void *meta)
{
    put(io, meta, ACCESS_KEY, "client-0", "");
}

static void disable_user(struct io *io, void *meta)
{
    put_user(io, meta, "client-0", "{\"groups\":[\"team\"],\"disabled\":true}");
}

static void empty_group(struct io *io, void *meta)
{
    put(io, meta, ACCESS_GROUP, "team", "{}");
}

static void change_policy(struct io *io, void *meta)
{
    put(io, meta, ACCESS_POLICY, "here", ELSEWHERE);
}

static void revoke_root(struct io *io, void *meta)
{
    assert_int_equal(
        meta_setting_put(io, meta, SETTING_REVOKED_ROOTS, 0, NULL, SLICE_LITERAL("01234567")), OK);
}

/* The user did not exist before, and from now on that state is in force. */
static void record_former_state(struct io *io, void *meta)
{
    AUTO_VALUE(bytes) record = {.max = META_ACCESS_VALUE_BYTES_MAX};
    AUTO_VALUE(access_history) history = {.kind = ACCESS_USER, .name = "client-0", .count = 1};
    history.of[0] = (struct former_value){.replaced = {1, 1}, .until = HORIZON_HELD};
    access_history_encode(&history, &record);
    struct history_name name = access_history_name(ACCESS_USER, SLICE_LITERAL("client-0"));
    assert_int_equal(
        meta_access_put(io, meta, ACCESS_HISTORY, slice_of_text(name.text), bytes_slice(&record)),
        OK);
}

static void lower_horizon(struct io *io, void *meta)
{
    struct access_horizon before;
    assert_int_equal(meta_horizon_find(io, meta, &before), OK);
    assert_int_equal(
        meta_horizon_replace(io, meta, before, (struct access_horizon){.generation = HORIZON_HELD}),
        OK);
}

static void every_revocation_applies_after_five_seconds(void **state)
{
    (void)state;
    static const struct {
        fiber_fn *revoke;
        unsigned of_key, of_session;
    } cases[] = {
        {remove_key, 403, 400},    {disable_user, 403, 403}, {empty_group, 403, 403},
        {change_policy, 403, 403}, {revoke_root, 200, 400},  {lower_horizon, 403, 403},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO(service) service = service_with_team();
        AUTO(clients) clients = clients_new();
        struct slice name = slice_of_text(clients->names[0]);
        give_token(clients, 1,
                   (struct session){.kind = SESSION_ROLE, .user = name, .parent = name});
        service_with_meta(service, record_former_state);
        for (unsigned round = 0; round < 2; round++) { /* loaded, and then renewed */
            service_with_meta(service, wait_five_seconds);
            assert_int_equal(status_of(service, clients, 0), 200);
            assert_int_equal(status_of(service, clients, 1), 200);
        }
        assert_int_equal(probe.users_read, 1);
        service_with_meta(service, cases[i].revoke);
        service_with_meta(service, wait_five_seconds);
        assert_int_equal(status_of(service, clients, 0), cases[i].of_key);
        assert_int_equal(status_of(service, clients, 1), cases[i].of_session);
    }
}

/* Requests of client-0 that begin after these delays. */
static void get_after(struct service *service, const uint32_t delays_ms[3],
                      unsigned out_statuses[3])
{
    AUTO(clients) clients = clients_new();
    struct call calls[3];
    for (unsigned i = 0; i < 3; i++)
        calls[i] = (struct call){"GET", "/bucket", .credentials = &clients->credentials[0],
                                 .start_delay_ms = delays_ms[i]};
    service_exchange_all(service, (const struct call *[]){&calls[0], &calls[1], &calls[2]}, 3,
                         out_statuses);
}

static void change_policy_and_hang(struct io *io, void *meta)
{
    change_policy(io, meta);
    assert_int_equal(io_sleep_ms(io, 8000), OK);
}

static void a_slow_load_does_not_delay_a_revocation(void **state)
{
    (void)state;
    AUTO(service) service = service_with_team();
    unsigned statuses[3];
    probe.after_policy = change_policy_and_hang;
    get_after(service, (uint32_t[]){0, 5100, 9000}, statuses);
    assert_memory_equal(statuses, ((unsigned[]){200, 403, 403}), sizeof statuses);
    assert_int_equal(probe.users_read, 2);
}

static struct gateway *told_gateway;

static void change_policy_here_and_hang(struct io *io, void *meta)
{
    change_policy(io, meta);
    gateway_forget_access(told_gateway);
    assert_int_equal(io_sleep_ms(io, 2000), OK);
}

static void a_revocation_on_this_host_overtakes_a_load(void **state)
{
    (void)state;
    AUTO(service) service = service_with_team();
    unsigned statuses[3];
    told_gateway = service_gateway(service);
    probe.after_policy = change_policy_here_and_hang;
    get_after(service, (uint32_t[]){0, 1000, 3000}, statuses);
    assert_memory_equal(statuses, ((unsigned[]){200, 403, 403}), sizeof statuses);
}

/* A user that was not found may have been created before the next request. */
static void those_who_wait_share_only_an_outage(void **state)
{
    (void)state;
    static const struct {
        enum err err;
        unsigned statuses[3];
    } cases[] = {{ERR_NOT_FOUND, {403, 200, 200}}, {ERR_TIMEOUT, {503, 503, 200}}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AUTO(service) service = service_with_team();
        unsigned statuses[3];
        probe.user_err = cases[i].err;
        get_after(service, (uint32_t[]){0, 500, 2000}, statuses);
        assert_memory_equal(statuses, cases[i].statuses, sizeof statuses);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sessions_keep_their_own_policy),
        cmocka_unit_test(users_keep_their_own_keys_and_policies),
        cmocka_unit_test(credentials_belong_to_one_incarnation),
        cmocka_unit_test(users_are_loaded_again_only_after_a_change),
        cmocka_unit_test(simultaneous_requests_share_one_load),
        cmocka_unit_test(every_revocation_applies_after_five_seconds),
        cmocka_unit_test(a_slow_load_does_not_delay_a_revocation),
        cmocka_unit_test(a_revocation_on_this_host_overtakes_a_load),
        cmocka_unit_test(those_who_wait_share_only_an_outage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
