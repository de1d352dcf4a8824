/* See policy_values.h. */
#include "policy_values.h"

#include "base/mem.h"
#include "bucket_region.h"
#include "caller.h"
#include "gateway/permissions.h"
#include "policy_claims.h"
#include "s3/date.h"
#include "s3/tagging.h"
#include "sse_envelope.h"
#include "upload_text.h"
#include "version_id.h"

#include <inttypes.h>

enum { TEXT_BYTES_MAX = 512, DAY_MS = 24 * 3600 * 1000 };
#define ABSENT slice_of(NULL, 0)

struct policy_text {
    struct policy_text *next;
    enum s3_key_source source;
    struct bytes text;
};

void policy_values_deinit(struct policy_values *values)
{
    bytes_deinit(&values->request_tags);
    bytes_deinit(&values->object_tags);
    bytes_deinit(&values->bucket_tags);
    bytes_deinit(&values->aliases);
    upload_free(TAKE(values->upload));
    while (values->texts != NULL) {
        struct policy_text *text = values->texts;
        values->texts = text->next;
        bytes_deinit(&text->text);
        mem_free(text);
    }
}

bool policy_values_found(struct policy_values *values, enum err err, const char *what)
{
    if (err != OK && err != ERR_NOT_FOUND)
        values->error = s3_error_from(err, what);
    return err == OK;
}

/* Operations treat an empty header as a missing one. */
static struct slice header(const struct policy_values *values, const char *name)
{
    struct slice value = s3_request_header(values->context->request, name);
    return value.bytes > 0 ? value : ABSENT;
}

static struct slice optional(const char *text)
{
    return text == NULL || text[0] == '\0' ? ABSENT : slice_of_text(text);
}

/* --- multipart uploads --- */

bool policy_values_are_inherited(const struct policy_values *values)
{
    enum s3_operation operation = s3_request_operation(values->context->request);
    return operation == S3_OP_UPLOAD_PART || operation == S3_OP_UPLOAD_PART_COPY ||
           operation == S3_OP_COMPLETE_MULTIPART_UPLOAD || values->details->renamed != NULL;
}

const struct upload *policy_values_upload(struct policy_values *values)
{
    const struct context *context = values->context;
    const struct object *renamed = values->details->renamed;
    uint64_t id;
    if (!values->has_upload && renamed != NULL) {
        struct upload upload = {.tags = renamed->tags,
                                .storage_class = renamed->storage_class,
                                .encryption = renamed->encryption};
        values->upload = mem_copy(&upload, sizeof upload);
    } else if (!values->has_upload &&
               upload_text_parse(s3_request_query(context->request, "uploadId"), &id)) {
        (void)policy_values_found(values,
                                  meta_upload_find(values->io, context->gateway->options.meta,
                                                   values->bucket->id, values->details->key, id,
                                                   &values->upload),
                                  "upload lookup"); /* else it stays NULL */
    }
    values->has_upload = true;
    return values->upload;
}

/* --- tags --- */

struct slice policy_values_request_tags(struct policy_values *values)
{
    if (values->details->has_tags)
        return values->details->tags;
    if (policy_values_are_inherited(values))
        return policy_values_upload(values) == NULL ? ABSENT : values->upload->tags;
    enum s3_operation operation = s3_request_operation(values->context->request);
    if (operation == S3_OP_COPY_OBJECT &&
        !slice_equal_text(header(values, "x-amz-tagging-directive"), "REPLACE"))
        return ABSENT;
    if (!values->has_request_tags) {
        values->has_request_tags = true;
        values->request_tags.max = TAGS_BYTES_MAX;
        if (tags_from_header(header(values, "x-amz-tagging"), NULL, &values->request_tags) != S3_OK)
            bytes_clear(&values->request_tags); /* the operation refuses it */
    }
    return bytes_slice(&values->request_tags);
}

