/* See missed_frees.h. */
#include "missed_frees.h"

#include "base/array.h"
#include "base/encode.h"
#include "base/mem.h"
#include "meta/settings.h"

/* The value is random, so that a delayed removal cannot hit a later mark. */
struct mark {
    uint64_t id;
    uint8_t value[8];
};

struct marks {
    struct mark *of;
    uint32_t count;
};

static void marks_deinit(struct marks *marks)
{
    mem_free(marks->of);
}

static uint64_t id_of(const struct drive_id *drive)
{
    return load_u64(drive->bytes);
}

static const struct mark *marks_find(const struct marks *marks, const struct drive_id *drive)
{
    for (uint32_t i = 0; i < marks->count; i++) {
        if (marks->of[i].id == id_of(drive))
            return &marks->of[i];
    }
    return NULL;
}

static enum err marks_read(struct io *io, struct storage *storage, struct marks *marks)
{
    for (bool has_more = true; has_more;) {
        AUTO(setting_page) page = NULL;
        uint64_t from = marks->count > 0 ? marks->of[marks->count - 1].id + 1 : 0;
        TRY(meta_setting_list(io, storage->meta, SETTING_MISSED_FREES, from, &page));
        ARRAY_RESIZE(marks->of, marks->count + page->count + 1);
        for (uint32_t i = 0; i < page->count; i++) {
            struct mark *mark = &marks->of[marks->count++];
            struct decoder decoder = decoder_of(bytes_slice(&page->settings[i].value));
            mark->id = page->settings[i].id;
            decode_copy(&decoder, mark->value, sizeof mark->value);
            TRY(decode_finish(&decoder, "mark of missed frees"));
        }
        has_more = page->truncated;
    }
    return OK;
}

/* OK also if it is gone already. */
static enum err mark_remove(struct io *io, struct storage *storage, const struct mark *mark)
{
    struct slice expected = slice_of(mark->value, sizeof mark->value);
    enum err err = meta_setting_put(io, storage->meta, SETTING_MISSED_FREES, mark->id, &expected,
                                    slice_of(NULL, 0));
    return err == ERR_PRECONDITION ? OK : err;
}

/* A drive that the cluster has forgotten has no slot, so the volume map tells it what to drop. */
static enum err remove_forgotten(struct io *io, struct storage *storage, const struct marks *marks)
{
    AUTO(drive_page) page = NULL;
    if (marks->count > 0)
        TRY(meta_drive_list(io, storage->meta, &page));
    for (uint32_t i = 0; i < marks->count; i++) {
        uint32_t at = 0;
        while (at < page->count && id_of(&page->drives[at].id) != marks->of[i].id)
            at++;
        if (at == page->count)
            TRY(mark_remove(io, storage, &marks->of[i]));
    }
    return OK;
}

enum err missed_frees_mark(struct io *io, struct storage *storage, const struct drive_id *drives,
                           uint32_t count)
{
    if (count == 0)
        return OK;
    AUTO_VALUE(marks) marks = {0};
    bool has_added = false;
    TRY(marks_read(io, storage, &marks));
    for (uint32_t i = 0; i < count; i++) {
        struct mark mark = {.id = id_of(&drives[i])};
        if (marks_find(&marks, &drives[i]) != NULL)
            continue;
        io_random(io, mark.value, sizeof mark.value);
        TRY(meta_setting_put(io, storage->meta, SETTING_MISSED_FREES, mark.id, NULL,
                             slice_of(mark.value, sizeof mark.value)));
        has_added = true;
    }
    return has_added ? remove_forgotten(io, storage, &marks) : OK;
}

enum err missed_frees_take(struct io *io, struct storage *storage,
                           bool was_marked[STORAGE_DRIVES_LIFE_MAX])
{
    AUTO_VALUE(marks) marks = {0};
    TRY(marks_read(io, storage, &marks));
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++) {
        const struct drive *drive = storage->drives[i];
        const struct mark *mark = marks_find(&marks, &drive->superblock->drive);
        if (mark == NULL || drive_check(drive) != OK)
            continue;
        was_marked[i] = true;
        TRY(mark_remove(io, storage, mark));
    }
    return OK;
}
