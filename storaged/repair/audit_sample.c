/* See audit_sample.h. */
#include "audit_sample.h"

#include "base/hash.h"
#include "base/mem.h"

enum { PAGE_VOLUMES = 1024 };

struct shape {
    uint64_t hash; /* 0: the place is free */
    uint32_t volumes;
    bool covered;
};

void volume_ids_add(struct volume_ids *list, uint64_t id)
{
    if (list->count == list->capacity) {
        list->capacity = list->capacity == 0 ? 64 : 2 * list->capacity;
        list->ids = mem_resize(list->ids, list->capacity * sizeof *list->ids);
    }
    list->ids[list->count++] = id;
}

void volume_ids_deinit(struct volume_ids *list)
{
    mem_free(list->ids);
}

void audit_sample_deinit(struct audit_sample *sample)
{
    mem_free(sample->shapes);
}

static uint64_t hash_slot(const struct volume_entry *entry, unsigned slot)
{
    const struct target *target = entry->targets[slot];
    if (target == NULL)
        return hash64_of(slice_of(&entry->volume.slots[slot], sizeof(struct drive_id)));
    const uint64_t facts[] = {target->host, 2u * target_is_ok(target) +
                                                atomic_load(&target->health->lacks_shards)};
    return hash64_of(slice_of(facts, sizeof facts));
}

/* A sum, because the order of the slots does not matter. */
static uint64_t hash_shape(const struct volume_entry *entry)
{
    const struct volume *volume = &entry->volume;
    const uint8_t kind[] = {volume->storage_class, volume->data_shards, volume->parity_shards};
    uint64_t hash = hash64_of(slice_of(kind, sizeof kind));
    for (unsigned slot = 0; slot < volume_slots(entry); slot++)
        hash += hash_slot(entry, slot);
    return hash != 0 ? hash : 1;
}

static struct shape *place_of(const struct audit_sample *sample, uint64_t hash)
{
    uint32_t mask = sample->capacity - 1;
    uint32_t at = (uint32_t)hash & mask;
    while (sample->shapes[at].hash != 0 && sample->shapes[at].hash != hash)
        at = (at + 1) & mask;
    return &sample->shapes[at];
}

static void grow(struct audit_sample *sample)
{
    struct shape *old = sample->shapes;
    uint32_t old_capacity = sample->capacity;
    sample->capacity = old_capacity == 0 ? 16 : 2 * old_capacity;
    sample->shapes = mem_alloc_array(sample->capacity, sizeof *sample->shapes);
    for (uint32_t i = 0; i < old_capacity; i++) {
        if (old[i].hash != 0)
            *place_of(sample, old[i].hash) = old[i];
    }
    mem_free(old);
}

static struct shape *shape_of(struct audit_sample *sample, const struct volume_entry *entry)
{
    if (2 * sample->count >= sample->capacity)
        grow(sample);
    uint64_t hash = hash_shape(entry);
    struct shape *shape = place_of(sample, hash);
    sample->count += shape->hash == 0;
    shape->hash = hash;
    return shape;
}

enum err audit_sample_choose(struct io *io, const struct storage *storage,
                             struct audit_sample *sample, uint32_t max, struct volume_ids *out_ids)
{
    for (uint32_t i = 0; i < sample->capacity; i++)
        sample->shapes[i].volumes = 0;
    for (sample->last_id = 0;;) {
        AUTO(volume_list) page = volumes_page(storage, VOLUMES_ALL, sample->last_id, PAGE_VOLUMES);
        for (uint32_t i = 0; i < page->count; i++) {
            const struct volume_entry *entry = page->entries[i];
            sample->last_id = entry->volume.id;
            /* A filling volume stays in: its job may commit before the metadata is read. */
            if (entry->volume.state == VOLUME_RETIRED)
                continue;
            struct shape *shape = shape_of(sample, entry);
            if (!shape->covered && ++shape->volumes <= max)
                volume_ids_add(out_ids, entry->volume.id);
        }
        if (page->count < PAGE_VOLUMES)
            return OK;
        TRY(io_yield(io));
    }
}

void audit_sample_cover(struct audit_sample *sample, const struct volume_entry *entry)
{
    shape_of(sample, entry)->covered = true;
}

bool audit_sample_has_gaps(const struct storage *storage, const struct audit_sample *sample,
                           uint32_t max)
{
    for (uint32_t i = 0; i < sample->capacity; i++) {
        if (!sample->shapes[i].covered && sample->shapes[i].volumes > max)
            return true;
    }
    AUTO(volume_list) newer = volumes_page(storage, VOLUMES_ALL, sample->last_id, 1);
    return newer->count > 0;
}
