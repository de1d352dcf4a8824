/* See rename_rows.h. */
#include "rename_rows.h"

#include "row_codec.h"

struct row_key row_key_token(const struct hash128 *id)
{
    return row_key_3(TABLE_RENAME_TOKEN, TOKEN_ROW_RESULT, load_u64(id->bytes),
                     load_u64(id->bytes + sizeof(uint64_t)));
}

void codec_rename_token(struct codec *codec, struct rename_token *token)
{
    CODEC_NUMBER(codec, token->is_set, 1);
    if (!token->is_set)
        return;
    codec_raw(codec, token->id.bytes, sizeof token->id.bytes);
    codec_raw(codec, token->parameters.bytes, sizeof token->parameters.bytes);
}

enum err token_row_judge(const struct token_row *row, const struct rename_token *token,
                         struct object_written *out_written)
{
    if (!hash128_equal(&row->parameters, &token->parameters))
        return FAIL(ERR_MISMATCH, "the token was used for another rename");
    *out_written = row->written;
    return ERR_EXISTS;
}

static void codec_token_head_row(struct codec *codec, struct token_head_row *row)
{
    codec_number(codec, &row->first, UINT64_MAX);
    codec_number(codec, &row->next, UINT64_MAX);
}

static void codec_token_queued_row(struct codec *codec, struct token_queued_row *row)
{
    codec_raw(codec, row->id.bytes, sizeof row->id.bytes);
    codec_number(codec, &row->clock_ms, UINT64_MAX);
}

void codec_token_row(struct codec *codec, struct token_row *row)
{
    codec_raw(codec, row->parameters.bytes, sizeof row->parameters.bytes);
    codec_number(codec, &row->written.stamp, UINT64_MAX);
    codec_number(codec, &row->written.modified_ms, UINT64_MAX);
    CODEC_NUMBER(codec, row->written.versioning, VERSIONING_SUSPENDED);
}

static void codec_rename_lock_row(struct codec *codec, struct rename_lock_row *row)
{
    codec_number(codec, &row->stamp, UINT64_MAX);
    codec_slice(codec, &row->key, META_KEY_BYTES_MAX);
    codec_number(codec, &row->intent, UINT64_MAX);
    codec_event_origin(codec, &row->origin);
}

#define DEFINE_ROW(type) DEFINE_ROW_CODEC(type, codec_##type)
RENAME_ROW_TYPES(DEFINE_ROW)
