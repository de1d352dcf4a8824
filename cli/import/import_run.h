/* One run of an import, from the first request to the report. */
#pragma once
#include "iam_export.h"
#include "import_private.h"

struct import_selection {
    const char *const *buckets; /* none: all that the source lists */
    uint32_t bucket_count;
    const struct iam_export *iam; /* or NULL */
    bool iam_only;
};

/* `import` has its options, services and admin connection. Returns the exit status. */
int import_run(struct import *import, const struct import_selection *selection);
