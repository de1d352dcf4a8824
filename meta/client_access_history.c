/* See meta/access_history.h. */
#include "meta/access_history.h"

#include "base/codec.h"
#include "meta/settings.h"
#include "meta/site_fence.h"

enum err meta_horizon_find(struct io *io, struct meta_client *client,
                           struct access_horizon *out_horizon)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    *out_horizon = (struct access_horizon){.generation = HORIZON_NONE};
    enum err err = meta_setting_find(io, client, SETTING_SITE, SITE_ROW_HORIZON, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct codec codec = codec_reader(bytes_slice(&value));
    codec_access_horizon(&codec, out_horizon);
    return codec_finish(&codec, "horizon of access");
}

static struct slice encode_horizon(struct bytes *out, struct access_horizon horizon)
{
    struct codec codec = codec_writer(out);
    if (horizon.generation != HORIZON_NONE || horizon.lowered_ms != 0 || horizon.entered != 0)
        codec_access_horizon(&codec, &horizon);
    return bytes_slice(out);
}

enum err meta_horizon_replace(struct io *io, struct meta_client *client,
                              struct access_horizon before, struct access_horizon after)
{
    AUTO_VALUE(bytes) old = {.max = META_SETTING_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct slice expected = encode_horizon(&old, before);
    return meta_setting_put(io, client, SETTING_SITE, SITE_ROW_HORIZON, &expected,
                            encode_horizon(&value, after));
}

enum err meta_history_find(struct io *io, struct meta_client *client, enum access_kind kind,
                           struct slice name, uint64_t horizon, struct access_history *history)
{
    history->count = 0;
    if (horizon == HORIZON_NONE)
        return OK;
    struct history_name record = access_history_name(kind, name);
    history->stored.max = META_ACCESS_VALUE_BYTES_MAX;
    enum err err =
        meta_access_find(io, client, ACCESS_HISTORY, slice_of_text(record.text), &history->stored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(access_history_decode(bytes_slice(&history->stored), history));
    uint32_t kept = 0;
    for (uint32_t i = 0; i < history->count; i++) {
        if (history->of[i].until >= horizon)
            history->of[kept++] = history->of[i];
    }
    history->count = kept;
    return OK;
}
