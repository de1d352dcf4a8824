/* See last_copies.h. */
#include "last_copies.h"

#include "base/mem.h"
#include "meta/recovery.h"
#include "meta/reencode.h"
#include "storaged/audit.h"
#include "volumes.h"

struct suspects {
    struct audit *audit; /* NULL until one is needed */
    uint64_t origins[AUDIT_BLOCKS_MAX];
    struct block_id mapped[AUDIT_BLOCKS_MAX]; /* where the map has each record's block */
    struct block_ref found[AUDIT_BLOCKS_MAX];
    struct block_ref live[AUDIT_BLOCKS_MAX];
    struct block_audit blocks[AUDIT_BLOCKS_MAX]; /* of `live` */
};

static void suspects_free(struct suspects *suspects)
{
    audit_free(suspects->audit);
    mem_free(suspects);
}
DEFINE_AUTO(suspects, suspects_free)

/* Without the volume, the best guess is the origin of the first block of the same write. */
static uint64_t find_origin(struct io *io, struct storage *storage, struct drive *drive,
                            const struct shard_key *key)
{
    AUTO(volume_entry) entry = volumes_peek(storage, key->block.volume);
    if (entry != NULL)
        return volume_range(&entry->volume).origin;
    struct place place;
    struct shard_origin origin = {0};
    if (drive_index_find(io, drive, key, &place) == OK) {
        struct shard_wanted wanted = {.key = *key,
                                      .block_bytes = place.block_bytes,
                                      .data_shards = place.data_shards,
                                      .parity_shards = place.parity_shards};
        struct target *target = targets_find(storage, &drive->superblock->drive);
        (void)target_identify(io, target, &wanted, &origin); /* a damaged record is no copy */
    }
    mem_free(origin.memory);
    return origin.hint.write_id.volume != 0 ? origin.hint.write_id.volume : key->block.volume;
}

/* This host's map does not know which blocks a re-encoding has stranded. */
static enum err find_stranded(struct io *io, struct storage *storage, struct block_id logical,
                              struct block_ref *out_ref)
{
    AUTO(volume_entry) holder = volumes_peek_block(storage, logical);
    struct block_id physical;
    if (holder != NULL && holder->volume.id == logical.volume)
        return OK;
    TRY(meta_block_locate(io, storage->meta, logical, &physical));
    return meta_block_find(io, storage->meta, &physical, 1, out_ref);
}

static enum err examine(struct io *io, struct storage *storage, struct drive *drive,
                        const struct index_record *records, uint32_t count,
                        struct suspects *suspects)
{
    for (uint32_t i = 0; i < count; i++) {
        suspects->origins[i] = find_origin(io, storage, drive, &records[i].key);
        suspects->mapped[i] =
            (struct block_id){suspects->origins[i], records[i].key.block.sequence};
        AUTO(volume_entry) holder = volumes_peek_block(storage, suspects->mapped[i]);
        if (holder != NULL)
            suspects->mapped[i].volume = holder->volume.id;
    }
    TRY(meta_block_find(io, storage->meta, suspects->mapped, count, suspects->found));
    uint32_t live_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct block_id logical = {suspects->origins[i], suspects->mapped[i].sequence};
        if (suspects->found[i].bytes == 0)
            TRY(find_stranded(io, storage, logical, &suspects->found[i]));
        suspects->found[i].id = logical;
        if (suspects->found[i].bytes > 0)
            suspects->live[live_count++] = suspects->found[i];
    }
    if (live_count == 0)
        return OK;
    if (suspects->audit == NULL)
        TRY(audit_open(io, storage, &suspects->audit));
    return audit_blocks(io, suspects->audit, suspects->live, live_count, suspects->blocks);
}

enum err last_copies_spare(struct io *io, struct storage *storage, struct drive *drive,
                           struct index_record *records, uint32_t *count)
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, storage->meta, &recovery));
    if (recovery.incarnation == 0)
        return OK;
    AUTO(suspects) suspects = mem_new(struct suspects);
    uint32_t garbage_count = 0;
    for (uint32_t at = 0; at < *count; at += AUDIT_BLOCKS_MAX) {
        uint32_t some = *count - at < AUDIT_BLOCKS_MAX ? *count - at : AUDIT_BLOCKS_MAX;
        TRY(examine(io, storage, drive, records + at, some, suspects));
        for (uint32_t i = 0, live = 0; i < some; i++) {
            if (suspects->found[i].bytes > 0 &&
                assessment_state(&suspects->blocks[live++].assessment) == REDUNDANCY_UNAVAILABLE)
                continue;
            struct index_record garbage = records[at + i];
            records[at + i] = records[garbage_count];
            records[garbage_count++] = garbage;
        }
    }
    *count = garbage_count;
    return OK;
}
