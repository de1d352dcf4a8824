add_subdirectory(s3)

shale_unit_test(exchange USES exchange runtime s3 base Threads::Threads)
shale_unit_test(chunk_cipher USES chunk_cipher base)
shale_unit_test(kms_formats USES kms base)
shale_unit_test(vault_logins USES kms base PRIVATE kms)
shale_unit_test(link_page USES exchange runtime s3 base)
shale_unit_test(forwarded USES exchange s3 base)
shale_unit_test(fetch USES http_client KERNEL)
shale_unit_test(target_definition USES notify base)
shale_unit_test(retry_after USES notify base PRIVATE notify)

# pair.c makes certificates.
shale_unit_test(certificate USES http base PkgConfig::GNUTLS PRIVATE http SOURCES http/pair.c)
shale_unit_test(http USES http exchange runtime s3 base PkgConfig::GNUTLS
    PkgConfig::MICROHTTPD Threads::Threads SOURCES http/pair.c TIMEOUT 240)
# All of it again through TLS.
add_test(NAME unit.https COMMAND test_http --tls)
set_tests_properties(unit.https PROPERTIES TIMEOUT 1200 LABELS unit)
shale_unit_test(http_version USES http base PkgConfig::MICROHTTPD PRIVATE http)

# Operations over metadata and blocks in plain memory (cluster.c), which stand in for the clients of
# both services.
shale_test_support(fake_cluster cluster.c gateway runtime_sim)
target_sources(fake_cluster PRIVATE ${PROJECT_SOURCE_DIR}/meta/iterators.c)
foreach(name body_reader attributes object_operations)
    shale_unit_test(${name} USES fake_cluster gateway exchange s3 runtime base PRIVATE gateway)
endforeach()

shale_unit_test(post_operations USES fake_cluster gateway exchange s3 runtime base
    PRIVATE gateway s3)

shale_unit_test(pending_writes USES gateway base)
shale_unit_test(replication_rules USES gateway base)
shale_unit_test(login_limiter USES gateway base)
shale_unit_test(sign_in_limit USES gateway base)
shale_unit_test(directory_names USES gateway_auth base PRIVATE gateway)
shale_unit_test(hash_pool USES gateway runtime base PRIVATE gateway)
shale_unit_test(memory_queue USES gateway runtime base PRIVATE gateway)
shale_unit_test(read_window USES gateway base PRIVATE gateway)
shale_unit_test(notification USES gateway gateway_events base)
shale_unit_test(dispatch USES gateway base PRIVATE gateway)

# Texts that clients hand back.
foreach(name upload_text listing_token)
    shale_unit_test(${name} USES gateway base PRIVATE gateway)
endforeach()

# Operations over the real state machine (service.c).
shale_test_support(fake_service service.c gateway meta runtime_sim)
foreach(name access_caches bucket_operations listing_operations multipart_operations
        tagging_operations revocations key_lineage authorize_kms directory_rename read_only)
    shale_unit_test(${name} USES fake_service gateway exchange meta kv s3 runtime base
        PRIVATE gateway meta)
endforeach()
target_link_options(test_directory_rename PRIVATE LINKER:--wrap=op_rename_object
    LINKER:--wrap=meta_prefix_rename)
