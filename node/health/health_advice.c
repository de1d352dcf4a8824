/* See health_advice.h. */
#include "health_advice.h"

#include <assert.h>
#include <stddef.h>

static bool is_unavailable(const struct assessment *part)
{
    return assessment_state(part) == REDUNDANCY_UNAVAILABLE;
}

static bool has_failed_member(const struct assessment *part)
{
    return (part->shortfalls & (SHORTFALL_OFFLINE | SHORTFALL_MISSING)) != 0;
}

void metadata_merge(struct assessment *worst, const struct assessment *other)
{
    if (!worst->known && is_unavailable(other))
        *worst = *other;
    else if (other->known || !is_unavailable(worst))
        assessment_merge(worst, other);
}

struct assessment metadata_assess(const struct metadata_parts *parts)
{
    struct assessment worst = parts->root;
    metadata_merge(&worst, &parts->acceptors);
    metadata_merge(&worst, &parts->ranges);
    if (parts->is_lease_refused || parts->outage >= META_OUTAGE_CURRENT)
        worst = (struct assessment){
            .known = true,
            .tolerates = {TOLERANCE_UNAVAILABLE, TOLERANCE_UNAVAILABLE, TOLERANCE_UNAVAILABLE},
            .target = worst.target,
            .shortfalls = worst.shortfalls | SHORTFALL_OFFLINE};
    return worst;
}

/* NULL unless a single host knows more than that its quorum is lost. */
static const char *survivor_advice(enum meta_outage outage)
{
    switch (outage) {
    case META_OUTAGE_UNKNOWN:
    case META_OUTAGE_NONE:
        break;
    case META_OUTAGE_CURRENT:
        return "reads continue from a current replica; bring back the failed drives, or run `shale "
               "admin recovery resume` without stopping the server";
    case META_OUTAGE_HANGING:
        return "reads continue from a current replica; wait for the drives that hang, or "
               "disconnect them and run `shale admin recovery resume` without stopping the server";
    case META_OUTAGE_HALF:
        return "reads continue from a current replica; bring back the missing drives, or stop the "
               "server and run `shale recover DIR...`";
    case META_OUTAGE_STANDBY:
        return "reads come from a replica that lacks any changes made while its drive was offline; "
               "bring back the other drive, or stop the server and run `shale recover "
               "--accept-loss DIR...`";
    case META_OUTAGE_OUTDATED:
        return "no remaining replica is known to have all acknowledged changes, so reads fail too; "
               "bring back the failed drives, or stop the server and run `shale recover --dry-run "
               "DIR...`";
    }
    return NULL;
}

/* A range can be neither examined nor recovered without the root and its lease, so they come
 * first. NULL if every part serves. */
static const char *outage_advice(const struct metadata_parts *parts)
{
    if (parts->needs_drives && parts->outage <= META_OUTAGE_HANGING)
        return "bring back the failed drives; the server cannot recover by itself, because more "
               "have failed than the data tolerates, or its settings lack a drive that was added; "
               "otherwise stop it and run `shale recover --dry-run DIR...`";
    if (survivor_advice(parts->outage) != NULL)
        return survivor_advice(parts->outage);
    if (is_unavailable(&parts->root) && is_unavailable(&parts->acceptors))
        return "bring back a majority of the metadata voters and of the register's acceptors; if "
               "they are gone for good, run `shale recover --dry-run`";
    if (is_unavailable(&parts->root))
        return assessment_metadata_advice(&parts->root);
    if (is_unavailable(&parts->acceptors))
        return "bring back a majority of the register's acceptors (shale admin hosts); if they are "
               "gone for good, see --reset-register in `shale recover --help`";
    if (parts->is_lease_refused)
        return "find out why the register grants no lease (shale admin ready)";
    if (!parts->root.known)
        return assessment_metadata_advice(&parts->root);
    if (is_unavailable(&parts->ranges))
        return "bring back the voters of the key ranges that shale admin ranges shows as "
               "unavailable; if they are gone for good, or their recovery was interrupted, run "
               "`shale recover --dry-run`";
    if (!parts->ranges.known)
        return "look for an unavailable key range (shale admin ranges), because this host hears "
               "from no replica of one; bring back its hosts or drives, or run `shale recover "
               "--dry-run`";
    return NULL;
}

const char *metadata_advice(const struct metadata_parts *parts)
{
    const char *outage = outage_advice(parts);
    if (outage != NULL)
        return outage;
    if (parts->full_voters > 0 &&
        (has_failed_member(&parts->root) || has_failed_member(&parts->ranges)))
        return "free space on the full drives that hold metadata voters (shale admin drives); such "
               "a voter counts as failed";
    if (has_failed_member(&parts->root))
        return assessment_metadata_advice(&parts->root);
    if (has_failed_member(&parts->ranges))
        return "bring back the offline hosts or drives that hold voters of key ranges "
               "(shale admin ranges, shale admin hosts, shale admin drives)";
    if (has_failed_member(&parts->acceptors))
        return "bring back the offline hosts or drives that hold the register's "
               "acceptors (shale admin recovery)";
    if (parts->root.shortfalls != 0)
        return assessment_metadata_advice(&parts->root);
    if (parts->ranges.shortfalls != 0)
        return "wait for voters of key ranges to be added or moved (shale admin ranges); this "
               "needs the hosts and drives to be online and to have free space";
    if (parts->acceptors.shortfalls != 0)
        return "wait for the register's acceptors to be added or moved (shale admin recovery); "
               "this needs the storage hosts to be online";
    return NULL;
}

const char *metadata_data_advice(const struct metadata_parts *parts, const struct assessment *data)
{
    if (!data->known && outage_advice(parts) != NULL)
        return "check the data again once the metadata is available";
    return assessment_data_advice(data);
}

/* The audit may have reached a part that this host cannot reach. An offline part is therefore
 * dispensable only if the audit did without something, or could do without any one drive. */
static bool is_kept_without(enum faulty_part part, const struct assessment *assessment)
{
    if (!assessment->known || is_unavailable(assessment))
        return false;
    return assessment->empty || assessment->tolerates.drives > 0 ||
           (part == PART_OFFLINE && (assessment->shortfalls & SHORTFALL_OFFLINE) != 0);
}

const char *replacement_advice(enum faulty_part part, const struct assessment *data,
                               const struct assessment *metadata, bool is_in_doubt)
{
    assert(part != PART_NONE);
    if (is_in_doubt || !is_kept_without(part, data) || !is_kept_without(part, metadata))
        return "Do not empty it: it may hold the only copy of some data";
    /* Shale cannot look at an offline part, which may have changes that the others lack. */
    return part == PART_OFFLINE
               ? "The others have all its known data, so it can also be replaced by a new one; "
                 "keep the old one unchanged unless it is broken"
               : "The others have all its data, so it can be replaced, one drive at a time";
}
