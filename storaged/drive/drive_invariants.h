/* What holds for a drive whenever its mutex is free. */
#pragma once
#include "drive.h"

/* In the simulator, assert all of it; otherwise do nothing. Call it after a change, without the
 * mutex. */
void drive_assert_valid(struct drive *drive);
