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
/* Wait until the machine's server has every drive of its settings in service. */
void oracle_expect_drives(struct run *run, struct machine *machine);
/* Wait until the status on every member has at most warnings. */
void oracle_expect_no_error(struct run *run);
/* A replaced machine has just appeared: wait until every running member reports it. */
void oracle_expect_report(struct run *run, const struct machine *old);
/* Of each line that the machine logs; see run.forbids_emptying. */
void oracle_check_advice(struct run *run, const struct machine *machine, const char *line);
/* In the response to GET /drives: the one that is mounted there, or NULL. Borrowed. */
json_t *oracle_find_drive(const struct admin_response *response, const char *directory);

/* Write or delete a key through the machine, if it is ready, and read one. The requests may fail.
 * `is_inline`: the object is stored in the metadata, and so on no temporary drive alone. */
void oracle_use(struct run *run, struct machine *machine, bool is_inline);
