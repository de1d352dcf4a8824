/* See rate_limiter.h. */
#include "rate_limiter.h"

#include "base/mem.h"
#include "meta/rate_limits.h"

#include <pthread.h>

enum {
    CHAIN_COUNT = 1024,
    PIECE_BYTES_MIN = 64 << 10,
    PIECES_PER_S_MIN = 64, /* at which larger pieces are used */
    WAITERS_MAX = 256,     /* each holds a request slot and memory that others need */
};
#define BURST_NS (IO_NS_PER_S / 2)
#define BACKLOG_NS_MAX (20 * IO_NS_PER_S) /* twice this is below the read timeouts of clients */

struct rate_account {
    struct rate_account *next;
    enum rate_scope scope;
    struct rate_subject subject;            /* with the limits that the latest request has seen */
    uint64_t requests_due_ns, bytes_due_ns; /* when all that was charged is paid for */
    uint32_t holder_count;
    uint32_t starting_count; /* holders that have transferred nothing yet */
};

struct rate_limiter {
    pthread_mutex_t mutex;
    struct rate_account *chains[CHAIN_COUNT];
};

struct rate_limiter *rate_limiter_new(void)
{
    struct rate_limiter *limiter = mem_new(struct rate_limiter);
    pthread_mutex_init(&limiter->mutex, NULL);
    return limiter;
}

