# Background work: repair, scrub, garbage collection and compaction.
shale_module(storaged_repair
    SOURCES audit.c collector.c compaction.c coordinator.c damage.c health.c inventory.c locate.c
            look.c losses.c mend.c move.c readers.c rebuild.c repair.c repair_targets.c scrub.c
            timeouts.c
            gone.c job_news.c job_reporter.c job_run.c job_wire.c jobs.c rebalance_settings.c
            reclaim.c throttle.c worker.c
    EXPORTS storaged_block)
