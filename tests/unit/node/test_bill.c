/* The bill as days pass, with many buckets, and after writes with an unknown outcome. */
#include "bill_days.h"
#include "bill_report.h"
#include "gateway/key_uses.h"
#include "load_table.h"
#include "service.h"

enum { FIRST_DAY = 20454, MANY = 10000 }; /* the service starts on that day */
#define SHOP "account/742533861554/shop"

/* --- faults --- */

static enum { NO_FAULT, LOSES_RESPONSE, LOSES_REQUEST } fault;

typeof(meta_setting_put) __real_meta_setting_put, __wrap_meta_setting_put;
enum err __wrap_meta_setting_put(struct io *io, struct meta_client *client, enum setting_kind kind,
                                 uint64_t id, const struct slice *expected, struct slice value)
{
    if (kind != SETTING_BILL_REQUESTS || fault == NO_FAULT)
        return __real_meta_setting_put(io, client, kind, id, expected, value);
    if (fault == LOSES_RESPONSE)
        assert_int_equal(__real_meta_setting_put(io, client, kind, id, expected, value), OK);
    fault = NO_FAULT;
    return ERR_OUTCOME_UNKNOWN;
}

/* --- helpers --- */

static void add_reads(struct bill_batch *batch, const char *bucket, uint32_t day, uint64_t reads)
{
    struct bill_entry entry = bill_entry_of(SHOP, bucket, day);
    entry.values[REQUEST_READ] = reads;
    bill_batch_add(batch, &entry);
}

static void store_reads(struct io *io, struct meta_client *meta, uint32_t day, uint64_t reads)
{
    AUTO_VALUE(bill_batch) batch = {.kind = SETTING_BILL_REQUESTS};
    add_reads(&batch, "orders", day, reads);
    assert_int_equal(bill_batch_store(io, meta, &batch), OK);
}

static uint64_t reads_of(struct io *io, struct meta_client *meta, uint32_t from, uint32_t to)
{
    AUTO_VALUE(bill_report) report = {.scope = {.account = "shop", .from = from, .to = to}};
    assert_int_equal(bill_report_next(io, meta, &report), OK);
    return report.count > 0 ? report.lines[0].counts[REQUEST_READ] : 0;
}

static uint32_t rows_of(struct io *io, struct meta_client *meta, enum setting_kind kind)
{
    AUTO_VALUE(setting_iterator) rows = {.client = meta, .kind = kind};
    uint32_t count = 0;
    while (setting_iterator_next(io, &rows))
        count++;
    assert_int_equal(rows.err, OK);
    return count;
}

static void put(struct service *service, const char *target, size_t bytes)
{
    AUTO_VALUE(answer) answer = service_put(service, target, 'x', bytes);
    assert_int_equal(answer.status, 200);
}

/* --- days --- */

static void begin(struct io *io, void *meta)
{
    assert_int_equal(bill_day_of(io_wall_ms(io)), FIRST_DAY);
    assert_int_equal(bill_begin(io, meta, FIRST_DAY), OK);
}

static void await_tasks(struct io *io, void *)
{
    assert_int_equal(io_sleep_ms(io, 61000), OK);
}

static void check_three_days(struct io *io, void *meta)
{
    AUTO_VALUE(bill_report) period = {.scope = {.from = FIRST_DAY, .to = FIRST_DAY + 2}};
    AUTO_VALUE(bill_report) days = {.scope = period.scope, .per_day = true};
    assert_int_equal(bill_report_next(io, meta, &period), OK);
    assert_memory_equal(period.is_sampled, ((bool[]){true, false, true}), 3);
    assert_int_equal(period.count, 1);
    assert_int_equal(period.lines[0].stored_bytes[STORAGE_CLASS_STANDARD], (100 + 400) / 2);
    assert_int_equal(bill_report_next(io, meta, &days), OK);
    assert_int_equal(days.count, 3);
    assert_int_equal(days.lines[0].counts[METER_BYTES_IN], 100);
    assert_int_equal(days.lines[1].counts[METER_BYTES_IN], 300);
    assert_int_equal(days.lines[2].stored_bytes[STORAGE_CLASS_STANDARD], 400);
}

static void await_store(struct io *io, void *)
{
    assert_int_equal(io_sleep_ms(io, 15 * 60000), OK);
}

static void a_node_samples_each_day_that_it_sees_end(void **)
{
    AUTO(service) service = service_new();
    service_with_meta(service, begin);
    put(service, "/bucket/a", 100);
    service_advance_clock(service, BILL_DAY_MS);
    service_with_meta(service, await_tasks);
    put(service, "/bucket/b", 300);
    service_advance_clock(service, 2 * BILL_DAY_MS);
    service_with_meta(service, await_store);
    service_with_meta(service, check_three_days);
}

static void pass_months(struct io *io, void *meta)
{
    uint32_t today = FIRST_DAY;
    begin(io, meta);
    while (today < FIRST_DAY + 410) {
        store_reads(io, meta, today, 1);
        assert_int_equal(bill_close_day(io, meta, ++today), OK);
    }
    assert_int_equal(reads_of(io, meta, FIRST_DAY, today), 400);
    assert_int_equal(reads_of(io, meta, today - 400, today - 400), 1);
    assert_int_equal(rows_of(io, meta, SETTING_BILL_REQUESTS), 400);
    assert_int_equal(rows_of(io, meta, SETTING_BILL_SAMPLES), 400);
    assert_int_equal(rows_of(io, meta, SETTING_BILL_DAYS), 1 + 400);
    assert_int_equal(bill_close_day(io, meta, today + 3650), OK); /* a wrong clock */
    assert_int_equal(reads_of(io, meta, FIRST_DAY, today), 397);
}

