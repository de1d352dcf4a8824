/* Everything that the health of a host is derived from. All of it is borrowed. */
#pragma once
#include "host_health.h"
#include "meta/group.h"
#include "meta/voters.h"
#include "snapshot_scheduler.h"
#include "storaged/server.h"

struct process_state {
    bool is_ready, is_stalled, sees_wrong_clock, has_recovery_conflict, has_recovery_hold;
    struct snapshot_problems snapshots;
};

struct register_health {
    struct meta_voter_set acceptors; /* empty without a register */
    bool is_fenced;                  /* a recovery must go through the register */
    bool is_lease_refused;
};

/* Each is NULL while it does not run, so do not keep one across a wait. */
struct health_services {
    struct kms *kms;
    struct backup_runner *backup;
    struct replicator *replicator;
    struct site *site;
};

struct health_sources {
    struct metrics *metrics;
    struct storage *storage;
    struct cluster *cluster; /* NULL on a single host */
    struct meta_group *root;
    struct meta_client *meta;

    void *context;
    /* These three do not wait. */
    struct health_services (*services)(void *context);
    struct process_state (*process_state)(struct io *io, void *context);
    struct register_health (*register_health)(struct io *io, void *context);
    /* Makes health->data unavailable or unknown if the check after a recovery says so (I124). */
    void (*assess_versions)(struct io *io, void *context, struct node_health *health);
    /* What an abandoned seal key has left unusable, or NULL. The caller frees it. */
    char *(*seal_key_problem)(struct io *io, void *context);
};
