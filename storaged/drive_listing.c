/* The drives of all hosts, and which of them share a file system; see storaged/locate.h. */
#include "storaged/locate.h"

#include "base/mem.h"
#include "storage.h"
#include <stdlib.h>
#include <string.h>

static int compare_file_systems(const void *a, const void *b)
{
    const struct other_drive *left = *(struct other_drive *const *)a;
    const struct other_drive *right = *(struct other_drive *const *)b;
    int order = strcmp(left->host, right->host);
    return order != 0 ? order
                      : (left->file_system > right->file_system) -
                            (left->file_system < right->file_system);
}

/* Of file systems with equally many drives, this host's is named, since its name sorts first. */
static void count_sharers(struct drive_listing *listing)
{
    AUTO_FREE struct other_drive **sorted = mem_alloc_array(listing->count + 1, sizeof *sorted);
    for (uint32_t i = 0; i < listing->count; i++)
        sorted[i] = &listing->of[i];
    qsort(sorted, listing->count, sizeof *sorted, compare_file_systems);
    for (uint32_t first = 0, end = 1; first < listing->count; first = end++) {
        uint32_t for_data = !sorted[first]->metadata_only;
        while (end < listing->count && sorted[first]->file_system != 0 &&
               compare_file_systems(&sorted[first], &sorted[end]) == 0)
            for_data += !sorted[end++]->metadata_only;
        for (uint32_t i = first; i < end; i++)
            sorted[i]->sharers = for_data > 0 ? for_data : 1;
        if (end - first == 1)
            continue;
        listing->shared.count++;
        if (end - first > listing->shared.drives_max) {
            listing->shared.drives_max = end - first;
            listing->shared.example = sorted[first];
        }
    }
}

struct drive_listing storage_list_drives(struct io *io, struct storage *storage, bool asks_members)
{
    struct drive_status own[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, storage, own, STORAGE_DRIVES_MAX);
    uint32_t others_max = storage->peers.find != NULL ? STORAGE_OTHER_DRIVES_MAX : 0;
    struct drive_listing listing = {.of =
                                        mem_alloc_array(count + others_max + 1, sizeof *listing.of),
                                    .count = count,
                                    .own_count = count};
    for (uint32_t i = 0; i < count; i++)
        listing.of[i] =
            (struct other_drive){.id = own[i].id,
                                 .file_system = storage_file_system(storage, &own[i].id),
                                 .state = own[i].state,
                                 .metadata_only = own[i].metadata_only,
                                 .total_bytes = own[i].total_bytes,
                                 .free_bytes = own[i].free_bytes,
                                 .reserve_bytes = own[i].reserve_bytes};
    if (others_max > 0)
        listing.count += storage_other_drives(io, storage, listing.of + count, others_max,
                                              asks_members ? &listing.unknown_hosts : NULL);
    count_sharers(&listing);
    return listing;
}

void drive_listing_deinit(struct drive_listing *listing)
{
    mem_free(listing->of);
}
