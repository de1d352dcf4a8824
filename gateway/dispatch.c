/* See dispatch.h. */
#include "dispatch.h"

#include "authorize.h"
#include "base/mem.h"
#include "minio_names.h"
#include "operations.h"
#include "read_only.h"
#include "replica_operations.h"
#include "rule_operations.h"
#include "s3/name.h"

#include <stdio.h>

static const struct operation table[S3_OP_END] = {
    [S3_OP_LIST_BUCKETS] = {.run = op_list_buckets},
    [S3_OP_CREATE_BUCKET] = {.run = op_create_bucket, .grows = true, .configures = true},
    [S3_OP_HEAD_BUCKET] = {.run = op_head_bucket},
    [S3_OP_DELETE_BUCKET] = {.run = op_delete_bucket, .configures = true},
    [S3_OP_GET_BUCKET_LOCATION] = {.run = op_get_bucket_location},
    [S3_OP_LIST_OBJECTS] = {.run = op_list_objects},
    [S3_OP_LIST_OBJECTS_V2] = {.run = op_list_objects_v2},
    [S3_OP_LIST_OBJECT_VERSIONS] = {.run = op_list_object_versions},
    [S3_OP_PUT_OBJECT] = {.run = op_put_object, .grows = true, .writes = true},
    [S3_OP_POST_OBJECT] = {.run = op_post_object, .grows = true, .writes = true},
    [S3_OP_GET_OBJECT] = {.run = op_get_object},
    [S3_OP_HEAD_OBJECT] = {.run = op_get_object},
    [S3_OP_DELETE_OBJECT] = {.run = op_delete_object, .frees = true, .writes = true},
    [S3_OP_DELETE_OBJECTS] = {.run = op_delete_objects, .frees = true, .writes = true},
    [S3_OP_COPY_OBJECT] = {.run = op_copy_object, .grows = true, .writes = true},
    [S3_OP_RENAME_OBJECT] = {.run = op_rename_object, .writes = true},
    [S3_OP_GET_OBJECT_ATTRIBUTES] = {.run = op_get_object_attributes},
    [S3_OP_CREATE_MULTIPART_UPLOAD] = {.run = op_create_multipart_upload,
                                       .grows = true,
                                       .writes = true},
    [S3_OP_UPLOAD_PART] = {.run = op_upload_part, .grows = true, .writes = true},
    [S3_OP_UPLOAD_PART_COPY] = {.run = op_upload_part_copy, .grows = true, .writes = true},
    [S3_OP_COMPLETE_MULTIPART_UPLOAD] = {.run = op_complete_multipart_upload, .writes = true},
    [S3_OP_ABORT_MULTIPART_UPLOAD] = {.run = op_abort_multipart_upload, .frees = true},
    [S3_OP_LIST_PARTS] = {.run = op_list_parts},
    [S3_OP_LIST_MULTIPART_UPLOADS] = {.run = op_list_multipart_uploads},
    [S3_OP_GET_BUCKET_ACL] = {.run = op_get_acl},
    [S3_OP_GET_OBJECT_ACL] = {.run = op_get_acl},
    [S3_OP_PUT_BUCKET_ACL] = {.run = op_put_acl, .configures = true},
    [S3_OP_PUT_OBJECT_ACL] = {.run = op_put_acl, .writes = true},
    [S3_OP_GET_OBJECT_TAGGING] = {.run = op_get_object_tagging},
    [S3_OP_PUT_OBJECT_TAGGING] = {.run = op_put_object_tagging, .writes = true},
    [S3_OP_DELETE_OBJECT_TAGGING] = {.run = op_delete_object_tagging, .writes = true},
    [S3_OP_GET_BUCKET_TAGGING] = {.run = op_get_bucket_tagging},
    [S3_OP_PUT_BUCKET_TAGGING] = {.run = op_put_bucket_tagging, .configures = true},
    [S3_OP_DELETE_BUCKET_TAGGING] = {.run = op_delete_bucket_tagging, .configures = true},
    [S3_OP_GET_BUCKET_CORS] = {.run = op_get_bucket_cors},
    [S3_OP_PUT_BUCKET_CORS] = {.run = op_put_bucket_cors, .configures = true},
    [S3_OP_DELETE_BUCKET_CORS] = {.run = op_delete_bucket_cors, .configures = true},
    [S3_OP_SECURITY_TOKEN] = {.run = op_security_token},
    [S3_OP_PREFLIGHT_SERVICE] = {.run = op_preflight},
    [S3_OP_PREFLIGHT_BUCKET] = {.run = op_preflight},
    [S3_OP_PREFLIGHT_OBJECT] = {.run = op_preflight},
    [S3_OP_GET_BUCKET_VERSIONING] = {.run = op_get_bucket_versioning},
    [S3_OP_PUT_BUCKET_VERSIONING] = {.run = op_put_bucket_versioning, .configures = true},
    [S3_OP_GET_BUCKET_POLICY] = {.run = op_get_bucket_policy},
    [S3_OP_PUT_BUCKET_POLICY] = {.run = op_put_bucket_policy, .configures = true},
    [S3_OP_DELETE_BUCKET_POLICY] = {.run = op_delete_bucket_policy, .configures = true},
    [S3_OP_GET_BUCKET_POLICY_STATUS] = {.run = op_get_bucket_policy_status},
    [S3_OP_GET_BUCKET_LIFECYCLE] = {.run = op_get_bucket_lifecycle},
    [S3_OP_PUT_BUCKET_LIFECYCLE] = {.run = op_put_bucket_lifecycle, .configures = true},
    [S3_OP_DELETE_BUCKET_LIFECYCLE] = {.run = op_delete_bucket_lifecycle, .configures = true},
    [S3_OP_GET_BUCKET_ENCRYPTION] = {.run = op_get_bucket_encryption},
    [S3_OP_PUT_BUCKET_ENCRYPTION] = {.run = op_put_bucket_encryption, .configures = true},
    [S3_OP_DELETE_BUCKET_ENCRYPTION] = {.run = op_delete_bucket_encryption, .configures = true},
    [S3_OP_GET_OBJECT_LOCK] = {.run = op_get_object_lock},
    [S3_OP_PUT_OBJECT_LOCK] = {.run = op_put_object_lock, .configures = true},
    [S3_OP_GET_OBJECT_RETENTION] = {.run = op_get_object_retention},
    [S3_OP_PUT_OBJECT_RETENTION] = {.run = op_put_object_retention, .writes = true},
    [S3_OP_GET_OBJECT_LEGAL_HOLD] = {.run = op_get_object_legal_hold},
    [S3_OP_PUT_OBJECT_LEGAL_HOLD] = {.run = op_put_object_legal_hold, .writes = true},
    [S3_OP_RESTORE_OBJECT] = {.run = op_restore_object},
    [S3_OP_GET_BUCKET_WEBSITE] = {.run = op_get_bucket_website},
    [S3_OP_PUT_BUCKET_WEBSITE] = {.run = op_put_bucket_website, .configures = true},
    [S3_OP_DELETE_BUCKET_WEBSITE] = {.run = op_delete_bucket_website, .configures = true},
    [S3_OP_GET_BUCKET_REPLICATION] = {.run = op_get_bucket_replication},
    [S3_OP_PUT_BUCKET_REPLICATION] = {.run = op_put_bucket_replication},
    [S3_OP_DELETE_BUCKET_REPLICATION] = {.run = op_delete_bucket_replication},
    [S3_OP_GET_REPLICATION_METRICS] = {.run = op_get_replication_metrics},
    [S3_OP_RESET_REPLICATION] = {.run = op_reset_replication},
    [S3_OP_GET_REPLICATION_RESET] = {.run = op_get_replication_reset},
    [S3_OP_GET_REPLICATION_PEER] = {.run = op_get_replication_peer},
    [S3_OP_REPLICATE_OBJECT] = {.run = op_replicate_object}, /* it checks the space itself */
    [S3_OP_GET_PUBLIC_ACCESS_BLOCK] = {.run = op_get_public_access_block},
    [S3_OP_PUT_PUBLIC_ACCESS_BLOCK] = {.run = op_put_public_access_block, .configures = true},
    [S3_OP_DELETE_PUBLIC_ACCESS_BLOCK] = {.run = op_delete_public_access_block, .configures = true},
    [S3_OP_GET_BUCKET_OWNERSHIP] = {.run = op_get_bucket_ownership},
    [S3_OP_PUT_BUCKET_OWNERSHIP] = {.run = op_put_bucket_ownership, .configures = true},
    [S3_OP_DELETE_BUCKET_OWNERSHIP] = {.run = op_delete_bucket_ownership, .configures = true},
    [S3_OP_GET_BUCKET_NOTIFICATION] = {.run = op_get_bucket_notification},
    [S3_OP_PUT_BUCKET_NOTIFICATION] = {.run = op_put_bucket_notification, .configures = true},
    [S3_OP_LISTEN_BUCKET] = {.run = op_listen_notification},
    [S3_OP_LISTEN_SERVICE] = {.run = op_listen_notification},
    [S3_OP_GET_BUCKET_LOGGING] = {.run = op_not_configured},
    [S3_OP_PUT_BUCKET_LOGGING] = {.run = op_put_fixed_setting},
    [S3_OP_GET_BUCKET_REQUEST_PAYMENT] = {.run = op_not_configured},
    [S3_OP_PUT_BUCKET_REQUEST_PAYMENT] = {.run = op_put_fixed_setting},
    [S3_OP_GET_BUCKET_ACCELERATE] = {.run = op_not_configured},
    [S3_OP_PUT_BUCKET_ACCELERATE] = {.run = op_put_fixed_setting},
};

