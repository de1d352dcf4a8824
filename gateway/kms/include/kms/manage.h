/* Inspecting and changing keys, for the admin API. All functions run on the home reactor. Errors
 * beside those named: kms/kms.h. */
#pragma once
#include "kms/kms.h"
#include "kms/records.h"

/* All keys and their versions, without secrets. It is read in several steps and is no snapshot. */
struct kms_inventory {
    struct kms_master master; /* KMS_PROVIDER_NONE until the first key is created */
    struct kms_key *keys;     /* by rising setting id */
    uint32_t key_count;
    struct kms_inventory_version {
        const struct kms_key *key;
        uint32_t number;
        uint64_t created_ms;
        struct kms_master master;
        bool is_stranded; /* see struct kms_key_version */
    } *versions;          /* by key, then number */
    uint32_t version_count;
    /* Former master keys that a recovery could still need, because a host's catalog or a key range
     * may have versions that they wrap. */
    struct kms_master *retiring;
    uint32_t retiring_count;
};
/* Frees the arrays. */
void kms_inventory_deinit(struct kms_inventory *inventory);
/* *out_inventory is zero-initialized, and must be released after an error too. */
enum err kms_inventory_read(struct io *io, struct kms *kms, struct kms_inventory *out_inventory);

/* Whether the version has yet to be wrapped by the cluster's current master key. */
bool kms_version_is_outdated(const struct kms_inventory *inventory,
                             const struct kms_inventory_version *version);
/* Whether the version cannot be unwrapped and no envelope was found to need it. It stays stored and
 * is rewrapped if its master key returns, but nothing waits for that. */
bool kms_version_is_dormant(const struct kms_inventory *inventory,
                            const struct kms_inventory_version *version);
/* Whether envelopes may still have to be rewrapped with the key's current version. */
bool kms_key_needs_rewrap(const struct kms_inventory *inventory, const struct kms_key *key);
/* The keys that need rewrapping, plus the outdated versions that are not dormant. */
uint32_t kms_rewraps_pending(const struct kms_inventory *inventory);

/* The last report of each member of the cluster. That of this host is current. */
struct kms_reports {
    uint32_t count;
    struct kms_host {
        uint64_t id;
        bool has_reported; /* otherwise `report` is zero */
        struct kms_report report;
    } hosts[KMS_HOSTS_MAX];
};
/* Accepts NULL. */
void kms_reports_free(struct kms_reports *reports);
DEFINE_AUTO(kms_reports, kms_reports_free)
/* Works at every feature level. */
enum err kms_reports_read(struct io *io, struct kms *kms, struct kms_reports **out_reports);
/* The report of one member or gateway. */
enum err kms_report_read(struct io *io, struct kms *kms, uint64_t id, struct kms_host *out_host);

/* The running or last pass over the envelopes; zero if there has been none. */
enum err kms_pass_read(struct io *io, struct kms *kms, struct kms_pass *out_pass);

/* Add a version that becomes the current one. Existing envelopes are rewrapped in the background.
 * Unless `force` is set, the former version must be usable. ERR_LIMIT: too many versions. */
enum err kms_key_rotate(struct io *io, struct kms *kms, struct slice name, bool force,
                        struct kms_failure *failure);

/* Disable or enable a key. Other hosts follow within a few seconds. */
enum err kms_key_set_disabled(struct io *io, struct kms *kms, struct slice name, bool disabled,
                              struct kms_failure *failure);

/* Have all versions wrapped again and all envelopes examined again, in the background. With
 * `force`, first make the configured master key the cluster's even though the former one is
 * missing, and give a new version to each key whose current one needs a missing master key; that
 * fails with ERR_MISMATCH unless all hosts are configured alike. */
enum err kms_rewrap_all(struct io *io, struct kms *kms, bool force, struct kms_failure *failure);
