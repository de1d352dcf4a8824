/* The aliases of snapshots, which the console browses like buckets. Policies name the live bucket,
 * so questions about an alias are put about that. */
#include "console_request.h"
#include "meta/bucket_snapshots.h"
#include "s3/name.h"
#include "s3/policy.h"

static bool resolve(struct io *io, const struct console_request *request, struct slice alias,
                    struct bucket *out_bucket, struct bucket_snapshot *out_snapshot)
{
    enum err err = s3_bucket_is_alias(alias)
                       ? meta_snapshot_resolve(io, node_meta_client(request->node), alias,
                                               out_bucket, out_snapshot)
                       : ERR_NOT_FOUND;
    /* A team must not learn the names of another's snapshots. */
    if (err == ERR_NOT_FOUND && account_is_team(principal_account(request->principal)))
        return console_refuse(io, request, 403, "access denied: this requires " S3_READ_SNAPSHOT);
    if (err == ERR_NOT_FOUND)
        (void)console_refuse(io, request, 404, "cannot open the snapshot: no such snapshot");
    else if (err != OK)
        (void)console_refuse_unavailable(io, request);
    return err == OK;
}

static bool may_read_snapshots(struct io *io, const struct console_request *request,
                               const struct bucket *bucket)
{
    struct access_question question = {.action = S3_READ_SNAPSHOT,
                                       .bucket = slice_of_text(bucket->name)};
    return console_require(io, request, &question);
}

bool console_follow_alias(struct io *io, const struct console_request *request, struct slice *name,
                          struct bucket *storage)
{
    struct bucket_snapshot snapshot;
    if (!s3_bucket_is_alias(*name))
        return true;
    if (!resolve(io, request, *name, storage, &snapshot) ||
        !may_read_snapshots(io, request, storage))
        return false;
    *name = slice_of_text(storage->name);
    return true;
}

bool console_alias_offers(const char *action)
{
    return strcmp(action, "s3:ListBucket") == 0 || strcmp(action, "s3:GetObject") == 0 ||
           strcmp(action, "s3:GetObjectTagging") == 0;
}

void console_show_snapshot(struct io *io, struct console_request *request)
{
    struct slice query = console_query(request);
    struct slice parameter = SLICE_LITERAL("alias="); /* a valid name is never encoded */
    struct bucket bucket;
    struct bucket_snapshot snapshot;
    if (!slice_starts_with(query, parameter))
        (void)console_refuse(io, request, 400, "cannot open the snapshot: specify ?alias=NAME");
    else if (resolve(io, request, slice_skip(query, parameter.bytes), &bucket, &snapshot) &&
             may_read_snapshots(io, request, &bucket))
        admin_respond_json(io, request->exchange, 200,
                           json_pack("{s:s, s:s, s:o}", "bucket", bucket.name, "name",
                                     snapshot.name, "created",
                                     admin_json_time(snapshot.created_ms)));
}
