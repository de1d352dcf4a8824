shale_library(s3
    SOURCES acl.c admin_request.c body.c canonical.c chain.c checksum.c chunked.c condition.c cors.c
            credential.c date.c document_access_control_policy.c document_complete_multipart.c
            document_cors.c document_create_bucket.c document_delete.c document_encryption.c
            document_lifecycle.c document_notification.c document_object_lock.c
            document_ownership_controls.c document_public_access_block.c document_restore.c
            document_tagging.c document_versioning.c document_website.c encoded_word.c error.c
            form.c head.c json_text.c lifecycle.c lifecycle_document.c lifecycle_transition.c
            lifecycle_schedule.c document_fixed_settings.c document_replication.c replication.c
            lock.c name.c payload.c policy.c policy_action.c policy_admin.c policy_condition.c
            policy_key.c policy_match.c policy_operation.c policy_parse.c policy_prefixes.c
            policy_dialect.c policy_kms.c policy_service.c json_footprint.c
            policy_futile.c policy_survey.c
            policy_ceiling.c
            minio_action.c minio_condition.c minio_policy.c minio_resource.c statement.c
            policy_principal.c policy_resource.c post_policy.c post_request.c range.c request.c
            route.c session.c signer.c sigv4.c sse.c tagging.c uri.c web_claims.c web_token.c
            refused_headers.c minio_content_type.c post_policy_minio.c
            website_config.c website_page.c website_route.c xml.c import_origin.c minio_request.c
    HEADERS s3/acl.h s3/admin_request.h s3/body.h s3/checksum.h s3/chunked.h s3/condition.h
            s3/cors.h s3/date.h s3/encoded_word.h s3/error.h s3/form.h s3/head.h
            s3/import_origin.h s3/json_fields.h s3/json_footprint.h s3/json_text.h s3/lifecycle.h
            s3/lock.h s3/name.h s3/notification.h s3/operation.h s3/policy.h s3/policy_admin.h
            s3/policy_key.h s3/policy_operation.h s3/post_policy.h s3/range.h s3/request.h
            s3/session.h s3/signer.h s3/sigv4.h s3/sse.h s3/tagging.h s3/uri.h s3/web_claims.h
            s3/web_token.h s3/policy_service.h s3/replication.h s3/website.h s3/xml.h
            s3/minio_policy.h s3/minio_request.h s3/policy_dialect.h s3/statement.h
            s3/address.h s3/policy_futile.h s3/policy_survey.h
    USES PkgConfig::CJOSE PkgConfig::CRYPTO PkgConfig::JANSSON PkgConfig::XML2 PkgConfig::XXHASH
    EXPORTS base)
