/* Listings for background work, which goes on in the other key ranges while one is unavailable. */
#pragma once
#include "meta/client.h"

/* As meta_version_list and meta_upload_list, but without the keys of ranges that have no leader.
 * *skipped is set if there was such a range, and is otherwise left as it is. */
enum err meta_version_list_available(struct io *io, struct meta_client *client,
                                     const struct list_query *query, bool *skipped,
                                     struct list_page **out_page);
enum err meta_upload_list_available(struct io *io, struct meta_client *client,
                                    const struct list_query *query, bool *skipped,
                                    struct list_page **out_page);
