/* See meta/range_work.h. */
#include "meta/range_work.h"

#include "base/array.h"
#include "base/compare.h"
#include "calls.h"
#include "query_object.h"
#include "query_range_work.h"
#include "runtime/sync.h"

#include <stdlib.h>

enum { BUCKETS_PAGE = 1000 };

struct bucket_name {
    uint64_t id, created_ms;
    char name[META_BUCKET_NAME_BYTES_MAX + 1];
};

struct bucket_names {
    struct fiber_mutex loading;
    struct bucket_name *of; /* by id */
    uint32_t count;
};

/* --- names --- */

struct bucket_names *bucket_names_new(void)
{
    struct bucket_names *names = mem_new(struct bucket_names);
    fiber_mutex_init(&names->loading);
    return names;
}

void bucket_names_free(struct bucket_names *names)
{
    if (names != NULL)
        mem_free(names->of);
    mem_free(names);
}
DEFINE_AUTO(bucket_names, bucket_names_free)

static int compare_ids(const void *a, const void *b)
{
    return compare_u64(((const struct bucket_name *)a)->id, ((const struct bucket_name *)b)->id);
}

static enum err load_names(struct io *io, struct meta_client *client, struct bucket_names *names)
{
    AUTO(bucket_names) loaded = bucket_names_new();
    for (bool more = true; more;) {
        AUTO(bucket_page) page = NULL;
        const char *after = loaded->count > 0 ? loaded->of[loaded->count - 1].name : "";
        TRY(meta_bucket_list(io, client, slice_of(NULL, 0), slice_of_text(after), BUCKETS_PAGE,
                             &page));
        ARRAY_RESIZE(loaded->of, loaded->count + page->count + 1);
        for (uint32_t i = 0; i < page->count; i++) {
            struct bucket_name *name = &loaded->of[loaded->count++];
            name->id = page->buckets[i].id;
            name->created_ms = page->buckets[i].created_ms;
            memcpy(name->name, page->buckets[i].name, sizeof name->name);
        }
        more = page->truncated && page->count > 0;
    }
    qsort(loaded->of, loaded->count, sizeof *loaded->of, compare_ids);
    mem_free(names->of);
    names->of = TAKE(loaded->of);
    names->count = loaded->count;
    return OK;
}

static bool find_name(const struct bucket_names *names, uint64_t id, struct bucket *out_bucket)
{
    const struct bucket_name *found = names->count == 0
                                          ? NULL
                                          : bsearch(&(struct bucket_name){.id = id}, names->of,
                                                    names->count, sizeof *names->of, compare_ids);
    if (found == NULL)
        return false;
    *out_bucket = (struct bucket){.id = id, .created_ms = found->created_ms};
    memcpy(out_bucket->name, found->name, sizeof found->name);
    return true;
}

enum err meta_bucket_of_id(struct io *io, struct meta_client *client, struct bucket_names *names,
                           uint64_t id, struct bucket *out_bucket)
{
    if (find_name(names, id, out_bucket))
        return OK;
    TRY(fiber_mutex_lock(io, &names->loading));
    enum err err = find_name(names, id, out_bucket) ? OK : load_names(io, client, names);
    fiber_mutex_unlock(io, &names->loading);
    TRY(err);
    return find_name(names, id, out_bucket) ? OK : ERR_NOT_FOUND;
}

/* --- the buckets of a range --- */

void range_buckets_deinit(struct range_buckets *buckets)
{
    mem_free(TAKE(buckets->of));
}

static enum err ask_group(struct io *io, struct meta_client *client, uint64_t group,
                          enum range_work work, struct range_buckets *buckets)
{
    for (uint64_t from = 0;;) {
        struct range_buckets_query query = {.work = work, .from = from};
        TRY(client_query_at(io, client, group, &range_buckets_query, &query));
        buckets->range = query.range;
        ARRAY_RESIZE(buckets->of, buckets->count + query.count + 1);
        for (uint32_t i = 0; i < query.count; i++)
            buckets->of[buckets->count++] = query.of[i];
        if (query.next <= from)
            return OK;
        from = query.next;
    }
}

static int compare_turns(const void *first, const void *second)
{
    const struct range_bucket *a = first;
    const struct range_bucket *b = second;
    return a->finished_ms != b->finished_ms ? compare_u64(a->finished_ms, b->finished_ms)
                                            : compare_u64(a->id, b->id);
}

enum err meta_range_buckets(struct io *io, struct meta_client *client, uint64_t group,
                            enum range_work work, struct range_buckets *buckets)
{
    assert(work != RANGE_WORK_EVENTS && work != RANGE_WORK_RENAMES);
    TRY(ask_group(io, client, group, work, buckets));
    qsort(buckets->of, buckets->count, sizeof *buckets->of, compare_turns);
    return OK;
}

enum err meta_range_list(struct io *io, struct meta_client *client, const struct key_range *range,
                         bool uploads, const struct list_query *query, struct list_page **out_page)
{
    assert(query->max <= META_LIST_MAX);
    struct key_list_query keys = {.subject = uploads ? LIST_UPLOADS : LIST_VERSIONS,
                                  .list = *query};
    TRY(client_list_in(io, client, range, &keys));
    *out_page = keys.page;
    return OK;
}
