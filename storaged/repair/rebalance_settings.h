/* The stored pause and rate limit; see also storaged/rebalance.h. On the home reactor. */
#pragma once
#include "storage.h"

/* Read them into storage->repair->settings. Errors as in meta/client.h, and ERR_CORRUPT. */
enum err rebalance_settings_load(struct io *io, struct storage *storage);
