/* See query_bucket.h. */
#include "query_bucket.h"

#include "meta/rate_limits.h"
#include "state_events.h"
#include "state_usage.h"
#include "usage_rows.h"

static void walk_bucket(struct codec *codec, struct bucket *bucket)
{
    codec_number(codec, &bucket->id, UINT64_MAX);
    codec_number(codec, &bucket->created_ms, UINT64_MAX);
    codec_number(codec, &bucket->group, UINT64_MAX);
    codec_text(codec, bucket->name, sizeof bucket->name);
    codec_text(codec, bucket->owner, sizeof bucket->owner);
    codec_text(codec, bucket->region, sizeof bucket->region);
}

void query_bucket_page(struct codec *codec, struct bucket_page **page, uint32_t max)
{
    QUERY_NEW(codec, *page);
    QUERY_ARRAY(codec, (*page)->buckets, (*page)->count, max, 6);
    for (uint32_t i = 0; i < (*page)->count; i++)
        walk_bucket(codec, &(*page)->buckets[i]);
    query_truncated(codec, &(*page)->truncated, (*page)->count, max);
}

/* --- buckets --- */

static enum err find_kind(struct lane *lane, struct state *state, uint64_t bucket_id,
                          enum bucket_config_kind kind, bool *out_has)
{
    enum err err = state_bucket_has(lane, state, bucket_id, kind);
    *out_has = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err find_default_class(struct lane *lane, struct state *state, uint64_t bucket_id,
                                   uint8_t *out_class)
{
    *out_class = STORAGE_CLASS_STANDARD;
    if (!state_any_bucket_has(state, BUCKET_CONFIG_CLASS))
        return OK;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = state_bucket_config_find(lane, state, bucket_id, BUCKET_CONFIG_CLASS, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (value.bytes != 1 || value.data[0] >= STORAGE_CLASS_COUNT)
        return FAIL(ERR_CORRUPT, "invalid default storage class");
    *out_class = value.data[0];
    return OK;
}

static enum err find_generation(struct lane *lane, struct state *state, uint64_t bucket_id,
                                uint64_t *out_generation)
{
    *out_generation = 0;
    if (!state_any_bucket_has(state, BUCKET_CONFIG_GENERATION))
        return OK;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err =
        state_bucket_config_find(lane, state, bucket_id, BUCKET_CONFIG_GENERATION, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    struct decoder in = decoder_of(bytes_slice(&value));
    *out_generation = decode_u64(&in);
    return decode_finish(&in, "generation of a bucket");
}

static enum err find_limits(struct lane *lane, struct state *state, uint64_t bucket_id,
                            struct rate_limits *out_limits)
{
    *out_limits = (struct rate_limits){0};
    if (!state_any_bucket_has(state, BUCKET_CONFIG_LIMITS))
        return OK;
    AUTO_VALUE(bytes) value = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    enum err err = state_bucket_config_find(lane, state, bucket_id, BUCKET_CONFIG_LIMITS, &value);
    if (err == OK)
        *out_limits = rate_limits_decode(bytes_slice(&value));
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err bucket_find_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_find_query *query = argument;
    struct bucket *bucket = &query->row.bucket;
    TRY(state_bucket_find(lane, state, query->name, &query->row));
    TRY(find_kind(lane, state, bucket->id, BUCKET_CONFIG_POLICY, &bucket->has_policy));
    TRY(state_bucket_has_quota(lane, state, bucket->id, &bucket->has_quota));
    TRY(find_kind(lane, state, bucket->id, BUCKET_CONFIG_ENCRYPTION, &bucket->has_encryption));
    TRY(state_bucket_reports_reads(lane, state, bucket->id, &bucket->reports_reads));
    TRY(find_default_class(lane, state, bucket->id, &bucket->default_class));
    TRY(find_kind(lane, state, bucket->id, BUCKET_CONFIG_READ_ONLY, &bucket->is_read_only));
    TRY(find_generation(lane, state, bucket->id, &bucket->generation));
    TRY(find_limits(lane, state, bucket->id, &bucket->limits));
    return find_kind(lane, state, bucket->id, BUCKET_CONFIG_LIFECYCLE, &bucket->has_lifecycle);
}

static void bucket_find_arguments(struct codec *codec, void *argument)
{
    struct bucket_find_query *query = argument;
    query_slice(codec, &query->name);
}

static void bucket_find_results(struct codec *codec, void *argument)
{
    struct bucket_find_query *query = argument;
    struct bucket *bucket = &query->row.bucket;
    CODEC_NUMBER(codec, query->row.state, BUCKET_DELETING);
    codec_number(codec, &query->row.attempt, UINT64_MAX);
    walk_bucket(codec, bucket);
    CODEC_NUMBER(codec, bucket->has_policy, 1);
    CODEC_NUMBER(codec, bucket->has_lifecycle, 1);
    CODEC_NUMBER(codec, bucket->has_quota, 1);
    CODEC_NUMBER(codec, bucket->has_encryption, 1);
    enum { REPORTS_READS = 1, /* feature level 11: */ IS_READ_ONLY = 2, HAS_GENERATION = 4 };
    enum { /* feature level 13: */ LIMITS_REQUESTS = 8, LIMITS_BYTES = 16 };
    unsigned flags = (bucket->reports_reads ? REPORTS_READS : 0u) |
                     (bucket->is_read_only ? IS_READ_ONLY : 0u) |
                     (bucket->generation != 0 ? HAS_GENERATION : 0u) |
                     (bucket->limits.requests != 0 ? LIMITS_REQUESTS : 0u) |
                     (bucket->limits.bytes != 0 ? LIMITS_BYTES : 0u);
    CODEC_NUMBER(codec, flags, 2 * LIMITS_BYTES - 1);
    bucket->reports_reads = (flags & REPORTS_READS) != 0;
    bucket->is_read_only = (flags & IS_READ_ONLY) != 0;
    if ((flags & HAS_GENERATION) != 0)
        codec_number(codec, &bucket->generation, STAMP_PRESERVED - 1);
    if (((flags & HAS_GENERATION) != 0) != (bucket->generation != 0))
        codec_fail(codec);
    codec_nonzero_if(codec, (flags & LIMITS_REQUESTS) != 0, &bucket->limits.requests);
    codec_nonzero_if(codec, (flags & LIMITS_BYTES) != 0, &bucket->limits.bytes);
    CODEC_NUMBER(codec, bucket->default_class, STORAGE_CLASS_COUNT - 1);
    if (query->row.state == 0)
        codec_fail(codec);
}

const struct query_type bucket_find_query = {
    .bytes = sizeof(struct bucket_find_query),
    .run = bucket_find_run,
    .arguments = bucket_find_arguments,
    .results = bucket_find_results,
};

static void bucket_lookup_release(void *argument)
{
    struct bucket_lookup_query *query = argument;
    for (unsigned kind = 0; query->kinds >> kind != 0; kind++)
        bytes_deinit(&query->values[kind]);
}

static enum err bucket_lookup_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_lookup_query *query = argument;
    const struct bucket *bucket = &query->find.row.bucket;
    TRY(bucket_find_run(lane, state, &query->find));
    uint32_t kinds =
        query->kinds & ~(bucket->has_policy ? 0 : BUCKET_CONFIG_BIT(BUCKET_CONFIG_POLICY));
    for (unsigned kind = 0; kinds >> kind != 0; kind++) {
        if ((kinds & BUCKET_CONFIG_BIT(kind)) == 0 || !state_any_bucket_has(state, kind))
            continue;
        query->values[kind].max = META_BUCKET_CONFIG_BYTES_MAX;
        enum err err =
            state_bucket_config_find(lane, state, bucket->id, kind, &query->values[kind]);
        if (err != OK && err != ERR_NOT_FOUND) {
            bucket_lookup_release(query);
            return err;
        }
    }
    return OK;
}

static void bucket_lookup_arguments(struct codec *codec, void *argument)
{
    struct bucket_lookup_query *query = argument;
    CODEC_NUMBER(codec, query->kinds, BUCKET_CONFIG_BIT(BUCKET_CONFIG_KIND_MAX + 1) - 1);
    bucket_find_arguments(codec, &query->find);
}

static void bucket_lookup_results(struct codec *codec, void *argument)
{
    struct bucket_lookup_query *query = argument;
    bucket_find_results(codec, &query->find);
    for (unsigned kind = 0; query->kinds >> kind != 0; kind++) {
        if ((query->kinds & BUCKET_CONFIG_BIT(kind)) == 0)
            continue;
        struct slice value = bytes_slice(&query->values[kind]);
        codec_slice(codec, &value, META_BUCKET_CONFIG_BYTES_MAX);
        if (codec_reading(codec) && value.bytes > 0) {
            query->values[kind].max = META_BUCKET_CONFIG_BYTES_MAX;
            bytes_append(&query->values[kind], value);
        }
    }
}

static struct meta_read_point *bucket_lookup_point(const void *argument)
{
    const struct bucket_lookup_query *query = argument;
    return query->point;
}

const struct query_type bucket_lookup_query = {
    .bytes = sizeof(struct bucket_lookup_query),
    .read_point = bucket_lookup_point,
    .run = bucket_lookup_run,
    .arguments = bucket_lookup_arguments,
    .results = bucket_lookup_results,
    .release = bucket_lookup_release,
};

static enum err bucket_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_list_query *query = argument;
    return state_bucket_list(lane, state, &query->selection, query->prefix, query->after,
                             query->max, &query->page);
}

static void bucket_list_arguments(struct codec *codec, void *argument)
{
    struct bucket_list_query *query = argument;
    query_slice(codec, &query->prefix);
    query_slice(codec, &query->after);
    CODEC_NUMBER(codec, query->max, BUCKET_LIST_MAX);
}

static void bucket_list_results(struct codec *codec, void *argument)
{
    struct bucket_list_query *query = argument;
    query_bucket_page(codec, &query->page, query->max);
}

static void bucket_list_release(void *argument)
{
    struct bucket_list_query *query = argument;
    bucket_page_free(TAKE(query->page));
}

const struct query_type bucket_list_query = {
    .bytes = sizeof(struct bucket_list_query),
    .is_scan = true,
    .run = bucket_list_run,
    .arguments = bucket_list_arguments,
    .results = bucket_list_results,
    .release = bucket_list_release,
};

enum {
    LOOKUP_BYTES_MAX = (BUCKET_CONFIG_KIND_MAX + 1) * (META_BUCKET_CONFIG_BYTES_MAX + 16),
    LOOKUPS_BYTES_MAX = BUCKET_LOOKUPS_BYTES + LOOKUP_BYTES_MAX + 16,
};

static enum err append_lookup(struct lane *lane, struct state *state, const struct bucket *bucket,
                              struct bucket_lookups_query *query)
{
    struct bucket_lookup_query lookup = {.kinds = query->kinds,
                                         .find = {.name = slice_of_text(bucket->name)}};
    AUTO_VALUE(bytes) results = {.max = LOOKUP_BYTES_MAX};
    struct codec codec = codec_writer(&results);
    enum err err = bucket_lookup_run(lane, state, &lookup);
    if (err == OK && lookup.find.row.state == BUCKET_LIVE)
        bucket_lookup_results(&codec, &lookup);
    bucket_lookup_release(&lookup);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    TRY(codec_finish(&codec, "bucket lookup"));
    struct slice encoded = bytes_slice(&results);
    codec = codec_writer(&query->lookups);
    codec_slice(&codec, &encoded, LOOKUP_BYTES_MAX);
    return codec_finish(&codec, "bucket lookups");
}

static void bucket_lookups_release(void *argument)
{
    struct bucket_lookups_query *query = argument;
    bucket_list_release(&query->list);
    bytes_deinit(&query->lookups);
}

static enum err bucket_lookups_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_lookups_query *query = argument;
    TRY(bucket_list_run(lane, state, &query->list));
    struct bucket_page *page = query->list.page;
    uint32_t count = 0;
    enum err err = OK;
    query->lookups.max = LOOKUPS_BYTES_MAX;
    while (err == OK && count < page->count && query->lookups.bytes < BUCKET_LOOKUPS_BYTES)
        err = append_lookup(lane, state, &page->buckets[count++], query);
    page->truncated |= count < page->count;
    page->count = count;
    if (err != OK)
        bucket_lookups_release(query);
    return err;
}

