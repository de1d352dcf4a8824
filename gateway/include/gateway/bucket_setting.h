/* Validates the settings of a bucket, which meta/bucket_config.h lists. */
#pragma once
#include "base/bytes.h"
#include "meta/events.h"
#include "meta/features.h"
#include "s3/body.h"
#include "s3/error.h"

/* Why the state of a bucket or of the cluster rules out a valid value. */
struct setting_conflict {
    const char *cause;   /* for administrators */
    enum s3_error error; /* for S3 clients, with the next */
    const char *message; /* NULL: that of the error */
};

struct setting_change {
    const struct bucket *bucket; /* its id is 0 if it is yet to be created */
    enum bucket_config_kind kind;
    struct slice value; /* as stored; empty: not set */
    /* A bit for each kind that the caller will first set to a value that allows this change. */
    uint32_t earlier_kinds;
};

struct setting_validator {
    /* Validates the parsed document and appends the stored form. NULL: it has no such document. */
    enum body_kind body_kind;
    enum s3_error (*encode)(const struct body *body, struct s3_failure *failure, struct bytes *out);
    /* Optional. Sets *conflict if there is one. */
    enum err (*find_conflict)(struct io *io, struct meta_client *meta,
                              const struct setting_change *change,
                              const struct setting_conflict **conflict);
};
extern const struct setting_validator SETTING_VALIDATORS[BUCKET_CONFIG_KIND_MAX + 1]; /* by kind */

/* Sets *out_conflict, to NULL if the change is possible now. */
enum err bucket_setting_check(struct io *io, struct meta_client *meta,
                              const struct setting_change *change,
                              const struct setting_conflict **out_conflict);

/* Validate the XML document that the S3 operation for `kind` takes, and append the value that the
 * operation would store to `out`, which is empty and has room for META_BUCKET_CONFIG_BYTES_MAX.
 * kind  tags, CORS, public access block, lifecycle, object lock, ownership, encryption or website.
 */
enum s3_error bucket_setting_encode(enum bucket_config_kind kind, struct slice document,
                                    struct s3_failure *failure, struct bytes *out);

/* The same for the notification rules of `bucket`, whose destinations must be among `targets`. */
enum s3_error bucket_setting_encode_notification(const struct bucket *bucket, struct slice document,
                                                 const struct event_target_list *targets,
                                                 struct s3_failure *failure, struct bytes *out);

/* Whether a stored public access block, or the bits of the account's, forbid public ACLs. */
bool bucket_setting_blocks_public_acls(struct slice public_access_block, uint8_t of_account);
