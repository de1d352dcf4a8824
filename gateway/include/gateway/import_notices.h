/* Imports that need an operator's attention (I292). A notice stays until the import succeeds or an
 * operator acknowledges it. Errors beside those named: meta/client.h. */
#pragma once
#include "meta/settings.h"

/* The numbers are stored. */
enum import_outcome {
    IMPORT_OUTCOME_COMPLETE = 0,
    IMPORT_OUTCOME_UNFINISHED = 1, /* it is running, or was interrupted */
    IMPORT_OUTCOME_INCOMPLETE = 2,
    IMPORT_OUTCOME_UNCHECKED = 3, /* a release before 0.12.0 has made it */
};
enum { IMPORT_OUTCOME_COUNT = 4, IMPORT_SUBJECT_BYTES_MAX = 1024 };
const char *import_outcome_name(enum import_outcome outcome);

/* Subjects of unchecked imports whose remedy is not a comparison of the data. */
#define IMPORT_SUBJECT_POLICIES "policies imported before 0.12.0"
#define IMPORT_SUBJECT_PARITY "parity of the import by 0.11.0"

struct import_notice {
    uint64_t id;
    enum import_outcome outcome;
    struct slice subject; /* empty: all that releases before 0.12.0 have imported */
};
/* Borrows from the row. */
struct import_notice import_notice_of(const struct setting *row);
/* The rows of all notices. */
enum err import_notices_list(struct io *io, struct meta_client *meta,
                             struct setting_page **out_page);

/* IMPORT_OUTCOME_COMPLETE removes the notice, and those of the subjects "SUBJECT/...". */
enum err import_notice_put(struct io *io, struct meta_client *meta, struct slice subject,
                           enum import_outcome outcome);
/* ERR_NOT_FOUND. */
enum err import_notice_acknowledge(struct io *io, struct meta_client *meta, uint64_t id);
