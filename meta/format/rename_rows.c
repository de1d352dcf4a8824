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
    unsigned state = token->is_set ? 1 + token->is_claimed : 0;
    CODEC_NUMBER(codec, state, 2);
    token->is_set = state > 0;
    token->is_claimed = state > 1;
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
    if (row->written.stamp == 0)
        return OK;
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
    codec_number(codec, &row->locked_ms, UINT64_MAX);
    codec_event_origin(codec, &row->origin);
    codec_last_number(codec, &row->site_generation);
}

static bool is_directory(struct slice prefix)
{
    return prefix.bytes > 0 && prefix.bytes <= META_KEY_BYTES_MAX &&
           slice_find(prefix, 0) == prefix.bytes && prefix.data[prefix.bytes - 1] == '/';
}

bool prefix_rename_is_valid(const struct prefix_rename *request)
{
    bool has_prefixes = prefix_is_deleted(request)
                            ? request->source.bytes == 0 || is_directory(request->source)
                            : is_directory(request->source) && is_directory(request->destination) &&
                                  !slice_starts_with(request->destination, request->source);
    return has_prefixes && request->step_keys > 0 && request->step_keys <= PREFIX_STEP_KEYS_MAX;
}

struct key_position prefix_rename_start(const struct prefix_rename *request)
{
    bool is_source =
        prefix_is_deleted(request) || slice_compare(request->source, request->destination) < 0;
    return (struct key_position){request->bucket_id,
                                 is_source ? request->source : request->destination};
}

struct row_key row_key_staged(uint64_t bucket_id, struct slice key)
{
    struct row_key at = row_key_current(bucket_id, key);
    at.data[0] = TABLE_RENAME_STAGED;
    return at;
}

void codec_prefix_rename(struct codec *codec, struct prefix_rename *request)
{
    codec_number(codec, &request->bucket_id, UINT64_MAX);
    codec_slice(codec, &request->source, META_KEY_BYTES_MAX);
    codec_slice(codec, &request->destination, META_KEY_BYTES_MAX);
    CODEC_NUMBER(codec, request->replaces_empty, 1);
    CODEC_NUMBER(codec, request->step_keys, PREFIX_STEP_KEYS_MAX);
    if (codec_reading(codec) && !prefix_rename_is_valid(request))
        codec_fail(codec);
}

void codec_examined_object(struct codec *codec, struct object *object)
{
    codec_slice(codec, &object->key, META_KEY_BYTES_MAX);
    codec_slice(codec, &object->tags, META_TAGS_BYTES_MAX);
    codec_slice(codec, &object->acl, META_ACL_BYTES_MAX);
    CODEC_NUMBER(codec, object->storage_class, STORAGE_CLASS_COUNT - 1);
    codec_slice(codec, &object->encryption, META_ENCRYPTION_BYTES_MAX);
}

void examined_object_encode(struct bytes *out, struct slice key, const struct version_row *row)
{
    struct codec codec = codec_writer(out);
    codec_examined_object(&codec, &(struct object){.key = key,
                                                   .tags = row->tags,
                                                   .acl = row->acl,
                                                   .storage_class = row->storage_class,
                                                   .encryption = row->encryption});
}

static void codec_prefix_lock_row(struct codec *codec, struct prefix_lock_row *row)
{
    codec_number(codec, &row->id, UINT64_MAX);
    codec_prefix_rename(codec, &row->request);
    unsigned state = row->phase != PHASE_NONE ? 1 + (unsigned)row->phase : row->is_committed;
    CODEC_NUMBER(codec, state, 1 + PHASE_ABORTED);
    if (codec_reading(codec)) {
        row->is_committed = state == 1;
        row->phase = state > 1 ? (enum prefix_phase)(state - 1) : PHASE_NONE;
        row->staged = 0;
    }
    if (row->phase != PHASE_NONE)
        codec_number(codec, &row->staged, UINT64_MAX);
    codec_slice(codec, &row->cursor, META_KEY_BYTES_MAX);
    codec_number(codec, &row->renewed_ms, UINT64_MAX);
    codec_number(codec, &row->growth.bytes, UINT64_MAX);
    codec_number(codec, &row->growth.objects, UINT64_MAX);
    codec_event_origin(codec, &row->origin);
    codec_last_generations(codec, &row->generation, &row->site_generation);
}

static void codec_rename_receipt_row(struct codec *codec, struct rename_receipt_row *row)
{
    if (codec_reading(codec))
        row->source_key = decode_raw(&codec->in, slice_find(codec->in.rest, 0));
    else
        encode_raw(codec->out, row->source_key);
    if (row->source_key.bytes > META_KEY_BYTES_MAX)
        codec_fail(codec);
    if (!codec_continues(codec, row->generation != 0 || row->site_generation != 0))
        return;
    codec_number(codec, &(uint64_t){0}, 0); /* ends the key */
    codec_last_generations(codec, &row->generation, &row->site_generation);
}

#define DEFINE_ROW(type) DEFINE_ROW_CODEC(type, codec_##type)
RENAME_ROW_TYPES(DEFINE_ROW)
