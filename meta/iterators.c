/* See meta/iterators.h. */
#include "meta/iterators.h"

enum { BUCKETS_PER_PAGE = 1000 };

bool bucket_iterator_next(struct io *io, struct bucket_iterator *iterator)
{
    assert(iterator->err == OK);
    if (iterator->page == NULL ||
        (iterator->next == iterator->page->count && iterator->page->truncated)) {
        AUTO(bucket_page) former = TAKE(iterator->page); /* holds `after` */
        struct slice after = slice_of_text(former != NULL ? iterator->bucket->name : "");
        iterator->err = meta_bucket_list(io, iterator->client, iterator->prefix, after,
                                         BUCKETS_PER_PAGE, &iterator->page);
        iterator->next = 0;
    }
    if (iterator->err != OK || iterator->next == iterator->page->count)
        return false;
    iterator->bucket = &iterator->page->buckets[iterator->next++];
    return true;
}

void bucket_iterator_deinit(struct bucket_iterator *iterator)
{
    auto_bucket_page(&iterator->page);
}

bool access_iterator_next(struct io *io, struct access_iterator *iterator)
{
    assert(iterator->err == OK);
    if (iterator->page == NULL ||
        (iterator->next == iterator->page->count && iterator->page->truncated)) {
        AUTO(access_page) former = TAKE(iterator->page); /* holds `after` */
        struct slice after = former != NULL ? iterator->name : iterator->after;
        iterator->err =
            meta_access_list(io, iterator->client, iterator->kind, after, &iterator->page);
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
