# PRIVATE s3: some tests look at private headers.
foreach(name acl session web_token error date uri name head request sigv4 chunked form post_policy
        signature_mutation xml body body_schema checksum condition cors range tagging
        encoded_word sse lifecycle policy policy_admin policy_dialect policy_manual
        replication_document)
    shale_unit_test(${name} USES s3 base PRIVATE s3)
endforeach()
target_compile_definitions(test_policy_manual PRIVATE
    AUTHORIZATION_MANUAL="${PROJECT_SOURCE_DIR}/docs/reference/authorization.md")
shale_unit_test(web_token_forms USES s3 base PkgConfig::CRYPTO)
shale_unit_test(minio_statement USES base s3 PkgConfig::JANSSON)
target_include_directories(test_minio_statement PRIVATE ${PROJECT_SOURCE_DIR}/gateway/s3)
