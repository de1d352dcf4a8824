/* What the calls for paths and prefixes share (meta/paths.h, meta/prefix_rename.h). */
#pragma once
#include "calls.h"

/* client_propose_to, for a client that has a guard. */
enum err client_propose_guarded(struct io *io, struct meta_client *client, uint64_t group,
                                const struct command *command, struct result *out_result);
/* Check the guard, if there is one, of a caller that has locked its prefixes in all ranges.
 * ERR_PRECONDITION. */
enum err client_check_guard(struct io *io, struct meta_client *client, uint64_t bucket_id);

/* Pass the open files under the source to `examine`. No other is opened while the source is
 * locked. */
enum err client_examine_open_files(struct io *io, struct meta_client *client,
                                   const struct prefix_rename *request, prefix_examine_fn *examine,
                                   void *context, bool *out_has_any);
/* meta_prefix_rename_across for a valid request. A deletion has no `copy`, and renews itself. */
enum err client_prefix_across(struct io *io, struct meta_client *client,
                              const struct prefix_rename *request, prefix_examine_fn *examine,
                              prefix_copy_fn *copy, void *context, uint64_t *out_count);
