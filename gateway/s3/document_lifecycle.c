/* LifecycleConfiguration. The stored rules of a bucket pass through here too, so whatever
 * lifecycle_write produced in any release must remain valid. */
#include "document.h"

#include "base/text.h"
#include "s3/date.h"
#include "s3/lifecycle.h"
#include <assert.h>

/* Hosts of format version 4 cannot read longer texts in stored rules. */
enum { TEXT_BYTES_MAX = 2 << 10 };
enum { SHOWN_BYTES_MAX = 40 }; /* of a wrong value */
#define DAY_MS UINT64_C(86400000)

enum {
    LIFECYCLE = 1,
    RULE,
    ID,
    STATUS,
    RULE_PREFIX,
    FILTER,
    PREFIX,
    TAG,
    GREATER,
    LESS,
    AND,
    AND_PREFIX,
    AND_TAG,
    AND_GREATER,
    AND_LESS,
    KEY,
    VALUE,
    EXPIRATION,
    DAYS,
    DATE,
    MARKER,
    ALL_VERSIONS,
    NONCURRENT,
    NONCURRENT_DAYS,
    NEWER,
    UPLOADS,
    UPLOAD_DAYS,
    DELETED,
    DELETED_DAYS,
    /* From here on, transitions. */
    MOVE,
    MOVE_DAYS,
    MOVE_DATE,
    MOVE_CLASS,
    /* From here on, those of noncurrent versions. */
    OLD_MOVE,
    OLD_MOVE_DAYS,
    OLD_MOVE_NEWER,
    OLD_MOVE_CLASS,
};
static const struct element elements[] = {
    {0, "LifecycleConfiguration", LIFECYCLE, false, false},
    {LIFECYCLE, "Rule", RULE, false, true},
    {RULE, "ID", ID, true, false},
    {RULE, "Status", STATUS, true, false},
    {RULE, "Prefix", RULE_PREFIX, true, false},
    {RULE, "Filter", FILTER, false, false},
    {FILTER, "Prefix", PREFIX, true, false},
    {FILTER, "Tag", TAG, false, false},
    {FILTER, "ObjectSizeGreaterThan", GREATER, true, false},
    {FILTER, "ObjectSizeLessThan", LESS, true, false},
    {FILTER, "And", AND, false, false},
    {AND, "Prefix", AND_PREFIX, true, false},
    {AND, "Tag", AND_TAG, false, true},
    {AND, "ObjectSizeGreaterThan", AND_GREATER, true, false},
    {AND, "ObjectSizeLessThan", AND_LESS, true, false},
    {TAG, "Key", KEY, true, false},
    {TAG, "Value", VALUE, true, false},
    {AND_TAG, "Key", KEY, true, false},
    {AND_TAG, "Value", VALUE, true, false},
    {RULE, "Expiration", EXPIRATION, false, false},
    {EXPIRATION, "Days", DAYS, true, false},
    {EXPIRATION, "Date", DATE, true, false},
    {EXPIRATION, "ExpiredObjectDeleteMarker", MARKER, true, false},
    {RULE, "NoncurrentVersionExpiration", NONCURRENT, false, false},
    {NONCURRENT, "NoncurrentDays", NONCURRENT_DAYS, true, false},
    {NONCURRENT, "NewerNoncurrentVersions", NEWER, true, false},
    {RULE, "AbortIncompleteMultipartUpload", UPLOADS, false, false},
    {UPLOADS, "DaysAfterInitiation", UPLOAD_DAYS, true, false},
    {RULE, "Transition", MOVE, false, true},
    {MOVE, "Days", MOVE_DAYS, true, false},
    {MOVE, "Date", MOVE_DATE, true, false},
    {MOVE, "StorageClass", MOVE_CLASS, true, false},
    {RULE, "NoncurrentVersionTransition", OLD_MOVE, false, true},
    {OLD_MOVE, "NoncurrentDays", OLD_MOVE_DAYS, true, false},
    {OLD_MOVE, "NewerNoncurrentVersions", OLD_MOVE_NEWER, true, false},
    {OLD_MOVE, "StorageClass", OLD_MOVE_CLASS, true, false},
    /* Extensions of MinIO. */
    {EXPIRATION, "ExpiredObjectAllVersions", ALL_VERSIONS, true, false},
    {RULE, "DelMarkerExpiration", DELETED, false, false},
    {DELETED, "Days", DELETED_DAYS, true, false},
    {NONCURRENT, "MaxNoncurrentVersions", NEWER, true, false}, /* as it stored that in 2021 */
    UNIMPLEMENTED_ELEMENT(RULE, "AllVersionsExpiration"),
};

