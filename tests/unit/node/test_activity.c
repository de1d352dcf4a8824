/* Rankings, the last hour and trace queues stay bounded, and account for every request. */
#include "load_table.h"
#include "recent_log.h"
#include "trace_queues.h"
#include "traffic_history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct load ONE = {.requests = 1};

static uint64_t requests_in(struct load_table *table, enum load_period period)
{
    AUTO_VALUE(load_list) list = {0};
    load_table_read(table, period, &list);
    load_list_rank(&list, LOAD_BY_REQUESTS, 0);
    return list.other.requests;
}

static void a_late_heavy_name_stands_out_among_too_many(void **state)
{
    (void)state;
    AUTO(load_table) table = load_table_new(2, NULL);
    AUTO_VALUE(load_list) list = {0};
    for (unsigned i = 0; i < 100000; i++) {
        AUTO_STRING name = mem_format("user%u", i >= 50000 && i % 50 == 0 ? 99999 : i % 20000);
        load_table_add(table, i % 2,
                       &(struct load_source){.name = slice_of_text(name), .exists = true}, &ONE);
    }
    load_table_read(table, LOAD_TOTAL, &list);
    assert_int_equal(list.count, 1024);
    load_list_rank(&list, LOAD_BY_REQUESTS, 1);
    assert_string_equal(list.rows[0].name, "user99999");
    assert_in_range(list.rows[0].load.requests, 950, 1000);
    assert_int_equal(requests_in(table, LOAD_MINUTE), 100000);
}

static void a_team_does_not_crowd_out_another(void **state)
{
    (void)state;
    AUTO(load_table) table = load_table_new(1, NULL);
    AUTO_VALUE(load_list) list = {0};
    for (unsigned i = 0; i < 20000; i++) {
        bool is_quiet = i % 200 == 0;
        AUTO_STRING name = mem_format("%s%u", is_quiet ? "lab" : "shop", i);
        struct load_source source = {.name = slice_of_text(name),
                                     .exists = true,
                                     .team = slice_of_text(is_quiet ? "lab" : "shop")};
        load_table_add(table, 0, &source, &(struct load){.requests = is_quiet ? 1 : 1000});
    }
    load_table_read(table, LOAD_TOTAL, &list);
    unsigned quiet_count = 0;
    for (uint32_t i = 0; i < list.count; i++)
        quiet_count += list.rows[i].name[0] == 'l';
    assert_int_equal(quiet_count, 100);
}

static void requests_leave_their_periods(void **state)
{
    (void)state;
    AUTO(load_table) table = load_table_new(1, NULL);
    for (unsigned seconds = 10; seconds <= 9000; seconds += 10) {
        load_table_add(table, 0, &(struct load_source){.name = SLICE_LITERAL("a"), .exists = true},
                       &(struct load){.requests = 10});
        assert_int_equal(requests_in(table, LOAD_MINUTE), seconds < 70 ? seconds : 70);
        load_table_tick(table);
        assert_int_equal(requests_in(table, LOAD_MINUTE), seconds < 60 ? seconds : 60);
        assert_in_range(requests_in(table, LOAD_HOUR), seconds < 3600 ? seconds : 3600, 3900);
        assert_int_equal(requests_in(table, LOAD_TOTAL), seconds);
    }
}

static void the_history_is_the_last_hour(void **state)
{
    (void)state;
    static struct traffic_history history;
    static struct traffic_intervals intervals;
    /* 100 requests a second, and a burst of errors half an hour before the question. */
    for (uint64_t s = 0; s <= 7200; s += 10)
        traffic_history_add(
            &history, s * IO_NS_PER_S,
            &(struct traffic){.requests = 100 * s, .server_errors = s < 5400 ? 0 : 7});
    traffic_history_read(&history, 7203 * IO_NS_PER_S,
                         &(struct traffic){.requests = 720300, .server_errors = 7}, &intervals);
    assert_int_equal(intervals.count * HISTORY_INTERVAL_S, 3600);
    for (uint32_t i = 0; i < intervals.count; i++) {
        assert_in_range(intervals.of[i][HISTORY_REQUESTS], 1499, 1501);
        assert_int_equal(intervals.of[i][HISTORY_SERVER_ERRORS], i == 120 ? 7 : 0);
    }
}

