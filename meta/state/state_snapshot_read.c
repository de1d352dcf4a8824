/* Reading snapshots; see state_snapshot.h.
 *
 * Each read checks last that the range still has its snapshots. Otherwise a sweep could have
 * dropped some of their rows before they were read (I253). */
#include "state_snapshot.h"

#include "base/compare.h"
#include "list_builder.h"
#include "list_prefix.h"
#include "read_owned.h"
#include "state_added_keys.h"
#include "view.h"

/* For one page, since any number of keys may have been written after the snapshot. */
enum { KEYS_EXAMINED_MAX = 16384 };

/* The generation 0 stands for the current objects. Only the root knows which points have
 * expired. */
static enum err check_snapshot(struct lane *lane, struct state *state, uint64_t bucket_id,
                               uint64_t generation)
{
    if (generation == 0 || generation >= GENERATION_RETAINED)
        return OK;
    struct row_key key = row_key_1(TABLE_SNAPSHOTS, bucket_id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct snapshots_row row = {0};
    enum err err = read_row(lane, state, &key, &value);
    if (err != ERR_NOT_FOUND)
        TRY(err == OK ? snapshots_row_decode(bytes_slice(&value), &row) : err);
    return snapshots_check(&row, generation);
}

/* Decode the preserved row that the snapshot has for the key. ERR_NOT_FOUND. */
static enum err seek_preserved(struct kv_iterator *iterator, struct key_position at,
                               uint64_t generation, struct bytes *value,
                               struct version_row *out_row)
{
    struct retained_stamp point = {.time_ms = generation & RETAINED_MS_MAX};
    struct row_key first =
        row_key_preserved(at.bucket_id, at.key,
                          generation >= GENERATION_RETAINED ? retained_stamp_encode(point)
                                                            : STAMP_PRESERVED + generation - 1);
    struct slice all = slice_first(row_key_slice(&first), first.bytes - sizeof(uint64_t));
    kv_iterator_seek(iterator, row_key_slice(&first));
    TRY(kv_iterator_error(iterator));
    if (!kv_iterator_valid(iterator) || !slice_starts_with(kv_iterator_key(iterator), all))
        return ERR_NOT_FOUND;
    bytes_clear(value);
    bytes_append(value, kv_iterator_value(iterator));
    TRY(version_row_decode(bytes_slice(value), out_row));
    return out_row->generation >= generation ? OK : ERR_NOT_FOUND;
}

/* --- one object --- */

/* The current row comes first, because the entry that replaces it also preserves it. */
static enum err read_version(struct lane *lane, struct state *state, struct key_position at,
                             uint64_t generation, struct bytes *value, struct version_row *out_row)
{
    struct row_key key = row_key_current(at.bucket_id, at.key);
    enum err err = read_row(lane, state, &key, value);
    if (err != ERR_NOT_FOUND) {
        TRY(err == OK ? version_row_decode(bytes_slice(value), out_row) : err);
        if (out_row->generation < generation)
            return OK;
    }
    if (lane == NULL)
        return ERR_WOULD_BLOCK;
    key.data[0] = TABLE_PRESERVED;
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &key);
    return seek_preserved(iterator, at, generation, value, out_row);
}

/* Here too, but a copy takes precedence. */
static enum err read_at_point(struct lane *lane, struct state *state, struct key_position at,
                              uint64_t generation, struct bytes *value, struct version_row *out_row)
{
    struct row_key key = row_key_current(at.bucket_id, at.key);
    AUTO_VALUE(bytes) current = {.max = ROW_VALUE_BYTES_MAX};
    enum err found = lane == NULL ? ERR_WOULD_BLOCK : read_row(lane, state, &key, &current);
    TRY(found == ERR_NOT_FOUND ? OK : found);
    key.data[0] = TABLE_PRESERVED;
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &key);
    enum err err = seek_preserved(iterator, at, generation, value, out_row);
    if (err != ERR_NOT_FOUND)
        return err == OK && out_row->is_marker ? ERR_NOT_FOUND : err;
    TRY(found);
    bytes_clear(value);
    bytes_append(value, bytes_slice(&current));
    return version_row_decode(bytes_slice(value), out_row);
}

