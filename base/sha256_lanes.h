/* SHA-256 on a chosen vector unit, so that tests run all that the processor has. */
#pragma once
#include "base/sha256.h"
#include "vectors.h"

/* sha256_update_all on a certain unit; VECTOR_UNIT_ANY takes one stream after the other. */
void sha256_update_all_on(enum vector_unit unit, const struct sha256_job *jobs, unsigned count);
