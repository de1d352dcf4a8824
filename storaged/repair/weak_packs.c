/* See storaged/weak_packs.h and weak_pack_search.h. */
#include "storaged/weak_packs.h"

#include "base/log.h"
#include "meta/ranges.h"
#include "overflow.h"
#include "runtime/deadline.h"
#include "volumes.h"
#include "weak_pack_search.h"
#include <assert.h>

enum {
    STEP_PAGES_MAX = 32,
    STEP_TIMEOUT_S = 2, /* repair must not wait for a key range */
    STUCK_S = 300,      /* the packer notices a weak class within a minute or two */
};

uint64_t storage_weak_classes(const struct storage *storage)
{
    static_assert(STORAGE_CLASS_COUNT <= 64);
    uint64_t classes = 0;
    for (uint8_t id = 1; id < (uint8_t)STORAGE_CLASS_COUNT; id++)
        classes |= (uint64_t)!overflow_class_covers(storage, id, STORAGE_CLASS_STANDARD) << id;
    return classes;
}

enum err storage_list_weak_packs(struct io *io, struct storage *storage, uint64_t classes,
                                 uint64_t group, struct block_id after, struct pack_page *out_page)
{
    struct pack_page all;
    TRY(meta_packs_list(io, storage->meta, group, PACKS_ALL, after, &all));
    TRY(volumes_refresh(io, storage));
    struct pack_page weak = {.truncated = all.truncated, .last = all.last};
    for (uint32_t i = 0; i < all.count; i++) {
        AUTO(volume_entry) entry = volumes_peek_block(storage, all.ids[i]);
        if (entry == NULL) /* it was freed meanwhile */
            continue;
        if ((classes >> entry->volume.storage_class & 1) != 0)
            weak.ids[weak.count++] = all.ids[i];
        else if (all.ids[i].volume == weak.last.volume) /* its blocks all have one class */
            weak.last.sequence = UINT64_MAX;
    }
    *out_page = weak;
    return OK;
}

/* --- the search --- */

/* The lowest from `from` on; UINT64_MAX: there is none. A split gives packs to a group with a
 * higher number than any so far, so a search in this order misses none. */
static uint64_t next_group(const struct range_directory *directory, uint64_t from)
{
    uint64_t next = UINT64_MAX;
    for (uint32_t i = 0; i < directory->count; i++) {
        uint64_t group = directory->entries[i].range.group;
        if (group >= from && group < next)
            next = group;
    }
    return next;
}

static enum err advance(struct io *io, struct storage *storage, struct weak_pack_search *search)
{
    SCOPED_TIMEOUT(io, STEP_TIMEOUT_S * IO_NS_PER_S);
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, storage->meta, &directory));
    for (uint32_t i = 0; i < directory->count; i++) {
        if (directory->entries[i].pending_child != 0) /* it has packs before it is listed */
            return OK;
    }
    for (unsigned pages = 0; pages < STEP_PAGES_MAX; pages++) {
        uint64_t group = next_group(directory, search->group);
        search->has_ended = group == UINT64_MAX;
        if (search->has_ended)
            return OK;
        if (group != search->group)
            *search = (struct weak_pack_search){.classes = search->classes, .group = group};
        struct pack_page page;
        TRY(storage_list_weak_packs(io, storage, search->classes, group, search->after, &page));
        if (page.count > 0) {
            if (search->found_ns == 0 || !block_id_equal(search->found, page.ids[0]))
                search->found_ns = io_now_ns(io);
            search->found = page.ids[0];
            return OK;
        }
        *search =
            (struct weak_pack_search){.classes = search->classes,
                                      .group = group + !page.truncated,
                                      .after = page.truncated ? page.last : (struct block_id){0}};
    }
    return OK;
}

void weak_pack_search_step(struct io *io, struct storage *storage, struct weak_pack_search *search,
                           struct snapshot *snapshot)
{
    assert(io == storage->home);
    uint64_t classes = storage_weak_classes(storage);
    if ((classes & ~search->classes) != 0 || classes == 0)
        *search = (struct weak_pack_search){.has_ended = classes == 0};
    search->classes = classes;
    enum err err =
        search->has_ended || snapshot->cluster.lacks_range ? OK : advance(io, storage, search);
    if (search->has_ended || err == ERR_UNSUPPORTED) /* no pack can be moved during an upgrade */
        return;
    if (err != OK)
        log_debug("repair: the search for weak packs is postponed cause=%s", err_text(err));
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++)
        snapshot->cluster.targets[id].may_hold_packs = (classes >> id & 1) != 0;
    snapshot->cluster.has_stuck_pack =
        search->found_ns != 0 && io_now_ns(io) - search->found_ns >= STUCK_S * IO_NS_PER_S;
}
