/* RocksDB stores that are read in place, for the tools that must not change a drive. */
#pragma once
#include "kv/kv.h"

/* As kv_provider_rocks_new, but opening and reading its stores changes no file, and they refuse
 * writes. Nobody else may have them open. Release it with kv_provider_rocks_free. */
struct kv_provider *kv_provider_rocks_new_read_only(size_t cache_bytes);