static struct lifecycle_rule *last_rule(struct body_parser *parser)
{
    assert(parser->item_count > 0);
    return (struct lifecycle_rule *)parser->items + parser->item_count - 1;
}

static struct lifecycle_transitions *transitions_of(struct body_parser *parser, unsigned node)
{
    struct lifecycle_rule *rule = last_rule(parser);
    return node >= OLD_MOVE ? &rule->noncurrent_transitions : &rule->transitions;
}

/* --- values --- */

static void set_text(struct body_parser *parser, struct slice text, struct slice *out)
{
    if (text.bytes > TEXT_BYTES_MAX)
        return body_malformed(parser, "%s is longer than %d bytes", parser->name, TEXT_BYTES_MAX);
    *out = body_keep_text(parser, text);
}

static uint64_t number_of(struct body_parser *parser, struct slice text, uint64_t max)
{
    uint64_t number = 0;
    if (text_parse_u64(text, max, &number) != OK)
        body_fail(parser, S3_FAIL_SAY(parser->failure, S3_INVALID_ARGUMENT,
                                      "'%s' must be a number from 0 to %llu, not \"%.*s\"",
                                      parser->name, (unsigned long long)max,
                                      SLICE_PRINT(slice_first(text, SHOWN_BYTES_MAX))));
    return number;
}

static void set_days(struct body_parser *parser, struct slice text, const char *action,
                     uint32_t *out)
{
    *out = (uint32_t)number_of(parser, text, LIFECYCLE_DAYS_MAX);
    if (parser->error == S3_OK && *out == 0)
        body_fail(parser, S3_FAIL_SAY(parser->failure, S3_INVALID_ARGUMENT,
                                      "'%s' for %s action must be a positive integer", parser->name,
                                      action));
}

static void set_date(struct body_parser *parser, struct slice text, uint64_t *out_ms)
{
    const char *need = !s3_date_parse_extended(text, out_ms)
                           ? "in ISO 8601 format, with a T before the time and a zone after it"
                       : *out_ms % DAY_MS != 0 ? "at midnight GMT"
                       : *out_ms == 0          ? "later than 1970-01-01"
                                               : NULL;
    if (need != NULL)
        body_fail(parser,
                  S3_FAIL_SAY(parser->failure, S3_INVALID_ARGUMENT,
                              "'Date' must be %s, such as 2030-01-31T00:00:00Z, not \"%.*s\"", need,
                              SLICE_PRINT(slice_first(text, SHOWN_BYTES_MAX))));
}

/* MinIO's clients add a Filter to a rule that has a Prefix of its own. An empty prefix in either
 * place must not widen the rule. */
static void set_prefix(struct body_parser *parser, struct slice text, struct lifecycle_rule *rule)
{
    if (text.bytes > 0 && rule->prefix.bytes > 0)
        body_malformed(parser, "Rule has more than one Prefix");
    else if (text.bytes > 0)
        set_text(parser, text, &rule->prefix);
}

static void take_transition_text(struct body_parser *parser, unsigned node, struct slice text)
{
    struct lifecycle_transitions *list = transitions_of(parser, node);
    struct lifecycle_transition *transition = &list->items[list->count - 1];
    if (node == MOVE_DAYS || node == OLD_MOVE_DAYS)
        transition->days = (uint32_t)number_of(parser, text, LIFECYCLE_DAYS_MAX);
    else if (node == MOVE_DATE)
        set_date(parser, text, &transition->date_ms);
    else if (node == OLD_MOVE_NEWER)
        transition->newer_noncurrent = (uint32_t)number_of(parser, text, LIFECYCLE_NEWER_MAX);
    else
        set_text(parser, text, &transition->storage_class);
}

