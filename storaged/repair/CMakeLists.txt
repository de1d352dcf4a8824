# Background work: repair, scrub, garbage collection and compaction.
shale_module(storaged_repair
    SOURCES audit.c audit_sample.c collector.c compaction.c coordinator.c damage.c dispatch.c
            drain.c estimate.c gone.c handover.c health.c inventory.c job_news.c job_reporter.c
            job_run.c job_wire.c jobs.c locate.c losses.c mend.c move.c needed.c progress.c
            readers.c rebalance_settings.c rebuild.c recode.c reencode.c repair.c scrub.c
            size_cache.c snapshot.c snapshot_targets.c throttle.c timeouts.c worker.c
            audit_cache.c last_copies.c stray_records.c snapshot_unreadable.c impact.c weak_packs.c
            lease_closing.c free_lists.c missed_frees.c orphan_batch.c orphan_search.c orphans.c
            job_pass.c prefetch.c verdict.c error_reports.c usage.c
    EXPORTS storaged_block storaged_plan)
