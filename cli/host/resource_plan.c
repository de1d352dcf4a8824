/* See resource_plan.h. */
#include "resource_plan.h"

#include <assert.h>
#include <stddef.h>

enum {
    MIB = 1 << 20,
    PROGRAM_BYTES = 64 * MIB,         /* code, threads and open stores */
    PEER_BUFFER_BYTES_MIN = 16 * MIB, /* the largest message */
    BYTES_PER_REACTOR = 64 * MIB,     /* each has its own heap, stacks and links to other hosts */
    BYTES_PER_CONNECTION = 256 << 10, /* of which an idle one uses two fifths at most */
    CONNECTIONS_MAX = 10000,
};

static uint64_t clamp(uint64_t value, uint64_t min, uint64_t max)
{
    assert(min <= max);
    return value < min ? min : value > max ? max : value;
}

static uint64_t setting_or(uint64_t setting, uint64_t derived)
{
    return setting != 0 ? setting : derived;
}

static const char *warning_for(const struct resource_plan *plan, struct resource_settings settings)
{
    static_assert(RESOURCE_MEMORY_MIB_MIN == 128, "a message names it");
    if (plan->host.memory_bytes < (uint64_t)RESOURCE_MEMORY_MIB_MIN * MIB)
        return "a server needs at least 128 MiB";
    if (plan->memory_bytes > plan->host.memory_bytes)
        return "--memory exceeds it";
    uint64_t asked = (settings.body_mib + settings.cache_mib) * MIB;
    if (asked > plan->host.memory_bytes / 2)
        return "--body-memory and --cache-memory together exceed half of it";
    if (settings.memory_mib != 0 && asked > plan->memory_bytes / 2)
        return "--body-memory and --cache-memory together exceed half of --memory";
    return NULL;
}

struct resource_plan resource_plan_make(struct host_limits host, struct resource_settings settings)
{
    /* A container's limit is meant for this process, whereas a machine is shared with others. */
    uint64_t offered = host.is_memory_limited ? host.memory_bytes : host.memory_bytes / 2;
    uint64_t bytes = MIB * clamp(setting_or(settings.memory_mib, offered / MIB),
                                 RESOURCE_MEMORY_MIB_MIN, UINT32_MAX);
    uint64_t reactors_max = clamp(bytes / BYTES_PER_REACTOR, 1, RESOURCE_REACTORS_MAX);
    uint64_t reactors =
        setting_or(settings.reactor_count, clamp(host.processor_count, 1, reactors_max));
    struct resource_plan plan = {
        .host = host,
        .memory_bytes = bytes,
        .body_bytes =
            setting_or(settings.body_mib * MIB, clamp(bytes / 2 - PROGRAM_BYTES, bytes / 4, bytes)),
        .cache_bytes = setting_or(settings.cache_mib * MIB, (bytes - PROGRAM_BYTES) / 8),
        .access_cache_bytes = (bytes - PROGRAM_BYTES) / 16,
        .write_buffer_bytes = (bytes - PROGRAM_BYTES) / 16,
        .peer_buffer_bytes = clamp(bytes / 32, PEER_BUFFER_BYTES_MIN, UINT64_MAX),
        .socket_queue_bytes = bytes / 64,
        .reactor_count = (uint32_t)reactors,
        .connections_max =
            (uint32_t)clamp(bytes / BYTES_PER_CONNECTION / reactors, 1, CONNECTIONS_MAX),
    };
    plan.warning = warning_for(&plan, settings);
    return plan;
}
