/* NotificationConfiguration: its rules as they were given; gateway/events validates them. */
#include "document.h"

/* The three kinds of rule differ only in two element names. Each has its own block of nodes. */
enum { RULE, ID, ARN, EVENT, FILTER, KEY, FILTER_RULE, NAME, VALUE, NODES_PER_KIND };
enum { ROOT = 1, FIRST_RULE_NODE };
#define NODE(kind, node) (FIRST_RULE_NODE + (kind) * NODES_PER_KIND + (node))
#define CHILD(kind, parent, name, node, text, repeats)                                             \
    {NODE(kind, parent), (name), NODE(kind, node), (text), (repeats)}
#define RULE_ELEMENTS(kind, rule_name, arn_name)                                                   \
    {ROOT, (rule_name), NODE(kind, RULE), false, true}, CHILD(kind, RULE, "Id", ID, true, false),  \
        CHILD(kind, RULE, arn_name, ARN, true, false),                                             \
        CHILD(kind, RULE, "Event", EVENT, true, true),                                             \
        CHILD(kind, RULE, "Filter", FILTER, false, false),                                         \
        CHILD(kind, FILTER, "S3Key", KEY, false, false),                                           \
        CHILD(kind, KEY, "FilterRule", FILTER_RULE, false, true),                                  \
        CHILD(kind, FILTER_RULE, "Name", NAME, true, false),                                       \
        CHILD(kind, FILTER_RULE, "Value", VALUE, true, false)

static const struct element elements[] = {
    {0, "NotificationConfiguration", ROOT, false, false},
    RULE_ELEMENTS(NOTIFICATION_TOPIC, "TopicConfiguration", "Topic"),
    RULE_ELEMENTS(NOTIFICATION_QUEUE, "QueueConfiguration", "Queue"),
    RULE_ELEMENTS(NOTIFICATION_FUNCTION, "CloudFunctionConfiguration", "CloudFunction"),
    UNIMPLEMENTED_ELEMENT(ROOT, "EventBridgeConfiguration"),
    UNIMPLEMENTED_ELEMENT(NODE(NOTIFICATION_FUNCTION, RULE), "InvocationRole"),
};

static unsigned part_of(unsigned node)
{
    return (node - FIRST_RULE_NODE) % NODES_PER_KIND;
}

static struct notification_rule *open_rule(const struct body_parser *parser)
{
    return (struct notification_rule *)parser->items + parser->item_count - 1;
}

static void begin_rule(struct body_parser *parser, unsigned node)
{
    if (parser->item_count == NOTIFICATION_RULES_MAX) {
        body_fail(parser, S3_FAIL_SAY(parser->failure, S3_INVALID_ARGUMENT,
                                      "A bucket can have at most %d notification configurations.",
                                      NOTIFICATION_RULES_MAX));
        return;
    }
    body_add_item(parser, sizeof(struct notification_rule), NOTIFICATION_RULES_MAX);
    open_rule(parser)->kind = (enum notification_kind)((node - FIRST_RULE_NODE) / NODES_PER_KIND);
}

static void begin(struct body_parser *parser, unsigned node, int attribute_count,
                  const xmlChar **attributes)
{
    (void)attribute_count, (void)attributes;
    if (node == ROOT)
        return;
    if (part_of(node) == RULE)
        begin_rule(parser, node);
    if (part_of(node) != FILTER_RULE)
        return;
    struct notification_rule *rule = open_rule(parser);
    if (rule->filter_count < NOTIFICATION_FILTERS_MAX)
        rule->filter_count++;
    else
        body_fail(parser, S3_FAIL_SAY(parser->failure, S3_INVALID_ARGUMENT,
                                      "Cannot specify more than one prefix rule and one suffix "
                                      "rule in a filter."));
}

static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    struct notification_rule *rule = open_rule(parser);
    switch (part_of(node)) {
    case ID:
        rule->id = body_keep_text(parser, text);
        break;
    case ARN:
        rule->arn = body_keep_text(parser, trimmed);
        break;
    case EVENT:
        if (rule->event_count < NOTIFICATION_EVENTS_MAX)
            rule->events[rule->event_count++] = body_keep_text(parser, trimmed);
        else
            body_malformed(parser, "more than %d Event elements", NOTIFICATION_EVENTS_MAX);
        break;
    case NAME:
        rule->filters[rule->filter_count - 1].name = body_keep_text(parser, trimmed);
        break;
    case VALUE:
        rule->filters[rule->filter_count - 1].value = body_keep_text(parser, text);
        break;
    }
}

static void end(struct body_parser *parser, unsigned node)
{
    if (node == ROOT)
        return;
    if (part_of(node) == RULE) {
        body_require(parser, node + ARN, "a configuration without a destination");
        body_require(parser, node + EVENT, "a configuration without Event");
    } else if (part_of(node) == FILTER_RULE) {
        body_require(parser, node - FILTER_RULE + NAME, "FilterRule without Name");
        body_require(parser, node - FILTER_RULE + VALUE, "FilterRule without Value");
    }
}

static void complete(struct body_parser *parser)
{
    parser->body.notification.rule_count = parser->item_count;
    parser->body.notification.rules = parser->items;
}

const struct document document_notification = {
    DOCUMENT_ELEMENTS(elements),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = 128 << 10,
    .text = take_text,
    .begin = begin,
    .end = end,
    .complete = complete,
};
