/* The encodings of the commands of buckets, access, settings, events and groups (entry_walk.h). */
#include "entry_walk.h"
#include "meta/settings.h"
#include "usage_rows.h"

static void walk_bucket_text(struct codec *codec, struct slice *text, size_t bytes_max)
{
    codec_slice(codec, text, bytes_max);
    if (codec_reading(codec) && slice_find(*text, 0) < text->bytes)
        codec_fail(codec);
}

void walk_bucket(struct codec *codec, struct command *command)
{
    struct command_bucket *bucket = &command->bucket;
    walk_bucket_text(codec, &bucket->name, META_BUCKET_NAME_BYTES_MAX);
    walk_bucket_text(codec, &bucket->owner, OWNER_BYTES_MAX);
    walk_bucket_text(codec, &bucket->region, OWNER_BYTES_MAX);
    codec_number(codec, &bucket->id, UINT64_MAX);
    codec_number(codec, &bucket->attempt, UINT64_MAX);
    codec_number(codec, &bucket->group, UINT64_MAX);
}

void walk_new_bucket(struct codec *codec, struct command *command)
{
    struct new_bucket *bucket = &command->new_bucket;
    walk_bucket_text(codec, &bucket->name, META_BUCKET_NAME_BYTES_MAX);
    walk_bucket_text(codec, &bucket->owner, OWNER_BYTES_MAX);
    walk_bucket_text(codec, &bucket->region, OWNER_BYTES_MAX);
    for (unsigned kind = 1; kind <= INITIAL_CONFIG_KIND_MAX; kind++)
        codec_slice(codec, &bucket->configs[kind], META_BUCKET_CONFIG_BYTES_MAX);
    if (!codec_continues(codec, bucket->slash_rule != 0))
        return;
    CODEC_NUMBER(codec, bucket->slash_rule, UINT8_MAX);
    if (bucket->slash_rule == 0)
        codec_fail(codec);
}

void walk_config(struct codec *codec, struct command *command)
{
    struct command_config *config = &command->config;
    codec_number(codec, &config->bucket_id, UINT64_MAX);
    CODEC_NUMBER(codec, config->kind, BUCKET_CONFIG_KIND_MAX);
    codec_slice(codec, &config->value, META_BUCKET_CONFIG_BYTES_MAX);
    if (codec_reading(codec) && config->kind == 0)
        codec_fail(codec);
}

void walk_config_replace(struct codec *codec, struct command *command)
{
    walk_config(codec, command);
    codec_slice(codec, &command->config.expected, META_BUCKET_CONFIG_BYTES_MAX);
}

void walk_identity(struct codec *codec, struct command *command)
{
    struct identity *identity = &command->identity;
    codec_text(codec, identity->access_key, sizeof identity->access_key);
    codec_text(codec, identity->secret_key, sizeof identity->secret_key);
    CODEC_NUMBER(codec, identity->root, 1);
}

void walk_recovered(struct codec *codec, struct command *command)
{
    struct command_recovered *recovered = &command->recovered;
    uint32_t flags = 2u * recovered->upgrades + recovered->holds;
    codec_number(codec, &recovered->incarnation, UINT64_MAX);
    codec_u64(codec, &recovered->id);
    CODEC_NUMBER(codec, flags, 3);
    if (codec_reading(codec)) {
        recovered->holds = flags % 2 != 0;
        recovered->upgrades = flags / 2 != 0;
    }
}

void walk_access(struct codec *codec, struct command *command)
{
    struct command_access *access = &command->access;
    CODEC_NUMBER(codec, access->kind, ACCESS_KIND_LAST);
    codec_slice(codec, &access->name, META_ACCESS_NAME_BYTES_MAX);
    codec_slice(codec, &access->value, META_ACCESS_VALUE_BYTES_MAX);
    if (codec_reading(codec) && (access->kind == 0 || access->name.bytes == 0))
        codec_fail(codec);
}

