/* See range_holds.h. */
#include "range_holds.h"

#include "base/log.h"
#include "runtime/deadline.h"

#include <inttypes.h>

#define CALL_NS (2 * IO_NS_PER_S)
#define COUNT_NS (4 * IO_NS_PER_S)
#define RELEASE_NS (10 * IO_NS_PER_S)

/* In place of backup_index: the sums are of this moment. */
#define ANY_BACKUP UINT64_MAX

void range_holds_deinit(struct range_holds *holds)
{
    range_directory_free(holds->directory);
    *holds = (struct range_holds){0};
}

static enum err find(struct io *io, struct meta_client *meta, uint64_t group,
                     struct meta_holds *out_holds, bool *out_releasing)
{
    SCOPED_DETACHED_TIMEOUT(io, CALL_NS);
    return meta_holds_find(io, meta, group, out_holds, out_releasing);
}

static enum err release(struct io *io, struct meta_client *meta, uint64_t group, uint64_t through)
{
    SCOPED_DETACHED_TIMEOUT(io, RELEASE_NS);
    return meta_holds_release(io, meta, group, through);
}

static void add(struct meta_holds *sum, const struct meta_holds *holds)
{
    sum->blocks += holds->blocks;
    sum->bytes += holds->bytes;
}

enum err range_holds_step(struct io *io, struct meta_client *meta, const struct backup_view *view,
                          struct range_holds *holds)
{
    if (view->holds.released_through == 0)
        return ERR_NOT_FOUND; /* backups were never enabled */
    if (holds->backup_index != view->status.last.index) {
        range_holds_deinit(holds);
        holds->backup_index = view->status.last.index;
    }
    if (holds->directory == NULL) {
        TRY(meta_ranges_list(io, meta, &holds->directory));
        holds->next = 1;
    }
    if (holds->next < holds->directory->count) {
        uint64_t group = holds->directory->entries[holds->next].range.group;
        struct meta_holds found;
        bool is_releasing = false;
        enum err err = find(io, meta, group, &found, &is_releasing);
        if (err == OK && is_releasing && release(io, meta, group, 0) == OK)
            return OK;
        if (err == OK)
            add(&holds->passing, &found);
        holds->next++;
    }
    if (holds->next == holds->directory->count) {
        range_directory_free(TAKE(holds->directory));
        holds->passed = holds->passing;
        holds->passing = (struct meta_holds){0};
    }
    return ERR_NOT_FOUND;
}

enum err range_holds_count(struct io *io, struct meta_client *meta, struct range_holds *holds)
{
    AUTO(range_directory) directory = NULL;
    uint64_t until_ns = io_now_ns(io) + COUNT_NS;
    TRY(meta_ranges_list(io, meta, &directory));
    holds->backup_index = ANY_BACKUP;
    for (uint32_t i = 1; i < directory->count && io_now_ns(io) < until_ns; i++) {
        struct meta_holds found;
        bool is_releasing = false;
        if (find(io, meta, directory->entries[i].range.group, &found, &is_releasing) == OK)
            add(&holds->passed, &found);
    }
    return OK;
}

void range_holds_add_to(const struct range_holds *holds, struct backup_view *view)
{
    if (holds->backup_index == ANY_BACKUP || holds->backup_index == view->status.last.index)
        add(&view->holds,
            holds->passing.bytes > holds->passed.bytes ? &holds->passing : &holds->passed);
}

/* A group that has split off since holds only blocks that this backup needs. */
void range_holds_release(struct io *io, struct meta_client *meta, const struct meta_census *census)
{
    for (uint32_t i = 0; i + 1 < census->section_count && !io_canceled(io); i++) {
        const struct meta_section *section = &census->sections[i];
        enum err err = release(io, meta, section->range.group, section->position.index);
        if (err != OK && err != ERR_CANCELED)
            log_warn("backup: a key range keeps its deleted data until the next backup "
                     "group=%" PRIu64 " cause=%s",
                     section->range.group, err_text(err));
    }
}

static enum err drain(struct io *io, struct meta_client *meta, uint64_t group)
{
    for (;;) {
        struct meta_holds found;
        bool is_releasing = false;
        TRY(find(io, meta, group, &found, &is_releasing));
        if (!is_releasing)
            return OK;
        TRY(release(io, meta, group, 0));
    }
}

void range_holds_drain(struct io *io, struct meta_client *meta)
{
    AUTO(range_directory) directory = NULL;
    enum err err = meta_ranges_list(io, meta, &directory);
    for (uint32_t i = 1; err == OK && i < directory->count; i++)
        err = drain(io, meta, directory->entries[i].range.group);
}
