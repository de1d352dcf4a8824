/* Rules by which objects expire or change their storage class (Amazon S3 User Guide, "Managing the
 * lifecycle of objects").
 * Pure: it says what is due when; who runs it is gateway/expiry.h.
 *
 * The rules of a bucket are stored as the document that GetBucketLifecycleConfiguration answers,
 * which lifecycle_write makes of what a client sent. */
#pragma once
#include "base/bytes.h"
#include "base/own.h"
#include "s3/error.h"
#include "s3/tagging.h"
#include <stdint.h>

enum {
    LIFECYCLE_BYTES_MAX = 60 << 10,
    LIFECYCLE_RULES_MAX = 1000,
    LIFECYCLE_ID_BYTES_MAX = 255,
    LIFECYCLE_TRANSITIONS_MAX = 8, /* of each kind in a rule; Amazon S3 has six target classes */
    LIFECYCLE_NEWER_MAX = 10000,   /* NewerNoncurrentVersions */
    LIFECYCLE_DAYS_MAX = INT32_MAX,
};

struct lifecycle_transition {
    struct slice storage_class;
    uint64_t date_ms; /* 0: `days` counts, which can be 0 */
    uint32_t days;
    uint32_t newer_noncurrent;
};
struct lifecycle_transitions {
    uint32_t count;
    struct lifecycle_transition items[LIFECYCLE_TRANSITIONS_MAX];
};

struct lifecycle_rule {
    struct slice id;
    bool enabled;
    bool is_old; /* Prefix stands in the rule itself, as before there were filters */
    /* The filter: all of it must fit. */
    struct slice prefix;
    struct tag tags[TAG_OBJECT_COUNT_MAX];
    uint32_t tag_count;
    bool has_greater, has_less;
    uint64_t greater, less; /* sizes, exclusive */
    /* The actions; 0: none of the kind. */
    uint32_t days;
    uint64_t date_ms;
    bool all_versions;     /* ExpiredObjectAllVersions: after `days`, the older versions go too */
    uint32_t deleted_days; /* DelMarkerExpiration: the same if the latest is a delete marker */
    bool has_marker, lone_markers; /* ExpiredObjectDeleteMarker is there; it is true */
    uint32_t noncurrent_days, newer_noncurrent;
    uint32_t upload_days;
    struct lifecycle_transitions transitions, noncurrent_transitions;
};

struct lifecycle {
    uint32_t rule_count;
    struct lifecycle_rule *rules;
    struct bytes texts; /* what the rules point into */
    /* x-amz-transition-default-minimum-object-size is varies_by_storage_class. */
    bool minimum_varies;
};
void lifecycle_free(struct lifecycle *lifecycle);
DEFINE_AUTO(lifecycle, lifecycle_free)

/* S3_MALFORMED_XML, S3_INVALID_ARGUMENT, S3_INVALID_REQUEST, S3_NOT_IMPLEMENTED. Whether the
 * storage classes of transitions exist is for the caller to check. */
enum s3_error lifecycle_parse(struct slice document, struct s3_failure *failure,
                              struct lifecycle **out_lifecycle);
/* The same for a client's complete list: the message of an error says which rule has it. */
enum s3_error lifecycle_parse_request(struct slice document, struct s3_failure *failure,
                                      struct lifecycle **out_lifecycle);
/* Put the rule's position and id before the message of `error`, and return that. */
enum s3_error lifecycle_blame(const struct lifecycle_rule *rule, uint32_t index,
                              enum s3_error error, struct s3_failure *failure);
void lifecycle_write(const struct lifecycle *lifecycle, struct bytes *out);
/* Whether a rule goes beyond what Amazon S3 allows in a way that hosts below feature level 15
 * cannot read. */
bool lifecycle_is_extended(const struct lifecycle *lifecycle);
/* Whether a rule, even a disabled one, deletes all versions of a key at once. */
bool lifecycle_deletes_keys(const struct lifecycle *lifecycle);

/* The stored form: the document, behind a marker byte if `minimum_varies` is set. */
void lifecycle_store(const struct lifecycle *lifecycle, struct bytes *out);
/* The document within the stored form, borrowed, and the value of `minimum_varies`. */
struct slice lifecycle_stored_document(struct slice stored, bool *out_minimum_varies);
/* Parse the stored form. Errors as for lifecycle_parse. */
enum s3_error lifecycle_load(struct slice stored, struct lifecycle **out_lifecycle);

