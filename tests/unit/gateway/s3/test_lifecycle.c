/* Lifecycle rules: what is read is written, and what is due when. Dates are those of the User
 * Guide's examples: days end at midnight. */
#include "base/array.h"
#include "base/mem.h"
#include "s3/lifecycle.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define DAY UINT64_C(86400000)
#define NOON (100 * DAY + DAY / 2)
#define RULES(rules) "<LifecycleConfiguration>" rules "</LifecycleConfiguration>"
#define RULE(content) "<Rule><Status>Enabled</Status>" content "</Rule>"
#define ALL "<Filter/>"
#define AFTER(days) "<Expiration><Days>" days "</Days></Expiration>"
#define MARKER(text) "<ExpiredObjectDeleteMarker>" text "</ExpiredObjectDeleteMarker>"
#define WHOLLY_AFTER(days) "<Expiration><Days>" days "</Days>" WHOLLY "</Expiration>"
#define WHOLLY "<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>"
#define DELETED_FOR(days) "<DelMarkerExpiration><Days>" days "</Days></DelMarkerExpiration>"
#define TAGGED "<Filter><Tag><Key>k</Key></Tag></Filter>"
#define LARGE "<Filter><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></Filter>"

static struct lifecycle *parse(const char *text)
{
    struct lifecycle *lifecycle = NULL;
    if (lifecycle_parse(slice_of_text(text), NULL, &lifecycle) != S3_OK)
        fail_msg("refused: %s", text);
    return lifecycle;
}

static void what_is_read_is_written(void **state)
{
    (void)state;
    static const char *const cases[] = {
        RULES(RULE(ALL AFTER("1"))),
        RULES(RULE("<ID>a &amp; b</ID><Prefix>logs/</Prefix>" AFTER("30"))),
        RULES(RULE("<Filter><Prefix>tmp/</Prefix></Filter><Expiration><Date>2030-01-02T00:00:00Z"
                   "</Date></Expiration>")),
        RULES(RULE("<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>" AFTER("3"))),
        RULES(RULE("<Filter><And><Prefix>a</Prefix><Tag><Key>k</Key><Value/></Tag>"
                   "<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan><ObjectSizeLessThan>9"
                   "</ObjectSizeLessThan></And></Filter>" AFTER("3"))),
        RULES(RULE(ALL "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"
                       "</Expiration><NoncurrentVersionExpiration><NoncurrentDays>7"
                       "</NoncurrentDays><NewerNoncurrentVersions>2</NewerNoncurrentVersions>"
                       "</NoncurrentVersionExpiration><AbortIncompleteMultipartUpload>"
                       "<DaysAfterInitiation>1</DaysAfterInitiation>"
                       "</AbortIncompleteMultipartUpload>")),
        RULES(RULE(ALL AFTER("1")) "<Rule><Status>Disabled</Status>" ALL AFTER("2") "</Rule>"),
        RULES(RULE(ALL "<Expiration>" MARKER("false") "</Expiration>")),
        RULES(RULE(ALL "<Expiration><Days>1</Days>" MARKER("false") "</Expiration>")),
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO(lifecycle) first = parse(cases[i]);
        AUTO_VALUE(bytes) once = {.max = LIFECYCLE_BYTES_MAX};
        AUTO_VALUE(bytes) twice = {.max = LIFECYCLE_BYTES_MAX};
        lifecycle_write(first, &once);
        AUTO_STRING text = slice_to_text(bytes_slice(&once));
        AUTO(lifecycle) second = parse(text);
        lifecycle_write(second, &twice);
        assert_true(slice_equal(bytes_slice(&once), bytes_slice(&twice)));
        assert_int_equal(first->rule_count, second->rule_count);
        for (uint32_t k = 0; k < first->rule_count; k++) {
            assert_true(slice_equal(first->rules[k].prefix, second->rules[k].prefix));
            assert_int_equal(first->rules[k].days, second->rules[k].days);
            assert_int_equal(first->rules[k].date_ms, second->rules[k].date_ms);
            assert_int_equal(first->rules[k].tag_count, second->rules[k].tag_count);
            assert_int_equal(first->rules[k].noncurrent_days, second->rules[k].noncurrent_days);
        }
    }
}

