/* See import_search.h. */
#include "import_search.h"

#include "gateway/import_notices.h"
#include "meta/features.h"

enum { INTERVAL_MS = 1000, PAGE_PAUSE_MS = 10 };

struct search {
    struct bucket bucket;
    bool is_in_bucket, is_over;
    uint8_t key[META_KEY_BYTES_MAX];
    struct list_query query; /* of the next page */
    enum import_outcome outcome;
};

static enum err enter_next_bucket(struct io *io, struct meta_client *meta, struct search *search)
{
    AUTO(bucket_page) page = NULL;
    TRY(meta_bucket_list(io, meta, slice_of(NULL, 0), slice_of_text(search->bucket.name), 1,
                         &page));
    search->is_over = page->count == 0;
    if (search->is_over)
        return OK;
    search->bucket = page->buckets[0];
    search->is_in_bucket = true;
    search->query = (struct list_query){.bucket_id = search->bucket.id, .max = META_LIST_MAX};
    return OK;
}

static enum err examine(struct io *io, struct meta_client *meta, struct search *search,
                        const struct list_entry *entry)
{
    struct version_ref ref = version_ref_of_stored(entry->stamp);
    AUTO(object) object = NULL;
    enum err err = meta_version_find(io, meta, search->bucket.id, entry->key, &ref, false, &object);
    if (err == OK && import_is_earlier(object)) {
        search->outcome = IMPORT_OUTCOME_UNCHECKED;
        search->is_over = true;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err search_page(struct io *io, struct meta_client *meta, struct search *search)
{
    AUTO(list_page) page = NULL;
    enum err err = meta_version_list(io, meta, &search->query, &page);
    search->is_in_bucket = err != ERR_NOT_FOUND;
    if (err != OK)
        return search->is_in_bucket ? err : OK;
    for (uint32_t i = 0; i < page->count && !search->is_over; i++) {
        const struct list_entry *entry = &page->entries[i];
        /* An import keeps the times, so its versions are older than their bucket, unless that was
         * created in advance. A sample covers that case without a lookup of every version. */
        if (i == 0 || entry->modified_ms < search->bucket.created_ms)
            TRY(examine(io, meta, search, entry));
        memcpy(search->key, entry->key.data, entry->key.bytes);
        search->query.after = slice_of(search->key, entry->key.bytes);
        search->query.after_stamp = entry->stamp;
    }
    search->is_in_bucket = page->truncated;
    return OK;
}

static enum err step(struct io *io, struct task *task)
{
    struct search *search = task->state;
    struct meta_client *meta = node_meta_client(task->owner);
    if (!node_is_coordinator(task->owner))
        return task_idle(task);
    enum err err = import_notice_find_earlier(io, meta);
    if (err != ERR_NOT_FOUND)
        return err == OK ? task_done(task) : err;
    if (!search->is_over) {
        TRY(search->is_in_bucket ? search_page(io, meta, search)
                                 : enter_next_bucket(io, meta, search));
        task->pause_ms = PAGE_PAUSE_MS;
        return OK;
    }
    /* Until the upgrade is complete, a rollback can add such versions. */
    uint32_t level = 0;
    TRY(meta_feature_level(io, meta, &level));
    if (search->outcome == IMPORT_OUTCOME_COMPLETE && !level_has(level, FEATURE_IMPORT_REPAIR))
        return task_idle(task);
    if (search->outcome == IMPORT_OUTCOME_UNCHECKED)
        TRY(import_notice_put(io, meta, SLICE_LITERAL(IMPORT_SUBJECT_POLICIES), search->outcome));
    TRY(import_notice_add_earlier(io, meta, search->outcome));
    return task_done(task);
}

const struct task_type IMPORT_SEARCH_TASK = TASK("import-search", step, INTERVAL_MS);

enum err import_search_start(struct io *io, struct node *node)
{
    return task_start(io, &IMPORT_SEARCH_TASK, node, mem_new(struct search));
}