static struct slice object_tags(struct policy_values *values)
{
    static const struct version_ref latest = {.choice = VERSION_LATEST};
    const struct request_details *details = values->details;
    if (details->object != NULL)
        return details->object->tags;
    if (!values->has_object_tags && details->key.bytes > 0) {
        AUTO(object) object = NULL;
        values->has_object_tags = true;
        values->object_tags.max = META_TAGS_BYTES_MAX;
        enum err err = version_id_find(
            values->io, values->context->gateway->options.meta, NULL, values->bucket, details->key,
            details->version != NULL ? *details->version : latest, false, &object);
        if (policy_values_found(values, err, "object tags"))
            bytes_append(&values->object_tags, object->tags);
    }
    return bytes_slice(&values->object_tags);
}

static struct slice bucket_tags(struct policy_values *values)
{
    const struct slice *former = former_bucket_setting(values->former, BUCKET_CONFIG_TAGS);
    if (former != NULL)
        return *former;
    if (!values->has_bucket_tags && values->bucket->id != 0) {
        values->has_bucket_tags = true;
        values->bucket_tags.max = META_BUCKET_CONFIG_BYTES_MAX;
        enum err err = context_bucket_config(values->io, values->context, values->bucket->id,
                                             BUCKET_CONFIG_TAGS, &values->bucket_tags);
        (void)policy_values_found(values, err, "bucket tags"); /* else there are none */
    }
    return bytes_slice(&values->bucket_tags);
}

static uint32_t decode_tags(struct policy_values *values, struct slice encoded,
                            struct tag out_tags[TAG_BUCKET_COUNT_MAX])
{
    uint32_t count = 0;
    return policy_values_found(values, tags_decode(encoded, out_tags, &count), "stored tags")
               ? count
               : 0;
}

/* `name` is a condition key that continues with the tag's key. */
static struct slice tag_value(struct policy_values *values, struct slice encoded, struct slice name)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX];
    uint32_t count = decode_tags(values, encoded, tags);
    for (uint32_t i = 0; i < count; i++)
        if (slice_equal(tags[i].key, slice_skip(name, slice_find(name, '/') + 1)))
            return tags[i].value.bytes > 0 ? tags[i].value : SLICE_LITERAL("");
    return ABSENT;
}

static struct slice request_tag_key(struct policy_values *values, uint32_t index)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX];
    uint32_t count = decode_tags(values, policy_values_request_tags(values), tags);
    return index < count ? tags[index].key : ABSENT;
}

/* --- object lock --- */

/* The lock that a body or an upload holds; NULL: the headers say. */
static const struct object_lock *parsed_lock(struct policy_values *values)
{
    static const struct object_lock none = {.mode = LOCK_NONE};
    if (!policy_values_are_inherited(values))
        return values->details->lock;
    return policy_values_upload(values) == NULL ? &none : &values->upload->protection.lock;
}

static struct slice lock_mode(struct policy_values *values)
{
    const struct object_lock *lock = parsed_lock(values);
    if (lock == NULL)
        return header(values, "x-amz-object-lock-mode");
    return lock->mode == LOCK_NONE
               ? ABSENT
               : slice_of_text(lock->mode == LOCK_COMPLIANCE ? "COMPLIANCE" : "GOVERNANCE");
}

static struct slice legal_hold(struct policy_values *values)
{
    const struct object_lock *lock = parsed_lock(values);
    if (lock == NULL)
        return header(values, "x-amz-object-lock-legal-hold");
    if (lock->hold)
        return SLICE_LITERAL("ON");
    return policy_values_are_inherited(values) ? ABSENT : SLICE_LITERAL("OFF");
}

static bool retain_until(struct policy_values *values, uint64_t *out_ms)
{
    const struct object_lock *lock = parsed_lock(values);
    if (lock == NULL)
        return s3_date_parse_extended(header(values, "x-amz-object-lock-retain-until-date"),
                                      out_ms);
    *out_ms = lock->until_ms;
    return lock->mode != LOCK_NONE;
}

