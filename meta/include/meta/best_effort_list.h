/* Listings for background work, which goes on in the other key ranges while one is unavailable. */
#pragma once
#include "meta/client.h"
#include "meta/key_range.h"

/* As meta_version_list and meta_upload_list, but without the keys of ranges that have no leader.
 * *skipped is set if there was such a range, and is otherwise left as it is. */
enum err meta_version_list_available(struct io *io, struct meta_client *client,
                                     const struct list_query *query, bool *skipped,
                                     struct list_page **out_page);
enum err meta_upload_list_available(struct io *io, struct meta_client *client,
                                    const struct list_query *query, bool *skipped,
                                    struct list_page **out_page);

/* As meta_version_list without a delimiter, but only from the key range in which the listing
 * begins. If that does not respond soon, the page is empty and *skipped is set. *out_next is the
 * first key of the next range, or has no key if the listing ends before that. */
enum err meta_version_list_range(struct io *io, struct meta_client *client,
                                 const struct list_query *query, bool *skipped,
                                 struct list_page **out_page, struct key_bound *out_next);