/* All that the alias of a snapshot allows. Its context->bucket is the live bucket, so a handler may
 * be listed only if it looks up objects through the snapshot and changes nothing (I257). */
static operation_fn *const of_snapshots[S3_OP_END] = {
    [S3_OP_HEAD_BUCKET] = op_head_bucket,
    [S3_OP_GET_BUCKET_LOCATION] = op_get_bucket_location,
    [S3_OP_LIST_OBJECTS] = op_list_objects,
    [S3_OP_LIST_OBJECTS_V2] = op_list_objects_v2,
    [S3_OP_LIST_OBJECT_VERSIONS] = op_list_object_versions,
    [S3_OP_LIST_MULTIPART_UPLOADS] = op_list_multipart_uploads,
    [S3_OP_GET_OBJECT] = op_get_object,
    [S3_OP_HEAD_OBJECT] = op_get_object,
    [S3_OP_GET_OBJECT_ATTRIBUTES] = op_get_object_attributes,
    [S3_OP_GET_OBJECT_TAGGING] = op_get_object_tagging,
    [S3_OP_GET_BUCKET_ACL] = op_get_acl,
    [S3_OP_GET_OBJECT_ACL] = op_get_acl,
    [S3_OP_PREFLIGHT_BUCKET] = op_preflight,
    [S3_OP_PREFLIGHT_OBJECT] = op_preflight,
    [S3_OP_GET_BUCKET_REPLICATION] = op_not_configured,
    [S3_OP_GET_BUCKET_TAGGING] = op_not_configured,
    [S3_OP_GET_BUCKET_CORS] = op_not_configured,
    [S3_OP_GET_BUCKET_POLICY] = op_not_configured,
    [S3_OP_GET_BUCKET_POLICY_STATUS] = op_not_configured,
    [S3_OP_GET_BUCKET_LIFECYCLE] = op_not_configured,
    [S3_OP_GET_BUCKET_ENCRYPTION] = op_not_configured,
    [S3_OP_GET_BUCKET_WEBSITE] = op_not_configured,
    [S3_OP_GET_BUCKET_OWNERSHIP] = op_not_configured,
    [S3_OP_GET_OBJECT_LOCK] = op_not_configured,
    [S3_OP_GET_PUBLIC_ACCESS_BLOCK] = op_not_configured,
    [S3_OP_GET_BUCKET_VERSIONING] = op_not_configured,
    [S3_OP_GET_BUCKET_NOTIFICATION] = op_not_configured,
    [S3_OP_GET_BUCKET_LOGGING] = op_not_configured,
    [S3_OP_GET_BUCKET_REQUEST_PAYMENT] = op_not_configured,
    [S3_OP_GET_BUCKET_ACCELERATE] = op_not_configured,
};

