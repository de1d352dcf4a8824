/* See storaged/locate.h. */
#include "storaged/locate.h"

#include "base/mem.h"
#include "hosts.h"
#include "peer.h"
#include "topology_state.h"
#include "volumes.h"
#include "wire.h"
#include <assert.h>
#include <stdio.h>

#define ASK_NS IO_NS_PER_S

uint32_t storage_file_system(const struct storage *storage, const struct drive_id *drive)
{
    const struct target *target = targets_find(storage, drive);
    return target != NULL ? target->file_system : 0;
}

static enum drive_state state_of(const struct target *target)
{
    if (!target_is_ok(target))
        return DRIVE_STATE_MISSING;
    if (target_is_being_drained(target))
        return DRIVE_STATE_DRAINING;
    return atomic_load(&target->health->space->full) ? DRIVE_STATE_FULL : DRIVE_STATE_OK;
}

struct listing {
    const struct storage *storage;
    struct other_drive *drives;
    uint32_t count, max;
    uint64_t hosts[META_HOSTS_MAX]; /* that remain to be asked */
    uint32_t host_count, unknown_hosts;
};

/* What this host knows of a drive. With `target` NULL, it has not heard of it since its start. */
static struct other_drive describe(const struct storage *storage, const struct drive_id *id,
                                   uint64_t host, const struct target *target)
{
    const struct expected_drive *expected = expected_drives_find(storage, id);
    struct other_drive drive = {.id = *id,
                                .fast = target != NULL ? target->fast
                                                       : expected != NULL && expected->record.fast,
                                .file_system = storage_file_system(storage, id),
                                .state = state_of(target),
                                /* unless its host says otherwise */
                                .is_unreachable = !target_is_ok(target)};
    if (target == NULL) {
        drive.metadata_only = !layout_stores_shards(&storage->topology->layout, host) ||
                              (expected != NULL && drive_is_for_metadata(&expected->record));
        storage->peers.name(storage->peers.context, host, drive.host);
        return drive;
    }
    drive.slow = atomic_load(&target->writes_slowly); /* `slow` may be its distance */
    drive.metadata_only = atomic_load(&target->metadata_only);
    drive.saturated = atomic_load(&target->penalty) > 0;
    drive.total_bytes = atomic_load(&target->health->space->total_bytes);
    drive.free_bytes = atomic_load(&target->health->space->free_bytes);
    drive.reserve_bytes = atomic_load(&target->health->space->reserve_bytes);
    memcpy(drive.directory, target->directory, sizeof drive.directory);
    (void)snprintf(drive.host, sizeof drive.host, "%s", target->name); /* it fits */
    return drive;
}

static void add(struct listing *listing, const struct drive_id *id, uint64_t host)
{
    struct target *target = targets_find(listing->storage, id);
    if (target != NULL)
        target_resolve_name(target); /* its host may never have responded */
    if (listing->count < listing->max)
        listing->drives[listing->count++] = describe(listing->storage, id, host, target);
}

/* A host that serves names its failed drives itself. */
static void add_awaited(struct io *io, struct listing *listing)
{
    const struct storage *storage = listing->storage;
    for (uint32_t i = 0; i < storage->topology->expected.count; i++) {
        const struct expected_drive *drive = &storage->topology->expected.of[i];
        const struct target *target = targets_find(storage, &drive->record.id);
        if (expected_drive_is_awaited(io, storage, drive) && (target == NULL || target->lost) &&
            !hosts_is_serving(storage, drive->record.node_id))
            add(listing, &drive->record.id, drive->record.node_id);
    }
}

static void add_failed(struct listing *listing, uint64_t host, const struct wire_drive *failed,
                       uint8_t state)
{
    const struct storage_peers *peers = &listing->storage->peers;
    uint32_t at = 0;
    while (at < listing->count && !drive_id_equal(&listing->drives[at].id, &failed->id))
        at++;
    if (at == listing->max)
        return;
    if (at == listing->count)
        add(listing, &failed->id, host);
    struct other_drive *drive = &listing->drives[at];
    static_assert(sizeof drive->directory == sizeof failed->name);
    memcpy(drive->directory, failed->name, sizeof drive->directory);
    peers->name(peers->context, host, drive->host);
    bool is_failure = state == DRIVE_STATE_FENCED || state == DRIVE_STATE_QUARANTINED ||
                      state == DRIVE_STATE_HANGING || state == DRIVE_STATE_INDEXING;
    drive->state = is_failure ? (enum drive_state)state : DRIVE_STATE_MISSING;
    drive->is_unreachable = false;
}

