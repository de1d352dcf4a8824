/* See monitor_wire.h. */
#include "monitor_wire.h"

enum { HEARTBEAT_VERSION = 1 };

void monitor_heartbeat_walk(struct codec *codec, struct monitor_heartbeat *heartbeat)
{
    codec_version(codec, HEARTBEAT_VERSION);
    codec_u64(codec, &heartbeat->digest);
    codec_u64(codec, &heartbeat->view_hash);
}

void monitor_view_walk(struct codec *codec, struct monitor_view *view)
{
    codec_version(codec, HEARTBEAT_VERSION);
    codec_u64(codec, &view->members_hash);
    codec_count(codec, &view->count, CLUSTER_HOSTS_MAX, 2 * sizeof(uint64_t) + 1);
    for (uint32_t i = 0; i < view->count; i++) {
        codec_u64(codec, &view->of[i].node_id);
        CODEC_NUMBER(codec, view->of[i].online, 1);
        codec_u64(codec, &view->of[i].digest);
    }
}

void clock_summary_walk(struct codec *codec, struct clock_summary *summary)
{
    codec_number(codec, &summary->agreed_ms, INT64_MAX);
    CODEC_NUMBER(codec, summary->sees_outlier, 1);
}
