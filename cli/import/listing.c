/* See listing.h. */
#include "listing.h"

#include "base/mem.h"

enum { PAGE_KEYS = 1000, PREFIX_PAGE_KEYS = 100, EMPTY_PAGES_MAX = 100 * 1000 };

void listing_deinit(struct listing *listing)
{
    listing_page_deinit(&listing->page);
}

static enum err read_page(struct io *io, struct listing *listing)
{
    struct remote *remote = listing->remote;
    AUTO_STRING position = TAKE(listing->page.next_query);
    AUTO_STRING query = listing_query(
        (struct listing_request){.versions = listing->versioned,
                                 .max_keys = listing->prefix != NULL ? PREFIX_PAGE_KEYS : PAGE_KEYS,
                                 .prefix = listing->prefix,
                                 .position = position});
    listing_page_deinit(&listing->page);
    listing->next = 0;
    listing->started = true;
    struct remote_request request = {.method = "GET", .bucket = listing->bucket, .query = query};
    TRY(remote_call(io, remote, &request));
    if (listing_page_parse(remote->reply.root, &listing->page) != OK)
        return remote_fail(remote, ERR_IO, "the %s sent a malformed listing",
                           remote->service->role);
    const char *next = listing->page.next_query;
    if (position != NULL && next != NULL && strcmp(position, next) == 0)
        return remote_fail(remote, ERR_IO, "the %s repeats a page of its listing",
                           remote->service->role);
    return OK;
}

enum err listing_peek(struct io *io, struct listing *listing, const char **out_key)
{
    for (unsigned i = 0; listing->next == listing->page.entries.count; i++) {
        if (listing->bucket == NULL || (listing->started && listing->page.next_query == NULL)) {
            *out_key = NULL;
            return OK;
        }
        if (i == EMPTY_PAGES_MAX)
            return remote_fail(listing->remote, ERR_IO, "the %s sends only empty pages",
                               listing->remote->service->role);
        TRY(read_page(io, listing));
    }
    *out_key = listing->page.entries.versions[listing->next].key;
    return OK;
}

enum err listing_take(struct io *io, struct listing *listing, const char *key,
                      struct history *history)
{
    for (;;) {
        const char *next = NULL;
        TRY(listing_peek(io, listing, &next));
        if (next == NULL || strcmp(next, key) != 0)
            break;
        if (history->count == HISTORY_VERSIONS_MAX)
            return remote_fail(listing->remote, ERR_IO, "%.200s has more than %d versions", key,
                               HISTORY_VERSIONS_MAX);
        history_take(history, &listing->page.entries.versions[listing->next++]);
    }
    history_reverse(history);
    return OK;
}
