/* See gateway/budget.h. The open claims are in the record "budget/ACCOUNT" of the kind
 * ACCESS_TENANCY: {"last": ID, "claims": [{"id": ID, "bucket": NAME, "bytes": N, "until": MS}]}.
 * "last" changes with every write, so that a swap fails if a claim has come and gone meanwhile. */
#include "gateway/budget.h"

#include "base/array.h"
#include "base/compare.h"
#include "base/mem.h"
#include "external_user.h"
#include "meta/bucket_snapshots.h"
#include "meta/retained.h"
#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "s3/json_fields.h"

enum {
    ATTEMPTS_MAX = 40,
    PAUSE_MS_MAX = 50,
    READS_AT_ONCE = 16,
    CLAIMS_MAX = 128,
    CLAIM_MS = 10 * 60'000, /* well beyond its work, and the difference between clocks */
    RELEASE_S = 5,
};

bool budget_counts(const struct account_id *team, const struct bucket *bucket)
{
    return account_owns(team, bucket) && !bucket_is_hidden(bucket);
}

/* --- the buckets --- */

struct holding {
    struct bucket bucket;
    uint64_t quota_bytes, used_bytes, held_bytes;
    bool has_snapshots;
};

struct holdings {
    struct meta_client *meta;
    struct holding *of;
    uint32_t count, capacity;
};

static void holdings_deinit(struct holdings *holdings)
{
    mem_free(holdings->of);
}

static uint64_t charge_of(struct holding holding)
{
    return MAX(holding.quota_bytes, holding.used_bytes) + holding.held_bytes +
           (holding.has_snapshots ? holding.used_bytes : 0);
}

static enum err measure(struct io *io, struct meta_client *meta, struct holding *holding)
{
    struct bucket_report report;
    AUTO(snapshot_list) list = NULL;
    AUTO(snapshot_usage) usage = NULL;
    TRY(meta_bucket_usage_find(io, meta, &holding->bucket, &report));
    TRY(meta_snapshot_list(io, meta, holding->bucket.id, &list));
    if (list->count > 0)
        TRY(meta_snapshot_usage(io, meta, holding->bucket.id, list, &usage));
    if (report.state != BUCKET_USAGE_READY || (usage != NULL && usage->has_skipped))
        return FAIL(ERR_BUSY, "the size of a bucket is unknown bucket=%s", holding->bucket.name);
    holding->quota_bytes = report.quota.bytes;
    holding->used_bytes = bucket_usage_total_bytes(&report.usage);
    holding->held_bytes = usage != NULL ? usage->total.bytes : 0;
    holding->has_snapshots = list->count > 0;
    return OK;
}

static enum err measure_at(struct io *io, uint32_t index, void *context)
{
    struct holdings *holdings = context;
    enum err err = measure(io, holdings->meta, &holdings->of[index]);
    return err == ERR_NOT_FOUND ? OK : err; /* it has just been deleted */
}

static enum err holdings_load(struct io *io, const struct account_id *team, bool with_sizes,
                              struct holdings *holdings)
{
    AUTO_VALUE(bytes) terms = {0};
    AUTO_VALUE(bucket_iterator) buckets = account_bucket_candidates(holdings->meta, team, &terms);
    while (bucket_iterator_next(io, &buckets)) {
        if (budget_counts(team, buckets.bucket))
            ARRAY_APPEND(holdings->of, holdings->count, holdings->capacity,
                         (struct holding){.bucket = *buckets.bucket});
    }
    TRY(buckets.err);
    return with_sizes ? fan_out_try(io, holdings->count, READS_AT_ONCE, measure_at, holdings) : OK;
}

enum err budget_measure(struct io *io, struct meta_client *meta, const struct account_id *team,
                        struct budget_use *out_use)
{
    AUTO_VALUE(holdings) holdings = {.meta = meta};
    TRY(holdings_load(io, team, true, &holdings));
    *out_use = (struct budget_use){.buckets = holdings.count};
    for (uint32_t i = 0; i < holdings.count; i++) {
        out_use->used_bytes += holdings.of[i].used_bytes + holdings.of[i].held_bytes;
        out_use->charged_bytes += charge_of(holdings.of[i]);
    }
    return OK;
}

/* --- the open claims --- */

