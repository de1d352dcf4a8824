/* See state_rename.h. */
#include "state_rename.h"

#include "state_split.h"

/* The current version of the source, if it is the one that the gateway has checked. ERR_STALE. */
static enum err read_source(struct change *change, const struct rename_request *request,
                            struct version *out_source)
{
    TRY(version_read(change, request->bucket_id, request->source_key, out_source));
    const struct version_row *row = &out_source->row;
    struct hash128 access = rename_access_hash(row->tags, row->acl);
    if (!out_source->exists || !hash128_equal(&access, &request->source_access) ||
        (request->source_stamp != 0 && request->source_stamp != row->stamp))
        return FAIL(ERR_STALE, "the source of the rename has changed");
    return OK;
}

/* The checks of the destination, whose current version this returns. */
static enum err admit(struct change *change, const struct rename_request *request,
                      struct version *out_old)
{
    if (slice_equal(request->source_key, request->key) ||
        request->conditions.kind == CONDITION_IMPORT)
        return FAIL(ERR_INVALID, "invalid rename");
    TRY(bucket_check_open(change, request->bucket_id));
    TRY(version_read(change, request->bucket_id, request->key, out_old));
    return version_judge(out_old, &request->conditions);
}

/* Make `row` the current version of the destination. It has its stamp, its references and the time
 * of the source. */
static enum err arrive(struct change *change, const struct rename_request *request,
                       const struct version *old, struct version_row *row, struct result *result)
{
    uint64_t source_ms = row->modified_ms;
    row->upload_id = 0;
    row->acl = slice_of(NULL, 0);
    TRY(version_replace(change, request->bucket_id, request->key, old, &request->conditions, row,
                        result));
    change->events[0].event.type = EVENT_CREATED_COPY;
    /* In a history, clients order the versions by time, and retention counts from it. */
    if (result->written.versioning == VERSIONING_NEVER) {
        struct version_row dated = *row;
        dated.renamed_ms = row->modified_ms;
        dated.modified_ms = result->written.modified_ms = source_ms;
        struct row_key at = row_key_current(request->bucket_id, request->key);
        version_store(change, request->bucket_id, request->key, &at, row, &dated);
    }
    return token_store(change, &request->token, &result->written);
}

static enum err delete_source(struct change *change, uint64_t bucket_id, struct slice key)
{
    struct command_delete delete = {.bucket_id = bucket_id, .key = key};
    return apply_object_delete(change, &delete, &(struct result){0});
}

/* See meta_rename. */
static enum err apply_rename(struct change *change, const struct rename_request *request,
                             struct result *result)
{
    TRY(token_check(change, &request->token, result));
    if (!change_owns(change, request->bucket_id, request->source_key))
        return ERR_MOVED; /* I92 */
    AUTO_VALUE(version) source = {.exists = false};
    AUTO_VALUE(version) old = {.exists = false};
    TRY(read_source(change, request, &source));
    TRY(admit(change, request, &old));
    struct version_row row = source.row;
    row.stamp = change_stamp(change);
    struct command_copy copy = {.source_bucket_id = request->bucket_id,
                                .source_key = request->source_key,
                                .bucket_id = request->bucket_id,
                                .key = request->key};
    TRY(copy_contents(change, &copy, &source.row, &row));
    TRY(arrive(change, request, &old, &row, result));
    return delete_source(change, request->bucket_id, request->source_key);
}

DEFINE_APPLY(RENAME, apply_rename(change, &command->rename, result))
