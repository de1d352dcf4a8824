/* See rebalance_settings.h. Each value has a row of its own, so that concurrent changes
 * do not overwrite each other. A missing row means zero. */
#include "rebalance_settings.h"

#include "hosts.h"
#include "job_news.h"
#include "meta/settings.h"
#include "repair.h"
#include <assert.h>

enum { ROW_PAUSED = 0, ROW_LIMIT = 1, ROW_REPAIR_SHARE = 2 };

static void row_walk(struct codec *codec, uint64_t *value)
{
    codec_version(codec, 1);
    codec_number(codec, value, INT64_MAX);
}

enum err rebalance_settings_read(struct io *io, struct meta_client *meta,
                                 struct rebalance_settings *out_settings)
{
    AUTO(setting_page) page = NULL;
    struct rebalance_settings settings = {0};
    TRY(meta_setting_list(io, meta, SETTING_REBALANCE, 0, &page));
    for (uint32_t i = 0; i < page->count && page->settings[i].id <= ROW_REPAIR_SHARE; i++) {
        struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
        uint64_t value = 0;
        row_walk(&codec, &value);
        TRY(codec_finish(&codec, "rebalance setting"));
        if (page->settings[i].id == ROW_PAUSED)
            settings.paused = value != 0;
        else if (page->settings[i].id == ROW_LIMIT)
            settings.limit_bytes_per_s = value;
        else
            settings.repair_share_percent = (uint8_t)(value < 100 ? value : 100);
    }
    *out_settings = settings;
    return OK;
}

enum err rebalance_settings_load(struct io *io, struct storage *storage)
{
    struct repair *repair = storage->repair;
    TRY(rebalance_settings_read(io, storage->meta, &repair->settings));
    repair->pace.share_min = repair->settings.repair_share_percent / 100.0;
    return OK;
}

static enum err store(struct io *io, struct storage *storage, uint64_t row, uint64_t value)
{
    assert(io == storage->home);
    AUTO_VALUE(bytes) encoded = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&encoded);
    if (value != 0)
        row_walk(&codec, &value);
    TRY(meta_setting_put(io, storage->meta, SETTING_REBALANCE, row, NULL, bytes_slice(&encoded)));
    uint64_t others[META_HOSTS_MAX];
    for (uint32_t i = hosts_list_others(storage, others); i > 0; i--)
        job_news_send(io, storage, others[i - 1]);
    job_news_send(io, storage, storage->identity.node_id);
    return OK;
}

enum err rebalance_set_paused(struct io *io, struct storage *storage, bool paused)
{
    return store(io, storage, ROW_PAUSED, paused);
}

enum err rebalance_set_limit(struct io *io, struct storage *storage, uint64_t bytes_per_s)
{
    assert(bytes_per_s <= INT64_MAX);
    return store(io, storage, ROW_LIMIT, bytes_per_s);
}

enum err rebalance_set_repair_share(struct io *io, struct storage *storage, uint8_t percent)
{
    assert(percent <= 100);
    return store(io, storage, ROW_REPAIR_SHARE, percent);
}
