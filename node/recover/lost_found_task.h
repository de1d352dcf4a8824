/* The background task behind node/lost_found.h. Each host searches the replicas that it has set
 * aside, and then the coordinator searches the records of all drives. On reactor 0. */
#pragma once
#include "base/codec.h"
#include "node/node.h"

/* Its owner is the node. */
extern const struct task_type LOST_FOUND_TASK;
enum err lost_found_start(struct io *io, struct node *node, struct kv_provider *kv);
/* Before the hold is lifted: record whether that ends the search early. */
enum err lost_found_note_acceptance(struct io *io, struct node *node);

/* The value of SETTING_LOST_FOUND: a finished search of a host's replicas, or of the records. */
struct search_report {
    uint64_t recovery;          /* a hash of the recovery state that it was made for */
    uint64_t sources;           /* a hash of the paths of the replicas, or of the hosts' reports */
    uint32_t drive_count;       /* online when it began */
    uint64_t failed, postponed; /* as in struct rescue */
};
/* In both directions, and safe on any bytes. */
void search_report_walk(struct codec *codec, struct search_report *report);
