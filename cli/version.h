/* The identity of this build. SHALE_VERSION comes from the top-level CMakeLists.txt. */
#pragma once
#include "meta/features.h"

#include <assert.h>

static_assert(SHALE_VERSION_MINOR == FEATURE_LEVEL_LATEST,
              "a new format needs the version 0.FORMAT.0 in the top-level CMakeLists.txt");

/* Abbreviated, with "-dirty" if files were modified; "unknown" outside git (cmake/commit.cmake). */
extern const char SHALE_COMMIT[];
