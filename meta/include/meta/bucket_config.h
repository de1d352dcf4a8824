/* What a bucket stores besides its objects: at most one value of each kind, in the gateway's
 * encoding (docs/internals/formats/rows.md). */
#pragma once
#include <stdbool.h>
#include <stdint.h>

enum config_property {
    /* A new value can restrict access or lead to deletions. Like a deletion, it is accepted when
     * the metadata is short of space. */
    CONFIG_RESTRICTS = 1 << 0,
    /* The catalog has it, so its latest value survives a recovery (meta/catalog.h). */
    CONFIG_IN_CATALOG = 1 << 1,
    /* Authorization reads it, so sites keep its former values (meta/access_history.h). */
    CONFIG_HAS_HISTORY = 1 << 4,
    /* It says who may make a request. */
    CONFIG_AUTHORIZES = 1 << 2 | CONFIG_RESTRICTS | CONFIG_IN_CATALOG | CONFIG_HAS_HISTORY,
    /* It protects versions: it can be changed but not removed, and no recovery weakens it. */
    CONFIG_PERMANENT = 1 << 3 | CONFIG_IN_CATALOG,
};

/* Every kind, as X(kind, number, level, properties, site_name):
 * number      is stored, so it never changes; a new kind takes the next one
 * level       the feature level from which it can be set (I30); 4: always
 * properties  of enum config_property
 * site_name   its name in the protocol between sites
 * A standby gets the kinds of the first list from its primary, and applies them in this order. */
/* clang-format off */
#define SHARED_BUCKET_CONFIGS(X)                                                                   \
    X(BUCKET_CONFIG_PUBLIC_ACCESS, 5, 4, CONFIG_AUTHORIZES, "public_access")                       \
    X(BUCKET_CONFIG_POLICY, 4, 4, CONFIG_AUTHORIZES, "policy") /* as the client gave it */         \
    X(BUCKET_CONFIG_OWNERSHIP, 8, 4, CONFIG_AUTHORIZES, "ownership")                               \
    X(BUCKET_CONFIG_ACL, 9, 4, CONFIG_AUTHORIZES, "acl") /* of the bucket itself */                \
    /* one byte: enum bucket_versioning, never 0 */                                                \
    X(BUCKET_CONFIG_VERSIONING, 3, 4, CONFIG_PERMANENT, "versioning")                              \
    X(BUCKET_CONFIG_OBJECT_LOCK, 7, 4, CONFIG_PERMANENT, "object_lock") /* lock_default */         \
    X(BUCKET_CONFIG_ENCRYPTION, 11, 8, CONFIG_IN_CATALOG, "encryption")                            \
    X(BUCKET_CONFIG_SLASHES, 21, 13, CONFIG_RESTRICTS, "slashes") /* slash_rule */                 \
    X(BUCKET_CONFIG_LIMITS, 22, 13, CONFIG_RESTRICTS, "limits")                                    \
    X(BUCKET_CONFIG_TAGS, 1, 4, CONFIG_HAS_HISTORY, "tags") /* policies can test them */           \
    X(BUCKET_CONFIG_CORS, 2, 4, CONFIG_RESTRICTS | CONFIG_IN_CATALOG, "cors")                      \
    X(BUCKET_CONFIG_WEBSITE, 13, 8, CONFIG_IN_CATALOG, "website")                                  \
    X(BUCKET_CONFIG_LIFECYCLE, 6, 4, CONFIG_RESTRICTS | CONFIG_IN_CATALOG, "lifecycle")            \
    X(BUCKET_CONFIG_CLASS, 10, 7, 0, "class") /* one byte, never 0 */                              \
    X(BUCKET_CONFIG_NOTIFICATION, 12, 8, 0, "notification")
#define LOCAL_BUCKET_CONFIGS(X)                                                                    \
    X(BUCKET_CONFIG_SPLITS, 14, 11, 0) /* one byte: enum bucket_splits, never 0 */                 \
    /* The state machine itself writes the next two (meta/bucket_snapshots.h). */                  \
    X(BUCKET_CONFIG_SNAPSHOTS, 15, 11, CONFIG_IN_CATALOG)                                          \
    X(BUCKET_CONFIG_GENERATION, 16, 11, 0) /* exists while a snapshot is being taken */            \
    X(BUCKET_CONFIG_SNAPSHOT_SCHEDULE, 17, 11, CONFIG_IN_CATALOG)                                  \
    X(BUCKET_CONFIG_REPLICATION, 18, 11, CONFIG_RESTRICTS | CONFIG_IN_CATALOG)                     \
    /* one byte, 1: only replication changes the bucket's objects */                               \
    X(BUCKET_CONFIG_READ_ONLY, 19, 11, CONFIG_RESTRICTS | CONFIG_IN_CATALOG)                       \
    X(BUCKET_CONFIG_RESTORE, 20, 11, 0) /* exists while a snapshot is being restored */
#define BUCKET_CONFIGS(X) SHARED_BUCKET_CONFIGS(X) LOCAL_BUCKET_CONFIGS(X)

#define AS_KIND(kind, number, ...) kind = number,
#define AS_ONE(...) +1 /* NOLINT(bugprone-macro-parentheses): a term of a sum */
enum bucket_config_kind { BUCKET_CONFIGS(AS_KIND) };
enum { BUCKET_CONFIG_KIND_MAX = BUCKET_CONFIGS(AS_ONE) };
enum { SHARED_SETTING_COUNT = SHARED_BUCKET_CONFIGS(AS_ONE) };
#undef AS_KIND
#undef AS_ONE
/* clang-format on */

struct bucket_setting {
    enum bucket_config_kind kind;
    uint32_t level, properties;
    const char *site_name; /* NULL: each site has its own */
};
extern const struct bucket_setting BUCKET_SETTINGS[BUCKET_CONFIG_KIND_MAX]; /* in the order above */

/* `kind` may be any stored number. An unknown one has a row of zeros. */
const struct bucket_setting *bucket_setting_of(enum bucket_config_kind kind);
bool bucket_config_has(enum bucket_config_kind kind, enum config_property property);
