/* What the clients have asked of both sites, and what each site has shown them. Times are those of
 * run_now_ms unless they are called wall times. */
#pragma once
#include "sim_site.h"

enum { KEYS = 8, VERSIONS_MAX = 200, CHANGES_MAX = 1000 };

enum change_kind { CHANGE_CREATE, CHANGE_TAGS, CHANGE_HOLD, CHANGE_DELETE };
enum outcome { OUTCOME_UNKNOWN, OUTCOME_ACKNOWLEDGED, OUTCOME_REFUSED };

struct change {
    enum change_kind kind;
    struct version *version;
    unsigned site;
    unsigned value; /* the tag, 0 for none; or whether the hold is on */
    enum outcome outcome;
    uint64_t begun_ms, ended_ms;
    uint64_t ended_wall_ms; /* by its site's clock */
    bool was_found;         /* at the other site, when the reported time had passed it */
};

struct version {
    unsigned number; /* from 1; the seed of its contents, and its x-amz-meta-number */
    unsigned key;
    bool is_marker;
    uint32_t bytes;
    char id[REQUEST_VERSION_BYTES]; /* empty: not known */
    struct change *creation;
    /* A former primary may not have sent its deletion, or this delete marker, so that is undone. */
    bool may_be_undone;
    /* By when each site is known to have had it, and to have deleted it. 0: not known. */
    uint64_t seen_ms[SITES], gone_ms[SITES];
};

struct version_history {
    struct version versions[VERSIONS_MAX];
    struct change changes[CHANGES_MAX];
    unsigned version_count, change_count;
};

/* Declares `change`. */
#define HISTORY_EACH_CHANGE(history)                                                               \
    for (struct change *change = (history)->changes;                                               \
         change < (history)->changes + (history)->change_count; change++)

/* Both return NULL if the history is full. */
struct version *history_begin_version(struct sim_site *site, unsigned key);
struct change *history_begin_change(struct sim_site *site, struct version *version,
                                    enum change_kind kind, unsigned value);
void history_end_change(struct io *io, struct sim_site *site, struct change *change,
                        unsigned status);
/* The site has been replaced as the primary. */
void history_void_unsent(struct sim_site *site);
/* A recovery may have lost whatever the site did or received since then. */
void history_doubt(struct sim_site *site, uint64_t since_ms);

/* Whether a request of this kind may have had an effect on the version at one of the sites, which
 * are a mask. For holds, only those that are switched on count. */
bool history_may_have(struct version_history *history, const struct version *version,
                      enum change_kind kind, unsigned sites);
enum { BOTH_SITES = 3 };

/* "/BUCKET/KEY?QUERY", for the caller to free. */
char *key_target(unsigned key, const char *query);
/* The same with the version's id. `subresource` is empty, or ends in '&'. */
char *version_target(const struct version *version, const char *subresource);