/* Rounded up, so that a limit of N days allows no more than N days. */
static void append_retention_days(struct policy_values *values, struct bytes *out)
{
    uint64_t until_ms;
    if (!retain_until(values, &until_ms))
        return;
    uint64_t from_ms = values->upload != NULL ? values->upload->created_ms : values->now_ms;
    uint64_t left_ms = until_ms > from_ms ? until_ms - from_ms : 0;
    bytes_append_format(out, "%" PRIu64, (left_ms + DAY_MS - 1) / DAY_MS);
}

/* --- the caller and the connection --- */

static const char *auth_type(const struct context *context)
{
    if (context->proof.auth_type != NULL)
        return context->proof.auth_type;
    switch (s3_request_credential(context->request)->kind) {
    case S3_AUTH_V4_HEADER:
    case S3_AUTH_V2_HEADER:
        return AUTH_TYPE_HEADER;
    case S3_AUTH_V4_QUERY:
    case S3_AUTH_V2_QUERY:
        return AUTH_TYPE_QUERY;
    case S3_AUTH_V4_FORM:
    case S3_AUTH_V2_FORM:
        return "POST";
    case S3_AUTH_ANONYMOUS:
        break;
    }
    return NULL;
}

static const char *signature_version(const struct context *context)
{
    enum s3_auth_kind kind = s3_request_credential(context->request)->kind;
    if (kind == S3_AUTH_ANONYMOUS)
        return context->proof.signature_version;
    return s3_auth_is_v2(kind) ? "AWS" : "AWS4-HMAC-SHA256";
}

static const char *principal_type(const struct context *context)
{
    if (caller_has_role(context))
        return "AssumedRole";
    return context->is_root ? "Account" : caller_is_known(context) ? "User" : "Anonymous";
}

static struct slice principal_tag(const struct context *context, struct slice key)
{
    const json_t *tags =
        context->permissions != NULL ? permissions_tags(context->permissions) : NULL;
    return optional(json_string_value(json_object_getn(tags, (const char *)key.data, key.bytes)));
}

/* The fields of a form replace its headers, but these still describe the client. */
static struct slice client_header(const struct context *context, const char *name)
{
    if (s3_request_operation(context->request) != S3_OP_POST_OBJECT)
        return s3_request_header(context->request, name);
    const struct s3_header *found = s3_head_find(s3_request_head(context->request), name);
    return found == NULL ? ABSENT : slice_trim(found->value);
}

static struct slice region(const struct policy_values *values)
{
    struct slice own = optional(values->context->gateway->options.s3.region);
    if (own.bytes > 0)
        return own;
    struct slice asked = values->details->location_constraint;
    return asked.bytes > 0 ? asked : slice_of_text(bucket_region(values->bucket));
}

/* --- values that have to be formatted --- */

static void append_time(uint64_t ms, struct bytes *out)
{
    char text[S3_DATE_EXTENDED_CHARS + 1];
    s3_date_format_extended(ms, text);
    bytes_append_text(out, text);
}

/* When the request arrived, so that the signature of a slow write has not aged by its commit. */
static uint64_t signature_age_ms(const struct policy_values *values, uint64_t signed_ms)
{
    uint64_t started_ns = values->context->exchange->started_ns;
    uint64_t running_ms = started_ns != 0 ? (io_now_ns(values->io) - started_ns) / IO_NS_PER_MS : 0;
    return values->now_ms > signed_ms + running_ms ? values->now_ms - signed_ms - running_ms : 0;
}

