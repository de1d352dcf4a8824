/* The records of deleted buckets (struct site_removal); see site_copy.h. */
#include "site_copy.h"

#include "base/codec.h"

static enum err decode_removal(const struct bytes *value, struct site_removal *out_removal)
{
    struct codec codec = codec_reader(bytes_slice(value));
    codec_site_removal(&codec, out_removal);
    return codec_finish(&codec, "removal of a bucket");
}

enum err site_record_removal(struct site_run *run, uint64_t link_id)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    codec_site_removal(&codec, &(struct site_removal){.version = run->own.version + 1,
                                                      .removed_ms = run->own.now_ms});
    return meta_setting_put(run->io, run->meta, SETTING_SITE_REMOVAL, link_id, NULL,
                            bytes_slice(&value));
}

enum err site_ask_removal(struct site_run *run, uint64_t link_id, bool *out_is_removed)
{
    json_auto_t *response = NULL;
    TRY(site_call(run, "removal", json_pack("{s:o}", "id", site_id_json(link_id)), &response));
    *out_is_removed = site_flag(response, "recorded");
    return OK;
}

enum err site_serve_removal(struct site_run *run, const json_t *request, json_t *response)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    enum err err =
        meta_setting_find(run->io, run->meta, SETTING_SITE_REMOVAL, site_id(request, "id"), &value);
    site_set(response, "recorded", json_boolean(err == OK));
    site_set(response, "due", json_true()); /* a standby of 0.14.0 waits for it */
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err site_forget_removals(struct site_run *run, uint64_t version, uint64_t before_ms)
{
    for (uint64_t from = 0;;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(run->io, run->meta, SETTING_SITE_REMOVAL, from, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            const struct setting *setting = &page->settings[i];
            struct site_removal removal = {0};
            TRY(decode_removal(&setting->value, &removal));
            if (removal.version <= version && removal.removed_ms < before_ms)
                TRY(meta_setting_put(run->io, run->meta, SETTING_SITE_REMOVAL, setting->id, NULL,
                                     slice_of(NULL, 0)));
            from = setting->id + 1;
        }
        if (!page->truncated)
            return OK;
    }
}
