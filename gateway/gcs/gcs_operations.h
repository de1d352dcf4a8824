/* The operations, and the two routers that call them. An operation leaves its result in
 * call->response, unless its comment says that it responds. */
#pragma once
#include "gcs_call.h"

/* gcs_json_api.c */
bool gcs_is_json_target(struct slice target);
gcs_operation_fn gcs_json_run;
/* gcs_xml_api.c; it responds. */
gcs_operation_fn gcs_xml_run;

/* gcs_buckets.c */
gcs_operation_fn gcs_bucket_insert, gcs_bucket_get, gcs_bucket_list, gcs_bucket_patch,
    gcs_bucket_delete, gcs_bucket_layout;
/* gcs_objects.c */
gcs_operation_fn gcs_object_get, gcs_object_patch, gcs_object_update, gcs_object_delete;
/* gcs_list.c */
gcs_operation_fn gcs_object_list;
/* gcs_xml_list.c; it responds. */
gcs_operation_fn gcs_xml_list;
/* gcs_copy.c */
gcs_operation_fn gcs_object_copy, gcs_object_rewrite, gcs_object_move;
/* gcs_compose.c */
gcs_operation_fn gcs_object_compose;
/* gcs_upload.c; it responds if it begins a resumable upload. */
gcs_operation_fn gcs_object_insert;
/* gcs_resumable.c; they respond, unless the upload is complete. */
gcs_operation_fn gcs_resumable_continue, gcs_resumable_cancel;
/* gcs_download.c and gcs_batch.c; they respond. */
gcs_operation_fn gcs_object_download, gcs_batch;

/* The headers that gcs_object_download reads. */
#define GCS_READ_HEADERS "if-match if-none-match if-modified-since if-unmodified-since if-range"
/* In the query of a resumable upload that the XML API has begun. */
#define GCS_XML_SESSION "api=xml"
