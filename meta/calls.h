/* What the files of the client share. */
#pragma once
#include "entry.h"
#include "meta/ranges.h"
#include "server_calls.h"
#include "state.h"

/* --- calls that find their group --- (rules 7 and 8 of tests/models/split.h)
 *
 * A command or query with a position goes to the owner of that position, and follows splits. Any
 * other goes to the root. */

/* Propose the command and decode its result. The error is the server's, or the verdict, with
 * *out_result filled. ERR_MOVED: the command also needs rows that its group does not own. */
enum err client_propose(struct io *io, struct meta_client *client, const struct command *command,
                        struct result *out_result);
/* The same for commands that answer nothing but a verdict. */
enum err client_command(struct io *io, struct meta_client *client, const struct command *command);
/* Answer a query (query.h) at a linearizable point. `query` is the struct of `type`. ERR_MOVED: it
 * is swept, and the root has split. */
enum err client_query(struct io *io, struct meta_client *client, const struct query_type *type,
                      void *query);

/* --- calls to one group --- (ERR_TIMEOUT comes quickly while a range group is down) */

enum err client_propose_to(struct io *io, struct meta_client *client, uint64_t group,
                           const struct command *command, struct result *out_result);
/* A query with `is_group_local`, whatever the bounds of the group are. */
enum err client_query_at(struct io *io, struct meta_client *client, uint64_t group,
                         const struct query_type *type, void *query);
/* A swept query. ERR_MOVED: the group no longer ends where `range` does. */
enum err client_query_in(struct io *io, struct meta_client *client, const struct key_range *range,
                         const struct query_type *type, void *query);
/* Whether a call to the group is likely to be answered soon. The group comes from client_ranges or
 * from a visit. Does not wait, and neither do the next two. */
bool client_group_is_ready(struct meta_client *client, uint64_t group);
/* Whether this client has seen evidence of a split, such as ERR_MOVED. */
bool client_is_split(const struct meta_client *client);
/* Whether this client knows of a bound between the two positions. */
bool client_separates(struct meta_client *client, struct key_position a, struct key_position b);

/* --- calls to several groups --- (rule 9) */

/* `range` may end later than the group does. Make all calls through `client`, which is valid during
 * the visit only. After ERR_MOVED the group is visited again with its new bounds, so keep nothing
 * from a visit that fails. */
typedef enum err client_visit_fn(struct io *io, struct meta_client *client,
                                 const struct key_range *range, void *context);
/* Visit the owners of [from, to) in key order, and stop at the first error.
 *
 * If the last call that the group answered was not client_query_in, the sweep then asks the group
 * where it ends, and continues there. Every position is therefore covered by a group that owned it
 * after the visit. A child that is visited may have inherited the effect of the visit to its
 * parent. */
enum err client_sweep(struct io *io, struct meta_client *client, struct key_position from,
                      struct key_position to, client_visit_fn *visit, void *context);
/* The same for the owner of one position. *out_range is what the visit has covered, or else the
 * range in which it failed. */
enum err client_visit(struct io *io, struct meta_client *client, struct key_position position,
                      client_visit_fn *visit, void *context, struct key_range *out_range);
/* client_query_in, as such a visit. `out_range` may be NULL. */
enum err client_query_owner(struct io *io, struct meta_client *client, struct key_position position,
                            const struct query_type *type, void *query,
                            struct key_range *out_range);
/* The ranges for best-effort work on each group. They can lack a recent split. */
enum err client_ranges(struct io *io, struct meta_client *client,
                       struct range_directory **out_directory);

/* --- the rest --- */

/* ERR_INVALID: no object can have this key. */
enum err client_check_key(struct slice key);
/* Check `put`, and fill *out_put, a part of `command`, with all but its conditions and protection.
 * The command then needs command_deinit. */
enum err client_describe_put(const struct object_put *put, struct command *command,
                             struct command_put *out_put);
/* End the rename that has locked this key, if any (meta/rename.h). One that is undecided is either
 * aborted or left alone. In the latter case *out_undecided is the stamp of its version, else 0. */
enum err client_settle_rename(struct io *io, struct meta_client *client, struct key_position source,
                              bool aborts, uint64_t *out_undecided);
/* The same, without aborting any, for the range's keys that start with `prefix`. */
enum err client_settle_renames(struct io *io, struct meta_client *client,
                               const struct key_range *range, struct key_position prefix);
/* Help the group to end a lock on keys that start with `locked` (meta/prefix_rename.h). OK: one has
 * ended, or there is none. ERR_BUSY: its rename is still being checked or staged. */
enum err client_end_prefix_lock(struct io *io, struct meta_client *client, uint64_t group,
                                struct key_position locked);
/* Its part for renames between ranges, which tries every such lock. */
enum err client_end_locks_across(struct io *io, struct meta_client *client, uint64_t group,
                                 struct key_position locked);
/* client_end_prefix_lock after the group has refused a read with ERR_LOCKED. OK: read again.
 * *attempts starts at 0 for each read; ERR_BUSY after too many. */
enum err client_await_prefix(struct io *io, struct meta_client *client, uint64_t group,
                             struct key_position locked, unsigned *attempts);
/* client_query for a type that can respond ERR_LOCKED, which this does not. */
enum err client_query_unlocked(struct io *io, struct meta_client *client,
                               const struct query_type *type, void *query);
/* Likewise client_query_in, for a listing. */
struct key_list_query;
enum err client_list_in(struct io *io, struct meta_client *client, const struct key_range *range,
                        struct key_list_query *query);
/* ERR_UNSUPPORTED: the cluster's feature level is lower. Up to the floor nothing is read, because
 * every peer supports that. */
enum err client_require_level(struct io *io, struct meta_client *client, uint32_t required);
/* The same for a kind of configuration, in a command or query that an older host would refuse. */
enum err client_require_config(struct io *io, struct meta_client *client,
                               enum bucket_config_kind kind);
/* A feature level that the cluster is known to have reached; 0 at first. */
_Atomic uint32_t *client_known_level(struct meta_client *client);
/* See meta_client_seal; may be NULL. */
const uint8_t *client_seal_key(const struct meta_client *client);
/* The secret of `identity` as it is stored. */
void client_seal(struct io *io, struct meta_client *client, const struct identity *identity,
                 char out_secret[META_SECRET_TEXT_BYTES]);
/* The name, which is borrowed, and the id of the user in a record of ACCESS_KEY. ERR_CORRUPT. */
enum err client_key_owner(struct slice record, struct slice *out_user, uint64_t *out_user_id);
/* A user's key, its secret as it is stored. ERR_NOT_FOUND. */
enum err client_access_key(struct io *io, struct meta_client *client, struct slice access_key,
                           struct identity *out_identity);
