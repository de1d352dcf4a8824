/* What the stored blocks tolerate right now (storaged/tolerance.h). Every host can audit: it reads
 * the volumes from the metadata, asks the coordinator for known damage, and counts a drive as good
 * only while it reaches that drive itself. All from reactor 0. */
#pragma once
#include "storaged/server.h"
#include "storaged/tiers.h"
#include "storaged/tolerance.h"

/* The layout, the target and the known damage at one moment. */
struct audit;

/* Errors as in meta/client.h, or the coordinator is unreachable. Does not outlive the storage. */
enum err audit_open(struct io *io, struct storage *storage, struct audit **out_audit);
/* Accepts NULL. */
void audit_free(struct audit *audit);
DEFINE_AUTO(audit, audit_free)

/* What blocks are expected to tolerate. */
struct tolerance audit_target(const struct audit *audit);

/* The worst of all live blocks. Volumes without any do not count, except that a single host is
 * below its target until a lost drive has left its drive tables. */
enum err audit_all(struct io *io, const struct audit *audit, struct assessment *out_worst);
/* The same, and also for the blocks of the ordinary and of the fast classes by themselves. A fast
 * tier without blocks has the target of its first class. */
enum err audit_tiers(struct io *io, const struct audit *audit, struct assessment *out_worst,
                     struct assessment out_tiers[TIER_COUNT]);

enum { AUDIT_AGE_S_MAX = 5 };
/* The same for periodic use, at the cost of one audit in the whole cluster; unknown on any failure.
 * The coordinator audits and publishes the result. Another host takes that result if it is less
 * than AUDIT_AGE_S_MAX old, rests on the same good drives, and follows all damage that this host
 * has found. Otherwise it audits itself (I40). */
struct assessment audit_recent(struct io *io, struct storage *storage);
/* The same with the tiers of audit_tiers, which may be unknown while no class is fast. */
struct assessment audit_recent_tiers(struct io *io, struct storage *storage,
                                     struct assessment out_tiers[TIER_COUNT]);

struct audit_counts {
    uint64_t degraded;   /* live blocks that lack a shard */
    uint64_t unreadable; /* those of them that have fewer than k */
    bool exact;          /* otherwise both are lower bounds */
};
/* Count the blocks of the volumes that lack shards. The work is bounded; if it does not suffice,
 * or the metadata cannot be read, the result is not exact. */
struct audit_counts audit_count(struct io *io, const struct audit *audit);

struct block_audit {
    struct assessment assessment;
    struct redundancy profile;               /* zeros: the volume map has no place for the block */
    struct drive_id drives[META_SHARDS_MAX]; /* by slot */
    uint32_t good;                           /* bit per slot */
    /* Only of an unreadable block: */
    uint32_t present;    /* slots that have a record, which may be damaged */
    uint32_t may_return; /* slots that are offline, but not gone for good */
};
enum { AUDIT_BLOCKS_MAX = 256 };
/* Up to AUDIT_BLOCKS_MAX blocks with their logical ids. The indexes of the drives say which shards
 * exist, so a block that has been deleted appears lost. Missing shards are reported to repair. */
enum err audit_blocks(struct io *io, const struct audit *audit, const struct block_ref *refs,
                      uint32_t count, struct block_audit *out_blocks);

/* Changes when a drive goes offline, returns, restarts or is given up. The same on all hosts that
 * reach the same drives. */
uint64_t audit_drives_digest(const struct audit *audit);

/* On the coordinator: so many blocks are unreadable that reports of more may have been dropped. */
bool audit_may_miss_losses(const struct storage *storage);

/* On the coordinator, bring the stored list of unreadable blocks up to date; elsewhere do
 * nothing. */
enum err audit_record_losses(struct io *io, struct storage *storage);

/* Names the host's zone for struct fragment, or its rack where racks are the level that the policy
 * protects. `host` 0 is this one. Does not wait. */
uint64_t audit_zone_of(const struct storage *storage, uint64_t host);
