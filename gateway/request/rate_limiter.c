/* See rate_limiter.h. */
#include "rate_limiter.h"

#include "base/mem.h"
#include "base/request_notes.h"
#include "meta/rate_limits.h"
#include "rate_queue.h"
#include "runtime/deadline.h"

#include <pthread.h>

enum {
    CHAIN_COUNT = 1024,
    PIECE_BYTES_MIN = 64 << 10,
    PIECES_PER_S_MIN = 64, /* at which larger pieces are used */
    ACCOUNT_WAITERS_MAX = 256,
    STEPS_PER_S = 8, /* of each transfer */
    STEP_BYTES_MIN = 512,
    /* For a step of every transfer. AWS's SDK for C++ gives up after 3 s without a byte. */
    ROUND_S_MAX = 2,
};
static_assert(ACCOUNT_WAITERS_MAX * STEP_BYTES_MIN <= ROUND_S_MAX * RATE_BYTES_MIN);
static_assert((int)META_BUCKET_NAME_BYTES_MAX <= (int)RATE_NAME_BYTES_MAX);
#define WAIT_NS_MAX (20 * IO_NS_PER_S) /* most clients wait for 60 s, and Java's SDK for 30 s */
#define POLL_NS (IO_NS_PER_S / 4)      /* for a departure, a stop, or a change in the queue */
#define LOOKUP_INTERVAL_NS (2 * IO_NS_PER_S)
#define LONG_TRANSFER_NS IO_NS_PER_S
static_assert(POLL_NS < RATE_BURST_NS, "a waiter that notices its turn late wastes no allowance");

struct rate_account {
    struct rate_account *next;
    enum rate_scope scope;
    uint64_t id;
    char name[RATE_NAME_BYTES_MAX + 1];
    struct rate_queue requests, bytes;
    uint64_t lookup_ns; /* when the limits are looked up next */
    uint32_t holder_count;
    uint32_t starting_count; /* admitted holders that have transferred nothing yet */
};

struct rate_limiter {
    struct rate_limiter_options options;
    pthread_mutex_t mutex;
    uint32_t waiter_count;
    struct rate_account *chains[CHAIN_COUNT];
};

struct rate_limiter *rate_limiter_new(const struct rate_limiter_options *options)
{
    struct rate_limiter *limiter = mem_new(struct rate_limiter);
    limiter->options = *options;
    pthread_mutex_init(&limiter->mutex, NULL);
    return limiter;
}

void rate_limiter_free(struct rate_limiter *limiter)
{
    if (limiter == NULL)
        return;
    assert(limiter->waiter_count == 0);
    for (size_t i = 0; i < CHAIN_COUNT; i++) {
        while (limiter->chains[i] != NULL) {
            struct rate_account *account = limiter->chains[i];
            assert(account->holder_count == 0);
            limiter->chains[i] = account->next;
            mem_free(account);
        }
    }
    pthread_mutex_destroy(&limiter->mutex);
    mem_free(limiter);
}

static void copy_name(char out[RATE_NAME_BYTES_MAX + 1], const char *name)
{
    size_t bytes = strlen(name);
    assert(bytes <= RATE_NAME_BYTES_MAX);
    memcpy(out, name, bytes + 1);
}

/* --- accounts, under the mutex --- */

static bool is_idle(const struct rate_account *account, uint64_t now_ns)
{
    return account->holder_count == 0 && rate_queue_is_paid(&account->requests, now_ns) &&
           rate_queue_is_paid(&account->bytes, now_ns);
}

/* For one more transfer, if the account's limit were `per_s`. */
static size_t step_bytes_at(const struct rate_account *account, uint64_t per_s)
{
    uint64_t bytes = per_s / STEPS_PER_S / (account->bytes.waiters.count + 1);
    if (per_s == 0 || bytes > EXCHANGE_SEND_BYTES_MAX)
        return EXCHANGE_SEND_BYTES_MAX;
    return bytes < STEP_BYTES_MIN ? STEP_BYTES_MIN : bytes;
}

static void set_limits(struct rate_account *account, struct rate_limits limits, uint64_t now_ns)
{
    rate_queue_set_limit(&account->requests, limits.requests, 1, now_ns);
    rate_queue_set_limit(&account->bytes, limits.bytes, step_bytes_at(account, limits.bytes),
                         now_ns);
}

