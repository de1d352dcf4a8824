/* MD5 on a chosen vector unit, so that tests run all that the processor has. */
#pragma once
#include "base/md5.h"
#include "vectors.h"

/* md5_advance on a certain unit. */
void md5_advance_on(enum vector_unit unit, struct md5_job *jobs, unsigned count, size_t bytes_max);
