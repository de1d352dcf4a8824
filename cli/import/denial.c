/* See denial.h. */
#include "denial.h"

#include "base/mem.h"
#include "s3/policy_operation.h"

static const char *action_of(const struct service *service, const struct remote_request *request,
                             enum s3_operation operation)
{
    const char *action = s3_operation_policy(operation)->action;
    if (!service->is_minio)
        return action != NULL && remote_request_has(request, "versionId")
                   ? s3_action_of_version(action)
                   : action;
    /* MinIO has no actions for the settings that it only pretends to have. */
    bool is_pretended =
        operation == S3_OP_GET_BUCKET_WEBSITE || operation == S3_OP_GET_BUCKET_LOGGING;
    return is_pretended ? "s3:GetBucketPolicy" : action;
}

/* Other codes, such as SignatureDoesNotMatch, are not about permissions. HEAD has no code. */
static bool lacks_permission(const struct remote *remote)
{
    return remote->code[0] == '\0' || strcmp(remote->code, "AccessDenied") == 0;
}

static char *remedy_of(const struct remote *remote, const struct remote_request *request,
                       const char *action)
{
    if (action == NULL || !lacks_permission(remote))
        return NULL;
    if (!remote->service->writable)
        return mem_format("; allow %s for SHALE_IMPORT_ACCESS_KEY", action);
    if (request->bucket == NULL)
        return NULL;
    return mem_format("; if a Deny in the destination's bucket policy covers %s, delete that "
                      "policy and import again with --final, which copies the source's",
                      action);
}

enum err denial_explain(struct remote *remote, const struct remote_request *request,
                        const char *reason)
{
    enum s3_operation operation = remote_request_operation(request);
    bool is_admin = request->admin_operation != NULL;
    AUTO_STRING admin_action = is_admin ? mem_format("admin:%s", request->admin_operation) : NULL;
    AUTO_STRING remedy = remedy_of(
        remote, request, is_admin ? admin_action : action_of(remote->service, request, operation));
    return remote_fail(remote, ERR_INVALID, "the %s responded 403 to %s%s%s%s%s",
                       remote->service->role,
                       is_admin ? request->admin_operation : s3_operation_name(operation),
                       reason[0] != '\0' ? " (" : "", reason, reason[0] != '\0' ? ")" : "",
                       remedy != NULL ? remedy : "");
}
