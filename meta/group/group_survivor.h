/* Reads from a surviving replica; see meta/survivor.h. Nothing here waits. */
#pragma once
#include "group_core.h"

/* Assess the outage, and return the replica that is to serve reads, or NULL. `leader` is the one
 * that may by the rule of group_lead.c, or NULL. */
struct meta_server *group_survivor_choose(struct meta_group *group, struct meta_server *leader);
/* Answer the reads that a survivor serves, and refuse the calls that need the lost quorum. */
void group_survivor_answer(struct meta_group *group);
/* After each step of a replica's driver, and before it applies what that step has committed. */
void group_survivor_note_step(struct meta_server *server);
/* A hang begins and ends without any event. */
void group_survivor_note_tick(struct meta_group *group);
/* Whether the group `child` was split off in this process, and so has no earlier history. */
bool group_survivor_saw_split(const struct meta_group *parent, uint64_t child);

/* Before and after the groups shut down: fill in what meta_group_keep_commits has asked for. */
void group_survivor_keep_drives(const struct meta_group *root);
void group_survivor_keep_commits(struct meta_group *root);
