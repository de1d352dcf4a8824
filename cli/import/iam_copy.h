/* Creates the policies, groups, users and service accounts of a MinIO export. */
#pragma once
#include "iam_export.h"
#include "import_private.h"

/* Failures become findings. Nobody gets a key whose rights could be wider than at the source: if a
 * policy or group cannot be imported, neither are those who depend on it. */
void iam_copy(struct io *io, struct import *import, const struct iam_export *export);