static void take_action_text(struct body_parser *parser, unsigned node, struct slice text)
{
    struct lifecycle_rule *rule = last_rule(parser);
    switch (node) {
    case DAYS:
        return set_days(parser, text, "Expiration", &rule->days);
    case DATE:
        return set_date(parser, text, &rule->date_ms);
    case MARKER:
        rule->has_marker = true;
        return body_set_bool(parser, text, &rule->lone_markers);
    case ALL_VERSIONS:
        return body_set_bool(parser, text, &rule->all_versions);
    case NONCURRENT_DAYS:
        return set_days(parser, text, "NoncurrentVersionExpiration", &rule->noncurrent_days);
    case NEWER:
        rule->newer_noncurrent = (uint32_t)number_of(parser, text, LIFECYCLE_NEWER_MAX);
        return;
    case DELETED_DAYS:
        return set_days(parser, text, "DelMarkerExpiration", &rule->deleted_days);
    default: /* the table has no other texts */
        assert(node == UPLOAD_DAYS);
        return set_days(parser, text, "AbortIncompleteMultipartUpload", &rule->upload_days);
    }
}

/* Ids, prefixes and tags keep their white space. */
static void take_text(struct body_parser *parser, unsigned node, struct slice text,
                      struct slice trimmed)
{
    struct lifecycle_rule *rule = last_rule(parser);
    switch (node) {
    case ID:
        return set_text(parser, text, &rule->id);
    case STATUS:
        rule->enabled = body_one_of(parser, trimmed, "Enabled", "Disabled");
        return;
    case RULE_PREFIX:
    case PREFIX:
    case AND_PREFIX:
        return set_prefix(parser, text, rule);
    case KEY:
        return set_text(parser, text, &rule->tags[rule->tag_count - 1].key);
    case VALUE:
        return set_text(parser, text, &rule->tags[rule->tag_count - 1].value);
    case GREATER:
    case AND_GREATER:
        rule->has_greater = true;
        rule->greater = number_of(parser, trimmed, UINT64_MAX);
        return;
    case LESS:
    case AND_LESS:
        rule->has_less = true;
        rule->less = number_of(parser, trimmed, UINT64_MAX);
        return;
    default: /* the other texts belong to actions */
        if (node >= MOVE)
            return take_transition_text(parser, node, trimmed);
        return take_action_text(parser, node, trimmed);
    }
}

/* --- structure --- */

static void begin(struct body_parser *parser, unsigned node, int attribute_count,
                  const xmlChar **attributes)
{
    (void)attribute_count, (void)attributes;
    if (node == MOVE || node == OLD_MOVE) {
        struct lifecycle_transitions *list = transitions_of(parser, node);
        if (list->count == LIFECYCLE_TRANSITIONS_MAX)
            return body_malformed(parser, "more than %d transitions of one kind in Rule",
                                  LIFECYCLE_TRANSITIONS_MAX);
        list->count++;
    }
    if (node != TAG && node != AND_TAG)
        return;
    if (last_rule(parser)->tag_count == TAG_OBJECT_COUNT_MAX)
        return body_malformed(parser, "more than %d Tag elements in Filter", TAG_OBJECT_COUNT_MAX);
    last_rule(parser)->tag_count++;
}

/* A filter has at most one child; an empty one matches every object. */
static void end_filter(struct body_parser *parser, const struct lifecycle_rule *rule)
{
    const char *first = NULL;
    for (size_t i = 0; i < sizeof elements / sizeof elements[0]; i++) {
        if (elements[i].parent != FILTER || !body_has_seen(parser, elements[i].node))
            continue;
        if (first != NULL)
            return body_malformed(parser,
                                  "element %s is not allowed beside %s in Filter; put all "
                                  "conditions inside one And",
                                  first, elements[i].name);
        first = elements[i].name;
    }
    body_check(parser,
               tags_check(rule->tags, rule->tag_count, TAG_OBJECT_COUNT_MAX, parser->failure));
}

static void end_and(struct body_parser *parser, const struct lifecycle_rule *rule)
{
    if (rule->tag_count + rule->has_greater + rule->has_less + body_has_seen(parser, AND_PREFIX) <
        2)
        body_malformed(parser, "And needs at least two conditions");
}

static void end_expiration(struct body_parser *parser, const struct lifecycle_rule *rule)
{
    /* Some tools write an ExpiredObjectDeleteMarker of `false` beside the others. */
    unsigned ways = (rule->days != 0) + (rule->date_ms != 0) + rule->lone_markers;
    if (ways > 1 || (ways == 0 && !rule->has_marker))
        body_malformed(parser,
                       "Expiration needs exactly one of Days, Date and ExpiredObjectDeleteMarker");
    if (rule->all_versions && rule->days == 0)
        body_malformed(parser, "ExpiredObjectAllVersions needs Days");
}

