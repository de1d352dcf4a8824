/* The oracle for where blocks are stored, while a cluster grows, shrinks and changes its profiles.
 *
 * It compares the committed metadata (sim_committed.h) with the records on the drives
 * (sim_records.h). At every commit it demands that
 * - no sealed volume grants a lease, and none is unsealed;
 * - every live block is in the range of exactly one volume that is neither filling nor retired;
 * - a block that changes its place is complete there, and tolerates no fewer failures than before.
 * A violation ends the process. Sets of hosts are masks with a bit per host of the world. */
#pragma once
#include "sim_committed.h"
#include "sim_records.h"

/* Objects whose key starts with this are in the second class, and all others in STANDARD. */
#define COLD_PREFIX "cold/"
enum { CLASS_STANDARD, CLASS_COLD, CLASSES };

/* A move or a re-encoding. */
struct job_event {
    uint32_t sources, destinations; /* hosts */
};

struct layout_oracle {
    struct world *world;
    struct observer *observer;
    struct drive_views views;

    /* Set by the scenario. */
    struct promised_profile targets[CLASSES];
    struct promised_profile
        floors[CLASSES]; /* the lowest tolerances since the cluster last settled */
    uint32_t destroyed;  /* their drives stay as they were, but are unreachable */
    uint32_t leaving;    /* a removal was requested */
    uint32_t kept;       /* its removal was cancelled since the cluster last settled */
    uint32_t removed;    /* the cluster has reported the removal as complete */

    bool was_lost[HOSTS_MAX][DRIVES_MAX]; /* declared so since the cluster last settled */
    struct job_event last_job;            /* that started or ended */
    uint64_t jobs_started, jobs_ended, jobs_running;
    uint64_t blocks_moved, blocks_reencoded;
};

struct layout_oracle *layout_oracle_new(struct world *world);
/* All hosts must have stopped. */
void layout_oracle_free(struct layout_oracle *oracle);

/* Set the target of a class. A job may lower a block's tolerance to that of any target since the
 * last layout_oracle_settle, because hosts learn of a change at different times. */
void layout_oracle_set_target(struct layout_oracle *oracle, unsigned class,
                              struct promised_profile target);

/* The cluster has converged: earlier targets and losses excuse nothing from now on. */
void layout_oracle_settle(struct layout_oracle *oracle);

/* At any moment: each shard of each live block is on its drive, or on the repair list. */
void layout_oracle_check_records(struct layout_oracle *oracle);

/* No volume names a drive of a host that has exited for its removal, and a removed host has no
 * lease. */
void layout_oracle_check_removed(struct layout_oracle *oracle);

/* The fewest failures of further hosts that any live block survives. */
int layout_oracle_host_tolerance(struct layout_oracle *oracle);

/* Each of the following returns NULL if its condition holds, and otherwise a description that the
 * caller frees. */

/* Every live block has all its shards, on `members` only, with the profile and tolerance of its
 * target. */
char *layout_oracle_find_off_target(struct layout_oracle *oracle, uint32_t members);

/* The drives of `members` hold no record that a move or a re-encoding has superseded. */
char *layout_oracle_find_superseded(struct layout_oracle *oracle, uint32_t members);

/* No slot could move to a drive that holds much less, and less than its host's limit allows,
 * without crowding a host. `slack_bytes` is the difference that the balancer may ignore beyond a
 * fifth of the mean. */
char *layout_oracle_find_imbalance(struct layout_oracle *oracle, uint32_t members,
                                   uint64_t slack_bytes);
