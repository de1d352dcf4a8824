/* What the checks of problems.h are given, and how they report. */
#pragma once
#include "health_core.h"
#include "meta/events.h"
#include "problems.h"
#include "storaged/drive_errors.h"
#include "storaged/locate.h"

/* Read once for several checks. A pointer is NULL if it was not wanted or could not be read. */
struct problem_facts {
    struct node_health health;
    bool is_audited; /* `health` was made for this report */
    struct process_state process;
    uint64_t degraded_blocks;
    struct tier_state tiers;
    struct host_state *hosts; /* the other members; never NULL */
    uint32_t host_count;
    struct diagnosis *diagnosis; /* NULL if no host has any symptom */

    struct other_drive *drives;
    uint32_t drive_count, silent_hosts;
    struct drive_errors *errors; /* only if a drive has any */
    uint32_t error_count;
    struct kms_reports *key_reports;

    struct kms_inventory *keys;
    struct event_target_list *targets;
};

/* One run of one check. A check that reports nothing has found its problem absent. */
struct check {
    struct host_health *self;
    const struct problem *problem;
    const struct problem_facts *facts;
    struct problem_report *report;
    uint32_t count; /* of its findings */

    /* The check may change these before it reports. */
    const char *remedy;  /* NULL: that of the table */
    uint32_t stops;      /* initially that of the table */
    uint32_t follows;    /* likewise */
    bool is_in_doubt;    /* the part may have data that this cluster does not know of */
    bool covers_members; /* it has newer information than their heartbeats */
};

/* Report the problem with its summary; the first does so for this process. */
void check_report_if(struct check *check, bool is_present);
void check_report_host(struct check *check, uint64_t node_id);
/* Report it with a more specific message. */
void check_report(struct check *check, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void check_report_unknown(struct check *check);

/* NULL unless it is a member of a cluster. */
const char *check_address_of(const struct check *check, uint64_t node_id);

typedef void check_fn(struct io *io, struct check *check);

/* --- problem_causes.c; pure --- */

enum severity finding_severity(const struct finding *finding);
/* Set the cause and the effect of each finding, and sort them. They come in the table's order. */
void problem_report_explain(struct problem_report *report);

/* --- problem_checks_cluster.c --- */

check_fn check_readiness, check_metadata_available, check_metadata_target, check_data_available,
    check_data_target, check_writes_accepted, check_writes_profile, check_hosts,
    check_failed_drives, check_full_drives, check_layout, check_gateways, check_clocks,
    check_transports, check_dispute, check_recovery_conflict, check_recovery_hold, check_held_space,
    check_objector, check_replaced_hosts, check_refused_starts;

/* --- problem_checks_drives.c --- */

enum { DRIVE_ERRORS_BIT = 23, DRIVE_FAILING_BIT = 24 };
check_fn check_drive_errors, check_slow_drives;
/* Asks the hosts, if one of them has announced errors. */
void facts_read_drive_errors(struct io *io, struct host_health *self, struct problem_facts *facts);

/* --- problem_checks_links.c --- */

check_fn check_down_links, check_mtu_links, check_lossy_links, check_slow_links, check_slow_hosts,
    check_stalled_host, check_slow_replicas, check_gateway_links;
/* The host runs, and one of these checks reports why others cannot reach it. */
bool check_blames_link_to(const struct check *check, const struct host_state *host);

/* --- problem_checks_services.c --- */

/* Reports the problem if any series of its metric is positive. */
check_fn check_metric;
check_fn check_certificate_validity, check_certificate_expiry, check_tasks, check_memory_refusals,
    check_master_keys, check_key_change, check_vault_token, check_rewrap, check_seal_key,
    check_backup, check_snapshots, check_schedules, check_replication_credentials,
    check_replication, check_replication_lag, check_site, check_site_lag, check_imports,
    check_notifications, check_notification_queues, check_audit;

/* --- tier_health.c --- */

check_fn check_fast_space, check_fast_count, check_fast_tolerance, check_fast_writes,
    check_tier_placement;

/* --- upload_space.c --- */

check_fn check_upload_space;

/* host_health.c, which also reads this problem's bit in the reports of the other host. */
enum { SHARED_METADATA_DRIVES_BIT = 22 };
void check_metadata_drives_apart(struct io *io, struct check *check);
