/* See meta/quota.h. */
#include "meta/quota.h"

#include "install_calls.h"
#include "query_bucket.h"
#include "query_install.h"

#include <assert.h>
#include <stdlib.h>

/* --- sums over the ranges of a split cluster --- */

struct sums {
    uint32_t count;
    uint64_t *ids;               /* ascending */
    struct bucket_share *totals; /* of each id */
    bool *are_incomplete;        /* likewise; NULL unless ranges may be skipped */
};

static void add_usage(struct bucket_usage *total, const struct bucket_usage *share)
{
    total->objects += share->objects;
    total->object_bytes += share->object_bytes;
    total->noncurrent_versions += share->noncurrent_versions;
    total->noncurrent_bytes += share->noncurrent_bytes;
    total->delete_markers += share->delete_markers;
    total->uploads += share->uploads;
    total->upload_bytes += share->upload_bytes;
}

/* The totals start open. The quota is that of the last range, where a change arrives last. */
static enum err add_range(struct io *io, struct meta_client *client, const struct key_range *range,
                          void *context)
{
    struct sums *sums = context;
    uint32_t first = 0;
    while (first < sums->count && !key_range_meets_scope(range, sums->ids[first]))
        first++;
    uint32_t end = first;
    while (end < sums->count && key_range_meets_scope(range, sums->ids[end]))
        end++;
    struct bucket_shares_query query = {.ids = sums->ids + first, .count = end - first};
    TRY(client_query_in(io, client, range, &bucket_shares_query, &query));
    for (uint32_t i = 0; i < query.count; i++) {
        struct bucket_share *total = &sums->totals[first + i];
        total->is_open &= query.shares[i].is_open;
        total->quota = query.shares[i].quota;
        add_usage(&total->usage, &query.shares[i].usage);
    }
    bucket_shares_query.release(&query);
    return OK;
}

static void skip_range(const struct key_range *range, void *context)
{
    struct sums *sums = context;
    for (uint32_t i = 0; i < sums->count; i++)
        sums->are_incomplete[i] |= key_range_meets_scope(range, sums->ids[i]);
}

/* ERR_NOT_FOUND: the bucket is closed. */
static enum err sum_bucket(struct io *io, struct meta_client *client, uint64_t id,
                           struct bucket_share *out_total)
{
    struct bucket_share total = {.is_open = true};
    struct sums sums = {.count = 1, .ids = &id, .totals = &total};
    TRY(client_sweep(io, client, scope_start(id), scope_end(id), add_range, &sums));
    if (!total.is_open)
        return FAIL(ERR_NOT_FOUND, "bucket is closed");
    *out_total = total;
    return OK;
}

