/* What must hold whatever the operator does with hosts. A violation ends the process. */
#pragma once
#include "run.h"

/* From now on, no replica or acceptor may respond from volumes that have missed one of its earlier
 * responses. The responses are counted outside the drives. NULL ends the watch. */
void oracle_watch_votes(struct run *run);
/* Every member serves, and lists exactly the processes of run->members. */
void oracle_check_members(struct run *run);
/* Start the machine: its server must exit, and leave every file as it was. */
void oracle_expect_refusal(struct run *run, struct machine *machine);
/* Wait until the members are united and fully redundant, then read every key. */
void oracle_expect_health(struct run *run);

/* Write or delete a key through the machine, if it is ready, and read one. The requests may fail.
 * `is_inline`: the object is stored in the metadata, and so on no temporary drive alone. */
void oracle_use(struct run *run, struct machine *machine, bool is_inline);
