/* Limits failed authentication per source address (per /64 for IPv6), in constant memory. One
 * limiter serves all listeners and reactors of a host.
 *
 * The throttle is consulted only after credentials were found to be wrong, so it never refuses or
 * delays a valid request, although many clients can share a source (I145). After a burst, a source
 * gets one response per interval, however many requests it sends at once. A delayed response
 * occupies a connection, so only a few are delayed; further failures are refused without a cause.
 *
 * Sign-ins send the secret itself, and are also counted per pair of source and access key. A pair
 * that has used up its failures is refused even with the right secret, because anything else would
 * confirm a guess. A source that has used up its failures still admits the right secret of a key
 * that has no recent failure. Its other attempts leave no entry unless their key exists, so a
 * single source cannot push its own entries out of the table. For sign-ins, all loopback addresses
 * are one source. */
#pragma once
#include "base/own.h"
#include "base/slice.h"
#include "runtime/io.h"

enum {
    LOGIN_BURST = 20,
    LOGIN_INTERVAL_MS = 500, /* after which one failure is forgotten */
    LOGIN_DELAY_MS_MAX = 2000,
    LOGIN_DELAYED_MAX = 256,    /* responses, of all sources */
    LOGIN_KEY_FAILURES_MAX = 5, /* of sign-ins */
    LOGIN_KEY_INTERVAL_MS = 30000,
    LOGIN_SOURCE_FAILURES_MAX = 20,
    LOGIN_SOURCE_INTERVAL_MS = 10000,
    LOGIN_SETS = 1024,
    LOGIN_WAYS = 8,
};

struct login_limiter;
struct login_limiter *login_limiter_new(void);
void login_limiter_free(struct login_limiter *limiter);
DEFINE_AUTO(login_limiter, login_limiter_free)

/* Count a failure of `peer` ("ADDRESS:PORT") and return for how long its response is delayed. A
 * delay above LOGIN_DELAY_MS_MAX stands for a refusal, which is not counted. */
uint64_t login_limiter_count(struct login_limiter *limiter, struct slice peer, uint64_t now_ms);

/* Count a failure and wait until its response is due. ERR_LIMIT, at once: refuse the request. */
enum err login_limiter_throttle(struct io *io, struct login_limiter *limiter, struct slice peer);

struct login_attempt {
    struct slice peer;
    struct slice access_key;
    bool key_exists, is_correct;
};

enum login_result {
    LOGIN_ACCEPTED,
    LOGIN_WRONG,
    LOGIN_THROTTLED, /* says nothing about the key or the secret */
};

/* Count a sign-in and decide it, in one step, so that concurrent attempts gain nothing. */
enum login_result login_limiter_decide(struct login_limiter *limiter,
                                       const struct login_attempt *attempt, uint64_t now_ms);

/* Whether that function would refuse even the right secret now. Counts nothing. */
bool login_limiter_refuses(struct login_limiter *limiter, struct slice peer,
                           struct slice access_key, uint64_t now_ms);

/* Decide a sign-in without waiting.
 * ERR_PRECONDITION: wrong credentials. ERR_LIMIT: refused without a cause. */
enum err login_limiter_check(struct io *io, struct login_limiter *limiter,
                             const struct login_attempt *attempt);
/* The same, and throttle it if it is wrong. */
enum err login_limiter_admit(struct io *io, struct login_limiter *limiter,
                             const struct login_attempt *attempt);
