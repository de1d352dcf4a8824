/* Host removals in the state machine (meta/removal.h). */
#pragma once
#include "change.h"
#include "entry.h"
#include "meta/removal.h"
#include "state.h"

/* In both directions (base/codec.h). */
void host_removals_walk(struct codec *codec, struct host_removals *removals);
/* The value of SETTING_HOST_REMOVALS; empty for generation 0. */
void host_removals_encode(const struct host_removals *removals, struct bytes *out);
/* The value of a SETTING_HOST_TOMBSTONE. ERR_CORRUPT, ERR_UNSUPPORTED. */
enum err host_tombstone_decode(struct slice value, struct host_tombstone *out_tombstone);

/* ERR_FENCED: the command would give a drive or a lease to a removed host, give a slot to a
 * stopping one, or undrain a leaving one. Runs before the command's own checks. */
enum err removal_check_command(struct change *change, const struct command *command);

/* See meta_removals_find. */
enum err state_removals_find(struct lane *lane, struct state *state,
                             struct host_removals *out_removals);
/* See meta_removals_next_volume. */
enum err state_removals_next_volume(struct lane *lane, struct state *state, uint64_t from,
                                    uint64_t *out_volume);
/* Report the drives of leaving hosts as draining. Their rows stay unchanged, so that a cancelled
 * removal keeps the drains that an operator began. */
enum err state_removals_mark_drives(struct lane *lane, struct state *state,
                                    struct drive_page *drives);
