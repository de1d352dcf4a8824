/* See readers.h. */
#include "readers.h"

#include "base/mem.h"
#include "run.h"
#include "s3_calls.h"

#include <stdio.h>

enum {
    FIRST_READERS = 4,
    BODIES_MAX = 32,
    SECRET_STEPS = 12,
    CACHE_MS = 5000,
    POLICY_BYTES_MAX = 8192
};

#define STATEMENT                                                                                  \
    "{\"Effect\":\"%s\",\"Principal\":{\"AWS\":\"arn:aws:iam::000000000000:user/%s\"},"            \
    "\"Action\":\"s3:GetObject\",\"Resource\":\"arn:aws:s3:::shared/*\"}"

static const struct {
    const char *grant;   /* parameters of the new user */
    const char *removal; /* a target that the name completes; NULL: the bucket policy changes */
} WAYS[WITHDRAWALS] = {
    [WITHDRAW_USER] = {"&policies=readonly", "/access/remove?user="},
    [WITHDRAW_KEY] = {"&policies=readonly", "/access/remove?key="},
    [WITHDRAW_POLICY] = {"&policies=readonly", "/access/user?existing=true&detach=readonly&name="},
    [WITHDRAW_MEMBERSHIP] = {"&groups=staff", "/access/user?existing=true&leave=staff&name="},
    [WITHDRAW_BUCKET_ALLOW] = {"", NULL},
    [WITHDRAW_BY_BUCKET_DENY] = {"&policies=readonly", NULL},
};

unsigned readers_choose(struct readers *readers, unsigned bound)
{
    uint64_t drawn = 0;
    noise_fill((uint8_t *)&drawn, sizeof drawn, readers->random++);
    return (unsigned)(drawn % bound);
}

/* --- the oracle --- */

static bool can_read(struct io *io, struct sim_site *site, const char *access_key, unsigned body)
{
    AUTO_STRING path = mem_format("/shared/%u", body);
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, (struct request){.method = "GET", .target = path, .access_key = access_key},
              &response);
    return response.status == 200;
}

static uint32_t find_bodies(struct io *io, struct sim_site *site, const struct readers *readers)
{
    uint32_t bodies = 0;
    for (unsigned i = 0; i < readers->body_count; i++)
        bodies |= (uint32_t)can_read(io, site, NULL, i) << i;
    return bodies;
}

/* The other hosts of a cluster remember a user for that long. */
static void outlast_caches(struct io *io, const struct sim_site *site)
{
    if (site->host_count > 1)
        run_sleep(io, CACHE_MS);
}

/* No policy tells the bodies apart, so one of them stands for all. */
void readers_check(struct io *io, struct sim_site *site, const struct readers *readers)
{
    secrets_check(io, site, &readers->secrets);
    uint32_t present = find_bodies(io, site, readers);
    for (const struct reader *reader = readers->of; reader < readers->of + readers->count;
         reader++) {
        uint32_t bodies = present & reader->forbidden;
        if (bodies == 0)
            continue;
        unsigned body = (unsigned)__builtin_ctz(bodies);
        site->run->totals[TOTAL_DENIED]++;
        if (!can_read(io, site, reader->name, body))
            continue;
        outlast_caches(io, site);
        if (site->host_count == 1 || can_read(io, site, reader->name, body))
            run_fail(site->run, "I275: %s reads the later body %u at %s after withdrawal %u",
                     reader->name, body, site->name, reader->withdrawal);
    }
}

uint32_t readers_survey(struct io *io, struct sim_site *site, const struct readers *readers)
{
    uint32_t allowed = 0;
    outlast_caches(io, site);
    for (unsigned i = 0; i < readers->count; i++)
        allowed |= (uint32_t)can_read(io, site, readers->of[i].name, 0) << i;
    return allowed;
}

/* --- the administrator --- */

static void put(struct io *io, struct sim_site *site, const char *target, struct slice body)
{
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, (struct request){.method = "PUT", .target = target, .body = body},
              &response);
    if (!response_is_ok(&response))
        run_fail(site->run, "PUT %s gives %u", target, response.status);
}

