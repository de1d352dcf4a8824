/* Other spellings of a request's values; see `alias` in s3/policy.h. Without them a client could
 * evade a Deny by sending the same thing in another way. */
#include "policy_values.h"

#include "bucket_region.h"
#include "caller.h"
#include "gateway/forwarded.h"
#include "grants.h"
#include "meta/bucket_snapshots.h"
#include "policy_claims.h"
#include "s3/import_origin.h"
#include "s3/minio_request.h"
#include "s3/name.h"
#include "s3/uri.h"
#include "sse_envelope.h"

enum { ALIASES_BYTES_MAX = 64 << 10 }; /* two spellings each of 100 grants, or of a copy source */

static void end_alias(struct bytes *out)
{
    bytes_append_byte(out, '\0');
}

static void add(struct bytes *out, struct slice alias)
{
    bytes_append(out, alias);
    end_alias(out);
}

/* --- ACLs: canned, as grant headers, or as a document --- */

/* False: the request sets no ACL, or one that the operation refuses. */
static bool requested_acl(struct policy_values *values, struct acl *out_acl)
{
    struct slice owner = slice_of_text(values->bucket->owner);
    if (values->details->acl != NULL) {
        *out_acl = *values->details->acl;
        return true;
    }
    if (policy_values_are_inherited(values)) {
        const struct upload *upload = policy_values_upload(values);
        return upload != NULL && upload->protection.acl.bytes > 0 &&
               acl_decode(upload->protection.acl, owner, out_acl) == OK;
    }
    return grants_widen_access(values->context) &&
           grants_parse_headers(values->context, values->details->key.bytes == 0, owner, NULL,
                                out_acl) == S3_OK;
}

static bool gives(const struct acl *acl, enum acl_grantee group, unsigned permissions)
{
    for (uint32_t i = 0; i < acl->count; i++)
        if (acl->grants[i].kind == group && (acl->grants[i].permission & permissions) != 0)
            return true;
    return false;
}

static void add_canned_acls(struct policy_values *values, struct bytes *out)
{
    struct acl acl;
    if (!requested_acl(values, &acl))
        return;
    if (gives(&acl, ACL_EVERYBODY, ACL_READ))
        add(out, SLICE_LITERAL("public-read"));
    if (gives(&acl, ACL_EVERYBODY, ACL_WRITE))
        add(out, SLICE_LITERAL("public-read-write"));
    if (gives(&acl, ACL_AUTHENTICATED, ACL_READ))
        add(out, SLICE_LITERAL("authenticated-read"));
    if (gives(&acl, ACL_LOG_DELIVERY, ACL_WRITE))
        add(out, SLICE_LITERAL("log-delivery-write"));
    if (acl_is_private(&acl, slice_of_text(values->bucket->owner)))
        add(out, SLICE_LITERAL("private"));
}

static void add_grantees(struct policy_values *values, const char *header, struct bytes *out)
{
    struct acl acl;
    unsigned permission = grants_permission_of_header(header);
    if (!requested_acl(values, &acl))
        return;
    for (uint32_t i = 0; i < acl.count; i++) {
        const struct acl_grant *grant = &acl.grants[i];
        bool is_user = grant->kind == ACL_USER;
        /* The owner has full control with any ACL. */
        if ((grant->permission & permission) != permission ||
            (is_user && slice_equal_text(grant->id, values->bucket->owner)))
            continue;
        const char *type = is_user ? "id" : "uri";
        struct slice name = is_user ? grant->id : slice_of_text(acl_group_uri(grant->kind));
        bytes_append_format(out, "%s=%.*s", type, SLICE_PRINT(name));
        end_alias(out);
        bytes_append_format(out, "%s=\"%.*s\"", type, SLICE_PRINT(name));
        end_alias(out);
    }
}

/* --- leading slashes (I409) --- */