/* Appends nothing if the key is absent. */
static void format(struct policy_values *values, enum s3_key_source source, struct bytes *out)
{
    const struct context *context = values->context;
    const struct version_ref *version = values->details->version;
    uint64_t signed_ms = context->proof.auth_type != NULL ? context->proof.signed_ms
                                                          : s3_request_signed_ms(context->request);
    uint64_t until_ms;
    if (source == S3_KEY_CURRENT_TIME)
        append_time(values->now_ms, out);
    else if (source == S3_KEY_EPOCH_TIME)
        bytes_append_format(out, "%" PRIu64, values->now_ms / 1000);
    else if (source == S3_KEY_SIGNATURE_AGE && signed_ms != 0)
        bytes_append_format(out, "%" PRIu64, signature_age_ms(values, signed_ms));
    else if (source == S3_KEY_RETAIN_UNTIL && retain_until(values, &until_ms))
        append_time(until_ms, out);
    else if (source == S3_KEY_TOKEN_ISSUE_TIME && context->session.kind != SESSION_NONE)
        append_time(context->session.issued_ms, out);
    else if (source == S3_KEY_IF_MATCH)
        bytes_append_format(out, "\"%s\"", etag_of_object(&values->upload->conditions.etag).text);
    else if (source == S3_KEY_RETENTION_DAYS)
        append_retention_days(values, out);
    else if (source == S3_KEY_VERSION_ID && version != NULL && version->choice != VERSION_LATEST)
        bytes_append_text(out,
                          version_id_of(version->choice == VERSION_STAMPED, version->stamp).text);
    else if (source == S3_KEY_USER_ID && caller_is_known(context))
        caller_append_id(context, out);
    else if (source == S3_KEY_PRINCIPAL_ARN && caller_has_role(context))
        caller_append_role_arn(context, out);
    else if (source == S3_KEY_PRINCIPAL_ARN && caller_is_known(context))
        caller_append_user_arn(context, out);
}

/* Each source has its own buffer: a condition holds one value while it expands variables. */
static struct slice formatted(struct policy_values *values, enum s3_key_source source)
{
    struct policy_text *text = values->texts;
    while (text != NULL && text->source != source)
        text = text->next;
    if (text == NULL) {
        text = mem_new(struct policy_text);
        *text = (struct policy_text){
            .next = values->texts, .source = source, .text = {.max = TEXT_BYTES_MAX}};
        values->texts = text;
        format(values, source, &text->text);
        assert(!text->text.overflow);
    }
    return text->text.bytes > 0 ? bytes_slice(&text->text) : ABSENT;
}

/* --- all keys --- */

static struct slice listing_parameter(const struct policy_values *values, const char *name)
{
    if (values->probe == NULL)
        return s3_request_query(values->context->request, name);
    return strcmp(name, "prefix") == 0      ? values->probe->prefix
           : strcmp(name, "delimiter") == 0 ? values->probe->delimiter
                                            : values->probe->max_keys;
}

/* The encryption header `name` as it was sent when the upload was created. */
static struct slice encryption_header_of_upload(struct policy_values *values, const char *name)
{
    const struct upload *upload = policy_values_upload(values);
    struct sse_settings settings;
    if (upload == NULL ||
        !policy_values_found(values, sse_envelope_settings(upload->encryption, &settings),
                             "envelope") ||
        settings.by_default)
        return ABSENT;
    if (strcmp(name, SSE_HEADER) == 0)
        return optional(sse_algorithm_name(settings.mode));
    if (strcmp(name, SSE_KEY_ID_HEADER) == 0)
        return settings.key_id.bytes > 0 ? settings.key_id : ABSENT;
    return optional(settings.mode == SSE_CUSTOMER ? "AES256" : NULL);
}

/* The condition that a completion gets from its upload, which is enforced like its own. */
static enum condition_rule inherited_condition(struct policy_values *values)
{
    bool completes =
        s3_request_operation(values->context->request) == S3_OP_COMPLETE_MULTIPART_UPLOAD;
    return completes && policy_values_upload(values) != NULL ? values->upload->conditions.kind
                                                             : CONDITION_NONE;
}

