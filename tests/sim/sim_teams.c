/* See sim_teams.h. */
#include "sim_teams.h"

#include "base/array.h"
#include "base/log.h"
#include "base/mem.h"
#include "gateway/account.h"
#include "meta/quota.h"
#include "runtime/sync.h"
#include "sim_admin_call.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    TEAMS = 2,
    POOL = 6, /* names of buckets */
    TEAM_BUCKETS_MAX = 3,
    MEMBERS_MAX = 16, /* the oldest is forgotten */
    RACERS = 4,
    RACER_STEPS = 3,
    MIB = 1 << 20,
    TOTAL_BYTES_FIRST = 6 * MIB,
    CACHE_S = 6,
    DESCRIPTION_BYTES_MAX = 64 << 10,
};

static const char *const TEAM_NAMES[TEAMS] = {"shop", "lab"};

enum member_kind { ADMINISTRATOR, USER, ROLE, MEMBER_KINDS };
static const char *const MEMBER_NAMES[MEMBER_KINDS] = {"admin", "app", "worker"};

/* Credentials, which stay with the account that had this number. */
struct member {
    unsigned team;
    enum member_kind kind;
    char number[sizeof S3_ACCOUNT_ID];
    char access_key[64], secret_key[64], token[2048];
    bool may_be_revoked;
    uint64_t revoked_ns; /* when a revocation was first acknowledged, or 0 */
};

struct teams {
    uint64_t random, *counts;
    struct member members[MEMBERS_MAX];
    unsigned member_count;                     /* including those that are forgotten */
    char numbers[TEAMS][sizeof S3_ACCOUNT_ID]; /* as last seen */
    bool has_returned;
};

/* What one fiber works with. */
struct actor {
    struct io *io;
    struct teams *teams;
    const struct teams_place *place;
};

struct teams *teams_new(uint64_t seed, uint64_t *counts)
{
    struct teams *teams = mem_new(struct teams);
    teams->random = ~seed << 28;
    teams->counts = counts;
    return teams;
}

void teams_free(struct teams *teams)
{
    mem_free(teams);
}

static unsigned choose(struct teams *teams, unsigned bound)
{
    uint64_t drawn = 0;
    noise_fill((uint8_t *)&drawn, sizeof drawn, teams->random++);
    return (unsigned)(drawn % bound);
}

__attribute__((format(printf, 2, 3))) static _Noreturn void fail(struct actor actor,
                                                                 const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, " seed=%" PRIu64 " now_ns=%" PRIu64 "\n", actor.place->seed,
            sim_now_ns(actor.place->sim));
    abort();
}

/* --- requests --- */

struct call {
    struct sim *sim;
    struct request request;
    unsigned status; /* 0: no complete response */
    char *body;
};

static void call_deinit(struct call *call)
{
    mem_free(call->body);
}

static void perform(struct io *io, struct node *node, struct metrics *metrics, void *argument)
{
    (void)metrics;
    struct call *call = argument;
    struct memory_exchange memory;
    struct requester requester = {.sim = call->sim,
                                  .node = node,
                                  .at_once = true,
                                  .signs_body = call->request.service != NULL};
    request_perform(io, &requester, &call->request, &memory, &call->status);
    if (exchange_has_content(&memory.exchange) &&
        memory.answer_bytes != memory.exchange.content_bytes)
        call->status = 0;
    call->body = slice_to_text(bytes_slice(&memory.answer));
    memory_exchange_deinit(&memory);
}

/* A NULL member is root. */
static struct call send_as(struct actor actor, const struct member *member, struct request request)
{
    if (member != NULL) {
        request.access_key = member->access_key;
        request.secret_key = member->secret_key;
        request.headers[1].name = "x-amz-security-token";
        request.headers[1].value = member->token[0] != '\0' ? member->token : NULL;
    }
    struct call call = {.sim = actor.place->sim, .request = request};
    actor.place->call(actor.io, actor.place->context, perform, &call);
    log_info("team: %s %s %s %.*s -> %u %.300s", member != NULL ? member->number : "root",
             request.method, request.target, SLICE_PRINT(slice_first(request.body, 60)),
             call.status, call.body != NULL ? call.body : "");
    return call;
}

