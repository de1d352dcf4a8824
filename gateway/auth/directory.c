/* See gateway/directory.h and directory_sign_in.h. */
#include "gateway/directory.h"

#include "base/log.h"
#include "base/mem.h"
#include "credentials.h"
#include "directory_names.h"
#include "directory_query.h"
#include "directory_sign_in.h"
#include "gateway/http_trust.h"
#include "gateway/login_limiter.h"
#include "runtime/sync.h"

#include <stdatomic.h>

enum { THREAD_COUNT = 4, SIGN_INS_MAX = 64, PASSWORD_BYTES_MAX = 1024 };
#define SIGN_IN_NS_MAX (10 * IO_NS_PER_S) /* including the wait for a thread */
#define WARNING_INTERVAL_NS IO_NS_PER_S

struct directory {
    const struct directory_options *options;
    struct lane *lane;
    _Atomic uint32_t sign_in_count;
    _Atomic uint64_t next_warning_ns;
};

enum err directory_check(const struct directory_options *options)
{
    AUTO(http_trust) trust = NULL;
    const char *cause = NULL;
    if (options->server == NULL)
        return OK;
    const char *problem = directory_find_problem(options);
    if (problem != NULL) {
        log_error("gateway: cannot use the LDAP settings: %s", problem);
        return ERR_INVALID;
    }
    if (options->ca == NULL || http_trust_load_authorities(options->ca, &trust, &cause) == OK)
        return OK;
    log_error("gateway: cannot load --ldap-ca %s: %s; give a file with certificates in PEM format",
              options->ca, cause);
    return ERR_INVALID;
}

enum err directory_new(struct io *io, const struct directory_options *options,
                       struct directory **out_directory)
{
    struct lane *lane = NULL;
    assert(options->server != NULL);
    TRY(lane_new(io, "ldap", THREAD_COUNT, &lane));
    *out_directory = mem_new(struct directory);
    (*out_directory)->options = options;
    (*out_directory)->lane = lane;
    return OK;
}

void directory_free(struct directory *directory)
{
    if (directory == NULL)
        return;
    assert(directory->sign_in_count == 0);
    lane_free(directory->lane);
    mem_free(directory);
}

struct directory *directory_of(const struct gateway *gateway)
{
    return gateway->options.directory;
}

/* --- running a query --- */

struct call {
    struct directory *directory;
    struct directory_query *query;
    struct signal finished;
    bool is_finished;
};

static void await_lane(struct io *io, void *argument)
{
    struct call *call = argument;
    (void)lane_run(io, call->directory->lane, directory_query_run,
                   call->query); /* a query that has not run has failed */
    call->is_finished = true;
    signal_wake_all(io, &call->finished);
}

/* A wait for a lane cannot be interrupted, so another fiber does it while this one keeps time. */
static void run(struct io *io, struct directory *directory, struct directory_query *query)
{
    struct call call = {.directory = directory, .query = query};
    struct fiber_group group;
    uint64_t deadline_ns = io_now_ns(io) + SIGN_IN_NS_MAX;
    signal_init(&call.finished);
    fiber_group_init(&group);
    enum err err = atomic_fetch_add(&directory->sign_in_count, 1) < SIGN_INS_MAX
                       ? fiber_group_spawn(io, &group, await_lane, &call)
                       : ERR_BUSY;
    while (err == OK && !call.is_finished)
        err = signal_wait(io, &call.finished, deadline_ns);
    if (err != OK)
        directory_query_abort(query);
    fiber_group_wait(io, &group);
    atomic_fetch_sub(&directory->sign_in_count, 1);
    if (err != OK && query->outcome == DIRECTORY_FAILED)
        (void)snprintf(query->cause, sizeof query->cause, "%s",
                       err == ERR_BUSY ? "too many sign-ins are waiting for it"
                                       : "it has not responded in time");
}

static void warn(struct io *io, struct directory *directory, const char *act, const char *cause)
{
    uint64_t due_ns = atomic_load(&directory->next_warning_ns);
    if (io_now_ns(io) >= due_ns &&
        atomic_compare_exchange_strong(&directory->next_warning_ns, &due_ns,
                                       io_now_ns(io) + WARNING_INTERVAL_NS))
        log_warn("gateway: cannot %s the LDAP server %s: %s", act, directory->options->server,
                 cause);
}

