/* Resource and NotResource (IAM User Guide, "IAM JSON policy elements: Resource"). */
#include "base/compare.h"
#include "policy_private.h"
#include "s3/minio_request.h"

#include <assert.h>

enum { ARN_PARTITION = 1, ARN_SERVICE, ARN_REGION, ARN_ACCOUNT, ARN_RESOURCE, ARN_FIELDS };

enum resource_kind {
    RESOURCE_INVALID,
    RESOURCE_BUCKETS,    /* buckets or objects */
    RESOURCE_S3_CONTROL, /* access points, batch jobs and the like, which do not exist here */
    RESOURCE_OTHER_SERVICE,
};

static bool ends_in_star(struct slice text)
{
    return text.bytes > 0 && text.data[text.bytes - 1] == '*';
}

/* Splits at the first five colons and returns the number of fields. */
static unsigned split_arn(struct slice arn, struct slice out_fields[ARN_FIELDS])
{
    unsigned count = 0;
    for (; count < ARN_RESOURCE && slice_find(arn, ':') < arn.bytes; count++) {
        out_fields[count] = slice_first(arn, slice_find(arn, ':'));
        arn = slice_skip(arn, out_fields[count].bytes + 1);
    }
    out_fields[count] = arn;
    return count + 1;
}

bool policy_resource_of_service(struct slice arn, const char *service, struct slice *out_resource)
{
    struct slice fields[ARN_FIELDS];
    unsigned count = split_arn(arn, fields);
    *out_resource = fields[count - 1]; /* a final wildcard covers the missing fields */
    return count <= ARN_SERVICE ||
           policy_matches(fields[ARN_SERVICE], slice_of_text(service), false);
}

static bool is_s3_control(struct slice resource)
{
    static const char *const types[] = {"accesspoint", "access-grants", "async-request", "job/",
                                        "storage-lens"};
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if (slice_starts_with(resource, slice_of_text(types[i])))
            return true;
    return slice_equal_text(resource, "*");
}

/* `out_path` is the pattern for BUCKET or BUCKET/KEY, set for RESOURCE_BUCKETS. */
static enum resource_kind classify(struct slice arn, struct slice *out_path)
{
    struct slice fields[ARN_FIELDS];
    unsigned count = split_arn(arn, fields);
    if (!slice_equal_text(arn, "*") && !slice_starts_with(arn, SLICE_LITERAL("arn:")))
        return RESOURCE_INVALID;
    if (count < ARN_FIELDS && !slice_equal_text(fields[count - 1], "*"))
        return RESOURCE_INVALID;
    for (; count < ARN_FIELDS; count++) /* a final wildcard covers the missing fields */
        fields[count] = SLICE_LITERAL("*");
    if (fields[ARN_RESOURCE].bytes == 0)
        return RESOURCE_INVALID;
    if (!policy_matches(fields[ARN_SERVICE], SLICE_LITERAL("s3"), false))
        return RESOURCE_OTHER_SERVICE;
    if (!policy_matches(fields[ARN_REGION], SLICE_LITERAL(""), true) ||
        !policy_matches(fields[ARN_ACCOUNT], SLICE_LITERAL(""), true))
        return is_s3_control(fields[ARN_RESOURCE]) ? RESOURCE_S3_CONTROL : RESOURCE_INVALID;
    *out_path = fields[ARN_RESOURCE];
    return RESOURCE_BUCKETS;
}

/* arn:aws...:s3:::PATH, the only ARN that bucket policies accept. */
static bool is_plain_arn(struct slice arn)
{
    return slice_starts_with(arn, SLICE_LITERAL("arn:aws")) &&
           slice_starts_with(slice_skip(arn, slice_find(slice_skip(arn, 4), ':') + 4),
                             SLICE_LITERAL(":s3:::"));
}

/* Whether the pattern means the bucket, objects, or both. */
static unsigned scope_of(struct slice path)
{
    if (slice_find(path, '/') < path.bytes)
        return POLICY_ON_OBJECT;
    bool is_open = slice_find(path, '*') < path.bytes;
    return is_open ? POLICY_ON_OBJECT | POLICY_ON_BUCKET : POLICY_ON_BUCKET;
}

