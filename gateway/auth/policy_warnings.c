/* See gateway/policy_warnings.h. */
#include "gateway/policy_warnings.h"

#include "base/log.h"
#include "base/mem.h"
#include "gateway/permissions.h"
#include "s3/minio_policy.h"
#include "s3/policy_dialect.h"
#include "s3/policy_futile.h"
#include "s3/policy_survey.h"
#include "s3/statement.h"

enum { PRINCIPALS_MAX = 64 }; /* that are looked up for one policy */

json_t *policy_warnings(const struct s3_policy *policy, bool of_bucket)
{
    struct slice text = s3_policy_text(policy);
    json_auto_t *notes = json_array();
    json_t *warnings = json_array();
    bool is_of_minio = s3_policy_is_of_minio(text);
    if (is_of_minio) {
        json_auto_t *document = json_loadb((const char *)text.data, text.bytes, 0, NULL);
        json_decref(minio_policy_translate(
            document, of_bucket ? MINIO_POLICY_OF_BUCKET : MINIO_POLICY_OF_IDENTITY, notes, NULL));
    }
    s3_policy_note_futile(policy, notes);
    for (size_t i = 0; i < json_array_size(notes) && i < POLICY_WARNINGS_MAX; i++) {
        AUTO_STRING line = mem_format("%s%s", is_of_minio ? "in a policy of MinIO's dialect, " : "",
                                      statement_text(notes, i));
        statement_add(warnings, line);
    }
    return warnings;
}

json_t *policy_warnings_find(struct io *io, struct meta_client *meta, struct slice name)
{
    AUTO_VALUE(bytes) text = {.max = META_ACCESS_VALUE_BYTES_MAX};
    AUTO(s3_policy) policy = NULL;
    bool is_read = meta_access_find(io, meta, ACCESS_POLICY, name, &text) == OK &&
                   s3_policy_load(bytes_slice(&text), slice_of(NULL, 0), &policy) == S3_OK;
    return is_read ? policy_warnings(policy, false) : json_array();
}

void policy_log_warnings(const json_t *warnings, const char *field, struct slice name)
{
    for (size_t i = 0; i < json_array_size(warnings); i++)
        log_warn("gateway: %s %s=%.*s", statement_text(warnings, i), field, SLICE_PRINT(name));
}

void policy_log_part_warnings(const json_t *document, bool is_trust, const char *field,
                              struct slice name)
{
    AUTO(s3_policy) policy = NULL;
    AUTO_STRING dumped = json_is_object(document) ? json_dumps(document, JSON_COMPACT) : NULL;
    struct slice text = slice_of_text(dumped);
    if (dumped == NULL || (is_trust ? s3_trust_policy_new(text, NULL, &policy)
                                    : s3_policy_new_as(S3_POLICY_WITH_IAM, text, slice_of(NULL, 0),
                                                       NULL, &policy)) != S3_OK)
        return;
    json_auto_t *warnings = policy_warnings(policy, is_trust);
    policy_log_warnings(warnings, field, name);
}

static void add_principal(void *names, struct slice name)
{
    AUTO_STRING text = slice_to_text(name);
    if (json_array_size(names) < PRINCIPALS_MAX && permissions_name_is_valid(name))
        statement_add(names, text);
}

static enum err find(struct io *io, struct meta_client *meta, enum access_kind kind,
                     const char *name)
{
    AUTO_VALUE(bytes) value = {.max = META_ACCESS_VALUE_BYTES_MAX};
    return meta_access_find(io, meta, kind, slice_of_text(name), &value);
}

void policy_log_bucket_warnings(struct io *io, struct meta_client *meta,
                                const struct bucket *bucket, const struct s3_policy *policy)
{
    struct account_id account = account_of_owner(bucket->owner);
    json_auto_t *warnings = policy_warnings(policy, true);
    json_auto_t *names = json_array();
    s3_policy_name_principals(policy, add_principal, names);
    for (size_t i = 0; i < json_array_size(names); i++) {
        AUTO_STRING stored = account_qualify(&account, slice_of_text(statement_text(names, i)));
        enum err err = find(io, meta, ACCESS_GROUP, stored);
        if (err != OK && err != ERR_NOT_FOUND)
            break;
        if (err != OK || find(io, meta, ACCESS_USER, stored) != ERR_NOT_FOUND)
            continue;
        AUTO_STRING line = mem_format("the principal %s has no effect on the members of that "
                                      "group; name them, or attach a policy to the group",
                                      statement_text(names, i));
        statement_add(warnings, line);
    }
    policy_log_warnings(warnings, "bucket", slice_of_text(bucket->name));
}
