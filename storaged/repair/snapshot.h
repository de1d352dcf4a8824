/* The cluster in the terms of the planner (plan.h), read from the metadata and from what this host
 * knows of the drives. On the home reactor. */
#pragma once
#include "plan.h"
#include "size_cache.h"
#include "topology_state.h"

enum { SNAPSHOT_DRIVE_SLOTS = 4 * PLAN_DRIVES_MAX };

struct snapshot {
    struct plan_cluster cluster;
    /* drives[i] is records->drives[i]. One more, which is lost, stands for unknown drives. */
    struct drive_page *records;
    char names[PLAN_DRIVES_MAX][PLAN_NAME_BYTES]; /* of the drives */
    struct plan_drive drives[PLAN_DRIVES_MAX];
    uint16_t drive_slots[SNAPSHOT_DRIVE_SLOTS]; /* a hash table by id; index + 1, or 0 */
    uint64_t hosts[PLAN_SITES_MAX];             /* node ids, by the number in a site */
    uint32_t host_count;
    struct layout layout;

    struct volume_list *list; /* keeps the rows alive */
    struct plan_volume *volumes;
    const struct volume **rows; /* of `volumes` */
    uint64_t saved_bytes;       /* in them, by compression; padded */
    struct plan_job *running;
    const struct volume **job_rows; /* of `running`: in repair, or filling */
    bool is_outdated;               /* a job ended meanwhile, and is missing from `running` */
};

/* Accepts NULL. */
void snapshot_free(struct snapshot *snapshot);
DEFINE_AUTO(snapshot, snapshot_free)

/* Takes `records`, also on failure. The volume map and the layout are used as this host has them.
 * The planner's `is_stable`, `stages` and `seed` are left to the caller. Errors: meta/client.h. */
enum err snapshot_take(struct io *io, struct storage *storage, struct drive_page *records,
                       struct size_cache *sizes, struct snapshot **out_snapshot);

/* The index of a volume in `volumes`; UINT32_MAX if it is not there. */
uint32_t snapshot_find(const struct snapshot *snapshot, uint64_t volume);

/* The number of a host in sites; 0 for an unknown host. */
uint32_t snapshot_host(const struct snapshot *snapshot, uint64_t node_id);

/* The targets of all classes for this layout and these drives, which belong to `snapshot` or are
 * hypothetical variants of its own. */
void snapshot_targets(const struct storage *storage, const struct snapshot *snapshot,
                      const struct layout *layout, const struct plan_drive *drives,
                      struct plan_target out_targets[STORAGE_CLASS_COUNT]);

/* --- snapshot_unreadable.c --- */

/* On the coordinator: mark the volumes that have unreadable blocks, those that an earlier volume
 * can restore, and those whose stranded blocks are worth another job. */
enum err snapshot_note_unreadable(struct io *io, struct storage *storage,
                                  struct snapshot *snapshot);
