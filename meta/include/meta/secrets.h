/* Sealing secrets that a caller stores inside a value of its own, with the key of meta_client_seal.
 */
#pragma once
#include "meta/client.h"

enum { META_SEAL_OVERHEAD_BYTES = 29 };

/* Append `secret`, bound to `name`. `out` has room for META_SEAL_OVERHEAD_BYTES more than that. */
void meta_secret_seal(struct io *io, const struct meta_client *client, struct slice name,
                      struct slice secret, struct bytes *out);
/* Replaces the contents of *out_secret, which the caller erases. ERR_MISMATCH: it was sealed with
 * another key or name. ERR_LIMIT. */
enum err meta_secret_open(const struct meta_client *client, struct slice name, struct slice sealed,
                          struct bytes *out_secret);

enum { META_DERIVED_BYTES = 32 };
/* A secret that every host can compute for `name`. ERR_MISMATCH: there is no seal key. */
enum err meta_secret_derive(const struct meta_client *client, struct slice name,
                            uint8_t out_secret[META_DERIVED_BYTES]);
