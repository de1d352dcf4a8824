/* See gateway/login_limiter.h. */
#include "gateway/login_limiter.h"

#include "base/bytes.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "gateway/forwarded.h"

#include <arpa/inet.h>
#include <openssl/sha.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

enum { ADDRESS_BYTES = 16, NETWORK_BYTES = 8, SEED_BYTES = 16, KEY_BYTES_MAX = 256 };
enum { WARNING_INTERVAL_MS = 10000 };

enum counter { COUNTER_FAILURES, COUNTER_SIGN_INS, COUNTER_SIGN_INS_OF_KEY };

struct login_entry {
    uint64_t tag;
    uint64_t clear_ms; /* when all failures are forgotten (the generic cell rate algorithm) */
};

struct login_limiter {
    _Atomic uint32_t delayed_count;
    _Atomic uint64_t next_warning_ms;
    pthread_mutex_t mutex; /* for the rest */
    bool has_seed;         /* it is drawn at the first use */
    uint8_t seed[SEED_BYTES];
    struct login_entry entries[LOGIN_SETS][LOGIN_WAYS];
};

struct login_limiter *login_limiter_new(void)
{
    struct login_limiter *limiter = mem_new(struct login_limiter);
    pthread_mutex_init(&limiter->mutex, NULL);
    return limiter;
}

void login_limiter_free(struct login_limiter *limiter)
{
    if (limiter == NULL)
        return;
    assert(limiter->delayed_count == 0);
    pthread_mutex_destroy(&limiter->mutex);
    mem_free(limiter);
}

/* An IPv6 client chooses the lower half of its address. Unknown addresses are all zero. */
static void parse_source(struct slice peer, uint8_t out[ADDRESS_BYTES])
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;
    bool is_v6 = slice_starts_with(peer, SLICE_LITERAL("["));
    struct slice host = slice_skip(slice_first(peer, slice_find(peer, is_v6 ? ']' : ':')), is_v6);
    host = slice_first(host, slice_find(host, '%'));
    (void)snprintf(text, sizeof text, "%s%.*s",
                   is_v6 ? "" : "::ffff:", SLICE_PRINT(host)); /* a longer one is no address */
    memset(out, 0, ADDRESS_BYTES);
    if (inet_pton(AF_INET6, text, &address) == 1)
        memcpy(out, &address, IN6_IS_ADDR_V4MAPPED(&address) ? ADDRESS_BYTES : NETWORK_BYTES);
}

/* Seeded, so that nobody can aim at the entry of another client. */
static uint64_t tag_of(const struct login_limiter *limiter, enum counter counter, struct slice peer,
                       struct slice access_key)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    AUTO_VALUE(bytes) input = {.max = SEED_BYTES + ADDRESS_BYTES + 1 + KEY_BYTES_MAX};
    bytes_append(&input, slice_of(limiter->seed, SEED_BYTES));
    /* Every user of this host can send from all of 127.0.0.0/8. */
    bool is_local_sign_in = counter != COUNTER_FAILURES && peer_is_loopback(peer);
    parse_source(is_local_sign_in ? SLICE_LITERAL("127.0.0.1:0") : peer,
                 bytes_extend(&input, ADDRESS_BYTES));
    bytes_append_byte(&input, (uint8_t)counter);
    bytes_append(&input, slice_first(access_key, KEY_BYTES_MAX));
    (void)SHA256(input.data, input.bytes, digest); /* it returns `digest` */
    return load_u64(digest);
}

/* The entry with `tag`, or else the one of its set that is forgotten first. */
static struct login_entry *find(struct login_limiter *limiter, uint64_t tag)
{
    struct login_entry *set = limiter->entries[tag % LOGIN_SETS];
    struct login_entry *victim = set;
    for (unsigned way = 0; way < LOGIN_WAYS; way++) {
        if (set[way].tag == tag)
            return &set[way];
        if (set[way].clear_ms < victim->clear_ms)
            victim = &set[way];
    }
    return victim;
}

/* How long it takes until all failures of `tag` are forgotten. */
static uint64_t debt_ms_of(struct login_limiter *limiter, uint64_t tag, uint64_t now_ms)
{
    const struct login_entry *entry = find(limiter, tag);
    return entry->tag == tag && entry->clear_ms > now_ms ? entry->clear_ms - now_ms : 0;
}

static uint64_t failures_of(struct login_limiter *limiter, uint64_t tag, uint64_t interval_ms,
                            uint64_t now_ms)
{
    return (debt_ms_of(limiter, tag, now_ms) + interval_ms - 1) / interval_ms;
}

static void add_failure(struct login_limiter *limiter, uint64_t tag, uint64_t interval_ms,
                        uint64_t now_ms)
{
    uint64_t clear_ms = now_ms + debt_ms_of(limiter, tag, now_ms) + interval_ms;
    *find(limiter, tag) = (struct login_entry){.tag = tag, .clear_ms = clear_ms};
}