void walk_setting(struct codec *codec, struct command *command)
{
    struct command_setting *setting = &command->setting;
    CODEC_NUMBER(codec, setting->kind, UINT8_MAX);
    codec_number(codec, &setting->id, UINT64_MAX);
    CODEC_NUMBER(codec, setting->has_expected, 1);
    codec_slice(codec, &setting->expected, META_SETTING_BYTES_MAX);
    codec_slice(codec, &setting->value, META_SETTING_BYTES_MAX);
}

void walk_schedule(struct codec *codec, struct command *command)
{
    CODEC_NUMBER(codec, command->schedule.work, RANGE_WORK_TRANSITION);
    CODEC_NUMBER(codec, command->schedule.action, SCHEDULE_REMOVE);
    codec_slice(codec, &command->schedule.row, SCHEDULE_BYTES_MAX);
}

void walk_quota(struct codec *codec, struct command *command)
{
    struct quota_change *change = &command->quota;
    codec_number(codec, &change->bucket_id, UINT64_MAX);
    CODEC_NUMBER(codec, change->sets_bytes, 1);
    CODEC_NUMBER(codec, change->sets_objects, 1);
    codec_quota(codec, &change->quota);
}

void walk_ack(struct codec *codec, struct command *command)
{
    struct event_ack *ack = &command->ack;
    codec_number(codec, &ack->target_id, UINT64_MAX);
    CODEC_NUMBER(codec, ack->failures, UINT32_MAX);
    codec_slice(codec, &ack->error, EVENT_ERROR_BYTES_MAX);
    codec_count(codec, &ack->count, EVENT_PAGE_MAX, 1);
    ack->positions =
        command_array(codec, command, ack->count, sizeof *ack->positions, ack->positions);
    for (uint32_t i = 0; i < ack->count; i++)
        codec_number(codec, &ack->positions[i], UINT64_MAX);
}

void walk_session(struct codec *codec, struct command *command)
{
    codec_u64(codec, &command->session.holder);
    codec_u64(codec, &command->session.boot);
}

void walk_tick(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->tick.tick_ms, UINT64_MAX);
}

void walk_host(struct codec *codec, struct command *command)
{
    codec_u64(codec, &command->host.host);
    codec_number(codec, &command->host.term, UINT64_MAX);
}

void walk_catalog(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->catalog.position.term, UINT64_MAX);
    codec_number(codec, &command->catalog.position.index, UINT64_MAX);
    codec_slice(codec, &command->catalog.rows, CATALOG_MERGE_BYTES_MAX);
}

void walk_access_replace(struct codec *codec, struct command *command)
{
    walk_access(codec, command);
    codec_slice(codec, &command->access.expected, META_ACCESS_VALUE_BYTES_MAX);
}

void walk_split(struct codec *codec, struct command *command)
{
    codec_command_split(codec, &command->split);
}

void walk_hint(struct codec *codec, struct command *command)
{
    codec_command_hint(codec, &command->hint);
}

void walk_target(struct codec *codec, struct command *command)
{
    codec_event_target(codec, &command->target.target);
    codec_slice(codec, &command->target.sealed, EVENT_SEALED_BYTES_MAX);
}

void walk_target_name(struct codec *codec, struct command *command)
{
    codec_text(codec, command->target.target.name, sizeof command->target.target.name);
}

void walk_swept_target(struct codec *codec, struct command *command)
{
    codec_text(codec, command->target.target.name, sizeof command->target.target.name);
    codec_number(codec, &command->target.version, UINT64_MAX);
}

void walk_scope_version(struct codec *codec, struct command *command)
{
    codec_scope_version(codec, &command->scope);
}

void walk_scope(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->scope.scope, UINT64_MAX);
}

void walk_bucket_install(struct codec *codec, struct command *command)
{
    codec_bucket_install(codec, &command->bucket_install);
}

void walk_cluster_install(struct codec *codec, struct command *command)
{
    codec_cluster_install(codec, &command->cluster_install, &command->memory);
}

void walk_grant(struct codec *codec, struct command *command)
{
    codec_quota_grant(codec, &command->grant);
}

void walk_discard(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->discard.target_id, UINT64_MAX);
    codec_number(codec, &command->discard.through, UINT64_MAX);
}

void walk_event(struct codec *codec, struct command *command)
{
    codec_event(codec, &command->event);
}
