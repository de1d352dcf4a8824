/* See secrets.h. */
#include "secrets.h"

#include "base/mem.h"
#include "run.h"
#include "s3_calls.h"

#include <jansson.h>

enum { CACHE_MS = 5000, POLICY_BYTES_MAX = 4096 };

#define RIGHTS                                                                                     \
    "\"Action\":[\"s3:GetObject\",\"s3:ListBucket\"],"                                             \
    "\"Resource\":[\"arn:aws:s3:::secrets\",\"arn:aws:s3:::secrets/*\"]"
#define POLICY(effect)                                                                             \
    "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"" effect "\"," RIGHTS "}]}"
#define STATEMENT                                                                                  \
    "{\"Effect\":\"%s\",\"Principal\":{\"AWS\":\"arn:aws:iam::000000000000:user/%s\"}," RIGHTS "}"
#define SHARE "{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"arn:aws:iam::%s:root\"}," RIGHTS "}"
#define CEILING_WITHOUT_READS                                                                      \
    "{\"ceiling\":{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"s3:Put*\","                    \
    "\"Resource\":\"*\"}"                                                                          \
    "}}"

enum guest {
    BY_USER,
    BY_KEY,
    BY_ENABLED_USER,
    BY_ENABLED_KEY,
    BY_KEY_POLICY,
    BY_ATTACHMENT,
    BY_MEMBERSHIP,
    BY_LEAVING,
    BY_GROUP,
    BY_DOCUMENT,
    BY_BUCKET_ALLOW,
    BY_BUCKET_DENY,
    BY_SHARING, /* this and the next are each the user "guest" of a team */
    BY_CEILING,
    BY_ACCOUNT,
    GUESTS,
};

/* The name is that of the user or its team, and of its key. A change is a target of the admin API,
 * and a body. */
static const struct {
    const char *name, *parameters;
    const char *withdrawal[2], *grant[2];
} WAYS[GUESTS] = {
    [BY_USER] = {"guest0", "policies=readonly", .withdrawal = {"/access/remove?user=guest0"}},
    [BY_KEY] = {"guest1", "policies=readonly", .withdrawal = {"/access/remove?key=guest1"}},
    [BY_ENABLED_USER] = {"guest2",
                         "policies=readonly",
                         {"/access/user?name=guest2&disabled=true"},
                         {"/access/user?name=guest2&disabled=false"}},
    [BY_ENABLED_KEY] = {"guest3",
                        "policies=readonly",
                        {"/access/key?user=guest3",
                         "{\"access_key\":\"guest3\",\"disabled\":true}"},
                        {"/access/key?user=guest3",
                         "{\"access_key\":\"guest3\",\"disabled\":null}"}},
    [BY_KEY_POLICY] = {"guest4",
                       "policies=readonly",
                       {"/access/key?user=guest4",
                        "{\"access_key\":\"guest4\",\"policy\":" POLICY("Deny") "}"},
                       {"/access/key?user=guest4", "{\"access_key\":\"guest4\",\"policy\":null}"}},
    [BY_ATTACHMENT] = {"guest5",
                       "policies=writeonly",
                       {"/access/user?name=guest5&policies=writeonly"},
                       {"/access/user?name=guest5&policies=readonly"}},
    [BY_MEMBERSHIP] = {"guest6",
                       "policies=writeonly",
                       {"/access/user?name=guest6&leave=invited"},
                       {"/access/user?name=guest6&join=invited"}},
    [BY_LEAVING] = {"guest7",
                    "policies=readonly",
                    {"/access/user?name=guest7&join=banned"},
                    {"/access/user?name=guest7&leave=banned"}},
    [BY_GROUP] = {"guest8",
                  "groups=changing",
                  {"/access/group?name=changing&policies=writeonly"},
                  {"/access/group?name=changing&policies=readonly"}},
    [BY_DOCUMENT] = {"guest9",
                     "policies=changing",
                     {"/access/policy?name=changing", POLICY("Deny")},
                     {"/access/policy?name=changing", POLICY("Allow")}},
    [BY_BUCKET_ALLOW] = {.name = "guest10", .parameters = "policies=writeonly"},
    [BY_BUCKET_DENY] = {.name = "guest11", .parameters = "policies=readonly"},
    [BY_SHARING] = {.name = "guest12", .parameters = "policies=readonly"},
    [BY_CEILING] = {"guest13",
                    "policies=readonly",
                    {"/accounts/set?name=guest13", CEILING_WITHOUT_READS},
                    {"/accounts/set?name=guest13", "{\"ceiling\":null}"}},
    [BY_ACCOUNT] = {"guest14", "policies=readonly",
                    .withdrawal = {"/access/remove?user=guest14/guest"}},
};

