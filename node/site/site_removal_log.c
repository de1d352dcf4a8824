/* The records of deleted buckets (struct site_removal); see site_copy.h. */
#include "site_copy.h"

#include "base/codec.h"

enum { SWEEP_MS = 500 };

static enum err decode_removal(const struct bytes *value, struct site_removal *out_removal)
{
    struct codec codec = codec_reader(bytes_slice(value));
    codec_site_removal(&codec, out_removal);
    return codec_finish(&codec, "removal of a bucket");
}

enum err site_ask_removal(struct site_copy *copy, uint64_t link_id, bool *out_is_removed)
{
    json_auto_t *response = NULL;
    *out_is_removed = !copy->has_removal_log;
    if (*out_is_removed)
        return OK;
    TRY(site_call(copy->run, "removal", json_pack("{s:o}", "id", site_id_json(link_id)),
                  &response));
    *out_is_removed = site_flag(response, "recorded");
    return *out_is_removed && !site_flag(response, "due") ? ERR_WOULD_BLOCK : OK;
}

/* The standby asks about one bucket after another, so they share a sweep. */
static enum err sweep_after(struct site_run *run, const struct site_removal *removal)
{
    struct site *site = run->site;
    struct pending_writes writes = {0};
    if (site->writes_version >= removal->version &&
        io_now_ns(run->io) < site->writes_ns + SWEEP_MS * IO_NS_PER_MS)
        return OK;
    do
        TRY(pending_writes_of_site(run->io, run->meta, &writes));
    while (writes.after[0] != '\0');
    site->writes = writes;
    site->writes_version = run->own.version;
    site->writes_ns = io_now_ns(run->io);
    return OK;
}

/* The bucket's objects may have moved to others, and their deletions went with it (I267). A later
 * bucket does not count, because it may be waiting for the name. */
enum err site_serve_removal(struct site_run *run, const json_t *request, json_t *response)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct site_removal removal = {0};
    enum err err =
        meta_setting_find(run->io, run->meta, SETTING_SITE_REMOVAL, site_id(request, "id"), &value);
    site_set(response, "recorded", json_boolean(err == OK));
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(decode_removal(&value, &removal));
    TRY(sweep_after(run, &removal));
    site_set(response, "due",
             json_boolean(writes_have_arrived(&run->site->writes, removal.last_bucket_id,
                                              removal.removed_ms)));
    return OK;
}

enum err site_forget_removals(struct site_run *run, uint64_t version)
{
    for (uint64_t from = 0;;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(run->io, run->meta, SETTING_SITE_REMOVAL, from, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            const struct setting *setting = &page->settings[i];
            struct site_removal removal = {0};
            TRY(decode_removal(&setting->value, &removal));
            if (removal.version <= version)
                TRY(meta_setting_put(run->io, run->meta, SETTING_SITE_REMOVAL, setting->id, NULL,
                                     slice_of(NULL, 0)));
            from = setting->id + 1;
        }
        if (!page->truncated)
            return OK;
    }
}
