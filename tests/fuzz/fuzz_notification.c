/* Notification rules and events. A configuration that is accepted survives storage, and the
 * document that is returned for it is accepted and returned unchanged. Stored rules and events are
 * decoded safely, and every event has a message. */
#include "event_rows.h"
#include "gateway/event_format.h"
#include "notification_rules.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum { DOCUMENT_BYTES_MAX = 4 << 20 };

static const struct event_target_list targets = {
    .targets = {{.name = "a", .type = EVENT_TARGET_WEBHOOK, .id = 1},
                {.name = "b", .type = EVENT_TARGET_NATS, .id = 2}},
    .count = 2,
};

/* Put a configuration, and get it back. False: it was refused. */
static bool put_and_get(struct slice document, struct bytes *out)
{
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(body_parser) parser = body_parser_new(BODY_NOTIFICATION, &failure);
    AUTO(notification_plan) plan = NULL;
    AUTO_VALUE(bytes) stored = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    const struct body *body = NULL;
    if (body_parser_read(parser, document, &body) != S3_OK ||
        notification_plan_new(&body->notification, &targets, 1, &failure, &plan) != S3_OK ||
        event_rules_encode(&stored, &plan->rules) != OK)
        return false;
    struct event_rules rules;
    enum err err = event_rules_decode(bytes_slice(&stored), &rules);
    assert(err == OK);
    assert(rules.count == body->notification.rule_count);
    notification_write(out, &rules);
    return true;
}

static void try_configuration(struct slice input)
{
    AUTO_VALUE(bytes) first = {.max = DOCUMENT_BYTES_MAX};
    AUTO_VALUE(bytes) second = {.max = DOCUMENT_BYTES_MAX};
    if (!put_and_get(input, &first))
        return;
    bool is_accepted = put_and_get(bytes_slice(&first), &second);
    assert(is_accepted);
    assert(slice_equal(bytes_slice(&first), bytes_slice(&second)));
}

static void try_rows(struct slice input)
{
    struct event_rules rules;
    struct event event;
    struct target_row target;
    struct target_config_row config;
    AUTO_VALUE(bytes) out = {.max = DOCUMENT_BYTES_MAX};
    if (event_rules_decode(input, &rules) == OK) {
        for (uint32_t i = 0; i < rules.count; i++)
            (void)event_rule_matches(&rules.rules[i], EVENT_CREATED_PUT, rules.bucket);
    }
    if (event_row_decode(input, &event) == OK) {
        event_row_encode(&out, &event);
        if (out.bytes < input.bytes)
            event_row_add_envelope(&out, &(struct event_rule){.types = EVENT_RULE_MINIO});
        assert(slice_equal(bytes_slice(&out), input));
        assert(out.bytes <= EVENT_ROW_BYTES_MAX);
        event_format_message(&out, &event, &(struct event_format){.region = NULL});
        event_format_message(&out, &event,
                             &(struct event_format){.envelope = EVENT_ENVELOPE_MINIO});
    }
    (void)target_row_decode(input, &target);        /* it must only be safe */
    (void)target_config_row_decode(input, &config); /* likewise */
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    try_configuration(slice_of(data, bytes));
    try_rows(slice_of(data, bytes));
    return 0;
}
