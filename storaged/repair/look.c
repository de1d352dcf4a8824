/* See look.h. */
#include "look.h"

#include "drives.h"
#include "placement.h"

void look_deinit(struct look *look)
{
    drive_page_free(look->drives);
    volume_page_free(look->volumes);
}

enum err look_now(struct io *io, struct storage *storage, struct look *out)
{
    TRY(meta_drive_list(io, storage->meta, &out->drives));
    TRY(meta_volume_list(io, storage->meta, &out->volumes));
    for (uint32_t i = 0; i < out->volumes->count; i++)
        TRY(volumes_take(storage, &out->volumes->volumes[i]));
    return OK;
}

/* DRIVE_LOST for one that the metadata does not know. */
static enum drive_standing standing_of(const struct look *look, const struct drive_id *id)
{
    for (uint32_t i = 0; i < look->drives->count; i++) {
        if (drive_id_equal(&look->drives->drives[i].id, id))
            return look->drives->drives[i].standing;
    }
    return DRIVE_LOST;
}

unsigned slots_of(const struct volume *volume)
{
    return (unsigned)volume->data_shards + volume->parity_shards;
}

struct slots judge_slots(struct storage *storage, const struct look *look,
                         const struct volume *volume)
{
    struct slots slots = {.spare = volume->parity_shards};
    for (unsigned slot = 0; slot < slots_of(volume); slot++) {
        uint32_t bit = 1u << slot;
        enum drive_standing standing = standing_of(look, &volume->slots[slot]);
        if (!target_is_ok(targets_find(storage, &volume->slots[slot]))) {
            slots.absent |= bit;
            slots.spare--;
        }
        if (standing == DRIVE_LOST)
            slots.lost |= bit;
        else if (standing == DRIVE_DRAINING)
            slots.drains |= bit;
    }
    return slots;
}
