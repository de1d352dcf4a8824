/* One run of `shale recover` (node/recover.h): what it knows of the hosts, and its plan. */
#pragma once
#include "recover_plan.h"

enum { RECOVER_HOSTS_MAX = 2 * CLUSTER_HOSTS_MAX }; /* listed addresses, and those of members */

struct recover_session {
    /* Set by the owner; the rest begins as zeros. */
    const struct recover_options *options;
    /* Fill the zeroed response of the host with this index, and wait at most until the fiber's
     * deadline. On an error, `problem` may give the cause. Called from several fibers at once. */
    enum err (*call)(struct io *io, struct recover_session *session, uint32_t host,
                     struct recover_request *request, struct recover_response *response);
    bool is_offline; /* the only host is stopped */

    uint32_t host_count;
    char addresses[RECOVER_HOSTS_MAX][HOST_ADDRESS_BYTES_MAX];
    struct recover_response hosts[RECOVER_HOSTS_MAX];
    /* It has responded once, so no step goes on without its replicas while it restarts. */
    bool is_expected[RECOVER_HOSTS_MAX];

    struct recover_response backup, directory;
    struct backup_access access; /* names the backup that was verified */
    uint32_t backup_host;        /* that can read it */
    struct recover_plan plan;    /* void after the next survey */
    struct key_range *printed;   /* recover_plan_origins of the plan that the operator saw */
    uint32_t printed_count;
    uint32_t root_host;          /* that installs the root */
    uint64_t former_recovery_id; /* that it had before */
    uint64_t drives_due_ns;      /* until when a report of losses waits for drives; 0: not yet */
    struct recover_outcome outcome;
};

/* --- recover_steps.c --- */

/* Carry out the whole recovery, and release what the session has gathered. */
enum err recover_session_run(struct io *io, struct recover_session *session);

/* --- recover_survey.c --- */

/* Returns the index of the host, or RECOVER_HOSTS_MAX if there are too many. */
uint32_t recover_add_host(struct recover_session *session, const char *address);
/* Replaces the contents of `response`. After any error, its `problem` gives the cause. */
enum err recover_call(struct io *io, struct recover_session *session, uint32_t host,
                      struct recover_request *request, struct recover_response *response);

typedef void recover_host_fn(struct io *io, struct recover_session *session, uint32_t host,
                             void *context);
/* Run `fn` for all hosts at once. */
void recover_each_host(struct io *io, struct recover_session *session, recover_host_fn *fn,
                       void *context);

/* OK: the wait is over. ERR_WOULD_BLOCK: `awaited` says for what. Other errors are reported. */
typedef enum err recover_condition_fn(struct io *io, struct recover_session *session,
                                      struct bytes *awaited);
/* Survey all hosts until the condition holds. ERR_TIMEOUT, which is reported, after `seconds_max`
 * or the options' timeout. */
enum err recover_await(struct io *io, struct recover_session *session, uint32_t seconds_max,
                       recover_condition_fn *condition);
/* The first survey. It allows hosts a few seconds to begin listening. */
enum err recover_find_hosts(struct io *io, struct recover_session *session);
/* All hosts that respond or are expected have opened their replicas, in one incarnation. */
recover_condition_fn recover_hosts_are_open;
/* Have a host verify the backup, if there is one. Errors are reported. */
enum err recover_find_backup(struct io *io, struct recover_session *session);

/* --- recover_logs.c --- */

/* Give each step of the plan the entries that the surviving logs add to its source. Errors are
 * reported, as are those of the next function. */
enum err recover_combine_logs(struct io *io, struct recover_session *session);
/* Send them to the host that carries the step out, and add their size to *staged_bytes. */
enum err recover_stage_tail(struct io *io, struct recover_session *session,
                            const struct recover_step *step, uint32_t host, uint64_t *staged_bytes);

/* --- recover_report.c --- */

void recover_report_hosts(const struct recover_session *session);
void recover_report_plan(const struct recover_session *session);
/* An attempt on that host has failed. `problem` is the host's own account of `order->err`, or
 * NULL. */
void recover_report_failure(const struct recover_session *session, uint32_t host,
                            const struct range_order *order, const char *problem);
void recover_report_result(const struct recover_session *session,
                           const struct recover_result *result);
