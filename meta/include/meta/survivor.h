/* A single host whose drives no longer hold a quorum of the voters.
 *
 * All replicas run in this process, so once one of them has led, the process sees every commit. A
 * surviving replica whose log has the last one is current: it serves reads, and can be recovered
 * without loss. The drives alone cannot show that, because the missing ones may have gone on
 * without it, so the knowledge ends with the process (I570). */
#pragma once
#include "meta/backup.h"
#include "meta/group.h"
#include "meta/ranges.h"

/* From META_OUTAGE_CURRENT on, writes are refused, and each is worse than the one before. */
enum meta_outage {
    META_OUTAGE_UNKNOWN, /* no replica has led yet, or there are other hosts */
    META_OUTAGE_NONE,
    META_OUTAGE_CURRENT,  /* a current replica serves reads */
    META_OUTAGE_HANGING,  /* likewise, and a drive hangs, which a restart would wait for */
    META_OUTAGE_HALF,     /* the process started with half of the voters, which lack nothing */
    META_OUTAGE_STANDBY,  /* the process started with only a learner, and reads from that */
    META_OUTAGE_OUTDATED, /* no replica is known to be current, so reads fail too */
};

/* The worst of a root and its key ranges. From any reactor, as is the next. */
enum meta_outage meta_group_outage(const struct meta_group *root);
/* This group has no quorum, but a current replica. */
bool meta_group_has_survivor(const struct meta_group *group);

/* What the groups of a process knew when they stopped. */
struct meta_commits {
    uint32_t count; /* 0: nothing is known */
    struct meta_commit {
        uint64_t group;
        struct meta_position last; /* its last committed entry; beyond every log if unknown */
    } of[2 * META_RANGES_MAX + 1]; /* the root comes first */
    uint32_t drive_count;
    uint8_t drives[META_DRIVES_MAX][16]; /* on which a replica of the root still ran */
};

/* Have meta_group_stop fill `out`, for the option `commits` of the next start in this process. From
 * the home reactor. */
void meta_group_keep_commits(struct meta_group *root, struct meta_commits *out);
