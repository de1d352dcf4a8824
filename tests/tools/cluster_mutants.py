#!/usr/bin/env python3
"""Deliberate bugs in what makes several hosts one cluster: a test must fail for each.

A mutant is one text of the sources replaced by another, in the copy that sync_mutants.py makes. Of the simulator it
is printed which seed caught it. --changed leaves out the mutants that mutant_cache.py knows.

  tests/tools/cluster_mutants.py [--list | --check | --changed | NAME...]
"""

from __future__ import annotations

import functools
import os
import pathlib
import re
import subprocess
import sys
import time
from typing import NamedTuple

import sync_mutants

SECONDS_MAX = 600
LIVES = ("sim_cluster", "--seeds", "60", "--base", "1")
EVENTS = (*LIVES, "--events", "--faults", "3")
BUCKETS = ("test_split_buckets",)
GROWTH = (*LIVES, "--growth", "--faults", "3")
DISASTERS = ("sim_disaster", "--seeds", "100", "--base", "1")
DRIVE_MISTAKES = ("sim_drive_operator", "--seeds", "100", "--base", "1")
HOSTS = ("sim_hosts", "--seeds", "90", "--base", "1")
SITES = ("sim_sites", "--seeds", "60", "--base", "1")
SITE_LOSS = ("sim_site_loss", "--seeds", "60", "--base", "1")
RENAMES = (*LIVES, "--renames", "--splits", "--pack", "--encrypt", "--hosts", "3", "--faults", "3")
SNAPSHOTS = (*LIVES, "--snapshots", "--splits", "--pack", "--hosts", "3", "--faults", "1")
PREFIXES = ("test_state_prefix_rename",)
ACROSS = ("test_state_prefix_across",)
SPLIT_MODEL = ("test_split_model",)


class Mutant(NamedTuple):
    name: str
    path: str
    sound: str
    broken: str
    test: tuple[str, ...]


def promise(scenarios: str, *more: str) -> tuple[str, ...]:
    """The simulator under the oracle of tests/sim/promise.h."""
    return ("sim_cluster", "--promise", scenarios, "--faults", "2", "--seeds", "60", *more)


