/* The link of a bucket to the other site.
 *
 * Its id is the same at both sites and identifies the bucket within the pair, and a bucket only
 * accepts replicas through a link with its own id. A bucket that is deleted and created again is
 * therefore never mixed with its predecessor (I272). The standby links first. */
#pragma once
#include "gateway/replication_store.h"
#include "site_run.h"

enum site_link_state {
    LINK_ABSENT,
    LINK_ACTIVE,
    LINK_DISCARDED, /* it has no rule: the bucket is being removed, whatever the site's role */
};

struct site_link {
    enum site_link_state state;
    uint64_t id;             /* without a link: the id that it gets if it is this site's own */
    bool is_awaited;         /* active, but the standby has yet to ask for it */
    bool is_paused, is_held; /* held but not paused: an operator has resumed it */
};
/* `out_draft` may be NULL. */
enum err site_link_read(struct io *io, struct site_run *run, const struct bucket *bucket,
                        struct site_link *out_link, struct replication_draft **out_draft);
/* Whether every link is paused, because the sites exchange no settings for now. */
static inline bool site_pauses_links(const struct site_run *run)
{
    return !site_phase_may_send(run->record.phase, run->own.is_recovered);
}
/* Also renews the address and the credentials from the record. ERR_LIMIT: too many links. */
enum err site_link_write(struct io *io, struct site_run *run, const struct bucket *bucket,
                         enum site_link_state state, uint64_t id);

/* Link the bucket, and pause the link until an operator resumes it or it is released. */
enum err site_link_hold(struct site_run *run, const struct bucket *bucket, uint64_t id);
/* Resume a held link, so that the next copy takes the primary's access settings. */
enum err site_link_accept(struct site_run *run, const struct bucket *bucket, uint64_t id);
enum err site_link_release(struct site_run *run, const struct bucket *bucket, uint64_t id);
/* Begin a pass, if the bucket has a link. */
enum err site_link_resync(struct io *io, struct site_run *run, const struct bucket *bucket);
/* The state of a link that `draft` has, in all ranges. */
enum err site_link_status(struct io *io, struct site_run *run, const struct bucket *bucket,
                          const struct replication_draft *draft, uint64_t id,
                          struct link_status *out_status);
/* Whether the bucket has any version, delete marker or snapshot. */
enum err site_find_contents(struct site_run *run, const struct bucket *bucket, bool *out_has_any);
/* Whether a settled standby has versions in the bucket, from its time as the primary, that it may
 * not have sent. ERR_WOULD_BLOCK: not every range can tell yet. */
enum err site_find_unsent(struct site_run *run, const struct bucket *bucket, bool *out_has_unsent);

/* The policy of site_restrict_bucket. */
struct slice site_restricted_policy(void);
bool site_policy_is_restricted(struct slice policy);
/* Let nobody but root use the bucket. */
enum err site_restrict_bucket(struct io *io, struct site_run *run, const struct bucket *bucket);

/* --- site_settle.c --- */

/* Make all buckets read-only. */
enum err site_close_buckets(struct site_run *run);
/* Make all buckets agree with the record, and store that they do. */
enum err site_settle(struct site_run *run);
