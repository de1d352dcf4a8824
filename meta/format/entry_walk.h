/* What the files that encode commands share. A walk both encodes and decodes (codec.h). */
#pragma once
#include "entry.h"

/* A codec that COMMANDS names. */
typedef void walk_fn(struct codec *codec, struct command *command);

/* --- entry.c --- */

/* Reading: an array of `count` elements that the command owns. */
void *command_array(struct codec *codec, struct command *command, uint32_t count, size_t bytes,
                    void *written);

/* --- entry_object.c --- */

void walk_key(struct codec *codec, struct slice *key);
void walk_conditions(struct codec *codec, struct write_conditions *conditions);
/* A put in any storage class, encrypted or not, that is a part of `command`. */
void walk_any_put_fields(struct codec *codec, struct command *command, struct command_put *put);

walk_fn walk_put, walk_copy, walk_delete, walk_lock, walk_acl, walk_attributes, walk_upload;
walk_fn walk_tag, walk_complete, walk_expire, walk_rewrap, walk_relocate, walk_pack;
walk_fn walk_part_copy;
walk_fn walk_part_encrypted, walk_put_encrypted, walk_upload_encrypted, walk_copy_etag;
walk_fn walk_version_delete, walk_version_tag, walk_upload_lock, walk_put_protected;
walk_fn walk_upload_renew, walk_upload_conditional;
walk_fn walk_copy_protected, walk_upload_protected, walk_stage, walk_intent, walk_file_open;
walk_fn walk_keyed_intent, walk_crc, walk_pack_id;

/* --- entry_storage.c --- */

walk_fn walk_volume, walk_lease, walk_leases, walk_free_done, walk_drive, walk_repair;
walk_fn walk_repaired, walk_reencode_start, walk_reencode_done, walk_standing, walk_job;
walk_fn walk_volume_class, walk_volume_id, walk_swept_volume, walk_volume_range, walk_holds;

/* --- entry_control.c --- */

walk_fn walk_bucket, walk_config, walk_config_replace, walk_identity, walk_recovered, walk_access;
walk_fn walk_setting, walk_schedule, walk_quota, walk_ack, walk_session, walk_tick, walk_host;
walk_fn walk_catalog, walk_access_replace, walk_split, walk_hint, walk_target, walk_target_name;
walk_fn walk_swept_target, walk_scope_version, walk_scope, walk_bucket_install;
walk_fn walk_cluster_install, walk_grant, walk_discard, walk_event;

/* --- entry_rename.c --- */

walk_fn walk_any_put, walk_append;
walk_fn walk_rename, walk_rename_lock, walk_rename_commit, walk_rename_end;
walk_fn walk_prefix_check, walk_prefix_move, walk_prefix_abort;
walk_fn walk_prefix_across, walk_prefix_stage;

/* --- entry_protection.c --- */

walk_fn walk_expire_retained, walk_cut, walk_undo, walk_bucket_rename, walk_new_bucket;
walk_fn walk_snapshot, walk_restore, walk_bucket_id, walk_receive, walk_report;
