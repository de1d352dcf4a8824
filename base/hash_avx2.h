/* XXH3 compiled for AVX2, for hash.c. Only on x86-64. */
#pragma once
#include "base/slice.h"

/* XXH3_128bits_update of an XXH3_state_t. The processor must have AVX2. */
void hash_avx2_update(void *state, struct slice data);