static unsigned choose(struct secrets *secrets, unsigned bound)
{
    uint64_t drawn = 0;
    noise_fill((uint8_t *)&drawn, sizeof drawn, secrets->random++);
    return (unsigned)(drawn % bound);
}

static uint32_t all_guests(const struct secrets *secrets)
{
    return (UINT32_C(1) << secrets->guest_count) - 1;
}

static bool has(uint32_t guests, enum guest guest)
{
    return (guests >> guest & 1) != 0;
}

static bool succeeds(struct io *io, struct sim_site *site, struct request request)
{
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, request, &response);
    return response_is_ok(&response);
}

/* --- the oracle --- */

static bool can_get(struct io *io, struct sim_site *site, const char *access_key, const char *path)
{
    return succeeds(io, site,
                    (struct request){.method = "GET", .target = path, .access_key = access_key});
}

/* The other hosts of a cluster remember a user for some seconds. */
static bool gets_lastingly(struct io *io, struct sim_site *site, enum guest guest, const char *path,
                           bool outcome)
{
    if (can_get(io, site, WAYS[guest].name, path) != outcome)
        return false;
    if (site->host_count == 1)
        return true;
    run_sleep(io, CACHE_MS);
    return can_get(io, site, WAYS[guest].name, path) == outcome;
}

/* No policy tells the secrets apart, so for each guest one of them stands for all. */
void secrets_check(struct io *io, struct sim_site *site, const struct secrets *secrets)
{
    uint32_t checked = 0;
    for (unsigned i = secrets->count; i-- > 0;) {
        AUTO_STRING path = mem_format("/secrets/%u", i);
        uint32_t guests = secrets->of[i].forbidden & ~checked;
        if (guests == 0 || !can_get(io, site, NULL, path))
            continue;
        checked |= guests;
        for (enum guest guest = 0; guest < secrets->guest_count; guest++) {
            if (has(guests, guest) && gets_lastingly(io, site, guest, path, true))
                run_fail(site->run, "I471: %s reads %s at %s, which the primary never allowed",
                         WAYS[guest].name, path, site->name);
            site->run->totals[TOTAL_LATE_GRANTS] += has(guests & secrets->granted, guest);
        }
    }
}

void secrets_expect_grants(struct io *io, struct sim_site *site, const struct secrets *secrets)
{
    for (enum guest guest = 0; secrets->site != NULL && guest < secrets->guest_count; guest++) {
        bool is_granted = has(secrets->granted, guest);
        if (gets_lastingly(io, site, guest, "/secrets?list-type=2", !is_granted))
            run_fail(site->run, "%s %s access at %s, although the pair has settled",
                     WAYS[guest].name, is_granted ? "lacks" : "has", site->name);
    }
}

void secrets_note_review(struct secrets *secrets)
{
    secrets->site = NULL;
    for (unsigned i = 0; i < secrets->count; i++)
        secrets->of[i].forbidden = 0;
}

/* --- the administrator --- */

static void require(struct io *io, struct sim_site *site, const char *method, const char *target,
                    struct slice body)
{
    if (!succeeds(io, site, (struct request){.method = method, .target = target, .body = body}))
        run_fail(site->run, "%s %s fails at %s", method, target, site->name);
}

/* Creates the account if it is missing. Returns its number, for mem_free. */
static char *provide_team(struct io *io, struct sim_site *site, enum guest guest)
{
    AUTO_STRING set = mem_format("/accounts/set?name=%s", WAYS[guest].name);
    AUTO_STRING show = mem_format("/accounts/show?name=%s", WAYS[guest].name);
    pair_insist(io, site, set, NULL);
    json_auto_t *account = pair_insist_get(io, site, show);
    return mem_format("%s", json_string_value(json_object_get(account, "number")));
}

static void add_guest(struct io *io, struct sim_site *site, enum guest guest)
{
    const char *name = WAYS[guest].name;
    const char *local = guest >= BY_SHARING ? "/guest" : "";
    if (guest >= BY_SHARING)
        mem_free(provide_team(io, site, guest));
    AUTO_STRING user = mem_format("/access/user?name=%s%s&%s", name, local, WAYS[guest].parameters);
    AUTO_STRING key = mem_format("/access/key?user=%s%s", name, local);
    AUTO_STRING fields =
        mem_format("{\"access_key\":\"%s\",\"secret_key\":\"%s\"}", name, sim_secret_key);
    pair_insist(io, site, user, NULL);
    pair_insist(io, site, key, fields);
}

