/* Iterators over the lists of the metadata, in the order of each list. They read one page at a
 * time, so the caller may wait, and change or delete entries, between two steps.
 *
 *     AUTO_VALUE(bucket_iterator) buckets = {.client = meta};
 *     while (bucket_iterator_next(io, &buckets))
 *         TRY(visit(io, buckets.bucket));
 *     return buckets.err;
 */
#pragma once
#include "meta/bucket_lookup.h"
#include "meta/client.h"
#include "meta/selection.h"
#include "meta/settings.h"

struct bucket_iterator {
    struct meta_client *client;
    struct slice prefix, after; /* optional; only the first step reads `after` */
    /* Each bucket is as meta_bucket_lookup finds it, with the values of `kinds`. They come with the
     * page; below FEATURE_LIST_DETAILS each step reads them. */
    bool looks_up;
    uint32_t kinds;
    struct selection selection;  /* optional, with `looks_up` */
    uint32_t expected_count;     /* optional: the caller probably stops after so many */
    const struct bucket *bucket; /* valid until the next step */
    struct bucket_lookup lookup; /* likewise, with `looks_up` */
    enum err err;
    struct bucket_page *page; /* this and the rest are private */
    uint32_t next;
    struct bytes lookups;
    struct slice next_lookups;
};
/* False at the end, and after a failure, which is then in `err`. */
bool bucket_iterator_next(struct io *io, struct bucket_iterator *iterator);
void bucket_iterator_deinit(struct bucket_iterator *iterator);

struct access_iterator {
    struct meta_client *client;
    enum access_kind kind;
    struct slice after;         /* optional: the name after which to start */
    struct selection selection; /* optional */
    struct slice name, value;   /* valid until the next step; for a key, see listed_key_user */
    enum err err;
    struct access_page *page; /* this and `next` are private */
    uint32_t next;
};
/* As bucket_iterator_next. */
bool access_iterator_next(struct io *io, struct access_iterator *iterator);
void access_iterator_deinit(struct access_iterator *iterator);

struct setting_iterator {
    struct meta_client *client;
    enum setting_kind kind;
    uint64_t id;
    struct slice value; /* valid until the next step */
    enum err err;
    struct setting_page *page; /* this and `next` are private */
    uint32_t next;
};
/* As bucket_iterator_next. */
bool setting_iterator_next(struct io *io, struct setting_iterator *iterator);
void setting_iterator_deinit(struct setting_iterator *iterator);

/* Versions, current objects or open files. */
struct list_iterator {
    struct meta_client *client;
    /* meta_version_list, meta_object_list or meta_open_file_list */
    enum err (*list)(struct io *io, struct meta_client *client, const struct list_query *query,
                     struct list_page **out_page);
    struct list_query query;        /* of the first page; its `max` is the size of each page */
    const struct list_entry *entry; /* valid until the next step */
    enum err err;
    struct list_page *page; /* this and `next` are private */
    uint32_t next;
};
/* As bucket_iterator_next. */
bool list_iterator_next(struct io *io, struct list_iterator *iterator);
void list_iterator_deinit(struct list_iterator *iterator);
