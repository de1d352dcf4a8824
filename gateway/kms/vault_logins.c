/* See vault_logins.h. */
#include "vault_logins.h"

#include "base/encode.h"
#include "base/mem.h"
#include "base/secret_file.h"
#include "meta/settings.h"

#include <openssl/sha.h>

enum {
    VERSION = 1,
    SETTING_ID = 0, /* among the reports of the hosts, whose ids are never 0 */
    FAILURES_BEFORE_REPEAT_MAX = 2,
    FAILURES_BEFORE_NEW_MAX = 4,
    PENDING_MS_MAX = 10 * 1000,
    UPDATE_MS_MAX = 3000,
    POLL_MS = 50,
};
static_assert(8 + VAULT_FAILURES_MAX * 33 + VAULT_ACCEPTED_MAX * 8 <= META_SETTING_BYTES_MAX);

void vault_logins_walk(struct codec *codec, struct vault_logins *logins)
{
    codec_version(codec, VERSION);
    CODEC_NUMBER(codec, logins->failure_count, VAULT_FAILURES_MAX);
    for (uint32_t i = 0; i < logins->failure_count; i++) {
        struct vault_attempt *failure = &logins->failures[i];
        codec_u64(codec, &failure->id);
        codec_u64(codec, &failure->role);
        codec_u64(codec, &failure->secret);
        codec_u64(codec, &failure->time_ms);
        CODEC_NUMBER(codec, failure->is_pending, 1);
    }
    CODEC_NUMBER(codec, logins->accepted_count, VAULT_ACCEPTED_MAX);
    for (uint32_t i = 0; i < logins->accepted_count; i++)
        codec_u64(codec, &logins->accepted[i]);
}

/* In either direction, so that a wrong clock cannot make a failure permanent. */
static bool is_within(const struct vault_attempt *a, const struct vault_attempt *b, uint64_t ms)
{
    return (a->time_ms > b->time_ms ? a->time_ms - b->time_ms : b->time_ms - a->time_ms) < ms;
}

static bool is_running(const struct vault_attempt *failure, const struct vault_attempt *now)
{
    return failure->is_pending && is_within(failure, now, PENDING_MS_MAX);
}

/* Remove the attempt itself and, with `resets`, the ended attempts of its role. */
static void remove_failures(struct vault_logins *logins, const struct vault_attempt *attempt,
                            bool resets)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < logins->failure_count; i++) {
        struct vault_attempt failure = logins->failures[i];
        if (failure.id != attempt->id &&
            !(resets && failure.role == attempt->role && !is_running(&failure, attempt)))
            logins->failures[kept++] = failure;
    }
    logins->failure_count = kept;
}

static void add_failure(struct vault_logins *logins, struct vault_attempt attempt, bool is_pending)
{
    if (logins->failure_count == VAULT_FAILURES_MAX)
        memmove(logins->failures, logins->failures + 1, --logins->failure_count * sizeof attempt);
    attempt.is_pending = is_pending;
    logins->failures[logins->failure_count++] = attempt;
}

static uint32_t find_accepted(const struct vault_logins *logins, uint64_t secret)
{
    uint32_t at = 0;
    while (at < logins->accepted_count && logins->accepted[at] != secret)
        at++;
    return at;
}

static void remove_accepted(struct vault_logins *logins, uint32_t at)
{
    if (at < logins->accepted_count)
        memmove(logins->accepted + at, logins->accepted + at + 1,
                (--logins->accepted_count - at) * sizeof logins->accepted[0]);
}

enum err vault_logins_admit(struct vault_logins *logins, const struct vault_attempt *attempt)
{
    uint32_t count = 0;
    bool is_remembered = false, is_repeat = false, is_undecided = false;
    for (uint32_t i = 0; i < logins->failure_count; i++) {
        const struct vault_attempt *failure = &logins->failures[i];
        if (failure->role != attempt->role || failure->id == attempt->id)
            continue;
        count++;
        is_remembered |= is_within(failure, attempt, VAULT_FAILURE_MEMORY_S * UINT64_C(1000));
        is_repeat |= failure->secret == attempt->secret;
        is_undecided |= is_running(failure, attempt);
    }
    bool has_worked = !is_repeat && find_accepted(logins, attempt->secret) < logins->accepted_count;
    if (is_remembered && !has_worked &&
        count >= (is_repeat ? FAILURES_BEFORE_REPEAT_MAX : FAILURES_BEFORE_NEW_MAX))
        return is_undecided ? ERR_WOULD_BLOCK : ERR_LOCKED;
    remove_failures(logins, attempt, !is_remembered);
    add_failure(logins, *attempt, true);
    return OK;
}