/* The stored form is the one that every earlier release reads. */
static void omitted_defaults_are_stored_explicitly(void **state)
{
    (void)state;
#define KEEP_TWO_MOVE(days)                                                                        \
    "<NoncurrentVersionTransition>" days                                                           \
    "<NewerNoncurrentVersions>2</NewerNoncurrentVersions><StorageClass>GLACIER</StorageClass></"   \
    "NoncurrentVersionTransition>"
    AUTO(lifecycle) brief = parse(RULES(RULE(AFTER("1") KEEP_TWO_MOVE(""))));
    AUTO(lifecycle) full =
        parse(RULES(RULE(ALL AFTER("1") KEEP_TWO_MOVE("<NoncurrentDays>0</NoncurrentDays>"))));
    AUTO_VALUE(bytes) brief_text = {.max = LIFECYCLE_BYTES_MAX};
    AUTO_VALUE(bytes) full_text = {.max = LIFECYCLE_BYTES_MAX};
    lifecycle_store(brief, &brief_text);
    lifecycle_store(full, &full_text);
    assert_true(slice_equal(bytes_slice(&brief_text), bytes_slice(&full_text)));
}

static void a_version_limit_alone_ignores_age(void **state)
{
    (void)state;
    AUTO(lifecycle) limit = parse(
        RULES(RULE("<Prefix>a</Prefix><NoncurrentVersionExpiration><NewerNoncurrentVersions>2</"
                   "NewerNoncurrentVersions></NoncurrentVersionExpiration>")));
    AUTO(lifecycle) other = parse(RULES(RULE(AFTER("1"))));
    struct lifecycle_object inside = {.key = SLICE_LITERAL("a")};
    struct lifecycle_object outside = {.key = SLICE_LITERAL("b")};
    assert_non_null(lifecycle_ends_noncurrent(limit, &inside, NOON, 2, DAY, NOON));
    assert_null(lifecycle_ends_noncurrent(limit, &inside, NOON, 1, DAY, UINT64_MAX));
    assert_null(lifecycle_ends_noncurrent(limit, &outside, NOON, 2, DAY, UINT64_MAX));
    assert_null(lifecycle_ends_noncurrent(other, &inside, NOON, 2, DAY, UINT64_MAX));
}

