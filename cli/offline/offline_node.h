/* What fsck and extract share: the drives, surveyed, and the best metadata on them. */
#pragma once
#include "cli/offline.h"
#include "meta/offline.h"
#include "offline_layout.h"
#include "report.h"
#include "storaged/survey.h"

/* The best replica of one group. */
struct offline_group {
    struct meta_offline *meta; /* NULL: none can be read */
    char directory[IO_PATH_BYTES_MAX];
    bool is_cut;     /* its log is damaged: what was acknowledged last is not in it */
    bool is_current; /* it provably holds everything that was acknowledged */
};

struct offline_node {
    struct io *io;
    const struct offline_options *options;
    struct survey *survey;
    struct offline_group root;
    uint64_t given_group;          /* of the replica in `options->metadata`; 0: none */
    struct offline_layout *layout; /* set by offline_node_locate */
    uint32_t replica_count, replicas_damaged;
    bool is_spared; /* no replica, and all drives say that their host is meant to have none */
};

/* Whether `options->metadata` is the replica of a key range other than the root. */
static inline bool offline_node_is_given_range(const struct offline_node *node)
{
    return node->given_group > META_ROOT_GROUP;
}

/* The callbacks of `survey` are the caller's; directories come from `options`. False after a
 * complaint. */
bool offline_node_open(struct io *io, const struct offline_options *options,
                       const struct survey_options *survey, struct offline_node *out_node);
void offline_node_close(struct offline_node *node);
/* Read all records; false after a complaint. */
bool offline_node_scan(struct offline_node *node);
/* Find the root's replicas and open the one that knows most. With `report` each is told and every
 * store is checked; NULL: stop at the first that can be opened. False after a complaint. */
bool offline_node_read_metadata(struct offline_node *node, const struct report *report);
/* The same for the group of a key range, once the root is open. If `options->metadata` names the
 * root's replica, replicas that were set aside count too. The caller closes out_group->meta, even
 * after a complaint. */
bool offline_node_read_group(struct offline_node *node, uint64_t group, const struct report *report,
                             struct offline_group *out_group);
/* Work out which hosts and drives were not given. Call it last: it uses the metadata and the scan,
 * as far as there are any. False after a complaint. */
bool offline_node_locate(struct offline_node *node);
void offline_complain(const struct offline_options *options, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