static void thirteen_months_are_kept(void **)
{
    AUTO(service) service = service_new();
    put(service, "/bucket/a", 100);
    service_with_meta(service, pass_months);
}

/* --- writes --- */

static void repeat_writes(struct io *io, void *meta)
{
    uint64_t total = 0;
    for (unsigned i = 0; i < 2 * 16; i++) {
        AUTO_VALUE(bill_batch) batch = {.kind = SETTING_BILL_REQUESTS};
        add_reads(&batch, "orders", FIRST_DAY, 1000);
        fault = i % 2 == 0 ? LOSES_RESPONSE : LOSES_REQUEST;
        assert_int_equal(bill_batch_store(io, meta, &batch), ERR_OUTCOME_UNKNOWN);
        for (unsigned other = 0; other < i / 2; other++)
            store_reads(io, meta, FIRST_DAY, 1);
        assert_int_equal(bill_batch_store(io, meta, &batch), OK);
        total += 1000 + i / 2;
        assert_int_equal(reads_of(io, meta, FIRST_DAY, FIRST_DAY), total);
    }
    assert_int_equal(rows_of(io, meta, SETTING_BILL_REQUESTS), 1);
}

static void a_repeated_write_counts_once(void **)
{
    AUTO(service) service = service_new();
    service_with_meta(service, repeat_writes);
}

static void add_reading(void *batch, const struct meter_reading *reading)
{
    add_reads(batch, reading->bucket, reading->day, reading->counts[REQUEST_READ]);
}

/* The second round makes the counts outgrow their pages. */
static void count_many(struct io *io, void *meta)
{
    static const uint64_t scales[] = {1, UINT64_C(1) << 40};
    AUTO(meter) meter = meter_new(FIRST_DAY);
    AUTO(load_table) table = load_table_new(2, meter);
    AUTO_VALUE(bill_batch) batch = {.kind = SETTING_BILL_REQUESTS};
    for (unsigned round = 0; round < 2; round++) {
        for (unsigned i = 0; i < 2 * MANY; i++) {
            struct bucket bucket = {.id = 1 + i % MANY, .owner = SHOP};
            (void)snprintf(bucket.name, sizeof bucket.name, "b%05u", i % MANY); /* it fits */
            struct load_source source = {.name = slice_of_text(bucket.name),
                                         .exists = true,
                                         .charge = {&bucket, REQUEST_READ}};
            load_table_add(table, i / MANY, &source,
                           &(struct load){.requests = bucket.id * scales[round]});
        }
        load_table_drain(table);
        assert_int_equal(meter_empty(meter, add_reading, &batch), 0);
        assert_int_equal(bill_batch_store(io, meta, &batch), OK);
    }
    AUTO_VALUE(bill_report)
    report = {.scope = {.from = FIRST_DAY, .to = FIRST_DAY}, .by_bucket = true};
    uint64_t seen = 0;
    do {
        assert_int_equal(bill_report_next(io, meta, &report), OK);
        for (uint32_t i = 0; i < report.count; i++)
            assert_int_equal(report.lines[i].counts[REQUEST_READ],
                             2 * ++seen * (scales[0] + scales[1]));
    } while (report.is_truncated);
    assert_int_equal(seen, MANY);
}

static void ten_thousand_buckets_are_counted_exactly(void **)
{
    AUTO(service) service = service_new();
    service_with_meta(service, count_many);
}

/* --- keys --- */

static void use_keys(struct io *io, void *meta)
{
    static const uint64_t hour_ms = 3600000, start_ms = FIRST_DAY * BILL_DAY_MS + hour_ms;
    struct key_notes *notes = key_notes_new();
    struct identity key = {.access_key = "key"};
    AUTO_VALUE(key_uses) early = {0};
    AUTO_VALUE(key_uses) late = {0};
    assert_int_equal(key_uses_begin(io, meta, false), OK);
    for (uint64_t ms = start_ms; ms < start_ms + 2 * hour_ms; ms += hour_ms / 4) {
        key_notes_add(notes, key.access_key, key.id, ms);
        assert_int_equal(key_notes_are_stored(notes), ms % hour_ms != 0);
        assert_int_equal(key_notes_store(io, meta, notes), OK);
    }
    assert_int_equal(key_uses_load(io, meta, &early), OK);
    assert_int_equal(key_uses_find(&early, &key), start_ms + hour_ms);
    assert_in_range(early.since_ms, 1, start_ms);
    /* These share its row, which forgets it, and then no longer claims to know that time. */
    for (uint64_t id = 1; id <= 280; id++)
        key_notes_add(notes, key.access_key, id, start_ms + 9 * hour_ms);
    assert_int_equal(key_notes_store(io, meta, notes), OK);
    assert_int_equal(key_uses_load(io, meta, &late), OK);
    assert_int_equal(key_uses_find(&late, &key), 0);
    assert_int_equal(late.since_ms, start_ms + 2 * hour_ms);
    key_notes_free(notes);
}

static void uses_of_keys_are_stored_hourly_and_bounded(void **)
{
    AUTO(service) service = service_new();
    service_with_meta(service, use_keys);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_samples_each_day_that_it_sees_end),
        cmocka_unit_test(thirteen_months_are_kept),
        cmocka_unit_test(a_repeated_write_counts_once),
        cmocka_unit_test(ten_thousand_buckets_are_counted_exactly),
        cmocka_unit_test(uses_of_keys_are_stored_hourly_and_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
