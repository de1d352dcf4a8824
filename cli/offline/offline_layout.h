/* Which hosts and drives of the cluster fsck and extract were given, and what that allows them to
 * conclude about a block.
 *
 * A shard that was not found proves nothing unless the drive that should hold it was given, and the
 * metadata that says so is current. So a block is lost only if it could not be rebuilt even with
 * every shard that may exist elsewhere, and healthy only if every shard was verified on the drive
 * that its volume names. Outside a cluster, and with `assume_lost`, the given drives are all there
 * is. */
#pragma once
#include "base/bytes.h"
#include "cli/offline.h"
#include "meta/offline.h"
#include "storaged/survey.h"

struct offline_layout;

/* Combine the superblocks, the `host` files and the metadata. `meta` may be NULL; `meta_is_current`
 * as meta_offline_is_current says. `survey` must outlive the layout. */
enum err offline_layout_new(struct io *io, const struct offline_options *options,
                            const struct survey *survey, struct meta_offline *meta,
                            bool meta_is_current, struct offline_layout **out_layout);
/* Whether the metadata of the blocks that are assessed from now on is current. */
void offline_layout_set_current(struct offline_layout *layout, bool meta_is_current);
/* Accepts NULL. */
void offline_layout_free(struct offline_layout *layout);

struct layout_scope {
    bool cluster;      /* the drives know of more than one host */
    bool remote_hosts; /* there are members none of whose drives was given */
    bool partial;      /* those, or other drives that were not given, may hold data */
};
/* How much of the cluster the given drives cover. */
struct layout_scope offline_layout_scope(const struct offline_layout *layout);
/* The host's address, else its node id in hex. NULL outside a cluster and for an unknown id. */
const char *offline_layout_host_name(const struct offline_layout *layout, uint64_t node_id);
/* Iterate over the members none of whose drives was given. Start with *cursor 0. */
bool offline_layout_next_remote_host(const struct offline_layout *layout, uint32_t *cursor,
                                     const char **out_name);
/* Append a list of the hosts and drives that were not given and may hold data. */
void offline_layout_name_absent(const struct offline_layout *layout, struct bytes *out);

/* The placement of a block according to the metadata, or NULL. Borrowed. */
const struct volume *offline_layout_volume(const struct offline_layout *layout,
                                           struct block_id block);

enum block_state {
    BLOCK_HEALTHY = 1,  /* every shard was verified where it belongs */
    BLOCK_UNCHECKED,    /* no fault on the given drives; some shards belong on other hosts */
    BLOCK_DEGRADED,     /* has a fault, and can be rebuilt from the given drives */
    BLOCK_UNDETERMINED, /* has a fault; the given drives neither rebuild it nor prove it lost */
    BLOCK_LOST,
};
struct block_verdict {
    enum block_state state;
    bool readable;                      /* from the given drives */
    uint8_t data_shards, parity_shards; /* 0: neither a record nor a volume says */
    /* Bit per slot: */
    uint32_t verified;  /* good, and on the right drive */
    uint32_t missing;   /* expected on the given hosts, and no record is there */
    uint32_t unchecked; /* belongs on a host that was not given */
    uint32_t sources;   /* would help, and belongs on a drive that was not given */
    uint32_t spare;     /* if readable: shards found beyond those needed */
    uint32_t shortfall; /* if not: further shards needed, at least */
};
/* `block` may have no records. `ref` is what the metadata knows of it, or NULL. `read_failed`: its
 * records look good but did not decode to the right bytes. */
struct block_verdict offline_layout_assess(const struct offline_layout *layout,
                                           const struct survey_block *block,
                                           const struct block_ref *ref, bool read_failed);
/* Whether a server would find the records of a block: BLOCK_HEALTHY if the volume map may lead to
 * enough of them, otherwise BLOCK_LOST, or BLOCK_UNDETERMINED if it may be outdated. */
enum block_state offline_layout_assess_map(const struct offline_layout *layout,
                                           const struct survey_block *block,
                                           const struct block_verdict *verdict);
/* Append a list of the hosts and drives that may supply what an unreadable block lacks. */
void offline_layout_name_sources(const struct offline_layout *layout, struct block_id block,
                                 const struct block_verdict *verdict, struct bytes *out);
