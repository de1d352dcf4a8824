/* See state_range.h. */
#include "state_range.h"

#include "apply.h"
#include "read.h"

/* --- rows --- */

static struct kv_iterator *iterate(const struct range_view *view, const struct row_key *prefix)
{
    struct row_key end = *prefix;
    row_key_next_prefix(&end);
    return kv_iterator_new(view->lane, view->kv, view->snapshot, row_key_slice(prefix),
                           row_key_slice(&end));
}

/* ERR_NOT_FOUND: there is no row at or after the key. */
static enum err seek(struct kv_iterator *iterator, const struct row_key *key)
{
    kv_iterator_seek(iterator, row_key_slice(key));
    TRY(kv_iterator_error(iterator));
    return kv_iterator_valid(iterator) ? OK : ERR_NOT_FOUND;
}

enum err range_volume(struct range_view *view, uint64_t id, struct volume *out_volume)
{
    for (unsigned i = 0; id != 0 && i < 2; i++) {
        if (view->recent[i].id == id) {
            *out_volume = view->recent[i];
            return OK;
        }
    }
    struct row_key key = row_key_1(TABLE_VOLUME, id);
    AUTO(kv_iterator) iterator = iterate(view, &key);
    struct volume_row row;
    TRY(seek(iterator, &key));
    TRY(volume_row_decode(kv_iterator_value(iterator), &row));
    view->recent[1] = view->recent[0];
    view->recent[0] = row.volume;
    *out_volume = row.volume;
    return OK;
}

struct range_row {
    uint64_t origin, number, volume;
};

static enum err range_row_decode(struct slice key, struct slice value, struct range_row *out_row)
{
    uint64_t numbers[3];
    TRY(row_key_read_numbers(key, TABLE_RANGE, 3, numbers));
    *out_row = (struct range_row){.origin = numbers[1], .number = numbers[2]};
    return number_row_decode(value, &out_row->volume);
}

/* The first row of this kind and origin with a number >= `from`. ERR_NOT_FOUND. */
static enum err range_row_from(const struct range_view *view, enum range_row_kind kind,
                               uint64_t origin, uint64_t from, struct range_row *out_row)
{
    struct row_key prefix = row_key_2(TABLE_RANGE, kind, origin);
    struct row_key key = range_key(kind, origin, from);
    AUTO(kv_iterator) iterator = iterate(view, &prefix);
    TRY(seek(iterator, &key));
    return range_row_decode(kv_iterator_key(iterator), kv_iterator_value(iterator), out_row);
}

/* The first live block with a logical id >= `from`. ERR_NOT_FOUND. */
static enum err live_from(struct kv_iterator *referrers, struct block_id from,
                          struct block_ref *out_ref)
{
    struct row_key key = row_key_2(TABLE_REFERRER, from.volume, from.sequence);
    struct referrer_row row;
    TRY(seek(referrers, &key));
    TRY(referrer_row_decode(kv_iterator_value(referrers), &row));
    struct decoder in = decoder_of(slice_skip(kv_iterator_key(referrers), 1));
    *out_ref = (struct block_ref){.bytes = row.bytes, .hash = row.hash};
    out_ref->id.volume = decode_key_u64(&in);
    out_ref->id.sequence = decode_key_u64(&in);
    return in.failed ? FAIL(ERR_CORRUPT, "invalid referrer key") : OK;
}

/* --- translation --- */

/* OK if the volume is committed and its range contains the sequence, else ERR_NOT_FOUND. */
static enum err check_holder(struct range_view *view, uint64_t id, struct block_id logical)
{
    struct volume volume;
    TRY(range_volume(view, id, &volume));
    struct volume_range range = volume_range(&volume);
    bool committed = volume.state != VOLUME_FILLING && volume.state != VOLUME_RETIRED;
    bool contains = range.origin == logical.volume && range.from <= logical.sequence &&
                    logical.sequence < range.to;
    return committed && contains ? OK : ERR_NOT_FOUND;
}

/* The committed volume whose range contains the id. ERR_NOT_FOUND. */
static enum err range_owner(struct range_view *view, struct block_id logical, uint64_t *out_volume)
{
    *out_volume = logical.volume;
    enum err err = check_holder(view, logical.volume, logical);
    if (err != ERR_NOT_FOUND || logical.sequence == UINT64_MAX)
        return err;
    struct range_row row;
    TRY(range_row_from(view, RANGE_ROW_END, logical.volume, logical.sequence + 1, &row));
    *out_volume = row.volume;
    return check_holder(view, row.volume, logical);
}

