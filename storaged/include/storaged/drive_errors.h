/* The errors and the latency of each drive, as its own host has counted them. From reactor 0. */
#pragma once
#include "storaged/server.h"

/* With so many unacknowledged errors, a drive counts as failing. */
enum { DRIVE_FAILING_ERRORS = 100 };

struct drive_errors {
    struct drive_id id;
    uint64_t damaged_shards, io_errors; /* in its lifetime */
    uint64_t unacknowledged;            /* of both together */
    uint64_t read_ns, flush_ns;         /* recent means; 0: not measured yet */
};

/* Fills up to `max`, and returns how many. Asks the online hosts, which can take a second. Drives
 * that were not opened, and hosts that do not respond, are left out. */
uint32_t storage_drive_errors(struct io *io, struct storage *storage, struct drive_errors *out,
                              uint32_t max);

/* Durably acknowledge the errors so far of a drive on any host. ERR_NOT_FOUND. ERR_FENCED: it is
 * offline. */
enum err storage_acknowledge_errors(struct io *io, struct storage *storage,
                                    const struct drive_id *id);
