/* Reading and changing the replication configuration of a bucket. Every change is a
 * compare-and-swap, so admin routes, S3 operations and provisioning never undo each other. Other
 * errors: meta/client.h. */
#pragma once
#include "gateway/replication_target.h"

struct gateway;

/* A configuration that owns what it refers to. Its members may be changed directly. */
struct replication_draft {
    struct replication_config config;
    struct bytes stored; /* as it was read; empty: the bucket has no links */
    struct kept_bytes *kept;
};
void replication_draft_free(struct replication_draft *draft);
DEFINE_AUTO(replication_draft, replication_draft_free)
enum err replication_draft_load(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                struct replication_draft **out_draft);

/* These copy their arguments. ERR_LIMIT: there are too many links or rules, or a value is too
 * long. */

/* The link gets a random id, and so does the target if it has none. */
enum err replication_draft_add_link(struct io *io, struct replication_draft *draft,
                                    const struct replication_target *target,
                                    struct replication_link **out_link);
enum err replication_draft_set_target(struct replication_draft *draft,
                                      struct replication_link *link,
                                      const struct replication_target *target);
/* Inserts it behind the rules of the same or a higher priority. */
enum err replication_draft_add_rule(struct replication_draft *draft, struct replication_rule rule,
                                    const struct replication_details *details);
void replication_draft_remove_rule(struct replication_draft *draft, uint32_t index);
/* With its rules. Pointers to links become invalid. */
void replication_draft_remove_link(struct replication_draft *draft, uint64_t link_id);

/* The link whose target has this id or URL, or NULL. *out_target borrows from the draft. */
struct replication_link *replication_draft_find(struct replication_draft *draft, const char *name,
                                                struct replication_target *out_target);
/* Append the value that would be stored. ERR_LIMIT. */
enum err replication_draft_encode(const struct replication_draft *draft, struct bytes *out);

/* An error ends the change. It is called again, with a fresh draft, after a concurrent change. */
typedef enum err replication_edit_fn(struct io *io, struct replication_draft *draft, void *context);
/* Load the configuration, edit it, and store it unless it is the same. `out_changed` may be NULL.
 * ERR_NOT_FOUND: the bucket is gone. ERR_INVALID: a rule needs versioning. ERR_LIMIT.
 * ERR_PRECONDITION: others keep changing it. */
enum err replication_change(struct io *io, struct gateway *gateway, uint64_t bucket_id,
                            replication_edit_fn *edit, void *context, bool *out_changed);
/* Append the cause and the remedy of such an error. */
void replication_append_cause(struct bytes *out, enum err err);
