/* See split_rows.h. */
#include "split_rows.h"

#include "row_codec.h"

const struct bounds bounds_whole = {
    .range = {.group = META_ROOT_GROUP, .end = {.bucket_id = UINT64_MAX}}};

void codec_key_position(struct codec *codec, struct key_position *position)
{
    codec_number(codec, &position->bucket_id, UINT64_MAX);
    codec_slice(codec, &position->key, META_KEY_BYTES_MAX);
    /* Rows end their key with NUL, so they would not be in the order of such a position. */
    if (codec_reading(codec) && slice_find(position->key, 0) < position->key.bytes)
        codec_fail(codec);
}

void codec_key_bound(struct codec *codec, struct key_bound *bound)
{
    struct key_position position =
        codec_reading(codec) ? KEY_POSITION_FIRST : key_bound_position(bound);
    codec_key_position(codec, &position);
    if (codec_reading(codec))
        key_bound_set(bound, position);
}

void codec_key_range(struct codec *codec, struct key_range *range)
{
    codec_number(codec, &range->group, UINT64_MAX);
    codec_number(codec, &range->next_group, UINT64_MAX);
    codec_key_bound(codec, &range->start);
    codec_key_bound(codec, &range->end);
    if (!codec_reading(codec))
        return;
    struct key_position start = key_bound_position(&range->start);
    struct key_position end = key_bound_position(&range->end);
    bool is_first = key_position_compare(start, KEY_POSITION_FIRST) == 0;
    int from_last = key_position_compare(end, KEY_POSITION_END);
    if (range->group == 0 || range->next_group == range->group ||
        key_position_compare(start, end) >= 0 || is_first != (range->group == META_ROOT_GROUP) ||
        from_last > 0 || (from_last == 0) != (range->next_group == 0))
        codec_fail(codec);
}

void codec_bounds(struct codec *codec, struct bounds *bounds)
{
    codec_key_range(codec, &bounds->range);
    codec_number(codec, &bounds->splitting, UINT64_MAX);
    CODEC_NUMBER(codec, bounds->is_cleaning, 1);
    codec_number(codec, &bounds->parent, UINT64_MAX);
    codec_number(codec, &bounds->first_index, UINT64_MAX);
    codec_number(codec, &bounds->inherited_position, UINT64_MAX);
}

static void codec_cleanup_row(struct codec *codec, struct cleanup_row *row)
{
    codec_slice(codec, &row->cursor, ROW_KEY_BYTES_MAX);
    codec_number(codec, &row->job_position, UINT64_MAX);
}

static void codec_directory_row(struct codec *codec, struct directory_row *row)
{
    codec_number(codec, &row->version, UINT64_MAX);
    codec_number(codec, &row->last_group, UINT64_MAX);
    CODEC_NUMBER(codec, row->count, META_RANGES_MAX);
}

static void codec_hints(struct codec *codec, struct range_hints *hints)
{
    codec_u64(codec, &hints->leader_host);
    codec_u64(codec, &hints->from_host);
    codec_u64(codec, &hints->to_host);
}

void codec_range_entry(struct codec *codec, struct range_entry *entry)
{
    codec_key_range(codec, &entry->range);
    codec_number(codec, &entry->pending_child, UINT64_MAX);
    if (entry->pending_child != 0)
        codec_key_bound(codec, &entry->pending_at);
    codec_hints(codec, &entry->hints);
}

#define DEFINE_ROW(type) DEFINE_ROW_CODEC(type, codec_##type)
SPLIT_ROW_TYPES(DEFINE_ROW)

void codec_command_split(struct codec *codec, struct command_split *split)
{
    codec_number(codec, &split->parent, UINT64_MAX);
    codec_number(codec, &split->child, UINT64_MAX);
    codec_key_position(codec, &split->at);
}

void codec_command_hint(struct codec *codec, struct command_hint *hint)
{
    codec_number(codec, &hint->group, UINT64_MAX);
    codec_hints(codec, &hint->hints);
}