/* An idle account equals a new one, so it is reused for any subject. Only the limits that are in
 * use at one time therefore take memory. The caller becomes a holder. */
static struct rate_account *hold_account(struct rate_limiter *limiter, enum rate_scope scope,
                                         const struct rate_subject *subject, uint64_t now_ns)
{
    struct rate_account **chain = &limiter->chains[subject->id % CHAIN_COUNT];
    struct rate_account *found = NULL;
    for (struct rate_account *account = *chain; account != NULL; account = account->next) {
        bool matches = account->scope == scope && account->id == subject->id;
        if (matches || (found == NULL && is_idle(account, now_ns)))
            found = account;
    }
    if (found == NULL) {
        found = mem_new(struct rate_account);
        rate_queue_init(&found->requests);
        rate_queue_init(&found->bytes);
        found->next = *chain;
        *chain = found;
    }
    /* A request's limits come from a cache, so they never replace those that holders look up. */
    if (found->holder_count++ > 0)
        return found;
    if (found->scope != scope || found->id != subject->id ||
        found->requests.per_s != subject->limits.requests ||
        found->bytes.per_s != subject->limits.bytes)
        found->lookup_ns = 0;
    found->scope = scope;
    found->id = subject->id;
    copy_name(found->name, subject->name);
    set_limits(found, subject->limits, now_ns);
    return found;
}

static size_t piece_bytes_of(const struct rate_account *account)
{
    uint64_t per_s = account->bytes.per_s;
    size_t bytes = EXCHANGE_SEND_BYTES_MAX;
    while (per_s != 0 && bytes > PIECE_BYTES_MIN && per_s / bytes < PIECES_PER_S_MIN)
        bytes /= 4;
    return bytes;
}

/* Requests that arrive together have not joined the queue for bytes yet. They count as waiters,
 * except for as many as a burst has pieces. */
static uint64_t waiter_count_of(const struct rate_account *account)
{
    uint64_t count = account->requests.waiters.count + account->bytes.waiters.count;
    uint64_t burst_count = account->bytes.per_s / (IO_NS_PER_S / RATE_BURST_NS) / PIECE_BYTES_MIN;
    if (account->bytes.per_s != 0 && account->starting_count > burst_count)
        count += account->starting_count - burst_count;
    return count;
}

/* No account gets more places than remain free, so that it leaves some to the others. */
static bool is_full(const struct rate_limiter *limiter, const struct rate_account *account,
                    unsigned factor)
{
    uint64_t count = waiter_count_of(account) / factor;
    return count >= ACCOUNT_WAITERS_MAX ||
           (count > 0 && count + limiter->waiter_count / factor >= limiter->options.waiters_max);
}

/* --- changes of the limits --- */

struct lookup {
    struct rate_limiter *limiter;
    struct rate_account *account; /* held, so its subject does not change */
};

static void look_up(struct io *io, void *argument)
{
    struct lookup lookup = *(const struct lookup *)argument; /* valid until the first wait */
    const struct rate_limiter_options *options = &lookup.limiter->options;
    struct rate_account *account = lookup.account;
    struct rate_subject subject = {.id = account->id, .name = account->name};
    io_set_request(io, 0); /* a failure is not the request's */
    enum err err = WITH_TIMEOUT(io, LOOKUP_INTERVAL_NS,
                                options->look_up(io, options->context, account->scope, &subject));
    pthread_mutex_lock(&lookup.limiter->mutex);
    if (err == OK)
        set_limits(account, subject.limits, io_now_ns(io));
    account->holder_count--;
    pthread_mutex_unlock(&lookup.limiter->mutex);
}

/* Start a lookup if one is due. It has its own fiber, so that transfers go on while the metadata is
 * unavailable. The caller holds the account and the mutex, which is released meanwhile. */
static void refresh(struct io *io, const struct rate_usage *usage, struct rate_account *account,
                    uint64_t now_ns)
{
    if (now_ns < account->lookup_ns)
        return;
    account->lookup_ns = now_ns + LOOKUP_INTERVAL_NS;
    account->holder_count++;
    pthread_mutex_unlock(&usage->limiter->mutex);
    struct lookup lookup = {usage->limiter, account};
    enum err err = fiber_group_spawn(io, usage->lookups, look_up, &lookup);
    pthread_mutex_lock(&usage->limiter->mutex);
    if (err != OK)
        account->holder_count--;
}

