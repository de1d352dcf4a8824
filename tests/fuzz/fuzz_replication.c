/* What one site sends another, and the stored form of a target: whatever is accepted survives
 * being encoded again, and a checked descriptor has what readers rely on. */
#include "gateway/replication_target.h"
#include "s3/acl.h"
#include "s3/tagging.h"
#include "s3_replica.h"
#include "wire.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void check_accepted(const struct descriptor *descriptor)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX];
    uint32_t count = 0;
    assert(tags_decode(descriptor->tags, tags, &count) == OK && count <= TAG_OBJECT_COUNT_MAX);
    AUTO_VALUE(bytes) acl = {.max = 2 * META_ACL_BYTES_MAX};
    assert(wire_rename_grantee(descriptor->acl, slice_of(NULL, 0), SLICE_LITERAL("o"), &acl) == OK);
    assert(!descriptor->has_data || descriptor->omitted_runs > 0 ||
           descriptor_data_bytes(descriptor) >= descriptor->version.bytes);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < descriptor->part_count; i++)
        bytes += descriptor->parts[i].bytes;
    assert(descriptor->part_count == 0 || bytes == descriptor->version.bytes);
}

static void try_descriptor(struct slice input)
{
    AUTO_VALUE(descriptor) descriptor = {0};
    AUTO_VALUE(descriptor) again = {0};
    AUTO_VALUE(bytes) encoded = {.max = WIRE_DESCRIPTOR_BYTES_MAX};
    AUTO_VALUE(s3_failure) failure = {0};
    if (input.bytes > encoded.max || descriptor_decode(input, &descriptor) != OK)
        return;
    assert(descriptor_encode(&encoded, &descriptor) == OK);
    assert(descriptor_decode(bytes_slice(&encoded), &again) == OK);
    assert(again.version.stamp == descriptor.version.stamp &&
           again.part_count == descriptor.part_count);
    if (descriptor_check(&descriptor, UINT64_C(1) << 42, &failure) == S3_OK)
        check_accepted(&descriptor);
}

static void try_heartbeat(struct slice input)
{
    struct heartbeat heartbeat;
    struct heartbeat again;
    AUTO_VALUE(bytes) text = {.max = WIRE_HEARTBEAT_BYTES_MAX};
    if (heartbeat_decode(input, &heartbeat) != OK)
        return;
    heartbeat_encode(&text, &heartbeat);
    assert(!text.overflow && heartbeat_decode(bytes_slice(&text), &again) == OK);
    assert(again.peer.id != 0 && again.peer.incarnation == heartbeat.peer.incarnation);
}

static void try_label(struct slice input)
{
    struct replica_label label = replica_label_parse(input);
    AUTO_VALUE(bytes) line = {.max = REMOTE_HEADERS_BYTES_MAX};
    replica_label_append(&line, label);
    struct replica_label again = replica_label_parse(bytes_slice(&line));
    assert(memcmp(&label, &again, sizeof label) == 0);
    struct slice rest = input;
    assert((replica_label_take(&rest).stamp != 0) == (rest.bytes < input.bytes));
}

static void try_stored(struct slice input)
{
    struct replication_target target;
    struct replication_details details;
    AUTO_VALUE(bytes) encoded = {.max = 2 * META_BUCKET_CONFIG_BYTES_MAX};
    if (replication_target_decode(input, &target) == OK)
        assert(replication_target_encode(&encoded, &target) == OK);
    bytes_clear(&encoded);
    if (replication_details_decode(input, &details) == OK)
        assert(replication_details_encode(&encoded, &details) == OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    try_descriptor(slice_of(data, bytes));
    try_heartbeat(slice_of(data, bytes));
    try_label(slice_of(data, bytes));
    try_stored(slice_of(data, bytes));
    return 0;
}
