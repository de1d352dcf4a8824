/* A cluster that consists of numbers only, and that carries out what the planner decides. Every job
 * is checked against the promises in plan.h when it starts. */
#pragma once
#include "plan.h"
#include "policy.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

enum { MODEL_DRIVES_MAX = 128, MODEL_RUNNING_MAX = 1024, MODEL_BLOCK_BYTES = 1 << 20 };

struct model {
    struct layout layout; /* host ids are 1, 2 and so on; `drives` is derived */
    struct plan_drive drives[MODEL_DRIVES_MAX];
    uint64_t foreign_bytes[MODEL_DRIVES_MAX]; /* of other files on each drive */
    struct plan_volume *volumes;
    struct plan_job running[MODEL_RUNNING_MAX];
    struct plan_cluster cluster;
    uint32_t volume_capacity;
    struct plan plan; /* of the last round */
    uint64_t random, next_id;
    uint64_t block_bytes;  /* of all volumes */
    uint8_t storage_class; /* that model_write uses; 0 or 1 */

    /* Since model_reset_counts. */
    uint64_t written[WORK_REASONS];
    uint64_t written_by_host[META_HOSTS_MAX + 1];
    uint64_t reencoded, largest_range;
    uint32_t jobs;
};

struct model *model_new(uint64_t seed);
void model_free(struct model *model);
DEFINE_AUTO(model, model_free)

/* Add `count` hosts of `drives` drives each. `zone` is a letter, or 0 for none. */
void model_add_hosts(struct model *model, unsigned count, unsigned drives, uint64_t capacity_bytes,
                     char zone);
/* Add drives to a host, which may have none so far. */
void model_add_drives(struct model *model, uint64_t host, unsigned count, uint64_t capacity_bytes,
                      bool fast);
/* Set the standing of all drives of a host. */
void model_set_host(struct model *model, uint64_t host, enum drive_standing standing, bool online);
/* Write `count` volumes of `bytes` each, or of between half and one and a half times that if
 * `varies`, with the profile and on drives that the placement of new blocks would choose. */
void model_write(struct model *model, unsigned count, uint64_t bytes, bool varies);
/* Derive the targets and the free space, after a change. */
void model_refresh(struct model *model);
/* Plan one round and start its jobs. */
void model_round(struct model *model);
/* Plan and complete jobs, in random order, until none is left. Fails if that does not happen. */
void model_run(struct model *model);
void model_reset_counts(struct model *model);

/* The payload of the shards on a drive, on a host, and on all. */
uint64_t model_drive_bytes(const struct model *model, uint32_t drive);
uint64_t model_host_bytes(const struct model *model, uint64_t host);
uint64_t model_stored_bytes(const struct model *model);
/* The space that all shards take. */
uint64_t model_used_bytes(const struct model *model);
/* All bytes that jobs have written. */
uint64_t model_written(const struct model *model);
/* What the shards of a placement tolerate, without those on lost drives. */
struct tolerance model_tolerance(const struct model *model, const struct plan_placement *placement);
