/* Iterators over buckets and access records, in the order of their names. They read one page at a
 * time, so the caller may wait, and change or delete entries, between two steps.
 *
 *     AUTO_VALUE(bucket_iterator) buckets = {.client = meta};
 *     while (bucket_iterator_next(io, &buckets))
 *         TRY(visit(io, buckets.bucket));
 *     return buckets.err;
 */
#pragma once
#include "meta/client.h"

struct bucket_iterator {
    struct meta_client *client;
    struct slice prefix;         /* optional */
    const struct bucket *bucket; /* valid until the next step */
    enum err err;
    struct bucket_page *page; /* this and `next` are private */
    uint32_t next;
};
/* False at the end, and after a failure, which is then in `err`. */
bool bucket_iterator_next(struct io *io, struct bucket_iterator *iterator);
void bucket_iterator_deinit(struct bucket_iterator *iterator);

struct access_iterator {
    struct meta_client *client;
    enum access_kind kind;
    struct slice after;       /* optional: the name after which to start */
    struct slice name, value; /* as of meta_access_list; valid until the next step */
    enum err err;
    struct access_page *page; /* this and `next` are private */
    uint32_t next;
};
/* As bucket_iterator_next. */
bool access_iterator_next(struct io *io, struct access_iterator *iterator);
void access_iterator_deinit(struct access_iterator *iterator);