void vault_logins_settle(struct vault_logins *logins, const struct vault_attempt *attempt,
                         enum vault_outcome outcome)
{
    remove_failures(logins, attempt, outcome == VAULT_ACCEPTED);
    if (outcome == VAULT_UNCOUNTED)
        return;
    remove_accepted(logins, find_accepted(logins, attempt->secret));
    if (outcome == VAULT_WRONG) {
        add_failure(logins, *attempt, false);
        return;
    }
    if (logins->accepted_count == VAULT_ACCEPTED_MAX)
        remove_accepted(logins, 0);
    logins->accepted[logins->accepted_count++] = attempt->secret;
}

/* --- in the metadata --- */

/* Admit the attempt if `outcome` is NULL, and otherwise settle it. */
static enum err update_once(struct io *io, struct meta_client *meta,
                            const struct vault_attempt *attempt, const enum vault_outcome *outcome)
{
    AUTO_VALUE(bytes) before = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) after = {.max = META_SETTING_BYTES_MAX};
    struct vault_logins logins = {0};
    enum err err = meta_setting_find(io, meta, SETTING_KMS_HOST, SETTING_ID, &before);
    struct slice expected = bytes_slice(&before);
    if (err != ERR_NOT_FOUND) {
        struct codec reader = codec_reader(expected);
        TRY(err);
        vault_logins_walk(&reader, &logins);
        TRY(codec_finish(&reader, "Vault logins"));
    }
    if (outcome == NULL)
        TRY(vault_logins_admit(&logins, attempt));
    else
        vault_logins_settle(&logins, attempt, *outcome);
    struct codec writer = codec_writer(&after);
    vault_logins_walk(&writer, &logins);
    return meta_setting_put(io, meta, SETTING_KMS_HOST, SETTING_ID, &expected, bytes_slice(&after));
}

/* False: other hosts keep the attempt from being recorded. */
static bool update(struct io *io, struct meta_client *meta, const struct vault_attempt *attempt,
                   const enum vault_outcome *outcome)
{
    if (meta == NULL)
        return true;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + UPDATE_MS_MAX * IO_NS_PER_MS);
    bool is_contended = false;
    enum err err;
    do {
        err = update_once(io, meta, attempt, outcome);
        is_contended |= err == ERR_WOULD_BLOCK || err == ERR_PRECONDITION;
    } while ((err == ERR_WOULD_BLOCK || err == ERR_PRECONDITION) && io_sleep_ms(io, POLL_MS) == OK);
    (void)io_set_deadline(io, former_ns); /* a value, not a result */
    return err == OK || (err != ERR_LOCKED && !is_contended);
}

static uint64_t fingerprint(const char *role_id, const char *secret_id)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char *text = mem_format("shale vault login %s %s", role_id, secret_id != NULL ? secret_id : "");
    (void)SHA256((const uint8_t *)text, strlen(text), digest); /* it returns `digest` */
    secret_free(text);
    return load_u64(digest);
}

bool vault_login_begin(struct io *io, struct meta_client *meta, const char *role_id,
                       const char *secret_id, struct vault_attempt *out_attempt)
{
    *out_attempt = (struct vault_attempt){.role = fingerprint(role_id, NULL),
                                          .secret = fingerprint(role_id, secret_id),
                                          .time_ms = io_wall_ms(io)};
    io_random(io, &out_attempt->id, sizeof out_attempt->id);
    return update(io, meta, out_attempt, NULL);
}

void vault_login_end(struct io *io, struct meta_client *meta, const struct vault_attempt *attempt,
                     enum vault_outcome outcome)
{
    (void)update(io, meta, attempt, &outcome); /* see the header */
}
