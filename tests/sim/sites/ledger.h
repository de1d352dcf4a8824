/* The history of concurrent writers, and the oracle for causal closure.
 *
 * Each writer makes one request at a time on keys of its own, so its history is a sequence of
 * states. A site is causally closed if it shows one state of each writer, and has no request that
 * began after a missing one was acknowledged. Then there is a moment at which a power cut could
 * have left it. All times are true wall times. */
#pragma once
#include "sim_site.h"

enum { WRITERS = 3, WRITER_KEYS = 3, WRITER_STEPS_MAX = 400, KEY_VERSIONS_MAX = 4 };

enum bucket_kind {
    BUCKET_PLAIN,
    BUCKET_VERSIONED, /* the only one whose noncurrent versions are compared */
    BUCKET_LOCKED,
    BUCKET_OWN, /* each writer creates and deletes one */
    BUCKET_KINDS,
};

struct key_version {
    uint32_t bytes, hash; /* 0: a delete marker */
    unsigned tag_count;
    char id[REQUEST_VERSION_BYTES]; /* empty: not known */
};
/* Append to the contents. */
void key_version_extend(struct key_version *version, struct slice bytes);

struct writer_state {
    bool has_own_bucket; /* not compared: a missing bucket equals an empty one */
    struct key_state {
        unsigned count;
        struct key_version versions[KEY_VERSIONS_MAX]; /* newest first */
    } keys[BUCKET_KINDS][WRITER_KEYS];
};

/* What S3 shows of a site or of a recovery point. */
struct survey {
    bool has_history; /* otherwise only the current objects */
    struct writer_state of[WRITERS];
};
void survey_free(struct survey *survey);
DEFINE_AUTO(survey, survey_free)
bool survey_equal(const struct survey *a, const struct survey *b);
/* Fail unless they are equal. */
void survey_expect(struct run *run, const struct survey *found, const struct survey *expected,
                   const char *violation);

struct ledger {
    uint64_t begun_ms;
    struct writer_history {
        unsigned count;
        struct writer_step {
            uint64_t begun_ms, ended_ms; /* UINT64_MAX: no outcome, so it is the last */
            char request[80];
            struct writer_state after;
        } steps[WRITER_STEPS_MAX]; /* the first only holds the initial state */
    } of[WRITERS];
};
struct ledger *ledger_new(const struct survey *initial, uint64_t now_ms);
void ledger_free(struct ledger *ledger);
DEFINE_AUTO(ledger, ledger_free)

/* A state has all that was acknowledged before `from_ms`, and nothing begun after `until_ms`. */
struct moment_bounds {
    uint64_t from_ms, until_ms;
};
#define FINAL_STATE ((struct moment_bounds){UINT64_MAX, UINT64_MAX})
/* Fail unless the survey is causally closed, within the bounds. */
void ledger_judge(struct run *run, const struct ledger *ledger, const struct survey *survey,
                  struct moment_bounds bounds, const char *subject);

/* The caller frees both. Keys are named KEY-WRITER, so that a split divides every writer's. */
char *writer_bucket(unsigned writer, enum bucket_kind kind);
char *writer_path(unsigned writer, enum bucket_kind kind, unsigned key);