/* MinIO's Go SDK leaves out a number of days that is 0. */
static void end_transition(struct body_parser *parser, unsigned node)
{
    const struct lifecycle_transitions *list = transitions_of(parser, node);
    const struct lifecycle_transition *transition = &list->items[list->count - 1];
    if (transition->days != 0 && transition->date_ms != 0)
        body_malformed(parser, "Transition cannot have both Days and Date");
    if (transition->storage_class.bytes == 0)
        body_malformed(parser, "%s without StorageClass", parser->name);
}

static enum s3_error check_rule(const struct body_parser *parser, const struct lifecycle_rule *rule)
{
    if (rule->id.bytes > LIFECYCLE_ID_BYTES_MAX)
        return S3_FAIL_SAY(parser->failure, S3_INVALID_ARGUMENT,
                           "ID length should not exceed allowed limit of 255");
    if (!body_has_seen(parser, EXPIRATION) && !body_has_seen(parser, NONCURRENT) &&
        !body_has_seen(parser, UPLOADS) && !body_has_seen(parser, MOVE) &&
        !body_has_seen(parser, OLD_MOVE) && !body_has_seen(parser, DELETED))
        return S3_FAIL_SAY(parser->failure, S3_INVALID_REQUEST,
                           "At least one action needs to be specified in a rule.");
    bool needs_object = rule->tag_count > 0 || rule->has_greater || rule->has_less;
    if (needs_object && rule->upload_days != 0)
        return S3_FAIL_SAY(
            parser->failure, S3_INVALID_REQUEST,
            "AbortIncompleteMultipartUpload cannot be combined with a tag or size filter.");
    if (rule->tag_count > 0 && rule->deleted_days != 0)
        return S3_FAIL_SAY(parser->failure, S3_INVALID_REQUEST,
                           "DelMarkerExpiration cannot be combined with a tag filter, because "
                           "delete markers have no tags.");
    return lifecycle_check_transitions(rule, parser->failure);
}

static void end_rule(struct body_parser *parser, struct lifecycle_rule *rule)
{
    /* A rule with neither applies to all objects, and is stored with an empty Filter. */
    rule->is_old = body_has_seen(parser, RULE_PREFIX) && !body_has_seen(parser, FILTER);
    body_require(parser, STATUS, "Rule without Status");
    if (parser->error == S3_OK)
        body_check(parser, check_rule(parser, rule));
    /* After an error, this is the index of the rule that has it. */
    parser->body.lifecycle.rule_count += parser->error == S3_OK;
}

static void end(struct body_parser *parser, unsigned node)
{
    switch (node) {
    case LIFECYCLE:
        return body_require(parser, RULE, "LifecycleConfiguration without Rule");
    case RULE:
        return end_rule(parser, last_rule(parser));
    case FILTER:
        return end_filter(parser, last_rule(parser));
    case AND:
        return end_and(parser, last_rule(parser));
    case EXPIRATION:
        return end_expiration(parser, last_rule(parser));
    case NONCURRENT:
        if (last_rule(parser)->noncurrent_days == 0 && last_rule(parser)->newer_noncurrent == 0)
            body_malformed(parser, "NoncurrentVersionExpiration needs NoncurrentDays or "
                                   "NewerNoncurrentVersions above 0");
        return;
    case DELETED:
        return body_require(parser, DELETED_DAYS, "DelMarkerExpiration without Days");
    case UPLOADS:
        return body_require(parser, UPLOAD_DAYS,
                            "AbortIncompleteMultipartUpload without DaysAfterInitiation");
    case MOVE:
    case OLD_MOVE:
        return end_transition(parser, node);
    default: /* the table has no other containers */
        assert(node == TAG || node == AND_TAG);
        body_require(parser, KEY, "Tag without Key"); /* MinIO's Go SDK omits an empty Value */
    }
}

static void complete(struct body_parser *parser)
{
    assert(parser->body.lifecycle.rule_count == parser->item_count);
    parser->body.lifecycle.rules = parser->items;
}

const struct document document_lifecycle = {
    DOCUMENT_ELEMENTS(elements),
    DOCUMENT_ITEMS(RULE, struct lifecycle_rule, LIFECYCLE_RULES_MAX),
    .malformed = S3_MALFORMED_XML,
    .bytes_max = LIFECYCLE_BYTES_MAX,
    .text = take_text,
    .begin = begin,
    .end = end,
    .complete = complete,
};
