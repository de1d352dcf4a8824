/* See s3_control.h. Source: Amazon S3 API Reference, "Actions", Amazon S3 Control. */
#include "s3_control.h"

#include "access.h"
#include "base/array.h"
#include "base/compare.h"
#include "bucket_request.h"
#include "caller.h"
#include "decision.h"
#include "gateway/access_edit.h"
#include "public_access.h"
#include "rate_check.h"
#include "read_only.h"
#include "s3/admin_request.h"
#include "s3/json_fields.h"
#include "s3/name.h"
#include "s3/tagging.h"
#include "xml_body.h"

#define VERSION_PATH "/v20180820/"
#define TAGS_PATH VERSION_PATH "tags/arn:aws:s3:::"
#define BLOCK_PATH VERSION_PATH "configuration/publicAccessBlock"
#define ACCOUNT_HEADER "x-amz-account-id"

enum { ATTEMPTS_MAX = 16 };

bool s3_control_is_requested(const struct s3_head *head)
{
    struct slice path = head->target;
    if (!slice_starts_with(path, SLICE_LITERAL("/"))) { /* the absolute form (RFC 9112 §3.2.2) */
        path = slice_skip(path, slice_find(path, '/') + strlen("//"));
        path = slice_skip(path, slice_find(path, '/'));
    }
    return slice_starts_with(path, SLICE_LITERAL(VERSION_PATH)) &&
           s3_head_find(head, ACCOUNT_HEADER) != NULL;
}

