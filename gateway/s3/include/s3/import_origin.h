/* What both the server and `shale import` know about the origin of an imported version. */
#pragma once
#include "base/slice.h"

/* The name of the header, and of the attribute that stores it. */
#define IMPORT_ORIGIN "x-amz-shale-import"
/* Ends the origin of a version whose data the import has judged by the source's witnesses. */
#define IMPORT_ORIGIN_JUDGED "+"

/* Whether a release before 0.12.0 has imported the version. */
static inline bool import_origin_is_unjudged(struct slice origin)
{
    return origin.bytes > 0 && origin.data[origin.bytes - 1] != IMPORT_ORIGIN_JUDGED[0];
}
