/* Comparing, checking and applying one step of a provisioning plan. Each function sets `cause` when
 * it fails with ERR_INVALID, and can fail as meta/client.h describes. */
#pragma once
#include "meta/bucket_create.h"
#include "node/node.h"
#include "plan.h"

#define PROVISION_STEP_TIMEOUT_NS (10 * IO_NS_PER_S)

struct step_run {
    struct io *io;
    struct node *node;
    struct meta_client *meta;
    const struct provision_step *step;
    bool avoids_contact;    /* examining must not wait for a replication target */
    char *cause;            /* owned by the caller */
    uint32_t initial_kinds; /* set if it creates a bucket; see provision_initial_settings */
};

enum step_state {
    STEP_CURRENT, /* the stored state is the declared one */
    STEP_MISSING, /* nothing is stored yet */
    STEP_DIFFERENT,
};

/* Compare the step with the stored state. ERR_INVALID: they cannot be reconciled. */
enum err provision_step_examine(struct step_run *run, enum step_state *out_state);
/* Store the step's value. ERR_EXISTS: another host has just created the item. */
enum err provision_step_apply(struct step_run *run);
/* Give `bucket` the settings with which a STEP_BUCKET creates it. Returns a bit for each kind of
 * config that this sets. */
uint32_t provision_initial_settings(const struct provision_step *step, struct new_bucket *bucket);

/* Set the cause, which it takes, and return ERR_INVALID. */
enum err provision_conflict(struct step_run *run, char *cause);
/* "FILE:LINE: subject: cause" for a failed step; takes run->cause. Release it with mem_free. */
char *provision_step_error(struct step_run *run, enum err err);

/* ERR_BUSY: the metadata is unavailable. ERR_PRECONDITION: probably a concurrent change, which need
 * not recur. ERR_INVALID: anything else. */
enum err provision_classify(enum err err);