/* --- waiting --- */

/* Charge the waiter's amount and wait for its turn. The caller holds the account and the mutex,
 * which is released meanwhile. A server that is stopping lets everyone pass, because it would soon
 * have to cut them off.
 * ERR_TIMEOUT: the turn would come after `deadline_ns`. ERR_CLOSED: the client has left; without
 * a deadline, the next step of the transfer finds that out. ERR_CANCELED. */
static enum err await_turn(struct io *io, const struct rate_usage *usage,
                           struct rate_account *account, struct rate_queue *queue,
                           struct rate_waiter *waiter, uint64_t deadline_ns)
{
    struct rate_limiter *limiter = usage->limiter;
    enum err err = OK;
    rate_queue_join(queue, waiter, io_now_ns(io));
    limiter->waiter_count++;
    enum exchange_state state = EXCHANGE_OPEN;
    while (err == OK && state != EXCHANGE_SERVER_STOPPING) {
        uint64_t now_ns = io_now_ns(io);
        refresh(io, usage, account, now_ns);
        uint64_t ready_ns = waiter->ready_ns;
        if (ready_ns <= now_ns)
            break;
        pthread_mutex_unlock(&limiter->mutex);
        state = exchange_state(usage->exchange);
        if (state == EXCHANGE_SERVER_STOPPING)
            err = OK;
        else if (ready_ns > deadline_ns)
            err = ERR_TIMEOUT;
        else if (state == EXCHANGE_CLIENT_CLOSED && deadline_ns != UINT64_MAX)
            err = ERR_CLOSED;
        else
            err = io_sleep_until(io, ready_ns < now_ns + POLL_NS ? ready_ns : now_ns + POLL_NS);
        pthread_mutex_lock(&limiter->mutex);
    }
    limiter->waiter_count--;
    if (err == OK)
        rate_queue_leave(queue, waiter);
    else
        rate_queue_abandon(queue, waiter);
    return err;
}

/* --- bodies --- */

static bool holds(const struct rate_usage *usage, enum rate_scope scope, uint64_t id)
{
    for (unsigned i = 0; i < usage->account_count; i++)
        if (usage->accounts[i]->scope == scope && usage->accounts[i]->id == id)
            return true;
    return false;
}

static void choose_piece_bytes(struct rate_usage *usage)
{
    usage->pacer.piece_bytes = EXCHANGE_SEND_BYTES_MAX;
    for (unsigned i = 0; i < usage->account_count; i++)
        if (piece_bytes_of(usage->accounts[i]) < usage->pacer.piece_bytes)
            usage->pacer.piece_bytes = piece_bytes_of(usage->accounts[i]);
}

/* Takes the caller's hold on the account. */
static void add_account(struct rate_usage *usage, struct rate_account *account)
{
    if (usage->account_count == RATE_ACCOUNTS_HELD_MAX) {
        account->holder_count--;
        return;
    }
    usage->accounts[usage->account_count++] = account;
    usage->unlimited_ns = 0;
    account->starting_count++;
    choose_piece_bytes(usage);
}

static void hold_unlimited_accounts(struct rate_usage *usage, uint64_t now_ns)
{
    for (enum rate_scope scope = 0; scope < RATE_SCOPE_COUNT; scope++) {
        struct rate_subject subject = {.id = usage->ids[scope], .name = usage->names[scope]};
        if (subject.id != 0 && usage->account_count < RATE_ACCOUNTS_HELD_MAX &&
            !holds(usage, scope, subject.id))
            add_account(usage, hold_account(usage->limiter, scope, &subject, now_ns));
    }
}

static void note_started(struct rate_usage *usage)
{
    while (usage->started_count < usage->account_count)
        usage->accounts[usage->started_count++]->starting_count--;
}

/* The smallest that an account allows; 0 if none has a limit. */
static size_t step_bytes_of(const struct rate_usage *usage)
{
    size_t step_bytes = 0;
    for (unsigned i = 0; i < usage->account_count; i++) {
        const struct rate_account *account = usage->accounts[i];
        size_t bytes = step_bytes_at(account, account->bytes.per_s);
        if (account->bytes.per_s != 0 && (step_bytes == 0 || bytes < step_bytes))
            step_bytes = bytes;
    }
    return step_bytes;
}

