/* See replaced_rows.h. */
#include "replaced_rows.h"

static void walk_holds(struct codec *codec, struct replica_holds_row *row)
{
    codec_version(codec, ROW_VERSION);
    codec_number(codec, &row->released_through, UINT64_MAX);
    codec_number(codec, &row->removal_index, UINT64_MAX);
    codec_number(codec, &row->count, UINT64_MAX);
    codec_number(codec, &row->bytes, UINT64_MAX);
}

void replica_holds_row_encode(struct bytes *out, const struct replica_holds_row *row)
{
    struct replica_holds_row copy = *row;
    struct codec codec = codec_writer(out);
    walk_holds(&codec, &copy);
}

enum err replica_holds_row_decode(struct slice value, struct replica_holds_row *out_row)
{
    struct codec codec = codec_reader(value);
    walk_holds(&codec, out_row);
    return codec_finish(&codec, "replica holds row");
}

static void walk_replaced(struct codec *codec, struct replaced_row *row)
{
    codec_version(codec, ROW_VERSION);
    codec_number(codec, &row->replaced_ms, UINT64_MAX);
    codec_number(codec, &row->bytes, UINT64_MAX);
    codec_number(codec, &row->manifest, UINT64_MAX);
    if (row->manifest != 0)
        codec_number(codec, &row->stamp, UINT64_MAX);
    else
        codec_block_ref(codec, &row->block);
}

void replaced_row_encode(struct bytes *out, const struct replaced_row *row)
{
    struct replaced_row copy = *row;
    struct codec codec = codec_writer(out);
    walk_replaced(&codec, &copy);
}

enum err replaced_row_decode(struct slice value, struct replaced_row *out_row)
{
    struct codec codec = codec_reader(value);
    *out_row = (struct replaced_row){0};
    walk_replaced(&codec, out_row);
    return codec_finish(&codec, "replaced row");
}
