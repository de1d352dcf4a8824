/* The groups of the key ranges in this process. The root group owns them.
 *
 * Each is a `struct meta_group` like the root, with or without a replica here. It gets the root's
 * options, drives and leaving hosts, and reaches its peers through the root's (group_envelope.h).
 * A host learns of a group from its drives, the root's directory, a caller, a split, or a heartbeat
 * of another host. It opens the group in the background and keeps it until the root stops.
 *
 * A range_group belongs to the home of its group (group_reactor.h), and group_ranges to that of
 * the root, except for what is constant, atomic or marked otherwise. */
#pragma once
#include "group_aside.h"
#include "group_core.h"
#include "group_of_range.h"
#include "meta/ranges.h"

enum {
    /* The directory's, and as many again that a recovery has replaced. */
    RANGE_GROUPS_MAX = 2 * META_RANGES_MAX,
    RANGE_TABLE_SLOTS = 2 * RANGE_GROUPS_MAX,
    RANGE_LANES_MAX = 2 * META_DRIVES_MAX,
};

struct range_group {
    struct group_ranges *ranges;
    uint64_t id;
    struct meta_group *group;
    _Atomic bool is_open;      /* its drives were surveyed, and its fibers run */
    bool is_attached;          /* it takes messages and requests */
    _Atomic bool is_listed;    /* in the directory, when that was last read */
    _Atomic bool is_set_aside; /* and shut down; this and the next two: group_retire.h */
    _Atomic bool is_retired;
    _Atomic uint64_t lease_until_ns; /* boot_clock_ns */
    struct range_hints hints;
    struct range_drives *next_drives; /* that arrived before it was open, or NULL */
    struct fiber_group serving;       /* requests of other hosts */

    /* group_split.h */
    _Atomic uint64_t young_until_ns;
    bool campaigns;           /* its replica is new, and the parent's led */
    uint64_t parent_until_ns; /* end of the wait for a replica from a split; 0: no wait */
    char label[32];

    /* On the root's home. */
    struct range_hints listed_hints;
    uint64_t listed_in; /* the last of the `directory_reads` that found it */
};

enum ranges_state {
    RANGES_WAITING, /* for the root to open its replicas */
    RANGES_RUNNING,
    RANGES_FENCED,
    RANGES_STOPPING,
};

struct group_ranges {
    struct meta_group *root;
    _Atomic enum ranges_state state;
    struct range_group *of[RANGE_GROUPS_MAX];
    _Atomic uint32_t count; /* any reactor may read so many of them */
    _Atomic(struct range_group *) table[RANGE_TABLE_SLOTS]; /* by id; entries are only added */
    _Atomic uint64_t renewal_due_ns; /* of the ranges' leases (group_retire.h); boot_clock_ns */

    struct meta_group_drive drives[META_DRIVES_MAX]; /* the root's; owns the directories */
    uint32_t drive_count;
    _Atomic bool has_task_news;  /* the supervisor of group_tasks.c has been woken */
    pthread_mutex_t lanes_mutex; /* guards the next two */
    struct {
        uint8_t drive[16];
        struct lane *lane;
    } read_lanes[RANGE_LANES_MAX];
    uint32_t read_lane_count;
    /* Takes the gauges of all ranges, which would overwrite the root's. It is never rendered. */
    struct metrics *metrics;

    uint32_t scan_count;        /* drives that are still being searched for groups */
    uint64_t directory_version; /* when it was last read; that of an unsplit root is 0 */
    uint64_t directory_reads;
    bool has_directory;     /* `is_listed` of each range is known */
    struct fiber *follower; /* of the directory; runs once there is a range */
    struct list batches;    /* of heartbeats, until they are sent (group_envelope.c) */
    struct group_asides asides;
    struct fiber_group fibers, adoptions, stops;
};

/* --- life, as the root goes through its own --- */

struct group_ranges *group_ranges_new(struct meta_group *root);
/* Groups may be opened from now on, beginning with those on the drives. Does not wait. */
enum err group_ranges_start(struct io *io, struct group_ranges *ranges);
/* Stop all groups. They refuse calls until group_ranges_free. */
void group_ranges_stop(struct io *io, struct group_ranges *ranges);
/* After the root has ended its calls. */
void group_ranges_free(struct io *io, struct group_ranges *ranges);

/* --- groups --- */

/* NULL: it is not known here. From any reactor. */
struct range_group *group_ranges_find(const struct group_ranges *ranges, uint64_t id);
/* The same, but an unknown one is added, on the root's home. Errors as group_of_range. */
enum err group_ranges_get(struct io *io, struct group_ranges *ranges, uint64_t id,
                          struct range_group **out_range);
/* How many ranges `group` owns: none unless it is a root. */
static inline uint32_t group_range_count(const struct meta_group *group)
{
    return group->ranges == NULL ? 0 : group->ranges->count;
}
/* Position 0 is the root, and the ranges follow in the order in which this host learned of them. */
static inline struct meta_group *group_at(struct meta_group *root, uint32_t position)
{
    return position == 0 ? root : root->ranges->of[position - 1]->group;
}
/* A group that the directory lacks may belong to a history that a recovery has abandoned. */
static inline bool group_is_in_use(const struct meta_group *group)
{
    return group->range == NULL ||
           (group->range->is_listed && !atomic_load(&group->range->is_retired));
}
static inline struct group_ranges *group_ranges_of(const struct meta_group *group)
{
    return group->range != NULL ? group->range->ranges : group->ranges;
}

static inline struct meta_group *group_root(struct meta_group *group)
{
    return group->range != NULL ? group->range->ranges->root : group;
}

/* --- what the ranges share --- */

/* Copied. Each range gets them with its own directories. */
void group_ranges_set_drives(struct io *io, struct group_ranges *ranges,
                             const struct meta_group_drive *drives, uint32_t count);
/* The lane that reads for all range replicas of a drive. NULL: there is none to share. */
struct lane *group_ranges_read_lane(struct io *io, struct group_ranges *ranges,
                                    const uint8_t drive[16]);
/* Each copy runs at full speed, so a host makes only a few at a time. */
bool group_ranges_may_copy(const struct group_ranges *ranges);