static void bucket_lookups_arguments(struct codec *codec, void *argument)
{
    struct bucket_lookups_query *query = argument;
    CODEC_NUMBER(codec, query->kinds, BUCKET_CONFIG_BIT(BUCKET_CONFIG_KIND_MAX + 1) - 1);
    bucket_list_arguments(codec, &query->list);
    query_selection(codec, &query->list.selection);
}

static void bucket_lookups_results(struct codec *codec, void *argument)
{
    struct bucket_lookups_query *query = argument;
    bucket_list_results(codec, &query->list);
    query->lookups.max = LOOKUPS_BYTES_MAX;
    query_value_walk(codec, &(struct query_value){.out = &query->lookups}, LOOKUPS_BYTES_MAX);
}

const struct query_type bucket_lookups_query = {
    .bytes = sizeof(struct bucket_lookups_query),
    .is_scan = true,
    .run = bucket_lookups_run,
    .arguments = bucket_lookups_arguments,
    .results = bucket_lookups_results,
    .release = bucket_lookups_release,
};

static enum err unfinished_buckets_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_list_query *query = argument;
    return state_bucket_list_unfinished(lane, state, query->max, &query->page);
}

const struct query_type unfinished_buckets_query = {
    .bytes = sizeof(struct bucket_list_query),
    .is_scan = true,
    .run = unfinished_buckets_run,
    .arguments = bucket_list_arguments,
    .results = bucket_list_results,
    .release = bucket_list_release,
};

