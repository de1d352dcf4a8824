/* Lifecycle schedules in the state machine (meta/lifecycle_schedule.h). */
#pragma once
#include "change.h"
#include "entry.h"
#include "state.h"

/* After a command has succeeded: record its effect in the schedules of its bucket (I170). */
enum err schedules_note_command(struct change *change, const struct command *command);
/* The range gains keys, which no pass has seen. A failure breaks the change. */
void schedules_drop_all(struct change *change);

/* ERR_NOT_FOUND. With `lane` NULL, from memory or ERR_WOULD_BLOCK. */
enum err state_schedule_find(struct lane *lane, struct state *state, uint64_t bucket_id,
                             enum range_work work, struct lifecycle_schedule *out_schedule);
