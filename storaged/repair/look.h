/* The coordinator's snapshot of drives and volumes, and the state of a volume's slots in it. */
#pragma once
#include "storage.h"

/* What a look at drives and volumes found. */
struct look {
    struct drive_page *drives;
    struct volume_page *volumes;
};

/* Slots of a volume, a bit each. */
struct slots {
    uint32_t absent; /* their drive does not serve */
    uint32_t lost;   /* and will not */
    uint32_t drains;
    int spare; /* shards that may still be lost; negative: unreadable now */
};

/* Read the drives and the volumes from the metadata. Call look_deinit also after a failure. */
enum err look_now(struct io *io, struct storage *storage, struct look *out);
/* Free the pages of a snapshot. */
void look_deinit(struct look *look);
/* k + m. */
unsigned slots_of(const struct volume *volume);
/* Which slots of the volume are offline, lost or draining. */
struct slots judge_slots(struct storage *storage, const struct look *look,
                         const struct volume *volume);