/* What a rule looks at. `tags` as stored (s3/tagging.h). */
struct lifecycle_object {
    struct slice key;
    struct slice tags;
    uint64_t bytes;
    uint64_t modified_ms;
    bool is_marker; /* it has no size, so size filters do not exclude it */
};
/* A rule looks at tags, so that they must be known. */
bool lifecycle_needs_tags(const struct lifecycle *lifecycle);

/* When the current version expires, the soonest of all rules, and by which one; 0: never. Days end
 * at midnight; `day_ms` is their length. Of rules with one time, one with `all_versions` wins. */
uint64_t lifecycle_expires_ms(const struct lifecycle *lifecycle,
                              const struct lifecycle_object *object, uint64_t day_ms,
                              const struct lifecycle_rule **out_rule);
/* When all versions of a key expire whose latest version is this delete marker; 0: never. */
uint64_t lifecycle_deleted_expires_ms(const struct lifecycle *lifecycle,
                                      const struct lifecycle_object *marker, uint64_t day_ms);
/* A version that was replaced or deleted at `since_ms`, with `newer` others of that kind after it,
 * has come to its end by the rule that is returned. NULL: it stays. */
const struct lifecycle_rule *lifecycle_ends_noncurrent(const struct lifecycle *lifecycle,
                                                       const struct lifecycle_object *object,
                                                       uint64_t since_ms, uint32_t newer,
                                                       uint64_t day_ms, uint64_t now_ms);
/* The key's only version is this delete marker, and nothing needs it any more. */
bool lifecycle_ends_marker(const struct lifecycle *lifecycle, const struct lifecycle_object *marker,
                           uint64_t day_ms, uint64_t now_ms);
/* When an incomplete upload is aborted, the soonest of all rules, and by which one; 0: never. */
uint64_t lifecycle_aborts_ms(const struct lifecycle *lifecycle, struct slice key,
                             uint64_t created_ms, uint64_t day_ms,
                             const struct lifecycle_rule **out_rule);
bool lifecycle_ends_upload(const struct lifecycle *lifecycle, struct slice key, uint64_t created_ms,
                           uint64_t day_ms, uint64_t now_ms);

/* --- transitions (lifecycle_transition.c) --- */

/* The position of a class among the targets of Amazon's transitions, from 1 for the warmest. 0 for
 * any other name. */
unsigned lifecycle_class_rank(struct slice storage_class);
/* Check the transitions of a rule against each other. S3_INVALID_REQUEST, S3_INVALID_ARGUMENT. */
enum s3_error lifecycle_check_transitions(const struct lifecycle_rule *rule,
                                          struct s3_failure *failure);

/* What a transition looks at besides the object. */
struct lifecycle_age {
    struct slice storage_class; /* the version's present one */
    bool is_noncurrent;
    uint64_t since_ms; /* when it was written, or when it became noncurrent */
    uint32_t newer;    /* noncurrent versions after it */
};
/* The transition to perform now, borrowed from the rules; NULL: none. Of those that are due, the
 * coldest class wins; a custom class has no rank, and wins if it became due last. Nothing moves to
 * a warmer class. */
const struct lifecycle_transition *lifecycle_due_transition(const struct lifecycle *lifecycle,
                                                            const struct lifecycle_object *object,
                                                            const struct lifecycle_age *age,
                                                            uint64_t day_ms, uint64_t now_ms);

/* --- where and when a pass has to look (lifecycle_schedule.c) --- */

enum lifecycle_action { LIFECYCLE_EXPIRE, LIFECYCLE_ABORT, LIFECYCLE_TRANSITION };

/* The prefixes of the enabled rules that have such an action, sorted, and without those that a
 * shorter one covers. `out` has room for one for each rule, and borrows from the rules. Returns
 * their number. */
uint32_t lifecycle_prefixes(const struct lifecycle *lifecycle, enum lifecycle_action action,
                            struct slice *out);
/* No such action falls due for this version or upload after `now_ms` and before the result, which
 * is UINT64_MAX if none ever does. */
uint64_t lifecycle_next_ms(const struct lifecycle *lifecycle, enum lifecycle_action action,
                           const struct lifecycle_object *object, const struct lifecycle_age *age,
                           uint64_t day_ms, uint64_t now_ms);
/* The earliest time at which a version, delete marker or upload from `since_ms` can make such an
 * action due, for itself or for an older version. UINT64_MAX: never. */
uint64_t lifecycle_soonest_ms(const struct lifecycle *lifecycle, enum lifecycle_action action,
                              uint64_t since_ms, uint64_t day_ms);
