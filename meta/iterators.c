/* See meta/iterators.h. */
#include "meta/iterators.h"

#include "base/compare.h"
#include "calls.h"
#include "meta/features.h"
#include "meta/key_options.h"
#include "query_bucket.h"

enum { BUCKETS_PER_PAGE = 1000 };

static enum err read_buckets(struct io *io, struct bucket_iterator *iterator, struct slice after)
{
    struct meta_client *client = iterator->client;
    bytes_deinit(&iterator->lookups);
    iterator->next_lookups = slice_of(NULL, 0);
    uint32_t max = BUCKETS_PER_PAGE;
    if (iterator->bucket == NULL && iterator->expected_count != 0) /* the first page */
        max = MIN(max, iterator->expected_count);
    enum err err = iterator->looks_up ? client_require_level(io, client, FEATURE_LIST_DETAILS) : OK;
    if (!iterator->looks_up || err == ERR_UNSUPPORTED)
        return meta_bucket_list(io, client, iterator->prefix, after, max, &iterator->page);
    TRY(err);
    struct bucket_lookups_query query = {.list = {.prefix = iterator->prefix,
                                                  .after = after,
                                                  .max = max,
                                                  .selection = iterator->selection},
                                         .kinds = iterator->kinds};
    TRY(client_query(io, client, &bucket_lookups_query, &query));
    iterator->page = query.list.page;
    iterator->lookups = query.lookups;
    iterator->next_lookups = bytes_slice(&iterator->lookups);
    return OK;
}

static bool next_listed_bucket(struct io *io, struct bucket_iterator *iterator)
{
    if (iterator->page == NULL ||
        (iterator->next == iterator->page->count && iterator->page->truncated)) {
        AUTO(bucket_page) former = TAKE(iterator->page); /* holds `after` */
        iterator->err =
            read_buckets(io, iterator,
                         former != NULL ? slice_of_text(former->buckets[former->count - 1].name)
                                        : iterator->after);
        iterator->next = 0;
    }
    if (iterator->err != OK || iterator->next == iterator->page->count)
        return false;
    iterator->bucket = &iterator->page->buckets[iterator->next++];
    return true;
}

/* ERR_NOT_FOUND: the bucket has been deleted since it was listed. */
static enum err look_up_listed(struct io *io, struct bucket_iterator *iterator)
{
    struct bucket_lookup *lookup = &iterator->lookup;
    struct codec codec = codec_reader(iterator->next_lookups);
    struct slice results = {0};
    bucket_lookup_deinit(lookup);
    *lookup = (struct bucket_lookup){0};
    if (iterator->next_lookups.bytes > 0)
        query_slice(&codec, &results);
    iterator->next_lookups = codec.in.rest;
    if (codec.in.failed)
        return FAIL(ERR_CORRUPT, "invalid lookups of listed buckets");
    if (results.bytes == 0)
        return meta_bucket_lookup(io, iterator->client, slice_of_text(iterator->bucket->name),
                                  slice_of(NULL, 0), iterator->kinds, lookup);
    struct bucket_lookup_query query = {.kinds = iterator->kinds};
    TRY(query_decode_result(&bucket_lookup_query, &query, results));
    lookup->bucket = query.find.row.bucket;
    lookup->kinds = query.kinds;
    memcpy(lookup->values, query.values, sizeof lookup->values);
    return OK;
}

bool bucket_iterator_next(struct io *io, struct bucket_iterator *iterator)
{
    assert(iterator->err == OK);
    while (next_listed_bucket(io, iterator)) {
        if (!iterator->looks_up)
            return true;
        enum err err = look_up_listed(io, iterator);
        if (err == ERR_NOT_FOUND)
            continue;
        iterator->bucket = &iterator->lookup.bucket;
        iterator->err = err;
        return err == OK;
    }
    return false;
}

void bucket_iterator_deinit(struct bucket_iterator *iterator)
{
    auto_bucket_page(&iterator->page);
    bucket_lookup_deinit(&iterator->lookup);
    bytes_deinit(&iterator->lookups);
}

bool access_iterator_next(struct io *io, struct access_iterator *iterator)
{
    assert(iterator->err == OK);
    if (iterator->page == NULL ||
        (iterator->next == iterator->page->count && iterator->page->truncated)) {
        AUTO(access_page) former = TAKE(iterator->page); /* holds `after` */
        struct slice after = former != NULL ? iterator->name : iterator->after;
        iterator->err =
            iterator->selection.is_narrowed
                ? meta_access_select(io, iterator->client, iterator->kind, iterator->selection,
                                     after, &iterator->page)
                : meta_access_list(io, iterator->client, iterator->kind, after, &iterator->page);
        iterator->next = 0;
    }
    if (iterator->err != OK || iterator->next == iterator->page->count)
        return false;
    iterator->name = iterator->page->records[iterator->next].name;
    iterator->value = iterator->page->records[iterator->next++].value;
    return true;
}

void access_iterator_deinit(struct access_iterator *iterator)
{
    auto_access_page(&iterator->page);
}

bool setting_iterator_next(struct io *io, struct setting_iterator *iterator)
{
    assert(iterator->err == OK);
    if (iterator->page == NULL ||
        (iterator->next == iterator->page->count && iterator->page->truncated)) {
        uint64_t from = iterator->page != NULL ? iterator->id + 1 : 0;
        setting_page_free(TAKE(iterator->page));
        iterator->err =
            meta_setting_list(io, iterator->client, iterator->kind, from, &iterator->page);
        iterator->next = 0;
    }
    if (iterator->err != OK || iterator->next == iterator->page->count)
        return false;
    iterator->id = iterator->page->settings[iterator->next].id;
    iterator->value = bytes_slice(&iterator->page->settings[iterator->next++].value);
    return true;
}

void setting_iterator_deinit(struct setting_iterator *iterator)
{
    auto_setting_page(&iterator->page);
}

bool list_iterator_next(struct io *io, struct list_iterator *iterator)
{
    assert(iterator->err == OK);
    if (iterator->page == NULL ||
        (iterator->next == iterator->page->count && iterator->page->truncated)) {
        AUTO(list_page) former = TAKE(iterator->page); /* holds `after` */
        struct list_query query = iterator->query;
        if (former != NULL) {
            query.after = iterator->entry->key;
            /* The other lists have one entry for each key. */
            query.after_stamp = iterator->list == meta_version_list ? iterator->entry->stamp : 0;
        }
        iterator->err = iterator->list(io, iterator->client, &query, &iterator->page);
        iterator->next = 0;
    }
    if (iterator->err != OK || iterator->next == iterator->page->count)
        return false;
    iterator->entry = &iterator->page->entries[iterator->next++];
    return true;
}

void list_iterator_deinit(struct list_iterator *iterator)
{
    auto_list_page(&iterator->page);
}
