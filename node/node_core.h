/* The parts of a node. node.c starts and stops them; they reach each other through the accessors in
 * node_state.c. */
#pragma once
#include "gateway/event_dispatcher.h"
#include "gateway/expiry.h"
#include "node/credentials.h"
#include "node/health.h"
#include "node/host_calls.h"
#include "node/node.h"
#include "node_metadata.h"
#include "node_register.h"
#include "root_sync.h"
#include "snapshot_scheduler.h"

/* In memory that core dumps leave out. */
struct node_secrets {
    struct identity root;
    uint8_t seal_key[META_SEAL_KEY_BYTES];
};

struct node {
    struct metrics *metrics;
    struct node_cluster cluster; /* `cluster` NULL: this host alone */
    struct storage *storage;
    struct node_metadata metadata;
    struct node_fence fence;
    struct node_register reg;
    struct node_recovery *recovery;
    struct recover_agent *agent; /* on a member of a cluster */
    struct catalog_merger *merger;
    struct backup_runner *backup;
    struct packer *packer;
    struct checker *checker;
    struct range_coordinator *ranges;
    struct meta_client *meta_client;
    struct storage_client *storage_client;
    struct kms *kms;
    struct directory *directory; /* or NULL */
    struct gateway *gateway;
    struct activity *activity;
    struct metering *metering;
    struct host_handler handlers[HOST_CALL_END - HOST_CALL_TRAFFIC];
    struct upgrade *upgrade;
    struct decommission *decommission; /* in a cluster */
    struct gateway_lease *lease;       /* on a gateway */
    struct readiness *readiness;
    struct maintenance *maintenance;
    bool reads_only;              /* the metadata has no quorum */
    _Atomic bool resumes;         /* node_resume_writes */
    struct meta_commits *commits; /* of the options */
    struct node_secrets *secrets;
    struct root_sync root_sync; /* in a cluster */
    struct io *home;
    uint64_t serves_since_ns;
    struct range_tasks *range_tasks; /* unless it only reads */
    struct expiry *expiry;
    struct event_dispatcher *events;
    struct replicator *replicator;
    struct site *site;
    struct snapshot_problems snapshot_problems;
    struct host_health *health;
    bool has_seal_key;
    char credentials_path[CREDENTIALS_PATH_BYTES_MAX];
};

/* node_health.c. The storage and the metadata client exist. */
struct host_health *node_health_new(struct io *io, struct node *node);
