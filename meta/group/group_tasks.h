/* The side of meta/range_tasks.h that a group calls. */
#pragma once
#include "group_core.h"

/* The leader has applied this batch: wake the tasks that wait for it. */
void group_tasks_note_batch(struct meta_group *group, const struct applied_batch *batch);
