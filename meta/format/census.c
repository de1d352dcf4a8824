/* The census of a snapshot (meta/backup.h). A section is the whole store of one group, so it begins
 * with the applied row, and has its bounds before any object. */
#include "base/array.h"
#include "base/mem.h"
#include "meta/backup.h"
#include "rows.h"
#include "split_rows.h"

void meta_census_deinit(struct meta_census *census)
{
    mem_free(census->sections);
    *census = (struct meta_census){0};
}

static enum err begin_section(struct meta_census *census, struct slice value)
{
    struct applied_row applied;
    TRY(applied_row_decode(value, &applied));
    if (census->section_count == META_RANGES_MAX)
        return FAIL(ERR_CORRUPT, "a snapshot has too many sections");
    ARRAY_RESIZE(census->sections, census->section_count + 1);
    census->sections[census->section_count++] =
        (struct meta_section){.range = bounds_whole.range,
                              .position = {.term = applied.term, .index = applied.index},
                              .state_hash = applied.hash};
    return OK;
}

/* After a split, a store has rows of its neighbour until it has been cleaned. */
static enum err count_if_owned(const struct key_range *range, struct slice key, uint64_t *count)
{
    enum row_table table = (enum row_table)key.data[0];
    struct decoder in = decoder_of(slice_skip(key, 1));
    struct key_position position = {.bucket_id = decode_key_u64(&in)};
    uint64_t upload_id = 0;
    TRY(row_key_read_name(key, table, &position.key, table == TABLE_UPLOAD ? &upload_id : NULL));
    *count += key_range_contains(range, position);
    return OK;
}

static enum err add_row(struct meta_census *census, struct slice key, struct slice value)
{
    struct key_range *range = &census->sections[census->section_count - 1].range;
    struct bounds bounds;
    switch (key.data[0]) {
    case TABLE_APPLIED:
        return FAIL(ERR_CORRUPT, "a section begins inside a batch");
    case TABLE_BOUNDS:
        TRY(bounds_decode(value, &bounds));
        *range = bounds.range;
        return OK;
    case TABLE_BUCKET_NAME:
        census->buckets += range->group == META_ROOT_GROUP;
        return OK;
    case TABLE_CURRENT:
        return count_if_owned(range, key, &census->objects);
    case TABLE_UPLOAD:
        return count_if_owned(range, key, &census->uploads);
    default: /* the other tables are not counted */
        return OK;
    }
}

enum err meta_census_add(struct meta_census *census, struct slice rows)
{
    struct slice rest = rows;
    struct slice key;
    struct slice value;
    if (rows.bytes > 0) {
        TRY(meta_rows_next(&rest, &key, &value));
        if (key.data[0] == TABLE_APPLIED) {
            TRY(begin_section(census, value));
            rows = rest;
        }
    }
    if (census->section_count == 0)
        return FAIL(ERR_CORRUPT, "a snapshot lacks its applied row");
    census->sections[census->section_count - 1].batch_count++;
    while (rows.bytes > 0) {
        TRY(meta_rows_next(&rows, &key, &value));
        TRY(add_row(census, key, value));
    }
    return OK;
}

static struct meta_section *find_section(const struct meta_census *census,
                                         struct key_position start)
{
    for (uint32_t i = 0; i < census->section_count; i++) {
        if (key_position_compare(key_bound_position(&census->sections[i].range.start), start) == 0)
            return &census->sections[i];
    }
    return NULL;
}

enum err meta_census_finish(struct meta_census *census)
{
    struct key_position cursor = KEY_POSITION_FIRST;
    for (uint32_t rank = 0; rank < census->section_count; rank++) {
        struct meta_section *section = find_section(census, cursor);
        if (section == NULL)
            return FAIL(ERR_CORRUPT, "the sections of a snapshot have a gap or overlap");
        section->rank = rank;
        cursor = key_bound_position(&section->range.end);
    }
    if (key_position_compare(cursor, KEY_POSITION_END) != 0)
        return FAIL(ERR_CORRUPT, "the sections of a snapshot do not reach the last key");
    return census->sections[census->section_count - 1].rank == 0
               ? OK
               : FAIL(ERR_CORRUPT, "the root is not the last section of a snapshot");
}