static void malformed_rules_are_refused(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum s3_error error;
    } cases[] = {
        {"", S3_MALFORMED_XML},
        {"<LifecycleConfiguration", S3_MALFORMED_XML},
        {"<LifecycleConfiguration/>", S3_MALFORMED_XML},
        {"<Other>" RULE(ALL AFTER("1")) "</Other>", S3_MALFORMED_XML},
        {"<!DOCTYPE x><LifecycleConfiguration>" RULE(ALL AFTER("1")) "</LifecycleConfiguration>",
         S3_MALFORMED_XML},
        {RULES("<Rule>" ALL AFTER("1") "</Rule>"), S3_MALFORMED_XML},
        {RULES("<Rule><Status>enabled</Status>" ALL AFTER("1") "</Rule>"), S3_MALFORMED_XML},
        {RULES(RULE("<filter><Prefix>a</Prefix></filter>" AFTER("1"))), S3_MALFORMED_XML},
        {RULES(RULE("<Filter><Prefix>a</Prefix></Filter><Prefix>b</Prefix>" AFTER("1"))),
         S3_MALFORMED_XML},
        {RULES(RULE(ALL ALL AFTER("1"))), S3_MALFORMED_XML},
        {RULES(RULE(ALL)), S3_INVALID_REQUEST},
        {RULES(RULE(ALL "<Expiration/>")), S3_MALFORMED_XML},
        {RULES(RULE(ALL "<Expiration>" MARKER("perhaps") "</Expiration>")), S3_MALFORMED_XML},
        {RULES(RULE(ALL "<Expiration><Days>1</Days>" MARKER("true") "</Expiration>")),
         S3_MALFORMED_XML},
        {RULES(RULE(ALL AFTER("0"))), S3_INVALID_ARGUMENT},
        {RULES(RULE(ALL AFTER("-1"))), S3_INVALID_ARGUMENT},
        {RULES(RULE(ALL AFTER("x"))), S3_INVALID_ARGUMENT},
        {RULES(RULE(ALL AFTER("1") AFTER("2"))), S3_MALFORMED_XML},
        {RULES(
             RULE(ALL "<Expiration><Days>1</Days><Date>2030-01-02T00:00:00Z</Date></Expiration>")),
         S3_MALFORMED_XML},
        {RULES(RULE(ALL "<Expiration><Date>2030-01-02T10:00:00Z</Date></Expiration>")),
         S3_INVALID_ARGUMENT},
        {RULES(RULE(
             "<Filter><Prefix>a</Prefix><ObjectSizeLessThan>1</ObjectSizeLessThan></Filter>" AFTER(
                 "1"))),
         S3_MALFORMED_XML},
        {RULES(RULE("<Filter><And><Prefix>a</Prefix></And></Filter>" AFTER("1"))),
         S3_MALFORMED_XML},
        {RULES(RULE("<Filter><Tag><Value>v</Value></Tag></Filter>" AFTER("1"))), S3_MALFORMED_XML},
        {RULES(RULE("<Filter><Tag><Key>k</Key><Value/></Tag></Filter>"
                    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>"
                    "</AbortIncompleteMultipartUpload>")),
         S3_INVALID_REQUEST},
        {RULES(RULE(ALL "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass>"
                        "</Transition><AllVersionsExpiration/>")),
         S3_NOT_IMPLEMENTED},
        {RULES(RULE(ALL "<DelMarkerExpiration/>")), S3_MALFORMED_XML},
        {RULES(RULE(ALL DELETED_FOR("0"))), S3_INVALID_ARGUMENT},
        {RULES(RULE(TAGGED DELETED_FOR("1"))), S3_INVALID_REQUEST},
        {RULES(RULE(ALL "<Expiration>" WHOLLY "</Expiration>")), S3_MALFORMED_XML},
        {RULES(RULE(ALL "<Expiration><Date>2030-01-02T00:00:00Z</Date>" WHOLLY "</Expiration>")),
         S3_MALFORMED_XML},
        {RULES(RULE(ALL AFTER("2147483648"))), S3_INVALID_ARGUMENT},
        {RULES(RULE("<ID>a</ID>" ALL AFTER("1")) RULE("<ID>a</ID>" ALL AFTER("2"))),
         S3_INVALID_ARGUMENT},
        {RULES(RULE(ALL "<NoncurrentVersionExpiration/>")), S3_MALFORMED_XML},
        {RULES(RULE(ALL "<NoncurrentVersionExpiration><NewerNoncurrentVersions>0"
                        "</NewerNoncurrentVersions></NoncurrentVersionExpiration>")),
         S3_MALFORMED_XML},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO(lifecycle) lifecycle = NULL;
        AUTO_VALUE(s3_failure) failure = {0};
        if (lifecycle_parse(slice_of_text(cases[i].text), &failure, &lifecycle) != cases[i].error)
            fail_msg("%s", cases[i].text);
    }
}