/* A header that describes a new object counts when the upload is created, not on its parts. */
static struct slice sent_header(struct policy_values *values, const struct s3_policy_key *key)
{
    const char *name = key->name + strlen("s3:");
    if (key->group == S3_KEYS_IF_NONE_MATCH && header(values, name).data == NULL)
        return optional(inherited_condition(values) == CONDITION_ABSENT ? "*" : NULL);
    if (!policy_values_are_inherited(values) || (key->group & (S3_KEYS_ACL | S3_KEYS_STORAGE)) == 0)
        return header(values, name);
    if (key->source == S3_KEY_ACL)
        return optional(values->assumed_acl);
    if (slice_starts_with(slice_of_text(name), SLICE_LITERAL(SSE_HEADER)))
        return encryption_header_of_upload(values, name);
    return strcmp(name, "x-amz-storage-class") == 0 ? optional(values->assumed_storage_class)
                                                    : ABSENT;
}

static struct slice if_match(struct policy_values *values)
{
    if (s3_request_operation(values->context->request) == S3_OP_DELETE_OBJECTS)
        return values->details->if_match.bytes > 0 ? values->details->if_match : ABSENT;
    if (header(values, "if-match").data != NULL)
        return header(values, "if-match");
    enum condition_rule inherited = inherited_condition(values);
    return inherited == CONDITION_ETAG ? formatted(values, S3_KEY_IF_MATCH)
                                       : optional(inherited == CONDITION_PRESENT ? "*" : NULL);
}

static struct slice role_parameter(const struct role_request *role, const char *key)
{
    struct slice value = strcmp(key, "sts:DurationSeconds") == 0   ? role->duration_seconds
                         : strcmp(key, "sts:ExternalId") == 0      ? role->external_id
                         : strcmp(key, "sts:RoleSessionName") == 0 ? role->session_name
                                                                   : role->source_identity;
    return value.bytes > 0 ? value : ABSENT;
}

static bool creates_object(enum s3_operation operation)
{
    return operation != S3_OP_CREATE_MULTIPART_UPLOAD && operation != S3_OP_UPLOAD_PART &&
           operation != S3_OP_UPLOAD_PART_COPY;
}

