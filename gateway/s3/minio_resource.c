/* See minio_resource.h. */
#include "minio_resource.h"

#include "base/mem.h"
#include "base/slice.h"
#include "s3/statement.h"

/* The search for shared patterns is quadratic, and only makes a translation shorter. */
enum { SHARED_ARNS_MAX = 16 };

static bool has_wildcard(const char *pattern)
{
    return strpbrk(pattern, "*?") != NULL;
}

static size_t length_without_stars(const char *pattern)
{
    size_t length = strlen(pattern);
    while (length > 0 && pattern[length - 1] == '*')
        length--;
    return length;
}

/* Whether it has no wildcard, except stars at its end. */
static bool is_prefix(const char *pattern)
{
    return strcspn(pattern, "*?") == length_without_stars(pattern);
}

/* In Shale. */
static bool can_match(const char *pattern, enum minio_scope scope)
{
    if (scope == MINIO_SERVICE)
        return length_without_stars(pattern) == 0;
    bool has_slash = strchr(pattern, '/') != NULL;
    return scope == MINIO_BUCKET ? !has_slash : has_slash || has_wildcard(pattern);
}

/* --- the patterns of each scope --- */

/* "NAME" also covers "NAME/", except in the bucket policies of MinIO 2023. */
static void add_object_patterns(struct minio_resources *resources, const char *pattern,
                                bool of_bucket_policy, bool restricts)
{
    if (!can_match(pattern, MINIO_OBJECT))
        return;
    statement_add(resources->scoped[MINIO_OBJECT], pattern);
    if (has_wildcard(pattern) || pattern[strlen(pattern) - 1] == '/')
        return;
    AUTO_STRING folder = mem_format("%s/", pattern);
    resources->is_folder_inexact = of_bucket_policy;
    if (!of_bucket_policy || restricts)
        statement_add(resources->scoped[MINIO_OBJECT], folder);
}

/* The slash of "BUCKET/" is matched by a final star, or by the last character before any. */
static void add_bucket_patterns(json_t *list, const char *pattern)
{
    size_t length = length_without_stars(pattern);
    if (strchr(pattern, '/') == NULL && (!has_wildcard(pattern) || pattern[length] == '*'))
        statement_add(list, pattern);
    if (length == 0 || (pattern[length - 1] != '/' && pattern[length - 1] != '?'))
        return;
    AUTO_STRING bucket = slice_to_text(slice_of(pattern, length - 1));
    if (length > 1 && strchr(bucket, '/') == NULL)
        statement_add(list, bucket);
    else if (length == 1 && pattern[length] == '*')
        statement_add(list, "*");
}

/* An inner wildcard also matches inside keys, which is acceptable only if a match restricts. */
static void add_acl_pattern(struct minio_resources *resources, const char *bucket, bool restricts)
{
    AUTO_STRING objects = mem_format("%s/*", bucket);
    resources->is_acl_inexact = resources->is_acl_inexact || !is_prefix(bucket);
    if (is_prefix(bucket) || restricts)
        statement_add(resources->scoped[MINIO_OBJECT_ACL], objects);
}

static void add_all(json_t *list, const json_t *more)
{
    for (size_t i = 0; i < json_array_size(more); i++)
        statement_add(list, statement_text(more, i));
}

/* NULL if the ARN is not of S3. */
static const char *pattern_of(const char *arn)
{
    size_t length = strlen(STATEMENT_ARN_PREFIX);
    if (strncmp(arn, STATEMENT_ARN_PREFIX, length) == 0 && arn[length] != '\0')
        return arn + length;
    return strcmp(arn, "*") == 0 ? arn : NULL;
}