MUTANTS = (
    Mutant("reader-ignores-rename-lock", "meta/client_object.c", "if (object->has_rename_lock) {", "if (false) {",
           RENAMES),
    Mutant("writer-ignores-rename-lock", "meta/state/state_rename.c", "if (change->rename_lock.key.bytes > 0)",
           "if (false)", RENAMES),
    Mutant("rename-locks-another-version", "meta/state/state_rename.c", "request->source_stamp != row->stamp",
           "false", RENAMES),
    Mutant("rename-forgets-its-token", "meta/state/state_rename_token.c",
           "CHANGE_WRITE(change, &key, token_row, &row);", "(void)row;", RENAMES),
    Mutant("abandoned-rename-stays", "meta/rename_task.c", "if (!finisher->is_due)", "if (true)", RENAMES),
    Mutant("listing-ignores-rename-lock", "meta/client_list.c", "if (!query->page->has_rename_lock)", "if (true)",
           ("test_state_rename",)),
    Mutant("open-rename-is-unlocked", "meta/client_rename_settle.c", "if (asked.outcome == RENAME_UNDECIDED) {",
           "if (false) {", RENAMES),
    Mutant("reader-ignores-prefix-lock", "meta/state/prefix_locks.c", "if (is_moving || locks->completed != begun)",
           "if (is_moving && locks->completed != begun)", RENAMES),
    Mutant("writer-ignores-prefix-lock", "meta/state/state_rename.c", "if (change->prefix_lock.key.bytes > 0)",
           "if (false)", RENAMES),
    Mutant("committed-prefix-lock-is-dropped", "meta/state/state_prefix_rename.c",
           "        if (lock->is_committed)\n",
           "        if (lock->is_committed && locked.key.bytes == lock->request.source.bytes)\n", RENAMES),
    Mutant("prefix-lock-is-lost-at-a-restart", "meta/state/state.c",
           "TRY(prefix_locks_load(lane, kv, &state->prefix_locks));", "", PREFIXES),
    Mutant("split-ignores-prefix-lock", "meta/state/state_split.c", "if (change->prefix_locks->count > 0)",
           "if (false)", PREFIXES),
    Mutant("changed-page-is-renamed", "meta/state/state_prefix_rename.c", "!hash128_equal(&hash, &command->hash)",
           "!hash128_equal(&hash, &hash)", PREFIXES),
    Mutant("prefix-rename-reserves-nothing", "meta/state/state_prefix_rename.c",
           "!usage_reserve(change, lock.request.bucket_id, &lock.growth)", "true", PREFIXES),
    Mutant("reader-ignores-prepared-prefix", "meta/state/prefix_locks.c", " || lock->phase > PHASE_STAGING", "",
           ACROSS),
    Mutant("sources-of-a-prefix-stay", "meta/client_prefix_across.c", "if (group == transaction->primary)",
           "if (false)", RENAMES),
    Mutant("sources-go-without-their-copies", "meta/client_prefix_across.c",
           "transaction->is_incomplete ? PREFIX_REVOKE : PREFIX_CONFIRM", "PREFIX_CONFIRM", ACROSS),
    Mutant("abandoned-prefix-lock-stays", "meta/rename_task.c",
           "meta_prefix_renames_finish(io, finisher->range.owner, finisher->range.group)", "OK",
           ("sim_range_recovery", "1", "1", "the_tasks_end")),
    Mutant("read-ignores-unmapped-shards", "storaged/block/block_search.c", "holders.slots != 0 ?", "false ?",
           DRIVE_MISTAKES),
    Mutant("lost-drive-stays-out", "storaged/core/roster.c",
           "entry->was_mount_point && !found->is_mount_point",
           "found->kind == DRIVE_SHALE || (entry->was_mount_point && !found->is_mount_point)", DRIVE_MISTAKES),
    Mutant("guard-needs-no-claim", "meta/state/state_path_guard.c", " || (survey.is_partial && guard->claim == 0)", "",
           ("test_state_paths",)),
    Mutant("lost-claim-still-commits", "meta/state/state_path_guard.c", "return refuse(0, result);",
           "return apply(change, command, result);", ("test_state_paths",)),
    Mutant("append-ignores-a-race", "meta/state/state_append.c", "TRY(check_version(change, command, &old));",
           "TRY(old.exists ? OK : check_version(change, command, &old));", RENAMES),
    Mutant("append-changes-the-nonce", "meta/state/state_append.c", "put->encrypted ? PART_WAS_OBJECT : PART_UPLOADED",
           "PART_UPLOADED", RENAMES),
    Mutant("append-extends-a-copy", "meta/state/state_append.c", "referrers == 1 &&", "", ("test_state_append",)),
    Mutant("appended-part-is-a-leftover", "meta/state/state_job.c", "row->origin == PART_APPENDED ||", "",
           ("test_state_append",)),
    Mutant("p7-write-carries-no-generation", "gateway/request/context_events.c",
           "meta_client_set_generation(context->event_client, &context->bucket);", "", SNAPSHOTS),
    Mutant("p8-sweep-drops-a-row-of-an-earlier-snapshot", "meta/state/state_preserve.c",
           "snapshots_need(&sweeper->snapshots, indexed.born, sweep->died)",
           "snapshots_need(&sweeper->snapshots, sweep->died - 1, sweep->died)", SNAPSHOTS),
    Mutant("p9-dropped-row-keeps-its-blocks", "meta/state/state_preserve.c",
           "return version_release(change, bucket_id, key, row);",
           "return row->layout == LAYOUT_BLOCKS ? OK : version_release(change, bucket_id, key, row);", SNAPSHOTS),
    Mutant("p10-rename-ends-in-a-later-generation", "meta/state/state_snapshot.c",
           "change->continues_rename = true;", "", (*SNAPSHOTS, "--renames")),
    Mutant("recovered-root-drops-missed-snapshots", "meta/state/state_snapshot_recovery.c",
           "list->uncertain_from = first_uncertain(list);", "", ("sim_snapshot_recovery", "1", "1", "the_root")),
    Mutant("marker-has-no-event", "meta/state/state_version.c",
           "event_note(change, EVENT_REMOVED_MARKER, bucket_id, key, &marker);", "", EVENTS),
    Mutant("refused-write-keeps-its-rows", "meta/state/state_event_queue.c", "result->kind = RESULT_QUEUE_FULL;",
           "result->kind = RESULT_QUEUE_FULL, change->keep = true;", EVENTS),
    Mutant("failed-event-is-acknowledged", "gateway/events/event_delivery.c",
           "if (messages[i].is_confirmed)", "if (true)", EVENTS),
    Mutant("event-overtakes-a-failed-one", "gateway/events/event_delivery.c",
           "messages[i].is_confirmed && successor", "successor", EVENTS),
    Mutant("one-key-is-sent-in-parallel", "gateway/events/event_delivery.c", "uint64_t hash = key_hash(event);",
           "uint64_t hash = key_hash(event) + i;", EVENTS),
    Mutant("backlog-has-no-limit", "meta/state/state_event_queue.c", "limit = target->backlog_max",
           "limit = EVENT_BACKLOG_MAX", EVENTS),
    Mutant("full-queue-drops-unasked", "meta/state/state_event_queue.c",
           "target->when_full == EVENT_FULL_REJECT && !is_of_read", "target == NULL && !is_of_read", EVENTS),
    Mutant("cached-configuration-outlives-a-change", "meta/state/state_apply.c",
           "change_has_table(change, TABLE_BUCKET_CONFIG)", "false", ("test_state_bucket",)),
    Mutant("bucket-cache-outlives-a-change", "meta/leased_buckets.c", "shrink_to(cache, 0); /* I160 */", "", LIVES),
    Mutant("change-ignores-bucket-leases", "meta/group/bucket_lease_grant.c", "return grants->count == 0 && ",
           "return ", ("sim_costs", "1", "1", "a_bucket_change_outwaits")),
    Mutant("new-leader-ignores-bucket-leases", "meta/group/bucket_lease_grant.c",
           " && now_ns >= grants->inherited_until_ns;", ";", ("sim_costs", "1", "1", "a_new_leader_outwaits")),
    Mutant("bucket-lease-never-expires", "meta/group/bucket_lease_hold.c", "boot_clock_ns(io) < until_ns)",
           "until_ns != 0)", ("sim_costs", "1", "3", "a_bucket_change_outwaits")),
    Mutant("hanging-voter-counts", "node/node_metadata.c", "status->state == DRIVE_STATE_HANGING,", "false,",
           ("sim_availability", "1", "1", "an_idle_voter_on")),
    Mutant("stop-ignores-stored-data", "storaged/repair/impact.c", "TRY(add_volumes(io, &scan));", "(void)add_volumes;",
           ("sim_maintenance", "1", "3", "pods_are_emptied")),
    Mutant("stop-wants-a-spare-shard", "storaged/repair/impact.c", "if (remaining < needed)",
           "if (remaining <= needed)", ("sim_maintenance", "1", "3", "verdicts")),
    Mutant("stops-are-not-exclusive", "meta/client_planned_stops.c", "0, &condition,", "0, false ? &condition : NULL,",
           ("sim_maintenance", "1", "3", "of_simultaneous")),
    Mutant("announced-stop-is-rebuilt", "storaged/repair/timeouts.c", "|| is_excused)", "|| (false && is_excused))",
           ("sim_maintenance", "1", "1", "an_announced")),
    Mutant("expiry-ignores-the-hold", "gateway/expiry.c", "recovery.holds ? OK", "false ? OK",
           ("sim_range_recovery", "1", "1", "nothing_expires")),
    Mutant("presumed-block-raises-an-alarm", "storaged/repair/scrub.c", "if (!block_is_presumed(&ref))", "if (true)",
           ("sim_range_repair", "1", "1", "an_unreadable_record")),
    Mutant("write-ignores-the-bounds", "meta/state/state_split.c", "? OK : ERR_MOVED; /* I90 */", "? OK : OK;",
           SPLIT_MODEL),
    Mutant("copy-reads-a-foreign-source", "meta/state/state_object.c",
           "if (!change_owns(change, command->source_bucket_id, command->source_key))", "if (false)", SPLIT_MODEL),
    Mutant("cleanup-frees", "meta/state/state_cleanup.c", "change->drop_mode = DROP_FOREIGN;\n    while", "while",
           SPLIT_MODEL),
    Mutant("foreign-intent-expires", "meta/state/state_block.c", "            !intent_is_owned(change, &row))",
           "            false)", SPLIT_MODEL),
    Mutant("shared-block-is-freed", "meta/state/state_block.c", " && (marks & MARK_SHARED) == 0;", ";", SPLIT_MODEL),
    Mutant("shared-manifest-is-freed", "meta/state/state_job.c", "change->drop_mode = DROP_SHARED;", "(void)0;",
           SPLIT_MODEL),
    Mutant("shared-pack-is-not-marked", "meta/state/state_pack.c", "TRY(sharing_note_drop(change, &mark));",
           "(void)mark;", SPLIT_MODEL),
    Mutant("cleanup-forgets-the-hold", "meta/state/sharing.c", "added |= MARK_RELEASED;", "(void)0;",
           ("test_state_split",)),
    Mutant("child-frees-inherited-parts", "meta/state/state_job.c",
           " || position <= change->bounds->inherited_position)", ")", SPLIT_MODEL),
    Mutant("child-lists-inherited-free-blocks", "meta/state/state_collect.c",
           "after = state_bounds(state)->inherited_position;", "(void)0;", SPLIT_MODEL),
    Mutant("change-is-acknowledged-before-its-install", "meta/client_install.c", "result.kind != RESULT_STAMP",
           "result.kind != RESULT_LEASE", BUCKETS),
    Mutant("late-install-is-applied", "meta/state/state_install.c", "install->version > row.version",
           "install->version != row.version", BUCKETS),
    Mutant("deletion-commits-in-any-attempt", "meta/state/state_scope.c", "scope.deletion != attempt",
           "scope.deletion == 0", BUCKETS),
    Mutant("frozen-range-accepts-objects", "meta/state/state_usage.c", "TRY(usage_check_frozen(pending, result));", "",
           BUCKETS),
    Mutant("child-inherits-the-allowance", "meta/state/state_usage_share.c",
           "row.share.allowance = (struct bucket_quota){0};", "", BUCKETS),
    Mutant("grant-of-an-earlier-round", "meta/state/state_usage_share.c",
           "row.share.round != grant->round || row.share.is_granted", "false", BUCKETS),
    Mutant("events-of-a-child-overtake", "meta/client_event_streams.c",
           "TRY(await_order(io, client, queue));", "(void)await_order;", BUCKETS),
    Mutant("target-is-removed-after-a-new-rule", "meta/state/state_scope.c", "row.version != command->version)",
           "row.version < command->version)", BUCKETS),
    Mutant("unknown-write-is-rerouted", "meta/client_propose.c",
           "if (err == ERR_MOVED)\n            TRY(client_follow(",
           "if (err == ERR_MOVED || err == ERR_OUTCOME_UNKNOWN)\n            TRY(client_follow(",
           ("test_client_route",)),
    Mutant("bounds-are-checked-only-before-a-read", "meta/query/query_bounded.c",
           "if (moved == OK)",
           "if (true)",
           ("test_client_route",)),
    Mutant("sweep-trusts-its-cache", "meta/client_calls.c",
           "client->needs_confirmation = !checked_bounds;",
           "client->needs_confirmation = !checked_bounds && false;",
           ("test_client_route",)),
    Mutant("listing-repeats-a-prefix", "meta/client_list.c",
           "keys.list.after = (*page)->entries[listed - 1].key;",
           "",
           ("test_client_route",)),
    Mutant("pack-may-hold-other-bytes", "meta/state/state_pack.c", " || member->slot.crc != crc)", ")",
           ("test_state_pack",)),
    Mutant("promoted-version-is-not-queued", "meta/state/state_version.c",
           "return pack_enqueue_inline(change, bucket_id, key, &newest.row);", "return OK;", ("test_state_pack",)),
    Mutant("holds-ignore-lagging-members", "meta/group/group_holds.c", "limit(holds, progress.match,",
           "limit(holds, UINT64_MAX,", ("sim_holds", "1", "1", "a_lagging_survivor")),
    Mutant("holds-forget-replaced-voters", "meta/state/state_replaced.c", "holds.removal_index = change->index;", "",
           ("sim_holds", "1", "1", "a_replaced_voter")),
    Mutant("backup-holds-nothing", "meta/state/state_backup.c", "    if (!holds.enabled)\n", "    if (true)\n",
           ("sim_backup", "1", "2", "reencoded")),
    Mutant("collected-before-the-catalog", "storaged/repair/orphans.c",
           "err = catalog_secure(io, storage, drive); /* I63 */", "err = OK;", ("sim_backup", "1", "2", "superseded")),
    Mutant("range-releases-what-the-backup-needs", "node/backup/range_holds.c",
           "is_releasing && release(io, meta, group, 0) == OK",
           "found.blocks > 0 && release(io, meta, group, UINT64_MAX) == OK",
           ("sim_backup", "1", "1", "a_split_cluster")),
    Mutant("unlisted-range-is-set-aside-unchecked", "meta/client_reconcile.c",
           "if (first < count && !client_reconcile_entries(", "if (false && !client_reconcile_entries(",
           ("sim_range_recovery", "1", "1", "one_replica")),
    Mutant("block-of-a-restored-range-is-freed", "meta/client_free_lists.c",
           "*out_was = recovery.incarnation > 0 || retired->count > 0;", "*out_was = false;",
           ("sim_range_recovery", "1", "1", "ranges_are_restored")),
    Mutant("root-drops-the-rows-of-an-adopted-range", "meta/state/state_cleanup.c",
           "if (range_recovery_keeps_rows(change))", "if (false)", ("sim_range_recovery", "1", "1", "the_root_seeds")),
    Mutant("retired-range-keeps-serving", "meta/group/group_retire.c", "    if (err == OK)\n        atomic_store(",
           "    if (false)\n        atomic_store(", ("sim_range_recovery", "1", "1", "a_retired")),
    Mutant("status-ignores-unreadable-versions", "node/checker.c", "now.result.unreadable > 0) {", "false) {",
           ("sim_check", "1", "1", "shards_that")),
    Mutant("accept-ignores-stray-records", "node/checker.c", "return verdict->has_stray_copy ||", "return",
           ("sim_check", "1", "1", "shards_that")),
    Mutant("kept-rows-age-with-each-recovery", "meta/state/state_range_recovery.c",
           "if (!range_recovery_keeps_rows(change)) /*", "if (true) /*", ("sim_sources", "1", "1", "rows_that")),
    Mutant("logs-are-joined-across-terms", "node/recover/log_chain.c", "run->previous_term == known->term", "true",
           ("test_log_chain",)),
    Mutant("abandoned-child-keeps-serving", "meta/state/state_range_recovery.c",
           "TRY(retire(change, entry.pending_child, 0));", "(void)0;", ("test_state_split",)),
    Mutant("range-recovery-leaves-the-backup-protected", "meta/state/state_range_recovery.c",
           "if (err != OK || !holds.enabled)", "if (true)", ("test_state_split",)),
    Mutant("version-of-another-root-counts-as-installed", "meta/client_install.c", "query.version == pass->copy",
           "query.version >= pass->copy", BUCKETS),
    Mutant("catalog-is-not-merged", "node/catalog_merger.c", "if (meta_incarnation_lacks(",
           "if (false && meta_incarnation_lacks(", ("sim_catalog", "1", "1", "volumes")),
    Mutant("used-before-the-catalog", "storaged/core/catalog.c", "if (!is_stored(&awaited))", "if (false)",
           ("sim_catalog", "1", "2", "an_acknowledged")),
    Mutant("range-lacks-its-key", "meta/state/state_key_copies.c", "if (id == 0 ||", "if (true ||",
           ("sim_catalog", "1", "1", "ranges_keep")),
    Mutant("revocation-is-undone", "meta/client_catalog.c",
           "!level_has(meta_catalog_level(catalog), FEATURE_CATALOG_MERGE)", "true",
           ("sim_catalog", "1", "1", "revoked")),
    Mutant("unavailable-range-has-no-referrer", "meta/references_block.c", "    if (is_complete)\n",
           "    if (is_complete || true)\n", ("test_references",)),
    Mutant("move-finishes-without-a-range", "storaged/repair/job_pass.c", "if (scan.has_gaps)", "if (false)",
           ("test_repair",)),
    Mutant("rebuild-omits-the-unavailable-range", "storaged/repair/needed.c", "if (status[i] != BLOCK_NEVER)",
           "if (status[i] == BLOCK_LIVE)", ("sim_range_repair", "1", "1", "hosts_are_replaced")),
    Mutant("rebuild-omits-held-blocks", "storaged/repair/needed.c", "!is_final || recovery.holds", "!is_final",
           ("sim_range_repair", "1", "1", "rebuilds_carry")),
    Mutant("late-shard-is-admitted", "meta/client_lease.c", "bool is_open = false;", "bool is_open = true;",
           ("sim_range_repair", "1", "1", "a_write_that")),
    Mutant("unknown-size-seals-spares", "storaged/placement/upkeep.c", "open.sizes[i].bytes > 0",
           "open.sizes[i].blocks > 0", ("sim_range_repair", "1", "1", "writes_continue")),
    Mutant("deferred-shard-is-collected", "storaged/repair/handover.c", "!level_has(level, FEATURE_DEFERRED_SHARDS)",
           "true", ("sim_catalog", "1", "1", "old_shards")),
    Mutant("slow-catalog-is-not-awaited", "storaged/core/catalog_flush.c", "stored > pending && ", "",
           ("sim_catalog", "1", "1", "bucket_waits")),
    Mutant("lease-closes-without-every-range", "meta/client_lease.c", "TRY(ranges_visit_all(io, client, refuse_in",
           "(void)(ranges_visit_all(io, client, refuse_in", ("test_references",)),
    Mutant("swept-under-an-open-lease", "meta/references_volume.c", "bool is_needed = leases.count > 0;",
           "bool is_needed = false;", ("test_references",)),
    Mutant("split-root-trusts-its-own-referrers", "meta/state/state_reencode.c",
           "return key_range_is_whole(&change->bounds->range);", "return change != NULL;", ("test_references",)),
    Mutant("repair-reopens-a-sealed-volume", "meta/state/state_cluster.c",
           "row->volume.sealed ? VOLUME_SEALED : VOLUME_OPEN", "VOLUME_OPEN", ("test_state_volume",)),
    Mutant("volume-retires-under-a-lease", "meta/state/state_volume.c", "is_unused && change_empty(change, &leases);",
           "is_unused && (change_empty(change, &leases) || true);", ("test_state_volume",)),
    Mutant("split-counts-blocks-twice", "meta/state/state_volume_size.c", "subtract(donor, row.bytes, row.blocks);", "",
           ("test_state_volume",)),
    Mutant("host-removed-with-slots", "meta/state/state_removal.c", "if (volume_uses(&row.volume, drives))",
           "if (false && volume_uses(&row.volume, drives))", ("test_state_removal",)),
    Mutant("removed-host-returns", "meta/state/state_removal.c",
           "return check_not_removed(change, command->drive.node_id);",
           "return OK;", ("test_state_removal",)),
    Mutant("commit-told-before-apply", "meta/raft/replicate.c",
           "return raft->commit < raft->applied ? raft->commit : raft->applied;", "return raft->commit;",
           ("test_metadata_hosts",)),
    Mutant("read-without-the-leader", "meta/group/group_forward.c",
           "else if (index <= server->applied)", "else if (true)",
           ("test_metadata_hosts",)),
    Mutant("query-without-read-index", "meta/group/group_calls.c",
           "err = linearizable_point(io, port, NULL, out_server);",
           "err = (use_begin(port, *out_server = group_reader(group)), OK);",
           ("test_metadata_hosts",)),
    Mutant("punch-without-remote-guards", "storaged/repair/readers.c", "1 + hosts_list_serving(io, storage, others)",
           "1 + 0 * hosts_list_serving(io, storage, others)", ("test_readers",)),
    Mutant("expiry-ignores-rule-changes", "meta/state/state_expire.c", "err == ERR_NOT_FOUND || !has_hash(rules,",
           "false && !has_hash(rules,", ("sim_costs", "1", "1", "deleting_the_rules_stops_a_pass")),
    Mutant("expiry-ignores-restores", "meta/state/state_expire.c", "TRY(check_noncurrent(change, request, &current));",
           "(void)!check_noncurrent(change, request, &current);", ("test_state_expire",)),
    Mutant("transition-ignores-its-reason", "meta/state/state_relocate.c",
           "TRY(expire_check_version(change, &command->reason, &version, &key));",
           "TRY(version_find_object(change, command->reason.bucket_id, command->reason.key, "
           "&(struct version_ref){VERSION_STAMPED, command->reason.stamp}, &version, &key));", (*LIVES, "--versions")),
    Mutant("transition-drops-the-envelope", "meta/state/state_relocate.c", "row.storage_class = command->to_class;",
           "row.storage_class = command->to_class, row.encryption.bytes = 0;", (*LIVES, "--versions", "--encrypt")),
    Mutant("completion-drops-the-envelope", "meta/state/state_upload.c", ".encryption = upload->encryption,", "",
           ("sim_node", "--seeds", "20", "--encrypt")),
    Mutant("schedule-misses-changes", "meta/state/state_schedule.c",
           "*noted_of(change, bucket_id) = (struct noted_change){0};", "", ("test_state_expire",)),
    Mutant("deposed-leader-ends-a-pass", "meta/state/state_schedule.c", "schedule.revision != stored.revision", "false",
           ("test_state_expire",)),
    Mutant("expiry-ignores-tags", "meta/state/state_expire.c", "if (request->checks_tags && ", "if (false && ",
           ("test_state_expire",)),
    Mutant("founder-asks-once", "cluster/founding.c", "if (founding->claims ||", "if (true ||", ("test_founding",)),
    Mutant("founder-takes-late-answers", "cluster/founding.c", "bool late = round != founding->round &&",
           "bool late = false &&", ("test_founding",)),
    Mutant("founder-trusts-other-lives", "cluster/founding.c", "word->life == founding->others[place].life ||",
           "true ||", ("test_founding",)),
    Mutant("cluster-told-too-soon", "cluster/founding.c", "return word->state == FOUNDING_MEMBER ||",
           "return word->state != FOUNDING_EMPTY ||", ("test_founding",)),
    Mutant("storage-host-founds", "cluster/founding.c", "place == founding->place ? founding->own.abstains :",
           "place == founding->place ? false :", ("test_founding",)),
    Mutant("meta-hosts-count-for-the-profile", "storaged/placement/policy.c",
           "return !host->leaving && host_roles_include(host->flags.roles, role);",
           "return !host->leaving && role != 0;", ("test_spread",)),
    Mutant("any-secret", "cluster/hello.c", "if (CRYPTO_memcmp(proof, hello->proof, sizeof proof) != 0)", "if (false)",
           ("test_hello",)),
    Mutant("any-cluster", "cluster/hello.c",
           "if (memcmp(own->cluster_id, hello->cluster_id, CLUSTER_ID_BYTES) != 0)", "if (false)", ("test_hello",)),
    Mutant("older-drives", "cluster/hello.c", "hello->starts < known->starts &&", "false &&", ("test_hello",)),
    Mutant("cloned-drives", "cluster/hello.c", "if (hello->starts == known->starts && hello->life != known->life)",
           "if (false)", ("test_hello",)),
    Mutant("snapshot-never-ages", "cluster/cluster.c", "start_count_step(io, cluster);", "", HOSTS),
    Mutant("restored-majority-prevails", "meta/raft/election.c", "raft->doubts_log = raft->leader == 0;",
           "raft->doubts_log = false;", HOSTS),
    Mutant("running-host-is-displaced", "cluster/incumbent.c", "search->inquiry->is_running = true;",
           "search->inquiry->is_running = false;", HOSTS),
    Mutant("replaced-host-stays-out", "cluster/members.c", "a->node_id == a->seat && a->changes == 0",
           "a->node_id == a->seat", HOSTS),
    Mutant("replaced-host-is-forgotten", "cluster/member_merge.c", "members_remember(&cluster->replaced, incumbent);",
           "(void)incumbent;", HOSTS),
    Mutant("recovered-copy-takes-over", "node/register/takeover.c", "return is_due ?", "return is_due && false ?",
           HOSTS),
    Mutant("outdated-host-keeps-its-replica", "node/outdated_host.c", "TRY(set_replica_aside(io, options, drive));", "",
           HOSTS),
    Mutant("older-member-counts", "cluster/members.c", "member->starts > known->starts",
           "member->starts < known->starts", ("test_members",)),
    Mutant("empty-host-takes-no-seat", "cluster/members.c", "before != NULL ? before->seat : host->node_id",
           "host->node_id", ("test_members",)),
    Mutant("two-voters-on-a-host", "meta/group/group_plan_choose.c", "find_neighbor(view, target, replica) == NULL",
           "true", ("test_group_plan",)),
    Mutant("even-number-of-voters", "meta/group/group_plan_choose.c", "|| target.voter_count < size)", ")",
           ("test_group_plan",)),
    Mutant("lagging-copy-is-kept", "meta/group/group_plan.c", "plan_find(view, view->lagging) != NULL", "false",
           ("test_group_plan",)),
    Mutant("uninvited-host-makes-a-replica", "meta/group/group_reconcile.c",
           "return (leader->flags & HEARTBEAT_INVITED) != 0;", "return true;", ("test_replica_cap",)),
    Mutant("late-order-deletes-a-voter", "meta/group/group_reconcile.c",
           "leader->word.term < server_leader_term_min(drive->server)", "false", ("test_replica_cap",)),
    Mutant("unstored-term-hides-the-leader", "meta/replica/server.c", "server->term : server->durable_term",
           "server->term : server->term", ("test_replica_cap",)),
    Mutant("copying-host-forgets-the-leader", "meta/group/group_heartbeat.c", "group_hosts_complain(io, group);", "",
           ("test_replica_cap",)),
    Mutant("reads-wait-for-a-new-replica", "meta/group/group_make.c", "replica_is_new = group_reads_remotely(r->group)",
           "replica_is_new = false", ("test_replica_cap",)),
    Mutant("later-term-is-ignored", "meta/group/group_plan_choose.c", "if (replica->ahead)", "if (false)",
           ("test_replica_cap",)),
    Mutant("failed-drive-reopens-itself", "storaged/placement/drives_watch.c", " || !former->was_away", "",
           ("test_drive_cycle",)),
    Mutant("indexing-drive-is-lost", "storaged/repair/timeouts.c", "== DRIVE_IS_INDEXING", "== DRIVE_IS_GONE",
           ("test_drive_cycle",)),
    Mutant("scan-reads-holes", "storaged/drive/read_around.c", "scan->position = from;", "", ("test_drive_cycle",)),
    Mutant("emptied-drive-opens", "storaged/drive/drive.c",
           "drive_check_mount(io, drive);\n    return drive_check(drive);", "return OK;", ("test_storage_drives",)),
    Mutant("passing-read-error-loses-a-record", "storaged/drive/read_around.c", "PASSES_MAX = 4", "PASSES_MAX = 1",
           ("test_storage_faults",)),
    Mutant("unread-segment-is-sealed", "storaged/drive/drive_segments.c", "!segment->has_unread)", "true)",
           ("test_storage_faults",)),
    Mutant("unread-footer-frees-its-record", "storaged/drive/recovery.c",
           "segment->entries = entries;",
           "segment->entries = entries; "
           "TRY(drive_punch_dead(io, drive, segment, recovery->dead, recovery->dead_count));",
           ("test_storage_faults",)),
    Mutant("too-many-shards-on-a-host", "storaged/placement/spread.c", "    if (failures == 0)", "    if (true)",
           ("test_spread",)),
    Mutant("draw-forgets-hosts", "storaged/placement/spread.c",
           "return neighbors.host << 24 |", "return", ("test_spread",)),
    Mutant("draw-forgets-zones", "storaged/placement/spread.c", "draw->taken[i] || domain_is_full ||",
           "draw->taken[i] || (domain_is_full && false) ||", ("test_spread",)),
    Mutant("balance-lowers-tolerance", "storaged/plan/plan_balance.c",
           "if (!survival_covers(place_survival(cluster, &offer.job.placement), floor)) {",
           "if (!survival_covers(floor, floor)) {", ("test_plan",)),
    Mutant("outage-narrows-data", "storaged/plan/plan_survey.c", "goal.data_shards >= target->data_shards_min",
           "true", ("test_plan",)),
    Mutant("balance-never-ends", "storaged/plan/plan_balance.c", "slot_bytes < 1.5 * leveling;", "leveling > 0;",
           ("test_plan",)),
    Mutant("child-starts-before-the-flush", "meta/replica/server_split.c", "if (server->flushed < pending.index)",
           "if (false)", ("test_range_groups",)),
    Mutant("pending-child-is-removed", "meta/replica/server_split.c", "if (pending.index <= server->applied)",
           "if (false)", ("test_range_groups",)),
    Mutant("split-replaces-a-replica", "meta/group/group_split.c", "if (has_replica) /*", "if (false) /*",
           ("test_range_groups",)),
    Mutant("voters-change-during-a-split", "meta/group/group_split.c", "if (!server_is_splitting(leader))", "if (true)",
           ("test_range_groups",)),
    Mutant("split-ends-before-the-voters-start", "meta/group/group_report.c", "|| progress.match == 0", "",
           ("test_range_groups",)),
    Mutant("voters-stay-in-one-zone", "meta/group/group_plan_choose.c", "pairs[0] << 16 |", "", ("test_group_plan",)),
    Mutant("unpolled-host-is-cut-off", "storaged/placement/hosts.c", "note_match(io, storage, host);",
           "(void)note_match;", ("test_readers",)),
    Mutant("other-monitors-vouch-for-a-link", "cluster/monitors.c", "if (source->node_id == node_id) {", "if (false) {",
           ("sim_scale", "1", "2", "a_link_fails")),
    Mutant("frame-header-unchecked", "rpc/frame.c",
           "if (load_u32(at + CRC_OFFSET) != crc32c_update(0, slice_of(at, CRC_OFFSET)))", "if (false)",
           ("test_rpc_frame",)),
    Mutant("any-key", "cluster/hello.c", "if (!key_fits(known, hello, key))", "if (false)", ("test_hello",)),
    Mutant("drives-of-two-hosts-alike", "cluster/hello.c", "if (hello->node_id == own->node_id)", "if (false)",
           ("test_hello",)),
    Mutant("copy-loses-rows", "meta/group/group_copy.c", "while (rows.bytes > 0 && next_row(",
           "while (rows.bytes > 512 && next_row(", ("test_metadata_hosts",)),
    Mutant("lost-drives-lower-the-flag", "storaged/placement/policy.c",
           "flag.parity_shards <= layout->parity_committed;",
           "false;", ("test_spread",)),
    Mutant("removed-host-raises-the-parity", "storaged/placement/topology.c", "if (removals.removed_count > 0)",
           "if (false)", ("test_committed_parity",)),
    Mutant("consent-covers-later-removals", "storaged/placement/topology.c",
           "allowed.hosts[i].leaving = consent->hosts[i];", ";", ("test_committed_parity",)),
    Mutant("write-ignores-the-lease", "meta/group/group_calls.c", "return group->lease.await == NULL ? OK :",
           "return true ? OK :", ("sim_register", "1", "2", "a_partitioned_majority")),
    Mutant("sublease-is-given-in-full", "node/register/host_lease.c", "asked_ns + response.remainder_ns",
           "asked_ns + REGISTER_LEASE_NS", ("sim_register", "1", "2", "a_seal_stops")),
    Mutant("recovery-does-not-wait", "meta/register/succession.c", "io_now_ns(io) + REGISTER_WAIT_NS",
           "io_now_ns(io)", ("sim_register", "1", "2", "a_partitioned_majority")),
    Mutant("recovery-shows-itself-first", "node/node_register.c", "if (!takeover_is_due(io, &takeover))",
           "if (true)", ("sim_register", "1", "2", "one_of_two")),
    Mutant("recovery-seals-the-winner", "meta/register/succession.c",
           "if (succession->predecessors[i] == incarnation)", "if (incarnation != succession->incarnation)",
           ("test_recovery_register",)),
    Mutant("sealed-acceptor-grants-leases", "meta/register/register.c", "state->value.id == request->value.id",
           "state->value.incarnation == request->value.incarnation", ("test_recovery_register",)),
    Mutant("lease-counts-from-the-response", "meta/register/proposer.c", "sent_ns + REGISTER_LEASE_NS",
           "(sent_ns = boot_clock_ns(io)) + REGISTER_LEASE_NS", ("test_recovery_register",)),
    Mutant("promise-is-not-durable", "meta/register/acceptor_store.c", "return io_sync_directory(io, directory);",
           "return OK;", ("test_recovery_register",)),
    Mutant("joining-acceptors-need-no-majority", "meta/register/register.c", "(value->joining.count == 0 ||",
           "(true ||", ("test_recovery_register",)),
    Mutant("acceptors-share-a-zone", "meta/register/acceptor_placement.c", "? count / 2 : count;", "? count : count;",
           ("test_recovery_register",)),
    Mutant("register-is-lost-with-the-voters", "meta/register/acceptor_placement.c", "2 * lost < count;",
           "lost <= count;", ("test_recovery_register",)),
    Mutant("lease-stays-waived", "node/register/host_lease.c", "atomic_store(&lease->is_waived, false);",
           "atomic_store(&lease->is_waived, true);", ("sim_register", "1", "2", "a_partitioned_majority")),
    Mutant("acceptors-never-shrink", "meta/register/acceptor_placement.c", "count > ACCEPTORS_MIN &&",
           "count < ACCEPTORS_MIN &&", ("test_recovery_register",)),
    Mutant("unwritable-acceptor-looks-healthy", "meta/register/acceptor_store.c", "slot->has_failed = err != OK;",
           "slot->has_failed = false;", ("sim_register", "1", "2", "cannot_write")),
    Mutant("leader-without-acceptors-stays", "node/register/host_lease.c", "lease->no_quorum_ns + pause_ns)",
           "lease->no_quorum_ns + 100 * pause_ns)", ("sim_register", "1", "2", "a_leader_without")),
    Mutant("removed-host-counts-for-the-register", "node/register/acceptor_maintenance.c", "if (!knows_members)",
           "if (false)", ("sim_register", "1", "2", "a_removed_host")),
    Mutant("lost-acceptor-is-not-replaced", "node/register/acceptor_maintenance.c",
           "if (acceptor_set_equal(&wanted, &next.acceptors))", "if (wanted.count == next.acceptors.count)",
           ("sim_register", "1", "2", "every_host")),
    # Broken promises, which the oracle must find by itself.
    Mutant("promise-recovery-fences", "cluster/handshake.c",
           "if (cluster->admit == NULL || !is_of_this_cluster(cluster, hello))", "if (true)",
           promise("recover", "--hosts", "2")),
    Mutant("promise-superseded-replica-stays-closed", "meta/format/incarnation.c",
           "return last_term < incarnation->lineage[0].term;", "return false;", promise("recover", "--hosts", "2")),
    Mutant("promise-two-hosts", "storaged/placement/policy.c",
           "layout->host_count >= 5 ? 2 : 1;", "1;", promise("outage")),
    Mutant("promise-zones", "storaged/placement/policy.c",
           "if (domain_obstacle(layout, DOMAIN_ZONE) == NULL)", "if (false)",
           promise("outage,zones")),
    Mutant("promise-parity-in-an-outage", "storaged/placement/room.c",
           "return spread_profile(policy_rule(policy), policy.profile, policy.parity_floor, pool);",
           "policy.profile.parity_shards = pool.count > 3 ? policy.profile.parity_shards : 1; "
           "policy.host_failures = pool.count > 3 ? policy.host_failures : 1; "
           "return spread_profile(policy_rule(policy), policy.profile, 1, pool);", promise("outage")),
    Mutant("promise-writes-without-the-large-host", "storaged/placement/policy.c",
           "if (is_default && layout->host_count >= 3 && failures > 0)", "if (false)",
           promise("outage", "--hosts", "3")),
    Mutant("promise-replacement-in-an-outage", "node/node_metadata.c", "if (has_joined(io, metadata))", "if (false)",
           promise("replace")),
    Mutant("promise-writes-after-a-rebuild", "storaged/placement/topology.c",
           " && !storage_is_bootstrapped(storage);", ";",
           promise("replace")),
    Mutant("promise-full-leader", "meta/group/group_space.c", "if (!is_remote_with_space(leader, voter))", "if (true)",
           promise("full")),
    Mutant("promise-ready-only-while-serving", "node/node_state.c", "readiness_checks_pass(node->readiness);",
           "true;", promise("full,partition")),
    Mutant("promise-one-wrong-clock", "runtime/wall_clock.c", "if (epoch_ms == 0)", "if (true)", promise("clock")),
    Mutant("status-counts-offline-shards", "storaged/repair/audit.c", "!target_is_ok(target) ? FRAGMENT_OFFLINE",
           "false ? FRAGMENT_OFFLINE", promise("status")),
    Mutant("published-audit-hides-a-failure", "storaged/repair/audit_cache.c", "cache->view != wanted.view", "false",
           ("test_audit_cache",)),
    Mutant("status-takes-drives-for-hosts", "storaged/placement/tolerance.c",
           "(int32_t)spare, failures_survived(hosts, spare),",
           "(int32_t)spare, (int32_t)spare,", promise("status")),
    Mutant("status-counts-dead-voters", "meta/group/group_voters.c", ".runs = runs_there(group, host, replica)",
           ".runs = true", promise("status")),
    Mutant("reencode-switches-early", "storaged/repair/reencode.c", "if (job->waiting > 0)", "if (false)",
           ("test_reencode",)),
    Mutant("reencode-waits-for-one-block", "storaged/repair/reencode.c", "if (job->defers)", "if (false)",
           ("test_reencode",)),
    Mutant("catalog-undoes-a-retry", "meta/state/state_catalog_volume.c", "(id > holder && change_has(",
           "(false && change_has(", ("test_state_catalog",)),
    Mutant("earlier-encoding-is-ignored", "storaged/placement/volumes.c", "return volume->id < holder->id &&",
           "return false && volume->id < holder->id &&", ("sim_catalog", "1", "1", "old_records")),
    Mutant("reencoding-admits-a-late-shard", "storaged/placement/leases.c", "(entry->volume.sealed && volumes_has_",
           "(false && volumes_has_", ("sim_range_repair", "1", "1", "a_write_that_a_reencoding")),
    Mutant("down-range-loses-its-host", "meta/client_range_report.c", "meta_group_may_need_leaving(io, group))",
           "(false && meta_group_may_need_leaving(io, group)))", ("sim_range_repair", "1", "1", "only_a_host")),
    Mutant("reencode-ignores-the-hash", "storaged/repair/recode.c", "if (!block_is_presumed(ref) &&",
           "if (false &&", ("test_reencode",)),
    Mutant("reencode-completes-a-stale-job", "meta/state/state_reencode.c",
           "(err == OK && out_row->volume.state != VOLUME_FILLING)", "false", ("test_reencode_model",)),
    Mutant("collector-takes-a-filling-volume", "meta/state/state_collect.c", "if (record.state == VOLUME_FILLING)",
           "if (false)", ("test_reencode_model",)),
    Mutant("pins-ignore-reencoding", "storaged/repair/readers.c", "asked->origin == logical.volume",
           "asked->id.volume == logical.volume", ("test_reencode",)),
    Mutant("reader-forgets-former-layouts", "storaged/block/block_lookup.c",
           "lacks_shards(err) ? read_former(", "false ? read_former(", ("test_reencode",)),
    Mutant("replaced-worker-commits", "meta/state/state_cluster.c", "out_row->volume.repair.id != command->repair",
           "out_row->volume.repair.id == 0", ("test_state_repair",)),
    Mutant("worker-takes-unknown-drives-for-gone", "storaged/repair/gone.c", "if (asks ? gone_drive",
           "if (asks && false ? gone_drive", ("test_worker",)),
    Mutant("forgotten-drive-stays-unregistered", "storaged/placement/placement.c",
           "target_is_ok(target) && !is_listed(page, &target->id))", "false)", ("test_worker",)),
    Mutant("repeated-start-is-a-new-boot", "storaged/placement/placement.c", "while (storage->boot == 0)", "",
           ("test_worker",)),
    Mutant("rebalance-overlooks-a-new-drive", "storaged/repair/coordinator.c",
           "!may_miss_drives(io, storage, snapshot)", "(!may_miss_drives(io, storage, snapshot) || true)",
           ("test_worker",)),
    Mutant("move-leaves-shards-unwritten", "storaged/repair/move.c", "TRY(write_unwritten(io, pass, ref));",
           "(void)write_unwritten;", ("test_worker",)),
    Mutant("move-ignores-an-offline-drive", "storaged/repair/move.c", "if (pass->awaits_drive)", "if (false)",
           ("test_worker",)),
    Mutant("restart-forgets-stale-records", "storaged/drive/stale_marks.c", "drive->stale_to = UINT64_MAX;", "",
           ("test_worker",)),
    Mutant("write-is-repeated-without-a-lease", "meta/group/group_forward.c",
           "if (answer.verdict == ERR_OUTCOME_UNKNOWN)", "if (false)", ("sim_register", "1", "3", "a_write_unknown")),
    Mutant("displaced-record-outlives-its-slot", "storaged/repair/collector.c",
           "!is_moving && !drive_id_equal(&volume->slots", "false && !is_moving && !drive_id_equal(&volume->slots",
           ("test_worker",)),
    Mutant("pinned-orphan-awaits-the-next-search", "storaged/repair/orphans.c",
           "leave_records(left, left->soon, records, unpinned, garbage);", "", ("test_reencode",)),
    Mutant("closed-lease-is-not-searched", "storaged/repair/orphan_search.c",
           "drive_index_take_written(storage->drives[i], &search->waiting);", "", LIVES),
    Mutant("undecided-record-is-forgotten", "storaged/repair/orphans.c", "if (status[i] == BLOCK_UNKNOWN)",
           "if (false)", ("sim_costs", "1", "1", "an_orphan_is_found")),
    Mutant("offline-drive-is-not-marked", "storaged/repair/free_lists.c",
           "TRY(missed_frees_mark(io, storage, punching.missed, punching.missed_count));", "",
           ("sim_costs", "1", "1", "a_partitioned_drive")),
    Mutant("congestion-makes-a-drive-slow", "storaged/placement/drives_show.c", "return target->congested_ticks > 0;",
           "return false;", ("sim_costs", "1", "1", "a_queue_on_one_link")),
    Mutant("shared-block-is-not-listed", "meta/state/state_block.c", "if (was_own && change_has_feature",
           "if (false && change_has_feature", SPLIT_MODEL),
    Mutant("shared-entry-is-not-checked", "meta/client_free_lists.c",
           "return entry->is_shared || evidence->was_recovered", "return entry == NULL || evidence->was_recovered",
           ("test_references",)),
    Mutant("lookup-deletes-the-next-bucket", "meta/state/state_bucket.c", "if (resumes && (",
           "if (false && resumes && (", ("sim_interrupted", "1", "1", "a_slow_lookup")),
    Mutant("members-are-saved-on-closed-drives", "node/node.c", "node_cluster_leave_storage(io, &node->cluster);", "",
           ("sim_shutdown", "1", "1")),
    Mutant("received-table-makes-a-former-member", "cluster/cluster.c", "TRY(learn_members(io, cluster));",
           "cluster->was_member = cluster->members.count > 0; TRY(learn_members(io, cluster));", ("test_cluster",)),
    Mutant("no-first-start-after-a-recovery", "cluster/members.c", "(uint32_t)member->starts == 1",
           "member->starts == 1", ("test_members",)),
    Mutant("plan-omits-a-restarting-host", "node/recover/recover_survey.c", "session->is_expected[host] |= ",
           "session->is_expected[host] |= session->printed != NULL && ", ("test_recover_session",)),
    # Replication, under the oracle of tests/sim/sites.
    Mutant("p1-backlog-refuses-writes", "meta/state/state_replication.c", "    if (!links.has_row)\n",
           "    if (links.row.of[0].backlog.versions > 8)\n        return ERR_BUSY;\n    if (!links.has_row)\n", SITES),
    Mutant("p2-failed-heartbeat-is-the-last", "gateway/replication/active_link.c", "link->is_usable = !fails;",
           "link->is_usable = !fails && link->backoff_ms == 0;\n    fails = !link->is_usable;", SITES),
    Mutant("p2-last-arrival-sets-the-tags", "meta/state/state_receive.c", "if (sent_clock <= *clock)",
           "if (sent_clock == *clock)", SITES),
    Mutant("p3-resync-sends-data", "gateway/replication/shale_sender.c", "!item->may_exist && ", "", SITES),
    Mutant("p4-time-ignores-the-backlog", "meta/client_replication.c",
           "status->sum.oldest_ms < begun_ms ? status->sum.oldest_ms : begun_ms", "begun_ms", SITES),
    Mutant("p4-earlier-send-completes-a-change", "meta/state/state_replication.c",
           "mark != NULL && mark->counter != result->counter", "false", SITES),
    Mutant("p5-tombstone-accepts-its-version", "meta/state/state_receive.c", "if (is_buried(receipt)) /* rule 10 */",
           "if (false)", SITES),
    Mutant("p6-removal-asks-the-target", "gateway/replication/replication_setup.c",
           "    replication_draft_remove_link(draft, link->id);\n",
           "    struct link_edit probe = *edit;\n"
           "    probe.settings = &(struct link_settings){.region = \"us-east-1\"};\n"
           "    TRY(apply_settings(io, &probe, draft, link));\n    replication_draft_remove_link(draft, link->id);\n",
           SITES),
    Mutant("recovery-repeats-ids", "meta/state/state_replication.c", "change->applied.term % TERM_MODULUS",
           "change->applied.term", ("test_state_replication",)),
    Mutant("p6-promotion-waits-for-a-hung-request", "node/site/site_control.c", "(void)site_settle(run);", "", SITES),
    Mutant("p6-switch-ignores-the-backlog", "node/site/site_task.c", " && progress.is_drained && ", " && ", SITES),
    Mutant("p10-standby-ignores-an-append", "meta/state/state_receive.c",
           "own->exists && own->row.stamp > version->stamp", "own->exists", SITES),
    Mutant("site-deletion-overtakes-writes", "gateway/replication/pending_writes.c",
           "writes_have_arrived(writes, barrier->last_bucket_id, barrier->time_ms)", "true", SITE_LOSS),
    Mutant("site-removal-overtakes-writes", "node/site/site_removal_log.c", '!site_flag(response, "due")', "false",
           SITE_LOSS),
    Mutant("site-retains-nothing", "meta/state/state_receive.c", "change->retains = sent->is_from_site",
           "change->retains = false", SITE_LOSS),
    Mutant("site-removed-bucket-is-not-kept", "node/site/site_removal.c", "|| !has_data", "|| true", SITE_LOSS),
    Mutant("site-former-primary-deletes", "gateway/replication/replica_operations.c", "!standing.is_standby", "false",
           SITE_LOSS),
    Mutant("site-rollback-goes-unnoticed", "node/site/site_history.c", "run->contacts_root == own->root", "false",
           SITE_LOSS),
    Mutant("site-object-overtakes-users", "gateway/replication/access_gate.c", "job->gate->copied >= changes", "true",
           SITE_LOSS),
    Mutant("site-review-finds-nothing", "node/site/site_review.c", "if (search.has_found)", "if (false)", SITE_LOSS),
    Mutant("site-replaces-a-stricter-policy", "node/site/site_buckets.c", "!site_access_differs(own, wanted)",
           "own != NULL", SITE_LOSS),
    Mutant("site-fast-clock-stops-the-link", "gateway/replication/wire_check.c", "REPLICATION_AHEAD_MS_MAX",
           "S3_SKEW_MS_MAX", SITE_LOSS),
    Mutant("site-row-counts-as-data", "node/lost_versions.c", "verdict->fault == VERSION_READABLE", "true", SITE_LOSS),
    Mutant("site-encrypts-plain-objects", "gateway/replication/replica_contents.c",
           "if (!contents->descriptor->is_from_site)", "if (true)", SITE_LOSS),
    # Growing and shrinking, under the oracle of tests/sim/sim_layouts.h.
    Mutant("growth-move-unseals", "meta/state/state_cluster.c", "volume.sealed ? VOLUME_SEALED : VOLUME_OPEN",
           "volume.sealed ? VOLUME_OPEN : VOLUME_OPEN", GROWTH),
    Mutant("growth-worker-skips-parity", "storaged/repair/move.c", "out->wanted |= 1u << slot;",
           "out->wanted |= slot < volume->data_shards ? 1u << slot : 0;", GROWTH),
    Mutant("growth-switch-before-the-last-block", "storaged/repair/reencode.c", "if (ref->id.sequence >= job->end)",
           "if (ref->id.sequence + 1 >= job->end)", GROWTH),
    Mutant("saturation-narrows-the-profile", "storaged/placement/room.c", "return is_slow ? LADDER_SLOW : LADDER_GOOD;",
           "return is_slow ? LADDER_AWAY : LADDER_GOOD;", ("sim_load", "1", "1", "needed_host")),
    Mutant("growth-balance-lowers-tolerance", "storaged/plan/plan_balance.c",
           "if (!survival_covers(place_survival(cluster, &offer.job.placement), floor)) {",
           "if (!survival_covers(floor, floor)) {", GROWTH),
    Mutant("growth-removal-ignores-sealed-volumes", "meta/state/state_removal.c",
           "volume->state != VOLUME_RETIRED && slot < slots", "volume->state == VOLUME_OPEN && slot < slots", GROWTH),
    Mutant("gateway-readers-are-not-asked", "storaged/repair/readers.c", "TRY(add_gateways(io, storage, out_readers));",
           "(void)add_gateways;", ("sim_gateways", "1", "2", "a_download")),
    Mutant("expired-gateway-renews", "meta/client_gateways.c", "(err == OK && current.expired)", "false",
           ("sim_gateways", "1", "1", "exclude")),
    Mutant("gateway-leases-stay-open", "meta/client_gateways.c",
           "TRY(meta_lease_close_stale(io, client, record->id, 0));", "", ("sim_gateways", "1", "1", "vanished")),
    Mutant("gateway-clock-votes", "cluster/clock.c", "clock->follows = true;", "", ("sim_gateways", "1", "1", "clock")),
    Mutant("gateway-writers-are-not-drained", "storaged/repair/drain.c", "TRY(drain_gateways(io, storage, volume));",
           "(void)drain_gateways;", ("sim_gateways", "1", "1", "a_repair")),
    Mutant("promise-1-replaced-blocks-are-freed", "meta/state/state_replaced.c", "old->layout == LAYOUT_INLINE ||",
           "true ||", DISASTERS),
    Mutant("promise-2-repair-waits-for-a-range", "storaged/repair/needed.c",
           "*out_must = level_has(level, FEATURE_REPAIR_WITHOUT_RANGE);",
           "*out_must = false;", DISASTERS),
    Mutant("promise-3-packs-are-not-checked", "node/version_audit.c", "member->object->layout != LAYOUT_INLINE &&",
           "!layout_is_small(member->object->layout) &&", DISASTERS),
    Mutant("promise-4-accept-frees-what-ranges-use", "meta/references_block.c",
           "if (found->ref.bytes > 0)\n        return identity->if_live;",
           "if (found->ref.bytes > 0 && identity->if_open != BLOCK_NEVER)\n        return identity->if_live;",
           DISASTERS),
    Mutant("successor-skips-every-cleanup", "meta/state/state_successor.c",
           "!key_range_includes(&state_bounds(state)->range, wanted)", "true", ("test_state_split",)),
    Mutant("successor-spans-a-logged-split", "meta/state/state_successor.c", "is_divided ? ERR_MOVED : OK",
           "is_divided ? OK : OK", ("sim_range_recovery", "1", "1", "a_split_that_only")),
    Mutant("accept-ignores-restorable-versions", "node/recovery_accept.c", "if (check.restorable > 0)", "if (false)",
           ("sim_check", "1", "1", "shards_that_the_map_lacks")),
)  # fmt: skip