enum err directory_look_up(struct io *io, struct directory *directory, struct slice text,
                           struct external_identity *out_identity)
{
    bool is_dn = slice_find(text, '=') < text.bytes;
    AUTO_STRING given = is_dn ? slice_to_text(text) : directory_name_fold(text);
    AUTO_VALUE(directory_query)
    query = {
        .options = directory->options, .name = is_dn ? NULL : given, .dn = given, .typed_name = ""};
    directory_query_init(&query);
    run(io, directory, &query);
    if (query.cause[0] != '\0')
        warn(io, directory, "look up an account on", query.cause);
    if (query.outcome != DIRECTORY_ACCEPTED)
        return query.outcome == DIRECTORY_FAILED ? ERR_IO
               : query.cause[0] != '\0'          ? ERR_MISMATCH
                                                 : ERR_NOT_FOUND;
    *out_identity = query.identity;
    query.identity = (struct external_identity){0};
    return OK;
}

/* --- signing in --- */

/* Every name of an account counts towards one limit, which no access key shares. */
struct throttle {
    struct login_limiter *limiter;
    struct slice peer;
    uint64_t now_ms;
};

static char *limiter_key(const char *name)
{
    return mem_format("LDAP %s", name != NULL ? name : "");
}

/* A throttled guess must not reach the directory, where it would help to lock the account. */
static bool may_bind(void *context, const char *name)
{
    const struct throttle *throttle = context;
    AUTO_STRING key = limiter_key(name);
    return !login_limiter_refuses(throttle->limiter, throttle->peer, slice_of_text(key),
                                  throttle->now_ms);
}

/* A bind without a password is anonymous, and succeeds (RFC 4513 §5.1.2). Some servers end a
 * password at a NUL. */
static bool is_password(struct slice text)
{
    return text.bytes > 0 && text.bytes <= PASSWORD_BYTES_MAX && slice_find(text, 0) == text.bytes;
}

static enum s3_error admit(struct io *io, struct context *context,
                           const struct directory_query *query)
{
    const char *found = query->identity.name;
    AUTO_STRING key = limiter_key(found != NULL ? found : query->name);
    struct login_attempt attempt = {.peer = context->exchange->peer,
                                    .access_key = slice_of_text(key),
                                    .key_exists = found != NULL,
                                    .is_correct = query->outcome == DIRECTORY_ACCEPTED};
    enum err err = query->outcome == DIRECTORY_THROTTLED
                       ? ERR_LIMIT
                       : login_limiter_admit(io, context->gateway->logins, &attempt);
    if (err == ERR_LIMIT)
        return S3_FAIL_SAY(&context->failure, S3_SLOW_DOWN,
                           "Too many sign-ins have failed; retry in %d seconds.",
                           LOGIN_KEY_INTERVAL_MS / 1000);
    return err == OK ? S3_OK
                     : S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                                   "The user name or the password is wrong.");
}

enum s3_error directory_sign_in(struct io *io, struct context *context, struct slice name,
                                struct slice password, struct external_identity *out_identity)
{
    struct directory *directory = context->gateway->options.directory;
    if (directory == NULL)
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                           "LDAP is not configured on this server; see --ldap-server.");
    if (!directory->options->allows_plaintext)
        TRY(credentials_require_privacy(context));
    AUTO_STRING folded = directory_name_is_plain(name) ? directory_name_fold(name) : NULL;
    AUTO_STRING typed = slice_to_text(name);
    struct throttle throttle = {.limiter = context->gateway->logins,
                                .peer = context->exchange->peer,
                                .now_ms = io_now_ns(io) / IO_NS_PER_MS};
    AUTO_VALUE(directory_query)
    query = {.options = directory->options,
             .name = folded,
             .typed_name = typed,
             .password = password,
             .may_bind = may_bind,
             .context = &throttle};
    directory_query_init(&query);
    if (folded == NULL || !is_password(password))
        query.outcome = DIRECTORY_REFUSED;
    else if (!may_bind(&throttle, folded))
        query.outcome = DIRECTORY_THROTTLED;
    else
        run(io, directory, &query);
    if (query.cause[0] != '\0')
        warn(io, directory, "sign in through", query.cause);
    if (query.outcome == DIRECTORY_FAILED)
        return S3_FAIL_SAY(&context->failure, S3_SERVICE_UNAVAILABLE,
                           "The LDAP directory is unavailable; the server's log has the cause.");
    TRY(admit(io, context, &query));
    *out_identity = query.identity;
    query.identity = (struct external_identity){0};
    return S3_OK;
}
