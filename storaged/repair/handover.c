/* See handover.h. */
#include "handover.h"

#include "base/log.h"
#include "base/mem.h"
#include "rebuild.h"
#include "repair.h"
#include "shard_probe.h"
#include "volumes.h"
#include <inttypes.h>

struct old_shard {
    struct volume_entry *entry; /* referenced; NULL: the record or its volume is gone */
    struct block_ref ref;       /* without a hash */
    uint64_t epoch;
    uint8_t presence; /* on the slot's present drive */
};

static enum err probe_present_drives(struct io *io, struct storage *storage, struct drive *drive,
                                     const struct index_record *records, uint32_t count,
                                     struct old_shard *shards)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct shard_key *key = &records[i].key;
        struct place place;
        enum err err = drive_index_find(io, drive, key, &place);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        shards[i] = (struct old_shard){.entry = volumes_peek(storage, key->block.volume),
                                       .ref = {.id = key->block, .bytes = place.block_bytes},
                                       .epoch = place.epoch};
    }
    AUTO_FREE struct shard_probe *probes = mem_alloc_array(count, sizeof *probes);
    uint32_t probe_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct volume_entry *entry = shards[i].entry;
        unsigned slot = records[i].key.slot;
        if (entry != NULL && target_is_ok(entry->targets[slot]))
            probes[probe_count++] = (struct shard_probe){
                entry->targets[slot], volume_wants(&entry->volume, &shards[i].ref, slot),
                &shards[i].presence};
    }
    shard_probes_run(io, probes, probe_count);
    return OK;
}

static bool is_readable_without(struct io *io, const struct old_shard *shard, unsigned slot)
{
    const struct volume_entry *entry = shard->entry;
    unsigned present = 0;
    for (unsigned other = 0; other < volume_slots(entry); other++) {
        struct shard_wanted wanted = volume_wants(&entry->volume, &shard->ref, other);
        struct shard_state state;
        present += other != slot && target_find(io, entry->targets[other], &wanted, &state) == OK;
    }
    return present >= entry->volume.data_shards;
}

/* What a cancelled job wrote does not wait for an offline drive: its space may be needed to rebuild
 * that drive. But on a drive that had the slot before, it may have superseded the last copy. */
static bool is_redundant(struct io *io, const struct old_shard *shard, unsigned slot)
{
    return shard->presence == SHARD_PRESENT ||
           (shard->presence == SHARD_UNKNOWN && shard->entry != NULL &&
            shard->epoch > shard->entry->volume.slot_epochs[slot] &&
            is_readable_without(io, shard, slot));
}

/* The record is copied as it is, and verified by its own hash. Fails only if the host stops. */
static enum err copy_shard(struct io *io, struct storage *storage, struct drive *drive,
                           const struct old_shard *shard, unsigned slot)
{
    const struct volume_entry *entry = shard->entry;
    struct volume_entry former = {.volume = entry->volume, .codec = entry->codec};
    former.targets[slot] = targets_find(storage, &drive->superblock->drive);
    former.volume.slot_epochs[slot] = shard->epoch;
    struct rebuild rebuild = {.storage = storage,
                              .entry = &former,
                              .ref = &shard->ref,
                              .wanted = 1u << slot,
                              .pool = storage->repair->pool};
    rebuild.targets[slot].target = entry->targets[slot];
    rebuild.targets[slot].epoch = entry->volume.slot_epochs[slot];
    uint64_t begun_ns = io_now_ns(io);
    if (rebuild_block(io, &rebuild) == OK) {
        counter_add(storage->repair->bytes, rebuild.bytes);
        log_info("repair: copied a shard from its former drive volume=%" PRIu64 " sequence=%" PRIu64
                 " slot=%u",
                 shard->ref.id.volume, shard->ref.id.sequence, slot);
    }
    return repair_pause(io, storage, io_now_ns(io) - begun_ns, 0) ? OK : ERR_CANCELED;
}

enum err handover_run(struct io *io, struct storage *storage, struct drive *drive,
                      struct index_record *records, uint32_t count, uint32_t *out_redundant)
{
    *out_redundant = 0;
    if (count == 0)
        return OK;
    struct old_shard *shards = mem_alloc_array(count, sizeof *shards);
    enum err err = probe_present_drives(io, storage, drive, records, count, shards);
    for (uint32_t i = 0; i < count; i++) {
        struct index_record record = records[i];
        if (err == OK && shards[i].presence == SHARD_ABSENT)
            err = copy_shard(io, storage, drive, &shards[i], record.key.slot);
        if (err == OK && is_redundant(io, &shards[i], record.key.slot)) {
            records[i] = records[*out_redundant];
            records[(*out_redundant)++] = record;
        }
        volume_unref(shards[i].entry);
    }
    mem_free(shards);
    return err;
}