uint64_t login_limiter_count(struct login_limiter *limiter, struct slice peer, uint64_t now_ms)
{
    pthread_mutex_lock(&limiter->mutex);
    uint64_t tag = tag_of(limiter, COUNTER_FAILURES, peer, SLICE_LITERAL(""));
    uint64_t debt_ms = debt_ms_of(limiter, tag, now_ms) + LOGIN_INTERVAL_MS;
    uint64_t burst_ms = (uint64_t)LOGIN_BURST * LOGIN_INTERVAL_MS;
    uint64_t delay_ms = debt_ms > burst_ms ? debt_ms - burst_ms : 0;
    if (delay_ms <= LOGIN_DELAY_MS_MAX)
        add_failure(limiter, tag, LOGIN_INTERVAL_MS, now_ms);
    pthread_mutex_unlock(&limiter->mutex);
    return delay_ms;
}

static enum login_result decide_locked(struct login_limiter *limiter,
                                       const struct login_attempt *attempt, uint64_t now_ms)
{
    uint64_t source = tag_of(limiter, COUNTER_SIGN_INS, attempt->peer, SLICE_LITERAL(""));
    uint64_t pair = tag_of(limiter, COUNTER_SIGN_INS_OF_KEY, attempt->peer, attempt->access_key);
    bool exhausted =
        failures_of(limiter, source, LOGIN_SOURCE_INTERVAL_MS, now_ms) >= LOGIN_SOURCE_FAILURES_MAX;
    if (failures_of(limiter, pair, LOGIN_KEY_INTERVAL_MS, now_ms) >=
        (exhausted ? 1 : LOGIN_KEY_FAILURES_MAX))
        return LOGIN_THROTTLED;
    if (attempt->is_correct)
        return LOGIN_ACCEPTED;
    if (!exhausted)
        add_failure(limiter, source, LOGIN_SOURCE_INTERVAL_MS, now_ms);
    if (!exhausted || attempt->key_exists)
        add_failure(limiter, pair, LOGIN_KEY_INTERVAL_MS, now_ms);
    return exhausted ? LOGIN_THROTTLED : LOGIN_WRONG;
}

enum login_result login_limiter_decide(struct login_limiter *limiter,
                                       const struct login_attempt *attempt, uint64_t now_ms)
{
    assert(attempt->key_exists || !attempt->is_correct);
    pthread_mutex_lock(&limiter->mutex);
    enum login_result result = decide_locked(limiter, attempt, now_ms);
    pthread_mutex_unlock(&limiter->mutex);
    return result;
}

bool login_limiter_refuses(struct login_limiter *limiter, struct slice peer,
                           struct slice access_key, uint64_t now_ms)
{
    struct login_attempt attempt = {
        .peer = peer, .access_key = access_key, .key_exists = true, .is_correct = true};
    return login_limiter_decide(limiter, &attempt, now_ms) == LOGIN_THROTTLED;
}

static void provide_seed(struct io *io, struct login_limiter *limiter)
{
    uint8_t seed[SEED_BYTES];
    io_random(io, seed, sizeof seed);
    pthread_mutex_lock(&limiter->mutex);
    if (!limiter->has_seed)
        memcpy(limiter->seed, seed, sizeof seed);
    limiter->has_seed = true;
    pthread_mutex_unlock(&limiter->mutex);
}

static void warn_throttled(struct login_limiter *limiter, struct slice peer, uint64_t now_ms)
{
    uint64_t due_ms = atomic_load(&limiter->next_warning_ms);
    if (now_ms >= due_ms && atomic_compare_exchange_strong(&limiter->next_warning_ms, &due_ms,
                                                           now_ms + WARNING_INTERVAL_MS))
        log_warn("gateway: throttling failed authentication source=%.*s", SLICE_PRINT(peer));
}

enum err login_limiter_throttle(struct io *io, struct login_limiter *limiter, struct slice peer)
{
    uint64_t now_ms = io_now_ns(io) / IO_NS_PER_MS;
    provide_seed(io, limiter);
    uint64_t delay_ms = login_limiter_count(limiter, peer, now_ms);
    if (delay_ms == 0)
        return OK;
    warn_throttled(limiter, peer, now_ms);
    bool waits = atomic_fetch_add(&limiter->delayed_count, 1) < LOGIN_DELAYED_MAX &&
                 delay_ms <= LOGIN_DELAY_MS_MAX;
    if (waits)
        (void)io_sleep_ms(io, delay_ms); /* if it is canceled, nobody awaits the response */
    atomic_fetch_sub(&limiter->delayed_count, 1);
    return waits ? OK : FAIL(ERR_LIMIT, "too many failed attempts to authenticate");
}

enum err login_limiter_check(struct io *io, struct login_limiter *limiter,
                             const struct login_attempt *attempt)
{
    uint64_t now_ms = io_now_ns(io) / IO_NS_PER_MS;
    provide_seed(io, limiter);
    enum login_result result = login_limiter_decide(limiter, attempt, now_ms);
    if (result == LOGIN_THROTTLED) {
        warn_throttled(limiter, attempt->peer, now_ms);
        return FAIL(ERR_LIMIT, "too many failed sign-ins");
    }
    return result == LOGIN_ACCEPTED ? OK : FAIL(ERR_PRECONDITION, "wrong credentials");
}

enum err login_limiter_admit(struct io *io, struct login_limiter *limiter,
                             const struct login_attempt *attempt)
{
    enum err err = login_limiter_check(io, limiter, attempt);
    if (err == ERR_PRECONDITION)
        TRY(login_limiter_throttle(io, limiter, attempt->peer));
    return err;
}