static struct bucket_slashes find_slashes(struct policy_values *values, const struct bucket *bucket)
{
    struct bucket_slashes other = {0};
    struct bucket_slashes *slashes = bucket->id == values->bucket->id ? &values->slashes : &other;
    struct meta_client *meta = values->context->gateway->options.meta;
    if (slashes->rule == 0 && bucket->id != 0)
        (void)policy_values_found(values, bucket_slashes_find(values->io, meta, bucket, slashes),
                                  "leading slashes"); /* a failure voids the verdict */
    return *slashes;
}

static void add_resource(struct policy_values *values, struct bytes *out)
{
    if (find_slashes(values, values->bucket).source == SLASHES_BY_DEFAULT)
        return;
    bytes_append_format(out, "%s/", values->bucket->name);
    s3_strip_slashes(values->details->key, out);
    end_alias(out);
}

/* The spellings of a key or prefix without leading slashes: with and without its repeated ones.
 * Returns their number, which is 0 if policies take the bucket's keys literally. They borrow from
 * `key` and from `text`, which is empty before. */
static unsigned respell(struct policy_values *values, const struct bucket *bucket, struct slice key,
                        struct bytes *text, struct slice out_keys[2])
{
    if (find_slashes(values, bucket).source == SLASHES_BY_DEFAULT)
        return 0;
    text->max = key.bytes;
    s3_strip_slashes(key, text);
    out_keys[0] = s3_trim_slashes(key);
    out_keys[1] = bytes_slice(text);
    return out_keys[0].bytes == out_keys[1].bytes ? 1 : 2;
}

static void add_prefixes(struct policy_values *values, struct slice name, struct bytes *out)
{
    AUTO_VALUE(bytes) text = {0};
    struct slice prefix, others[2];
    if (!policy_value(values, name, 0, &prefix) || prefix.bytes == 0) {
        add(out, SLICE_LITERAL(""));
        return;
    }
    for (unsigned i = respell(values, values->bucket, prefix, &text, others); i-- > 0;)
        add(out, others[i]);
}

/* --- others --- */

/* With and without the leading slash, and percent-encoded or not. */
static void add_object_paths(struct slice bucket, struct slice key, struct bytes *out)
{
    for (unsigned form = 0; form < 4; form++) {
        bytes_append_format(out, "%s%.*s/", (form & 1) != 0 ? "/" : "", SLICE_PRINT(bucket));
        if ((form & 2) != 0)
            s3_uri_encode(out, key, true);
        else
            bytes_append(out, key);
        end_alias(out);
    }
}

/* The value is Shale's id of the version, also if the request has MinIO's. */
static void add_sent_version(struct policy_values *values, struct bytes *out)
{
    struct slice id = values->details->version_id;
    if (id.bytes == 0)
        id = s3_request_query(values->context->request, "versionId");
    if (import_id_is_minios(id))
        add(out, id);
}

/* Without the version. An object of a snapshot also goes by the name of the live one. */
static void add_copy_sources(struct policy_values *values, bool with_sent_key, struct bytes *out)
{
    const struct context *context = values->context;
    struct slice header = s3_request_header(context->request, "x-amz-copy-source");
    AUTO_VALUE(bytes) arena = {.max = header.bytes + 1};
    AUTO_VALUE(s3_failure) ignored = {0};
    struct s3_copy_source source;
    if (header.bytes == 0 || s3_copy_source_parse(header, &arena, &ignored, &source) != S3_OK)
        return;
    if (with_sent_key)
        add_object_paths(source.bucket, source.key, out);
    struct meta_client *meta = context->gateway->options.meta;
    struct bucket live = *values->bucket;
    struct bucket_snapshot snapshot;
    bool is_snapshot = s3_bucket_is_alias(source.bucket);
    enum err err = OK;
    if (is_snapshot)
        err = meta_snapshot_resolve(values->io, meta, source.bucket, &live, &snapshot);
    else if (!slice_equal_text(source.bucket, live.name))
        err = meta_bucket_find(values->io, meta, source.bucket, &live);
    if (!policy_values_found(values, err, "source lookup"))
        return;
    AUTO_VALUE(bytes) text = {0};
    struct slice keys[3] = {source.key};
    unsigned count = 1 + respell(values, &live, source.key, &text, keys + 1);
    for (unsigned i = 1; i < count; i++)
        add_object_paths(source.bucket, keys[i], out);
    for (unsigned i = with_sent_key ? 0 : 1; i < count && is_snapshot; i++)
        add_object_paths(slice_of_text(live.name), keys[i], out);
}