unsigned policy_resources_reach(json_t *resources)
{
    enum { ANYTHING = POLICY_ON_SERVICE | POLICY_ON_BUCKET | POLICY_ON_OBJECT };
    unsigned reach = 0;
    for (size_t i = 0; i < policy_list_count(resources); i++) {
        struct slice path = slice_of(NULL, 0);
        enum resource_kind kind = classify(json_text_string(policy_list_at(resources, i)), &path);
        if (kind != RESOURCE_BUCKETS)
            reach |= kind == RESOURCE_S3_CONTROL ? POLICY_ON_SERVICE : 0;
        else if (policy_matches(path, SLICE_LITERAL(""), true) || path.data[0] == '$')
            reach |= ANYTHING;
        else if (MIN(slice_find(path, '$'), slice_find(path, '?')) < slice_find(path, '/'))
            reach |= POLICY_ON_BUCKET | POLICY_ON_OBJECT; /* either can stand for a slash */
        else
            reach |= scope_of(path);
    }
    return reach;
}

static bool names_bucket(struct slice path, struct slice bucket)
{
    return policy_matches(slice_first(path, slice_find(path, '/')), bucket, true);
}

enum s3_error policy_resources_check(struct policy_parser *parser, json_t *resources,
                                     bool names_s3_action, unsigned *out_scope)
{
    static const char problem[] = "Policy has invalid resource";
    bool has_s3_resource = false;
    TRY(policy_check_strings(parser, resources, "Resource", problem));
    *out_scope = 0;
    for (size_t i = 0; i < policy_list_count(resources); i++) {
        struct slice arn = json_text_string(policy_list_at(resources, i));
        struct slice path = slice_of(NULL, 0);
        enum resource_kind kind = classify(arn, &path);
        if (kind == RESOURCE_INVALID ||
            (parser->bucket.data != NULL &&
             !(is_plain_arn(arn) && names_bucket(path, parser->bucket))))
            return policy_reject(parser, problem, arn);
        has_s3_resource = has_s3_resource || kind != RESOURCE_OTHER_SERVICE;
        if (kind == RESOURCE_BUCKETS) {
            policy_variables_check(parser, path);
            *out_scope |= scope_of(path);
        }
    }
    /* A mistyped service would silently disable a Deny. */
    if (names_s3_action && !has_s3_resource)
        return policy_reject(parser, problem, json_text_string(policy_list_at(resources, 0)));
    return S3_OK;
}

/* How the pattern must relate to the resource. */
enum coverage {
    THIS_RESOURCE,
    SOME_OBJECT,     /* the pattern names the bucket */
    POSSIBLE_OBJECT, /* a wildcard can also span the slash */
    EVERY_OBJECT,
};

/* For all but the first, `path` is "BUCKET/". */
static bool covers(struct slice pattern, struct slice path, enum coverage coverage)
{
    switch (coverage) {
    case THIS_RESOURCE:
        break;
    case POSSIBLE_OBJECT:
        return policy_matches_extension(pattern, path);
    case SOME_OBJECT:
        if (slice_find(pattern, '/') < pattern.bytes)
            return names_bucket(pattern, slice_first(path, path.bytes - 1));
        [[fallthrough]];
    case EVERY_OBJECT:
        return ends_in_star(pattern) && policy_matches(pattern, path, true);
    }
    return policy_matches(pattern, path, true);
}

/* Whether the pattern matches once it and the key have lost their leading slashes (I409). */
static bool covers_other_spelling(struct slice pattern, const struct s3_policy_question *question)
{
    struct slice bucket = slice_first(pattern, slice_find(pattern, '/') + 1);
    struct slice key = slice_skip(pattern, bucket.bytes);
    bool has_slash = slice_starts_with(key, SLICE_LITERAL("/"));
    if (question->alias == NULL || question->key.bytes == 0 ||
        (!has_slash && question->key.data[0] != '/'))
        return false;
    struct slice stripped;
    if (!question->alias(question->context, SLICE_LITERAL(S3_POLICY_RESOURCE_ALIAS), 0, &stripped))
        return false;
    AUTO_VALUE(bytes) trimmed = {.max = stripped.bytes + question->key.bytes};
    bytes_append(&trimmed, slice_first(stripped, slice_find(stripped, '/') + 1));
    bytes_append(&trimmed, s3_trim_slashes(question->key));
    for (unsigned form = 0; form < 2; form++) {
        AUTO_VALUE(bytes) other = {.max = pattern.bytes};
        bool collapses = form == 0;
        if ((s3_respell_pattern(pattern, bucket.bytes, collapses, &other) || !has_slash) &&
            policy_matches(bytes_slice(&other), collapses ? stripped : bytes_slice(&trimmed), true))
            return true;
    }
    return false;
}

