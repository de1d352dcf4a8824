/* The background work behind node/recovery_check.h. On reactor 0. */
#pragma once
#include "check_record.h"
#include "node/health.h"
#include "node/recovery_check.h"

struct checker;

/* *out_checker owns the task, and is set in any case. ERR_BUSY. */
enum err checker_start(struct io *io, struct node *node, struct checker **out_checker);
/* Accepts NULL. */
void checker_free(struct checker *checker);
/* Defined in node.c. NULL until the node serves. */
struct checker *node_checker(struct node *node);

/* The result if it is current, otherwise the progress of the pass that will replace it. */
enum err checker_find(struct io *io, struct node *node, enum recovery_check_state *out_state,
                      struct check_record *out_record);

/* Make health->data unavailable or unknown if the check says so (I124). */
void checker_assess(struct io *io, struct node *node, struct node_health *health);

/* Before the hold is lifted by force: keep the check due if it has no result yet. */
enum err checker_keep_due(struct io *io, struct node *node);

/* The number of key ranges without a leader. Takes two seconds if there is one. */
enum err checker_count_down_ranges(struct io *io, struct node *node, uint32_t *out_count);
