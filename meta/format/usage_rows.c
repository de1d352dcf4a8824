/* See usage_rows.h. */
#include "usage_rows.h"

void codec_quota(struct codec *codec, struct bucket_quota *quota)
{
    codec_number(codec, &quota->bytes, META_QUOTA_MAX);
    codec_number(codec, &quota->objects, META_QUOTA_MAX);
}

void codec_usage(struct codec *codec, struct bucket_usage *usage)
{
    codec_number(codec, &usage->objects, UINT64_MAX);
    codec_number(codec, &usage->object_bytes, UINT64_MAX);
    codec_number(codec, &usage->noncurrent_versions, UINT64_MAX);
    codec_number(codec, &usage->noncurrent_bytes, UINT64_MAX);
    codec_number(codec, &usage->delete_markers, UINT64_MAX);
    codec_number(codec, &usage->uploads, UINT64_MAX);
    codec_number(codec, &usage->upload_bytes, UINT64_MAX);
}

void codec_blocked_write(struct codec *codec, struct blocked_write *blocked)
{
    codec_number(codec, &blocked->bucket_id, UINT64_MAX);
    codec_number(codec, &blocked->growth.bytes, UINT64_MAX);
    codec_number(codec, &blocked->growth.objects, UINT64_MAX);
}

static void walk_count(struct codec *codec, struct count_row *row)
{
    codec_version(codec, ROW_VERSION);
    CODEC_NUMBER(codec, row->done, 1);
    codec_number(codec, &row->bucket_id, UINT64_MAX);
}

void count_row_encode(struct bytes *out, const struct count_row *row)
{
    struct count_row copy = *row;
    struct codec codec = codec_writer(out);
    walk_count(&codec, &copy);
}

enum err count_row_decode(struct slice value, struct count_row *out_row)
{
    struct codec codec = codec_reader(value);
    walk_count(&codec, out_row);
    return codec_finish(&codec, "count_row");
}

/* There is no allowance before the first round. */
static void walk_share(struct codec *codec, struct usage_share *share)
{
    if (codec_reading(codec) ? codec->in.rest.bytes == 0 : share->round == 0 && !share->is_frozen)
        return;
    codec_number(codec, &share->round, UINT64_MAX);
    CODEC_NUMBER(codec, share->is_granted, 1);
    codec_quota(codec, &share->allowance);
    CODEC_NUMBER(codec, share->is_frozen, 1);
    if (share->round == 0 && !share->is_frozen)
        codec_fail(codec);
}

static void walk_usage(struct codec *codec, struct usage_row *row)
{
    codec_version(codec, ROW_VERSION);
    codec_usage(codec, &row->usage);
    codec_quota(codec, &row->quota);
    CODEC_NUMBER(codec, row->counting, 1);
    if (row->counting) {
        CODEC_NUMBER(codec, row->cursor.bytes, sizeof row->cursor.data);
        codec_raw(codec, row->cursor.data, row->cursor.bytes);
    }
    walk_share(codec, &row->share);
}

void usage_row_encode(struct bytes *out, const struct usage_row *row)
{
    struct usage_row copy = *row;
    struct codec codec = codec_writer(out);
    walk_usage(&codec, &copy);
}

enum err usage_row_decode(struct slice value, struct usage_row *out_row)
{
    struct codec codec = codec_reader(value);
    out_row->cursor.bytes = 0;
    out_row->share = (struct usage_share){0};
    walk_usage(&codec, out_row);
    return codec_finish(&codec, "usage_row");
}
