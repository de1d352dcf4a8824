/* See monitor_wire.h. */
#include "monitor_wire.h"

enum { HEARTBEAT_VERSION = 1 };

static void walk_listener(struct codec *codec, struct host_listener *listener)
{
    CODEC_NUMBER(codec, listener->port, UINT16_MAX);
    if (listener->port != 0)
        codec_u64(codec, &listener->issuer);
}

void host_report_walk(struct codec *codec, struct host_report *report)
{
    codec_version(codec, HEARTBEAT_VERSION);
    codec_u64(codec, &report->digest);
    codec_number(codec, &report->system_ms, REPORTED_MS_MAX);
    codec_number(codec, &report->agreed_ms, REPORTED_MS_MAX);
    CODEC_NUMBER(codec, report->sees_outlier, 1);
    CODEC_NUMBER(codec, report->problems, UINT32_MAX);
    walk_listener(codec, &report->listener);
}

void monitor_heartbeat_walk(struct codec *codec, struct monitor_heartbeat *heartbeat)
{
    host_report_walk(codec, &heartbeat->report);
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
        walk_listener(codec, &view->of[i].seen.listener);
        if (view->of[i].seen.listener.port != 0)
            codec_u64(codec, &view->of[i].seen.source);
    }
    codec_count(codec, &view->troubled_count, CLUSTER_HOSTS_MAX, sizeof(uint64_t) + 1);
    for (uint32_t i = 0; i < view->troubled_count; i++) {
        codec_u64(codec, &view->troubled[i].node_id);
        CODEC_NUMBER(codec, view->troubled[i].problems, UINT32_MAX);
    }
}

void symptom_exchange_walk(struct codec *codec, struct symptom_exchange *exchange)
{
    symptoms_walk(codec, &exchange->own);
    codec_number(codec, &exchange->list_hash, UINT64_MAX);
    codec_slice(codec, &exchange->list, SYMPTOM_LIST_BYTES_MAX);
}

void symptom_entry_walk(struct codec *codec, struct symptom_entry *entry)
{
    codec_u64(codec, &entry->node_id);
    symptoms_walk(codec, &entry->symptoms);
}
