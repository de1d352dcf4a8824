/* The progress of an import on standard error, and its final report on standard output. */
#pragma once
#include "base/bytes.h"
#include "runtime/io.h"

enum {
    IMPORT_INCOMPLETE = 1, /* exit statuses */
    IMPORT_USAGE = 2,
    IMPORT_DIFFERENT = 3,
};

enum finding {
    FINDING_FAILED,  /* an error; a later run can succeed */
    FINDING_SKIPPED, /* object data that another run will not copy either */
    FINDING_DIFFERS, /* anything else that is not as at the source */
    FINDING_PUBLIC,  /* open to everyone here, and perhaps not at the source */
    FINDING_KINDS,
};

enum report_channel {
    REPORT_TERMINAL,
    REPORT_LOG,      /* of a server; findings are logged at once */
    REPORT_ESTIMATE, /* the same for a dry run that only counts */
};

/* Zero-initialized. */
struct import_report {
    enum report_channel channel;
    uint64_t expected_bytes; /* from an estimate, for the log */
    uint64_t buckets, buckets_done;
    uint64_t present;           /* versions that the destination already had */
    uint64_t copied, bytes;     /* versions and their sizes */
    uint64_t large;             /* those of `copied` that are too large to be packed */
    uint64_t sent_bytes;        /* also of unfinished versions and of retries */
    uint64_t updated;           /* versions whose tags, locks or ACL were brought up to date */
    uint64_t deleted, verified; /* versions */
    uint64_t parity_only, unconfirmed; /* versions that were read; see enum verdict */
    uint64_t settings, accounts;       /* written; accounts are users, groups, policies and keys */
    uint64_t findings[FINDING_KINDS];
    struct bytes lines; /* of the findings that are not yet printed */
    bool has_heading;
};

/* Record something that was not carried over. `key` can be NULL. */
void import_report_note(struct import_report *report, enum finding kind, const char *subject,
                        const char *key, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* Report a weakness of the destination. It is no finding, so the exit status stays the same. */
void import_report_warn(struct import_report *report, const char *text);
/* Print one line of progress; on a terminal, it replaces the previous one. */
void import_report_show(const struct import_report *report, uint64_t elapsed_ns);
/* The findings that make an import incomplete. */
uint64_t import_report_missing(const struct import_report *report);
/* Print the report, release the findings, and return the exit status. */
struct service;
int import_report_finish(struct import_report *report, bool dry_run, bool final,
                         const struct service *source);