enum err state_snapshot_version(struct lane *lane, struct state *state, struct key_position at,
                                uint64_t generation, struct bytes *value,
                                struct version_row *out_row)
{
    if (generation == 0 || generation >= STAMP_PRESERVED)
        return FAIL(ERR_COMPACTED, "not the generation of a snapshot");
    if (generation >= GENERATION_RETAINED)
        return read_at_point(lane, state, at, generation, value, out_row);
    enum err err = read_version(lane, state, at, generation, value, out_row);
    if (err == OK || err == ERR_NOT_FOUND)
        TRY(check_snapshot(lane, state, at.bucket_id, generation));
    return err;
}

/* --- the keys of both tables --- */

struct walk {
    struct list_query query;
    struct list_builder builder;
    struct kv_snapshot *point;
    struct kv_iterator *current, *preserved;
    uint32_t examined;
    struct added_keys added; /* since the earlier side of a comparison */
    /* Of the present key: */
    struct key_bound at;
    bool is_current, is_preserved;
    struct version_row row; /* the current one; only its head unless the key is preserved */
    struct bytes values[2];
};

static void walk_init(struct walk *walk, struct lane *lane, struct state *state,
                      const struct list_query *query)
{
    struct slice prefix = slice_first(query->prefix, META_KEY_BYTES_MAX);
    struct row_key current = row_key_name_prefix(TABLE_CURRENT, query->bucket_id, prefix);
    struct row_key preserved = row_key_name_prefix(TABLE_PRESERVED, query->bucket_id, prefix);
    *walk = (struct walk){.query = *query,
                          .builder = list_builder_for(state),
                          .point = kv_snapshot_new(state_kv(state)),
                          .values = {{.max = ROW_VALUE_BYTES_MAX}, {.max = ROW_VALUE_BYTES_MAX}}};
    walk->query.prefix = prefix;
    walk->query.after = slice_first(query->after, META_KEY_BYTES_MAX);
    walk->current = read_owned(lane, state, walk->point, &current);
    walk->preserved = read_owned(lane, state, walk->point, &preserved);
    list_seek(walk->current, TABLE_CURRENT, &walk->query);
    list_seek(walk->preserved, TABLE_PRESERVED, &walk->query);
}

static void walk_deinit(struct walk *walk)
{
    kv_iterator_free(walk->current);
    kv_iterator_free(walk->preserved);
    kv_snapshot_free(walk->point);
    list_builder_deinit(&walk->builder);
    added_keys_deinit(&walk->added);
    bytes_deinit(&walk->values[0]);
    bytes_deinit(&walk->values[1]);
}

static struct slice walk_key(const struct walk *walk)
{
    return key_bound_position(&walk->at).key;
}

/* Make the lesser key under the iterators the present one. ERR_NOT_FOUND: there is none. */
static enum err walk_peek(struct walk *walk)
{
    struct slice current = {0};
    struct slice preserved = {0};
    enum err errs[] = {list_name_under(walk->current, TABLE_CURRENT, &current),
                       list_name_under(walk->preserved, TABLE_PRESERVED, &preserved)};
    for (size_t i = 0; i < 2; i++) {
        if (errs[i] != ERR_NOT_FOUND)
            TRY(errs[i]);
    }
    if (errs[0] != OK && errs[1] != OK)
        return ERR_NOT_FOUND;
    int order = errs[0] != OK ? 1 : errs[1] != OK ? -1 : slice_compare(current, preserved);
    walk->is_current = order <= 0;
    walk->is_preserved = order >= 0;
    key_bound_set(&walk->at,
                  (struct key_position){walk->query.bucket_id, order <= 0 ? current : preserved});
    return OK;
}

static void walk_next(struct walk *walk)
{
    if (walk->is_current)
        kv_iterator_next(walk->current);
    if (walk->is_preserved) {
        struct row_key behind = row_key_preserved(walk->query.bucket_id, walk_key(walk), 0);
        kv_iterator_seek(walk->preserved, row_key_slice(&behind));
    }
}

