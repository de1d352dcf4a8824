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
