/* Everything that needs an operator. One table (problem_table.c) defines the problems; the status,
 * its exit status, the cluster probes, the gauge, the console and the manual follow from it.
 *
 * A check that cannot run reports its problem as unknown, never as absent (I552). Findings need no
 * credentials, so they name no bucket and no object. From reactor 0, except problems_stop. */
#pragma once
#include "host_health.h"

/* In ascending order. */
enum severity {
    SEVERITY_NONE,
    SEVERITY_WARNING, /* does not change the exit status, for which scripts wait */
    SEVERITY_UNKNOWN, /* only of a report: an error cannot be ruled out */
    SEVERITY_ERROR,
    SEVERITY_CRITICAL, /* requests fail, or may return different results on different hosts */
};
/* "ok", "warning", "unknown", "error" or "critical". */
const char *severity_name(enum severity severity);

enum client_service { SERVICE_READS = 1, SERVICE_WRITES = 2 };

/* The ways in which one problem leads to another, the most specific first. */
enum fault {
    FAULT_CLOCK = 1 << 0,
    FAULT_KEYS = 1 << 1,
    FAULT_CREDENTIALS = 1 << 2, /* of a replication target */
    FAULT_REPLICATION = 1 << 3,
    FAULT_DELIVERY = 1 << 4, /* of events */
    FAULT_METADATA = 1 << 5, /* it does not serve */
    FAULT_OUTAGE = 1 << 6,   /* of a host, link or drive */
    FAULT_SPACE = 1 << 7,
    FAULT_DAMAGE = 1 << 8,
    FAULT_TIMEOUTS = 1 << 9, /* between hosts, which take each other's drives for offline */
    FAULT_SLOW = 1 << 10,
};

struct check;

struct problem {
    const char *code; /* released in JSON and as a metric label */
    enum severity severity;
    void (*check)(struct io *io, struct check *check);
    const char *summary, *remedy; /* unless the check has more specific ones */
    enum faulty_part part;        /* unless PART_NONE, replacement_advice follows the remedy */
    const char *effect;           /* on clients, or NULL; no other problem can make it false */
    uint32_t explains, follows; /* enum fault: what it is, and what can cause it; without cycles */

    const char *metric;  /* for checks that read one */
    uint32_t bit;        /* in heartbeats, if only one process can know of the problem */
    uint32_t stops;      /* enum client_service: the cluster probes that it can fail */
    bool is_per_host;    /* the summary lacks its subject, which is a host or gateway */
    bool reads_metadata; /* so it is checked only on request, and is unknown without a quorum */
    bool is_action;      /* also listed in the older field "actions" of GET /cluster */
};

/* The last row has no code. */
extern const struct problem PROBLEMS[];

struct finding {
    const struct problem *problem;
    bool is_unknown;
    char *message;
    char *remedy;                /* NULL for an unknown one that other findings explain */
    uint32_t follows;            /* what can have caused this case */
    const struct problem *cause; /* the root of its chain of causes; NULL: it is a root itself */
    const char *effect;          /* for a root, that of a critical consequence if it has one */
};

enum { PROBLEM_FINDINGS_MAX = 16 }; /* of one problem; a further one says that there are more */

struct problem_report {
    struct finding *findings; /* roots first, by their worst consequence (I505) */
    uint32_t count;
    enum severity severity; /* the worst */
    uint32_t stopped;       /* enum client_service */
};
void problem_report_deinit(struct problem_report *report);

/* With an assessment that the caller has just made. Asks every member for its drives and reads its
 * key report, which also covers hosts of earlier releases. Takes at most a few seconds. */
struct problem_report problems_find(struct io *io, struct host_health *self,
                                    const struct node_health *health, uint64_t degraded_blocks);
/* For periodic callers: relies on the last audit and on heartbeats, which are a few seconds old. */
struct problem_report problems_find_recent(struct io *io, struct host_health *self);

/* Whether a problem stopped the service about a second ago. One atomic load; from any reactor. */
bool problems_stop(const struct host_health *self, enum client_service service);
