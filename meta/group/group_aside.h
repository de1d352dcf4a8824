/* Replicas that no longer run, as sources for the recovery of a key range (I121).
 *
 * A replica that has missed a split can be all that remains of the child, although its own group
 * has superseded or replaced it. It is therefore deleted only once all ranges have been seen to
 * serve. From the root's home; the two functions that delete, from the group's. */
#pragma once
#include "meta/range_recovery.h"
#include "offline_log.h"
#include "runtime/sync.h"

struct kv_provider;
struct meta_group;
struct state;

struct aside_replica {
    struct list_node node;
    char *directory;
    struct range_source source;
    uint64_t store_bytes;
    bool is_usable, is_corrupt; /* neither: it belongs to another history */
};

struct group_asides {
    struct list replicas;            /* that were examined, the latest last */
    struct fiber_mutex mutex;        /* held while a store is open */
    _Atomic(struct fiber *) sweeper; /* other reactors only compare it with NULL */
    bool needs_sweep;
};

void group_asides_init(struct group_asides *asides);
void group_asides_deinit(struct group_asides *asides);

/* Append them to an array of sources, unless all ranges serve. `unusable` is as in
 * meta_range_sources. */
enum err group_aside_add_sources(struct io *io, struct meta_group *root,
                                 struct range_source **sources, uint32_t *count,
                                 struct bytes *unusable);
/* Append those of other groups than the root whose log is damaged, even if all ranges serve. */
enum err group_aside_add_damaged(struct io *io, struct meta_group *root,
                                 struct range_source **sources, uint32_t *count);
/* Of such a source. Lives as long as the root. */
struct aside_replica *group_aside_find(const struct meta_group *root,
                                       const struct range_source *source);

/* The store of a replica that does not run. The caller fills in the first three fields. */
struct stopped_store {
    struct kv_provider *provider;
    const char *directory;
    uint64_t replica_id;
    struct lane *lane;
    struct kv *kv;
    struct state *state;
    struct key_range range;
    uint64_t kept_term;
};
/* Follow it with stopped_store_deinit, also after an error. */
enum err stopped_store_open(struct io *io, struct stopped_store *store);
void stopped_store_deinit(struct stopped_store *store);

typedef enum err aside_fn(struct io *io, const struct offline_log *log,
                          const struct stopped_store *store, void *context);
/* Open the replica for the duration of `use`. After ERR_CORRUPT it is no longer listed. */
enum err group_aside_read(struct io *io, struct meta_group *root, struct aside_replica *replica,
                          aside_fn *use, void *context);

/* Rename the closed replica in `path` to ASIDE_REMOVED beside `directory`, and sweep. */
enum err group_aside_remove(struct io *io, struct meta_group *group, const char *directory,
                            const char *path);
/* Delete the removed replicas of all groups in the background, as soon as all ranges serve. */
void group_aside_sweep(struct io *io, struct meta_group *group);

/* The end of the intact entries of a stopped replica, or the position of its store if later. */
struct meta_position group_source_reach(const struct meta_offline_log *log, struct state *state);
/* Set `kept_at` from the other fields and from the state_kept_term of the source's store. */
void group_source_date_kept_rows(const struct meta_group *root, uint64_t kept_term,
                                 struct range_source *source);
