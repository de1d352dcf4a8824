/* The key service of a host: it wraps and unwraps the data keys of objects.
 *
 * A master key wraps each version of a named key, which is stored in the metadata, and a named key
 * wraps data keys (kms/envelope.h). Unwrapped named keys are cached for a bounded time, so most
 * calls do not wait. No version of a named key is ever deleted (I66). */
#pragma once
#include "kms/config.h"
#include "kms/envelope.h"
#include "meta/client.h"
#include "runtime/metrics.h"

struct kms;

enum { KMS_MESSAGE_BYTES = 320, KMS_HOSTS_MAX = 128, KMS_FORMER_KEYS_MAX = 8 };

/* Why a call failed, as "cannot X: cause; remedy". It contains no secret, path or address, so it
 * can be sent to an S3 client. Empty for errors of the metadata service. */
struct kms_failure {
    char message[KMS_MESSAGE_BYTES];
    char detail[KMS_MESSAGE_BYTES]; /* for operators only; may be empty */
};

/* The other hosts. Both functions are called on the home reactor, and are NULL on a single host. */
struct kms_cluster {
    /* Store the ids of all members, including this host, and return their number. */
    uint32_t (*list_hosts)(void *context, uint64_t out_ids[KMS_HOSTS_MAX]);
    bool (*is_coordinator)(void *context);
    void *context;
};

struct kms_options {
    struct meta_client *meta;
    struct metrics *metrics;
    uint64_t host_id;
    const struct kms_secret *generated_key; /* the same on every host; copied */
    const struct kms_secret *former_keys;   /* earlier generated keys; copied */
    uint32_t former_key_count;
    struct kms_config config;
    struct kms_cluster cluster;
};

/* `io` is the home reactor, which must keep running while any other one calls the service. */
struct kms *kms_new(struct io *io, const struct kms_options *options);
/* Load the configured master keys, and begin to watch them and to rewrap in the background. A key
 * that is missing or wrong is logged and is no error. Without this call, only the generated key
 * works. On the home reactor. */
enum err kms_start(struct io *io, struct kms *kms);
/* After task_stop, since `kms` owns the task. Accepts NULL. */
void kms_free(struct kms *kms);

/* The following calls work from every reactor. Their errors, beside those of meta/client.h:
 *
 * ERR_NOT_FOUND    there is no key of that name
 * ERR_LOCKED       the key is disabled
 * ERR_MISMATCH     this host lacks the master key, or Vault refuses; an operator must act
 * ERR_CLOSED       Vault is unreachable or sealed; a retry may succeed
 * ERR_CORRUPT      the envelope is damaged */

/* Draw a data key and append its envelope to *out_envelope, as kms_wrap does. */
enum err kms_new_data_key(struct io *io, struct kms *kms, const struct kms_envelope *fields,
                          struct kms_secret *out_data_key, struct bytes *out_envelope,
                          struct kms_failure *failure);

/* Wrap `data_key` with the current version of the named key, and append the envelope to
 * *out_envelope, which has room for KMS_ENVELOPE_BYTES_MAX. Of `fields`, the mode (S3 or KMS),
 * key_name (empty: KMS_DEFAULT_KEY), context and extra are used. */
enum err kms_wrap(struct io *io, struct kms *kms, const struct kms_envelope *fields,
                  const struct kms_secret *data_key, struct bytes *out_envelope,
                  struct kms_failure *failure);

/* Unwrap the data key of a decoded envelope of mode S3 or KMS. */
enum err kms_open(struct io *io, struct kms *kms, const struct kms_envelope *envelope,
                  struct kms_secret *out_data_key, struct kms_failure *failure);

/* OK if the named key exists and is enabled, or is the default key and not yet created. */
enum err kms_key_check(struct io *io, struct kms *kms, struct slice name,
                       struct kms_failure *failure);

/* Create a named key. ERR_EXISTS; ERR_INVALID: the name is not valid; ERR_LIMIT: too many keys. */
enum err kms_key_create(struct io *io, struct kms *kms, struct slice name,
                        struct kms_failure *failure);
