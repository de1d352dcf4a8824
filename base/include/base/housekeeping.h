/* Entries that a file system, a NAS or a desktop adds to directories by itself, such as @eaDir,
 * lost+found and .DS_Store. No file of Shale's and no bucket has such a name, but an object can. */
#pragma once
#include "base/slice.h"

bool is_housekeeping_name(struct slice name);
