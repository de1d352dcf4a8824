/* What clients were told, compared with what the servers say and with a survey of the disks that
 * are in the bays. The survey reads the segments as `shale fsck` does, without index or map. */
#pragma once
#include "bays.h"

enum { CHASSIS_MAX = 3, OBJECTS_MAX = 64 };

enum object_state { OBJECT_UNCERTAIN, OBJECT_STORED, OBJECT_DELETED };

struct site {
    struct world world; /* has one more machine than hosts, for the survey */
    struct chassis chassis[CHASSIS_MAX];
    enum object_state objects[OBJECTS_MAX];
    unsigned object_count;
};

/* Try to store a new object, or to delete a random one. */
void oracle_put(struct site *site);
void oracle_delete(struct site *site);
/* Whether every host runs and can change the metadata. */
bool oracle_has_quorum(struct site *site);
/* Rule 1: a GET succeeds exactly if the survey can reconstruct the object, and no deleted object
 * exists. Needs a quorum or rule 4. Returns how many stored objects are unreadable. */
unsigned oracle_check_reads(struct site *site);
/* Rule 2: if the status is healthy, which is returned, the survey finds every object intact. */
bool oracle_check_status(struct site *site);
