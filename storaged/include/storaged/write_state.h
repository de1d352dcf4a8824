/* Whether new blocks of the standard class can be written. */
#pragma once
#include "storaged/server.h"

struct write_state {
    enum storage_writes state;
    bool is_refused;                  /* STORAGE_WRITES_NO_DRIVES alone can also mean less parity */
    struct redundancy profile, usual; /* of new blocks now, and with all drives */
    uint32_t drives, offline_drives, full_drives;
    bool is_at_quota;   /* the fullest drive of this host */
    const char *text;   /* static; the state in words */
    const char *remedy; /* static; NULL unless the layout needs more than its drives back */
};
/* By the last poll of the drives. Does not wait. From reactor 0. */
struct write_state storage_write_state(struct io *io, const struct storage *storage);
/* The same, including what the metadata replicas have claimed since that poll. */
struct write_state storage_write_state_now(struct io *io, const struct storage *storage);
/* Whether new blocks avoid the drive for its speed. A change calls `drives_changed`. */
bool storage_drive_writes_slowly(const struct storage *storage, const struct drive_id *drive);
/* Whether a start with the same options would find all drives that serve now, and accept the loss
 * of the others. Does not wait. From reactor 0. */
bool storage_can_restart(const struct storage *storage);
