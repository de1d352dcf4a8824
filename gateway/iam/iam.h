/* Amazon's IAM API (docs/reference/iam-api.md), translated into gateway/access_edit.h. A caller
 * sees and changes only its own account. */
#pragma once
#include "context.h"

/* For a request of the Query protocol that is signed for the service iam. */
operation_fn iam_serve;
