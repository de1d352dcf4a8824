/* See bill_sample.h. */
#include "bill_sample.h"

#include "base/array.h"
#include "base/compare.h"
#include "meta/best_effort_list.h"
#include "meta/bucket_snapshots.h"
#include "meta/key_range.h"
#include "meta/retained.h"
#include "meta/storage_class.h"
#include "runtime/fan_out.h"

enum { READS_AT_ONCE = 8 };

struct sample {
    struct bucket bucket;
    struct bucket_usage usage;
    struct bucket_quota held; /* by snapshots */
    uint64_t bytes[STORAGE_CLASS_COUNT];
};

static enum err read_totals(struct io *io, struct meta_client *meta, struct sample *sample)
{
    struct bucket_report report;
    AUTO(snapshot_list) list = NULL;
    AUTO(snapshot_usage) snapshots = NULL;
    enum err err = meta_bucket_usage_find(io, meta, &sample->bucket, &report);
    if (err == OK)
        err = meta_snapshot_list(io, meta, sample->bucket.id, &list);
    if (err == OK && list->count > 0)
        err = meta_snapshot_usage(io, meta, sample->bucket.id, list, &snapshots);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err; /* it has just been deleted */
    if (report.state != BUCKET_USAGE_READY || (snapshots != NULL && snapshots->has_skipped))
        return FAIL(ERR_BUSY, "the size of a bucket is unknown bucket=%s", sample->bucket.name);
    sample->usage = report.usage;
    sample->held = snapshots != NULL ? snapshots->total : (struct bucket_quota){0};
    return OK;
}

/* The bytes of each class in a listing. */
struct listed {
    uint64_t live[STORAGE_CLASS_COUNT], preserved[STORAGE_CLASS_COUNT];
};

static enum err list_versions(struct io *io, struct meta_client *meta, const struct sample *sample,
                              bool pauses, struct listed *listed)
{
    struct key_bound at = {0}, next;
    struct list_query query = {.bucket_id = sample->bucket.id,
                               .with_preserved = sample->held.bytes > 0,
                               .max = META_LIST_MAX};
    for (;;) {
        AUTO(list_page) page = NULL;
        bool has_skipped = false;
        uint64_t begun_ns = io_now_ns(io);
        query.after = key_bound_position(&at).key;
        TRY(meta_version_list_range(io, meta, &query, &has_skipped, &page, &next));
        if (has_skipped)
            return FAIL(ERR_BUSY, "a key range is unavailable bucket=%s", sample->bucket.name);
        for (uint32_t i = 0; i < page->count; i++) {
            const struct list_entry *entry = &page->entries[i];
            uint64_t *sums = stamp_is_preserved(entry->stamp) ? listed->preserved : listed->live;
            if (entry->storage_class < STORAGE_CLASS_COUNT)
                sums[entry->storage_class] += entry->bytes;
        }
        if (page->truncated) {
            const struct list_entry *last = &page->entries[page->count - 1];
            key_bound_set(&at, (struct key_position){query.bucket_id, last->key});
            query.after_stamp = last->stamp;
        } else if (next.key_bytes > 0) {
            at = next;
            query.after_stamp = UINT64_MAX;
        } else {
            return OK;
        }
        if (pauses)
            TRY(io_sleep_until(io, 2 * io_now_ns(io) - begun_ns));
    }
}

/* The listing has taken time, so its sum can differ from the total. The largest class evens it
 * out. */
static void apportion(uint64_t total, const uint64_t *listed, struct sample *sample)
{
    unsigned largest = sample->bucket.default_class;
    assert(largest < STORAGE_CLASS_COUNT);
    for (unsigned i = 0; i < STORAGE_CLASS_COUNT; i++)
        largest = listed[i] > listed[largest] ? i : largest;
    for (unsigned i = 0; i < STORAGE_CLASS_COUNT; i++) {
        uint64_t share = i != largest ? MIN(listed[i], total) : 0;
        sample->bytes[i] += share;
        total -= share;
    }
    sample->bytes[largest] += total;
}