struct ledger {
    char *name;
    struct bytes stored;
    json_t *claims; /* those that have not expired */
};

static void ledger_deinit(struct ledger *ledger)
{
    mem_free(ledger->name);
    bytes_deinit(&ledger->stored);
    json_decref(ledger->claims);
}

/* Leaves out the claim `released`. */
static enum err ledger_load(struct io *io, struct meta_client *meta, const struct account_id *team,
                            uint64_t released, struct ledger *ledger)
{
    *ledger = (struct ledger){
        mem_format("budget/%s", team->name), {.max = META_ACCESS_VALUE_BYTES_MAX}, json_array()};
    enum err err =
        meta_access_find(io, meta, ACCESS_TENANCY, slice_of_text(ledger->name), &ledger->stored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    json_auto_t *record =
        json_loadb((const char *)ledger->stored.data, ledger->stored.bytes, 0, NULL);
    const json_t *claims = json_object_get(record, "claims");
    for (size_t i = 0; i < json_array_size(claims); i++) {
        json_t *claim = json_array_get(claims, i);
        if (number_of(claim, "id") != released && number_of(claim, "until") > io_wall_ms(io))
            (void)json_array_append(ledger->claims, claim); /* only memory can fail */
    }
    return OK;
}

/* ERR_PRECONDITION: another has been stored. */
static enum err ledger_store(struct io *io, struct meta_client *meta, const struct ledger *ledger)
{
    json_auto_t *record =
        json_pack("{s:I, s:O}", "last", external_user_new_id(io), "claims", ledger->claims);
    AUTO_STRING text = json_dumps(record, JSON_COMPACT);
    return meta_access_replace(io, meta, ACCESS_TENANCY, slice_of_text(ledger->name),
                               bytes_slice(&ledger->stored), slice_of_text(text));
}

/* So that those who have lost one swap do not meet again at the next. */
static enum err pause_randomly(struct io *io, unsigned attempt)
{
    uint32_t random = 0;
    io_random(io, &random, sizeof random);
    return attempt == 0 ? OK : io_sleep_ms(io, 1 + random % PAUSE_MS_MAX);
}

/* --- claims --- */

static void raise_charge(json_t *charges, const char *bucket, uint64_t bytes)
{
    json_int_t higher = (json_int_t)MAX(number_of(charges, bucket), bytes);
    (void)json_object_set_new(charges, bucket, json_integer(higher)); /* only memory can fail */
}

/* By bucket, including those that are only claimed. */
static json_t *charges_of(const struct holdings *holdings, const json_t *claims)
{
    json_t *charges = json_object();
    for (uint32_t i = 0; i < holdings->count; i++)
        raise_charge(charges, holdings->of[i].bucket.name, charge_of(holdings->of[i]));
    for (size_t i = 0; i < json_array_size(claims); i++) {
        const json_t *claim = json_array_get(claims, i);
        raise_charge(charges, text_of(claim, "bucket"), number_of(claim, "bytes"));
    }
    return charges;
}

/* What the total leaves for `bucket`. */
static uint64_t room_for(json_t *charges, const char *bucket, uint64_t total_bytes)
{
    const char *name = NULL;
    json_t *charge = NULL;
    json_object_foreach(charges, name, charge)
    {
        if (strcmp(name, bucket) != 0)
            total_bytes -= MIN(total_bytes, (uint64_t)json_integer_value(charge));
    }
    return total_bytes;
}

static uint64_t share_of(const json_t *account)
{
    return number_of(account, "quota") / MAX(number_of(account, "buckets"), UINT64_C(1));
}

/* Sets *out_bytes to the charge of the bucket after the work. */
static enum err judge(const json_t *account, const struct holdings *holdings, const json_t *claims,
                      struct budget_claim *claim, uint64_t *out_bytes)
{
    json_auto_t *charges = charges_of(holdings, claims);
    uint64_t total_bytes = number_of(account, "quota");
    uint64_t room = room_for(charges, claim->bucket, total_bytes);
    struct holding holding = {0};
    for (uint32_t i = 0; i < holdings->count; i++) {
        if (strcmp(holdings->of[i].bucket.name, claim->bucket) == 0)
            holding = holdings->of[i];
    }
    uint64_t before = charge_of(holding);
    if (claim->purpose == BUDGET_NEW_BUCKET) {
        if (json_object_get(charges, claim->bucket) == NULL &&
            json_object_size(charges) >= number_of(account, "buckets"))
            return FAIL(ERR_LIMIT, "the account has all its buckets");
        claim->quota_bytes = MIN(share_of(account), room);
    }
    if (claim->purpose == BUDGET_SNAPSHOT)
        holding.has_snapshots = true;
    else
        holding.quota_bytes = claim->quota_bytes;
    *out_bytes = charge_of(holding);
    claim->missing_bytes = *out_bytes - MIN(*out_bytes, room);
    /* A further snapshot lets the bucket grow again, although the charge is the same at first. */
    bool is_lower = claim->purpose == BUDGET_QUOTA && *out_bytes <= before;
    bool is_unbounded = claim->purpose != BUDGET_SNAPSHOT && claim->quota_bytes == 0;
    if (total_bytes != 0 && (is_unbounded || (claim->missing_bytes > 0 && !is_lower)))
        return FAIL(ERR_QUOTA, "the account's quota is taken account=%s", claim->account.name);
    return OK;
}

static enum err claim_once(struct io *io, struct meta_client *meta, const json_t *account,
                           struct budget_claim *claim)
{
    AUTO_VALUE(ledger) ledger = {0};
    AUTO_VALUE(holdings) holdings = {.meta = meta};
    uint64_t bytes = 0;
    TRY(ledger_load(io, meta, &claim->account, 0, &ledger));
    if (json_array_size(ledger.claims) >= CLAIMS_MAX)
        return ERR_PRECONDITION;
    TRY(holdings_load(io, &claim->account, number_of(account, "quota") != 0, &holdings));
    TRY(judge(account, &holdings, ledger.claims, claim, &bytes));
    json_int_t id = external_user_new_id(io);
    (void)json_array_append_new(/* only memory can fail */
                                ledger.claims,
                                json_pack("{s:I, s:s, s:I, s:I}", "id", id, "bucket", claim->bucket,
                                          "bytes", (json_int_t)bytes, "until",
                                          (json_int_t)io_wall_ms(io) + CLAIM_MS));
    TRY(ledger_store(io, meta, &ledger));
    claim->id = (uint64_t)id;
    return OK;
}

enum err budget_claim(struct io *io, struct meta_client *meta, struct budget_claim *claim)
{
    json_auto_t *account = NULL;
    assert(claim->id == 0);
    if (!account_is_team(&claim->account))
        return OK;
    TRY(account_load(io, meta, &claim->account, &account));
    if (claim->purpose != BUDGET_NEW_BUCKET && number_of(account, "quota") == 0)
        return OK;
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        TRY(pause_randomly(io, attempt));
        enum err err = claim_once(io, meta, account, claim);
        if (err != ERR_PRECONDITION)
            return err;
    }
    return FAIL(ERR_BUSY, "the account's buckets keep changing account=%s", claim->account.name);
}