static enum err uses_snapshots(struct lane *lane, struct state *state, uint64_t bucket_id,
                               bool *out_uses)
{
    TRY(find_kind(lane, state, bucket_id, BUCKET_CONFIG_SNAPSHOTS, out_uses));
    return *out_uses ? OK
                     : find_kind(lane, state, bucket_id, BUCKET_CONFIG_SNAPSHOT_SCHEDULE, out_uses);
}

static enum err snapshot_buckets_run(struct lane *lane, struct state *state, void *argument)
{
    enum { BATCH_BUCKETS = 1000 };
    struct bucket_list_query *query = argument;
    AUTO(bucket_page) page = mem_new(struct bucket_page);
    struct bucket last;
    struct selection selection =
        selection_of_kinds(BUCKET_CONFIG_BIT(BUCKET_CONFIG_SNAPSHOTS) |
                           BUCKET_CONFIG_BIT(BUCKET_CONFIG_SNAPSHOT_SCHEDULE));
    page->buckets = mem_alloc_array(query->max + 1, sizeof *page->buckets);
    bool more = state_any_bucket_has(state, BUCKET_CONFIG_SNAPSHOTS) ||
                state_any_bucket_has(state, BUCKET_CONFIG_SNAPSHOT_SCHEDULE);
    for (struct slice after = query->after; more; after = slice_of_text(last.name)) {
        AUTO(bucket_page) batch = NULL;
        TRY(state_bucket_list(lane, state, &selection, query->prefix, after, BATCH_BUCKETS,
                              &batch));
        for (uint32_t i = 0; i < batch->count && !page->truncated; i++) {
            bool uses = false;
            last = batch->buckets[i];
            TRY(uses_snapshots(lane, state, last.id, &uses));
            page->truncated = uses && page->count == query->max;
            if (uses && !page->truncated)
                page->buckets[page->count++] = last;
        }
        if (!batch->truncated || page->truncated)
            break;
    }
    query->page = TAKE(page);
    return OK;
}

