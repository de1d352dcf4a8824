/* See storaged/stray_records.h. */
#include "storaged/stray_records.h"

#include "base/mem.h"
#include "erasure/geometry.h"
#include "gone.h"
#include "meta/collection.h"
#include "meta/pack.h"
#include "storaged/drive_records.h"
#include "storaged/topology.h"
#include "volumes.h"

/* With a million stray records, fewer than one lookup in 100,000 is a false hit. */
enum { FILTER_BITS = 1 << 26, FILTER_HASHES = 8 };

#define ANY_CLASS UINT8_MAX
#define ANY_ORIGIN 0

/* In the place of a block's length, which is never so large, these tell other traits apart. */
#define TAG_TRANSITION (UINT64_MAX - 1)
#define TAG_TEMPORARY UINT64_MAX

struct stray_records {
    struct storage *storage;
    uint8_t *filter;        /* NULL until the drives are searched */
    uint32_t offline_count; /* drives that may return */
    bool is_incomplete;     /* what was not searched can have all shards of a block */
};

struct stray_records *stray_records_new(struct storage *storage)
{
    struct stray_records *strays = mem_new(struct stray_records);
    strays->storage = storage;
    return strays;
}

void stray_records_free(struct stray_records *strays)
{
    if (strays != NULL)
        mem_free(strays->filter);
    mem_free(strays);
}

/* --- what a copy has in common with its original --- */

static uint64_t hash_of(uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t words[] = {a, b, c};
    return hash64_of(slice_of(words, sizeof words));
}

/* Moves and re-encodings keep the logical id. */
static uint64_t trait_of_block(uint64_t origin, uint64_t sequence, uint32_t bytes)
{
    return hash_of(origin, sequence, bytes);
}

/* A transition keeps the length, and the class tells it from most overwrites. The key is no help:
 * the original of a copied or renamed object has another one in its records. */
static uint64_t trait_of_transition(uint32_t bytes, uint8_t storage_class)
{
    return hash_of(bytes, storage_class, TAG_TRANSITION);
}

/* The records of a pack name only its bucket. */
static uint64_t trait_of_pack(uint64_t bucket_id)
{
    return hash_of(bucket_id, 0, 0);
}

/* Marks a block that is live, but perhaps not for a version. */
static uint64_t trait_of_temporary(struct block_id logical)
{
    return hash_of(logical.volume, logical.sequence, TAG_TEMPORARY);
}

/* --- the filter --- */

static uint32_t bit_of(uint64_t hash, uint32_t round)
{
    return (uint32_t)(((hash & UINT32_MAX) + round * (hash >> 32 | 1)) % FILTER_BITS);
}

static void filter_add(uint8_t *filter, uint64_t hash)
{
    for (uint32_t i = 0; i < FILTER_HASHES; i++)
        filter[bit_of(hash, i) / 8] |= (uint8_t)(1u << bit_of(hash, i) % 8);
}

static bool filter_has(const uint8_t *filter, uint64_t hash)
{
    for (uint32_t i = 0; i < FILTER_HASHES; i++) {
        if ((filter[bit_of(hash, i) / 8] >> bit_of(hash, i) % 8 & 1) == 0)
            return false;
    }
    return true;
}

static void add_shard(struct stray_records *strays, uint64_t trait,
                      const struct listed_record *record)
{
    filter_add(strays->filter, trait);
    filter_add(strays->filter, hash_of(trait, record->data_shards, record->slot));
    /* The data shards beyond the end of a short block are known to be empty. */
    struct geometry geometry = {record->data_shards, record->parity_shards,
                                GEOMETRY_UNIT_BYTES_MAX};
    bool is_valid = geometry_check(geometry, record->block_bytes) == OK;
    for (unsigned slot = 0; is_valid && slot < record->data_shards; slot++) {
        if (geometry_shard_bytes(geometry, record->block_bytes, slot) == 0)
            filter_add(strays->filter, hash_of(trait, record->data_shards, slot));
    }
}

/* A host that missed a deletion keeps a few shards, which restore nothing. `placed`: the slots of
 * the same block that are where the map says. */
static bool has_enough_shards(const struct stray_records *strays, uint64_t trait, uint32_t placed)
{
    if (!filter_has(strays->filter, trait))
        return false;
    for (uint32_t needed = 1; needed <= CODEC_DATA_SHARDS_MAX; needed++) {
        uint32_t slots = 0;
        for (uint32_t slot = 0; slot < META_SHARDS_MAX; slot++)
            slots |= (uint32_t)filter_has(strays->filter, hash_of(trait, needed, slot)) << slot;
        if (slots != 0 &&
            (uint32_t)__builtin_popcount(slots | placed) + strays->offline_count >= needed)
            return true;
    }
    return false;
}

/* --- the search --- */

static bool is_in_place(const struct volume *volume, const struct drive_id *drive,
                        const struct listed_record *record)
{
    return volume->state != VOLUME_RETIRED && drive_id_equal(&volume->slots[record->slot], drive) &&
           record->epoch >= volume->slot_epochs[record->slot];
}