void readers_put_policy(struct io *io, struct sim_site *primary, const struct readers *readers)
{
    AUTO_VALUE(bytes) policy = {.max = POLICY_BYTES_MAX};
    bytes_append_format(&policy, "{\"Version\":\"2012-10-17\",\"Statement\":[" STATEMENT, "Allow",
                        "nobody");
    for (unsigned i = 0; i < readers->count; i++) {
        const struct reader *reader = &readers->of[i];
        bool denies = reader->withdrawn_ms != 0;
        if (reader->withdrawal == (denies ? WITHDRAW_BY_BUCKET_DENY : WITHDRAW_BUCKET_ALLOW))
            bytes_append_format(&policy, "," STATEMENT, denies ? "Deny" : "Allow", reader->name);
    }
    bytes_append_text(&policy, "]}");
    put(io, primary, "/shared?policy", bytes_slice(&policy));
}

static void remove_access(struct io *io, struct sim_site *site, const struct reader *reader)
{
    AUTO_STRING target = mem_format("%s%s", WAYS[reader->withdrawal].removal, reader->name);
    unsigned status = pair_post(io, site, target, NULL);
    if (status != 200 && status != 404) /* it is gone already, or was lost in a promotion */
        pair_insist(io, site, target, NULL);
}

void readers_repeat_removals(struct io *io, struct sim_site *primary, const struct readers *readers)
{
    for (unsigned i = 0; i < readers->count; i++) {
        if (readers->of[i].withdrawn_ms != 0 && WAYS[readers->of[i].withdrawal].removal != NULL)
            remove_access(io, primary, &readers->of[i]);
    }
}

static void add_reader(struct io *io, struct sim_site *site, struct readers *readers)
{
    assert(readers->count < READERS_MAX);
    struct reader *reader = &readers->of[readers->count];
    snprintf(reader->name, sizeof reader->name, "reader%u", readers->count++);
    reader->withdrawal = (enum withdrawal)readers_choose(readers, WITHDRAWALS);
    AUTO_STRING user =
        mem_format("/access/user?name=%s%s", reader->name, WAYS[reader->withdrawal].grant);
    AUTO_STRING key = mem_format("/access/key?user=%s", reader->name);
    AUTO_STRING fields =
        mem_format("{\"access_key\":\"%s\",\"secret_key\":\"%s\"}", reader->name, sim_secret_key);
    pair_insist(io, site, user, NULL);
    pair_insist(io, site, key, fields);
    if (reader->withdrawal == WITHDRAW_BUCKET_ALLOW)
        readers_put_policy(io, site, readers);
    if (!can_read(io, site, reader->name, 0))
        run_fail(site->run, "the new %s cannot read", reader->name);
}

static void withdraw(struct io *io, struct sim_site *site, struct readers *readers)
{
    struct reader *reader = &readers->of[readers_choose(readers, readers->count)];
    if (reader->withdrawn_ms != 0)
        return;
    reader->withdrawn_ms = io_wall_ms(io);
    if (WAYS[reader->withdrawal].removal == NULL)
        readers_put_policy(io, site, readers);
    else
        remove_access(io, site, reader);
    reader->forbidden = UINT32_MAX << readers->body_count;
    site->run->totals[TOTAL_WITHDRAWALS]++;
}

static void write_body(struct io *io, struct sim_site *site, struct readers *readers)
{
    AUTO_STRING path = mem_format("/shared/%u", readers->body_count++);
    assert(readers->body_count < BODIES_MAX);
    put(io, site, path, slice_of_text(path));
}

void readers_begin(struct io *io, struct sim_site *primary, struct readers *readers)
{
    *readers = (struct readers){.random = ~primary->run->seed << 20};
    put(io, primary, "/shared", slice_of(NULL, 0));
    write_body(io, primary, readers);
    pair_insist(io, primary, "/access/group?name=staff&policies=readonly", NULL);
    while (readers->count < FIRST_READERS)
        add_reader(io, primary, readers);
    secrets_begin(io, primary, &readers->secrets, false);
}

void readers_change(struct io *io, struct sim_site *primary, struct readers *readers)
{
    if (readers_choose(readers, 2) == 0)
        add_reader(io, primary, readers);
    for (unsigned left = readers_choose(readers, 3); left > 0; left--)
        withdraw(io, primary, readers);
    if (readers_choose(readers, 4) != 0)
        write_body(io, primary, readers);
    secrets_change(io, primary, &readers->secrets, SECRET_STEPS);
}
