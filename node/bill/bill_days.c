/* See bill_days.h, and docs/internals/formats for the rows. */
#include "bill_days.h"

#include "base/codec.h"
#include "base/compare.h"
#include "bill_sample.h"

enum { ROW_VERSION = 1, ROW_OF_BEGINNING = 0, BATCH_ENTRIES = 1000 };
#define BATCH_NS (60 * IO_NS_PER_S)

struct day_row {
    uint64_t id;
    uint32_t first_day; /* of ROW_OF_BEGINNING: the first that is kept */
    bool is_sampled;
    char after[META_BUCKET_NAME_BYTES_MAX + 1]; /* the last bucket that is sampled so far */
    struct bytes stored;                        /* empty: there is no such row */
};

static void day_row_deinit(struct day_row *row)
{
    bytes_deinit(&row->stored);
}

static enum err code_row(struct codec codec, struct day_row *row)
{
    codec_version(&codec, ROW_VERSION);
    CODEC_NUMBER(&codec, row->first_day, BILL_DAY_MAX);
    CODEC_FLAGS(&codec, &row->is_sampled);
    codec_text(&codec, row->after, sizeof row->after);
    return codec_finish(&codec, "day of the bill");
}

static enum err load_row(struct io *io, struct meta_client *meta, struct day_row *row)
{
    row->stored.max = META_SETTING_BYTES_MAX;
    enum err err = meta_setting_find(io, meta, SETTING_BILL_DAYS, row->id, &row->stored);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    return code_row(codec_reader(bytes_slice(&row->stored)), row);
}

/* ERR_PRECONDITION: another host has changed it. */
static enum err replace_row(struct io *io, struct meta_client *meta, struct day_row *row)
{
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct slice expected = bytes_slice(&row->stored);
    TRY(code_row(codec_writer(&value), row));
    TRY(meta_setting_put(io, meta, SETTING_BILL_DAYS, row->id, &expected, bytes_slice(&value)));
    bytes_clear(&row->stored);
    bytes_append(&row->stored, bytes_slice(&value));
    return OK;
}

enum err bill_begin(struct io *io, struct meta_client *meta, uint32_t today)
{
    AUTO_VALUE(day_row) beginning = {.id = ROW_OF_BEGINNING, .first_day = today};
    TRY(load_row(io, meta, &beginning));
    if (beginning.stored.bytes > 0 && beginning.first_day <= today)
        return OK;
    beginning.first_day = today; /* or it was begun by a clock that was ahead */
    enum err err = replace_row(io, meta, &beginning);
    return err == ERR_PRECONDITION ? OK : err;
}

static void add_sample(void *batch, const struct bill_entry *entry)
{
    bill_batch_add(batch, entry);
}

static enum err sample_buckets(struct io *io, struct meta_client *meta, struct day_row *day)
{
    AUTO_VALUE(bill_batch) batch = {.kind = SETTING_BILL_SAMPLES};
    AUTO_VALUE(bucket_iterator)
    buckets = {.client = meta, .after = slice_of_text(day->after), .looks_up = true};
    uint64_t begun_ns = io_now_ns(io);
    while (bucket_iterator_next(io, &buckets)) {
        TRY(bill_sample_bucket(io, meta, buckets.bucket, (uint32_t)day->id, add_sample, &batch));
        if (batch.count < BATCH_ENTRIES && io_now_ns(io) - begun_ns < BATCH_NS)
            continue;
        TRY(bill_batch_store(io, meta, &batch));
        memcpy(day->after, buckets.bucket->name, sizeof day->after);
        TRY(replace_row(io, meta, day));
        begun_ns = io_now_ns(io);
    }
    TRY(buckets.err);
    return bill_batch_store(io, meta, &batch);
}

/* The marks go first, so that a day never looks as if it had been sampled as empty. */
static enum err delete_days(struct io *io, struct meta_client *meta, uint32_t last_day)
{
    AUTO_VALUE(setting_iterator) rows = {.client = meta, .kind = SETTING_BILL_DAYS};
    while (setting_iterator_next(io, &rows) && rows.id <= last_day) {
        if (rows.id != ROW_OF_BEGINNING)
            TRY(meta_setting_put(io, meta, SETTING_BILL_DAYS, rows.id, NULL, slice_of(NULL, 0)));
    }
    TRY(rows.err);
    TRY(bill_rows_delete(io, meta, SETTING_BILL_SAMPLES, last_day));
    return bill_rows_delete(io, meta, SETTING_BILL_REQUESTS, last_day);
}

enum err bill_close_day(struct io *io, struct meta_client *meta, uint32_t today)
{
    AUTO_VALUE(day_row) beginning = {.id = ROW_OF_BEGINNING};
    AUTO_VALUE(day_row) day = {.id = today - 1};
    TRY(load_row(io, meta, &beginning));
    if (beginning.stored.bytes == 0)
        return ERR_NOT_FOUND;
    if (today <= beginning.first_day || day.id == ROW_OF_BEGINNING)
        return OK;
    TRY(load_row(io, meta, &day));
    if (day.is_sampled)
        return OK;
    TRY(sample_buckets(io, meta, &day));
    day.is_sampled = true;
    day.after[0] = '\0';
    TRY(replace_row(io, meta, &day));
    if (today - beginning.first_day <= BILL_DAYS_KEPT)
        return OK;
    beginning.first_day = MIN(today - BILL_DAYS_KEPT, beginning.first_day + BILL_DAYS_DELETED_MAX);
    TRY(replace_row(io, meta, &beginning));
    return delete_days(io, meta, beginning.first_day - 1); /* or tomorrow does */
}

enum err bill_find_sampled(struct io *io, struct meta_client *meta, uint32_t from, uint32_t to,
                           bool *out_is_sampled)
{
    AUTO_VALUE(setting_iterator) rows = {.client = meta, .kind = SETTING_BILL_DAYS};
    while (setting_iterator_next(io, &rows) && rows.id <= to) {
        struct day_row day = {0};
        TRY(code_row(codec_reader(rows.value), &day));
        if (rows.id >= from)
            out_is_sampled[rows.id - from] = day.is_sampled;
    }
    return rows.err;
}