static struct slice first_value(struct policy_values *values, const struct s3_policy_key *key,
                                struct slice name)
{
    const struct context *context = values->context;
    switch (key->source) {
    case S3_KEY_ABSENT:
        break;
    case S3_KEY_HEADER:
    case S3_KEY_ACL:
    case S3_KEY_GRANT:
    case S3_KEY_COPY_SOURCE:
    case S3_KEY_CONTENT_SHA256:
        return sent_header(values, key);
    case S3_KEY_STS_PARAMETER:
        return role_parameter(values->details->role, key->name);
    case S3_KEY_QUERY:
    case S3_KEY_PREFIX:
        return listing_parameter(values, key->name + strlen("s3:"));
    case S3_KEY_CURRENT_TIME:
    case S3_KEY_EPOCH_TIME:
    case S3_KEY_PRINCIPAL_ARN:
    case S3_KEY_RETAIN_UNTIL:
    case S3_KEY_RETENTION_DAYS:
    case S3_KEY_SIGNATURE_AGE:
    case S3_KEY_TOKEN_ISSUE_TIME:
    case S3_KEY_USER_ID:
    case S3_KEY_VERSION_ID:
        return formatted(values, key->source);
    case S3_KEY_AUTH_TYPE:
        return optional(auth_type(context));
    case S3_KEY_BUCKET_TAG:
        return tag_value(values, bucket_tags(values), name);
    case S3_KEY_CLAIM:
        return policy_claim_value(context, name, 0);
    case S3_KEY_EXISTING_TAG:
        return tag_value(values, object_tags(values), name);
    case S3_KEY_FALSE_IF_SIGNED:
        return optional(caller_is_known(context) ? "false" : NULL);
    case S3_KEY_IF_MATCH:
        return if_match(values);
    case S3_KEY_LEGAL_HOLD:
        return legal_hold(values);
    case S3_KEY_LOCATION_CONSTRAINT:
        return values->details->location_constraint;
    case S3_KEY_LOCK_MODE:
        return lock_mode(values);
    case S3_KEY_MFA_PRESENT: /* only temporary credentials have the key */
        return optional(context->session.kind != SESSION_NONE ? "false" : NULL);
    case S3_KEY_OBJECT_CREATION:
        return optional(creates_object(s3_request_operation(context->request)) ? "true" : "false");
    case S3_KEY_PRINCIPAL_ACCOUNT:
        return optional(caller_is_known(context) ? caller_account(context)->number : NULL);
    case S3_KEY_PRINCIPAL_TAG:
        return principal_tag(context, slice_skip(name, slice_find(name, '/') + 1));
    case S3_KEY_PRINCIPAL_TYPE:
        return optional(principal_type(context));
    case S3_KEY_REFERER:
        return client_header(context, "referer");
    case S3_KEY_REGION:
        return region(values);
    case S3_KEY_REQUEST_TAG:
        return tag_value(values, policy_values_request_tags(values), name);
    case S3_KEY_REQUEST_TAG_KEYS:
        return request_tag_key(values, 0);
    case S3_KEY_RESOURCE_ACCOUNT:
        return values->bucket->id != 0 ? account_number_of_owner(values->bucket->owner)
                                       : slice_of_text(caller_account(context)->number);
    case S3_KEY_SECURE_TRANSPORT:
        return optional(context->exchange->head.tls ? "true" : "false");
    case S3_KEY_SIGNATURE_VERSION:
        return optional(signature_version(context));
    case S3_KEY_SOURCE_IP:
        return context_client_address(context);
    case S3_KEY_TLS_VERSION:
        return optional(context->exchange->tls_version);
    case S3_KEY_USER_AGENT:
        return client_header(context, "user-agent");
    case S3_KEY_USER_NAME:
        /* In another account the name would be taken for that of one of its own users. */
        return context->user[0] == '\0' || values->is_for_other_account ? ABSENT
                                                                        : caller_name(context);
    }
    return ABSENT;
}

const struct s3_policy_key *policy_values_key(struct policy_values *values, struct slice name)
{
    const struct s3_policy_key *key = s3_policy_key_find(name);
    if (key == NULL || (key->group & ~values->keys) != 0)
        return NULL;
    values->keys_used |= key->group;
    return key;
}

bool policy_value(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    struct policy_values *values = context;
    const struct request_details *details = values->details;
    if (details->value != NULL && details->value(details->value_context, name, index, out_value))
        return true;
    const struct s3_policy_key *key = policy_values_key(values, name);
    if (key == NULL)
        return false;
    if (index == 0)
        *out_value = first_value(values, key, name);
    else if (key->source == S3_KEY_CLAIM)
        *out_value = policy_claim_value(values->context, name, index);
    else
        *out_value =
            key->source == S3_KEY_REQUEST_TAG_KEYS ? request_tag_key(values, index) : ABSENT;
    return out_value->data != NULL;
}

bool policy_value_without_upload(void *context, struct slice name, uint32_t index,
                                 struct slice *out_value)
{
    /* MinIO has no keys for ACLs, so those keep their meaning. */
    unsigned inherited =
        S3_KEYS_STORAGE | S3_KEYS_REQUEST_TAGS | S3_KEYS_RETENTION | S3_KEYS_LEGAL_HOLD;
    const struct s3_policy_key *key = policy_values_key(context, name);
    if (key == NULL || (key->group & inherited) == 0)
        return policy_value(context, name, index, out_value);
    *out_value = index == 0 && key->source == S3_KEY_HEADER
                     ? header(context, key->name + strlen("s3:"))
                     : ABSENT;
    return out_value->data != NULL;
}