static size_t next_step(struct io *io, struct exchange_pacer *pacer)
{
    struct rate_usage *usage = CONTAINER_OF(pacer, struct rate_usage, pacer);
    const struct exchange *exchange = usage->exchange;
    bool is_small = exchange->body_bytes_read + exchange->body_bytes_sent < PIECE_BYTES_MIN;
    if (usage->account_count == 0 && is_small)
        return 0;
    uint64_t now_ns = io_now_ns(io);
    bool is_long = now_ns >= exchange->started_ns + LONG_TRANSFER_NS;
    if (now_ns < usage->unlimited_ns || (usage->account_count == 0 && !is_long))
        return 0;
    pthread_mutex_lock(&usage->limiter->mutex);
    if (is_long)
        hold_unlimited_accounts(usage, now_ns);
    note_started(usage);
    for (unsigned i = 0; i < usage->account_count; i++)
        refresh(io, usage, usage->accounts[i], now_ns);
    choose_piece_bytes(usage);
    size_t step_bytes = step_bytes_of(usage);
    pthread_mutex_unlock(&usage->limiter->mutex);
    if (step_bytes == 0)
        usage->unlimited_ns = now_ns + POLL_NS;
    return step_bytes;
}

static enum err await_step(struct io *io, struct exchange_pacer *pacer, size_t *bytes)
{
    struct rate_usage *usage = CONTAINER_OF(pacer, struct rate_usage, pacer);
    uint64_t begun_ns = io_now_ns(io);
    enum err err = OK;
    pthread_mutex_lock(&usage->limiter->mutex);
    size_t step_bytes = step_bytes_of(usage);
    struct rate_waiter waiter = {.amount =
                                     step_bytes != 0 && step_bytes < *bytes ? step_bytes : *bytes};
    for (unsigned i = 0; i < usage->account_count && err == OK; i++) {
        struct rate_account *account = usage->accounts[i];
        /* Its limit may have been lowered during the wait for the previous account. */
        size_t bytes_max = STEPS_PER_S * step_bytes_at(account, account->bytes.per_s);
        if (waiter.amount > bytes_max)
            waiter.amount = bytes_max;
        err = await_turn(io, usage, account, &account->bytes, &waiter, UINT64_MAX);
    }
    pthread_mutex_unlock(&usage->limiter->mutex);
    request_note_wait(io_now_ns(io) - begun_ns, "a bandwidth limit", NULL);
    *bytes = waiter.amount;
    return err;
}

static bool borrow(struct exchange_pacer *pacer, uint64_t bytes, uint64_t debt_bytes_max)
{
    struct rate_usage *usage = CONTAINER_OF(pacer, struct rate_usage, pacer);
    bool can_lend = true;
    pthread_mutex_lock(&usage->limiter->mutex);
    for (unsigned i = 0; i < usage->account_count; i++)
        can_lend &= rate_queue_can_lend(&usage->accounts[i]->bytes, bytes, debt_bytes_max);
    for (unsigned i = 0; i < usage->account_count && can_lend; i++)
        rate_queue_lend(&usage->accounts[i]->bytes, bytes);
    pthread_mutex_unlock(&usage->limiter->mutex);
    return can_lend;
}

/* --- requests --- */

/* Returns the refusal, or NULL. The caller holds the account and the mutex. */
static const char *await_admission(struct io *io, const struct rate_usage *usage,
                                   struct rate_account *account, uint64_t begun_ns)
{
    static const struct {
        const char *of_bytes, *of_requests;
    } refusals[RATE_SCOPE_COUNT] = {
        [RATE_USER] = {"Too many transfers are waiting for the user's bandwidth limit.",
                       "The user's limit on requests per second is reached."},
        [RATE_BUCKET] = {"Too many transfers are waiting for the bucket's bandwidth limit.",
                         "The bucket's limit on requests per second is reached."},
        [RATE_TEAM] = {"Too many transfers are waiting for the account's bandwidth limit.",
                       "The account's limit on requests per second is reached."},
    };
    unsigned factor = usage->is_continuation ? 2 : 1;
    uint64_t deadline_ns = begun_ns + factor * WAIT_NS_MAX - usage->waited_ns;
    struct rate_waiter waiter = {.amount = 1};
    if (!is_full(usage->limiter, account, factor) &&
        await_turn(io, usage, account, &account->requests, &waiter, deadline_ns) == OK)
        return NULL;
    if (account->requests.per_s == 0 ||
        account->bytes.waiters.count > account->requests.waiters.count)
        return refusals[account->scope].of_bytes;
    return refusals[account->scope].of_requests;
}

