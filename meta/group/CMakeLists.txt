# The replicas of this process as one group: calls, leadership and membership.
shale_module(meta_group
    SOURCES group.c group_availability.c group_calls.c group_compare.c group_copy.c group_drive.c
            bucket_lease_grant.c bucket_lease_hold.c group_catch_up.c group_invariants.c
            group_fence.c group_foreign.c group_forward.c group_hosts.c group_lead.c group_leaving.c
            group_lend.c group_make.c group_owner.c group_plan.c group_plan_choose.c
            group_query.c group_query_serve.c group_holds.c group_aside.c group_purge.c
            group_reconcile.c group_recover.c group_remote.c group_restore.c group_settle.c
            group_remake.c group_snapshot.c group_space.c group_survey.c group_voters.c group_led.c
            group_heartbeat.c group_preference.c group_view.c group_clone.c
            group_replace.c group_retire.c group_sources.c group_successor.c group_tasks.c
            group_envelope.c group_load.c group_ranges.c group_report.c group_split.c
            group_dispatch.c group_reactor.c group_state.c group_slow.c group_survivor.c
    USES PkgConfig::CRYPTO
    EXPORTS meta_replica meta_query)
