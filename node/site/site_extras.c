/* See site_extras.h. */
#include "site_extras.h"

#include "base/log.h"
#include "runtime/fan_out.h"
#include "site_removal.h"

#include <inttypes.h>

enum { DISCARD_MS_MAX = 5000, DELETIONS_AT_ONCE = 32 };

static bool is_extra(const struct replication_item *item)
{
    return item->cut == CUT_NONE && item->reason.bytes > 0 && !item->is_deletion &&
           position_is_at_back(item->position);
}

enum err site_extras_find(struct io *io, struct site_run *run, const struct bucket *bucket,
                          uint64_t link_id, bool *out_has_any)
{
    AUTO(replication_page) page = NULL;
    TRY(meta_replication_failures(io, run->site->options.meta, bucket->id, link_id, 1, &page));
    *out_has_any = page->count > 0 && is_extra(&page->items[0]);
    return OK;
}

struct discarding {
    const struct site_run *run;
    const struct site_options *options;
    uint64_t bucket_id, link_id, peer_id;
    const struct replication_page *page;
    uint64_t deleted;
    enum err err;
};

/* As if the primary had sent the deletion, so it does not travel there. The item is read again,
 * because the primary may have replaced a null version meanwhile. */
static enum err delete_extra(struct io *io, const struct discarding *discarding,
                             const struct replication_item *item)
{
    struct meta_client *meta = discarding->options->meta;
    AUTO(object) object = NULL;
    AUTO(replication_page) again = NULL;
    struct queue_query query = {.bucket_id = discarding->bucket_id,
                                .link_id = discarding->link_id,
                                .key = item->key,
                                .from_id = item->ref.stamp,
                                .max = 1};
    TRY(meta_version_find(io, meta, discarding->bucket_id, item->key, &item->ref, false, &object));
    TRY(meta_replication_key_queue(io, meta, &query, &again));
    if (again->count == 0 || again->items[0].counter != item->counter)
        return ERR_NOT_FOUND;
    return site_delete_version(io, discarding->run, object, discarding->peer_id, again->read_ms);
}

static void delete_item(struct io *io, uint32_t index, void *context)
{
    struct discarding *discarding = context;
    const struct replication_item *item = &discarding->page->items[index];
    enum err err = is_extra(item) ? delete_extra(io, discarding, item) : ERR_NOT_FOUND;
    discarding->deleted += err == OK;
    if (err != OK && err != ERR_NOT_FOUND)
        discarding->err = err;
}

/* ERR_NOT_EMPTY: the time is up. */
static enum err delete_pages(struct io *io, struct discarding *discarding)
{
    uint64_t until_ns = io_now_ns(io) + DISCARD_MS_MAX * IO_NS_PER_MS;
    while (io_now_ns(io) < until_ns) {
        AUTO(replication_page) page = NULL;
        uint64_t before = discarding->deleted;
        TRY(meta_replication_failures(io, discarding->options->meta, discarding->bucket_id,
                                      discarding->link_id, REPLICATION_PAGE_MAX, &page));
        discarding->page = page;
        discarding->err = OK;
        TRY(fan_out(io, page->count, DELETIONS_AT_ONCE, delete_item, discarding));
        if (discarding->deleted == before)
            return discarding->err;
    }
    return ERR_NOT_EMPTY;
}

enum err site_extras_discard(struct site_run *run, const struct bucket *bucket)
{
    AUTO(replication_draft) draft = NULL;
    struct site_link link;
    struct link_status status;
    assert(site_role(&run->record) == SITE_STANDBY);
    TRY(site_link_read(run->io, run, bucket, &link, &draft));
    if (link.state != LINK_ACTIVE)
        return ERR_PRECONDITION;
    TRY(site_link_status(run->io, run, bucket, draft, link.id, &status));
    struct discarding discarding = {.run = run,
                                    .options = &run->site->options,
                                    .bucket_id = bucket->id,
                                    .link_id = link.id,
                                    .peer_id = status.sum.peer.id};
    enum err err = delete_pages(run->io, &discarding);
    if (discarding.deleted > 0)
        log_warn("site: deleted versions that the primary does not have bucket=%s count=%" PRIu64,
                 bucket->name, discarding.deleted);
    if (err == ERR_LOCKED)
        return site_refuse(run, "versions under COMPLIANCE retention remain; wait for it to end");
    if (err == ERR_NOT_EMPTY)
        return site_refuse(run, "more versions remain after %" PRIu64 "; repeat the command",
                           discarding.deleted);
    if (err == OK && discarding.deleted == 0)
        return site_refuse(run, "it is a copy of the primary's bucket; delete it there");
    return err;
}
