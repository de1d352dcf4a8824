add_subdirectory(s3)

shale_unit_test(exchange USES exchange runtime s3 base Threads::Threads)
shale_unit_test(chunk_cipher USES chunk_cipher base)
shale_unit_test(kms_formats USES kms base)
shale_unit_test(vault_logins USES kms base PRIVATE kms)
shale_unit_test(link_page USES exchange runtime s3 base)
shale_unit_test(forwarded USES exchange s3 base)
shale_unit_test(fetch USES http_client KERNEL)
shale_unit_test(remote_result USES base PRIVATE s3_remote)
shale_unit_test(target_definition USES notify base)
shale_unit_test(retry_after USES notify base PRIVATE notify)

# pair.c makes certificates.
shale_unit_test(certificate USES http base PkgConfig::GNUTLS PRIVATE http SOURCES http/pair.c)
shale_unit_test(http USES http exchange runtime s3 base PkgConfig::GNUTLS
    PkgConfig::MICROHTTPD Threads::Threads SOURCES http/pair.c TIMEOUT 240)
# All of it again through TLS.
add_test(NAME unit.https COMMAND test_http --tls)
set_tests_properties(unit.https PROPERTIES TIMEOUT 1200)
shale_label_test(unit.https test_http unit_check)
shale_unit_test(http_version USES http base PkgConfig::MICROHTTPD PRIVATE http)

shale_unit_test(pending_writes USES gateway base)
shale_unit_test(replication_rules USES gateway base)
shale_unit_test(login_limiter USES gateway base)
shale_unit_test(sign_in_limit USES gateway base)
shale_unit_test(directory_names USES gateway_auth base PRIVATE gateway)
shale_unit_test(hash_pool USES gateway runtime base PRIVATE gateway)
shale_unit_test(memory_queue USES gateway runtime base PRIVATE gateway)
shale_unit_test(rate_limiter USES gateway exchange runtime base PRIVATE gateway)
shale_unit_test(read_window USES gateway base PRIVATE gateway)
shale_unit_test(frame_cache USES gateway storaged base PRIVATE gateway)
shale_unit_test(transition_pool USES gateway runtime base PRIVATE gateway)
target_link_options(test_transition_pool PRIVATE LINKER:--wrap=transition_run)
shale_unit_test(notification USES gateway gateway_events base)
shale_unit_test(audit_spool USES gateway gateway_events base)
target_link_options(test_audit_spool PRIVATE LINKER:--wrap=renameat,--wrap=fsync)
shale_unit_test(dispatch USES gateway base PRIVATE gateway)

# Texts that clients hand back.
foreach(name upload_text listing_token)
    shale_unit_test(${name} USES gateway base PRIVATE gateway)
endforeach()

# Operations on a simulated node (service.h).
shale_test_support(gateway_service service.c node gateway runtime_sim)
target_sources(gateway_service PRIVATE probes.c)
foreach(function meta_bucket_lookup meta_version_find_since meta_object_extents meta_object_put
        meta_intent_drop block_writer_open block_writer_append block_writer_finish block_read
        block_read_parts storage_demand_begin storage_demand_end read_guard_begin read_guard_end
        meta_block_stage meta_intent_renew block_read_joined meta_guarded_extents)
    target_link_options(gateway_service INTERFACE LINKER:--wrap=${function})
endforeach()
foreach(name access_caches bucket_operations listing_operations multipart_operations
        tagging_operations revocations key_lineage authorize_kms directory_rename read_only
        body_reader attributes object_operations post_operations minio_names)
    shale_unit_test(${name} USES gateway_service node gateway exchange meta storaged kv runtime base
        PRIVATE gateway meta s3)
endforeach()
target_link_options(test_access_caches PRIVATE LINKER:--wrap=meta_access_find
    LINKER:--wrap=s3_policy_load)
target_link_options(test_directory_rename PRIVATE LINKER:--wrap=op_rename_object
    LINKER:--wrap=meta_prefix_rename)
