/* The replicas of this host as sources for a recovery (meta/range_recovery.h). From the home
 * reactor. */
#pragma once
#include "meta/group.h"
#include "meta/range_recovery.h"

struct kv;
struct lane;
struct meta_server;
struct state;

/* meta_range_sources, but only the running replicas, without any that does not open in time. */
enum err group_list_sources(struct io *io, struct meta_group *root,
                            struct range_source **out_sources, uint32_t *out_count);
/* `server` is valid until the function waits. NULL: it does not run any more. */
typedef enum err group_source_fn(struct io *io, struct meta_server *server, void *context);
/* Run `fn` with the replica of a source, on the home of its group. */
enum err group_source_visit(struct io *io, const struct meta_group *root,
                            const struct range_source *source, group_source_fn *fn, void *context);
/* The end of the replica's log. */
struct meta_position group_source_last(const struct meta_server *server);
/* Read the whole store. ERR_CORRUPT, also after a read error. */
enum err group_source_verify_store(struct io *io, struct lane *lane, struct kv *kv);
/* The other members of the cluster. Returns their number. */
uint32_t group_list_other_hosts(const struct meta_group *root, uint64_t out_hosts[META_HOSTS_MAX]);
