/* See cut_rows.h. */
#include "cut_rows.h"

#include "row_codec.h"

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
    CODEC_FLAGS(codec, &request->drops_acls);
}
