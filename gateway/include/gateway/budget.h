/* The limits of a team on its buckets and their total size (I741).
 *
 * Writes check only the quota of their bucket. The total is a budget from which those quotas are
 * taken. A bucket is *charged* the most that it can come to hold without a further claim: its quota
 * or its size, what its snapshots keep, and the objects that they could come to keep.
 *
 * Whatever raises a charge makes a claim first. That adds up the buckets and the open claims, and
 * stores itself by compare-and-swap. No total is stored, so none can be wrong after a crash, a
 * deletion or a recovery. Errors beside those named: meta/client.h. */
#pragma once
#include "gateway/account.h"
#include "meta/quota.h"

enum { ACCOUNT_QUOTA_BYTES_MIN = 1 << 20 };

/* Whether the bucket is the team's, and not a deleted one that recovery points keep. */
bool budget_counts(const struct account_id *team, const struct bucket *bucket);

struct budget_use {
    uint32_t buckets;
    uint64_t used_bytes; /* with snapshots */
    uint64_t charged_bytes;
};
enum err budget_measure(struct io *io, struct meta_client *meta, const struct account_id *team,
                        struct budget_use *out_use);

enum budget_purpose { BUDGET_NEW_BUCKET, BUDGET_QUOTA, BUDGET_SNAPSHOT };

struct budget_claim {
    enum budget_purpose purpose;
    struct account_id account;
    const char *bucket;
    /* The wanted quota, where 0 is none; for a new bucket the result, which is an equal share. */
    uint64_t quota_bytes;
    uint64_t missing_bytes; /* after ERR_QUOTA; 0 if the request was for no quota */
    uint64_t id;            /* 0: nothing has to be released */
};
/* Do the work within a minute, and then release the claim. The default account needs none.
 * ERR_QUOTA: it exceeds the total. ERR_LIMIT: the team has all its buckets. */
enum err budget_claim(struct io *io, struct meta_client *meta, struct budget_claim *claim);
/* `outcome` is that of the work. If that may still take effect, the claim is left to expire. */
void budget_release(struct io *io, struct meta_client *meta, const struct budget_claim *claim,
                    enum err outcome);

/* meta_quota_put within the budget, with the errors of both. */
enum err budget_set_quota(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                          const struct quota_change *change, uint64_t *out_missing_bytes);
/* If the team has a total, make the quotas of its buckets fit. Where they exceed it, they shrink in
 * proportion, first their unused parts. A bucket without one gets its size, and a share of what is
 * left. */
enum err budget_provide(struct io *io, struct meta_client *meta, const struct account_id *team);
/* Whether the bucket has a quota that a new bucket of its name would not get. */
enum err budget_has_own_quota(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                              bool *out_has);
