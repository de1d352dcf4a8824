/* The gateway's parts of a replication configuration (meta/replication.h): the target of a link and
 * the details of a rule. The encodings are in docs/internals/formats.md.
 *
 * Functions with `out_error` append the cause and the remedy of a failure to it, as a phrase that
 * can follow "cannot X: " and has no secret. It needs room for REPLICATION_ERROR_BYTES_MAX. */
#pragma once
#include "meta/replication.h"

enum {
    REPLICATION_ERROR_BYTES_MAX = 1024,
    REPLICATION_ID_BYTES_MAX = 36,
    REPLICATION_CA_BYTES_MAX = 16 << 10,
    REPLICATION_KEY_BYTES_MAX = 128,
    REPLICATION_SEALED_BYTES_MAX = 320,
    REPLICATION_RATE_MIN = 64 << 10, /* a server drops clients that are much slower */
    REPLICATION_RULE_ID_BYTES_MAX = 1024,
    REPLICATION_ANNOTATION_BYTES_MAX = 511,
};

/* The numbers are stored. */
enum replication_target_kind { REPLICATION_TO_SHALE = 1, REPLICATION_TO_S3 = 2 };

struct replication_target {
    enum replication_target_kind kind;
    char id[REPLICATION_ID_BYTES_MAX + 1]; /* letters, digits and '-'; never changes */
    bool https;
    char address[256]; /* HOST[:PORT] */
    char bucket[META_BUCKET_NAME_BYTES_MAX + 1];
    char region[64];
    struct slice ca;           /* PEM; empty: the system's authorities */
    struct slice credentials;  /* from replication_credentials_seal */
    uint64_t bytes_per_second; /* of the whole cluster; 0: no limit */
    bool is_paused;
    bool is_held;         /* the site has paused it, and only an operator resumes it (I275) */
    bool ends_with_rules; /* MinIO's API created it, so DeleteBucketReplication removes it */
    /* How a client has spelled the settings, for it to read back. Replication ignores it. */
    char annotation[REPLICATION_ANNOTATION_BYTES_MAX + 1];
};

/* ERR_LIMIT. */
enum err replication_target_encode(struct bytes *out, const struct replication_target *target);
/* It borrows from `value`. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err replication_target_decode(struct slice value, struct replication_target *out_target);

/* Set `https`, `address` and `bucket` from http[s]://HOST[:PORT]/BUCKET. ERR_INVALID. */
enum err replication_target_set_url(struct replication_target *target, const char *url,
                                    struct bytes *out_error);
/* That URL, for the caller to free. */
char *replication_target_url(const struct replication_target *target);
/* Whether both have the same URL. */
bool replication_target_is_same(const struct replication_target *a,
                                const struct replication_target *b);
/* Check the id, which may still be empty, the region, the CA and the rate. ERR_INVALID. */
enum err replication_target_check(const struct replication_target *target, struct bytes *out_error);

/* --- credentials --- */

/* Declare it with AUTO_VALUE, so that it is erased. */
struct replication_credentials {
    char access_key[REPLICATION_KEY_BYTES_MAX + 1], secret_key[REPLICATION_KEY_BYTES_MAX + 1];
};
void replication_credentials_deinit(struct replication_credentials *credentials);
/* Accepts NULL keys. ERR_INVALID. */
enum err replication_credentials_set(struct replication_credentials *credentials,
                                     const char *access_key, const char *secret_key,
                                     struct bytes *out_error);
/* Bind them to the target's URL, so that nobody can direct a stored secret to another server. `out`
 * has room for REPLICATION_SEALED_BYTES_MAX. */
void replication_credentials_seal(struct io *io, const struct meta_client *meta,
                                  const struct replication_target *target,
                                  const struct replication_credentials *credentials,
                                  struct bytes *out);
/* ERR_MISMATCH: the cluster has lost the key that sealed them. */
enum err replication_credentials_open(const struct meta_client *meta,
                                      const struct replication_target *target,
                                      struct replication_credentials *out_credentials);

/* --- rules --- */

struct replication_details {
    struct slice id;
    uint32_t priority;          /* of the matching rules of a link, the highest applies */
    struct slice storage_class; /* at the target; empty: that of the version */
    struct slice extension;     /* for what only the S3 API shows; nothing else reads it */
};
/* ERR_LIMIT. */
enum err replication_details_encode(struct bytes *out, const struct replication_details *details);
/* They borrow from `value`, which may be empty. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err replication_details_decode(struct slice value, struct replication_details *out_details);