static void a_full_queue_counts_and_an_abandoned_one_expires(void **state)
{
    (void)state;
    static char text[5000];
    memset(text, 'x', sizeof text - 1);
    struct slice large = slice_of_text(text);
    AUTO_STRING target = mem_format("/?prefix=%s&op=a", text);
    struct s3_head head = {.method = large, .target = slice_of_text(target)};
    struct gateway_request request = {.head = &head,
                                      .protocol = text,
                                      .operation = text,
                                      .bucket = large,
                                      .key = large,
                                      .source_key = large,
                                      .source = large,
                                      .agent = large,
                                      .access_key = text,
                                      .user = text,
                                      .error = text};
    AUTO(metrics) metrics = metrics_new();
    AUTO(trace_queues) queues = trace_queues_new(metrics);
    struct trace_poll poll = {.id = 1, .bytes_max = 1};
    struct trace_page page;
    assert_int_equal(trace_queues_poll(queues, &poll, 1, &page), OK);
    for (; request.id < 1000; request.id++)
        trace_queues_add(queues, &request, 1);
    uint64_t received = 0;
    do {
        assert_int_equal(trace_queues_poll(queues, &poll, 1, &page), OK);
        for (struct trace_record record; trace_record_take(&page.records, &record); received++)
            assert_int_equal(record.id, received);
    } while (page.has_more);
    assert_in_range(received, 100, 300);
    assert_int_equal(page.position, 1000);
    trace_queues_expire(queues, 119 * IO_NS_PER_S);
    assert_true(trace_queues_are_open(queues));
    trace_queues_expire(queues, 121 * IO_NS_PER_S);
    assert_false(trace_queues_are_open(queues));
}

static void durations_are_those_of_go(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t ns; /* negative: refused */
    } cases[] = {{".5h", 1800000000000},
                 {"1.s", 1000000000},
                 {".s", -1},
                 {"1ms1m", 60001000000},
                 {"1sx", -1},
                 {"0s", 0},
                 {"1.5\u00b5s", 1500},
                 {"1m2.25s", 62250000000},
                 {"", -1},
                 {"5", -1},
                 {"-1s", -1},
                 {"24h1ns", -1},
                 {"99999999999999999999h", -1}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct trace_filter filter = {0};
        bool is_valid = trace_filter_parse_duration(&filter, slice_of_text(cases[i].text));
        assert_int_equal(is_valid ? (int64_t)filter.duration_ns_min : -1, cases[i].ns);
    }
}

static void the_recent_log_quotes_nobody(void **state)
{
    (void)state;
    struct recent_log *log = recent_log_new();
    AUTO_VALUE(bytes) kept = {.max = RECENT_LOG_BYTES_MAX};
    for (unsigned i = 0; i < 5000; i++)
        recent_log_add(log, LOG_INFO, "meta: filler");
    recent_log_add(log, LOG_DEBUG, "meta: planted");
    recent_log_add(log, LOG_WARN, "events: cannot deliver cause=planted");
    recent_log_add(log, LOG_WARN, "kms: cannot log in: planted");
    recent_log_add(log, LOG_WARN, "new: cannot fetch https://a:planted@b");
    recent_log_add(log, LOG_ERROR, "provision: skipped user planted: a.yaml:1: it conflicts");
    recent_log_add(log, LOG_ERROR, "drive: failed path=/mnt/d1");
    recent_log_read(log, &kept);
    recent_log_free(log);
    AUTO_STRING text = slice_to_text(bytes_slice(&kept));
    assert_null(strstr(text, "planted"));
    assert_non_null(strstr(text, "kms: cannot log in [...]\n"));
    assert_non_null(strstr(text, "error drive: failed path=/mnt/d1\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_heavy_name_stands_out_among_too_many),
        cmocka_unit_test(a_team_does_not_crowd_out_another),
        cmocka_unit_test(requests_leave_their_periods),
        cmocka_unit_test(the_history_is_the_last_hour),
        cmocka_unit_test(a_full_queue_counts_and_an_abandoned_one_expires),
        cmocka_unit_test(durations_are_those_of_go),
        cmocka_unit_test(the_recent_log_quotes_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
