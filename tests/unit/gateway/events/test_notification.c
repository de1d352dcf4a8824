/* Notification rules and event messages, against the Amazon S3 User Guide ("Configuring event
 * notifications using object key name filtering", "Event message structure"). */
#include "base/array.h"
#include "base/mem.h"
#include "gateway/event_format.h"
#include "notification_rules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are string literals */
#define E(name, content) "<" #name ">" content "</" #name ">"
#define FILTER_RULE(name, value) E(FilterRule, E(Name, name) E(Value, value))
#define FILTERS(rules) E(Filter, E(S3Key, rules))
#define PREFIX(value) FILTERS(FILTER_RULE("prefix", value))
#define SUFFIX(value) FILTERS(FILTER_RULE("Suffix", value))
#define BOTH(prefix, suffix) FILTERS(FILTER_RULE("prefix", prefix) FILTER_RULE("suffix", suffix))
#define QUEUE(arn, event, more) E(QueueConfiguration, E(Queue, arn) E(Event, "s3:" event) more)
#define CREATED(more) QUEUE(HOOK, "ObjectCreated:*", more)
#define TO(arn) QUEUE(arn, "ObjectCreated:*", "")
/* NOLINTEND(bugprone-macro-parentheses) */
#define HOOK "arn:shale:sqs::hook:webhook"
#define MINIO_HOOK "arn:minio:sqs::hook:webhook"

static const struct event_target_list targets = {
    .targets = {{.name = "hook", .type = EVENT_TARGET_WEBHOOK, .id = 1},
                {.name = "bus", .type = EVENT_TARGET_NATS, .id = 2}},
    .count = 2,
};

struct outcome {
    struct s3_failure failure;
    struct body_parser *parser;
    struct notification_plan *plan;
};

static void outcome_deinit(struct outcome *outcome)
{
    notification_plan_free(outcome->plan);
    body_parser_free(outcome->parser);
    s3_failure_deinit(&outcome->failure);
}

static enum s3_error configure(const char *rules, struct outcome *outcome)
{
    AUTO_STRING document = mem_format(E(NotificationConfiguration, "%s"), rules);
    const struct body *body = NULL;
    outcome->parser = body_parser_new(BODY_NOTIFICATION, &outcome->failure);
    TRY(body_parser_read(outcome->parser, slice_of_text(document), &body));
    return notification_plan_new(&body->notification, &targets, 0xab, &outcome->failure,
                                 &outcome->plan);
}