def failure_of(test: tuple[str, ...]) -> str | None:
    """What the test says when it fails; None: it passes."""
    try:
        done = sync_mutants.run_test(test, SECONDS_MAX)
    except subprocess.TimeoutExpired:
        return "no end"
    if done.returncode == 0:
        return None
    seeds = re.findall(r"seed[ =](\d+)", done.stdout)
    return f"seed {seeds[-1]}" if seeds else "fails"


@functools.cache
def passes_without_mutant(test: tuple[str, ...]) -> bool:
    sync_mutants.build([test[0]])
    return failure_of(test) is None


def control_of(test: tuple[str, ...], failure: str) -> tuple[str, ...]:
    """The part of the test that failed: one seed of the simulator, or a whole unit test."""
    if "--seeds" in test and failure.startswith("seed "):
        return (*test, "--seeds", "1", "--base", failure.removeprefix("seed "))
    return test


def try_mutant(mutant: Mutant) -> bool:
    """True when the test notices."""
    target: pathlib.Path = sync_mutants.COPY / mutant.path
    original = target.read_text()
    begun = time.monotonic()
    if original.count(mutant.sound) != 1:
        print(f"cluster.{mutant.name}: its text stands {original.count(mutant.sound)} times in {mutant.path}")
        return False
    try:
        target.write_text(original.replace(mutant.sound, mutant.broken))
        sync_mutants.build([mutant.test[0]])
        failure = failure_of(mutant.test)
    except SystemExit as error:  # it does not compile; the other mutants are still worth running
        print(f"cluster.{mutant.name}: {error}", flush=True)
        return False
    finally:
        target.write_text(original)
    if failure is not None and not passes_without_mutant(control_of(mutant.test, failure)):
        print(f"cluster.{mutant.name}: {mutant.test[0]} ALSO FAILS WITHOUT THE MUTANT ({failure})", flush=True)
        return False
    seconds = time.monotonic() - begun
    print(f"cluster.{mutant.name}: {failure or 'NOT CAUGHT'} ({seconds:.0f} s, {mutant.test[0]})", flush=True)
    return failure is not None