static struct xml_writer begin(struct bytes *document, const char *root)
{
    bytes_append_text(document, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    struct xml_writer xml = xml_fragment(document);
    xml_open_with(&xml, root, "xmlns=\"http://awss3control.amazonaws.com/doc/2018-08-20/\"");
    return xml;
}

/* On context->bucket, which can be none. `tags` are those that it is to have. */
static enum s3_error require(struct io *io, struct context *context, const char *action,
                             const char *synonym, struct slice tags)
{
    struct request_details details = {.has_tags = true, .tags = tags};
    AUTO_VALUE(policy_values)
    values = decision_values(io, context, &context->bucket, S3_KEYS_BUCKET_REQUEST_TAGS, &details);
    struct s3_policy_question question = decision_question(&values, action);
    struct decision decision;
    question.synonym = synonym;
    TRY(decision_make(&question, &decision));
    return decision.allowed ? S3_OK : decision_refuse(&question, &decision);
}

/* --- the tags of a bucket, which the actions of the S3 API govern too --- */

struct tag_list {
    struct bytes encoded;
    struct tag of[2 * TAG_BUCKET_COUNT_MAX];
    uint32_t count;
};

static void tag_list_deinit(struct tag_list *list)
{
    bytes_deinit(&list->encoded);
}

static enum s3_error read_tags(struct io *io, struct context *context, struct tag_list *list)
{
    list->encoded.max = META_BUCKET_CONFIG_BYTES_MAX;
    enum err err = meta_bucket_config_find(io, context->gateway->options.meta, context->bucket.id,
                                           BUCKET_CONFIG_TAGS, &list->encoded);
    TRY(s3_error_from(err == ERR_NOT_FOUND ? OK : err, "bucket tags"));
    return s3_error_from(tags_decode(bytes_slice(&list->encoded), list->of, &list->count), "tags");
}

static enum s3_error list_tags(struct io *io, struct context *context)
{
    AUTO_VALUE(tag_list) tags = {0};
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    TRY(require(io, context, "s3:GetBucketTagging", "s3:ListTagsForResource", SLICE_LITERAL("")));
    TRY(read_tags(io, context, &tags));
    struct xml_writer xml = begin(&document, "ListTagsForResourceResult");
    xml_open(&xml, "Tags");
    for (uint32_t i = 0; i < tags.count; i++) {
        xml_open(&xml, "Tag");
        xml_element(&xml, "Key", tags.of[i].key);
        xml_element(&xml, "Value", tags.of[i].value);
        xml_close(&xml);
    }
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

static void merge_tags(struct tag_list *tags, struct body_tagging given, bool removes)
{
    for (const struct tag *tag = given.tags; tag < given.tags + given.tag_count; tag++) {
        uint32_t at = 0;
        while (at < tags->count && !slice_equal(tags->of[at].key, tag->key))
            at++;
        if (!removes) {
            tags->of[at] = *tag;
            tags->count += at == tags->count;
        } else if (at < tags->count) {
            memmove(&tags->of[at], &tags->of[at + 1], (--tags->count - at) * sizeof *tag);
        }
    }
}

/* The complete set is what a condition on s3:PutBucketTagging expects. */
static enum s3_error change_tags(struct io *io, struct context *context, struct body_tagging given,
                                 bool removes)
{
    const char *synonym = removes ? "s3:UntagResource" : "s3:TagResource";
    TRY(tags_check(given.tags, given.tag_count, TAG_BUCKET_COUNT_MAX, &context->failure));
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        AUTO_VALUE(tag_list) tags = {0};
        AUTO_VALUE(bytes) result = {.max = 2 * TAGS_BYTES_MAX};
        TRY(read_tags(io, context, &tags));
        merge_tags(&tags, given, removes);
        tags_encode(&result, tags.of, MIN(tags.count, (uint32_t)TAG_BUCKET_COUNT_MAX));
        TRY(require(io, context, "s3:PutBucketTagging", synonym, bytes_slice(&result)));
        TRY(tags_check(tags.of, tags.count, TAG_BUCKET_COUNT_MAX, &context->failure));
        TRY(read_only_check_site(io, context));
        enum err err = meta_bucket_config_replace(io, context->gateway->options.meta,
                                                  context->bucket.id, BUCKET_CONFIG_TAGS,
                                                  bytes_slice(&tags.encoded), bytes_slice(&result));
        if (err == ERR_PRECONDITION)
            continue;
        TRY(context_written(context, &(struct write_conditions){0}, err, "bucket tags"));
        return context_respond_empty(io, context, 204);
    }
    return S3_FAIL(S3_SLOW_DOWN, "the tags keep changing");
}

static enum s3_error add_tags(struct io *io, struct context *context)
{
    AUTO(body_parser) parser = NULL;
    const struct body *body = NULL;
    TRY(xml_body_read(io, context, BODY_TAG_RESOURCE, &parser, &body));
    return change_tags(io, context, body->tagging, false);
}

static enum s3_error remove_tags(struct io *io, struct context *context)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX + 1];
    uint32_t count = 0;
    for (; count < COUNT_OF(tags); count++) {
        tags[count] = (struct tag){s3_request_query_at(context->request, "tagKeys", count),
                                   SLICE_LITERAL("")};
        if (tags[count].key.data == NULL)
            break;
    }
    if (count == 0)
        return S3_FAIL_SAY(&context->failure, S3_INVALID_ARGUMENT, "tagKeys is required.");
    return change_tags(io, context, (struct body_tagging){.tags = tags, .tag_count = count}, true);
}

/* --- the public access block of the caller's account --- */

/* It shows what is in force, so also what the operator has imposed. */
static enum s3_error get_block(struct io *io, struct context *context)
{
    json_auto_t *record = NULL;
    AUTO_VALUE(bytes) document = {.max = CONTEXT_DOCUMENT_BYTES_MAX};
    TRY(require(io, context, "s3:GetAccountPublicAccessBlock", NULL, SLICE_LITERAL("")));
    TRY(s3_error_from(
        account_load(io, context->gateway->options.meta, caller_account(context), &record),
        "account"));
    if (json_object_get(record, "public_access") == NULL && !flag_of(record, "block_public"))
        return S3_FAIL(S3_NO_SUCH_PUBLIC_ACCESS_BLOCK, "of the account");
    struct xml_writer xml = begin(&document, "PublicAccessBlockConfiguration");
    public_access_write(&xml, account_public_access(record));
    xml_finish(&xml);
    return context_respond_xml(io, context, 200, &document);
}