static enum err release_once(struct io *io, struct meta_client *meta,
                             const struct budget_claim *claim, unsigned attempt)
{
    AUTO_VALUE(ledger) ledger = {0};
    TRY(pause_randomly(io, attempt));
    TRY(ledger_load(io, meta, &claim->account, claim->id, &ledger));
    return ledger_store(io, meta, &ledger);
}

void budget_release(struct io *io, struct meta_client *meta, const struct budget_claim *claim,
                    enum err outcome)
{
    if (claim->id == 0 || outcome == ERR_OUTCOME_UNKNOWN || meta_err_passes(outcome) ||
        outcome == ERR_CANCELED)
        return;
    SCOPED_DETACHED_TIMEOUT(io, RELEASE_S * IO_NS_PER_S);
    for (unsigned attempt = 0;
         attempt < ATTEMPTS_MAX && release_once(io, meta, claim, attempt) == ERR_PRECONDITION;)
        attempt++; /* after any other failure the claim expires */
}

/* --- quotas --- */

enum err budget_set_quota(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                          const struct quota_change *change, uint64_t *out_missing_bytes)
{
    struct budget_claim claim = {BUDGET_QUOTA, account_of_owner(bucket->owner), bucket->name,
                                 .quota_bytes = change->quota.bytes};
    assert(change->bucket_id == bucket->id);
    /* A limit on objects alone would make the bucket pass for one that has its share. */
    if (!change->sets_bytes && !bucket->has_quota && account_is_team(&claim.account))
        TRY(budget_provide(io, meta, &claim.account));
    enum err err = change->sets_bytes ? budget_claim(io, meta, &claim) : OK;
    *out_missing_bytes = change->quota.bytes != 0 ? claim.missing_bytes : 0;
    if (err == OK)
        err = meta_quota_put(io, meta, change);
    budget_release(io, meta, &claim, err);
    return err;
}

