/* Every role of one process put together: drives, metadata replica, gateway. `shale server`
 * and the simulator start the same node; only listeners and signals are the server's own
 * (cli/server.c). */
#pragma once
#include "base/host_role.h"
#include "gateway/gateway.h"
#include "kv/kv.h"
#include "meta/group.h"
#include "node/readiness_report.h"
#include "pack_options.h"
#include "runtime/metrics.h"
#include "storaged/server.h"

struct backup_runner;
struct cluster;
struct host_list;
struct initial_credentials;
struct node;
struct replicator;
struct site;

struct node_cluster_options {
    const struct host_list *hosts; /* cluster/host_list.h, with this one found in it */
    struct slice secret;
    bool plain; /* no encryption between hosts */
};

struct node_options {
    uint32_t roles; /* of enum host_role; 0: all. Fewer than all need `cluster`. */
    const char *const *directories;
    uint32_t directory_count;
    uint32_t metadata_drive_count;              /* the last so many of them */
    uint64_t fast_drives;                       /* bit i: directory i is a fast drive */
    const char *const *unfit;                   /* storage_options.unfit */
    bool (*lacks_mount)(const char *directory); /* likewise */
    struct kv_provider *kv;
    struct metrics *metrics;
    /* Root credentials; both or none. None: those made at the first start stay; at the first
     * start random ones. */
    const char *root_user;
    const char *root_password;
    const struct initial_credentials *initial_root; /* in place of random ones; may be NULL */
    struct s3_config s3;
    uint64_t day_ms;                                  /* of lifecycle rules; 0: a day */
    uint64_t idle_upload_ms, idle_upload_interval_ms; /* gateway/expiry.h */
    struct pack_options pack;
    const struct sign_in_options *sign_in; /* borrowed, or NULL */
    const struct trusted_proxies *proxies; /* likewise */
    struct kms_config kms;
    size_t access_cache_bytes;      /* for keys, policies and bucket settings; 0 = 16 MiB */
    size_t body_budget_bytes;       /* 0 = the gateway's default */
    uint32_t connections_max;       /* see gateway_options */
    size_t peer_buffer_bytes;       /* for shards from, and again to, other hosts; 0 = default */
    uint64_t storage_segment_bytes; /* 0 = by drive size; tests use small ones */
    uint64_t log_segment_bytes;     /* 0 = default */
    uint64_t drive_bytes_min;       /* 0 = default */
    bool checks_mounts;
    bool lets_drives_sleep;
    uint64_t seal_bytes_min;        /* as in storage_options */
    uint32_t out_s, out_no_spare_s; /* of drives that stay away; 0 = storage_options' defaults */
    uint32_t rebalance_delay_s;     /* as in storage_options */
    enum compression compression;   /* as in storage_options */
    struct redundancy redundancy;   /* of new blocks; zeros = by the number of drives */
    struct host_location location;  /* --zone, --rack */
    bool accepts_loss;              /* start although more drives are gone than can be borne */
    bool abandons_seal_key;         /* create a new one if it is lost */
    /* Borrowed; see gateway/event_sender.h. NULL: this host delivers no events. */
    const struct event_transport *event_transport;
    /* Borrowed; see gateway/http_transport.h. NULL: this host replicates nothing. */
    const struct http_transport *remote_transport;
    bool auto_recover;                          /* meta_group_options.auto_recover */
    const struct node_cluster_options *cluster; /* NULL: this host alone */
    /* Begins as zeros and outlives the node: node_resume_writes fills it in for the next start.
     * May be NULL if that function is never called. */
    struct meta_commits *commits;
    /* Kept up to date from the start on, until node_stop returns. May be NULL. */
    struct readiness_report *readiness_report;
    /* The request log; see struct gateway_request. From any reactor. May be NULL. */
    void (*finished)(void *context, const struct gateway_request *request);
    void *finished_context;
    bool holds_upgrade;           /* keep the format version that the drives have */
    const char *version, *commit; /* of the program, as other hosts see them; may be NULL */
};

/* Take the directories as they are: empty ones become drives of a new node, known ones are
 * opened and recovered, anything else is refused untouched. `io` is reactor 0 and becomes the
 * home of the metadata replica. Returns when the node can serve. Errors as storage_open and
 * meta_group_start, each with a log line for the operator. */
enum err node_start(struct io *io, const struct node_options *options, struct node **out_node);
/* Let running work end, flush, release. From reactor 0; no request may run any more. Frees the
 * node. */
void node_stop(struct io *io, struct node *node);

struct gateway *node_gateway(struct node *node);
/* The key service; it exists once the node serves. */
struct kms *node_kms(struct node *node);
/* NULL unless this host runs the tasks of ranges. From reactor 0. */
struct replicator *node_replicator(struct node *node);
/* node/site/site.h. NULL while the metadata can only be read, or without `remote_transport`. */
struct site *node_site(struct node *node);
struct upgrade *node_upgrade(struct node *node);
struct storage *node_storage(struct node *node);
struct meta_group *node_meta(struct node *node);
struct meta_client *node_meta_client(struct node *node);
/* NULL while the metadata can only be read. */
struct backup_runner *node_backup(struct node *node);
struct cluster *node_cluster(const struct node *node);         /* NULL: this host is alone */
uint64_t node_seconds(struct io *io, const struct node *node); /* since it serves */
bool node_ready(const struct node *node);
/* This host is alone or leads the root. Lower layers get this function as a callback. */
bool node_is_coordinator(void *node);
/* The node started without a metadata quorum, and refuses every write. */
bool node_reads_only(const struct node *node);
/* In META_OUTAGE_CURRENT (meta/survivor.h): have the node restart, and recover the metadata from
 * the current replicas while it does. From reactor 0. */
void node_resume_writes(struct node *node);
/* The node is to install a recovered root, or its metadata was recovered elsewhere, or it is a
 * gateway whose registration or seal key is no longer valid. Stop it and start it again: it then
 * rejoins. From any reactor. */
bool node_must_restart(const struct node *node);
/* This host was removed from the cluster. Finish its requests and stop it; node_start fails with
 * ERR_FENCED on these drives from now on. From any reactor. */
bool node_was_removed(const struct node *node);
/* A host of an independent recovery was refused a moment ago. From reactor 0. */
bool node_has_recovery_conflict(struct io *io, const struct node *node);
/* A recovery awaits the operator's consent (meta/recovery.h). From reactor 0. */
bool node_has_recovery_hold(const struct node *node);
/* The clocks of the reachable hosts differ by more than the cluster tolerates. */
bool node_sees_wrong_clock(const struct node *node);
/* Whether another host has confirmed the time, so that retention may end. */
bool node_time_is_confirmed(const struct node *node);
/* What an abandoned seal key has left unusable, or NULL. The caller frees it. From reactor 0. */
char *node_seal_key_problem(struct io *io, struct node *node);
/* Access key id of the root identity, and the file that holds a copy of its secret ("" when
 * the operator gave it). */
const char *node_root_user(const struct node *node);
const char *node_root_password(const struct node *node); /* never logged */
const char *node_credentials_path(const struct node *node);
/* A secret that all hosts of the cluster share and that depends on no password: it is derived from
 * the seal key. Each `purpose` gives an independent one. */
void node_derive_key(const struct node *node, const char *purpose, uint8_t out_key[32]);
