/* The flags and variables of `shale admin replication`. */
#pragma once
#include <stdbool.h>

/* NULL and false: not given. */
struct replication_flags {
    const char *rate_limit, *region, *storage_class;
    bool deletions, data, no_rule, pause, resume, new_credentials;
    const char *access_key, *secret_key; /* from the environment, which other users cannot see */
};

/* Rows for a table of flags. `field` maps a member of the struct to its FLAG_FIELD, and `add` and
 * `set` are the scopes of those two actions. */
/* clang-format off */
#define REPLICATION_FLAGS(field, add, set)                                                         \
    {.name = "deletions", field(deletions), .scope = (add),                                        \
     .help = "Also replicate permanent deletions of versions, by clients and by lifecycle rules."},\
    {.name = "no-rule", field(no_rule), .scope = (add),                                            \
     .help = "Only define the target, for the rules of PutBucketReplication."},                    \
    {.name = "storage-class", .value = "CLASS", field(storage_class), .scope = (add),              \
     .help = "The storage class of the replicas. By default, a Shale keeps that of each version, " \
             "and another service uses its own default."},                                         \
    {.name = "rate-limit", .value = "RATE", field(rate_limit), .default_text = "off",              \
     .help = "Limit the bytes per second that the cluster sends to this target, such as `10MiB`; " \
             "`off` removes the limit."},                                                          \
    {.name = "region", .value = "REGION", field(region), .default_text = "us-east-1",              \
     .help = "The region of the target."},                                                         \
    {.name = "new-credentials", field(new_credentials), .scope = (set),                            \
     .help = "Replace the stored credentials by those in the environment."},                       \
    {.name = "pause", field(pause), .scope = (set),                                                \
     .help = "Stop sending. Changes are still recorded."},                                         \
    {.name = "resume", field(resume), .scope = (set), .help = "Continue sending."}
#define REPLICATION_VARIABLES(field)                                                               \
    {.variable = "SHALE_TARGET_ACCESS_KEY", field(access_key), .has_file = true,                   \
     .help = "Access key at the target of replication, or root's at the peer of `site add`."},     \
    {.variable = "SHALE_TARGET_SECRET_KEY", field(secret_key), .secret = true,                     \
     .help = "Secret key for SHALE_TARGET_ACCESS_KEY, in `replication` and `site add`."}
/* clang-format on */
