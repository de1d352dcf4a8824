/* What a split does to each table. The child begins with a copy of all of them. */
#pragma once
#include "rows.h"

enum table_fate {
    FATE_BOTH,    /* each group continues with its copy */
    FATE_KEYED,   /* by object key: the cleanup drops the rows outside the bounds */
    FATE_DERIVED, /* the rows go with the keyed rows that they belong to */
    FATE_BUCKET,  /* by bucket id: a group other than the root drops those of foreign buckets */
    FATE_PARENT,  /* the child drops the rows that it has inherited */
    FATE_ROOT,    /* a group other than the root drops them */
};

/* FATE_BOTH for a tag that is not in use. */
enum table_fate table_fate(enum row_table table);