static void objects_expire_at_midnight(void **state)
{
    (void)state;
    static const struct {
        const char *rules;
        struct lifecycle_object object;
        uint64_t due_ms;
    } cases[] = {
        {RULES(RULE(ALL AFTER("1"))), {.modified_ms = NOON}, 102 * DAY},
        {RULES(RULE(ALL AFTER("1"))), {.modified_ms = 100 * DAY}, 101 * DAY},
        {RULES(RULE(ALL AFTER("3")) RULE(ALL AFTER("2"))), {.modified_ms = NOON}, 103 * DAY},
        {RULES(RULE(ALL "<Expiration><Date>1970-02-10T00:00:00Z</Date></Expiration>")),
         {.modified_ms = NOON},
         40 * DAY},
        {RULES("<Rule><Status>Disabled</Status>" ALL AFTER("1") "</Rule>"),
         {.modified_ms = NOON},
         0},
        {RULES(RULE("<Prefix>a/</Prefix>" AFTER("1"))),
         {.key = SLICE_LITERAL("a/b"), .modified_ms = NOON},
         102 * DAY},
        {RULES(RULE("<Prefix>a/</Prefix>" AFTER("1"))),
         {.key = SLICE_LITERAL("a"), .modified_ms = NOON},
         0},
        {RULES(
             RULE("<Filter><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></Filter>" AFTER("1"))),
         {.bytes = 5, .modified_ms = NOON},
         0},
        {RULES(
             RULE("<Filter><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></Filter>" AFTER("1"))),
         {.bytes = 6, .modified_ms = NOON},
         102 * DAY},
        {RULES(RULE("<Filter><ObjectSizeLessThan>5</ObjectSizeLessThan></Filter>" AFTER("1"))),
         {.bytes = 5, .modified_ms = NOON},
         0},
        {RULES(RULE("<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>" AFTER("1"))),
         {.modified_ms = NOON},
         0},
        {RULES(RULE("<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>" AFTER("1"))),
         {.tags = SLICE_LITERAL("\x01\x01\x01k\x01v"), .modified_ms = NOON},
         102 * DAY},
        {RULES(RULE("<Filter><Tag><Key>k</Key><Value>w</Value></Tag></Filter>" AFTER("1"))),
         {.tags = SLICE_LITERAL("\x01\x01\x01k\x01v"), .modified_ms = NOON},
         0},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct lifecycle_rule *rule = NULL;
        AUTO(lifecycle) lifecycle = parse(cases[i].rules);
        uint64_t due_ms = lifecycle_expires_ms(lifecycle, &cases[i].object, DAY, &rule);
        if (due_ms != cases[i].due_ms)
            fail_msg("%s: %llu", cases[i].rules, (unsigned long long)due_ms);
        assert_true((rule != NULL) == (due_ms != 0));
    }
}

static void old_versions_end_beyond_those_to_keep(void **state)
{
    (void)state;
    struct lifecycle_object object = {.key = SLICE_LITERAL("k"), .modified_ms = NOON};
    AUTO(lifecycle) lifecycle =
        parse(RULES(RULE(ALL "<NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays>"
                             "<NewerNoncurrentVersions>3</NewerNoncurrentVersions>"
                             "</NoncurrentVersionExpiration>")));
    for (uint32_t newer = 0; newer < 5; newer++)
        for (uint64_t day = 100; day < 106; day++)
            assert_int_equal(
                lifecycle_ends_noncurrent(lifecycle, &object, NOON, newer, DAY, day * DAY) != NULL,
                newer >= 3 && day >= 103);
}

static void markers_and_uploads_end(void **state)
{
    (void)state;
    struct lifecycle_object marker = {.key = SLICE_LITERAL("k"), .modified_ms = NOON};
    AUTO(lifecycle) lone = parse(RULES(RULE(
        ALL
        "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>")));
    AUTO(lifecycle) days = parse(RULES(RULE(ALL AFTER("1"))));
    AUTO(lifecycle) uploads = parse(RULES(
        RULE("<Filter><Prefix>k</Prefix></Filter><AbortIncompleteMultipartUpload>"
             "<DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>")));
    assert_true(lifecycle_ends_marker(lone, &marker, DAY, NOON));
    assert_false(lifecycle_ends_marker(days, &marker, DAY, 101 * DAY));
    assert_true(lifecycle_ends_marker(days, &marker, DAY, 102 * DAY));
    assert_false(lifecycle_ends_marker(uploads, &marker, DAY, 200 * DAY));
    assert_false(lifecycle_ends_upload(lone, marker.key, NOON, DAY, 200 * DAY));
    assert_false(lifecycle_ends_upload(uploads, marker.key, NOON, DAY, 101 * DAY));
    assert_true(lifecycle_ends_upload(uploads, marker.key, NOON, DAY, 102 * DAY));
    assert_false(lifecycle_ends_upload(uploads, SLICE_LITERAL("x"), NOON, DAY, 102 * DAY));
}

#define MOVE(days, name)                                                                           \
    "<Transition><Days>" days "</Days><StorageClass>" name "</StorageClass></Transition>"
#define MOVE_ON(date, name)                                                                        \
    "<Transition><Date>" date "</Date><StorageClass>" name "</StorageClass></Transition>"
