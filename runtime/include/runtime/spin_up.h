/* Disks that may spin down (--drive-sleep). Linux does not report that without privileges, so the
 * first write after a pause is assumed to wait for the spindle. */
#pragma once
#include "runtime/io.h"

/* Longer than the interval of any periodic write to a drive that is in use. */
#define SPIN_DOWN_NS_MIN (30 * IO_NS_PER_S)
/* A disk that takes longer to wake counts as hanging. */
#define SPIN_UP_NS_MAX (30 * IO_NS_PER_S)
