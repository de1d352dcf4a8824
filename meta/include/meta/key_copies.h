/* Copies of named encryption keys in the key ranges.
 *
 * The root stores the keys (SETTING_KMS_MASTER, SETTING_KMS_KEY and SETTING_KMS_KEY_VERSION), but a
 * replica of another range can outlive it. A range therefore refuses an envelope until it has a
 * copy of the version that wraps it, which the client then supplies (I118). Only a recovery reads
 * the copies (meta/catalog.h). Errors beside those named: meta/client.h. */
#pragma once
#include "base/hash.h"
#include "meta/client.h"

enum { META_KEY_VERSION_BITS = 16 };

/* The id of a key version's setting, or with version 0 of the key's own. */
static inline uint64_t meta_key_setting_id(struct slice name, uint32_t version)
{
    return hash64_of(name) << META_KEY_VERSION_BITS | version;
}

/* Replace the copies that differ from the root's records. ERR_TIMEOUT, after the other ranges were
 * handled: a range is unavailable. */
enum err meta_key_copies_refresh(struct io *io, struct meta_client *client);