#define OLD_MOVE(days, more, name)                                                                 \
    "<NoncurrentVersionTransition><NoncurrentDays>" days "</NoncurrentDays>" more                  \
    "<StorageClass>" name "</StorageClass></NoncurrentVersionTransition>"
#define KEEP_2 "<NewerNoncurrentVersions>2</NewerNoncurrentVersions>"
#define NEW_YEAR "2030-01-01T00:00:00Z"

static void transitions_are_validated(void **state)
{
    (void)state;
    static const struct {
        const char *actions;
        enum s3_error error;
    } cases[] = {
        {MOVE("0", "GLACIER") OLD_MOVE("0", KEEP_2, "GLACIER"), S3_OK},
        {MOVE("9", "GLACIER") MOVE("1", "STANDARD_IA") AFTER("10"), S3_OK},
        {MOVE_ON(NEW_YEAR, "GLACIER") OLD_MOVE("1", "", "GLACIER"), S3_OK},
        {"<Transition><Days>1</Days></Transition>", S3_MALFORMED_XML},
        {"<Transition><StorageClass>GLACIER</StorageClass></Transition>", S3_OK},
        {"<Transition><Days>1</Days><Date>" NEW_YEAR
         "</Date><StorageClass>A</StorageClass></Transition>",
         S3_MALFORMED_XML},
        {MOVE("-1", "GLACIER"), S3_INVALID_ARGUMENT},
        {MOVE_ON("2030-01-01T01:00:00Z", "GLACIER"), S3_INVALID_ARGUMENT},
        {MOVE("1", "GLACIER") MOVE("2", "GLACIER"), S3_INVALID_REQUEST},
        {MOVE_ON(NEW_YEAR, "GLACIER") MOVE("0", "STANDARD_IA"), S3_INVALID_REQUEST},
        {MOVE("5", "GLACIER") MOVE("6", "STANDARD_IA"), S3_INVALID_ARGUMENT},
        {MOVE("5", "A") MOVE("5", "B"), S3_INVALID_ARGUMENT},
        {MOVE("1", "A") MOVE("2", "B") MOVE("3", "C") MOVE("4", "D") MOVE("5", "E") MOVE("6", "F")
             MOVE("7", "G") MOVE("8", "H") MOVE("9", "I"),
         S3_MALFORMED_XML},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO(lifecycle) lifecycle = NULL;
        AUTO_STRING text = mem_format(RULES(RULE(ALL "%s")), cases[i].actions);
        if (lifecycle_parse(slice_of_text(text), NULL, &lifecycle) != cases[i].error)
            fail_msg("%s", text);
    }
}

