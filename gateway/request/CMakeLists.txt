# The context of a request, and reading its body.
shale_module(gateway_request
    SOURCES body_reader.c bucket_config.c bucket_region.c context.c context_class.c context_events.c
            form_body.c hash_pool.c lock_headers.c sse_envelope.c text_body.c upload_text.c
            version_id.c xml_body.c body_source.c admission.c memory_queue.c read_only.c
            failure_log.c rate_limiter.c rate_queue.c upload_watch.c object_changes.c
            request_trail.c
    USES PkgConfig::CRYPTO
    EXPORTS gateway_headers kms)