static unsigned status_of(struct actor actor, const struct member *member, const char *method,
                          const char *target)
{
    AUTO_VALUE(call)
    call = send_as(actor, member, (struct request){.method = method, .target = target});
    return call.status;
}

static struct call post_form(struct actor actor, const struct member *member, const char *service,
                             const char *form)
{
    struct call call =
        send_as(actor, member,
                (struct request){.method = "POST",
                                 .target = "/",
                                 .body = slice_of_text(form),
                                 .headers = {{"content-type", "application/x-www-form-urlencoded"}},
                                 .service = service});
    if (call.status == 400 && strstr(call.body, "Token") == NULL)
        fail(actor, "%s is malformed: %s", form, call.body);
    return call;
}

struct order {
    const char *target, *body;
    struct admin_response response;
};

static void serve_order(struct io *io, struct node *node, struct metrics *metrics, void *argument)
{
    struct order *order = argument;
    order->response = admin_call_with_body(io, node, metrics, "POST", order->target, order->body);
}

/* As the operator. Returns the status, or 0. */
__attribute__((format(printf, 3, 4))) static unsigned order(struct actor actor, const char *body,
                                                            const char *format, ...)
{
    char target[128];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(target, sizeof target, format, arguments);
    va_end(arguments);
    struct order order = {target, body, {0}};
    actor.place->call(actor.io, actor.place->context, serve_order, &order);
    admin_response_deinit(&order.response);
    if (order.response.status == 400)
        fail(actor, "%s is malformed", target);
    return order.response.status;
}

/* --- what is stored --- */

struct path {
    char text[48];
};

static struct path path_of(unsigned bucket, const char *rest)
{
    struct path path;
    snprintf(path.text, sizeof path.text, "/pool-%u/%s", bucket, rest);
    return path;
}

/* A number is empty if there is no such bucket or account. */
struct census {
    bool is_complete;
    struct {
        uint64_t id, quota_bytes;
        char number[sizeof S3_ACCOUNT_ID];
    } buckets[POOL];
    struct {
        uint64_t total_bytes;
        char number[sizeof S3_ACCOUNT_ID];
    } accounts[TEAMS];
};

static enum err read_bucket(struct io *io, struct meta_client *meta, unsigned index,
                            struct census *census)
{
    AUTO_STRING name = mem_format("pool-%u", index);
    struct bucket bucket;
    struct bucket_report report;
    TRY(meta_bucket_find(io, meta, slice_of_text(name), &bucket));
    TRY(meta_bucket_usage_find(io, meta, &bucket, &report));
    census->buckets[index].id = bucket.id;
    census->buckets[index].quota_bytes = report.quota.bytes;
    if (sscanf(bucket.owner, "account/%12[0-9]/", census->buckets[index].number) != 1)
        strcpy(census->buckets[index].number, S3_ACCOUNT_ID);
    return OK;
}

static enum err read_account(struct io *io, struct meta_client *meta, unsigned team,
                             struct census *census)
{
    struct account_id account;
    json_auto_t *record = NULL;
    TRY(account_find(io, meta, slice_of_text(TEAM_NAMES[team]), &account));
    TRY(account_load(io, meta, &account, &record));
    census->accounts[team].total_bytes =
        (uint64_t)json_integer_value(json_object_get(record, "quota"));
    strcpy(census->accounts[team].number, account.number);
    return OK;
}

/* The totals come last. They only rise, so they cover the quotas that were read. */
static void read_census(struct io *io, struct node *node, struct metrics *metrics, void *argument)
{
    (void)metrics;
    struct census *census = argument;
    struct meta_client *meta = node_meta_client(node);
    for (unsigned i = 0; i < POOL + TEAMS; i++) {
        enum err err =
            i < POOL ? read_bucket(io, meta, i, census) : read_account(io, meta, i - POOL, census);
        if (err != OK && err != ERR_NOT_FOUND)
            return;
    }
    census->is_complete = true;
}

