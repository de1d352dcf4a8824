/* Bucket policies, and the grants in them and in trust policies; see gateway/access_edit.h. */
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

/* The names of one account, in the policies of `owner`. */
struct removal {
    const json_t *names;
    const struct account_id *account;
    struct slice owner;
};

static void remove_from(json_t *document, const struct removal *removal, bool knows_iam)
{
    json_t *statements = json_object_get(document, "Statement");
    size_t count = json_is_array(statements) ? json_array_size(statements) : 1;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < json_array_size(removal->names); k++) {
            struct removed_user user = {slice_of_text(statement_text(removal->names, k)),
                                        slice_of_text(removal->account->number), removal->owner,
                                        knows_iam};
            statement_remove_user(
                json_is_array(statements) ? json_array_get(statements, i) : statements, &user);
        }
    }
}

static void remove_names(json_t *document, const void *removal)
{
    const char *dialect = text_of(document, S3_POLICY_DIALECT);
    if (strcmp(dialect, "minio") != 0) /* such a policy grants nothing to users */
        remove_from(document, removal, strcmp(dialect, S3_POLICY_IAM_DIALECT) == 0);
}

/* A lookup can lack a value that was asked for. */
static bool may_name(const struct bucket_lookup *listed, const struct removal *removal)
{
    if ((listed->kinds & BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY)) == 0)
        return true;
    json_auto_t *after =
        edited(bytes_slice(&listed->values[BUCKET_CONFIG_POLICY]), remove_names, removal);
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

static enum err remove_trust(struct access_editor *editor, json_t *role, void *removal)
{
    (void)editor;
    remove_from(json_object_get(role, "trust"), removal, true);
    return OK;
}

static enum err remove_from_role(struct access_editor *editor, struct slice name,
                                 struct slice value, struct removal removal)
{
    json_auto_t *before = json_loadb((const char *)value.data, value.bytes, 0, NULL);
    struct account_id owner;
    if (json_object_get(before, "trust") == NULL)
        return OK;
    json_auto_t *after = json_deep_copy(before);
    TRY(account_of_name(editor->io, editor->meta, name, &owner));
    removal.owner = slice_of_text(owner.number);
    TRY(remove_trust(editor, after, &removal));
    struct record_change change = {
        .name = name, .must_exist = true, .amend = remove_trust, .context = &removal};
    enum err err =
        json_equal(before, after) ? OK : access_record_change(editor, ACCESS_USER, &change);
    if (err == ERR_NOT_FOUND) /* the role has just been removed */
        editor->cause[0] = '\0';
    return err == ERR_NOT_FOUND ? OK : err;
}

enum err editor_remove_grants(struct access_editor *editor, const struct account_id *account,
                              const json_t *names)
{
    AUTO_VALUE(bytes) terms = {.max = SELECTION_BYTES_MAX};
    AUTO_VALUE(bucket_iterator) buckets = buckets_naming(editor, names, &terms);
    while (bucket_iterator_next(editor->io, &buckets)) {
        uint32_t write_count = editor->write_count;
        struct removal removal = {names, account, account_number_of_owner(buckets.bucket->owner)};
        if (buckets.bucket->has_policy && may_name(&buckets.lookup, &removal))
            TRY(access_bucket_policy_edit(editor, buckets.bucket, remove_names, &removal));
        if (editor->write_count > write_count)
            log_info("gateway: ended the grants of a removed user or key name=%s bucket=%s",
                     statement_text(names, 0), buckets.bucket->name);
    }
    TRY(buckets.err);
    AUTO_VALUE(access_iterator)
    roles = {.client = editor->meta, .kind = ACCESS_USER, .selection = buckets.selection};
    while (access_iterator_next(editor->io, &roles))
        TRY(remove_from_role(editor, roles.name, roles.value,
                             (struct removal){.names = names, .account = account}));
    return roles.err;
}
