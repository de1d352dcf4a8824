/* Two clusters as a pair of sites: a primary, and a read-only standby with all its buckets, users
 * and settings (docs/reference/sites.md; rules 16 to 18 of tests/models/replication.h).
 *
 * The role is one record in the root. Commands only change that record; a task on the root's leader
 * then makes the buckets agree with it, contacts the peer and, at the standby, copies the settings.
 * Everything but site_serve runs on the home reactor. */
#pragma once
#include "gateway/gateway.h"

#include <jansson.h>

struct site;

struct site_options {
    struct gateway *gateway;
    struct meta_client *meta;
    struct kms *kms;
    const struct http_transport *transport;
    struct metrics *metrics;
    uint8_t cluster_id[16];
    bool is_single_process; /* so no other one caches users */
    bool (*is_coordinator)(void *context);
    /* As in struct gateway_options. */
    enum err (*find_lost)(struct io *io, void *context, const char *bucket,
                          const struct object *version, bool *out_is_lost);
    /* For the recovery points: whether they may expire, and whether the drives are almost full. */
    bool (*may_delete)(void *context);
    bool (*lacks_space)(struct io *io, void *context);
    void *context;
};

/* *out_site is set also on failure. */
enum err site_start(struct io *io, const struct site_options *options, struct site **out_site);
/* Frees it. Accepts NULL. */
void site_stop(struct io *io, struct site *site);

/* Respond if this is a request of another site. On any reactor. Accepts a NULL site. */
bool site_serve(struct io *io, struct site *site, struct exchange *exchange);

/* The response of GET /site (docs/reference/admin-api.json). Errors: meta/client.h. */
enum err site_status(struct io *io, struct site *site, json_t **out_status);
/* The latest "replicated up to" of a site link that has a backlog; UINT64_MAX outside a pair.
 * Its queue is not ordered by time, so only the time of the pair is certain. Accepts NULL. */
enum err site_link_time_max(struct io *io, struct site *site, uint64_t *out_ms);

/* --- unreadable versions (I268), on the coordinator --- */

/* Whether this host runs the task of a paired site. Does not wait. */
bool site_is_active(const struct site *site);

/* Unless it is checked and none is unreadable, a standby reports no progress. */
struct site_data {
    bool is_checked;
    uint64_t unreadable;           /* versions, without those that only snapshots have */
    uint64_t unreadable_in_points; /* versions that only recovery points have */
};
void site_note_data(struct site *site, struct site_data data);

enum { SITE_RESEND_MAX = 16 };
/* Add a version to the array `versions`. */
void site_list_version(json_t *versions, const char *bucket, struct slice key, uint64_t stamp);
/* Ask the peer to send up to SITE_RESEND_MAX again. ERR_IO and ERR_INVALID: it did not agree. */
enum err site_ask_resend(struct io *io, struct site *site, json_t *versions);

/* --- commands ---
 *
 * ERR_INVALID: refused, and *out_cause has the cause and the remedy, for the caller to free. Other
 * errors: meta/client.h. */

struct site_pairing {
    const char *peer_url, *own_url;
    const char *peer_ca, *own_ca; /* PEM, or NULL */
    const char *access_key, *secret_key;
    bool allows_http;
};
/* Make the peer this site's standby, or renew the URLs and credentials of an existing pair. */
enum err site_add(struct io *io, struct site *site, const struct site_pairing *pairing,
                  char **out_cause);
/* Begin a planned switch, on the primary. */
enum err site_switch(struct io *io, struct site *site, char **out_cause);
/* End a switch that has not handed over, or undo a promotion of which the peer cannot know. The
 * site then returns to its newest recovery point, and is the standby again. */
enum err site_cancel(struct io *io, struct site *site, char **out_cause);
struct site_promotion {
    uint64_t point_ms; /* of the recovery point; 0: the newest. With one, a primary returns too */
    bool keeps_everything; /* that has arrived, instead */
    bool merges;           /* the unsent writes of the former primary, when it returns */
    bool is_dry_run;       /* only find out whether it would be refused */
};
/* Become the primary of a new epoch, without contact, and begin to return to a recovery point. */
enum err site_promote(struct io *io, struct site *site, struct site_promotion promotion,
                      char **out_cause);
struct site_acceptance {
    struct slice bucket;    /* or NULL */
    bool opens_all_buckets; /* at the primary, without a bucket */
    bool is_dry_run;
};
/* End a review. At the standby: accept the users of a promoted primary (site_review.h), or its
 * access settings for a held bucket. At the primary: confirm the grants that a return has made wait
 * (site_waiting.h). */
enum err site_accept(struct io *io, struct site *site, struct site_acceptance request,
                     char **out_cause);
/* End the pair on this side, without contact. */
enum err site_remove(struct io *io, struct site *site, char **out_cause);
/* Give up a bucket of the standby that the primary does not have. */
enum err site_discard(struct io *io, struct site *site, struct slice bucket, char **out_cause);

/* Let a point that is set aside expire. */
enum err site_discard_point(struct io *io, struct site *site, struct slice name, char **out_cause);

enum { SITE_KEEP_S_MAX = 30 * 86400 };
struct site_keep {
    uint64_t seconds;
    bool is_root; /* nobody else may shorten it, because the other site chooses the users */
};
enum err site_keep_points(struct io *io, struct site *site, struct site_keep keep,
                          char **out_cause);
/* GET /site/points, /site/changes and /site/unshared, which fill the object `response`. */
struct site_query {
    uint64_t since_ms; /* or 0 */
    struct slice bucket, after;
    uint64_t after_stamp;
    struct slice point; /* for site_merge, as is the next */
    bool is_dry_run;
    json_t *response;
};
typedef enum err site_query_fn(struct io *io, struct site *site, const struct site_query *query,
                               char **out_cause);
site_query_fn site_list_points, site_list_changes, site_list_unshared;
/* POST /site/merge: copy one page of the writes that a point has set aside into their bucket. */
site_query_fn site_merge;
