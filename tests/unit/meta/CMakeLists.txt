add_subdirectory(raft)

shale_unit_test(state_removal USES kv base PRIVATE meta)
foreach(test bucket_cache entry seal state_session state_bucket state_object state_upload
        state_list state_repair state_lock state_model state_version state_setting state_expire
        state_relocate state_usage state_volume state_import state_pack)
    shale_unit_test(${test} USES kv base PRIVATE meta)
endforeach()
shale_unit_test(state_reencode USES kv base PRIVATE meta)
shale_unit_test(reencode_model SEEDED USES kv base PRIVATE meta)
shale_unit_test(state_split USES raft kv base PRIVATE meta)
shale_unit_test(split_model SEEDED USES kv base PRIVATE meta)
shale_unit_test(state_events USES kv base PRIVATE meta)
shale_unit_test(state_backup USES kv base PRIVATE meta)
shale_unit_test(incarnation USES kv base PRIVATE meta)
shale_unit_test(plan_hosts USES meta raft kv runtime base PRIVATE meta)
foreach(test meta_log log_crash server group)
    shale_unit_test(${test} SEEDED TIMEOUT 300 USES meta raft kv runtime base PRIVATE meta)
endforeach()
