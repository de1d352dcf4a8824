# The S3 operations, one file each, and what several of them share.
shale_module(gateway_ops
    SOURCES bucket_lifecycle.c cross_origin.c deletion.c elements.c listing.c listing_details.c
            listing_token.c not_configured.c op_abort_multipart_upload.c op_bucket_encryption.c
            op_bucket_notification.c op_bucket_website.c op_complete_multipart_upload.c
            op_copy_object.c op_create_bucket.c op_create_multipart_upload.c op_delete_bucket.c
            op_bucket_setting.c op_delete_object.c op_delete_object_tagging.c
            op_delete_objects.c op_get_acl.c op_get_bucket_cors.c op_get_bucket_location.c
            op_get_bucket_policy.c op_get_bucket_tagging.c op_get_bucket_versioning.c
            op_get_object.c op_get_object_attributes.c op_get_object_tagging.c
            op_get_public_access_block.c op_head_bucket.c op_list_buckets.c
            op_list_multipart_uploads.c op_list_object_versions.c op_list_objects.c
            op_list_objects_v2.c op_list_parts.c op_listen_notification.c op_object_lock.c
            op_ownership.c op_post_object.c op_preflight.c op_put_acl.c
            op_put_bucket_policy.c op_put_bucket_tagging.c op_put_bucket_versioning.c
            op_put_object.c op_put_object_tagging.c op_restore_object.c
            op_security_token.c op_upload_part.c op_upload_part_copy.c stored_headers.c
            op_rename_object.c
    USES gateway_events gateway_iam PkgConfig::CRYPTO PkgConfig::JANSSON
    EXPORTS gateway_bucket)
