/* The encodings of the commands of snapshots and replication; see entry_walk.h. */
#include "entry_walk.h"

void walk_snapshot(struct codec *codec, struct command *command)
{
    struct command_snapshot *snapshot = &command->snapshot;
    CODEC_NUMBER(codec, snapshot->action, SNAPSHOT_LOCK);
    codec_number(codec, &snapshot->bucket_id, UINT64_MAX);
    codec_slice(codec, &snapshot->bucket_name, META_BUCKET_NAME_BYTES_MAX);
    codec_bucket_snapshot(codec, &snapshot->snapshot);
}

void walk_restore(struct codec *codec, struct command *command)
{
    struct command_restore *restore = &command->restore;
    codec_number(codec, &restore->bucket_id, UINT64_MAX);
    walk_key(codec, &restore->key);
    codec_number(codec, &restore->generation, STAMP_PRESERVED - 1);
    codec_number(codec, &restore->backup, STAMP_PRESERVED - 1);
    CODEC_NUMBER(codec, restore->drops_acl, 1);
}

void walk_expire_retained(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->expire_retained.bucket_id, UINT64_MAX);
    codec_number(codec, &command->expire_retained.before_ms, UINT64_MAX);
}

void walk_bucket_rename(struct codec *codec, struct command *command)
{
    walk_bucket(codec, command);
    codec_slice(codec, &command->bucket.new_name, META_BUCKET_NAME_BYTES_MAX);
}

void walk_bucket_id(struct codec *codec, struct command *command)
{
    codec_number(codec, &command->bucket_id, UINT64_MAX);
}

void walk_receive(struct codec *codec, struct command *command)
{
    struct command_receive *receive = &command->receive;
    struct received_change *change = &receive->change;
    codec_number(codec, &change->bucket_id, UINT64_MAX);
    walk_key(codec, &change->key);
    codec_replicated_version(codec, &change->version);
    codec_slice(codec, &change->attributes, META_ATTRIBUTES_BYTES_MAX);
    codec_slice(codec, &change->tags, META_TAGS_BYTES_MAX);
    codec_slice(codec, &change->acl, META_ACL_BYTES_MAX);
    CODEC_NUMBER(codec, change->is_deletion, 1);
    codec_number(codec, &change->read_ms, INT64_MAX);
    codec_u64(codec, &change->sender);
    CODEC_NUMBER(codec, change->site, UINT16_MAX);
    CODEC_NUMBER(codec, change->may_unlock, 1);
    bool repairs = !codec_reading(codec) && change->lost_serial != 0;
    bool has_cut = !codec_reading(codec) && change->cut != CUT_NONE;
    CODEC_FLAGS(codec, &change->is_from_site, &change->is_void, &repairs, &has_cut,
                &change->records);
    codec_nonzero_if(codec, has_cut, &change->cut);
    if (has_cut) {
        CODEC_FLAGS(codec, &change->causes.is_edited, &change->causes.is_undone, &change->is_early);
        codec_number(codec, &change->aside, SITE_GENERATION_MAX);
    }
    codec_nonzero_if(codec, repairs, &change->lost_serial);
    CODEC_NUMBER(codec, receive->has_contents, 1);
    if (!receive->has_contents)
        return;
    codec_number(codec, &receive->intent, UINT64_MAX);
    bool has_base = !codec_reading(codec) && change->base.serial != 0;
    CODEC_FLAGS(codec, &receive->has_parts, &has_base);
    codec_nonzero_if(codec, has_base, &change->base.serial);
    if (has_base) {
        walk_key(codec, &change->base.key);
        codec_number(codec, &change->base.stamp, INT64_MAX);
    }
    walk_any_put_fields(codec, command, &receive->put);
}

void walk_report(struct codec *codec, struct command *command)
{
    struct replication_report *report = &command->report;
    codec_number(codec, &report->bucket_id, UINT64_MAX);
    codec_u64(codec, &report->link_id);
    codec_number(codec, &report->pass, UINT64_MAX);
    codec_replication_peer(codec, &report->peer);
    codec_slice(codec, &report->error, REPLICATION_REASON_BYTES_MAX);
    codec_count(codec, &report->count, REPLICATION_PAGE_MAX, 6);
    report->results =
        command_array(codec, command, report->count, sizeof *report->results, report->results);
    for (uint32_t i = 0; i < report->count; i++) {
        struct replication_result *result = &report->results[i];
        walk_key(codec, &result->key);
        codec_version_id(codec, &result->ref);
        codec_number(codec, &result->counter, UINT64_MAX);
        codec_number(codec, &result->read_ms, UINT64_MAX);
        codec_slice(codec, &result->reason, REPLICATION_REASON_BYTES_MAX);
    }
}

void walk_cut(struct codec *codec, struct command *command)
{
    struct command_cut *cut = &command->cut;
    codec_number(codec, &cut->entry.generation, SITE_GENERATION_MAX);
    CODEC_NUMBER(codec, cut->entry.stage, CUT_OPEN);
    bool allows_early = !codec_reading(codec) && cut->early_bytes != 0;
    CODEC_FLAGS(codec, &cut->entry.records, &cut->announces, &allows_early);
    codec_nonzero_if(codec, allows_early, &cut->early_bytes);
}

void walk_undo(struct codec *codec, struct command *command)
{
    codec_undo_request(codec, &command->undo.request);
    codec_number(codec, &command->undo.after[0], UINT64_MAX);
    codec_number(codec, &command->undo.after[1], UINT64_MAX);
}
