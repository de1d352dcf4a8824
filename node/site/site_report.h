/* What the task of a site last found: the value of SITE_ROW_PROGRESS, which is also part of the
 * response to a greeting. Pure functions. */
#pragma once
#include "site_record.h"

enum { SITE_PROBLEMS_MAX = 8, SITE_PROBLEM_BYTES_MAX = 360 };

/* The standby measures it, and the primary repeats it. */
struct site_lag {
    uint64_t up_to_ms;       /* by this site's clock; 0: unknown */
    uint64_t copied_version; /* of the primary's settings */
    uint64_t buckets;
    uint64_t versions, bytes, failed; /* the primary's backlog */
    uint64_t unsent;                  /* versions of the standby */
    char waiting_for[240];            /* what holds the next recovery point back, or empty */
};

struct site_problems {
    uint32_t count, listed_count;
    char listed[SITE_PROBLEMS_MAX][SITE_PROBLEM_BYTES_MAX + 1];
};
/* A long text is cut, and those after SITE_PROBLEMS_MAX are only counted. */
void site_problems_add(struct site_problems *problems, const char *text);
void site_problems_merge(struct site_problems *problems, const char *prefix,
                         const struct site_problems *others);
json_t *site_problems_json(const struct site_problems *problems);

struct site_report {
    uint64_t checked_ms, incarnation;
    struct site_lag lag;
    uint64_t peer_up_to_ms;        /* lag.up_to_ms by the primary's clock */
    uint64_t unreadable_in_points; /* as in struct site_data */
    /* The last contact, if contact_ms is not 0. */
    uint64_t contact_ms, peer_epoch;
    enum site_role peer_role;
    bool is_peer_settled;
    uint64_t review; /* identifies the review whose differences are among the problems */
    struct site_problems problems;
    char obstacle[SITE_PROBLEM_BYTES_MAX + 1]; /* the first that would hold a switch, or empty */
};

json_t *site_report_json(const struct site_report *report);
/* Safe on any document, and on NULL. */
void site_report_parse(const json_t *json, struct site_report *out_report);

/* Express its time by the clock of the peer. */
void site_report_translate(struct site_report *report, const struct site_view *own,
                           const struct site_view *peer);
/* Whether the other site may still accept writes after a forced promotion. */
bool site_peer_may_write(const struct site_record *record, const struct site_report *report);
