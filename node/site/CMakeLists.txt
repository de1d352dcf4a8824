# A pair of sites: their roles, the copy of the settings, and the links of the buckets.
shale_module(node_site
    SOURCES site_access.c site_bucket_settings.c site_buckets.c site_budgets.c
            site_control.c site_copy.c site_json.c site_links.c
            site_pairing.c site_peer.c site_progress.c site_record.c site_removal.c
            site_history.c site_removal_log.c site_repair.c site_review.c site_role.c
            site_run.c site_serve.c site_services.c site_settle.c site_status.c site_task.c
            site_keys.c site_phase.c site_report.c site_schedules.c
            site_points_report.c site_points_task.c site_restore.c site_unshared.c
            site_cuts.c site_cuts_serve.c site_cuts_report.c site_generations.c site_thinning.c
            site_return.c site_merge.c site_cut_buckets.c
            site_closed_buckets.c site_horizon.c site_waiting.c
    USES node_snapshots s3_remote
    EXPORTS gateway meta runtime PkgConfig::JANSSON)
