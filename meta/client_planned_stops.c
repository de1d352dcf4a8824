/* See meta/planned_stops.h. */
#include "meta/planned_stops.h"

#include "base/codec.h"
#include "meta/settings.h"

enum { ENTRY_BYTES_LEAST = 11, ENTRY_BYTES_MOST = 29, CLOCK_SLACK_S = 600 };
static_assert(3 + META_HOSTS_MAX * ENTRY_BYTES_MOST <= META_SETTING_BYTES_MAX);

struct planned_stop planned_stops_find(const struct planned_stops *stops, uint64_t host)
{
    for (uint32_t i = 0; i < stops->count; i++) {
        if (stops->of[i].host == host)
            return stops->of[i];
    }
    return (struct planned_stop){.host = host};
}

/* The upper bound keeps an announcement from lasting longer when cluster time is set back. */
bool planned_stop_is_announced(struct planned_stop stop, uint64_t now_ms)
{
    return now_ms < stop.until_ms &&
           (stop.until_ms - now_ms) / 1000 <= PLANNED_STOP_S_MAX + CLOCK_SLACK_S;
}

static void stops_walk(struct codec *codec, struct planned_stops *stops)
{
    codec_version(codec, 1);
    codec_count(codec, &stops->count, META_HOSTS_MAX, ENTRY_BYTES_LEAST);
    for (struct planned_stop *stop = stops->of; stop < stops->of + stops->count; stop++) {
        codec_u64(codec, &stop->host);
        codec_number(codec, &stop->starts, UINT64_MAX);
        codec_number(codec, &stop->until_ms, INT64_MAX);
        CODEC_FLAGS(codec, &stop->is_forced, &stop->is_terminating);
    }
}

static struct bytes encode(struct planned_stops stops)
{
    struct bytes row = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&row);
    if (stops.count > 0)
        stops_walk(&codec, &stops);
    return row;
}

enum err meta_planned_stops_find(struct io *io, struct meta_client *client,
                                 struct planned_stops *out_stops)
{
    AUTO_VALUE(bytes) row = {.max = META_SETTING_BYTES_MAX};
    struct planned_stops stops = {0};
    enum err err = meta_setting_find(io, client, SETTING_PLANNED_STOPS, 0, &row);
    if (err != ERR_NOT_FOUND) {
        TRY(err);
        struct codec codec = codec_reader(bytes_slice(&row));
        stops_walk(&codec, &stops);
        TRY(codec_finish(&codec, "planned stops"));
    }
    *out_stops = stops;
    return OK;
}

enum err meta_planned_stops_put(struct io *io, struct meta_client *client,
                                const struct planned_stops *expected,
                                const struct planned_stops *stops)
{
    AUTO_VALUE(bytes) former = encode(*expected);
    AUTO_VALUE(bytes) row = encode(*stops);
    struct slice condition = bytes_slice(&former);
    return meta_setting_put(io, client, SETTING_PLANNED_STOPS, 0, &condition, bytes_slice(&row));
}
