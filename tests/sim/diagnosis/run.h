/* One seed of sim_diagnosis: a cluster, its clients and one fault. */
#pragma once
#include "sim_story.h"

enum { RUN_HOSTS_MAX = 16, CLIENTS_MAX = 5, CLIENT_KEYS = 6, FAULT_COUNT = 18 };

struct client {
    struct run *run;
    struct host *host;
    bool is_running;
    struct stored_object {
        uint64_t seed; /* 0: absent or unknown */
        uint32_t bytes;
    } objects[CLIENT_KEYS];
};

struct run {
    struct world world;
    uint32_t drive_counts[RUN_HOSTS_MAX];
    bool is_even;

    const struct fault *fault;
    struct host *sick;  /* NULL: no host is */
    struct host *other; /* if only one link of `sick` is at fault, its other end */
    char directory[64]; /* if one is at fault: what the problem must say of it */
    uint64_t pause_ns;  /* of a slow host, between its short turns */
    uint64_t sync_ns;   /* of a slow drive; one that has begun outlasts faults_end */
    bool has_led;       /* the sick host, when it was chosen */
    bool is_named;      /* by every host of the majority */
    char failure[1024]; /* the last log line about a failed request */

    struct client clients[CLIENTS_MAX];
    bool clients_stop;
    uint64_t requests; /* through healthy hosts */

    struct host *leader;
    uint32_t elections;
};

static inline uint64_t run_between(struct run *run, uint64_t min, uint64_t max)
{
    return min + sim_draw(run->world.sim, max - min + 1);
}

/* --- faults.c --- */

struct fault {
    const char *name;
    enum {
        SCOPE_NONE,
        SCOPE_CLUSTER,
        SCOPE_HOST,
        SCOPE_LINK,
        SCOPE_HOST_OR_LINK,
        SCOPE_DRIVE
    } scope;
    void (*begin)(struct run *run);
    const char *codes[2]; /* one of which the first problem must have; none: nothing is to blame */
    bool loses_leadership, loses_data; /* a sick host must not lead, or get new shards */
    bool stops_host;                   /* which therefore has no client */
    bool is_lasting;                   /* its problem outlasts faults_end */
    bool is_untimed;                   /* beyond what the bound on requests covers */
    bool times_writes;                 /* although untimed, unless the sick host has led */
    bool is_of_old_leader;             /* the sick host leads and neither measures nor reacts */
    bool is_under_load;                /* the sick host uploads as fast as it can */
    bool is_loaded_later; /* it writes large objects once it is named, which must not excuse it */
};
extern const struct fault faults[FAULT_COUNT];

static inline bool run_is_healthy(const struct run *run, const struct host *host)
{
    return run->fault->scope != SCOPE_CLUSTER && host != run->sick && host != run->other;
}

/* Stop the tasks of the sick host that 0.12 does not have. */
void faults_imitate_old_release(struct run *run);
void faults_end(struct run *run);
/* The lines of sim_describe_disk. The caller frees them. */
char *list_files(struct host *host);
/* As pass_time, but slows a slow host and follows the leader. */
void run_pass_seconds(struct run *run, unsigned seconds);

/* --- clients.c --- */

/* Each of their requests through a healthy host must succeed within five seconds. */
void clients_start(struct run *run);
void clients_stop(struct run *run);

/* --- oracle.c --- */

/* Whether the first problem on every host of the majority names the sick component, if any, and
 * no other host. Fails the run if any problem blames a component that works. */
bool oracle_all_name_fault(struct run *run, bool complains);
bool oracle_all_are_healthy(struct run *run, bool complains);
/* If a host can stop according to itself, stop it: the others must then serve. */
void oracle_try_can_stop(struct run *run);
/* With three hosts, the stop of a healthy one would make the quorum depend on the sick one. */
void oracle_expect_stop_refused(struct run *run);
/* Both ends of a broken link serve, and no other host claims more tolerance than they have. */
void oracle_check_link_ends(struct run *run);
/* The log line of each 5xx on the sick host names it, and no other host. */
void oracle_check_failure_log(struct run *run);
/* Reads and new objects do not use the drives of the sick host. */
void oracle_expect_avoidance(struct run *run);
