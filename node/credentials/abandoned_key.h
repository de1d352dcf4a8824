/* What no longer works after --abandon-seal-key. A setting marks the cluster until every secret of
 * the lost key has been replaced or deleted. The key service reports its own keys, and the
 * replicator those of replication targets, which would take a visit to every bucket here. */
#pragma once
#include "meta/client.h"

/* Mark the cluster. Does nothing below feature level 11. */
enum err abandoned_key_record(struct io *io, struct meta_client *meta);

/* For the status: what is still sealed with an abandoned key, and the remedy. The caller frees it.
 * NULL if nothing is, which also removes the mark. Waits for a second at most. */
char *abandoned_key_problem(struct io *io, struct meta_client *meta,
                            const uint8_t seal_key[META_SEAL_KEY_BYTES]);
