/* Asking the other site for versions whose data is lost; see site.h. They travel like any other. */
#include "site_copy.h"

#include "base/log.h"
#include "meta/replication_receive.h"
#include "site_links.h"

#include <inttypes.h>

static_assert(SITE_RESEND_MAX * (2 * META_KEY_BYTES_MAX) < SITE_REQUEST_BYTES_MAX);

void site_note_data(struct site *site, struct site_data data)
{
    site->data = data;
}

void site_list_version(json_t *versions, const char *bucket, struct slice key, uint64_t stamp)
{
    (void)json_array_append_new(
        versions, json_pack("{s:s, s:o, s:o}", "bucket", bucket, "key", site_bytes_json(key),
                            "stamp", site_id_json(stamp))); /* only memory can fail */
}

enum err site_ask_resend(struct io *io, struct site *site, json_t *versions)
{
    AUTO(site_run) run = NULL;
    TRY(site_run_new(io, site, &run));
    return site_call(run, "resend", json_pack("{s:O}", "versions", versions), NULL);
}

/* A revival queues the version. It also prevails over a deletion that the peer makes before it has
 * heard of it, which is how an operator gives up an unreadable version. */
static enum err revive(struct site_run *run, const struct object *object)
{
    const struct site_options *options = &run->site->options;
    struct received_change change = {.bucket_id = object->bucket_id,
                                     .key = object->key,
                                     .version = replicated_version_of(object),
                                     .attributes = object->attributes,
                                     .tags = object->tags,
                                     .acl = object->acl,
                                     .read_ms = io_wall_ms(run->io),
                                     .sender = run->record.pair_id,
                                     .site = replication_site(options->gateway),
                                     .cut = CUT_RESEND,
                                     .is_from_site = true};
    bool is_stored = false;
    change.version.clocks.revivals++;
    enum err err = meta_replication_receive(run->io, options->meta, &change, NULL, &is_stored);
    return err == ERR_WOULD_BLOCK || err == ERR_STALE ? OK : err; /* it has just been deleted */
}

static enum err resend(struct site_run *run, const json_t *version, struct slice key)
{
    const struct site_options *options = &run->site->options;
    AUTO(object) object = NULL;
    struct version_ref ref = {VERSION_STAMPED, site_id(version, "stamp")};
    struct bucket bucket;
    struct site_link link;
    bool is_lost = false;
    TRY(meta_bucket_find(run->io, run->meta, slice_of_text(site_text(version, "bucket")), &bucket));
    TRY(site_link_read(run->io, run, &bucket, &link, NULL));
    TRY(meta_version_find(run->io, options->meta, bucket.id, key, &ref, false, &object));
    if (link.state != LINK_ACTIVE || object->is_marker)
        return OK;
    /* Changing a version that is queued would only restart its transfer. */
    AUTO(replication_page) page = NULL;
    struct queue_query query = {.bucket_id = bucket.id,
                                .link_id = link.id,
                                .key = object->key,
                                .from_id = object->has_id ? object->stamp : 0,
                                .max = 1};
    TRY(meta_replication_key_queue(run->io, options->meta, &query, &page));
    if (page->count > 0 && page->items[0].ref.stamp == query.from_id)
        return OK;
    TRY(options->find_lost(run->io, options->context, bucket.name, object, &is_lost));
    return is_lost ? OK : revive(run, object);
}

/* A version that fails is left to the peer's next pass. An error would end its present one, so the
 * versions after that one would never be sent. */
enum err site_serve_resend(struct site_run *run, const json_t *request, json_t *response)
{
    (void)response;
    const json_t *versions = json_object_get(request, "versions");
    if (json_array_size(versions) > SITE_RESEND_MAX)
        return site_refuse(run, "the request is malformed");
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *version = json_array_get(versions, i);
        AUTO_VALUE(bytes) key = {.max = META_KEY_BYTES_MAX};
        TRY(site_bytes(version, "key", &key));
        enum err err = resend(run, version, bytes_slice(&key));
        if (err == OK || err == ERR_NOT_FOUND)
            continue;
        if (io_canceled(run->io) || io_now_ns(run->io) >= io_deadline(run->io))
            return err;
        log_warn("site: cannot resend a version that the other site has lost; it will ask again: "
                 "stamp=%" PRIu64 " cause=%s",
                 site_id(version, "stamp"), err_text(err));
    }
    return OK;
}
