/* What the files behind meta/range_recovery.h share. */
#pragma once
#include "calls.h"

/* client_propose_to, with a few retries. For commands that may be repeated. */
enum err client_propose_again(struct io *io, struct meta_client *client, uint64_t group,
                              const struct command *command, struct result *out_result);
/* Whether every group has confirmed its entry. Where an available one differs, one step is taken
 * towards agreement. */
bool client_reconcile_entries(struct io *io, struct meta_client *client,
                              const struct range_directory *directory);
