/* The operator's next step for the metadata, which depends on the part that is at fault: the root,
 * the register and the other key ranges each have a remedy of their own. Pure functions. */
#pragma once
#include "meta/survivor.h"
#include "storaged/tolerance.h"

/* A part that the cluster does not have is assessment_empty. */
struct metadata_parts {
    struct assessment root, acceptors;
    struct assessment ranges; /* the weakest besides the root */
    bool is_lease_refused;    /* by the register, whatever the state of its acceptors' hosts */
    uint32_t full_voters;     /* of all groups; they count as failed, except that reads continue */
    uint32_t full_groups;     /* that refuse writes because of them */
    enum meta_outage outage;  /* of a single host */
    bool needs_drives;        /* that host could not restart, so it cannot resume writes either */
};

/* As assessment_merge, except that a group whose state is unknown does not hide one that is known
 * to be unavailable. */
void metadata_merge(struct assessment *worst, const struct assessment *other);

/* The metadata as a whole. */
struct assessment metadata_assess(const struct metadata_parts *parts);

/* NULL exactly if the whole is at its target. */
const char *metadata_advice(const struct metadata_parts *parts);

/* As assessment_data_advice, unless it is the metadata that keeps the data from being assessed. */
const char *metadata_data_advice(const struct metadata_parts *parts, const struct assessment *data);

/* What a problem is about, if the operator might replace it. */
enum faulty_part { PART_NONE, PART_OFFLINE /* a host or a drive */, PART_SERVING_DRIVE };

/* Whether the part can be replaced, as a sentence without its full stop. Other messages advise
 * replacing or emptying only what is gone for good or was removed. The assessments must be later
 * than the fault.
 * is_in_doubt  the part may have changes that the serving metadata lacks, as after a recovery. */
const char *replacement_advice(enum faulty_part part, const struct assessment *data,
                               const struct assessment *metadata, bool is_in_doubt);