static struct census take_census(struct actor actor)
{
    struct census census = {0};
    actor.place->call(actor.io, actor.place->context, read_census, &census);
    return census;
}

static void describe(struct io *io, struct node *node, struct metrics *metrics, void *out_text)
{
    static const enum access_kind kinds[] = {ACCESS_ACCOUNT, ACCESS_USER, ACCESS_POLICY};
    AUTO_VALUE(bytes) text = {.max = DESCRIPTION_BYTES_MAX};
    struct census census = {0};
    read_census(io, node, metrics, &census);
    for (unsigned i = 0; i < POOL; i++)
        bytes_append_format(&text, "pool-%u %s %" PRIu64 "\n", i, census.buckets[i].number,
                            census.buckets[i].quota_bytes);
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        AUTO_VALUE(access_iterator) all = {.client = node_meta_client(node), .kind = kinds[i]};
        while (access_iterator_next(io, &all)) {
            if (kinds[i] == ACCESS_ACCOUNT || account_prefix(all.name).bytes > 0)
                bytes_append_format(&text, "%.*s %.*s\n", SLICE_PRINT(all.name),
                                    SLICE_PRINT(all.value));
        }
        census.is_complete &= all.err == OK;
    }
    assert(!text.overflow);
    *(char **)out_text = census.is_complete ? slice_to_text(bytes_slice(&text)) : NULL;
}

char *teams_describe(struct io *io, const struct teams_place *place)
{
    char *text = NULL;
    place->call(io, place->context, describe, &text);
    return text;
}

/* --- the members --- */

static struct member *end_of_members(struct teams *teams)
{
    return teams->members + (teams->member_count < MEMBERS_MAX ? teams->member_count : MEMBERS_MAX);
}

static void keep(struct teams *teams, const struct member *member)
{
    teams->members[teams->member_count++ % MEMBERS_MAX] = *member;
}

/* A random one that should work, of any kind for MEMBER_KINDS. NULL: there is none. */
static const struct member *find_member(struct teams *teams, unsigned team, enum member_kind kind)
{
    const struct member *found = NULL;
    unsigned count = 0;
    for (const struct member *one = teams->members; one < end_of_members(teams); one++) {
        if (!one->may_be_revoked && strcmp(one->number, teams->numbers[team]) == 0 &&
            (kind == MEMBER_KINDS || one->kind == kind) && choose(teams, ++count) == 0)
            found = one;
    }
    return found;
}

static void add_administrator(struct actor actor, unsigned team)
{
    struct member member = {.team = team, .kind = ADMINISTRATOR};
    strcpy(member.number, actor.teams->numbers[team]);
    strcpy(member.secret_key, sim_secret_key);
    snprintf(member.access_key, sizeof member.access_key, "TEAMKEY%" PRIu64, actor.teams->random++);
    AUTO_STRING pair = mem_format("{\"access_key\":\"%s\",\"secret_key\":\"%s\"}",
                                  member.access_key, member.secret_key);
    const char *name = TEAM_NAMES[team];
    if (order(actor, NULL, "/access/user?name=%s/admin&policies=aws:AdministratorAccess", name) ==
            200 &&
        order(actor, pair, "/access/key?user=%s/admin", name) == 200)
        keep(actor.teams, &member);
}

static void read_element(const char *xml, const char *name, char *out, size_t out_bytes)
{
    AUTO_STRING start = mem_format("<%s>", name);
    const char *text = strstr(xml, start);
    assert(text != NULL);
    text += strlen(start);
    int bytes = snprintf(out, out_bytes, "%.*s", (int)strcspn(text, "<"), text);
    assert((size_t)bytes < out_bytes);
}

static bool iam_succeeds(struct actor actor, const struct member *admin, const char *form)
{
    AUTO_VALUE(call) call = post_form(actor, admin, "iam", form);
    return call.status == 200 || call.status == 409; /* it exists */
}

