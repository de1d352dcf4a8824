/* Keeps the replicas of superseded incarnations from ever running again (meta/incarnation.h). */
#pragma once
#include "group_reconcile.h"

/* At the start, before any replica is opened: determine the host's incarnation, record it on the
 * drives, and set aside the replicas that it supersedes, which leave the survey. Errors as
 * meta_incarnation_load; ERR_FENCED: the drives know of a newer one than the caller does. */
enum err group_fence_survey(struct io *io, struct reconciler *reconciler,
                            struct group_survey *survey);

/* The same for a drive that was added or came back. OK: its replica, if it still has one, may be
 * opened. ERR_FENCED: the drive supersedes the running group, which is fenced now. Any other error
 * is the drive's. */
enum err group_fence_drive(struct io *io, struct reconciler *reconciler, struct group_drive *drive);

/* Fence all groups of this host if one of these replicas conflicts with its leader (I426). False:
 * none does, or nobody would act on it. */
bool group_fence_conflict(struct io *io, struct reconciler *reconciler);
