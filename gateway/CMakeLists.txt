shale_headers(gateway_headers
    HEADERS gateway/audit_queue.h gateway/bucket.h gateway/bucket_setting.h
            gateway/event_dispatcher.h gateway/event_format.h gateway/event_sender.h
            gateway/expiry.h gateway/federation.h gateway/gateway.h gateway/key_document.h
            gateway/access_edit.h gateway/cluster_dialect.h gateway/cross_origin_refusal.h
            gateway/key_options.h gateway/permissions.h gateway/policy_submit.h gateway/principal.h
            gateway/random_word.h gateway/traffic.h gateway/login_limiter.h
            gateway/revocations.h gateway/delegation.h gateway/external_identity.h
            gateway/sign_in_options.h gateway/directory.h gateway/replication_identity.h
            gateway/replication_rules.h
            gateway/replication_setup.h gateway/replication_store.h gateway/replication_target.h
            gateway/replicator.h gateway/review.h gateway/policy_warnings.h
            gateway/pending_writes.h gateway/import_notices.h gateway/object_changes.h
            gateway/key_uses.h gateway/request_charge.h
            gateway/request_trail.h gateway/account.h gateway/budget.h
    EXPORTS exchange kms meta storaged s3 runtime base)

# From the lowest layer to the highest.
add_subdirectory(s3)
add_subdirectory(cipher)
add_subdirectory(exchange)
add_subdirectory(http)
add_subdirectory(client)
add_subdirectory(notify)
add_subdirectory(kms)
add_subdirectory(request)
add_subdirectory(auth)
add_subdirectory(object)
add_subdirectory(events)
add_subdirectory(bucket)
add_subdirectory(iam)
add_subdirectory(replication)
add_subdirectory(ops)

# The S3 API over exchanges: admission, dispatch and error responses.
shale_library(gateway
    SOURCES dispatch.c errors.c expiry.c expiry_scan.c gateway.c request_metrics.c
            transition.c transition_pool.c website.c inner_request.c request_record.c oauth.c
    USES gateway_events gateway_iam gateway_ops gateway_replication PkgConfig::CRYPTO
    EXPORTS gateway_headers)
add_subdirectory(webhdfs)
add_subdirectory(gcs)
