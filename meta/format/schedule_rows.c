/* See schedule_rows.h. */
#include "schedule_rows.h"

#include "row_codec.h"
#include "split_rows.h"

void codec_lifecycle_schedule(struct codec *codec, struct lifecycle_schedule *schedule)
{
    codec_number(codec, &schedule->revision, UINT64_MAX);
    codec_raw(codec, schedule->rules_hash.bytes, sizeof schedule->rules_hash.bytes);
    codec_number(codec, &schedule->day_ms, UINT64_MAX);
    CODEC_NUMBER(codec, schedule->stage, PASS_UPLOADS);
    codec_key_bound(codec, &schedule->cursor);
    codec_number(codec, &schedule->finished_ms, UINT64_MAX);
    codec_number(codec, &schedule->due_ms, UINT64_MAX);
    codec_number(codec, &schedule->changed_ms, UINT64_MAX);
}

DEFINE_ROW_CODEC(lifecycle_schedule, codec_lifecycle_schedule)
