/* See hash_avx2.h. The library's own dispatcher would choose AVX-512, which lowers the clock rate
 * for isolated small uploads. */
#define XXH_INLINE_ALL
#include "hash_avx2.h"

#include <assert.h>
#include <xxhash.h>

static_assert(XXH_VECTOR == XXH_AVX2, "compile this file with -mavx2");

void hash_avx2_update(void *state, struct slice data)
{
    XXH_errorcode result = XXH3_128bits_update(state, data.data, data.bytes);
    assert(result == XXH_OK);
}