/* An ETag with and without its quotes. */
static void add_etags(struct policy_values *values, struct slice name, struct bytes *out)
{
    struct slice etag;
    if (!policy_value(values, name, 0, &etag))
        return;
    if (etag.bytes >= 2 && etag.data[0] == '"' && etag.data[etag.bytes - 1] == '"')
        etag = slice_of(etag.data + 1, etag.bytes - 2);
    add(out, etag);
    bytes_append_format(out, "\"%.*s\"", SLICE_PRINT(etag));
    end_alias(out);
}

/* The forms of id that name the same key of SSE-KMS. */
static void add_key_ids(struct policy_values *values, struct slice name, struct bytes *out)
{
    struct slice id;
    struct slice key;
    if (!policy_value(values, name, 0, &id) || kms_name_of_key_id(id, &key) != OK)
        return;
    const char *region = values->context->gateway->options.s3.region;
    if (region == NULL)
        region = bucket_region(values->bucket);
    add(out, key);
    bytes_append_text(out, "alias/");
    add(out, key);
    bytes_append_text(out, "arn:aws:kms:");
    add(out, key);
    bytes_append_format(out, "arn:aws:kms:%s:" S3_ACCOUNT_ID ":key/", region);
    add(out, key);
    bytes_append_format(out, "arn:aws:kms:%s:" S3_ACCOUNT_ID ":alias/", region);
    add(out, key);
}

/* Requesting temporary credentials must not be a way out of a Deny of the user. */
static void add_identities(const struct context *context, enum s3_key_source source,
                           struct bytes *out)
{
    struct slice role = caller_role(context);
    if (!caller_is_known(context)) {
        if (source == S3_KEY_USER_ID || source == S3_KEY_PRINCIPAL_ACCOUNT)
            add(out, SLICE_LITERAL("anonymous"));
    } else if (source == S3_KEY_USER_ID) {
        add(out, slice_of_text(context->access_key));
        if (context->long_term_key[0] != '\0')
            add(out, slice_of_text(context->long_term_key));
        if (context->permissions != NULL) {
            bytes_append_format(out, IAM_USER_ID_FORMAT, context->user_id);
            end_alias(out);
        }
        if (role.bytes > 0 && context->session.name[0] == '\0') { /* matches ROLE:* */
            bytes_append(out, role);
            add(out, SLICE_LITERAL(":"));
        }
    } else if (source == S3_KEY_PRINCIPAL_TYPE && role.bytes > 0) {
        add(out, slice_of_text(context->is_root ? "Account" : "User"));
        add(out, SLICE_LITERAL("AssumedRole"));
    } else if (source == S3_KEY_PRINCIPAL_ARN && role.bytes > 0) {
        caller_append_user_arn(context, out);
        end_alias(out);
        caller_append_role_arn(context, out);
        end_alias(out);
        caller_append_session_arn(caller_account(context), role,
                                  slice_of_text(context->session.name), out);
        end_alias(out);
    }
}

static void add_spellings(const struct context *context, struct slice name, struct bytes *out)
{
    struct slice alias;
    for (uint32_t i = 0; (alias = policy_claim_alias(context, name, i)).data != NULL; i++)
        add(out, alias);
}

/* A policy that saw only the address of a proxy that nobody has declared would admit all of its
 * clients. Every hop counts, because a client can put its own before those that proxies append. */