/* The volume that stores the block. ERR_NOT_FOUND. */
static enum err find_holder(struct range_view *view, struct block_id logical, uint64_t *out_volume)
{
    enum err owned = range_owner(view, logical, out_volume);
    /* An origin only gives blocks away, so nothing in its range is stranded elsewhere. */
    if (owned == OK ? *out_volume == logical.volume : owned != ERR_NOT_FOUND)
        return owned;
    struct range_row row;
    enum err err = range_row_from(view, RANGE_ROW_STRANDED, logical.volume, logical.sequence, &row);
    if (err == ERR_NOT_FOUND || (err == OK && row.number != logical.sequence))
        return owned;
    TRY(err);
    *out_volume = row.volume;
    return OK;
}

enum err range_locate(struct range_view *view, struct block_id logical,
                      struct block_id *out_physical)
{
    uint64_t holder = 0;
    enum err err = find_holder(view, logical, &holder);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *out_physical = (struct block_id){err == OK ? holder : logical.volume, logical.sequence};
    return OK;
}

enum err range_identify(struct range_view *view, struct block_id physical,
                        struct range_record *out_record)
{
    struct volume volume = {.id = physical.volume};
    enum err err = range_volume(view, physical.volume, &volume);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    struct block_id logical = {volume_range(&volume).origin, physical.sequence};
    uint64_t holder = 0;
    err = find_holder(view, logical, &holder);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *out_record = (struct range_record){.logical = logical,
                                        .state = volume.state,
                                        .superseded = err == OK && holder != physical.volume};
    return OK;
}

/* --- the live blocks of a volume --- */

static enum err next_stranded(const struct range_view *view, struct kv_iterator *referrers,
                              const struct volume *volume, uint64_t from, struct block_ref *out_ref)
{
    struct volume_range range = volume_range(volume);
    for (struct range_row row; from < range.from; from = row.number + 1) {
        TRY(range_row_from(view, RANGE_ROW_STRANDED, range.origin, from, &row));
        if (row.volume != volume->id)
            continue;
        struct block_id logical = {range.origin, row.number};
        TRY(live_from(referrers, logical, out_ref));
        if (block_id_equal(out_ref->id, logical))
            return OK;
    }
    return ERR_NOT_FOUND;
}

static enum err next_in_range(struct range_view *view, struct kv_iterator *referrers,
                              const struct volume *volume, uint64_t from, struct block_ref *out_ref)
{
    struct volume_range range = volume_range(volume);
    struct block_id logical = {range.origin, from > range.from ? from : range.from};
    for (;; logical.sequence = out_ref->id.sequence + 1) {
        TRY(live_from(referrers, logical, out_ref));
        if (out_ref->id.volume != range.origin || out_ref->id.sequence >= range.to)
            return ERR_NOT_FOUND;
        if (volume->state == 0) { /* no row: it was removed, if another volume has the block */
            struct block_id physical;
            TRY(range_locate(view, out_ref->id, &physical));
            return physical.volume == volume->id ? OK : ERR_NOT_FOUND;
        }
        if (volume->id == range.origin)
            return OK;
        struct range_row stranded;
        uint64_t sequence = out_ref->id.sequence;
        enum err err = range_row_from(view, RANGE_ROW_STRANDED, range.origin, sequence, &stranded);
        if (err != OK || stranded.number != sequence)
            return err == ERR_NOT_FOUND ? OK : err;
    }
}

static enum err next_live(struct range_view *view, struct kv_iterator *referrers,
                          const struct volume *volume, uint64_t from, struct block_ref *out_ref)
{
    if (volume->state == VOLUME_FILLING || volume->state == VOLUME_RETIRED)
        return ERR_NOT_FOUND;
    /* Jobs take prefixes, so stranded blocks come before the range. */
    enum err err = next_stranded(view, referrers, volume, from, out_ref);
    if (err == ERR_NOT_FOUND)
        err = next_in_range(view, referrers, volume, from, out_ref);
    out_ref->id.volume = volume->id;
    return err;
}

enum err range_next_live(struct range_view *view, struct kv_iterator *referrers, uint64_t volume,
                         uint64_t from, struct block_ref *out_ref)
{
    struct volume row = {.id = volume};
    enum err err = range_volume(view, volume, &row);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    return next_live(view, referrers, &row, from, out_ref);
}