static void configurations_get_amazons_verdict(void **state)
{
    (void)state;
    static const struct {
        const char *rules;
        enum s3_error error;
        const char *words;
    } cases[] = {
        {"", S3_OK, ""},
        {CREATED(PREFIX("images/")) CREATED(PREFIX("logs/")), S3_OK, ""},
        {CREATED(BOTH("images", ".jpg")) CREATED(BOTH("images", ".png")), S3_OK, ""},
        {CREATED("") QUEUE(HOOK, "ObjectRemoved:*", ""), S3_OK, ""},
        {TO(MINIO_HOOK) TO("arn:minio:sqs::bus:nats"), S3_OK, ""},
        {TO(MINIO_HOOK) QUEUE(MINIO_HOOK, "ObjectRemoved:*", ""), S3_OK, ""},
        {QUEUE(HOOK, "Replication:*", ""), S3_OK, ""},
        {CREATED("") CREATED(PREFIX("images")), S3_INVALID_ARGUMENT, "ambiguously defined"},
        {CREATED(SUFFIX("jpg")) QUEUE(HOOK, "ObjectCreated:Put", SUFFIX("pg")), S3_INVALID_ARGUMENT,
         "ambiguously defined"},
        {CREATED(BOTH("images", "jpg")) CREATED(SUFFIX("jpg")), S3_INVALID_ARGUMENT, "ambiguously"},
        {CREATED(PREFIX("a+b")) CREATED(PREFIX("a%20b")), S3_INVALID_ARGUMENT, "ambiguously"},
        {TO(HOOK) TO("arn:shale:sqs::bus:nats"), S3_INVALID_ARGUMENT, "ambiguously"},
        {TO(MINIO_HOOK) TO(MINIO_HOOK), S3_INVALID_ARGUMENT, "overlapping prefixes"},
        {CREATED(E(Id, "a") PREFIX("a")) CREATED(E(Id, "a") PREFIX("b")), S3_INVALID_ARGUMENT,
         "IDs must be unique"},
        {TO("hook"), S3_INVALID_ARGUMENT, "could not be parsed"},
        {TO("arn:aws:sns:us-east-1:1:hook"), S3_INVALID_ARGUMENT, "not well formed"},
        {TO("arn:other:sqs::hook:webhook"), S3_INVALID_ARGUMENT, "not well formed"},
        {TO("arn:aws:sqs:us-east-1:1:other"), S3_INVALID_ARGUMENT, "Unable to validate"},
        {TO("arn:shale:sqs::hook:nats"), S3_INVALID_ARGUMENT, "Unable to validate"},
        {QUEUE(HOOK, "*", ""), S3_INVALID_ARGUMENT, "event is not supported"},
        {QUEUE(HOOK, "ObjectCreated:P*", ""), S3_INVALID_ARGUMENT, "event is not supported"},
        {QUEUE(HOOK, "MultipartUpload:*", ""), S3_NOT_IMPLEMENTED, "s3:MultipartUpload:*"},
        {CREATED(FILTERS(FILTER_RULE("regex", "a"))), S3_INVALID_ARGUMENT, "prefix or suffix"},
        {CREATED(FILTERS(FILTER_RULE("prefix", "a") FILTER_RULE("Prefix", "b"))),
         S3_INVALID_ARGUMENT, "more than one prefix"},
        {CREATED(FILTERS(FILTER_RULE("prefix", "") FILTER_RULE("suffix", "")
                             FILTER_RULE("suffix", ""))),
         S3_INVALID_ARGUMENT, "more than one"},
        {QUEUE(MINIO_HOOK, "ObjectCreated:*", PREFIX("a*b")), S3_NOT_IMPLEMENTED, "wildcard"},
        {E(EventBridgeConfiguration, ""), S3_NOT_IMPLEMENTED, "EventBridgeConfiguration"},
        {E(QueueConfiguration, E(Queue, HOOK)), S3_MALFORMED_XML, "Event"},
        {E(QueueConfiguration, E(Event, "s3:ObjectCreated:*")), S3_MALFORMED_XML, "destination"},
        {CREATED(E(Topic, HOOK)), S3_MALFORMED_XML, "Topic"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_VALUE(outcome) outcome = {.plan = NULL};
        enum s3_error error = configure(cases[i].rules, &outcome);
        AUTO_STRING message = slice_to_text(bytes_slice(&outcome.failure.message));
        if (error != cases[i].error || strstr(message, cases[i].words) == NULL)
            fail_msg("%s: got error %d '%s'", cases[i].rules, error, message);
    }
}

static void a_bucket_has_at_most_100_rules(void **state)
{
    (void)state;
    AUTO_VALUE(bytes) rules = {.max = 1 << 20};
    for (unsigned count = 1; count <= 101; count++) {
        bytes_append_format(&rules, CREATED(PREFIX("%u/")), count);
        if (count < 100)
            continue;
        AUTO_VALUE(outcome) outcome = {.plan = NULL};
        AUTO_STRING text = slice_to_text(bytes_slice(&rules));
        assert_int_equal(configure(text, &outcome), count == 100 ? S3_OK : S3_INVALID_ARGUMENT);
        AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
        assert_true(count > 100 || event_rules_encode(&stored, &outcome.plan->rules) == OK);
    }
}

static void every_form_of_arn_names_its_target(void **state)
{
    (void)state;
    static const struct {
        const char *rule;
        uint64_t target_id;
        uint32_t tests;
    } cases[] = {
        {TO(HOOK), 1, 1},
        {TO("arn:minio:sqs:eu-west-1:bus:nats"), 2, 0},
        {TO("arn:aws:sqs:us-east-1:123456789012:bus"), 2, 1},
        {E(TopicConfiguration, E(Topic, "arn:aws-cn:sns:cn:1:hook") E(Event, "s3:ObjectAcl:Put")),
         1, 1},
        {E(CloudFunctionConfiguration,
           E(CloudFunction, "arn:aws:lambda:eu:1:function:bus") E(Event, "s3:LifecycleTransition")),
         2, 0},
        {CREATED(PREFIX("a")) CREATED(PREFIX("b")), 1, 1},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_VALUE(outcome) outcome = {.plan = NULL};
        assert_int_equal(configure(cases[i].rule, &outcome), S3_OK);
        assert_int_equal(outcome.plan->rules.rules[0].target_id, cases[i].target_id);
        assert_int_equal(outcome.plan->test_count, cases[i].tests);
    }
}

static void rules_select_by_type_and_key(void **state)
{
    (void)state;
    static const struct {
        const char *rule, *key;
        enum event_type type;
        bool matches;
    } cases[] = {
        {CREATED(""), "a", EVENT_CREATED_MULTIPART, true},
        {CREATED(""), "a", EVENT_TAGGING_PUT, false},
        {QUEUE(HOOK, "ObjectRemoved:*", ""), "a", EVENT_REMOVED_MARKER, true},
        {QUEUE(HOOK, "ObjectRemoved:*", ""), "a", EVENT_EXPIRED_DELETE, false},
        {QUEUE(HOOK, "ObjectRemoved:Delete", ""), "a", EVENT_REMOVED_MARKER, false},
        {CREATED(BOTH("in/", ".jpg")), "in/a.jpg", EVENT_CREATED_PUT, true},
        {CREATED(BOTH("in/", ".jpg")), "in/a.JPG", EVENT_CREATED_PUT, false},
        {CREATED(BOTH("in/", ".jpg")), "out/in/a.jpg", EVENT_CREATED_PUT, false},
        {CREATED(SUFFIX(".jpg")), "pg", EVENT_CREATED_PUT, false},
        {CREATED(PREFIX("my+day%3D1/")), "my day=1/a", EVENT_CREATED_PUT, true},
        {CREATED(PREFIX("c++/")), "c++/a", EVENT_CREATED_PUT, true},
        {CREATED(PREFIX("100%")), "100%", EVENT_CREATED_PUT, true},
        {CREATED(PREFIX(" a")), "a", EVENT_CREATED_PUT, false},
        {CREATED(SUFFIX("*.jpg")), "a.jpg", EVENT_CREATED_PUT, false},
        {QUEUE(MINIO_HOOK, "ObjectCreated:*", BOTH("in/*", "*.jpg")), "in/a.jpg", EVENT_CREATED_PUT,
         true},
        {QUEUE(MINIO_HOOK, "ObjectCreated:*", PREFIX("a+b")), "a b", EVENT_CREATED_PUT, false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_VALUE(outcome) outcome = {.plan = NULL};
        assert_int_equal(configure(cases[i].rule, &outcome), S3_OK);
        if (event_rule_matches(&outcome.plan->rules.rules[0], cases[i].type,
                               slice_of_text(cases[i].key)) != cases[i].matches)
            fail_msg("%s: key %s", cases[i].rule, cases[i].key);
    }
}

static char *message_of(const struct event *event)
{
    AUTO_VALUE(bytes) out = {.max = EVENT_MESSAGE_BYTES_MAX};
    event_format_message(&out, event, &(struct event_format){.region = "eu-west-1"});
    assert_false(out.overflow);
    return slice_to_text(bytes_slice(&out));
}

static void a_message_has_amazons_structure(void **state)
{
    (void)state;
    struct event event = {.type = EVENT_CREATED_MULTIPART,
                          .term = 2,
                          .index = 171,
                          .time_ms = 86400123,
                          .origin = {.bucket = SLICE_LITERAL("photos"),
                                     .principal = SLICE_LITERAL("alice"),
                                     .source = SLICE_LITERAL("192.0.2.1"),
                                     .request_id = 255},
                          .key = SLICE_LITERAL("in/red flower+\xc3\xa9.jpg"),
                          .rule_id = SLICE_LITERAL("a \"rule\""),
                          .owner = SLICE_LITERAL("root"),
                          .stamp = 26,
                          .has_id = true,
                          .bytes = UINT64_C(5) << 40,
                          .etag = {.md5 = {0xab}, .part_count = 2}};
    AUTO_STRING message = message_of(&event);
    assert_string_equal(
        message,
        "{\"Records\":[{\"eventVersion\":\"2.1\",\"eventSource\":\"aws:s3\",\"awsRegion\":"
        "\"eu-west-1\",\"eventTime\":\"1970-01-02T00:00:00.123Z\",\"eventName\":"
        "\"ObjectCreated:CompleteMultipartUpload\",\"userIdentity\":{\"principalId\":\"alice\"},"
        "\"requestParameters\":{\"sourceIPAddress\":\"192.0.2.1\"},\"responseElements\":{"
        "\"x-amz-request-id\":\"00000000000000ff\",\"x-amz-id-2\":\"shale\"},\"s3\":{"
        "\"s3SchemaVersion\":\"1.0\",\"configurationId\":\"a \\\"rule\\\"\",\"bucket\":{\"name\":"
        "\"photos\",\"ownerIdentity\":{\"principalId\":\"root\"},\"arn\":\"arn:aws:s3:::photos\"},"
        "\"object\":{\"key\":\"in/red+flower%2B%C3%A9.jpg\",\"size\":5497558138880,\"eTag\":"
        "\"ab000000000000000000000000000000-2\",\"versionId\":\"000000000000001a\",\"sequencer\":"
        "\"000000000000000200000000000000AB\"}}}]}");
}

static void fields_depend_on_the_type_of_event(void **state)
{
    (void)state;
    static const struct {
        struct event event;
        const char *has, *lacks;
    } cases[] = {
        {{.type = EVENT_CREATED_PUT}, "\"size\":0,", "versionId"},
        {{.type = EVENT_CREATED_PUT, .shows_id = true}, "\"versionId\":\"null\"", "lifecycle"},
        {{.type = EVENT_REMOVED_DELETE, .bytes = 1}, "\"principalId\":\"Anonymous\"", "size"},
        {{.type = EVENT_EXPIRED_DELETE}, "\"principalId\":\"s3.amazonaws.com\"", "eTag"},
        {{.type = EVENT_EXPIRED_MARKER}, "\"eventVersion\":\"2.3\"", "size"},
        {{.type = EVENT_TRANSITION},
         "\"lifecycleEventData\":{\"transitionEventData\":{\"destinationStorageClass\":"
         "\"STANDARD\"",
         "Anonymous"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        AUTO_STRING message = message_of(&cases[i].event);
        if (strstr(message, cases[i].has) == NULL || strstr(message, cases[i].lacks) != NULL)
            fail_msg("%s", message);
    }
}

static void the_longest_fields_fit_in_a_message(void **state)
{
    (void)state;
    static const uint8_t fills[] = {0x01, 0xff};
    for (size_t i = 0; i < COUNT_OF(fills); i++) {
        uint8_t text[META_KEY_BYTES_MAX];
        memset(text, fills[i], sizeof text);
        struct event event = {.type = EVENT_CREATED_PUT,
                              .time_ms = UINT64_MAX,
                              .origin = {.bucket = slice_of(text, META_BUCKET_NAME_BYTES_MAX),
                                         .principal = slice_of(text, EVENT_PRINCIPAL_BYTES_MAX),
                                         .source = slice_of(text, EVENT_SOURCE_BYTES_MAX)},
                              .key = slice_of(text, sizeof text),
                              .rule_id = slice_of(text, EVENT_RULE_ID_BYTES_MAX),
                              .owner = slice_of(text, 64)};
        AUTO_STRING message = message_of(&event);
        assert_non_null(strstr(message, "sequencer"));
        AUTO_VALUE(bytes) minio = {.max = EVENT_MESSAGE_BYTES_MAX};
        event_format_message(&minio, &event,
                             &(struct event_format){.envelope = EVENT_ENVELOPE_MINIO});
        assert_false(minio.overflow);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(configurations_get_amazons_verdict),
        cmocka_unit_test(a_bucket_has_at_most_100_rules),
        cmocka_unit_test(every_form_of_arn_names_its_target),
        cmocka_unit_test(rules_select_by_type_and_key),
        cmocka_unit_test(a_message_has_amazons_structure),
        cmocka_unit_test(fields_depend_on_the_type_of_event),
        cmocka_unit_test(the_longest_fields_fit_in_a_message),
    };
    body_library_init();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
