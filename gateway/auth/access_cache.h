/* What each reactor has compiled from the metadata, in one cache that is bounded in bytes.
 *
 * Policies and lifecycle rules are found by their text, so they never go stale and equal ones are
 * shared. Keys, sessions, permissions and revocations are *records*, found by name. A request uses
 * a record only if the metadata has confirmed it at most five seconds before the request asked, and
 * since this host last changed any access (I144). One read of the revision of access confirms all
 * records that were loaded under the same revision. Requests that need the same record wait for one
 * load. */
#pragma once
#include "base/cache.h"
#include "context.h"
#include "s3/policy.h"
#include "s3/sigv4.h"

/* `bytes_max` is for all reactors together. */
struct access_cache *access_cache_new(struct io *io, size_t bytes_max);
void access_cache_free(struct access_cache *cache);
/* Users, keys or policies have changed, so every record is loaded again. Any thread. */
void access_cache_forget(struct access_cache *cache);

/* This reactor's entries. */
struct cache *access_cache_entries(struct io *io, const struct context *context);

/* s3_policy_load, but the result is shared with all who ask `entries` for that text. `entries` may
 * be NULL. */
enum s3_error access_cache_policy(struct cache *entries, struct slice text, struct slice bucket,
                                  struct s3_policy **out_policy);

/* --- records --- */

/* When the metadata was last seen to be as a record has it. */
struct confirmation {
    uint64_t expires_ns;
    uint64_t generation; /* the number of calls of access_cache_forget before it */
    uint64_t revision;   /* meta_access_revision; 0: unknown, so it cannot be renewed */
};

/* The first member of each record. */
struct access_record_head {
    struct confirmation confirmed;
    size_t bytes;
    bool depends_on_clock; /* so an equal revision does not confirm it */
};

struct access_record_kind {
    struct cache_kind cached;
    /* Allocate the record, and fill in all but `confirmed`. May wait. */
    enum s3_error (*load)(struct io *io, struct context *context, struct slice name,
                          uint64_t horizon, void **out_record);
};

/* The record is valid until the next wait or use of the cache. The errors are those of `load`, and
 * are not cached: anybody could fill the cache with unknown names. */
enum s3_error access_cache_find(struct io *io, struct context *context,
                                const struct access_record_kind *kind, struct slice name,
                                void **out_record);
/* The same from a load that begins now, for a caller with a reason to doubt the cached record. */
enum s3_error access_cache_reload(struct io *io, struct context *context,
                                  const struct access_record_kind *kind, struct slice name,
                                  void **out_record);
/* That of meta/access_history.h, as recent as a record. */
enum s3_error access_cache_horizon(struct io *io, struct context *context, uint64_t *out_horizon);

/* --- their secrets --- */

/* On the secure heap, which keeps it out of core dumps. */
struct cached_secret {
    struct s3_signing_cache signing;
    char text[];
};
/* Adds its share of the cache to `head->bytes`. S3_SLOW_DOWN: the secure heap is full. */
enum s3_error cached_secret_new(const struct context *context, struct slice text,
                                struct access_record_head *head, struct cached_secret **out_secret);
/* Accepts NULL. */
void cached_secret_free(struct cached_secret *secret);