static void ask_for_failed(struct io *io, void *argument)
{
    struct listing *listing = argument;
    uint64_t host = listing->hosts[--listing->host_count];
    struct rpc_request request = {
        .kind = WIRE_DRIVES, .class = RPC_CONSENSUS, .head = WIRE_WANTS_STATES};
    AUTO_VALUE(rpc_answer) answer = {0};
    (void)io_set_deadline(io, io_now_ns(io) + ASK_NS); /* of this fiber only */
    if (peer_ask(io, listing->storage, host, &request, &answer) != OK)
        return;
    AUTO_FREE struct wire_drives *drives = mem_new(struct wire_drives);
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    wire_drives_walk(&codec, drives);
    uint8_t states[STORAGE_DRIVES_MAX] = {0};
    for (uint32_t i = 0; i < drives->count; i++)
        states[i] = decode_u8(&codec.in);
    bool is_valid = codec_finish(&codec, "drive report") == OK;
    listing->unknown_hosts -= is_valid;
    for (uint32_t i = 0; is_valid && i < drives->count; i++) {
        if (!drives->of[i].serves)
            add_failed(listing, host, &drives->of[i], states[i]);
    }
}

static void ask_members(struct io *io, struct listing *listing)
{
    const struct storage_peers *peers = &listing->storage->peers;
    struct fiber_group askers;
    fiber_group_init(&askers);
    if (peers->find != NULL)
        listing->host_count = peers->list(io, peers->context, listing->hosts);
    listing->unknown_hosts = listing->host_count;
    for (uint32_t left = listing->host_count; left > 0; left--)
        (void)fiber_group_spawn(io, &askers, ask_for_failed, listing); /* as without a response */
    fiber_group_wait(io, &askers);
}

uint32_t storage_other_drives(struct io *io, const struct storage *storage, struct other_drive *out,
                              uint32_t max, uint32_t *out_unknown_hosts)
{
    assert(io == storage->home);
    struct listing listing = {.storage = storage, .drives = out, .max = max};
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (target->host != 0 && !target->lost)
            add(&listing, &target->id, target->host);
    }
    add_awaited(io, &listing);
    if (out_unknown_hosts != NULL) {
        ask_members(io, &listing);
        *out_unknown_hosts = listing.unknown_hosts;
    }
    return listing.count;
}

uint64_t storage_drive_size(const struct storage *storage, const struct drive_id *drive,
                            uint64_t total_bytes)
{
    const struct expected_drive *expected = expected_drives_find(storage, drive);
    return total_bytes == 0 && expected != NULL ? expected->record.capacity_bytes : total_bytes;
}

struct shard_place storage_locate(const struct storage *storage, const struct drive_id *drive)
{
    const struct target *target = targets_find(storage, drive);
    if (target == NULL)
        return (struct shard_place){0};
    return target->host == 0
               ? (struct shard_place){.directory = target->name}
               : (struct shard_place){.host = target->name, .directory = target->directory};
}

enum err storage_locate_block(struct io *io, struct storage_client *client,
                              const struct block_ref *ref, struct block_hosts *out_hosts)
{
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_find_block(io, client->storage, ref->id, &entry));
    unsigned slots =
        entry->volume.data_shards == 1 ? volume_slots(entry) : entry->volume.data_shards;
    uint64_t hosts[META_SHARDS_MAX];
    out_hosts->count = 0;
    for (unsigned slot = 0; slot < slots; slot++) {
        const struct target *target = entry->targets[slot];
        bool is_new = target_is_ok(target) && target->name != target->id_name;
        for (uint32_t i = 0; i < out_hosts->count && is_new; i++)
            is_new = hosts[i] != target->host;
        if (!is_new)
            continue;
        hosts[out_hosts->count] = target->host;
        out_hosts->names[out_hosts->count++] = storage_locate(client->storage, &target->id).host;
    }
    return OK;
}
