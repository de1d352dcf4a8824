/* In a pair without cuts, a deletion waits for the earlier writes to all buckets (I267). */
#include "worker.h"

#include "meta/lost_found_bucket.h"
#include "meta/settings.h"
#include "meta/site_fence.h"

enum { PAGE_BUCKETS = 32 };

enum err pending_writes_of_site(struct io *io, struct meta_client *meta,
                                struct pending_writes *writes)
{
    AUTO(bucket_page) page = NULL;
    if (writes->after[0] == '\0')
        *writes = NO_PENDING_WRITES;
    writes->is_site = true;
    enum err err = meta_bucket_list(io, meta, slice_of(NULL, 0), slice_of_text(writes->after),
                                    PAGE_BUCKETS, &page);
    writes->after[0] = '\0';
    TRY(err);
    for (uint32_t i = 0; i < page->count; i++) {
        if (!bucket_is_lost_found(&page->buckets[i]))
            TRY(pending_writes_add(io, meta, page->buckets[i].id, PENDING_SITE_LINK, writes));
    }
    if (page->truncated)
        memcpy(writes->after, page->buckets[page->count - 1].name, sizeof writes->after);
    return OK;
}

/* A site that has just started may be an old disk image, with lifecycle rules that were removed
 * since. It sends no deletion until the other site has confirmed its history (I277). */
static enum err find_confirmation(struct io *io, struct meta_client *meta,
                                  struct range_barriers *barriers, bool *out_is_confirmed)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct site_standing standing;
    enum err err = meta_setting_find(io, meta, SETTING_SITE, SITE_ROW_CONTACTS, &value);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    TRY(meta_site_standing(io, meta, &standing));
    uint64_t contacts = hash64_of(bytes_slice(&value)) | 1;
    if (barriers->first_contacts == 0)
        barriers->first_contacts = contacts;
    *out_is_confirmed = contacts != barriers->first_contacts && !standing.defers_versions;
    return OK;
}

enum err site_barriers_sweep(struct io *io, struct meta_client *meta, struct range_worker *worker)
{
    struct range_barriers *barriers = &worker->barriers;
    bool is_confirmed = false;
    TRY(pending_writes_of_site(io, meta, &barriers->writes));
    if (barriers->writes.after[0] == '\0')
        TRY(find_confirmation(io, meta, barriers, &is_confirmed));
    LIST_EACH(struct linked_bucket, bucket, &worker->buckets, node)
    {
        for (unsigned i = 0; is_confirmed && i < REPLICATION_LINKS_MAX; i++) {
            struct link_queue *queue = bucket->queues[i];
            if (queue != NULL && queue->link->is_site && queue->barrier.phase != BARRIER_IDLE)
                queue_barrier_advance(io, queue, &barriers->writes);
        }
    }
    return OK;
}
