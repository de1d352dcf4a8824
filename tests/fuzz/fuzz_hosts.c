/* What hosts of a cluster say to each other: the first byte picks what the rest is. Whatever is
 * accepted is within its bounds, and is encoded again to the same bytes. */
#include "base/mem.h"
#include "cluster/founding.h"
#include "group_envelope.h"
#include "group_heartbeat.h"
#include "group_query.h"
#include "group_remote.h"
#include "group_report.h"
#include "hello.h"
#include "job_wire.h"
#include "lost_found_task.h"
#include "meta/gateways.h"
#include "monitor_wire.h"
#include "pack_policy.h"
#include "policy.h"
#include "record_list.h"
#include "saturation.h"
#include "wire.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum { INPUT_BYTES_MAX = 64 << 10 };

#define DEFINE_TRY(name, type)                                                                     \
    static void try_##name(struct slice input)                                                     \
    {                                                                                              \
        struct type *value = mem_new(struct type);                                                 \
        struct codec reader = codec_reader(input);                                                 \
        name##_walk(&reader, value);                                                               \
        if (codec_finish(&reader, "input") == OK) {                                                \
            AUTO_VALUE(bytes) again = {.max = 2 * INPUT_BYTES_MAX};                                \
            struct codec writer = codec_writer(&again);                                            \
            name##_walk(&writer, value);                                                           \
            assert(!again.overflow);                                                               \
            assert(slice_equal(bytes_slice(&again), input));                                       \
        }                                                                                          \
        mem_free(value);                                                                           \
    }
DEFINE_TRY(hello, hello)
DEFINE_TRY(members, members)
DEFINE_TRY(founding_word, founding_word)
DEFINE_TRY(heartbeat, heartbeat)
DEFINE_TRY(remote_proposals, remote_proposals)
DEFINE_TRY(remote_results, remote_results)
DEFINE_TRY(remote_queries, remote_queries)
DEFINE_TRY(remote_query_results, remote_query_results)
DEFINE_TRY(wire_shard, wire_shard)
DEFINE_TRY(wire_state, shard_state)
DEFINE_TRY(wire_origin, wire_origin)
DEFINE_TRY(wire_write, wire_write)
DEFINE_TRY(wire_drives, wire_drives)

static void shared_drives_walk(struct codec *codec, struct wire_drives *drives)
{
    wire_drives_walk(codec, drives);
    wire_file_systems_walk(codec, drives);
}
DEFINE_TRY(shared_drives, wire_drives)
DEFINE_TRY(wire_keys, wire_keys)
DEFINE_TRY(wire_report, wire_report)
DEFINE_TRY(wire_pins, wire_pins)
DEFINE_TRY(wire_pinned, wire_pinned)
DEFINE_TRY(load_report, load_report)
DEFINE_TRY(load_penalties, load_penalties)
DEFINE_TRY(job_report, job_report)
DEFINE_TRY(job_reply, job_reply)
DEFINE_TRY(rebalance_status, rebalance_status)
DEFINE_TRY(host_flags, host_flags)
DEFINE_TRY(monitor_heartbeat, monitor_heartbeat)
DEFINE_TRY(monitor_view, monitor_view)
DEFINE_TRY(host_report, host_report)
DEFINE_TRY(symptom_exchange, symptom_exchange)
DEFINE_TRY(symptom_entry, symptom_entry)
DEFINE_TRY(gateway_record, gateway_record)
DEFINE_TRY(pack_flags, pack_flags)
DEFINE_TRY(range_heartbeats, range_heartbeats)
DEFINE_TRY(group_report, group_report)
DEFINE_TRY(record_request, record_request)
DEFINE_TRY(record_page, record_page)
DEFINE_TRY(search_report, search_report)
DEFINE_TRY(host_load, host_load)

static void try_envelope(struct slice input)
{
    uint64_t group = 0;
    struct slice content = {0};
    if (!group_envelope_open(input, &group, &content))
        return;
    assert(group > META_ROOT_GROUP);
    assert(content.bytes + 2 <= input.bytes);
    assert(content.bytes == 0 || content.data + content.bytes == input.data + input.bytes);
}

typedef void try_fn(struct slice input);
static try_fn *const kinds[] = {
    try_hello,
    try_members,
    try_founding_word,
    try_remote_proposals,
    try_remote_results,
    try_wire_shard,
    try_wire_state,
    try_wire_origin,
    try_wire_write,
    try_wire_drives,
    try_wire_keys,
    try_wire_report,
    try_wire_pins,
    try_wire_pinned,
    try_job_report,
    try_job_reply,
    try_rebalance_status,
    try_heartbeat,
    try_host_flags,
    try_monitor_heartbeat,
    try_monitor_view,
    try_host_report,
    try_load_report,
    try_load_penalties,
    try_remote_queries,
    try_remote_query_results,
    try_gateway_record,
    try_pack_flags,
    try_range_heartbeats,
    try_group_report,
    try_host_load,
    try_envelope,
    try_record_request,
    try_record_page,
    try_search_report,
    try_symptom_exchange,
    try_symptom_entry,
    try_shared_drives,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    if (bytes > 0 && bytes <= INPUT_BYTES_MAX)
        kinds[data[0] % (sizeof kinds / sizeof kinds[0])](slice_of(data + 1, bytes - 1));
    return 0;
}
