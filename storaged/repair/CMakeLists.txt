# Background work: repair, scrub, garbage collection and compaction.
shale_module(storaged_repair
    SOURCES audit.c collector.c compaction.c coordinator.c damage.c gone.c health.c inventory.c
            job_news.c job_reporter.c job_run.c job_wire.c jobs.c locate.c look.c losses.c mend.c
            move.c readers.c rebalance_settings.c rebuild.c recode.c reencode.c repair.c
            repair_targets.c scrub.c throttle.c timeouts.c worker.c
    EXPORTS storaged_block)
