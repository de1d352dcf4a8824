/* See gateway/request_trail.h. */
#include "gateway/request_trail.h"

#include "base/array.h"

static struct object_read copy_of(struct object_read read)
{
    read.bucket.data = (const uint8_t *)slice_to_text(read.bucket);
    read.key.data = (const uint8_t *)slice_to_text(read.key);
    return read;
}

static void free_texts(const struct object_read *read)
{
    mem_free((void *)(uintptr_t)read->bucket.data);
    mem_free((void *)(uintptr_t)read->key.data);
}

void request_trail_free(struct request_trail *trail)
{
    if (trail == NULL)
        return;
    free_texts(&trail->source);
    for (uint32_t i = 0; i < trail->read_count; i++)
        free_texts(&trail->reads[i]);
    mem_free(trail->reads);
    mem_free(trail->issued.access_key);
    mem_free(trail->issued.parent);
    mem_free(trail->issued.subject);
    mem_free(trail);
}

void request_trail_set_source(struct request_trail *trail, struct slice bucket, struct slice key)
{
    assert(trail->source.bucket.data == NULL);
    trail->source = copy_of((struct object_read){.bucket = bucket, .key = key});
}

void request_trail_add_read(struct request_trail *trail, struct object_read read)
{
    for (uint32_t i = 0; i < trail->read_count; i++) {
        const struct object_read *listed = &trail->reads[i];
        if (slice_equal(listed->bucket, read.bucket) && slice_equal(listed->key, read.key) &&
            (!read.version.is_named || listed->version.stamp == read.version.stamp))
            return;
    }
    bool fits =
        ARRAY_TRY_GROW(trail->reads, trail->read_count, trail->read_capacity, OBJECT_READS_MAX);
    assert(fits);
    trail->reads[trail->read_count++] = copy_of(read);
}