/* `subjects` has NULL for a scope that needs no decision. */
static void decide(struct io *io, struct rate_usage *usage,
                   const struct rate_subject *const *subjects)
{
    struct rate_account *accounts[RATE_SCOPE_COUNT];
    unsigned count = 0;
    uint64_t begun_ns = io_now_ns(io);
    usage->is_waiting = true;
    pthread_mutex_lock(&usage->limiter->mutex);
    for (enum rate_scope scope = 0; scope < RATE_SCOPE_COUNT && usage->refusal == NULL; scope++) {
        if (subjects[scope] == NULL || holds(usage, scope, subjects[scope]->id))
            continue;
        accounts[count] = hold_account(usage->limiter, scope, subjects[scope], io_now_ns(io));
        usage->refusal = await_admission(io, usage, accounts[count++], begun_ns);
    }
    for (unsigned i = 0; i < count; i++) {
        if (usage->refusal != NULL && i + 1 < count)
            rate_queue_refund(&accounts[i]->requests, 1);
        if (usage->refusal == NULL)
            add_account(usage, accounts[i]);
        else
            accounts[i]->holder_count--;
    }
    pthread_mutex_unlock(&usage->limiter->mutex);
    usage->is_waiting = false;
    uint64_t waited_ns = io_now_ns(io) - begun_ns;
    usage->waited_ns += waited_ns;
    request_note_wait(waited_ns, "a request limit", NULL);
}

bool rate_usage_may_wait(const struct rate_usage *usage,
                         const struct rate_subject subjects[RATE_SCOPE_COUNT])
{
    for (enum rate_scope scope = 0; scope < RATE_SCOPE_COUNT; scope++) {
        if (subjects[scope].id != usage->ids[scope] && rate_limits_are_set(subjects[scope].limits))
            return usage->refusal == NULL;
    }
    return false;
}

bool rate_usage_admit(struct io *io, struct rate_usage *usage,
                      const struct rate_subject subjects[RATE_SCOPE_COUNT])
{
    assert(!usage->is_waiting);
    if (usage->exchange->pacer == NULL) {
        usage->pacer = (struct exchange_pacer){.next_step = next_step,
                                               .await_step = await_step,
                                               .borrow = borrow,
                                               .piece_bytes = EXCHANGE_SEND_BYTES_MAX};
        usage->exchange->pacer = &usage->pacer;
    }
    const struct rate_subject *limited[RATE_SCOPE_COUNT] = {NULL};
    for (enum rate_scope scope = 0; scope < RATE_SCOPE_COUNT; scope++) {
        /* A slow write is authorized again, and a limit that was set meanwhile must not fail it. */
        if (subjects[scope].id == 0 || subjects[scope].id == usage->ids[scope])
            continue;
        usage->ids[scope] = subjects[scope].id;
        copy_name(usage->names[scope], subjects[scope].name);
        if (rate_limits_are_set(subjects[scope].limits))
            limited[scope] = &subjects[scope];
    }
    if (limited[RATE_USER] != NULL || limited[RATE_BUCKET] != NULL || limited[RATE_TEAM] != NULL)
        decide(io, usage, limited);
    return usage->refusal == NULL;
}

void rate_usage_deinit(struct rate_usage *usage)
{
    usage->exchange->pacer = NULL;
    if (usage->account_count == 0)
        return;
    uint64_t read = usage->exchange->body_bytes_read;
    uint64_t unused_bytes = usage->pacer.paid_bytes > read ? usage->pacer.paid_bytes - read : 0;
    pthread_mutex_lock(&usage->limiter->mutex);
    note_started(usage);
    for (unsigned i = 0; i < usage->account_count; i++) {
        rate_queue_refund(&usage->accounts[i]->bytes, unused_bytes);
        usage->accounts[i]->holder_count--;
    }
    pthread_mutex_unlock(&usage->limiter->mutex);
}
