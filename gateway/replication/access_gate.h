/* Keeps a version from reaching the standby before an earlier change of users, keys or policies,
 * because a user who was removed could read it there (I275). */
#pragma once
#include "sender.h"

/* Of a site link in one range. Starts zeroed. */
struct access_gate {
    uint64_t copied;  /* the last value of SITE_ROW_ACCESS_COPIED that was read */
    uint64_t counter; /* the standby has every change from before the items up to this one */
    uint64_t awaited, candidate; /* once `copied` reaches the first, the second is such a counter */
};

/* After the version of the job has been read: wait 15 seconds at most until the standby has the
 * earlier changes. ERR_BUSY: it has not, or that is unknown. */
enum err access_gate_pass(struct io *io, struct send_job *job);
