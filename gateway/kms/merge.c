/* See kms/merge.h. */
#include "kms/merge.h"

#include "base/log.h"
#include "runtime/task.h"
#include "service.h"

/* Appends the record that replaces `own`, which may be empty, or nothing if that stays.
 * ERR_MISMATCH: the two conflict. */
typedef enum err merge_fn(const struct kms_report *host, struct slice own, struct slice lost,
                          struct bytes *out);

/* Within an epoch, records do not say which of two master keys came later. A change needs every
 * host to be configured with the new one (I67), so the host's configuration does. */
static bool supersedes(const struct kms_report *host, const struct kms_master *lost,
                       const struct kms_master *own)
{
    if (kms_master_equal(lost, own) || lost->epoch < own->epoch)
        return lost->epoch > own->epoch;
    return kms_master_equal(lost, &host->configured) ||
           (kms_report_holds(host, lost) && !kms_report_holds(host, own));
}

static enum err merge_master(const struct kms_report *host, struct slice own, struct slice lost,
                             struct bytes *out)
{
    struct kms_master ours = {0};
    struct kms_master theirs;
    TRY(kms_master_decode(lost, &theirs));
    if (own.bytes > 0)
        TRY(kms_master_decode(own, &ours));
    if (own.bytes == 0 || supersedes(host, &theirs, &ours))
        bytes_append(out, lost);
    return OK;
}

static enum err merge_version(const struct kms_report *host, struct slice own, struct slice lost,
                              struct bytes *out)
{
    struct kms_key_version ours;
    struct kms_key_version theirs;
    TRY(kms_key_version_decode(lost, &theirs));
    TRY(kms_key_version_decode(own.bytes > 0 ? own : lost, &ours));
    if (ours.created_ms != theirs.created_ms) /* I66 */
        return FAIL(ERR_MISMATCH, "both histories have created a key version");
    if (own.bytes == 0 || supersedes(host, &theirs.master, &ours.master))
        bytes_append(out, lost);
    return OK;
}

/* The catalog may be older than the enabling of a key, but a key that was disabled for a reason
 * must not work again. */
static enum err merge_disabling(const struct kms_report *host, struct slice own, struct slice lost,
                                struct bytes *out)
{
    (void)host;
    struct kms_key ours;
    struct kms_key theirs;
    TRY(kms_key_decode(lost, &theirs));
    TRY(kms_key_decode(own, &ours));
    if (ours.disabled || !theirs.disabled)
        return OK;
    log_warn("kms: disabling a key that was disabled before the recovery name=%s", ours.name);
    ours.disabled = true;
    kms_key_encode(out, &ours);
    return OK;
}

/* A pass of one history has not seen the envelopes of the other. */
static enum err merge_key(const struct kms_report *host, struct slice own, struct slice lost,
                          struct bytes *out)
{
    (void)host;
    struct kms_key ours;
    struct kms_key theirs;
    TRY(kms_key_decode(lost, &theirs));
    TRY(kms_key_decode(own.bytes > 0 ? own : lost, &ours));
    if (own.bytes > 0 && ours.version == theirs.version)
        return OK;
    ours.version = theirs.version > ours.version ? theirs.version : ours.version;
    ours.rewrapped_version = 1;
    kms_key_encode(out, &ours);
    return OK;
}

static enum err merge_kind(struct io *io, struct kms *kms, const struct meta_catalog *catalog,
                           enum setting_kind kind, merge_fn *merge, bool *conflict)
{
    struct slice rows = bytes_slice(&catalog->rows);
    struct slice lost;
    for (uint64_t id = 0; meta_catalog_next_setting(&rows, kind, &id, &lost);) {
        AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
        AUTO_VALUE(bytes) merged = {.max = META_SETTING_BYTES_MAX};
        enum err err = meta_setting_find(io, kms->meta, kind, id, &stored);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        struct slice own = bytes_slice(&stored);
        err = merge(&kms->report, own, lost, &merged);
        *conflict |= err == ERR_MISMATCH;
        if (err != ERR_MISMATCH)
            TRY(err);
        if (merged.bytes > 0)
            TRY(meta_setting_put(io, kms->meta, kind, id, &own, bytes_slice(&merged)));
    }
    return OK;
}

/* The master key comes first, or the coordinator would wrap the versions with the former one. */
enum err kms_merge_catalog(struct io *io, struct kms *kms, const struct meta_catalog *catalog,
                           bool *conflict)
{
    TRY(merge_kind(io, kms, catalog, SETTING_KMS_MASTER, merge_master, conflict));
    TRY(merge_kind(io, kms, catalog, SETTING_KMS_KEY_VERSION, merge_version, conflict));
    TRY(merge_kind(io, kms, catalog, SETTING_KMS_KEY, merge_key, conflict));
    task_wake(io, NULL, kms);
    return OK;
}

enum err kms_merge_disabled(struct io *io, struct kms *kms, const struct meta_catalog *catalog)
{
    bool conflict = false;
    return merge_kind(io, kms, catalog, SETTING_KMS_KEY, merge_disabling, &conflict);
}