static enum err walk_read_current(struct walk *walk)
{
    if (!walk->is_current)
        return OK;
    kv_iterator_settle(walk->current);
    TRY(kv_iterator_error(walk->current));
    struct slice value = kv_iterator_value(walk->current);
    TRY(walk->is_preserved ? version_row_decode(value, &walk->row)
                           : version_row_decode_head(value, &walk->row));
    walk->builder.has_rename_lock |= walk->row.has_rename_lock;
    return OK;
}

static bool current_is_in(const struct walk *walk, uint64_t generation)
{
    return walk->is_current && (generation == 0 || walk->row.generation < generation);
}

/* The present key's row in a snapshot, or its current one for the generation 0. */
static enum err walk_find(struct walk *walk, uint64_t generation, struct bytes *value,
                          struct version *out_version)
{
    out_version->exists = current_is_in(walk, generation);
    if (out_version->exists)
        out_version->row = walk->row;
    if ((out_version->exists && generation < GENERATION_RETAINED) || generation == 0 ||
        !walk->is_preserved)
        return OK;
    struct version_row copy;
    enum err err =
        seek_preserved(walk->preserved, key_bound_position(&walk->at), generation, value, &copy);
    if (err == OK) {
        out_version->row = copy;
        out_version->exists = !copy.is_marker;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Adds at most one entry, and moves on. */
typedef enum err visit_fn(struct walk *walk, uint64_t compared);

/* A page that ends with a common prefix is continued behind all its keys, so none of them may be
 * left. If one is, it is the present key, with which the page can end instead. */
static bool can_end_with(const struct walk *walk, struct slice skipped)
{
    return list_common_prefix(&walk->query, skipped).bytes < skipped.bytes ||
           !slice_starts_with(walk_key(walk), skipped);
}

static enum err walk_keys(struct walk *walk, visit_fn *visit, uint64_t compared,
                          bool *out_truncated)
{
    struct key_bound last = {0}; /* the previous key, if it was skipped beyond the limit */
    for (*out_truncated = true;; walk->examined++) {
        enum err err = walk_peek(walk);
        if (err != OK) {
            *out_truncated = false;
            return err == ERR_NOT_FOUND ? OK : err;
        }
        uint32_t count = walk->builder.count;
        if (count == walk->query.max)
            return OK;
        struct slice skipped = key_bound_position(&last).key;
        if (skipped.bytes > 0 && can_end_with(walk, skipped)) {
            list_add(&walk->builder, skipped)->change = KEY_SKIPPED;
            return OK;
        }
        TRY(walk_read_current(walk));
        TRY(visit(walk, compared));
        last.key_bytes = 0;
        if (walk->examined >= KEYS_EXAMINED_MAX && walk->builder.count == count)
            last = walk->at;
    }
}

static enum err list_keys(struct lane *lane, struct state *state, struct walk *walk,
                          const struct list_query *query, visit_fn *visit, uint64_t compared,
                          struct list_page **out_page)
{
    assert(query->max <= META_LIST_MAX);
    bool truncated = false;
    if (query->max > 0 && query->prefix.bytes <= META_KEY_BYTES_MAX)
        TRY(walk_keys(walk, visit, compared, &truncated));
    TRY(check_snapshot(lane, state, query->bucket_id, query->snapshot));
    TRY(check_snapshot(lane, state, query->bucket_id, compared));
    *out_page = list_build(&walk->builder, truncated);
    return OK;
}

/* --- listing --- */

static enum err list_object(struct walk *walk, uint64_t compared)
{
    (void)compared;
    struct version found;
    TRY(walk_find(walk, walk->query.snapshot, &walk->values[0], &found));
    struct slice common = list_common_prefix(&walk->query, walk_key(walk));
    if (found.exists && common.bytes > 0) {
        list_add(&walk->builder, common)->is_prefix = true;
        list_seek_behind(walk->current, TABLE_CURRENT, &walk->query, common);
        list_seek_behind(walk->preserved, TABLE_PRESERVED, &walk->query, common);
        return OK;
    }
    if (found.exists)
        (void)list_add_object(&walk->builder, walk_key(walk), &found.row); /* it is complete */
    walk_next(walk);
    return OK;
}

enum err state_snapshot_list(struct lane *lane, struct state *state, const struct list_query *query,
                             struct list_page **out_page)
{
    AUTO_VALUE(walk) walk;
    walk_init(&walk, lane, state, query);
    return list_keys(lane, state, &walk, query, list_object, 0, out_page);
}

enum err state_preserved_list(struct lane *lane, struct state *state,
                              const struct list_query *query, struct list_page **out_page)
{
    struct row_key prefix = row_key_1(TABLE_PRESERVED, query->bucket_id);
    struct row_key next =
        row_key_preserved(query->bucket_id, slice_first(query->after, META_KEY_BYTES_MAX),
                          query->after_stamp - (query->after_stamp != 0));
    AUTO_VALUE(list_builder) builder = list_builder_for(state);
    AUTO(kv_iterator) iterator = read_owned(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&next));
    for (; kv_iterator_valid(iterator) && builder.count < query->max; kv_iterator_next(iterator)) {
        struct slice key;
        struct version_row row;
        TRY(list_name_under(iterator, TABLE_PRESERVED, &key));
        TRY(version_row_decode_head(kv_iterator_value(iterator), &row));
        list_add_object(&builder, key, &row)->is_marker = row.is_marker;
    }
    TRY(kv_iterator_error(iterator));
    *out_page = list_build(&builder, query->max > 0 && kv_iterator_valid(iterator));
    return OK;
}

/* --- comparing --- */

/* The envelope counts, because an object that has been encrypted with somebody else's key can have
 * kept its ETag. */
bool objects_are_equal(const struct version_row *a, const struct version_row *b)
{
    return a->bytes == b->bytes && object_etag_equal(&a->etag, &b->etag) &&
           slice_equal(slice_of(a->checksum.value, a->checksum.bytes),
                       slice_of(b->checksum.value, b->checksum.bytes)) &&
           slice_equal(a->attributes, b->attributes) && slice_equal(a->tags, b->tags) &&
           slice_equal(a->acl, b->acl) && slice_equal(a->encryption, b->encryption);
}

/* Move on to the next current row that is preserved or may have been added. */
static void skip_unchanged(struct walk *walk)
{
    struct slice current = {0};
    struct slice preserved = {0};
    walk_next(walk);
    if (list_name_under(walk->current, TABLE_CURRENT, &current) != OK)
        return; /* walk_peek meets the same error */
    const struct slice *next = prefix_cover_seek(&walk->added.cover, current);
    if (list_name_under(walk->preserved, TABLE_PRESERVED, &preserved) == OK &&
        (next == NULL || slice_compare(preserved, *next) < 0))
        next = &preserved;
    if (next == NULL) {
        list_seek_behind(walk->current, TABLE_CURRENT, &walk->query, walk->query.prefix);
    } else if (slice_compare(current, *next) < 0) {
        struct row_key key = row_key_name_prefix(TABLE_CURRENT, walk->query.bucket_id, *next);
        kv_iterator_seek(walk->current, row_key_slice(&key));
    }
}

static enum err list_change(struct walk *walk, uint64_t compared)
{
    if (!walk->is_preserved &&
        current_is_in(walk, walk->query.snapshot) == current_is_in(walk, compared)) {
        skip_unchanged(walk);
        return OK;
    }
    struct version before;
    struct version after;
    TRY(walk_find(walk, walk->query.snapshot, &walk->values[0], &before));
    TRY(walk_find(walk, compared, &walk->values[1], &after));
    if (before.exists != after.exists ||
        (after.exists && !objects_are_equal(&before.row, &after.row))) {
        struct list_entry *entry = list_add_object(&walk->builder, walk_key(walk),
                                                   after.exists ? &after.row : &before.row);
        entry->change = !after.exists ? KEY_REMOVED : before.exists ? KEY_MODIFIED : KEY_ADDED;
        entry->renamed_ms = 0;
    }
    walk_next(walk);
    return OK;
}

enum err state_snapshot_diff(struct lane *lane, struct state *state, const struct list_query *query,
                             uint64_t compared, struct list_page **out_page)
{
    if (query->delimiter.bytes > 0)
        return FAIL(ERR_INVALID, "differences have no delimiter");
    AUTO_VALUE(walk) walk;
    walk_init(&walk, lane, state, query);
    /* The current objects and the recovery points have every row that is not preserved. */
    uint64_t earlier = MIN(query->snapshot != 0 ? query->snapshot : GENERATION_RETAINED,
                           compared != 0 ? compared : GENERATION_RETAINED);
    if (earlier < GENERATION_RETAINED)
        TRY(added_keys_read(lane, state, walk.point, query->bucket_id, earlier, &walk.added));
    return list_keys(lane, state, &walk, query, list_change, compared, out_page);
}

/* --- sizes --- */

static void add_size(struct bucket_quota *sum, const struct preserved_size_row *size)
{
    sum->objects += size->objects;
    sum->bytes += size->bytes;
}

enum err state_snapshot_usage(struct lane *lane, struct state *state, uint64_t bucket_id,
                              struct range_snapshots *report)
{
    AUTO_VALUE(view) view = view_open(lane, state);
    struct slice sweep;
    struct snapshots_row row = {0};
    TRY(view_read(&view, row_key_1(TABLE_SWEEP, bucket_id), &sweep));
    mem_free(report->of);
    *report = (struct range_snapshots){.is_sweeping = sweep.bytes > 0};
    TRY(VIEW_READ(&view, row_key_1(TABLE_SNAPSHOTS, bucket_id), snapshots_row, &row));
    report->count = known_snapshot_count(&row);
    report->of = mem_alloc_array(report->count, sizeof *report->of);
    for (uint32_t i = 0; i < report->count; i++)
        report->of[i].known = known_snapshot_at(&row, i);

