/* Remembers the access that each provisioning file has granted, and withdraws what the file no
 * longer declares (I692).
 *
 * A grant (plan_grants.h) is recorded before it is made, and forgotten after it is withdrawn, so
 * the next attempt completes one that was interrupted. The file with which hosts start is one file,
 * whatever its name. Any other is known by its name. What several files grant ends when it has left
 * them all.
 *
 * Errors: meta/client.h; ERR_PRECONDITION after a concurrent change. */
#pragma once
#include "plan_grants.h"
#include "provision_step.h"
#include "provision_version.h"

/* Starts all zero, and then does nothing. */
struct provision_ledger {
    json_t *declared; /* of plan_grants */
    struct short_digest file, version;
    enum version_occasion occasion;
    bool spares_presets; /* as in the plan */
    bool is_of_hosts;    /* it is the file with which they start */
    bool is_open;        /* provision_ledger_open has succeeded */
    char *cause;         /* of a failure, or NULL */
};
/* Does nothing if the plan has no file. */
void provision_ledger_init(struct provision_ledger *ledger, const struct provision_plan *plan);
void provision_ledger_deinit(struct provision_ledger *ledger);

/* Record the declared grants, unless it is a preview. Without a file the ledger stays
 * closed, and the next two do nothing. */
enum err provision_ledger_open(struct io *io, struct node *node, struct provision_ledger *ledger,
                               bool is_preview);
/* Before a step that differs is applied at a start. ERR_INVALID, with run->cause: it decides
 * access, and another version of the file is in force. */
enum err provision_ledger_check(struct step_run *run, const struct provision_ledger *ledger);
/* After the steps: withdraw what is not declared, and enable what is declared again unless its item
 * is a key of `skipped`. The array `changes` gets a line for each change. A failure of one grant
 * does not hold up the others, unless it is one that passes. */
enum err provision_ledger_settle(struct io *io, struct node *node, struct provision_ledger *ledger,
                                 bool is_preview, const json_t *skipped, json_t *changes);
