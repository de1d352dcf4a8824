/* Chooses the source of every key from what the hosts have reported. Pure. */
#pragma once
#include "log_chain.h"
#include "recover_message.h"
#include "recover_options.h"

struct recover_facts {
    const struct recover_response *hosts; /* their surveys */
    uint32_t host_count;
    const struct recover_response *backup; /* has no sources if there is none */
    /* Has no sources while the root does not serve. The ranges are then inferred from the bounds
     * and the voters of the replicas. */
    const struct recover_response *directory;
};

enum recover_action { ACTION_KEEP, ACTION_FROM_REPLICA, ACTION_FROM_BACKUP, ACTION_NO_SOURCE };

/* What happens to the keys from `start` to `end`. The pointers are borrowed from the facts. */
struct recover_step {
    uint64_t group;
    struct key_position start, end;
    enum recover_action action;
    const struct recover_source *source; /* NULL without one, and for an entry that is up */
    uint32_t host;                       /* of a replica */
    bool is_lossless;                    /* every majority of the voters has a survivor */
    bool is_entry;                       /* it begins an entry of the directory */
    struct log_chain chain; /* owned; takes the source further, once the session has set it */
};

enum recover_fencing {
    FENCING_ON_CONTACT, /* there is no register */
    FENCING_BY_REGISTER,
    FENCING_LACKS_ACCEPTORS,
};

struct recover_plan {
    struct recover_step *steps; /* in key order; the first is the root's */
    uint32_t step_count;
    enum recover_fencing fencing;
    uint32_t acceptors, acceptors_found;
    bool lacks_seal_key;
};

/* Replaces the contents of `plan`, which begins as zeros. */
void recover_plan_make(const struct recover_facts *facts, struct recover_plan *plan);
/* The keys of each step with the group whose rows they get, which is 0 if there is none. The
 * caller frees the array. */
struct key_range *recover_plan_origins(const struct recover_plan *plan);
/* The first of such ranges for which `plan` has only an older group or none; NULL. */
const struct key_range *recover_plan_find_setback(const struct recover_plan *plan,
                                                  const struct key_range *origins, uint32_t count);
/* Leaves zeros. */
void recover_plan_deinit(struct recover_plan *plan);
/* The number of steps with this action. */
uint32_t recover_plan_count(const struct recover_plan *plan, enum recover_action action);
/* The position up to which the source has the changes to the keys of that group. */
struct meta_position recover_source_position(const struct range_source *source, uint64_t group);
/* Whether the step is one that the options ask to carry out. */
bool recover_takes_step(const struct recover_options *options, const struct recover_step *step);
/* Whether one of those steps is not known to be lossless. */
bool recover_may_lose_changes(const struct recover_plan *plan,
                              const struct recover_options *options);
