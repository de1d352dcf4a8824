# The Google Cloud Storage APIs, translated into inner S3 requests.
shale_library(gateway_gcs
    SOURCES gcs.c gcs_account.c gcs_batch.c gcs_buckets.c gcs_call.c gcs_chunk.c gcs_compose.c
            gcs_copy.c gcs_crc.c gcs_download.c gcs_encryption.c gcs_error.c gcs_fields.c
            gcs_hashes.c gcs_json_api.c gcs_list.c gcs_markers.c gcs_metadata.c gcs_objects.c
            gcs_preconditions.c gcs_resource.c gcs_resumable.c gcs_signed_url.c gcs_upload.c
            gcs_write.c gcs_xml_api.c gcs_xml_list.c gzip_reader.c mime_reader.c
    HEADERS gateway/gcs.h
    USES gateway_ops PkgConfig::ISAL PkgConfig::JANSSON
    EXPORTS gateway)
shale_see_private(gateway_gcs gateway s3)