/* A quota that is no larger than the bucket raises no charge, so the last attempt needs no room. */
static enum err provide(struct io *io, struct meta_client *meta, const struct holding *holding,
                        uint64_t share_bytes)
{
    uint64_t least = MAX(holding->used_bytes, UINT64_C(1)), missing = 0;
    struct quota_change change = {holding->bucket.id, .sets_bytes = true,
                                  .quota.bytes = MAX(least, share_bytes)};
    enum err err = budget_set_quota(io, meta, &holding->bucket, &change, &missing);
    change.quota.bytes = least;
    if (err == ERR_QUOTA)
        err = meta_quota_put(io, meta, &change);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The sums of sizes and quotas can exceed 64 bits. */
static uint64_t part_of(uint64_t bytes, long double room, long double wanted)
{
    return room >= wanted ? bytes : room <= 0 ? 0 : (uint64_t)((long double)bytes * room / wanted);
}

static uint64_t unused_quota(const struct holding *holding)
{
    return holding->quota_bytes - MIN(holding->quota_bytes, holding->used_bytes);
}

/* Quotas from before a total was set or lowered would let the team go on above it. */
static enum err shrink(struct io *io, const struct holdings *holdings, uint64_t total_bytes)
{
    long double room = (long double)total_bytes, used = 0, unused = 0;
    for (uint32_t i = 0; i < holdings->count; i++) {
        room -= (long double)holdings->of[i].held_bytes;
        used += (long double)holdings->of[i].used_bytes;
        unused += (long double)unused_quota(&holdings->of[i]);
    }
    for (uint32_t i = 0; i < holdings->count; i++) {
        const struct holding *one = &holdings->of[i];
        uint64_t fitting =
            part_of(one->used_bytes, room, used) + part_of(unused_quota(one), room - used, unused);
        struct quota_change change = {one->bucket.id, .sets_bytes = true,
                                      .quota.bytes = MAX(fitting, UINT64_C(1))}; /* 0 is none */
        enum err err = change.quota.bytes < one->quota_bytes
                           ? meta_quota_put(io, holdings->meta, &change)
                           : OK;
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    return OK;
}

/* *out_has_provided: a bucket had no quota. */
static enum err fit(struct io *io, struct meta_client *meta, const struct account_id *team,
                    const json_t *account, bool *out_has_provided)
{
    AUTO_VALUE(holdings) holdings = {.meta = meta};
    TRY(holdings_load(io, team, true, &holdings));
    TRY(shrink(io, &holdings, number_of(account, "quota")));
    for (uint32_t i = 0; i < holdings.count; i++) {
        if (holdings.of[i].quota_bytes != 0)
            continue;
        TRY(provide(io, meta, &holdings.of[i], share_of(account)));
        *out_has_provided = true;
    }
    return OK;
}

enum err budget_provide(struct io *io, struct meta_client *meta, const struct account_id *team)
{
    json_auto_t *account = NULL;
    bool has_provided = false;
    TRY(account_load(io, meta, team, &account));
    if (number_of(account, "quota") != 0)
        TRY(fit(io, meta, team, account, &has_provided));
    /* A bucket that has got its size as its quota can be too large for the total. */
    return has_provided ? fit(io, meta, team, account, &has_provided) : OK;
}

enum err budget_has_own_quota(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                              bool *out_has)
{
    struct account_id team = account_of_owner(bucket->owner);
    json_auto_t *account = NULL;
    struct bucket_report report;
    if (!bucket->has_quota || !account_is_team(&team)) {
        *out_has = bucket->has_quota;
        return OK;
    }
    TRY(account_load(io, meta, &team, &account));
    TRY(meta_bucket_usage_find(io, meta, bucket, &report));
    *out_has = report.quota.objects != 0 || report.quota.bytes != share_of(account);
    return OK;
}