void policy_append_claimed_addresses(const struct context *context, struct bytes *out)
{
    const struct trusted_proxies *proxies = context->gateway->options.proxies;
    struct forwarded_claims room;
    struct slice rest = forwarded_claimed_addresses(&context->exchange->head, &room);
    for (bool is_first = true; rest.bytes > 0; is_first = false) {
        struct slice hop = slice_take_field(&rest, ',');
        bool is_proxy = !is_first && proxies != NULL && trusted_proxies_contain(proxies, hop);
        if (!is_proxy && !slice_equal(hop, context_client_address(context)))
            add(out, hop);
    }
}

static void add_claimed_addresses(struct policy_values *values, struct bytes *out)
{
    policy_append_claimed_addresses(values->context, out);
    values->has_tested_address = true;
}

static void collect(struct policy_values *values, const struct s3_policy_key *key,
                    struct slice name, struct bytes *out)
{
    const struct context *context = values->context;
    enum s3_key_source source = key->source;
    struct slice value;
    if (source == S3_KEY_ACL)
        add_canned_acls(values, out);
    else if (source == S3_KEY_GRANT)
        add_grantees(values, key->name + strlen("s3:"), out);
    else if (source == S3_KEY_COPY_SOURCE)
        add_copy_sources(values, true, out);
    else if (source == S3_KEY_VERSION_ID)
        add_sent_version(values, out);
    else if (source == S3_KEY_CLAIM)
        add_spellings(context, name, out);
    else if (source == S3_KEY_SOURCE_IP)
        add_claimed_addresses(values, out);
    else if (source == S3_KEY_IF_MATCH)
        add_etags(values, name, out);
    else if (strcmp(key->name, "s3:" SSE_KEY_ID_HEADER) == 0)
        add_key_ids(values, name, out);
    else if (source == S3_KEY_PREFIX)
        add_prefixes(values, name, out);
    else if (source == S3_KEY_LOCATION_CONSTRAINT &&
             slice_equal_text(values->details->location_constraint, "EU"))
        add(out, SLICE_LITERAL("eu-west-1"));
    else if (source == S3_KEY_CONTENT_SHA256 && caller_is_known(context) &&
             s3_request_payload(context->request)->mode == S3_PAYLOAD_UNSIGNED)
        add(out, SLICE_LITERAL("UNSIGNED-PAYLOAD")); /* presigned URLs and forms */
    else if (source == S3_KEY_RETAIN_UNTIL && values->details->lock == NULL &&
             policy_value(values, name, 0, &value))
        add(out, s3_request_header(context->request, "x-amz-object-lock-retain-until-date"));
    else
        add_identities(context, source, out);
}

bool policy_alias(void *context, struct slice name, uint32_t index, struct slice *out_value)
{
    struct policy_values *values = context;
    if (index == 0) {
        bool is_source = slice_equal_text(name, S3_POLICY_SOURCE_ALIAS);
        if (is_source)
            name = SLICE_LITERAL("s3:x-amz-copy-source");
        const struct s3_policy_key *key = policy_values_key(values, name);
        values->aliases.max = ALIASES_BYTES_MAX;
        bytes_clear(&values->aliases);
        if (slice_equal_text(name, S3_POLICY_RESOURCE_ALIAS))
            add_resource(values, &values->aliases);
        else if (key != NULL && is_source)
            add_copy_sources(values, false, &values->aliases);
        else if (key != NULL)
            collect(values, key, name, &values->aliases);
        if (values->aliases.overflow)
            values->error = S3_FAIL(S3_ACCESS_DENIED, "too many aliases of a condition key");
    }
    struct slice rest = bytes_slice(&values->aliases);
    for (; index > 0 && rest.bytes > 0; index--)
        rest = slice_skip(rest, slice_find(rest, '\0') + 1);
    *out_value = slice_first(rest, slice_find(rest, '\0'));
    return rest.bytes > 0;
}
