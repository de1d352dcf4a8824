/* The four promises of docs/operate/recovery.md, judged from the client's history and the disks.
 *
 * What the product reports is only ever the subject of a check, and never excuses a loss. A broken
 * promise ends the process. Change these rules only with the manual. */
#pragma once
#include "run.h"

/* 1. No item is older than in a surviving replica or the backup. A version that no client has
 * replaced is readable, unless more of its shards were lost than it has parity. */
void oracle_check_recovered(struct run *run, const struct client_view *view);
/* 2. Every key of a range that has kept its majority can be read, and a sample can be changed. */
void oracle_check_other_ranges(struct run *run, const bool is_served[CHANGES_MAX]);
/* Those items, by index, just after the disaster. */
void oracle_find_served(const struct run *run, bool out_is_served[CHANGES_MAX]);
/* 3. `unreadable` and the status report every listed version that cannot be read. */
void oracle_check_reported(struct run *run, const struct client_view *view);
/* 4. Whatever was readable before `accept` still is, and so are the shards that could restore a
 * listed version. */
void oracle_check_accepted(struct run *run, const struct client_view *before,
                           const struct shard_list *shards_before, const struct client_view *after);
/* Whatever was readable before all hosts were restarted still is. */
void oracle_check_restarted(struct run *run, const struct client_view *before,
                            const struct client_view *after);