static enum err divide(struct io *io, struct meta_client *meta, bool pauses, struct sample *sample)
{
    struct listed listed = {0};
    uint64_t live_bytes = sample->usage.object_bytes + sample->usage.noncurrent_bytes;
    if (live_bytes + sample->held.bytes > 0) {
        enum err err = list_versions(io, meta, sample, pauses, &listed);
        TRY(err == ERR_NOT_FOUND ? OK : err);
    }
    apportion(live_bytes, listed.live, sample);
    apportion(sample->held.bytes, listed.preserved, sample);
    sample->bytes[sample->bucket.default_class] += sample->usage.upload_bytes;
    return OK;
}

static void report(const struct sample *sample, uint32_t day, bill_visit_fn *visit, void *context)
{
    struct bill_entry entry = bill_entry_of(sample->bucket.owner, sample->bucket.name, day);
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        entry.storage_class = (uint8_t)id;
        entry.values[0] = sample->bytes[id];
        if (entry.values[0] > 0)
            visit(context, &entry);
    }
}

enum err bill_sample_bucket(struct io *io, struct meta_client *meta, const struct bucket *bucket,
                            uint32_t day, bill_visit_fn *visit, void *context)
{
    struct sample sample = {.bucket = *bucket};
    if (bucket_is_hidden(bucket)) /* deleted, and kept by the operator's recovery points */
        return OK;
    TRY(read_totals(io, meta, &sample));
    TRY(divide(io, meta, true, &sample));
    report(&sample, day, visit, context);
    return OK;
}

/* --- on request --- */

struct samples {
    struct meta_client *meta;
    struct sample *of;
    uint32_t count, capacity;
};

static void samples_deinit(struct samples *samples)
{
    mem_free(samples->of);
}

static enum err find_buckets(struct io *io, const struct bill_scope *scope, struct samples *samples)
{
    AUTO_VALUE(bytes) terms = {0};
    AUTO_VALUE(bucket_iterator) buckets = {.client = samples->meta, .looks_up = true};
    struct account_id team;
    enum err err = account_find(io, samples->meta, slice_of_text(scope->account), &team);
    if (err == OK)
        buckets = account_bucket_candidates(samples->meta, &team, &terms);
    TRY(err == ERR_NOT_FOUND ? OK : err);
    buckets.prefix = slice_of_text(scope->bucket);
    while (bucket_iterator_next(io, &buckets)) {
        const struct bucket *bucket = buckets.bucket;
        struct bill_entry entry = bill_entry_of(bucket->owner, bucket->name, scope->to);
        if (bucket_is_hidden(bucket) || !bill_scope_has(scope, &entry))
            continue;
        if (!ARRAY_TRY_GROW(samples->of, samples->count, samples->capacity, BILL_LIVE_BUCKETS_MAX))
            return FAIL(ERR_LIMIT, "too many buckets to measure on request");
        samples->of[samples->count++] = (struct sample){.bucket = *bucket};
    }
    return buckets.err;
}

static enum err read_totals_at(struct io *io, uint32_t index, void *context)
{
    struct samples *samples = context;
    return read_totals(io, samples->meta, &samples->of[index]);
}

static enum err divide_at(struct io *io, uint32_t index, void *context)
{
    struct samples *samples = context;
    return divide(io, samples->meta, false, &samples->of[index]);
}

enum err bill_sample_now(struct io *io, struct meta_client *meta, const struct bill_scope *scope,
                         bill_visit_fn *visit, void *context)
{
    AUTO_VALUE(samples) samples = {.meta = meta};
    uint64_t versions = 0;
    TRY(find_buckets(io, scope, &samples));
    TRY(fan_out_try(io, samples.count, READS_AT_ONCE, read_totals_at, &samples));
    for (uint32_t i = 0; i < samples.count; i++)
        versions += bucket_usage_total_objects(&samples.of[i].usage) +
                    samples.of[i].usage.delete_markers + samples.of[i].held.objects;
    if (versions > BILL_LIVE_VERSIONS_MAX)
        return FAIL(ERR_LIMIT, "too many versions to measure on request");
    TRY(fan_out_try(io, samples.count, READS_AT_ONCE, divide_at, &samples));
    for (uint32_t i = 0; i < samples.count; i++)
        report(&samples.of[i], scope->to, visit, context);
    return OK;
}
