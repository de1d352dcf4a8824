/* One sign-in against an LDAP server: find the account with the lookup account, bind as it, and
 * find its groups. A lookup does the same without the bind. */
#pragma once
#include "gateway/external_identity.h"
#include "gateway/sign_in_options.h"
#include "runtime/lane.h"

#include <pthread.h>

enum directory_outcome {
    DIRECTORY_FAILED,    /* the server is unreachable, or the settings do not fit it */
    DIRECTORY_REFUSED,   /* no single account has the name, or the password is wrong */
    DIRECTORY_THROTTLED, /* by `may_bind` */
    DIRECTORY_ACCEPTED,
};

struct directory_query {
    const struct directory_options *options;
    const char *name; /* folded (directory_names.h) */
    const char *dn;   /* of a lookup, in place of the name */
    const char *typed_name;
    struct slice password;
    /* Whether the password may be tried for the account with that name. Called on the lane.
     * NULL for a lookup. */
    bool (*may_bind)(void *context, const char *name);
    void *context;

    enum directory_outcome outcome;
    /* Its name is set once the account is found, whatever the outcome. The name is the
     * directory's, however the person spelled it. */
    struct external_identity identity;
    char cause[256]; /* for the log, or empty; it has nothing that the person typed */

    pthread_mutex_t mutex; /* for the rest */
    int socket;            /* or -1 */
    bool is_aborted;
};

/* After the first group of members is set, and the rest is zero. */
void directory_query_init(struct directory_query *query);
void directory_query_deinit(struct directory_query *query);
/* Takes a struct directory_query. It has no time limit of its own. */
lane_fn directory_query_run;
/* From any thread: make the query fail soon, or before it begins. */
void directory_query_abort(struct directory_query *query);

/* What is wrong with settings that name a server, or NULL. Contacts no LDAP server. */
const char *directory_find_problem(const struct directory_options *options);
