/* What this host has learned from calls that failed, for error messages. */
#pragma once
#include "meta/client.h"

/* Whether the last call to the range of this key found no leader. Always false for the root. */
bool meta_key_is_unavailable(struct meta_client *client, uint64_t bucket_id, struct slice key);