static struct bucket_report report_of(const struct bucket *bucket, const struct bucket_share *total)
{
    struct bucket_report report = {.state = BUCKET_USAGE_UNAVAILABLE};
    if (total != NULL)
        report = (struct bucket_report){
            .state = BUCKET_USAGE_READY, .usage = total->usage, .quota = total->quota};
    memcpy(report.name, bucket->name, sizeof report.name);
    return report;
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static void sums_deinit(struct sums *sums)
{
    mem_free(sums->ids);
    mem_free(sums->totals);
    mem_free(sums->are_incomplete);
}

static enum err sum_page(struct io *io, struct meta_client *client,
                         const struct bucket_page *buckets, struct bucket_report_page *page)
{
    uint32_t count = buckets->count;
    AUTO_VALUE(sums)
    sums = {.count = count,
            .ids = mem_alloc_array(count, sizeof *sums.ids),
            .totals = mem_alloc_array(count, sizeof *sums.totals),
            .are_incomplete = mem_alloc_array(count, sizeof(bool))};
    for (uint32_t i = 0; i < count; i++) {
        sums.ids[i] = buckets->buckets[i].id;
        sums.totals[i].is_open = true;
    }
    qsort(sums.ids, count, sizeof *sums.ids, compare_ids);
    TRY(client_sweep_available(io, client, scope_start(sums.ids[0]), scope_end(sums.ids[count - 1]),
                               add_range, skip_range, &sums));
    for (uint32_t i = 0; i < count; i++) {
        const struct bucket *bucket = &buckets->buckets[i];
        const uint64_t *id = bsearch(&bucket->id, sums.ids, count, sizeof *id, compare_ids);
        assert(id != NULL);
        const struct bucket_share *total = &sums.totals[id - sums.ids];
        if (total->is_open)
            page->reports[page->count++] =
                report_of(bucket, sums.are_incomplete[id - sums.ids] ? NULL : total);
    }
    return OK;
}

static enum err list_split(struct io *io, struct meta_client *client, struct slice after,
                           struct bucket_report_page **out_page)
{
    AUTO(bucket_page) buckets = NULL;
    AUTO(bucket_report_page) page = mem_new(struct bucket_report_page);
    TRY(meta_bucket_list(io, client, slice_of(NULL, 0), after, META_BUCKET_USAGE_LIST_MAX,
                         &buckets));
    if (buckets->count > 0)
        TRY(sum_page(io, client, buckets, page));
    if (buckets->truncated)
        memcpy(page->next, buckets->buckets[buckets->count - 1].name, sizeof page->next);
    *out_page = TAKE(page);
    return OK;
}

/* --- usage --- */

enum err meta_bucket_usage_find(struct io *io, struct meta_client *client,
                                const struct bucket *bucket, struct bucket_report *out_report)
{
    struct bucket_usage_query query = {.bucket = *bucket};
    enum err err = client_query(io, client, &bucket_usage_query, &query);
    if (err == ERR_MOVED) {
        struct bucket_share total;
        TRY(sum_bucket(io, client, bucket->id, &total));
        *out_report = report_of(bucket, &total);
        return OK;
    }
    TRY(err);
    *out_report = query.report;
    return OK;
}

enum err meta_bucket_usage_list(struct io *io, struct meta_client *client, struct slice after,
                                struct bucket_report_page **out_page)
{
    struct bucket_usage_list_query query = {.after = after};
    enum err err = client_query(io, client, &bucket_usage_list_query, &query);
    if (err == ERR_MOVED)
        return list_split(io, client, after, out_page);
    TRY(err);
    *out_page = query.page;
    return OK;
}

enum err meta_bucket_usage_count(struct io *io, struct meta_client *client, bool *out_done)
{
    struct usage_counted_query query = {0};
    TRY(client_query(io, client, &usage_counted_query, &query));
    if (!query.done) {
        TRY(client_command(io, client, &(struct command){.type = COMMAND_USAGE_COUNT}));
        TRY(client_query(io, client, &usage_counted_query, &query));
    }
    *out_done = query.done;
    return OK;
}

/* --- quotas --- */

static uint64_t room_below(uint64_t limit, uint64_t total)
{
    return total < limit ? limit - total : 0;
}

/* What the quota leaves; 0 for a total without a limit, which needs no allowance. */
static struct bucket_quota room_of(const struct bucket_quota *quota,
                                   const struct bucket_usage *usage)
{
    return (struct bucket_quota){.bytes = room_below(quota->bytes, bucket_usage_total_bytes(usage)),
                                 .objects =
                                     room_below(quota->objects, bucket_usage_total_objects(usage))};
}

/* ERR_QUOTA. The growth may be from before a limit was removed. */
static enum err check_room(const struct bucket_share *total, const struct bucket_quota *growth)
{
    struct bucket_quota room = room_of(&total->quota, &total->usage);
    struct bucket_quota limited = {.bytes = total->quota.bytes != 0 ? growth->bytes : 0,
                                   .objects = total->quota.objects != 0 ? growth->objects : 0};
    return quota_covers(&room, &limited) ? OK : FAIL(ERR_QUOTA, "quota exceeded");
}

enum err meta_quota_put(struct io *io, struct meta_client *client,
                        const struct quota_change *change)
{
    assert(change->quota.bytes <= META_QUOTA_MAX);
    assert(change->quota.objects <= META_QUOTA_MAX);
    struct command command = {.type = COMMAND_QUOTA_PUT, .quota = *change};
    return client_command_installed(io, client, &command, change->bucket_id);
}

enum err meta_quota_check(struct io *io, struct meta_client *client,
                          const struct quota_request *request)
{
    if (request->key.bytes > META_KEY_BYTES_MAX)
        return FAIL(ERR_INVALID, "key too long bytes=%zu", request->key.bytes);
    struct quota_check_query query = {.request = *request};
    enum err err = client_query(io, client, &quota_check_query, &query);
    if (err != ERR_LIMIT)
        return err;
    struct bucket_share total;
    TRY(client_query(io, client, &quota_growth_query, &query));
    err = sum_bucket(io, client, request->bucket_id, &total);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return check_room(&total, &query.growth);
}

/* --- allowances (I100) --- */

struct round {
    struct scope_copy copy;
    struct sums sums;
    uint64_t groups[META_RANGES_MAX]; /* whose allowances it has reclaimed */
    uint32_t group_count;
};

static void round_free(struct round *round)
{
    if (round != NULL)
        scope_copy_deinit(&round->copy);
    mem_free(round);
}
DEFINE_AUTO(round, round_free)

/* The usage is read after the install, when it cannot grow any more. */
static enum err reclaim_range(struct io *io, struct meta_client *client,
                              const struct key_range *range, void *context)
{
    struct round *round = context;
    if (round->group_count == META_RANGES_MAX)
        return FAIL(ERR_CORRUPT, "too many ranges");
    TRY(scope_copy_install_at(io, client, range->group, &round->copy));
    TRY(add_range(io, client, range, &round->sums));
    round->groups[round->group_count++] = range->group;
    return OK;
}

/* The range that asked gets its need and half of the rest, and all share the other half. Whether
 * one range takes the writes or all do, the room then shrinks geometrically from round to round. */
static uint64_t portion(uint64_t room, uint64_t need, uint32_t ranges, bool has_asked)
{
    uint64_t rest = room >= need ? room - need : room;
    uint64_t equal = rest / 2 / ranges;
    assert(equal * ranges <= room); /* I100 */
    return has_asked ? room - equal * (ranges - 1) : equal;
}

static enum err grant_all(struct io *io, struct meta_client *client, const struct round *round,
                          uint64_t asking_group, const struct blocked_write *write)
{
    const struct bucket_install *install = &round->copy.command.bucket_install;
    struct bucket_quota room = room_of(&install->quota, &round->sums.totals->usage);
    for (uint32_t i = 0; i < round->group_count; i++) {
        bool has_asked = round->groups[i] == asking_group;
        uint32_t ranges = round->group_count;
        struct command command = {
            .type = COMMAND_QUOTA_GRANT,
            .grant = {
                .bucket_id = write->bucket_id,
                .round = install->round,
                .allowance = {portion(room.bytes, write->growth.bytes, ranges, has_asked),
                              portion(room.objects, write->growth.objects, ranges, has_asked)}}};
        struct result result;
        if (command.grant.allowance.bytes > 0 || command.grant.allowance.objects > 0)
            TRY(client_propose_to(io, client, round->groups[i], &command, &result));
    }
    return OK;
}

/* Only the proposer of a round grants in it, since two of them could divide the room differently.
 * ERR_STALE: a later round has begun. */
static enum err run_round(struct io *io, struct meta_client *client, uint64_t group,
                          const struct blocked_write *write)
{
    uint64_t id = write->bucket_id;
    struct result begun;
    TRY(client_propose(io, client,
                       &(struct command){.type = COMMAND_QUOTA_ROUND, .scope.scope = id}, &begun));
    struct bucket_share total = {.is_open = true};
    AUTO(round) round = mem_new(struct round);
    round->sums = (struct sums){.count = 1, .ids = &id, .totals = &total};
    TRY(scope_copy_read(io, client, id, &round->copy));
    if (round->copy.command.bucket_install.round != begun.written.stamp)
        return ERR_STALE;
    TRY(client_sweep(io, client, scope_start(id), scope_end(id), reclaim_range, round));
    TRY(grant_all(io, client, round, group, write));
    return scope_copy_finish(io, client, &round->copy);
}

enum err client_renew_allowance(struct io *io, struct meta_client *client, uint64_t group,
                                const struct blocked_write *write)
{
    /* Reading first leaves the allowances alone if the bucket is full or a range is unavailable. */
    struct bucket_share total;
    TRY(sum_bucket(io, client, write->bucket_id, &total));
    TRY(check_room(&total, &write->growth));
    enum err err = run_round(io, client, group, write);
    return err == ERR_STALE ? OK : err;
}