static bool names_snapshot(const struct context *context)
{
    return s3_bucket_is_alias(s3_request_bucket(context->request));
}

/* It does not depend on the snapshot or the caller, and therefore reveals nothing. */
static enum s3_error check_snapshot_operation(struct context *context)
{
    enum s3_operation operation = s3_request_operation(context->request);
    if (of_snapshots[operation] != NULL)
        return S3_OK;
    if (operation == S3_OP_CREATE_BUCKET)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_BUCKET_NAME,
                           "cannot create the bucket: its suffix is reserved for snapshots");
    (void)snprintf(context->failure.allow, sizeof context->failure.allow,
                   "GET, HEAD"); /* it fits */
    return S3_FAIL_SAY(
        &context->failure, S3_METHOD_NOT_ALLOWED,
        "cannot perform %s on a snapshot: it can only be listed, read and copied from",
        s3_operation_name(operation));
}

const struct operation *dispatch_find(enum s3_operation operation)
{
    assert(operation < S3_OP_END);
    return &table[operation];
}

enum s3_error dispatch_admit(struct io *io, struct context *context)
{
    struct storage_client *storage = context->gateway->options.storage;
    const struct operation *operation = dispatch_find(s3_request_operation(context->request));
    if (names_snapshot(context))
        TRY(check_snapshot_operation(context));
    TRY(authorize_request(io, context));
    if (operation->run == NULL)
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED, "%s is not implemented.",
                           s3_operation_name(s3_request_operation(context->request)));
    if (operation->configures)
        TRY(read_only_check_site(io, context));
    else if (!operation->writes)
        TRY(read_only_check_read(io, context));
    if (operation->writes) { /* the bucket and key of a form are found later, by its handler */
        TRY(read_only_check(io, context));
        TRY(minio_names_check_write(io, context, s3_request_key(context->request)));
    }
    /* Below the reserve deletes and reads go on, and what was begun may be completed. */
    if (operation->grows) {
        TRY(authorize_growth(io, context));
        TRY(s3_error_from(storage_await_space(io, storage), "space"));
    }
    if (operation->frees)
        storage_expect_space(io, storage);
    return S3_OK;
}

enum s3_error dispatch_handle(struct io *io, struct context *context, void *argument)
{
    (void)argument;
    enum s3_operation operation = s3_request_operation(context->request);
    return (names_snapshot(context) ? of_snapshots[operation] : table[operation].run)(io, context);
}
