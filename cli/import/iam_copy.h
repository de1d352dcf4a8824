/* Creates the policies, groups, users and service accounts of a MinIO export. */
#pragma once
#include "iam_export.h"
#include "import_private.h"

/* Failures become findings. Nobody gets a key whose rights could be wider than at the source: if a
 * policy cannot be imported, a stricter one takes its name. If that fails too, or a group does,
 * those who depend on it are not imported. */
void iam_copy(struct io *io, struct import *import, const struct iam_export *export);
