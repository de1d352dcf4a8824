/* See cut_rows.h. */
#include "cut_rows.h"

#include "meta/recovery_points.h"
#include "row_codec.h"

enum { POINT_VERSION = 1, DISCARDED_VERSION = 1 };

static void walk_recorded_row(struct codec *codec, struct recorded_row *row)
{
    codec_number(codec, &row->generation, SITE_GENERATION_MAX);
    codec_number(codec, &row->count, UINT64_MAX);
}
DEFINE_ROW_CODEC(recorded_row, walk_recorded_row)

void codec_undo_request(struct codec *codec, struct undo_request *request)
{
    CODEC_NUMBER(codec, request->action, UNDO_RELEASE);
    codec_number(codec, &request->bucket_id, UINT64_MAX);
    codec_number(codec, &request->from, GENERATION_HELD);
    codec_number(codec, &request->to, GENERATION_HELD);
    CODEC_FLAGS(codec, &request->drops_acls, &request->keeps_writes, &request->cancels);
}

void codec_recovery_point(struct codec *codec, struct recovery_point *point)
{
    uint64_t *numbers[] = {&point->generation,  &point->time_ms,        &point->completed_ms,
                           &point->incarnation, &point->last_bucket_id, &point->version,
                           &point->swept_from,  &point->promoted_ms,    &point->primary_ms};
    codec_version(codec, POINT_VERSION);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        codec_number(codec, numbers[i], UINT64_MAX);
    bool has_horizon = !codec_reading(codec) && point->horizon != 0;
    CODEC_FLAGS(codec, &point->is_exact, &point->is_pinned, &point->begins_role,
                &point->ends_copies, &point->is_cancelled, &has_horizon);
    codec_nonzero_if(codec, has_horizon, &point->horizon);
}

void codec_discarded_bucket(struct codec *codec, struct discarded_bucket *discarded)
{
    codec_version(codec, DISCARDED_VERSION);
    codec_u64(codec, &discarded->time_ms);
    codec_text(codec, discarded->name, sizeof discarded->name);
    if (codec_reading(codec) ? codec->in.rest.bytes > 0 : discarded->gap_count > 0)
        codec_count(codec, &discarded->gap_count, BUCKET_GAPS_MAX, 2);
    for (uint32_t i = 0; i < discarded->gap_count; i++) {
        codec_number(codec, &discarded->gaps[i].first, SITE_GENERATION_MAX);
        codec_number(codec, &discarded->gaps[i].last, SITE_GENERATION_MAX);
    }
    if (discarded->gap_count > 0 &&
        (codec_reading(codec) ? codec->in.rest.bytes > 0 : discarded->is_from_drill))
        CODEC_FLAGS(codec, &discarded->is_from_drill);
}

void discarded_begin_gap(struct discarded_bucket *discarded, uint64_t generation)
{
    uint32_t count = discarded->gap_count;
    bool is_absent = count > 0 && discarded->gaps[count - 1].last == SITE_GENERATION_MAX;
    if (!is_absent && count < BUCKET_GAPS_MAX)
        discarded->gaps[discarded->gap_count++].first = generation;
    discarded->gaps[discarded->gap_count - 1].last = SITE_GENERATION_MAX;
}