static enum s3_error set_block(struct io *io, struct context *context, const uint8_t *bits)
{
    struct access_editor editor = access_editor_of(io, context->gateway);
    struct account_id account = *caller_account(context);
    json_auto_t *record = NULL;
    context->change.max = 256;
    bytes_append_format(&context->change, "/s3control/%s?account=%s&bits=%d", context->action,
                        account.number, bits != NULL ? *bits : 0);
    TRY(require(io, context, "s3:PutAccountPublicAccessBlock", NULL, SLICE_LITERAL("")));
    TRY(read_only_check_site(io, context));
    TRY(s3_error_from(account_load(io, editor.meta, &account, &record), "account"));
    if (flag_of(record, "block_public") && (bits == NULL || *bits != PUBLIC_ACCESS_ALL))
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "The operator blocks all public access to this account.");
    enum err err = access_account_block(&editor, &account, bits);
    if (err == ERR_UNSUPPORTED)
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED, "%s", editor.cause);
    TRY(s3_error_from(err, "account"));
    return context_respond_empty(io, context, 200);
}

static enum s3_error put_block(struct io *io, struct context *context)
{
    AUTO(body_parser) parser = NULL;
    const struct body *body = NULL;
    uint8_t stored[PUBLIC_ACCESS_BYTES];
    TRY(xml_body_read(io, context, BODY_PUBLIC_ACCESS_BLOCK, &parser, &body));
    public_access_encode(&body->public_access_block, stored);
    uint8_t bits = public_access_decode(slice_of(stored, sizeof stored));
    return set_block(io, context, &bits);
}

static enum s3_error delete_block(struct io *io, struct context *context)
{
    return set_block(io, context, NULL);
}

/* --- requests --- */

static const struct route {
    const char *name;
    enum s3_method method;
    bool has_bucket;
    operation_fn *run;
} ROUTES[] = {
    {"ListTagsForResource", S3_GET, true, list_tags},
    {"TagResource", S3_POST, true, add_tags},
    {"UntagResource", S3_DELETE, true, remove_tags},
    {"GetAccountPublicAccessBlock", S3_GET, false, get_block},
    {"PutAccountPublicAccessBlock", S3_PUT, false, put_block},
    {"DeleteAccountPublicAccessBlock", S3_DELETE, false, delete_block},
};

static const struct route *find_route(const struct s3_request *request)
{
    struct slice path = s3_request_path(request);
    for (const struct route *route = ROUTES; route < ROUTES + COUNT_OF(ROUTES); route++) {
        if (route->method == s3_request_method(request) &&
            (route->has_bucket ? slice_starts_with(path, SLICE_LITERAL(TAGS_PATH))
                               : slice_equal_text(path, BLOCK_PATH)))
            return route;
    }
    return NULL;
}

static enum s3_error enter_bucket(struct io *io, struct context *context)
{
    struct slice name = slice_skip(s3_request_path(context->request), strlen(TAGS_PATH));
    if (!s3_bucket_name_valid(name))
        return S3_FAIL(S3_INVALID_BUCKET_NAME, "bucket name bytes=%zu", name.bytes);
    return context_find_bucket(io, context, name, &context->bucket);
}

enum s3_error s3_control_serve(struct io *io, struct context *context)
{
    TRY(s3_request_new_control(&context->exchange->head, &context->failure, &context->request));
    const struct route *route = find_route(context->request);
    context->action = route != NULL ? route->name : "S3Control";
    if (s3_request_credential(context->request)->kind != S3_AUTH_V4_HEADER)
        return S3_FAIL_SAY(
            &context->failure, S3_ACCESS_DENIED,
            "A request to S3 Control must have a Signature Version 4 in its headers.");
    TRY(access_authenticate(io, context));
    TRY(rate_check_user(io, context));
    if (route == NULL)
        return S3_FAIL_SAY(&context->failure, S3_NOT_IMPLEMENTED,
                           "Of S3 Control, only the tags of buckets and the public access block "
                           "are implemented.");
    const char *number = caller_account(context)->number;
    if (!slice_equal_text(s3_request_header(context->request, ACCOUNT_HEADER), number))
        return S3_FAIL_SAY(&context->failure, S3_ACCESS_DENIED,
                           "The account id must be that of the caller, which is %s.", number);
    if (route->has_bucket)
        TRY(enter_bucket(io, context));
    return route->run(io, context);
}