enum err range_first_live(struct kv_iterator *referrers, struct volume_range span,
                          struct block_ref *out_ref)
{
    TRY(live_from(referrers, (struct block_id){span.origin, span.from}, out_ref));
    return out_ref->id.volume == span.origin && out_ref->id.sequence < span.to ? OK : ERR_NOT_FOUND;
}

enum err range_next_stranded(const struct range_view *view, uint64_t origin, uint64_t from,
                             uint64_t *out_sequence, uint64_t *out_volume)
{
    struct range_row row;
    TRY(range_row_from(view, RANGE_ROW_STRANDED, origin, from, &row));
    *out_sequence = row.number;
    *out_volume = row.volume;
    return OK;
}

/* --- applying --- */

void volume_range_index(struct change *change, const struct volume *volume)
{
    struct volume_range range = volume_range(volume);
    if (range.origin == volume->id || range.from == range.to || volume->state == VOLUME_RETIRED)
        return;
    struct row_key key = volume->state == VOLUME_FILLING
                             ? range_key(RANGE_ROW_JOB, range.origin, range.from)
                             : range_key(RANGE_ROW_END, range.origin, range.to);
    CHANGE_WRITE(change, &key, number_row, volume->id);
}

/* ERR_NOT_FOUND: the source has no running retry job. */
static enum err find_retry(struct range_view *view, const struct volume *source, uint64_t *out_job)
{
    uint64_t origin = volume_range(source).origin;
    for (struct range_row row = {.number = source->id};;) {
        struct volume job;
        TRY(range_row_from(view, RANGE_ROW_RETRY, origin, row.number + 1, &row));
        if (row.volume != source->id)
            continue;
        TRY(range_volume(view, row.number, &job));
        if (job.state == VOLUME_FILLING) {
            *out_job = job.id;
            return OK;
        }
    }
}

enum err volume_range_find_job(struct change *change, const struct volume *source,
                               uint64_t *out_job)
{
    struct volume_range range = volume_range(source);
    struct range_view view = {.lane = change->lane};
    TRY(change_store(change, &view.kv));
    struct row_key key = range_key(RANGE_ROW_JOB, range.origin, range.from);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    *out_job = 0;
    enum err err = range.from < range.to ? CHANGE_READ(change, &key, number_row, &value, out_job)
                                         : find_retry(&view, source, out_job);
    return err == ERR_NOT_FOUND ? OK : change_check(change, err);
}

enum err volume_range_is_unused(struct change *change, const struct volume *volume,
                                bool *out_unused)
{
    uint64_t job = 0;
    TRY(volume_range_find_job(change, volume, &job));
    enum err err = OK;
    if (job == 0) {
        struct range_view view = {.lane = change->lane};
        TRY(change_store(change, &view.kv));
        struct row_key prefix = row_key_table(TABLE_REFERRER);
        AUTO(kv_iterator) referrers = iterate(&view, &prefix);
        struct block_ref ref;
        err = next_live(&view, referrers, volume, 0, &ref);
    }
    *out_unused = err == ERR_NOT_FOUND;
    return *out_unused ? OK : change_check(change, err);
}

/* Of the rows with this prefix, delete those that name the volume. */
static enum err forget_rows(struct change *change, const struct row_key *prefix, uint64_t volume)
{
    struct change_scan scan;
    change_scan_init(&scan, change, prefix);
    while (change_scan_next(&scan)) {
        struct range_row row;
        if (change_check(change, range_row_decode(scan.key, scan.value, &row)) == OK &&
            row.volume == volume)
            change_delete_at(change, scan.key);
    }
    change_scan_deinit(&scan);
    return change->broken;
}

enum err volume_range_forget(struct change *change, const struct volume *volume)
{
    struct volume_range range = volume_range(volume);
    struct row_key end = range_key(RANGE_ROW_END, range.origin, range.to);
    struct row_key job = range_key(RANGE_ROW_JOB, range.origin, range.from);
    struct row_key stranded = row_key_2(TABLE_RANGE, RANGE_ROW_STRANDED, range.origin);
    struct row_key retry = range_key(RANGE_ROW_RETRY, range.origin, volume->id);
    if (change_has(change, &retry) == OK)
        change_delete(change, &retry);
    TRY(forget_rows(change, &end, volume->id));
    TRY(forget_rows(change, &job, volume->id));
    return forget_rows(change, &stranded, volume->id);
}