bool policy_resources_apply(const struct policy_statement *statement, bool variables,
                            const struct s3_policy_question *question, struct slice path)
{
    struct policy_reading reading = {.variables = true, .wildcards = true};
    AUTO_VALUE(bytes) filled = {.max = POLICY_PATTERN_BYTES_MAX};
    /* Some object is accessible if an Allow reaches one and no Deny reaches all. */
    enum coverage coverage = !question->any_key                              ? THIS_RESOURCE
                             : statement->denies == statement->not_resources ? SOME_OBJECT
                                                                             : EVERY_OBJECT;
    enum policy_reach reach = policy_reach(question, statement->denies);
    bool may_match = (reach == POLICY_SOME_REQUEST) != statement->not_resources;
    if (reach != POLICY_THIS_REQUEST && question->key.bytes > 0) {
        coverage = may_match ? POSSIBLE_OBJECT : EVERY_OBJECT;
        path = slice_first(path, question->bucket.bytes + 1);
    }
    for (size_t i = 0; i < policy_list_count(statement->resources); i++) {
        struct slice pattern = json_text_string(policy_list_at(statement->resources, i));
        if (question->arn.bytes == 0 && classify(pattern, &pattern) != RESOURCE_BUCKETS)
            continue;
        bool is_open = variables && reach != POLICY_THIS_REQUEST &&
                       policy_has_open_variable(pattern, question);
        if (is_open || (variables && policy_is_uncertain(pattern, question))) {
            if (is_open ? !may_match : statement->denies == statement->not_resources)
                continue;
            /* A match restricts, or is what a survey looks for, so the pattern stands for all that
             * it could become. */
            bytes_clear(&filled);
            bytes_append(&filled, slice_first(pattern, slice_find(pattern, '$')));
            bytes_append_byte(&filled, '*');
            pattern = filled.overflow ? SLICE_LITERAL("*") : bytes_slice(&filled);
        } else if (variables && slice_find(pattern, '$') < pattern.bytes) {
            bytes_clear(&filled);
            if (!policy_expand(pattern, reading, question, &filled))
                continue;
            pattern = bytes_slice(&filled);
        }
        if (covers(pattern, question->arn.bytes > 0 ? question->arn : path, coverage) ||
            (statement->denies != statement->not_resources && reach == POLICY_THIS_REQUEST &&
             covers_other_spelling(pattern, question)))
            return !statement->not_resources;
    }
    return statement->not_resources;
}

static void name_bucket(struct slice arn, s3_policy_bucket_fn *found, void *context)
{
    struct slice path = {0};
    if (classify(arn, &path) != RESOURCE_BUCKETS)
        return;
    struct slice pattern = slice_first(path, slice_find(path, '/'));
    struct slice name = pattern;
    for (const char *special = "*?$\\"; *special != '\0'; special++)
        name = slice_first(name, slice_find(name, (uint8_t)*special));
    found(context, name, name.bytes < pattern.bytes);
}

void s3_policy_name_buckets(const struct s3_policy *policy, s3_policy_bucket_fn *found,
                            void *context)
{
    assert(!policy->of_bucket);
    for (uint32_t i = 0; i < policy->statement_count; i++) {
        const struct policy_statement *statement = &policy->statements[i];
        if (statement->denies)
            continue;
        if (statement->not_resources)
            found(context, SLICE_LITERAL(""), true);
        for (size_t k = 0; k < policy_list_count(statement->resources); k++)
            name_bucket(json_text_string(policy_list_at(statement->resources, k)), found, context);
    }
}