const struct query_type snapshot_buckets_query = {
    .bytes = sizeof(struct bucket_list_query),
    .is_scan = true,
    .run = snapshot_buckets_run,
    .arguments = bucket_list_arguments,
    .results = bucket_list_results,
    .release = bucket_list_release,
};

static enum err bucket_config_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_config_query *query = argument;
    return state_bucket_config_find(lane, state, query->bucket_id, query->kind, query->value.out);
}

static void bucket_config_arguments(struct codec *codec, void *argument)
{
    struct bucket_config_query *query = argument;
    codec_number(codec, &query->bucket_id, UINT64_MAX);
    CODEC_NUMBER(codec, query->kind, BUCKET_CONFIG_KIND_MAX);
    query_value_prepare(codec, &query->value, META_BUCKET_CONFIG_BYTES_MAX);
}

static void bucket_config_results(struct codec *codec, void *argument)
{
    struct bucket_config_query *query = argument;
    query_value_walk(codec, &query->value, META_BUCKET_CONFIG_BYTES_MAX);
}

static void bucket_config_release(void *argument)
{
    struct bucket_config_query *query = argument;
    bytes_deinit(&query->value.own);
}

const struct query_type bucket_config_query = {
    .bytes = sizeof(struct bucket_config_query),
    .run = bucket_config_run,
    .arguments = bucket_config_arguments,
    .results = bucket_config_results,
    .release = bucket_config_release,
};

/* --- usage and quotas --- */

static void walk_report(struct codec *codec, struct bucket_report *report)
{
    codec_text(codec, report->name, sizeof report->name);
    CODEC_NUMBER(codec, report->state, BUCKET_USAGE_READY);
    codec_usage(codec, &report->usage);
    codec_quota(codec, &report->quota);
}

void bucket_report_page_free(struct bucket_report_page *page)
{
    mem_free(page);
}

static enum err bucket_usage_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_usage_query *query = argument;
    return state_bucket_usage_find(lane, state, &query->bucket, &query->report);
}

static void bucket_usage_arguments(struct codec *codec, void *argument)
{
    struct bucket_usage_query *query = argument;
    codec_number(codec, &query->bucket.id, UINT64_MAX);
    codec_text(codec, query->bucket.name, sizeof query->bucket.name);
}

static void bucket_usage_results(struct codec *codec, void *argument)
{
    struct bucket_usage_query *query = argument;
    walk_report(codec, &query->report);
}

