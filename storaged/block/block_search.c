/* See block_search.h. */
#include "block_search.h"

#include "base/hash.h"
#include "base/mem.h"
#include "shard_probe.h"
#include "unmapped.h"
#include "volumes.h"
#include <assert.h>

enum {
    SEARCHES_MAX = 8, /* of one host at a time; another waits for so many polls, then gives up */
    TURN_POLLS_MAX = 200,
    TURN_POLL_MS = 10,
};

struct holders {
    uint32_t slots;
    uint64_t hosts[META_SHARDS_MAX]; /* by slot */
};

/* The last volume_unref frees both. */
struct found_layout {
    struct volume_entry entry;
    struct target stand_ins[];
};
static_assert(offsetof(struct found_layout, entry) == 0);
static_assert(META_SHARDS_MAX < 32, "a set of slots has 32 bits");

static bool take_turn(struct io *io, struct storage *storage)
{
    for (unsigned polls = 0; atomic_fetch_add(&storage->search.running, 1) >= SEARCHES_MAX;
         polls++) {
        atomic_fetch_sub(&storage->search.running, 1);
        if (polls == TURN_POLLS_MAX || io_sleep_ms(io, TURN_POLL_MS) != OK)
            return false;
    }
    return true;
}

static void end_turn(struct storage *storage)
{
    uint32_t former = atomic_fetch_sub(&storage->search.running, 1);
    assert(former > 0);
}

/* This host first, as 0. */
static uint32_t list_online_hosts(const struct storage *storage, uint64_t out[META_HOSTS_MAX + 1])
{
    uint32_t count = 1;
    out[0] = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count) && count <= META_HOSTS_MAX; i++) {
        uint32_t at = 0;
        while (at < count && out[at] != storage->targets[i]->host)
            at++;
        if (at == count && target_is_ok(storage->targets[i]))
            out[count++] = storage->targets[i]->host;
    }
    return count;
}

static struct holders find_holders(struct io *io, struct storage *storage,
                                   const struct volume_entry *entry, const struct block_ref *ref)
{
    uint64_t hosts[META_HOSTS_MAX + 1];
    unsigned width = volume_slots(entry);
    assert(width <= META_SHARDS_MAX);
    uint32_t count = list_online_hosts(storage, hosts) * width;
    AUTO_FREE struct target *stand_ins = mem_alloc_array(count, sizeof *stand_ins);
    AUTO_FREE struct shard_probe *probes = mem_alloc_array(count, sizeof *probes);
    AUTO_FREE uint8_t *presence = mem_alloc_array(count, sizeof *presence);
    for (uint32_t i = 0; i < count; i++) {
        unmapped_stand_in_init(&stand_ins[i], storage, hosts[i / width],
                               &entry->volume.slots[i % width]);
        probes[i] = (struct shard_probe){
            &stand_ins[i], volume_wants(&entry->volume, ref, i % width), &presence[i]};
    }
    shard_probes_run(io, probes, count);
    struct holders holders = {0};
    for (uint32_t i = count; i-- > 0;) {
        if (presence[i] != SHARD_PRESENT)
            continue;
        holders.slots |= 1u << i % width;
        holders.hosts[i % width] = hosts[i / width];
    }
    return holders;
}

uint32_t block_search_slots(struct io *io, struct storage *storage,
                            const struct volume_entry *entry, const struct block_ref *ref)
{
    if (!take_turn(io, storage))
        return 0;
    uint32_t slots = find_holders(io, storage, entry, ref).slots;
    end_turn(storage);
    return slots;
}

static struct volume_entry *layout_new(struct storage *storage, const struct volume_entry *entry,
                                       const struct holders *holders)
{
    assert(holders->slots != 0);
    assert(holders->slots >> volume_slots(entry) == 0);
    struct found_layout *layout =
        mem_alloc(sizeof *layout + volume_slots(entry) * sizeof(struct target));
    layout->entry =
        (struct volume_entry){.volume = entry->volume, .codec = entry->codec, .references = 1};
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct target *stand_in = &layout->stand_ins[slot];
        unmapped_stand_in_init(stand_in, storage, holders->hosts[slot], &entry->volume.slots[slot]);
        stand_in->fallback = entry->targets[slot];
        layout->entry.targets[slot] =
            (holders->slots >> slot & 1) != 0 ? stand_in : entry->targets[slot];
    }
    return &layout->entry;
}

/* A store that was restored as a whole issues block ids again, so a drive from its abandoned
 * history can have other data under the same id. Only the hash of the block tells. The result is
 * remembered, because a download searches for each piece. */
static enum err verify(struct io *io, struct storage *storage, struct volume_entry *layout,
                       const struct block_ref *ref, uint32_t slots)
{
    assert(!hash128_equal(&ref->hash, &(struct hash128){0})); /* I442 */
    uint64_t name[] = {hash64_of(slice_of(&ref->hash, sizeof ref->hash)), ref->id.volume,
                       ref->id.sequence, slots};
    uint64_t mark = hash64_of(slice_of(name, sizeof name));
    _Atomic uint64_t *verified = &storage->search.verified[mark % STORAGE_VERIFIED_BLOCKS];
    if (atomic_load(verified) == mark)
        return OK;
    AUTO(hasher) hasher = hasher_new();
    for (uint32_t at = 0; at < ref->bytes; at += BLOCK_READ_BYTES_MAX) {
        uint32_t rest = ref->bytes - at;
        uint32_t bytes = rest < BLOCK_READ_BYTES_MAX ? rest : BLOCK_READ_BYTES_MAX;
        struct block_piece piece = {.offset = at, .bytes = bytes, .pool = storage->pool};
        TRY(block_read_from(io, storage, layout, ref, &piece));
        hasher_update(hasher, buf_slice(piece.buf, piece.at, bytes));
        buf_unref(piece.buf);
    }
    struct hash128 hash = hasher_value(hasher);
    if (!hash128_equal(&hash, &ref->hash))
        return FAIL(ERR_CORRUPT, "hash mismatch in a block with unmapped shards");
    atomic_store(verified, mark);
    return OK;
}

struct volume_entry *block_search(struct io *io, struct storage *storage,
                                  const struct volume_entry *entry, const struct block_ref *ref)
{
    if (hash128_equal(&ref->hash, &(struct hash128){0}) || !take_turn(io, storage))
        return NULL;
    struct holders holders = find_holders(io, storage, entry, ref);
    struct volume_entry *layout = holders.slots != 0 ? layout_new(storage, entry, &holders) : NULL;
    if (layout != NULL && verify(io, storage, layout, ref, holders.slots) != OK)
        volume_unref(TAKE(layout));
    end_turn(storage);
    return layout;
}

enum err block_search_read(struct io *io, struct storage *storage, const struct volume_entry *entry,
                           const struct block_ref *ref, struct block_piece *piece, enum err cause)
{
    AUTO(volume_entry) layout =
        block_lacks_shards(cause) ? block_search(io, storage, entry, ref) : NULL;
    enum err err = layout != NULL ? block_read_from(io, storage, layout, ref, piece) : cause;
    return block_lacks_shards(err) ? cause : err;
}
