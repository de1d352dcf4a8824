/* The acceptors of one host, and their durable state (rule 1, I88).
 *
 * An acceptor lives in the file `acceptor` of one drive. It is not mirrored, because an outdated
 * copy could return without the current one. If the file disappears while the process runs, the
 * acceptor still grants leases for the value that it holds, but accepts nothing more. All functions
 * are called on one reactor. */
#pragma once
#include "register_codec.h"

struct acceptor_store;

struct acceptor_store *acceptor_store_new(void);
/* No call may be in progress. Accepts NULL. */
void acceptor_store_free(struct acceptor_store *store);

/* Serve the acceptor that this drive has now, if any. A drive that cannot be read has none. */
void acceptor_store_load(struct io *io, struct acceptor_store *store, const char *directory);
/* Whether the drive was last seen with an acceptor of this register, and its last write has not
 * failed. */
bool acceptor_store_has(const struct acceptor_store *store, const char *directory,
                        uint64_t register_id);
/* The id of the drive's acceptor for this register. If it has none, one is created durably in place
 * of any other. After a failed write, the drive must first take another. Waits only until the
 * caller's deadline. ERR_STALE: it has one of a later register. */
enum err acceptor_store_provide(struct io *io, struct acceptor_store *store, const char *directory,
                                const struct acceptor_origin *origin, uint64_t *out_id);

/* The response is durable. ERR_NOT_FOUND: this host has no such acceptor. */
enum err acceptor_store_serve(struct io *io, struct acceptor_store *store,
                              const struct register_request *request,
                              struct register_response *out_response);