const struct query_type bucket_usage_query = {
    .bytes = sizeof(struct bucket_usage_query),
    .is_swept = true,
    .run = bucket_usage_run,
    .arguments = bucket_usage_arguments,
    .results = bucket_usage_results,
};

static enum err bucket_usage_list_run(struct lane *lane, struct state *state, void *argument)
{
    struct bucket_usage_list_query *query = argument;
    AUTO(bucket_report_page) page = mem_new(struct bucket_report_page);
    AUTO(bucket_page) buckets = NULL;
    TRY(state_bucket_list(lane, state, NULL, slice_of(NULL, 0), query->after,
                          META_BUCKET_USAGE_LIST_MAX, &buckets));
    for (uint32_t i = 0; i < buckets->count; i++) {
        enum err err =
            state_bucket_usage_find(lane, state, &buckets->buckets[i], &page->reports[page->count]);
        if (err == OK)
            page->count++;
        else if (err != ERR_NOT_FOUND)
            return err;
    }
    if (buckets->truncated)
        memcpy(page->next, buckets->buckets[buckets->count - 1].name, sizeof page->next);
    query->page = TAKE(page);
    return OK;
}

static void bucket_usage_list_arguments(struct codec *codec, void *argument)
{
    struct bucket_usage_list_query *query = argument;
    query_slice(codec, &query->after);
}

static void bucket_usage_list_results(struct codec *codec, void *argument)
{
    struct bucket_usage_list_query *query = argument;
    QUERY_NEW(codec, query->page);
    struct bucket_report_page *page = query->page;
    codec_count(codec, &page->count, META_BUCKET_USAGE_LIST_MAX, 1);
    for (uint32_t i = 0; i < page->count; i++)
        walk_report(codec, &page->reports[i]);
    codec_text(codec, page->next, sizeof page->next);
}

static void bucket_usage_list_release(void *argument)
{
    struct bucket_usage_list_query *query = argument;
    bucket_report_page_free(TAKE(query->page));
}

const struct query_type bucket_usage_list_query = {
    .bytes = sizeof(struct bucket_usage_list_query),
    .is_scan = true,
    .is_swept = true,
    .run = bucket_usage_list_run,
    .arguments = bucket_usage_list_arguments,
    .results = bucket_usage_list_results,
    .release = bucket_usage_list_release,
};

static enum err usage_counted_run(struct lane *lane, struct state *state, void *argument)
{
    struct usage_counted_query *query = argument;
    return state_usage_is_counted(lane, state, &query->done);
}

static void usage_counted_results(struct codec *codec, void *argument)
{
    struct usage_counted_query *query = argument;
    CODEC_NUMBER(codec, query->done, 1);
}

const struct query_type usage_counted_query = {
    .bytes = sizeof(struct usage_counted_query),
    .run = usage_counted_run,
    .results = usage_counted_results,
};

static enum err quota_check_run(struct lane *lane, struct state *state, void *argument)
{
    struct quota_check_query *query = argument;
    return state_quota_check(lane, state, &query->request, &query->growth);
}

static struct key_position quota_check_position(const void *argument)
{
    const struct quota_check_query *query = argument;
    return (struct key_position){query->request.bucket_id, query->request.key};
}

static void quota_check_arguments(struct codec *codec, void *argument)
{
    struct quota_check_query *query = argument;
    codec_number(codec, &query->request.bucket_id, UINT64_MAX);
    codec_slice(codec, &query->request.key, META_KEY_BYTES_MAX);
    codec_number(codec, &query->request.upload_id, UINT64_MAX);
    CODEC_NUMBER(codec, query->request.part_number, UINT32_MAX);
    codec_number(codec, &query->request.bytes, UINT64_MAX);
}

const struct query_type quota_check_query = {
    .bytes = sizeof(struct quota_check_query),
    .position = quota_check_position,
    .run = quota_check_run,
    .arguments = quota_check_arguments,
};

static enum err quota_growth_run(struct lane *lane, struct state *state, void *argument)
{
    enum err err = quota_check_run(lane, state, argument);
    return err == ERR_LIMIT ? OK : err;
}

static void quota_growth_results(struct codec *codec, void *argument)
{
    struct quota_check_query *query = argument;
    codec_number(codec, &query->growth.bytes, UINT64_MAX);
    codec_number(codec, &query->growth.objects, UINT64_MAX);
}

const struct query_type quota_growth_query = {
    .bytes = sizeof(struct quota_check_query),
    .position = quota_check_position,
    .run = quota_growth_run,
    .arguments = quota_check_arguments,
    .results = quota_growth_results,
};
