/* ReplicationConfiguration, the document of PutBucketReplication and GetBucketReplication.
 * s3/body.h parses it, and checks everything that does not depend on the bucket.
 *
 * Sources: S3 User Guide, "Replication configuration file elements"; DeleteReplication is
 * MinIO's. */
#pragma once
#include "base/bytes.h"
#include "s3/tagging.h"

enum { S3_REPLICATION_RULES_MAX = 100, S3_REPLICATION_ID_CHARACTERS_MAX = 255 };

/* An optional element with a Status. The numbers are stored. */
enum s3_switch { S3_SWITCH_ABSENT, S3_SWITCH_DISABLED, S3_SWITCH_ENABLED };

/* How a rule was written, which is kept to return it as it was put. Only `replica_modifications`
 * has an effect. */
struct s3_replication_form {
    bool is_old;     /* the first schema: no Filter, Priority or DeleteMarkerReplication */
    bool has_prefix; /* the element, even if it is empty */
    bool has_and;
    bool has_existing, has_deletions; /* the elements, even if they are disabled */
    enum s3_switch replica_modifications, kms_objects;
    bool has_time, has_metrics, has_source_key; /* all are disabled */
    uint32_t time_minutes, metrics_minutes;     /* 0: absent */
};

struct s3_replication_rule {
    struct slice id; /* can be empty */
    bool is_enabled;
    uint32_t priority; /* distinct; in the first schema, it falls from rule to rule */
    struct slice prefix;
    uint32_t tag_count;
    struct tag tags[TAG_OBJECT_COUNT_MAX + 1]; /* the parser needs one more for an empty Tag */
    bool sends_existing, sends_markers, sends_deletions;
    struct slice destination;   /* an ARN */
    struct slice storage_class; /* can be empty */
    struct s3_replication_form form;
};

struct s3_replication {
    struct slice role;
    uint32_t rule_count; /* 1..S3_REPLICATION_RULES_MAX */
    const struct s3_replication_rule *rules;
};

/* Append the document. It has the first schema only if all rules have it. */
void s3_replication_write(const struct s3_replication *replication, struct bytes *out);