static void put_policy(struct io *io, const struct secrets *secrets)
{
    AUTO_VALUE(bytes) policy = {.max = POLICY_BYTES_MAX};
    bytes_append_format(&policy, "{\"Version\":\"2012-10-17\",\"Statement\":[" STATEMENT, "Allow",
                        has(secrets->granted, BY_BUCKET_ALLOW) ? WAYS[BY_BUCKET_ALLOW].name
                                                               : "nobody");
    if (!has(secrets->granted, BY_BUCKET_DENY))
        bytes_append_format(&policy, "," STATEMENT, "Deny", WAYS[BY_BUCKET_DENY].name);
    for (enum guest guest = BY_SHARING; guest < secrets->guest_count; guest++) {
        if (guest != BY_CEILING && !has(secrets->granted, guest))
            continue;
        AUTO_STRING number = provide_team(io, secrets->site, guest);
        bytes_append_format(&policy, "," SHARE, number);
    }
    bytes_append_text(&policy, "]}");
    require(io, secrets->site, "PUT", "/secrets?policy", bytes_slice(&policy));
}

static void post(struct io *io, struct sim_site *site, const char *target, const char *body)
{
    unsigned status = pair_post(io, site, target, body);
    if (status != 200 && status != 404) /* it is gone already */
        pair_insist(io, site, target, body);
}

/* Give the primary what `granted` says of this guest. */
static void apply(struct io *io, struct secrets *secrets, enum guest guest)
{
    bool grants = has(secrets->granted, guest);
    const char *const *change = grants ? WAYS[guest].grant : WAYS[guest].withdrawal;
    for (unsigned i = 0; i < secrets->count; i++) {
        if (grants && secrets->of[i].is_live)
            secrets->of[i].forbidden &= ~(UINT32_C(1) << guest);
    }
    if (WAYS[guest].withdrawal[0] == NULL) {
        put_policy(io, secrets);
    } else if (change[0] == NULL) {
        add_guest(io, secrets->site, guest);
    } else {
        post(io, secrets->site, change[0], change[1]);
    }
    if (guest == BY_ACCOUNT && grants) /* it has a new number */
        put_policy(io, secrets);
    else if (guest == BY_ACCOUNT)
        post(io, secrets->site, "/accounts/remove?name=guest14", NULL);
}

static void write_secret(struct io *io, struct secrets *secrets)
{
    AUTO_STRING path = mem_format("/secrets/%u", secrets->count);
    if (secrets->count == SECRETS_MAX)
        return;
    secrets->of[secrets->count++] = (struct secret){true, all_guests(secrets) & ~secrets->granted};
    require(io, secrets->site, "PUT", path, slice_of_text(path));
}

static void delete_secrets(struct io *io, struct secrets *secrets)
{
    for (unsigned i = 0; i < secrets->count; i++) {
        AUTO_STRING path = mem_format("/secrets/%u", i);
        if (!secrets->of[i].is_live || choose(secrets, 4) == 0)
            continue;
        require(io, secrets->site, "DELETE", path, slice_of(NULL, 0));
        secrets->of[i].is_live = false;
    }
}

/* Another primary may have missed changes. */
static void take_over(struct io *io, struct sim_site *primary, struct secrets *secrets)
{
    secrets_note_review(secrets);
    secrets->site = primary;
    secrets->granted = choose(secrets, all_guests(secrets) + 1);
    for (enum guest guest = 0; guest < secrets->guest_count; guest++)
        apply(io, secrets, guest);
    write_secret(io, secrets);
}

void secrets_change(struct io *io, struct sim_site *primary, struct secrets *secrets,
                    unsigned steps)
{
    if (secrets->site != primary)
        take_over(io, primary, secrets);
    enum guest guest = choose(secrets, secrets->guest_count);
    for (; steps > 0; steps--) {
        unsigned choice = choose(secrets, 6);
        if (choice == 0) {
            write_secret(io, secrets);
        } else if (choice == 1) {
            delete_secrets(io, secrets);
        } else {
            guest = choice == 2 ? guest : choose(secrets, secrets->guest_count);
            secrets->granted ^= UINT32_C(1) << guest;
            apply(io, secrets, guest);
        }
    }
}

void secrets_begin(struct io *io, struct sim_site *primary, struct secrets *secrets,
                   bool with_teams)
{
    *secrets = (struct secrets){.guest_count = with_teams ? GUESTS : BY_SHARING,
                                .random = ~primary->run->seed << 24};
    require(io, primary, "PUT", "/secrets", slice_of(NULL, 0));
    pair_insist(io, primary, "/access/policy?name=changing", POLICY("Deny"));
    pair_insist(io, primary, "/access/policy?name=banned", POLICY("Deny"));
    pair_insist(io, primary, "/access/group?name=changing&policies=writeonly", NULL);
    pair_insist(io, primary, "/access/group?name=banned&policies=banned", NULL);
    pair_insist(io, primary, "/access/group?name=invited&policies=readonly", NULL);
    for (enum guest guest = 0; guest < secrets->guest_count; guest++)
        add_guest(io, primary, guest);
    take_over(io, primary, secrets);
}
