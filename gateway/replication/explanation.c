/* See explanation.h. */
#include "explanation.h"

#include "wire.h"

#include <stdarg.h>
#include <stdio.h>

struct explanation explanation_of(const char *format, ...)
{
    struct explanation explanation = {0};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(explanation.text, sizeof explanation.text, format, arguments); /* can be cut */
    va_end(arguments);
    for (char *c = explanation.text; *c != '\0'; c++) { /* it can quote the target */
        if (*c < ' ' || *c > '~')
            *c = '?';
    }
    return explanation;
}

static struct slice skip_digits(struct slice text)
{
    while (text.bytes > 0 && text.data[0] >= '0' && text.data[0] <= '9')
        text = slice_skip(text, 1);
    return text;
}

bool explanation_is_same(struct slice a, struct slice b)
{
    for (;; a = slice_skip(a, 1), b = slice_skip(b, 1)) {
        a = skip_digits(a);
        b = skip_digits(b);
        if (a.bytes == 0 || b.bytes == 0 || a.data[0] != b.data[0])
            return a.bytes == 0 && b.bytes == 0;
    }
}

static bool has_code(const struct remote *remote, const char *const *codes)
{
    while (*codes != NULL && strcmp(remote->code, *codes) != 0)
        codes++;
    return *codes != NULL;
}
#define HAS_CODE(remote, ...) has_code(remote, (const char *const[]){__VA_ARGS__, NULL})

static bool rejects_credentials(const struct remote *remote)
{
    return HAS_CODE(remote, "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken",
                    "InvalidToken", "AccountProblem", "AllAccessDisabled");
}

bool explanation_is_of_item(const struct remote *remote)
{
    unsigned status = remote->status;
    /* A full target still accepts deletions, which free its space. */
    if (status == 413 || status == 507 ||
        slice_starts_with(slice_of_text(remote->code), SLICE_LITERAL("KMS.")))
        return true;
    /* A response without a code comes from a proxy. */
    return status / 100 == 4 && remote->code[0] != '\0' && status != 408 && status != 412 &&
           status != 429 && !rejects_credentials(remote) &&
           !HAS_CODE(remote, "NoSuchBucket", "RequestTimeTooSkewed", "RequestTimeout",
                     "AuthorizationHeaderMalformed", "IncompleteBody", "BadDigest",
                     "XAmzContentSHA256Mismatch");
}

struct explanation explanation_of_remote(const struct remote *remote,
                                         const struct replication_target *target)
{
    if (remote->status == 0)
        return explanation_of("%.190s; check that it runs, and its address and certificate",
                              remote->cause);
    if (rejects_credentials(remote))
        return explanation_of("the target rejects the credentials (%s); give a valid access key "
                              "and secret, to an existing target with `replication set "
                              "--new-credentials`, and to a site with `site add`",
                              remote->code);
    if (HAS_CODE(remote, "RequestTimeTooSkewed"))
        return explanation_of("the clock of the target differs too much; synchronize both sites");
    if (HAS_CODE(remote, "NoSuchBucket"))
        return explanation_of("the target has no bucket %s; repeat `shale admin replication add` "
                              "to create it",
                              target->bucket);
    if (remote->status == 413)
        return explanation_of("a proxy refuses the size of the request; raise its limit");
    if (remote->status == 507)
        return explanation_of(
            "the target is out of space; add drives there, or free space; deletions that would "
            "free it wait until `shale admin replication skip`");
    if (explanation_is_of_item(remote))
        return explanation_of("%s", remote->cause);
    return explanation_of("%.210s; see the status and the log of the target", remote->cause);
}

struct explanation explanation_of_bucket(const struct heartbeat *heartbeat, const char *bucket)
{
    if (heartbeat->is_read_only)
        return explanation_of("the target bucket %s is read-only, because its site is a standby or "
                              "is switching; replicate to the primary site",
                              bucket);
    if (heartbeat->peer.incarnation == 0)
        return explanation_of(
            "the target has no bucket %s; repeat `shale admin replication add` to create it",
            bucket);
    if (!heartbeat->has_versioning)
        return explanation_of("the target bucket %s has no versioning; enable it there, or repeat "
                              "`shale admin replication add`",
                              bucket);
    if (!heartbeat->may_write)
        return explanation_of(
            "the key lacks s3:ReplicateObject for the bucket %s; allow it at the target", bucket);
    return (struct explanation){0};
}

enum err replication_refuse(struct bytes *out_error, enum err err, const char *format, ...)
{
    char cause[REPLICATION_ERROR_BYTES_MAX / 2];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments); /* can be cut */
    va_end(arguments);
    bytes_append_text(out_error, cause);
    return FAIL(err, "replication: %s", cause);
}
