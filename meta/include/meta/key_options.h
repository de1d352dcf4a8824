/* The options of a user's access key, stored in the key's record. Their encoding is the gateway's
 * (gateway/key_options.h). */
#pragma once
#include "meta/client.h"
#include "meta/selection.h"

/* Read the record of `key`, a user's key from meta_identity_find.
 * out_record   cleared first; has room for META_ACCESS_VALUE_BYTES_MAX.
 * out_options  point into the record; empty if the key has none.
 * ERR_NOT_FOUND: the key was removed or given another secret after it was found. */
enum err meta_key_options_find(struct io *io, struct meta_client *client,
                               const struct identity *key, struct bytes *out_record,
                               struct slice *out_options);
/* Store a user's key with `options`, which can be empty, if its record still is `expected` (empty:
 * there is none). ERR_PRECONDITION: the record differs. */
enum err meta_key_replace(struct io *io, struct meta_client *client, const struct identity *key,
                          struct slice options, struct slice expected);

/* As meta_access_list, but the values of keys are only for the next two functions. */
enum err meta_access_select(struct io *io, struct meta_client *client, enum access_kind kind,
                            struct selection selection, struct slice after,
                            struct access_page **out_page);
struct slice listed_key_user(const struct access_record *listed);
/* The key without its secret, and its options. It reads the record only below FEATURE_LIST_DETAILS.
 * out_options  appended to; has room for META_ACCESS_VALUE_BYTES_MAX.
 * ERR_NOT_FOUND: the key was removed after it was listed. */
enum err meta_listed_key_read(struct io *io, struct meta_client *client,
                              const struct access_record *listed, struct identity *out_key,
                              struct bytes *out_options);