def check_texts() -> int:
    """Fail if the sources have changed under a mutant. Builds nothing, so that lint can run it."""
    stale = [mutant for mutant in MUTANTS if pathlib.Path(mutant.path).read_text().count(mutant.sound) != 1]
    for mutant in stale:
        print(f"{mutant.path}: the text of the mutant {mutant.name} must occur exactly once")
    return 1 if stale else 0


def main(arguments: list[str]) -> int:
    if "--check" in arguments:
        return check_texts()
    if "--list" in arguments:
        for mutant in MUTANTS:
            print(f"{mutant.name:32} {mutant.path:28} {mutant.test[0]}")
        return 0
    names = sync_mutants.chosen_names(arguments, [mutant.name for mutant in MUTANTS])
    sync_mutants.copy_tree()
    cache = sync_mutants.open_cache()
    chosen = [mutant for mutant in MUTANTS if mutant.name in names]
    if "--changed" in arguments:
        chosen = [mutant for mutant in chosen if not cache.was_caught(mutant, mutant.path, mutant.test)]
    survived = []
    for mutant in chosen:
        caught = try_mutant(mutant)
        cache.record(mutant, mutant.path, mutant.test, caught)
        survived += [] if caught else [mutant.name]
    unchanged = len(names) - len(chosen)
    print(f"cluster_mutants: {len(chosen)} mutants, {unchanged} unchanged, {len(survived)} survived", *survived)
    return 1 if survived else 0


if __name__ == "__main__":
    os.chdir(sync_mutants.ROOT)
    sys.exit(main(sys.argv[1:]))
