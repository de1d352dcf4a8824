/* See meta/quota.h. */
#include "meta/quota.h"

#include "calls.h"
#include "meta/features.h"
#include "query_bucket.h"

#include <assert.h>

enum err meta_bucket_usage_find(struct io *io, struct meta_client *client,
                                const struct bucket *bucket, struct bucket_report *out_report)
{
    struct bucket_usage_query query = {.bucket = *bucket};
    TRY(client_query(io, client, &bucket_usage_query, &query));
    *out_report = query.report;
    return OK;
}

enum err meta_bucket_usage_list(struct io *io, struct meta_client *client, struct slice after,
                                struct bucket_report_page **out_page)
{
    struct bucket_usage_list_query query = {.after = after};
    TRY(client_query(io, client, &bucket_usage_list_query, &query));
    *out_page = query.page;
    return OK;
}

enum err meta_bucket_usage_count(struct io *io, struct meta_client *client, bool *out_done)
{
    struct usage_counted_query query = {0};
    TRY(client_require_level(io, client, FEATURE_LEVEL_6));
    TRY(client_query(io, client, &usage_counted_query, &query));
    if (!query.done) {
        TRY(client_command(io, client, &(struct command){.type = COMMAND_USAGE_COUNT}));
        TRY(client_query(io, client, &usage_counted_query, &query));
    }
    *out_done = query.done;
    return OK;
}

enum err meta_quota_put(struct io *io, struct meta_client *client,
                        const struct quota_change *change)
{
    assert(change->quota.bytes <= META_QUOTA_MAX);
    assert(change->quota.objects <= META_QUOTA_MAX);
    TRY(client_require_level(io, client, FEATURE_LEVEL_6));
    struct command command = {.type = COMMAND_QUOTA_PUT, .quota = *change};
    return client_command(io, client, &command);
}

enum err meta_quota_check(struct io *io, struct meta_client *client,
                          const struct quota_request *request)
{
    if (request->key.bytes > META_KEY_BYTES_MAX)
        return FAIL(ERR_INVALID, "key too long bytes=%zu", request->key.bytes);
    struct quota_check_query query = {.request = *request};
    return client_query(io, client, &quota_check_query, &query);
}