    struct row_key prefix = row_key_1(TABLE_PRESERVED_SIZE, bucket_id);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, view.snapshot, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        uint64_t numbers[2];
        struct preserved_size_row size;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_PRESERVED_SIZE, 2, numbers));
        if (numbers[1] >= GENERATION_RETAINED)
            break;
        TRY(preserved_size_row_decode(kv_iterator_value(iterator), &size));
        uint32_t later = known_snapshot_seek(&row, numbers[1] + 1);
        add_size(&report->total, &size);
        if (later > 0)
            add_size(&report->of[later - 1].held, &size);
    }
    return kv_iterator_error(iterator);
}

static enum err find_oldest_retained(struct lane *lane, struct state *state, uint64_t bucket_id,
                                     uint64_t from, uint64_t *out_ms)
{
    struct row_key prefix = row_key_1(TABLE_PRESERVED_INDEX, bucket_id);
    struct row_key first = row_key_preserved_index(bucket_id, from, 0);
    uint64_t numbers[3] = {0};
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&first));
    if (kv_iterator_valid(iterator))
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_PRESERVED_INDEX, 3, numbers));
    *out_ms = numbers[1] & RETAINED_MS_MAX;
    return kv_iterator_error(iterator);
}

enum err state_retained_usage(struct lane *lane, struct state *state, uint64_t bucket_id,
                              struct retained_usage *usage)
{
    struct row_key prefix = row_key_1(TABLE_PRESERVED_SIZE, bucket_id);
    struct row_key first = row_key_2(TABLE_PRESERVED_SIZE, bucket_id, GENERATION_RETAINED);
    *usage = (struct retained_usage){.from_ms = usage->from_ms, .period_ms = usage->period_ms};
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&first));
    for (; kv_iterator_valid(iterator); kv_iterator_next(iterator)) {
        uint64_t numbers[2];
        struct preserved_size_row size;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_PRESERVED_SIZE, 2, numbers));
        TRY(preserved_size_row_decode(kv_iterator_value(iterator), &size));
        if (numbers[1] > point_generation(SITE_GENERATION_MAX)) /* held rows */
            break;
        if (usage->total.objects == 0)
            TRY(find_oldest_retained(lane, state, bucket_id, numbers[1], &usage->oldest_ms));
        add_size(&usage->total, &size);
        uint64_t last_ms = (numbers[1] & RETAINED_MS_MAX) + RETAINED_COUNT_MS - 1;
        if (usage->period_ms == 0 || last_ms < usage->from_ms)
            continue;
        uint64_t period = (last_ms - usage->from_ms) / usage->period_ms;
        add_size(&usage->periods[period < RETAINED_PERIODS ? period : RETAINED_PERIODS - 1], &size);
    }
    return kv_iterator_error(iterator);
}
