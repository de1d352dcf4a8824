/* One host's load by name, in bounded memory.
 *
 * A request is counted in a small cache of its reactor, so reactors share no memory while the same
 * names recur. The caches drain into a set-associative table, and their charges into a meter. A
 * full set replaces its lightest name, whose weight the newcomer inherits (the Space-Saving
 * algorithm), so a heavy name is not displaced by many light ones. That name is one of the account
 * that has the most there, so a team cannot crowd out another. A name's counts are never too high.
 */
#pragma once
#include "load_list.h"
#include "meter.h"

enum { LOAD_TABLE_NAMES_MAX = 1024, LOAD_TICK_S = 10 };
#define LOAD_NO_NAME "(none)"

enum load_period {
    LOAD_MINUTE, /* the last 60 to 70 seconds */
    LOAD_HOUR,   /* the last 60 to 65 minutes */
    LOAD_TOTAL,  /* since the name entered the table; has no `other` */
};

/* `meter` outlives it, and can be NULL if nothing is charged. */
struct load_table *load_table_new(unsigned reactor_count, struct meter *meter);
void load_table_free(struct load_table *table);
DEFINE_AUTO(load_table, load_table_free)

struct load_source {
    struct slice name;
    /* Clients can invent names, so one that is not known to exist counts as LOAD_NO_NAME unless the
     * table has it already. */
    bool exists;
    struct slice team; /* its name; empty: the default account */
    struct request_charge charge;
};
/* From that reactor. */
void load_table_add(struct load_table *table, unsigned reactor, const struct load_source *source,
                    const struct load *load);

/* The rest is called from one thread. */

/* Pass everything that was added to the table and the meter. */
void load_table_drain(struct load_table *table);
/* LOAD_TICK_S have passed. */
void load_table_tick(struct load_table *table);
/* Add the names that had requests in the period. */
void load_table_read(struct load_table *table, enum load_period period, struct load_list *list);
