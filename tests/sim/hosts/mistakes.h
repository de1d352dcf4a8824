/* What the operator does to a healthy cluster. Afterwards exactly run->members are running, and
 * all links work. */
#pragma once
#include "run.h"

struct mistake {
    const char *name;
    void (*make_and_reverse)(struct run *run);
};

enum { MISTAKE_COUNT = 12 };
extern const struct mistake mistakes[MISTAKE_COUNT];