bool minio_resources_init(struct minio_resources *resources, json_t *statement,
                          bool of_bucket_policy, bool covers_buckets)
{
    resources->is_inverted = json_array_size(statement_list(statement, "NotResource")) > 0;
    const json_t *arns =
        statement_list(statement, resources->is_inverted ? "NotResource" : "Resource");
    resources->shared = json_array_size(arns) <= SHARED_ARNS_MAX ? json_array() : NULL;
    for (unsigned scope = 0; scope < MINIO_SCOPE_COUNT; scope++)
        resources->scoped[scope] = json_array();
    bool restricts = statement_denies(statement) != resources->is_inverted;
    json_t *buckets = resources->scoped[MINIO_BUCKET];
    for (size_t i = 0; i < json_array_size(arns); i++) {
        const char *pattern = pattern_of(statement_text(arns, i));
        if (pattern == NULL)
            return false;
        statement_add(resources->shared, pattern);
        add_object_patterns(resources, pattern, of_bucket_policy, restricts);
        if (!of_bucket_policy)
            add_bucket_patterns(buckets, pattern);
        else if (can_match(pattern, MINIO_BUCKET))
            statement_add(buckets, pattern);
    }
    for (size_t i = 0; i < json_array_size(buckets); i++) {
        add_acl_pattern(resources, statement_text(buckets, i), restricts);
        if (can_match(statement_text(buckets, i), MINIO_SERVICE))
            statement_add(resources->scoped[MINIO_SERVICE], "*");
    }
    add_all(resources->shared, resources->scoped[MINIO_OBJECT]);
    add_all(resources->shared, covers_buckets ? buckets : NULL);
    return json_array_size(arns) > 0;
}

void minio_resources_deinit(struct minio_resources *resources)
{
    json_decref(resources->shared);
    for (unsigned scope = 0; scope < MINIO_SCOPE_COUNT; scope++)
        json_decref(resources->scoped[scope]);
}

/* --- choosing the patterns of a statement --- */

/* Whether `wide` evidently matches everything that `narrow` does. */
static bool includes(const char *wide, const char *narrow)
{
    size_t length = length_without_stars(wide);
    return strcmp(wide, narrow) == 0 || (wide[length] == '*' && strncmp(wide, narrow, length) == 0);
}

static bool is_included(const json_t *list, const char *pattern, enum minio_scope scope)
{
    /* A prefix of bucket names matches the same objects with and without the part for the key. */
    bool is_of_buckets = (scope == MINIO_OBJECT || scope == MINIO_OBJECT_ACL) &&
                         strchr(pattern, '/') == NULL && is_prefix(pattern);
    AUTO_STRING objects = is_of_buckets ? mem_format("%s/*", pattern) : NULL;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *wide = statement_text(list, i);
        if (includes(wide, pattern) || (is_of_buckets && includes(wide, objects)))
            return true;
    }
    return false;
}

static bool includes_all(const json_t *list, const json_t *patterns, enum minio_scope scope)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        const char *pattern = statement_text(patterns, i);
        if (can_match(pattern, scope) && !is_included(list, pattern, scope))
            return false;
    }
    return true;
}

bool minio_resources_apply(const struct minio_resources *resources, enum minio_scope scope,
                           json_t *statement)
{
    const json_t *patterns = resources->scoped[scope];
    if (resources->shared != NULL && includes_all(resources->shared, patterns, scope) &&
        includes_all(patterns, resources->shared, scope))
        patterns = resources->shared;
    json_t *arns = json_array();
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        AUTO_STRING arn = mem_format(STATEMENT_ARN_PREFIX "%s", statement_text(patterns, i));
        (void)json_array_append_new(arns, json_string_nocheck(arn));
    }
    bool excludes = resources->is_inverted && json_array_size(arns) > 0;
    if (resources->is_inverted && !excludes)
        statement_add(arns, STATEMENT_ARN_PREFIX "*");
    (void)json_object_del(statement, excludes ? "Resource" : "NotResource");
    (void)json_object_set_new(statement, excludes ? "NotResource" : "Resource", arns);
    return minio_resources_reach(statement, scope);
}

bool minio_resources_reach(const json_t *statement, enum minio_scope scope)
{
    const json_t *arns = json_object_get(statement, "Resource");
    for (size_t i = 0; i < json_array_size(arns); i++) {
        if (can_match(statement_text(arns, i) + strlen(STATEMENT_ARN_PREFIX), scope))
            return true;
    }
    return arns == NULL;
}
