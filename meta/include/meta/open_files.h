/* Files that a client has created and not yet closed.
 *
 * An open file is an intent without blocks that can be listed by its key. It is no version, so it
 * has no effect on objects, usage or events. It is renewed, dropped and expired like any intent
 * (meta_block_stage). A key can have several, and an object as well. */
#pragma once
#include "meta/client.h"

/* ERR_BUSY: too many intents. */
enum err meta_file_open(struct io *io, struct meta_client *client, uint64_t bucket_id,
                        struct slice key, uint64_t *out_intent);

/* By key, and then in the order of opening. An entry has the intent as its stamp, and the time of
 * opening. */
enum err meta_open_file_list(struct io *io, struct meta_client *client,
                             const struct list_query *query, struct list_page **out_page);