static enum err add_record(struct io *io, struct stray_records *strays,
                           const struct drive_id *drive, const struct listed_record *record,
                           enum block_status status)
{
    struct block_id id = record->block;
    uint32_t bytes = record->block_bytes;
    AUTO(volume_entry) entry = volumes_peek(strays->storage, id.volume);
    uint64_t origin = entry != NULL ? volume_range(&entry->volume).origin : id.volume;
    if (status != BLOCK_LIVE || entry == NULL || !is_in_place(&entry->volume, drive, record))
        add_shard(strays, trait_of_block(origin, id.sequence, bytes), record);
    if (status == BLOCK_LIVE &&
        !filter_has(strays->filter, trait_of_temporary((struct block_id){origin, id.sequence})))
        return OK;
    struct block_hint hint;
    uint8_t *memory = NULL;
    enum err err = storage_identify_record(io, strays->storage, drive, record, &hint, &memory);
    if (err != OK)
        return err == ERR_NOT_FOUND || err == ERR_CORRUPT || err == ERR_MISMATCH || err == ERR_IO
                   ? OK
                   : err;
    if (entry == NULL && hint.write_id.volume != 0) /* as in every re-encoded record */
        add_shard(strays,
                  trait_of_block(hint.ordinal == 0 ? hint.write_id.volume : ANY_ORIGIN, id.sequence,
                                 bytes),
                  record);
    uint8_t storage_class = entry != NULL ? entry->volume.storage_class : ANY_CLASS;
    add_shard(strays,
              hint.key.bytes == 0 ? trait_of_pack(hint.bucket_id)
                                  : trait_of_transition(bytes, storage_class),
              record);
    mem_free(memory);
    return OK;
}

static enum err search_drive(struct io *io, struct stray_records *strays,
                             const struct drive_id *drive, struct record_page *page)
{
    struct block_id ids[RECORD_PAGE_MAX];
    enum block_status status[RECORD_PAGE_MAX];
    page->next = (struct block_id){0};
    do {
        TRY(storage_list_records(io, strays->storage, drive, page->next, RECORD_PAGE_MAX, page));
        for (uint32_t i = 0; i < page->count; i++)
            ids[i] = page->records[i].block;
        if (page->count > 0)
            TRY(meta_block_status(io, strays->storage->meta, ids, page->count, status));
        for (uint32_t i = 0; i < page->count; i++)
            TRY(add_record(io, strays, drive, &page->records[i], status[i]));
    } while (page->next.volume != 0);
    return OK;
}

/* Within the failures that the policy tolerates, every block has a shard on an online drive. */
static enum err count_offline(struct io *io, struct stray_records *strays)
{
    struct storage *storage = strays->storage;
    AUTO(drive_page) drives = NULL;
    uint64_t hosts[META_SHARDS_MAX];
    uint32_t host_count = 0;
    TRY(meta_drive_list(io, storage->meta, &drives));
    for (uint32_t i = 0; i < drives->count && host_count < META_SHARDS_MAX; i++) {
        const struct drive_record *drive = &drives->drives[i];
        if (target_is_ok(targets_find(storage, &drive->id)) || drive_is_for_metadata(drive) ||
            !host_roles_include(storage_host_roles(storage, drive->node_id), HOST_ROLE_STORAGE) ||
            gone_drive(io, storage, drives, &drive->id))
            continue;
        strays->offline_count++;
        uint32_t at = 0;
        while (at < host_count && hosts[at] != drive->node_id)
            at++;
        if (at == host_count)
            hosts[host_count++] = drive->node_id;
    }
    struct storage_policy policy = storage_policy(storage);
    strays->is_incomplete =
        host_count > policy.host_failures && strays->offline_count > policy.profile.parity_shards;
    return OK;
}

static void add_temporary(void *filter, struct block_id logical)
{
    filter_add(filter, trait_of_temporary(logical));
}

/* Before the drives are searched, because a block whose hold ends meanwhile is no longer live. */
static enum err find_temporary(struct io *io, struct stray_records *strays)
{
    bool is_complete = false;
    TRY(meta_temporary_blocks_visit(io, strays->storage->meta, add_temporary, strays->filter,
                                    &is_complete));
    strays->is_incomplete |= !is_complete;
    return OK;
}

static enum err search(struct io *io, struct stray_records *strays)
{
    strays->filter = mem_alloc(FILTER_BITS / 8);
    TRY(volumes_refresh(io, strays->storage));
    TRY(count_offline(io, strays));
    uint32_t count = 0;
    struct drive_id *drives = storage_online_drives(strays->storage, &count);
    AUTO_FREE struct record_page *page = mem_new(struct record_page);
    enum err err = strays->is_incomplete ? OK : find_temporary(io, strays);
    for (uint32_t i = 0; err == OK && !strays->is_incomplete && i < count; i++)
        err = search_drive(io, strays, &drives[i], page);
    mem_free(drives);
    return err;
}

static bool has_rewritten_copy(const struct stray_records *strays, const struct object *object,
                               uint32_t bytes)
{
    if (object_is_small(object) && has_enough_shards(strays, trait_of_pack(object->bucket_id), 0))
        return true;
    for (unsigned other = 0; object->layout != LAYOUT_PACKED && other <= ANY_CLASS; other++) {
        uint64_t trait = trait_of_transition(bytes, (uint8_t)other);
        if (other != object->storage_class && has_enough_shards(strays, trait, 0))
            return true;
    }
    return false;
}

enum err stray_records_find(struct io *io, struct stray_records *strays,
                            const struct object *object, const struct block_ref *ref,
                            const struct block_audit *block, bool *out_found)
{
    if (strays->filter == NULL)
        TRY(search(io, strays));
    *out_found =
        strays->is_incomplete ||
        has_enough_shards(strays, trait_of_block(ref->id.volume, ref->id.sequence, ref->bytes),
                          block->present) ||
        has_enough_shards(strays, trait_of_block(ANY_ORIGIN, ref->id.sequence, ref->bytes), 0) ||
        has_rewritten_copy(strays, object, ref->bytes);
    return OK;
}
