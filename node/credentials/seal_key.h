/* The key that seals secrets in the metadata (meta_client_seal): one for the node, in the file
 * `seal-key` of each of its drives. docs/internals/formats.md */
#pragma once
#include "meta/client.h"
#include "storaged/server.h"

/* Give `key` to the client. ERR_MISMATCH: the root identity is sealed with another one. */
enum err seal_key_try(struct io *io, struct meta_client *meta,
                      const uint8_t key[META_SEAL_KEY_BYTES]);
/* Fill `key` with a current or former key of the drives that passes seal_key_try. ERR_MISMATCH:
 * none does. ERR_NOT_FOUND: there is none, and nothing is sealed yet. Another error of a drive
 * means that it may have the key. */
enum err seal_key_find(struct io *io, struct meta_client *meta, const char *const *directories,
                       uint32_t count, uint8_t key[META_SEAL_KEY_BYTES]);
/* A drive has a key, whether or not it is the one in force. */
bool seal_key_is_there(struct io *io, const char *const *directories, uint32_t count);
/* Write it where it is missing or differs; another key is first added to `seal-key.former`. OK when
 * one drive took it. For a stopped host. */
enum err seal_key_spread(struct io *io, const char *const *directories, uint32_t count,
                         const uint8_t key[META_SEAL_KEY_BYTES]);
/* The same for an open storage, whose later drives also get the former keys of `directories`. */
enum err seal_key_store(struct io *io, struct storage *storage, const char *const *directories,
                        uint32_t count, const uint8_t key[META_SEAL_KEY_BYTES]);
/* The key on one drive. ERR_NOT_FOUND, ERR_CORRUPT. */
enum err seal_key_read(struct io *io, const char *directory, uint8_t key[META_SEAL_KEY_BYTES]);

enum { FORMER_SEAL_KEYS_MAX = 8 };

/* Distinct seal keys that were replaced. When it is full, another one takes the last place. */
struct former_seal_keys {
    uint32_t count;
    uint8_t keys[FORMER_SEAL_KEYS_MAX][META_SEAL_KEY_BYTES];
};
/* Erases the keys. */
void former_seal_keys_deinit(struct former_seal_keys *former);
/* Add the intact ones of one drive to *former. A drive without any is no error. */
enum err seal_key_read_former(struct io *io, const char *directory,
                              struct former_seal_keys *former);

/* An independent key for each `purpose`. */
void seal_key_derive(const uint8_t key[META_SEAL_KEY_BYTES], const char *purpose,
                     uint8_t out_key[32]);
