/* The conditions that MinIO and Shale evaluate differently. */
#pragma once
#include "minio_action.h"

/* Remove such conditions from the copy of statement `index` that is meant for `action`, or with
 * NULL for actions of other services, and note each. False: the statement is an Allow that had one,
 * and must be left out. */
bool minio_conditions_apply(json_t *statement, const struct minio_action *action, size_t index,
                            json_t *notes);
