/* The limits on requests and bytes per second of users, buckets and teams, on one host.
 *
 * Each limited subject has an account with a queue for each limit (rate_queue.h). All
 * reactors share the accounts; a short request without limits never touches them.
 *
 * A request waits for its turn, with its user, then its bucket and then its team. It is refused
 * only if too many wait or its client would time out. A body waits in the same way for each of its
 * steps, which shrink as the queue grows, so that every transfer moves several times a second. All
 * steps of an account have the same size, so its transfers get equal shares.
 *
 * The limits of an account in use are looked up again in the background. A long transfer holds its
 * accounts even without limits, so that a new one applies to it. */
#pragma once
#include "gateway/exchange.h"
#include "meta/types.h"
#include "runtime/sync.h"

struct rate_limiter;
struct rate_account;

enum rate_scope { RATE_USER, RATE_BUCKET, RATE_TEAM, RATE_SCOPE_COUNT };
struct rate_subject {
    uint64_t id; /* unique within its scope; 0: the request has none */
    struct rate_limits limits;
    const char *name;
};
enum { RATE_NAME_BYTES_MAX = META_ACCESS_NAME_BYTES_MAX };

struct rate_limiter_options {
    /* Of all accounts together. A waiter keeps its connection and its request slot. */
    uint32_t waiters_max;
    /* Set the subject's present limits. After an error the former ones stay in force. */
    enum err (*look_up)(struct io *io, void *context, enum rate_scope scope,
                        struct rate_subject *subject);
    void *context;
};

struct rate_limiter *rate_limiter_new(const struct rate_limiter_options *options);
void rate_limiter_free(struct rate_limiter *limiter);

/* An exchange of another protocol can involve several buckets. Beyond this number, accounts count
 * its inner requests but do not pace it. */
enum { RATE_ACCOUNTS_HELD_MAX = 6 };

/* What one exchange uses. Set the first three members, and zero the others. */
struct rate_usage {
    struct rate_limiter *limiter;
    struct exchange *exchange;
    struct fiber_group *lookups; /* wait for it before the limiter is freed */
    struct exchange_pacer pacer;
    /* Set before admission for the second step of a transfer, which clients cannot retry. Its
     * queue may be twice as long. */
    bool is_continuation;
    bool is_waiting;    /* for admission */
    uint64_t waited_ns; /* likewise */
    /* The last subjects, even if they had no limits. */
    uint64_t ids[RATE_SCOPE_COUNT];
    char names[RATE_SCOPE_COUNT][RATE_NAME_BYTES_MAX + 1];
    struct rate_account *accounts[RATE_ACCOUNTS_HELD_MAX];
    uint8_t account_count;
    uint8_t started_count; /* the first accounts, for which the transfer has begun */
    uint64_t unlimited_ns; /* until then, the accounts are taken to have no bandwidth limit */
    const char *refusal;   /* the message for the client; NULL: there was none */
};

/* Whether rate_usage_admit could wait. Meanwhile no other fiber of the exchange may call it. */
bool rate_usage_may_wait(const struct rate_usage *usage,
                         const struct rate_subject subjects[RATE_SCOPE_COUNT]);
/* Count the exchange once for each subject, wait for its turn, and pace it from now on. False: one
 * of the subjects refuses, or the client has left, so neither is charged (I517); later calls are
 * refused too. */
bool rate_usage_admit(struct io *io, struct rate_usage *usage,
                      const struct rate_subject subjects[RATE_SCOPE_COUNT]);
void rate_usage_deinit(struct rate_usage *usage);
