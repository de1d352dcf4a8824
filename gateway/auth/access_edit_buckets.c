/* Bucket policies; see gateway/access_edit.h. */
#include "access_edit_private.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/iterators.h"
#include "s3/json_fields.h"
#include "s3/policy_dialect.h"
#include "s3/statement.h"

/* The policy after the edit, or NULL if that changes nothing. An unreadable one grants nothing. */
static json_t *edited(struct slice stored, policy_edit_fn *edit, const void *context)
{
    json_auto_t *before = statement_document(stored);
    json_auto_t *after = json_deep_copy(before);
    edit(after, context);
    return before == NULL || json_equal(before, after) ? NULL : json_incref(after);
}

/* ERR_STALE: it was changed concurrently. ERR_NOT_FOUND: there is no policy, or no bucket. */
static enum err edit_once(struct access_editor *editor, const struct bucket *bucket,
                          policy_edit_fn *edit, const void *context)
{
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    TRY(meta_bucket_config_find(editor->io, editor->meta, bucket->id, BUCKET_CONFIG_POLICY,
                                &stored));
    json_auto_t *after = edited(bytes_slice(&stored), edit, context);
    const json_t *statements = json_object_get(after, "Statement");
    if (after == NULL)
        return OK;
    /* The members keep their order, so the mark of a dialect stays in its place. */
    AUTO_STRING text = json_array_size(statements) > 0 ? json_dumps(after, JSON_COMPACT) : NULL;
    if (slice_of_text(text).bytes > MAX(stored.bytes, (size_t)S3_POLICY_BYTES_MAX))
        return access_refuse(editor, ERR_LIMIT,
                             "cannot update the policy of bucket '%s': it would be too long; take "
                             "the grant out of it by hand, and try again",
                             bucket->name);
    enum err err =
        meta_bucket_config_replace(editor->io, editor->meta, bucket->id, BUCKET_CONFIG_POLICY,
                                   bytes_slice(&stored), slice_of_text(text));
    return err == ERR_PRECONDITION ? ERR_STALE : editor_wrote(editor, err);
}

enum err access_bucket_policy_edit(struct access_editor *editor, const struct bucket *bucket,
                                   policy_edit_fn *edit, const void *context)
{
    for (unsigned attempt = 0; attempt < UPDATE_ATTEMPTS_MAX; attempt++) {
        enum err err = edit_once(editor, bucket, edit, context);
        if (err != ERR_STALE)
            return err == ERR_NOT_FOUND ? OK : err;
    }
    return access_refuse(editor, ERR_BUSY,
                         "cannot update the policy of bucket '%s': it is being modified "
                         "concurrently; try again",
                         bucket->name);
}

static void remove_names(json_t *document, const void *names)
{
    const json_t *statements = json_object_get(document, "Statement");
    /* A policy of MinIO's dialect grants nothing to users. */
    if (strcmp(text_of(document, S3_POLICY_DIALECT), "minio") == 0)
        return;
    for (size_t i = 0; i < json_array_size(statements); i++) {
        for (size_t k = 0; k < json_array_size(names); k++)
            statement_remove_user(json_array_get(statements, i),
                                  slice_of_text(statement_text(names, k)));
    }
}

/* A lookup can lack a value that was asked for. */
static bool may_name(const struct bucket_lookup *listed, const json_t *names)
{
    if ((listed->kinds & BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY)) == 0)
        return true;
    json_auto_t *after =
        edited(bytes_slice(&listed->values[BUCKET_CONFIG_POLICY]), remove_names, names);
    return after != NULL;
}

/* The buckets whose policies mention the names. The result borrows `terms`, which starts empty. */
static struct bucket_iterator buckets_naming(const struct access_editor *editor,
                                             const json_t *names, struct bytes *terms)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        selection_add(terms, SELECT_WORD, slice_of_text(statement_text(names, i)));
    return (struct bucket_iterator){.client = editor->meta,
                                    .looks_up = true,
                                    .kinds = BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY),
                                    .selection = selection_of(0, terms)};
}

enum err editor_find_grants(struct access_editor *editor, const json_t *names, bool *out_found)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    AUTO_VALUE(bucket_iterator) buckets = buckets_naming(editor, names, &terms);
    bool found = false;
    while (!found && bucket_iterator_next(editor->io, &buckets))
        found = buckets.bucket->has_policy && may_name(&buckets.lookup, names);
    TRY(buckets.err);
    *out_found = found;
    return OK;
}

enum err editor_remove_grants(struct access_editor *editor, const json_t *names)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    AUTO_VALUE(bucket_iterator) buckets = buckets_naming(editor, names, &terms);
    while (bucket_iterator_next(editor->io, &buckets)) {
        uint32_t write_count = editor->write_count;
        if (buckets.bucket->has_policy && may_name(&buckets.lookup, names))
            TRY(access_bucket_policy_edit(editor, buckets.bucket, remove_names, names));
        if (editor->write_count > write_count)
            log_info("gateway: ended the grants of a removed user or key name=%s bucket=%s",
                     statement_text(names, 0), buckets.bucket->name);
    }
    return buckets.err;
}
