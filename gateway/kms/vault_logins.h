/* The AppRole logins of the whole cluster (I148).
 *
 * By default Vault locks a role for 15 minutes after five wrong secret IDs, whichever hosts sent
 * them. It resets that count after a successful login, or 15 minutes after the last failure. The
 * hosts therefore keep the same count in the metadata, and an attempt is a failure from before it
 * is sent until its result is known. A secret ID that has just failed is sent only while fewer than
 * two failures count, and a new one while fewer than four do, which leaves room for a correction.
 * One that worked at its last use is always sent: its success resets the count. */
#pragma once
#include "base/codec.h"
#include "meta/client.h"

enum {
    VAULT_FAILURE_MEMORY_S = 16 * 60,
    VAULT_FAILURES_MAX = 16,
    VAULT_ACCEPTED_MAX = 400,
};

struct vault_attempt {
    uint64_t id;           /* random */
    uint64_t role, secret; /* truncated SHA-256 hashes */
    uint64_t time_ms;
    bool is_pending;
};

enum vault_outcome {
    VAULT_ACCEPTED,
    VAULT_WRONG,
    VAULT_UNCOUNTED, /* Vault was unreachable, or refused without counting a failure */
};

/* Both lists are oldest first, and drop their oldest entry when full. */
struct vault_logins {
    uint32_t failure_count, accepted_count;
    struct vault_attempt failures[VAULT_FAILURES_MAX];
    uint64_t accepted[VAULT_ACCEPTED_MAX]; /* secrets */
};

/* --- pure functions --- */

/* The stored form (docs/internals/formats.md). */
void vault_logins_walk(struct codec *codec, struct vault_logins *logins);
/* Count the attempt if it may be sent. ERR_LOCKED: it could lead to a lockout. ERR_WOULD_BLOCK:
 * likewise, but another attempt is about to end. */
enum err vault_logins_admit(struct vault_logins *logins, const struct vault_attempt *attempt);
/* Replace an admitted attempt by its outcome. */
void vault_logins_settle(struct vault_logins *logins, const struct vault_attempt *attempt,
                         enum vault_outcome outcome);

/* --- in the metadata; each call ends within a few seconds --- */

/* Whether a login may be sent now. `secret_id` may be NULL. Also true if nothing can be recorded:
 * `meta` is NULL or the metadata is unavailable. */
bool vault_login_begin(struct io *io, struct meta_client *meta, const char *role_id,
                       const char *secret_id, struct vault_attempt *out_attempt);
/* If the outcome cannot be recorded, the attempt remains a failure. */
void vault_login_end(struct io *io, struct meta_client *meta, const struct vault_attempt *attempt,
                     enum vault_outcome outcome);