#define IAM "Version=2010-05-08&Action="
#define FULL_ACCESS "&PolicyArn=arn:aws:iam::aws:policy/AmazonS3FullAccess"

/* The administrator does it, through the IAM API. */
static void add_member(struct actor actor, const struct member *admin, enum member_kind kind)
{
    struct member member = {.team = admin->team, .kind = kind};
    strcpy(member.number, admin->number);
    AUTO_STRING role = mem_format(
        IAM "CreateRole&RoleName=worker&AssumeRolePolicyDocument={\"Version\":\"2012-10-17\","
            "\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"sts:AssumeRole\","
            "\"Principal\":{\"AWS\":\"arn:aws:iam::%s:root\"}}}",
        admin->number);
    AUTO_STRING session = mem_format("Version=2011-06-15&Action=AssumeRole&RoleSessionName=sim"
                                     "&RoleArn=arn:aws:iam::%s:role/worker",
                                     admin->number);
    bool is_role = kind == ROLE;
    if (!iam_succeeds(actor, admin, is_role ? role : IAM "CreateUser&UserName=app") ||
        !iam_succeeds(actor, admin,
                      is_role ? IAM "AttachRolePolicy&RoleName=worker" FULL_ACCESS
                              : IAM "AttachUserPolicy&UserName=app" FULL_ACCESS))
        return;
    AUTO_VALUE(call)
    call = post_form(actor, admin, is_role ? "sts" : "iam",
                     is_role ? session : IAM "CreateAccessKey&UserName=app");
    if (call.status != 200)
        return;
    read_element(call.body, "AccessKeyId", member.access_key, sizeof member.access_key);
    read_element(call.body, "SecretAccessKey", member.secret_key, sizeof member.secret_key);
    if (is_role)
        read_element(call.body, "SessionToken", member.token, sizeof member.token);
    actor.teams->counts[TEAM_COUNT_ROLES] += is_role;
    keep(actor.teams, &member);
}

/* A session ends with its role, and with the administrator who has assumed it. */
static void remove_member(struct actor actor, unsigned team, enum member_kind kind)
{
    struct teams *teams = actor.teams;
    unsigned status =
        order(actor, NULL, "/access/remove?user=%s/%s", TEAM_NAMES[team], MEMBER_NAMES[kind]);
    for (struct member *one = teams->members; one < end_of_members(teams); one++) {
        if (one->team != team || (one->kind != kind && (one->kind != ROLE || kind == USER)))
            continue;
        one->may_be_revoked = true;
        if (one->revoked_ns == 0 && (status == 200 || status == 404))
            one->revoked_ns = sim_now_ns(actor.place->sim);
    }
}

/* --- the operator --- */

static void delete_bucket(struct actor actor, const struct member *member, unsigned bucket,
                          const char *number)
{
    unsigned status = status_of(actor, member, "DELETE", path_of(bucket, number).text);
    if (status == 204)
        (void)status_of(actor, member, "DELETE", path_of(bucket, "").text);
}

static void remove_account(struct actor actor, unsigned team, const struct census *census)
{
    for (unsigned i = 0; i < POOL; i++) {
        if (strcmp(census->buckets[i].number, census->accounts[team].number) == 0)
            delete_bucket(actor, NULL, i, census->buckets[i].number);
    }
    for (enum member_kind kind = 0; kind < MEMBER_KINDS; kind++)
        remove_member(actor, team, kind);
    (void)order(actor, NULL, "/accounts/remove?name=%s", TEAM_NAMES[team]);
}

static void set_total(struct actor actor, unsigned team, uint64_t bytes, bool exists)
{
    AUTO_STRING settings =
        mem_format("{\"quota\":%" PRIu64 ",\"buckets\":%d}", bytes, TEAM_BUCKETS_MAX);
    unsigned status = order(actor, settings, "/accounts/set?name=%s&existing=%s", TEAM_NAMES[team],
                            exists ? "true" : "false");
    actor.teams->counts[TEAM_COUNT_ACCOUNTS] += status == 200 && !exists;
}

