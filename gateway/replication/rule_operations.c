/* GetBucketReplication, PutBucketReplication and DeleteBucketReplication. */
#include "rule_operations.h"

#include "authorize.h"
#include "base/mem.h"
#include "gateway/replication_rules.h"
#include "xml_body.h"

#define NEEDS_VERSIONING                                                                           \
    "Versioning must be 'Enabled' on the bucket to apply a replication configuration."

enum s3_error replication_s3_error(struct context *context, enum err err)
{
    if (err == ERR_INVALID)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST, NEEDS_VERSIONING);
    if (err == ERR_LIMIT)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_REQUEST, REPLICATION_TOO_LARGE);
    if (err == ERR_PRECONDITION)
        return S3_FAIL(S3_OPERATION_ABORTED, "replication configuration");
    return context_written(context, &(struct write_conditions){0}, err,
                           "replication configuration");
}

static bool is_from_minio_go(const struct context *context)
{
    AUTO_STRING agent = slice_to_text(s3_request_header(context->request, "user-agent"));
    return strstr(agent, " minio-go/") != NULL;
}

enum s3_error op_get_bucket_replication(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(replication_draft) draft = NULL;
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    enum err err =
        replication_draft_load(io, context->gateway->options.meta, context->bucket.id, &draft);
    if (err == OK)
        err = replication_rules_write(&draft->config, is_from_minio_go(context), &document);
    if (err == ERR_NOT_FOUND) {
        s3_failure_add(&context->failure, "BucketName", slice_of_text(context->bucket.name));
        return S3_FAIL(S3_REPLICATION_CONFIGURATION_NOT_FOUND, "bucket=%s", context->bucket.name);
    }
    TRY(s3_error_from(err, "replication configuration"));
    return context_respond_xml(io, context, 200, &document);
}

struct replacement {
    struct context *context;
    const struct s3_replication *document; /* NULL: no rules */
    enum s3_error error;
};

/* Otherwise whoever can delete a bucket's versions and put its rules could destroy the copy too. */
static enum s3_error authorize_deletions(struct io *io, struct context *context)
{
    bool is_administrator = false;
    TRY(authorize_administrator(io, context, &is_administrator));
    if (is_administrator)
        return S3_OK;
    return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                       "Only an administrator (admin:*) can enable DeleteReplication, or change "
                       "the rules of a target for which it stays enabled.");
}

/* MinIO's clients expect the targets that they have created to end with the configuration. Nobody
 * but an administrator could define them again. */
static enum s3_error remove_dependent_targets(struct io *io, struct context *context,
                                              struct replication_draft *draft)
{
    bool is_administrator = false;
    TRY(authorize_administrator(io, context, &is_administrator));
    for (uint32_t i = draft->config.link_count; is_administrator && i-- > 0;) {
        struct replication_target target;
        if (replication_link_is_shown(&draft->config.links[i], &target) && target.ends_with_rules)
            replication_draft_remove_link(draft, draft->config.links[i].id);
    }
    return S3_OK;
}

static enum err replace(struct io *io, struct replication_draft *draft, void *argument)
{
    struct replacement *replacement = argument;
    struct context *context = replacement->context;
    AUTO_FREE struct replication_config *before = mem_new(struct replication_config);
    *before = draft->config;
    enum s3_error error =
        replication_rules_replace(draft, replacement->document, &context->failure);
    if (error == S3_OK && replication_rules_change_deletions(before, &draft->config))
        error = authorize_deletions(io, context);
    if (error == S3_OK && replacement->document == NULL)
        error = remove_dependent_targets(io, context, draft);
    replacement->error = error;
    return error == S3_OK ? OK : ERR_INVALID;
}

static enum s3_error replace_rules(struct io *io, struct context *context,
                                   const struct s3_replication *document)
{
    struct replacement replacement = {.context = context, .document = document};
    enum err err =
        replication_change(io, context->gateway, context->bucket.id, replace, &replacement, NULL);
    TRY(replacement.error);
    return replication_s3_error(context, err);
}

enum s3_error op_put_bucket_replication(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    AUTO(body_parser) parser = NULL;
    const struct body *body;
    TRY(xml_body_read(io, context, BODY_REPLICATION, &parser, &body));
    TRY(replace_rules(io, context, &body->replication));
    return context_respond_empty(io, context, 200);
}

enum s3_error op_delete_bucket_replication(struct io *io, struct context *context)
{
    TRY(context_bucket(io, context));
    TRY(replace_rules(io, context, NULL));
    /* minio-go takes Amazon's 204 for a failure. */
    return context_respond_empty(io, context, is_from_minio_go(context) ? 200 : 204);
}