void rate_limiter_free(struct rate_limiter *limiter)
{
    if (limiter == NULL)
        return;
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

/* --- accounts, under the mutex --- */

static bool is_idle(const struct rate_account *account, uint64_t now_ns)
{
    return account->holder_count == 0 && account->requests_due_ns <= now_ns &&
           account->bytes_due_ns <= now_ns;
}

/* An idle account equals a new one, so it is reused for any subject. Only the limits that are in
 * use at one time therefore take memory. The caller becomes a holder. */
static struct rate_account *hold_account(struct rate_limiter *limiter, enum rate_scope scope,
                                         const struct rate_subject *subject, uint64_t now_ns)
{
    struct rate_account **chain = &limiter->chains[subject->id % CHAIN_COUNT];
    struct rate_account *found = NULL;
    for (struct rate_account *account = *chain; account != NULL; account = account->next) {
        bool matches = account->scope == scope && account->subject.id == subject->id;
        if (matches || (found == NULL && is_idle(account, now_ns)))
            found = account;
    }
    if (found == NULL) {
        found = mem_new(struct rate_account);
        found->next = *chain;
        *chain = found;
    }
    found->scope = scope;
    found->subject = *subject;
    found->holder_count++;
    return found;
}

static uint64_t duration_ns(uint64_t amount, uint64_t per_s)
{
    return amount * IO_NS_PER_S / per_s;
}

static void advance(uint64_t *due_ns, uint64_t now_ns, uint64_t amount, uint64_t per_s)
{
    if (per_s != 0)
        *due_ns = (*due_ns > now_ns ? *due_ns : now_ns) + duration_ns(amount, per_s);
}

static size_t piece_bytes_of(const struct rate_account *account)
{
    uint64_t per_s = account->subject.limits.bytes;
    size_t bytes = EXCHANGE_SEND_BYTES_MAX;
    while (per_s != 0 && bytes > PIECE_BYTES_MIN && per_s / bytes < PIECES_PER_S_MIN)
        bytes /= 4;
    return bytes;
}

/* How far a clock may be ahead when each of its waiters advances it by `step_ns`. */
static uint64_t backlog_ns_max(uint64_t step_ns, bool is_continuation)
{
    uint64_t ns = BURST_NS + WAITERS_MAX * step_ns;
    return (ns < BACKLOG_NS_MAX ? ns : BACKLOG_NS_MAX) * (is_continuation ? 2 : 1);
}

static bool lacks_requests(const struct rate_account *account, bool is_continuation,
                           uint64_t now_ns)
{
    uint64_t step_ns = duration_ns(1, account->subject.limits.requests);
    return account->requests_due_ns >
           now_ns + (is_continuation ? backlog_ns_max(step_ns, true) : BURST_NS);
}

/* Requests that arrive together have not been charged yet, so each counts as one piece. */
static bool lacks_bytes(const struct rate_account *account, bool is_continuation, uint64_t now_ns)
{
    uint64_t step_ns = duration_ns(piece_bytes_of(account), account->subject.limits.bytes);
    uint64_t backlog_ns = account->bytes_due_ns > now_ns ? account->bytes_due_ns - now_ns : 0;
    return backlog_ns + account->starting_count * step_ns >
           backlog_ns_max(step_ns, is_continuation);
}

static const char *find_refusal(const struct rate_account *account, bool is_continuation,
                                uint64_t now_ns)
{
    const struct rate_limits *limits = &account->subject.limits;
    bool is_user = account->scope == RATE_USER;
    if (limits->requests != 0 && lacks_requests(account, is_continuation, now_ns))
        return is_user ? "The user's limit on requests per second is reached."
                       : "The bucket's limit on requests per second is reached.";
    if (limits->bytes != 0 && lacks_bytes(account, is_continuation, now_ns))
        return is_user ? "Too many transfers are waiting for the user's bandwidth limit."
                       : "Too many transfers are waiting for the bucket's bandwidth limit.";
    return NULL;
}

/* --- exchanges --- */

static void delay_until(struct exchange_pacer *pacer, uint64_t due_ns)
{
    if (due_ns > pacer->ready_ns + BURST_NS)
        pacer->ready_ns = due_ns - BURST_NS;
}

static void note_started(struct rate_usage *usage)
{
    while (usage->started_count < usage->account_count)
        usage->accounts[usage->started_count++]->starting_count--;
}

static void charge_bytes(struct io *io, struct exchange_pacer *pacer, size_t bytes)
{
    struct rate_usage *usage = CONTAINER_OF(pacer, struct rate_usage, pacer);
    uint64_t now_ns = io_now_ns(io);
    pthread_mutex_lock(&usage->limiter->mutex);
    note_started(usage);
    for (unsigned i = 0; i < usage->account_count; i++) {
        struct rate_account *account = usage->accounts[i];
        advance(&account->bytes_due_ns, now_ns, bytes, account->subject.limits.bytes);
        delay_until(pacer, account->bytes_due_ns);
    }
    pthread_mutex_unlock(&usage->limiter->mutex);
}

static bool holds(const struct rate_usage *usage, enum rate_scope scope, uint64_t id)
{
    for (unsigned i = 0; i < usage->account_count; i++)
        if (usage->accounts[i]->scope == scope && usage->accounts[i]->subject.id == id)
            return true;
    return false;
}

/* Takes the caller's hold on the account. */
static void charge_request(struct rate_usage *usage, struct rate_account *account, uint64_t now_ns)
{
    delay_until(&usage->pacer, account->requests_due_ns);
    advance(&account->requests_due_ns, now_ns, 1, account->subject.limits.requests);
    if (usage->account_count == RATE_ACCOUNTS_HELD_MAX) {
        account->holder_count--;
        return;
    }
    usage->accounts[usage->account_count++] = account;
    account->starting_count++;
    if (account->subject.limits.bytes == 0 && usage->pacer.ready_ns <= now_ns)
        return;
    if (usage->exchange->pacer == NULL || piece_bytes_of(account) < usage->pacer.piece_bytes)
        usage->pacer.piece_bytes = piece_bytes_of(account);
    usage->pacer.charge = charge_bytes;
    usage->exchange->pacer = &usage->pacer;
}

/* `subjects` has NULL for a scope that needs no decision. */
static void decide(struct rate_usage *usage, const struct rate_subject *const *subjects,
                   uint64_t now_ns)
{
    struct rate_account *accounts[RATE_SCOPE_COUNT];
    unsigned count = 0;
    pthread_mutex_lock(&usage->limiter->mutex);
    for (enum rate_scope scope = 0; scope < RATE_SCOPE_COUNT && usage->refusal == NULL; scope++) {
        if (subjects[scope] == NULL || holds(usage, scope, subjects[scope]->id))
            continue;
        accounts[count] = hold_account(usage->limiter, scope, subjects[scope], now_ns);
        usage->refusal = find_refusal(accounts[count++], usage->is_continuation, now_ns);
    }
    for (unsigned i = 0; i < count; i++) {
        if (usage->refusal == NULL)
            charge_request(usage, accounts[i], now_ns);
        else
            accounts[i]->holder_count--;
    }
    pthread_mutex_unlock(&usage->limiter->mutex);
}

bool rate_usage_admit(struct io *io, struct rate_usage *usage,
                      const struct rate_subject subjects[RATE_SCOPE_COUNT])
{
    const struct rate_subject *limited[RATE_SCOPE_COUNT] = {NULL};
    for (enum rate_scope scope = 0; scope < RATE_SCOPE_COUNT; scope++) {
        /* A slow write is authorized again, and a limit that was set meanwhile must not fail it. */
        if (subjects[scope].id == 0 || subjects[scope].id == usage->admitted[scope])
            continue;
        usage->admitted[scope] = subjects[scope].id;
        if (rate_limits_are_set(subjects[scope].limits))
            limited[scope] = &subjects[scope];
    }
    if (limited[RATE_USER] != NULL || limited[RATE_BUCKET] != NULL)
        decide(usage, limited, io_now_ns(io));
    return usage->refusal == NULL;
}

void rate_usage_deinit(struct rate_usage *usage)
{
    if (usage->account_count == 0)
        return;
    usage->exchange->pacer = NULL;
    pthread_mutex_lock(&usage->limiter->mutex);
    note_started(usage);
    for (unsigned i = 0; i < usage->account_count; i++)
        usage->accounts[i]->holder_count--;
    pthread_mutex_unlock(&usage->limiter->mutex);
}