static void change_account(struct actor actor, unsigned team, const struct census *census)
{
    unsigned choice = choose(actor.teams, 8);
    bool exists = census->accounts[team].number[0] != '\0';
    if (exists && choice == 0)
        remove_account(actor, team, census);
    if (!exists || choice == 0)
        set_total(actor, team, TOTAL_BYTES_FIRST, false);
    else if (choice == 1)
        set_total(actor, team, census->accounts[team].total_bytes + MIB, true);
    else if (choice <= 3)
        remove_member(actor, team, choose(actor.teams, MEMBER_KINDS));
}

static void staff(struct actor actor, unsigned team)
{
    if (find_member(actor.teams, team, ADMINISTRATOR) == NULL)
        add_administrator(actor, team);
    const struct member *admin = find_member(actor.teams, team, ADMINISTRATOR);
    enum member_kind kind = choose(actor.teams, 2) == 0 ? USER : ROLE;
    if (admin != NULL && find_member(actor.teams, team, kind) == NULL)
        add_member(actor, admin, kind);
}

/* --- the race for names and budgets --- */

static void race_once(struct actor actor)
{
    struct teams *teams = actor.teams;
    const struct member *member = find_member(teams, choose(teams, TEAMS), MEMBER_KINDS);
    unsigned bucket = choose(teams, POOL), choice = choose(teams, 8), status = 0;
    if (member == NULL)
        return;
    if (choice == 0) {
        delete_bucket(actor, member, bucket, member->number);
    } else if (choice <= 4) {
        unsigned bytes = (1 + choose(teams, 8)) * MIB / 2;
        status = order(actor, NULL, "/buckets/quota?bucket=pool-%u&bytes=%u", bucket, bytes);
    } else {
        status = status_of(actor, member, "PUT", path_of(bucket, "").text);
        AUTO_VALUE(call)
        call = send_as(actor, member,
                       (struct request){.method = "PUT",
                                        .target = path_of(bucket, member->number).text,
                                        .body = slice_of_text(member->number)});
        teams->counts[TEAM_COUNT_OWN] += call.status == 200;
    }
    teams->counts[TEAM_COUNT_CLAIMS] += status == 200;
    teams->counts[TEAM_COUNT_OVER_BUDGET] += status == 409 && choice <= 4;
}

static void racer_fiber(struct io *io, void *argument)
{
    struct actor actor = *(struct actor *)argument;
    actor.io = io;
    for (unsigned i = 0; i < RACER_STEPS; i++)
        race_once(actor);
}

static bool is_orphan(const struct census *census, unsigned bucket)
{
    bool is_orphan = census->buckets[bucket].id != 0;
    for (unsigned team = 0; team < TEAMS; team++)
        is_orphan &= strcmp(census->buckets[bucket].number, census->accounts[team].number) != 0;
    return is_orphan;
}

void teams_change(struct io *io, struct teams *teams, const struct teams_place *place)
{
    struct actor actor = {io, teams, place};
    struct census census = take_census(actor);
    for (unsigned i = 0; census.is_complete && i < POOL; i++) {
        if (is_orphan(&census, i) && choose(teams, 2) == 0)
            delete_bucket(actor, NULL, i, census.buckets[i].number);
    }
    for (unsigned team = 0; census.is_complete && team < TEAMS; team++)
        change_account(actor, team, &census);
    census = take_census(actor);
    for (unsigned team = 0; census.is_complete && team < TEAMS; team++) {
        strcpy(teams->numbers[team], census.accounts[team].number);
        if (teams->numbers[team][0] != '\0')
            staff(actor, team);
    }
    struct fiber_group racers;
    fiber_group_init(&racers);
    for (unsigned i = 0; i < RACERS; i++) {
        if (fiber_group_spawn(io, &racers, racer_fiber, &actor) != OK)
            fail(actor, "no fiber");
    }
    fiber_group_wait(io, &racers);
}

