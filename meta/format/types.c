/* Release of what the metadata service answers. Pages and objects are one allocation each, or
 * two. */
#include "meta/types.h"
#include "base/encode.h"
#include "base/mem.h"
#include "meta/client.h"
#include "meta/pack.h"

void object_free(struct object *object)
{
    mem_free(object);
}

void upload_free(struct upload *upload)
{
    mem_free(upload);
}

void lock_default_encode(const struct lock_default *lock, uint8_t out[LOCK_DEFAULT_BYTES])
{
    out[0] = 1;
    out[1] = (uint8_t)lock->mode;
    store_u32(out + 2, lock->days);
    out[6] = lock->in_years;
}

enum err lock_default_decode(struct slice value, struct lock_default *out_lock)
{
    if (value.bytes != LOCK_DEFAULT_BYTES || value.data[0] != 1 ||
        value.data[1] > LOCK_COMPLIANCE || value.data[6] > 1)
        return FAIL(ERR_CORRUPT, "invalid object lock configuration");
    *out_lock = (struct lock_default){
        .mode = (enum lock_mode)value.data[1],
        .days = load_u32(value.data + 2),
        .in_years = value.data[6] != 0,
    };
    return OK;
}

void access_page_free(struct access_page *page)
{
    mem_free(page);
}

void list_page_free(struct list_page *page)
{
    mem_free(page);
}

#define DEFINE_PAGE_FREE(type, items)                                                              \
    void type##_free(struct type *page)                                                            \
    {                                                                                              \
        if (page == NULL)                                                                          \
            return;                                                                                \
        mem_free(page->items);                                                                     \
        mem_free(page);                                                                            \
    }
DEFINE_PAGE_FREE(bucket_page, buckets)
DEFINE_PAGE_FREE(part_page, parts)
DEFINE_PAGE_FREE(extent_page, extents)
DEFINE_PAGE_FREE(volume_page, volumes)
DEFINE_PAGE_FREE(free_page, entries)
DEFINE_PAGE_FREE(drive_page, drives)
DEFINE_PAGE_FREE(block_page, blocks)

void pack_queue_page_free(struct pack_queue_page *page)
{
    if (page != NULL)
        bytes_deinit(&page->keys);
    mem_free(page);
}
