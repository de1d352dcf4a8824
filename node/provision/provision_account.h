/* Accounts in a provisioning plan. A step never changes what belongs to another account than the
 * one that the file gives it. Errors: provision_step.h. */
#pragma once
#include "gateway/account.h"
#include "provision_step.h"

/* Of a STEP_ACCOUNT. */
enum err provision_account_examine(struct step_run *run, enum step_state *out_state);

/* The account of a step. Starts all zero. */
struct step_account {
    bool exists; /* false only until the plan has been applied */
    struct account_id id;
    json_t *stored;  /* a team's record, or NULL */
    json_t *planned; /* the same after the plan */
};
void step_account_deinit(struct step_account *account);
enum err step_account_load(struct step_run *run, struct step_account *account);

/* ERR_INVALID: the group or policy that the step names is a team's, and the step is not. */
enum err provision_account_check_name(struct step_run *run);
/* ERR_INVALID: the bucket is not of the step's account. */
enum err provision_account_check_bucket(struct step_run *run, const struct bucket *bucket);
/* Of a STEP_NEEDS_ALLOWED. */
enum err provision_account_check_allowed(struct step_run *run);

/* Whether the plan's buckets fit into the limits of their accounts. Only the claims of
 * gateway/budget.h enforce those; this finds the conflict before anything has changed.
 * out_error  on any error, "FILE:LINE: subject: cause"; release it with mem_free. */
enum err provision_accounts_check_room(struct io *io, struct node *node,
                                       const struct provision_plan *plan, char **out_error);
