/* The encodings of the commands of renames and appends; see entry_walk.h. */
#include "entry_walk.h"

void walk_any_put(struct codec *codec, struct command *command)
{
    walk_any_put_fields(codec, command, &command->put);
}

void walk_append(struct codec *codec, struct command *command)
{
    struct command_append *append = &command->append;
    codec_number(codec, &append->stamp, UINT64_MAX);
    codec_number(codec, &append->offset, UINT64_MAX);
    codec_etag(codec, &append->etag);
    codec_checksum(codec, &append->checksum);
    walk_any_put_fields(codec, command, &append->put);
}

static void walk_rename_request(struct codec *codec, struct rename_request *request)
{
    codec_number(codec, &request->bucket_id, UINT64_MAX);
    walk_key(codec, &request->source_key);
    walk_key(codec, &request->key);
    codec_number(codec, &request->source_stamp, UINT64_MAX);
    codec_raw(codec, request->source_access.bytes, sizeof request->source_access.bytes);
    walk_conditions(codec, &request->conditions);
    codec_rename_token(codec, &request->token);
}

void walk_rename(struct codec *codec, struct command *command)
{
    walk_rename_request(codec, &command->rename);
}

void walk_rename_lock(struct codec *codec, struct command *command)
{
    walk_rename_request(codec, &command->across.request);
    codec_number(codec, &command->across.intent, UINT64_MAX);
}

static void walk_rename_copy(struct codec *codec, struct command *command)
{
    struct command_across *across = &command->across;
    unsigned flags = (across->has_parts ? 1u : 0u) | (across->source_has_id ? 2u : 0u);
    codec_number(codec, &across->modified_ms, UINT64_MAX);
    CODEC_NUMBER(codec, flags, 3);
    across->has_parts = (flags & 1) != 0;
    across->source_has_id = (flags & 2) != 0;
    walk_any_put_fields(codec, command, &across->put);
}

void walk_rename_commit(struct codec *codec, struct command *command)
{
    walk_rename_lock(codec, command);
    walk_rename_copy(codec, command);
}

void walk_rename_end(struct codec *codec, struct command *command)
{
    struct command_across *across = &command->across;
    codec_number(codec, &across->request.bucket_id, UINT64_MAX);
    walk_key(codec, &across->request.source_key);
    walk_key(codec, &across->request.key);
    codec_number(codec, &across->intent, UINT64_MAX);
    CODEC_NUMBER(codec, across->is_committed, 1);
    codec_last_generations(codec, &across->generation, &across->site_generation);
}

void walk_prefix_abort(struct codec *codec, struct command *command)
{
    codec_prefix_rename(codec, &command->prefix.request);
    codec_number(codec, &command->prefix.lock, UINT64_MAX);
}

void walk_prefix_check(struct codec *codec, struct command *command)
{
    struct command_prefix *prefix = &command->prefix;
    walk_prefix_abort(codec, command);
    CODEC_NUMBER(codec, prefix->count, prefix->request.step_keys);
    codec_raw(codec, prefix->hash.bytes, sizeof prefix->hash.bytes);
    CODEC_NUMBER(codec, prefix->is_last, 1);
}

void walk_prefix_move(struct codec *codec, struct command *command)
{
    codec_key_position(codec, &command->locked);
}

void walk_prefix_across(struct codec *codec, struct command *command)
{
    struct command_prefix_across *across = &command->prefix_across;
    codec_prefix_rename(codec, &across->request);
    codec_number(codec, &across->lock, UINT64_MAX);
    CODEC_NUMBER(codec, across->action, PREFIX_DISCARD);
    if (across->action == PREFIX_COMMIT) {
        codec_number(codec, &across->staged, UINT64_MAX);
        codec_number(codec, &across->objects.bytes, UINT64_MAX);
        codec_number(codec, &across->objects.objects, UINT64_MAX);
        codec_number(codec, &across->with_ids.bytes, UINT64_MAX);
        codec_number(codec, &across->with_ids.objects, UINT64_MAX);
    }
    codec_last_generations(codec, &across->generation, &across->site_generation);
}

void walk_prefix_stage(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->across.prefix_lock, UINT64_MAX);
    codec_number(codec, &command->across.intent, UINT64_MAX);
    walk_rename_copy(codec, command);
    codec_last_number(codec, &command->across.request.source_stamp);
}