void teams_note_return(struct teams *teams)
{
    teams->has_returned = true;
    for (struct member *one = teams->members; one < end_of_members(teams); one++) {
        one->may_be_revoked = true;
        one->revoked_ns = 0;
    }
}

/* --- the oracles --- */

/* A request can be judged only by a bucket that has had the name before and after it. */
void teams_check_isolation(struct io *io, struct teams *teams, const struct teams_place *place)
{
    struct actor actor = {io, teams, place};
    struct census before = take_census(actor);
    char *faults[POOL] = {0};
    for (unsigned i = 0; before.is_complete && teams->member_count > 0 && i < POOL; i++) {
        const char *owner = before.buckets[i].number;
        if (before.buckets[i].id == 0)
            continue;
        AUTO_VALUE(call)
        listing =
            send_as(actor, NULL, (struct request){.method = "GET", .target = path_of(i, "").text});
        const char *key = listing.status == 200 ? listing.body : "";
        while (faults[i] == NULL && (key = strstr(key, "<Key>")) != NULL) {
            key += strlen("<Key>");
            if (strncmp(key, owner, strlen(owner)) != 0)
                faults[i] = mem_format("%.12s has written to", key);
        }
        const struct member *member =
            &teams->members[choose(teams, (unsigned)(end_of_members(teams) - teams->members))];
        unsigned status =
            status_of(actor, member, "GET", path_of(i, choose(teams, 2) == 0 ? owner : "").text);
        bool is_own = strcmp(member->number, owner) == 0;
        if (status == 200 && !is_own && faults[i] == NULL)
            faults[i] = mem_format("%s of %s reads", MEMBER_NAMES[member->kind], member->number);
        teams->counts[is_own ? TEAM_COUNT_OWN : TEAM_COUNT_FOREIGN] +=
            status == (is_own ? 200 : 403);
    }
    for (unsigned i = 0; i < POOL; i++) {
        AUTO_STRING fault = faults[i];
        if (fault != NULL && take_census(actor).buckets[i].id == before.buckets[i].id)
            fail(actor, "I740: %s pool-%u of %s", fault, i, before.buckets[i].number);
    }
}

/* Where the total is taken, a bucket has the smallest quota that is not none. */
static void check_budget(struct actor actor, const struct census *census, unsigned team)
{
    uint64_t bytes = 0, count = 0, total_bytes = census->accounts[team].total_bytes;
    for (unsigned i = 0; i < POOL; i++) {
        if (strcmp(census->buckets[i].number, census->accounts[team].number) != 0)
            continue;
        uint64_t quota_bytes = census->buckets[i].quota_bytes;
        bytes += quota_bytes > 1 ? quota_bytes : 0;
        count++;
    }
    if (bytes > total_bytes || (count > TEAM_BUCKETS_MAX && !actor.teams->has_returned))
        fail(actor,
             "I741: %s has %" PRIu64 " buckets with quotas of %" PRIu64 " of %" PRIu64 " bytes",
             TEAM_NAMES[team], count, bytes, total_bytes);
}

void teams_check_limits(struct io *io, struct teams *teams, const struct teams_place *place)
{
    struct actor actor = {io, teams, place};
    struct census census = take_census(actor);
    for (unsigned team = 0; census.is_complete && team < TEAMS; team++) {
        if (census.accounts[team].number[0] != '\0')
            check_budget(actor, &census, team);
    }
    for (const struct member *one = teams->members; one < end_of_members(teams); one++) {
        if (one->revoked_ns == 0 ||
            one->revoked_ns + CACHE_S * IO_NS_PER_S > sim_now_ns(place->sim))
            continue;
        unsigned status = status_of(actor, one, "GET", "/");
        if (status == 200)
            fail(actor, "I144: the revoked %s of %s lists buckets", MEMBER_NAMES[one->kind],
                 one->number);
        teams->counts[TEAM_COUNT_REVOKED] += status / 100 == 4;
    }
}
