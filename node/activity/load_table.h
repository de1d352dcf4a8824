/* One host's load by name, in bounded memory.
 *
 * A request is counted in a small cache of its reactor, so reactors share no memory while the same
 * names recur. The caches drain into a set-associative table. A full set replaces its lightest
 * name, whose weight the newcomer inherits (the Space-Saving algorithm), so a heavy name is not
 * displaced by many light ones. A name's counts are never too high. */
#pragma once
#include "load_list.h"

enum { LOAD_TABLE_NAMES_MAX = 1024, LOAD_TICK_S = 10 };
#define LOAD_NO_NAME "(none)"

enum load_period {
    LOAD_MINUTE, /* the last 60 to 70 seconds */
    LOAD_HOUR,   /* the last 60 to 65 minutes */
    LOAD_TOTAL,  /* since the name entered the table; has no `other` */
};

struct load_table *load_table_new(unsigned reactor_count);
void load_table_free(struct load_table *table);
DEFINE_AUTO(load_table, load_table_free)

/* From that reactor. Clients can invent names, so one that is not known to exist counts as
 * LOAD_NO_NAME unless the table has it already. */
void load_table_add(struct load_table *table, unsigned reactor, struct slice name, bool exists,
                    const struct load *load);

/* The next two are called from one thread. */

/* LOAD_TICK_S have passed. */
void load_table_tick(struct load_table *table);
/* Add the names that had requests in the period. */
void load_table_read(struct load_table *table, enum load_period period, struct load_list *list);