static void the_coldest_due_class_wins(void **state)
{
    (void)state;
#define STEPS RULE(ALL MOVE("1", "STANDARD_IA") MOVE("3", "GLACIER"))
    enum { MIN = 128 << 10 };
    static const struct {
        const char *rules, *present;
        unsigned day, bytes;
        int newer; /* -1: the current version */
        bool varies;
        const char *expected;
    } cases[] = {
        {STEPS, "STANDARD", 101, MIN, -1, false, ""},
        {STEPS, "STANDARD", 102, MIN, -1, false, "STANDARD_IA"},
        {STEPS, "STANDARD", 104, MIN, -1, false, "GLACIER"},
        {STEPS, "GLACIER", 102, MIN, -1, false, ""},
        {STEPS, "GLACIER", 104, MIN, -1, false, ""},
        {STEPS, "STANDARD", 104, MIN, 0, false, ""},
        {STEPS, "STANDARD", 104, MIN - 1, -1, false, ""},
        {STEPS, "STANDARD", 102, MIN - 1, -1, true, ""},
        {STEPS, "STANDARD", 104, MIN - 1, -1, true, "GLACIER"},
        {STEPS RULE(ALL MOVE("5", "ONEZONE_IA")), "STANDARD", 200, MIN, -1, false, "GLACIER"},
        {STEPS RULE(ALL MOVE("2", "OWN")), "STANDARD_IA", 103, MIN, -1, false, "OWN"},
        {STEPS RULE(ALL MOVE("2", "OWN")), "OWN", 103, MIN, -1, false, ""},
        {STEPS RULE(ALL MOVE("2", "OWN")), "OWN", 104, MIN, -1, false, "GLACIER"},
        {RULE("<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter>" MOVE("0", "GLACIER")),
         "STANDARD", 101, 1, -1, false, "GLACIER"},
        {RULE("<Prefix>x</Prefix>" MOVE("0", "GLACIER")), "STANDARD", 101, MIN, -1, false, ""},
        {RULE(ALL MOVE_ON(NEW_YEAR, "GLACIER")), "STANDARD", 21914, MIN, -1, false, ""},
        {RULE(ALL MOVE_ON(NEW_YEAR, "GLACIER")), "STANDARD", 21915, MIN, -1, false, "GLACIER"},
        {RULE(ALL OLD_MOVE("1", KEEP_2, "GLACIER")), "STANDARD", 102, MIN, 1, false, ""},
        {RULE(ALL OLD_MOVE("1", KEEP_2, "GLACIER")), "STANDARD", 102, MIN, 2, false, "GLACIER"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_STRING text = mem_format(RULES("%s"), cases[i].rules);
        AUTO(lifecycle) sent = parse(text);
        AUTO(lifecycle) rules = NULL;
        AUTO_VALUE(bytes) stored = {.max = LIFECYCLE_BYTES_MAX};
        sent->minimum_varies = cases[i].varies;
        lifecycle_store(sent, &stored);
        assert_int_equal(lifecycle_load(bytes_slice(&stored), &rules), S3_OK);
        struct lifecycle_object object = {.key = SLICE_LITERAL("key"), .bytes = cases[i].bytes};
        struct lifecycle_age age = {.storage_class = slice_of_text(cases[i].present),
                                    .is_noncurrent = cases[i].newer >= 0,
                                    .since_ms = NOON,
                                    .newer = cases[i].newer < 0 ? 0 : (uint32_t)cases[i].newer};
        const struct lifecycle_transition *due =
            lifecycle_due_transition(rules, &object, &age, DAY, cases[i].day * DAY);
        if (!slice_equal_text(due != NULL ? due->storage_class : SLICE_LITERAL(""),
                              cases[i].expected))
            fail_msg("case %zu", i);
    }
}

#define UNDER(prefix) "<Filter><Prefix>" prefix "</Prefix></Filter>"
#define ABORT(days)                                                                                \
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>" days                                   \
    "</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
#define COOL(days, name)                                                                           \
    "<Transition><Days>" days "</Days><StorageClass>" name "</StorageClass></Transition>"
#define OLD_VERSIONS(limit) "<NoncurrentVersionExpiration>" limit "</NoncurrentVersionExpiration>"

static void a_pass_lists_each_covered_key_once(void **state)
{
    (void)state;
    AUTO(lifecycle)
    rules = parse(RULES(RULE(UNDER("tmp/") AFTER("1")) RULE(UNDER("logs/old/") AFTER("1"))
                            RULE(UNDER("logs/") AFTER("9")) RULE(UNDER("up/") ABORT(
                                "1")) "<Rule><Status>Disabled</Status>" ALL AFTER("1") "</Rule>"));
    struct slice prefixes[5];
    assert_int_equal(lifecycle_prefixes(rules, LIFECYCLE_EXPIRE, prefixes), 2);
    assert_true(slice_equal_text(prefixes[0], "logs/"));
    assert_true(slice_equal_text(prefixes[1], "tmp/"));
    assert_int_equal(lifecycle_prefixes(rules, LIFECYCLE_ABORT, prefixes), 1);
    assert_true(slice_equal_text(prefixes[0], "up/"));
    assert_int_equal(lifecycle_prefixes(rules, LIFECYCLE_TRANSITION, prefixes), 0);
}

static void the_next_pass_is_due_with_the_next_action(void **state)
{
    (void)state;
    AUTO(lifecycle)
    rules = parse(RULES(RULE(UNDER("a") AFTER("30") COOL("0", "STANDARD_IA") COOL("10", "GLACIER")
                                 OLD_VERSIONS("<NoncurrentDays>3</NoncurrentDays>") ABORT("7"))));
    static const struct {
        enum lifecycle_action action;
        bool is_noncurrent;
        uint64_t now_ms, next_ms;
    } cases[] = {
        {LIFECYCLE_EXPIRE, false, NOON, 131 * DAY},
        {LIFECYCLE_EXPIRE, true, NOON, 104 * DAY},
        {LIFECYCLE_EXPIRE, true, 104 * DAY, UINT64_MAX},
        {LIFECYCLE_ABORT, false, NOON, 108 * DAY},
        {LIFECYCLE_TRANSITION, false, NOON, 101 * DAY},
        {LIFECYCLE_TRANSITION, false, 101 * DAY, 111 * DAY},
        {LIFECYCLE_TRANSITION, true, NOON, UINT64_MAX},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct lifecycle_age age = {.is_noncurrent = cases[i].is_noncurrent, .since_ms = NOON};
        struct lifecycle_object object = {.key = SLICE_LITERAL("a")};
        assert_int_equal(
            lifecycle_next_ms(rules, cases[i].action, &object, &age, DAY, cases[i].now_ms),
            cases[i].next_ms);
        object.key = SLICE_LITERAL("b");
        assert_int_equal(lifecycle_next_ms(rules, cases[i].action, &object, &age, DAY, NOON),
                         UINT64_MAX);
    }
    assert_int_equal(lifecycle_soonest_ms(rules, LIFECYCLE_EXPIRE, NOON, DAY), 104 * DAY);
    assert_int_equal(lifecycle_soonest_ms(rules, LIFECYCLE_ABORT, NOON, DAY), 108 * DAY);
    assert_int_equal(lifecycle_soonest_ms(rules, LIFECYCLE_TRANSITION, NOON, DAY), 101 * DAY);
}

static void a_write_has_an_effect_at_once_if_versions_are_counted(void **state)
{
    (void)state;
    static const char *const cases[] = {
        RULES(RULE(ALL "<Expiration>" MARKER("true") "</Expiration>")),
        RULES(RULE(ALL OLD_VERSIONS("<NoncurrentDays>9</NoncurrentDays>"
                                    "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>"))),
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO(lifecycle) rules = parse(cases[i]);
        assert_int_equal(lifecycle_soonest_ms(rules, LIFECYCLE_EXPIRE, NOON, DAY), NOON);
        assert_int_equal(lifecycle_soonest_ms(rules, LIFECYCLE_ABORT, NOON, DAY), UINT64_MAX);
    }
}

#define NEWER(count) "<NewerNoncurrentVersions>" count "</NewerNoncurrentVersions>"

static void rules_that_older_hosts_cannot_read_are_recognized(void **state)
{
    (void)state;
    static const struct {
        const char *rule;
        bool is_extended;
    } cases[] = {
        {AFTER("36500") MOVE("36499", "GLACIER") OLD_VERSIONS(NEWER("100")), false},
        {TAGGED "<Transition><StorageClass>GLACIER</StorageClass></Transition>", false},
        {MOVE_ON(NEW_YEAR, "GLACIER") OLD_MOVE("9", "", "GLACIER"), false},
        {AFTER("36501"), true},
        {ABORT("36501"), true},
        {MOVE("36501", "GLACIER"), true},
        {OLD_MOVE("1", NEWER("101"), "GLACIER"), true},
        {OLD_VERSIONS(NEWER("101")), true},
        {OLD_VERSIONS("<NoncurrentDays>36501</NoncurrentDays>"), true},
        {OLD_MOVE("5", "", "GLACIER") OLD_VERSIONS("<NoncurrentDays>4</NoncurrentDays>"), true},
        {MOVE("5", "GLACIER") AFTER("5"), true},
        {MOVE_ON(NEW_YEAR, "GLACIER") AFTER("1"), true},
        {MOVE("0", "GLACIER") "<Expiration><Date>" NEW_YEAR "</Date></Expiration>", true},
        {TAGGED "<Expiration>" MARKER("true") "</Expiration>", true},
        {LARGE "<Expiration>" MARKER("true") "</Expiration>", true},
        {WHOLLY_AFTER("1"), true},
        {DELETED_FOR("1"), true},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_STRING text = mem_format(RULES(RULE("%s")), cases[i].rule);
        AUTO(lifecycle) sent = parse(text);
        AUTO(lifecycle) rules = NULL;
        AUTO_VALUE(bytes) stored = {.max = LIFECYCLE_BYTES_MAX};
        lifecycle_store(sent, &stored);
        assert_int_equal(lifecycle_load(bytes_slice(&stored), &rules), S3_OK);
        if (lifecycle_is_extended(rules) != cases[i].is_extended)
            fail_msg("%s", text);
    }
}

static void an_empty_prefix_does_not_widen_a_rule(void **state)
{
    (void)state;
    AUTO(lifecycle) rules = parse(RULES(RULE("<Prefix>a</Prefix>" UNDER("") AFTER("1"))
                                            RULE(UNDER("a") "<Prefix/>" AFTER("1"))));
    assert_true(slice_equal_text(rules->rules[0].prefix, "a"));
    assert_true(slice_equal_text(rules->rules[1].prefix, "a"));
}

static void all_versions_expire_unless_another_rule_is_sooner(void **state)
{
    (void)state;
    static const struct {
        const char *rules;
        bool all_versions;
    } cases[] = {
        {RULES(RULE(AFTER("2")) RULE(WHOLLY_AFTER("2"))), true},
        {RULES(RULE(WHOLLY_AFTER("2")) RULE(AFTER("2"))), true},
        {RULES(RULE(AFTER("2")) RULE(WHOLLY_AFTER("3"))), false},
        {RULES(RULE(AFTER("2")) RULE(TAGGED WHOLLY_AFTER("2"))), false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct lifecycle_rule *rule = NULL;
        AUTO(lifecycle) rules = parse(cases[i].rules);
        struct lifecycle_object object = {.modified_ms = NOON};
        assert_int_equal(lifecycle_expires_ms(rules, &object, DAY, &rule), 103 * DAY);
        assert_int_equal(rule->all_versions, cases[i].all_versions);
    }
}

static void a_delete_marker_has_no_size_and_no_tags(void **state)
{
    (void)state;
    struct lifecycle_object marker = {
        .key = SLICE_LITERAL("k"), .modified_ms = NOON, .is_marker = true};
    AUTO(lifecycle) sized = parse(RULES(RULE(LARGE "<Expiration>" MARKER("true") "</Expiration>")));
    AUTO(lifecycle) tagged =
        parse(RULES(RULE(TAGGED "<Expiration>" MARKER("true") "</Expiration>")));
    AUTO(lifecycle) deleted = parse(RULES(RULE(DELETED_FOR("9")) RULE(LARGE DELETED_FOR("3"))
                                              RULE(UNDER("x") DELETED_FOR("2"))));
    assert_true(lifecycle_ends_marker(sized, &marker, DAY, NOON));
    assert_false(lifecycle_ends_marker(tagged, &marker, DAY, UINT64_MAX));
    assert_int_equal(lifecycle_deleted_expires_ms(sized, &marker, DAY), 0);
    assert_int_equal(lifecycle_deleted_expires_ms(deleted, &marker, DAY), 104 * DAY);
    assert_int_equal(lifecycle_soonest_ms(deleted, LIFECYCLE_EXPIRE, NOON, DAY), 103 * DAY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_read_is_written),
        cmocka_unit_test(rules_that_older_hosts_cannot_read_are_recognized),
        cmocka_unit_test(an_empty_prefix_does_not_widen_a_rule),
        cmocka_unit_test(all_versions_expire_unless_another_rule_is_sooner),
        cmocka_unit_test(a_delete_marker_has_no_size_and_no_tags),
        cmocka_unit_test(omitted_defaults_are_stored_explicitly),
        cmocka_unit_test(a_version_limit_alone_ignores_age),
        cmocka_unit_test(malformed_rules_are_refused),
        cmocka_unit_test(objects_expire_at_midnight),
        cmocka_unit_test(old_versions_end_beyond_those_to_keep),
        cmocka_unit_test(markers_and_uploads_end),
        cmocka_unit_test(transitions_are_validated),
        cmocka_unit_test(the_coldest_due_class_wins),
        cmocka_unit_test(a_pass_lists_each_covered_key_once),
        cmocka_unit_test(the_next_pass_is_due_with_the_next_action),
        cmocka_unit_test(a_write_has_an_effect_at_once_if_versions_are_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
