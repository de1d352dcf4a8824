/* The limits on requests and bytes per second of users and buckets, on one host.
 *
 * Each limited user or bucket has an account with a virtual clock for each limit (the generic cell
 * rate algorithm). All reactors share the accounts; a request without limits never touches them.
 * An excess request is refused. Bodies are paced instead, and to bound their pauses, an account
 * refuses new requests while too much is waiting for its bandwidth. */
#pragma once
#include "gateway/exchange.h"
#include "meta/types.h"

struct rate_limiter;
struct rate_account;

struct rate_limiter *rate_limiter_new(void);
void rate_limiter_free(struct rate_limiter *limiter);

enum rate_scope { RATE_USER, RATE_BUCKET, RATE_SCOPE_COUNT };
struct rate_subject {
    uint64_t id; /* unique within its scope; 0: the request has none */
    struct rate_limits limits;
};

/* An exchange of another protocol can involve several buckets. Beyond this number, accounts count
 * its inner requests but do not pace it. */
enum { RATE_ACCOUNTS_HELD_MAX = 4 };

/* What one exchange uses. Set the first two members, and zero the others. */
struct rate_usage {
    struct rate_limiter *limiter;
    struct exchange *exchange;
    struct exchange_pacer pacer;
    /* Set before admission for the second step of a transfer, which clients cannot retry. Within
     * bounds, it is delayed instead of refused. */
    bool is_continuation;
    uint64_t admitted[RATE_SCOPE_COUNT]; /* the last subjects, even if they had no limits */
    struct rate_account *accounts[RATE_ACCOUNTS_HELD_MAX];
    uint8_t account_count;
    uint8_t started_count; /* the first accounts, which have been charged for bytes */
    const char *refusal;   /* the message for the client; NULL: there was none */
};

/* Count the exchange once for each subject, and pace it from now on. False: one of them refuses, so
 * neither is charged (I517); later calls are refused too. */
bool rate_usage_admit(struct io *io, struct rate_usage *usage,
                      const struct rate_subject subjects[RATE_SCOPE_COUNT]);
void rate_usage_deinit(struct rate_usage *usage);
