/* See notification_rules.h. Sources: Amazon S3 User Guide, "Configuring event notifications using
 * object key name filtering"; S3 API Reference, PutBucketNotificationConfiguration. */
#include "notification_rules.h"

#include "base/mem.h"
#include "gateway/event_format.h"
#include "s3/uri.h"
#include "s3/xml.h"

#include <inttypes.h>

static_assert((int)NOTIFICATION_RULES_MAX == (int)EVENT_RULES_MAX);

enum { LITERAL, DECODED }; /* the forms of a filter */
enum { ARN_FIELDS = 6, SHOWN_BYTES_MAX = 256 };

static const struct kind {
    const char *rule_element, *arn_element, *service;
} kinds[] = {
    [NOTIFICATION_TOPIC] = {"TopicConfiguration", "Topic", "sns"},
    [NOTIFICATION_QUEUE] = {"QueueConfiguration", "Queue", "sqs"},
    [NOTIFICATION_FUNCTION] = {"CloudFunctionConfiguration", "CloudFunction", "lambda"},
};

struct planner {
    const struct event_target_list *targets;
    struct s3_failure *failure;
    struct notification_plan *plan;
    uint64_t nonce;
    bool is_minio[EVENT_RULES_MAX]; /* the rule has MinIO's form of ARN, and gets its semantics */
};

void notification_plan_free(struct notification_plan *plan)
{
    for (uint32_t i = 0; plan != NULL && i < plan->text_count; i++)
        mem_free(plan->texts[i]);
    mem_free(plan);
}

static struct slice keep(struct notification_plan *plan, const struct bytes *text)
{
    assert(!text->overflow);
    assert(plan->text_count < sizeof plan->texts / sizeof plan->texts[0]);
    void *copy = mem_copy(text->bytes > 0 ? (const void *)text->data : "", text->bytes);
    plan->texts[plan->text_count++] = copy;
    return slice_of(copy, text->bytes);
}

static enum s3_error refuse(struct s3_failure *failure, const char *message, const char *argument,
                            struct slice value)
{
    enum s3_error error = S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT, "%s", message);
    s3_failure_add(failure, "ArgumentName", slice_of_text(argument));
    s3_failure_add(failure, "ArgumentValue", value);
    return error;
}

/* --- destinations --- */

enum s3_error notification_bad_destination(struct s3_failure *failure, struct slice arn,
                                           struct slice cause)
{
    /* Clients show only the message, so it repeats the details after Amazon's sentence. */
    enum s3_error error =
        S3_FAIL_SAY(failure, S3_INVALID_ARGUMENT,
                    "Unable to validate the following destination configurations: %.*s: %.*s",
                    SLICE_PRINT(slice_first(arn, SHOWN_BYTES_MAX)), SLICE_PRINT(cause));
    s3_failure_add(failure, "ArgumentName1", arn);
    s3_failure_add(failure, "ArgumentValue1", cause);
    return error;
}

/* arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE; only the resource can contain colons. */
struct arn {
    struct slice partition, service, account, resource;
};

static bool split_arn(struct slice text, struct arn *out_arn)
{
    struct slice fields[ARN_FIELDS - 1];
    for (size_t i = 0; i < ARN_FIELDS - 1; i++) {
        size_t colon = slice_find(text, ':');
        if (colon == text.bytes)
            return false;
        fields[i] = slice_first(text, colon);
        text = slice_skip(text, colon + 1);
    }
    *out_arn = (struct arn){
        .partition = fields[1], .service = fields[2], .account = fields[4], .resource = text};
    return slice_equal_text(fields[0], "arn") && text.bytes > 0;
}

static const struct event_target *find_named(const struct event_target_list *targets,
                                             struct slice name)
{
    for (uint32_t i = 0; i < targets->count; i++) {
        if (slice_equal_text(name, targets->targets[i].name))
            return &targets->targets[i];
    }
    return NULL;
}

/* Amazon's ARNs end in the name; the others have it as the account. In MinIO, targets of different
 * types can share a name, so NAME:TYPE also finds the target NAME.TYPE. */
static const struct event_target *find_target(const struct event_target_list *targets,
                                              const struct arn *arn, bool is_amazon)
{
    struct slice name = is_amazon ? arn->resource : arn->account;
    struct slice function = SLICE_LITERAL("function:");
    if (is_amazon && slice_starts_with(name, function))
        name = slice_skip(name, function.bytes);
    const struct event_target *exact = find_named(targets, name);
    if (!slice_equal_text(arn->partition, "minio") ||
        (exact != NULL && slice_equal_text(arn->resource, event_target_type_name(exact->type))))
        return exact;
    AUTO_STRING typed = mem_format("%.*s.%.*s", SLICE_PRINT(name), SLICE_PRINT(arn->resource));
    const struct event_target *found = find_named(targets, slice_of_text(typed));
    return found != NULL ? found : exact;
}

static void add_test(struct notification_plan *plan, const struct event_target *target,
                     struct slice arn)
{
    for (uint32_t i = 0; i < plan->test_count; i++) {
        if (plan->tests[i].target == target)
            return;
    }
    plan->tests[plan->test_count++] = (struct notification_test){.target = target, .arn = arn};
}

static enum s3_error resolve_destination(struct planner *planner,
                                         const struct notification_rule *given,
                                         struct event_rule *rule, bool *out_is_minio)
{
    const struct kind *kind = &kinds[given->kind];
    struct arn arn;
    if (!split_arn(given->arn, &arn))
        return refuse(planner->failure, "The ARN could not be parsed", kind->arn_element,
                      given->arn);
    bool is_amazon = slice_starts_with(arn.partition, SLICE_LITERAL("aws"));
    bool is_minio = slice_equal_text(arn.partition, "minio");
    bool is_own = is_minio || slice_equal_text(arn.partition, "shale");
    if (!(is_amazon || is_own) || !(slice_equal_text(arn.service, kind->service) ||
                                    (is_own && slice_equal_text(arn.service, "sqs"))))
        return refuse(planner->failure, "The ARN is not well formed", kind->arn_element,
                      given->arn);
    const struct event_target *target = find_target(planner->targets, &arn, is_amazon);
    if (target == NULL)
        return notification_bad_destination(
            planner->failure, given->arn,
            SLICE_LITERAL("no such target; an administrator can create it with "
                          "`shale admin targets add`"));
    const char *type = event_target_type_name(target->type);
    if (!is_amazon && !slice_equal_text(arn.resource, type)) {
        AUTO_STRING cause =
            mem_format("target %s has the type %s; end the ARN with :%s", target->name, type, type);
        return notification_bad_destination(planner->failure, given->arn, slice_of_text(cause));
    }
    /* Consumers that were written for Lambda or for MinIO have never seen a test event. */
    if (given->kind != NOTIFICATION_FUNCTION && !is_minio)
        add_test(planner->plan, target, given->arn);
    rule->target_id = target->id;
    if (is_minio)
        rule->types |= EVENT_RULE_MINIO;
    *out_is_minio = is_minio;
    return S3_OK;
}

/* --- events and filters --- */

static enum s3_error parse_events(struct s3_failure *failure, const struct notification_rule *given,
                                  struct event_rule *rule)
{
    for (uint32_t i = 0; i < given->event_count; i++) {
        uint32_t types = 0;
        enum err err = event_name_parse(given->events[i], &types);
        if (err == ERR_UNSUPPORTED)
            return S3_FAIL_SAY(failure, S3_NOT_IMPLEMENTED, "The event %.*s is not implemented.",
                               SLICE_PRINT(given->events[i]));
        if (err != OK)
            return refuse(failure, "The event is not supported for notifications", "Event",
                          given->events[i]);
        rule->types |= types;
    }
    return S3_OK;
}

/* Amazon expects a filter to be URL-encoded like the key of an event. */
static struct slice decode_filter(struct notification_plan *plan, struct slice value)
{
    AUTO_VALUE(bytes) decoded = {.max = META_KEY_BYTES_MAX};
    return s3_uri_decode(&decoded, value, true) == S3_OK ? keep(plan, &decoded) : value;
}

/* MinIO takes a filter literally, except that "*" is a wildcard. One at the open end is redundant.
 */
static enum s3_error strip_wildcard(struct s3_failure *failure, struct slice value, bool is_prefix,
                                    struct slice *out_value)
{
    size_t star = slice_find(value, '*');
    *out_value = value;
    if (star < value.bytes && star == (is_prefix ? value.bytes - 1 : 0))
        *out_value = is_prefix ? slice_first(value, star) : slice_skip(value, 1);
    if (slice_find(*out_value, '*') < out_value->bytes)
        return S3_FAIL_SAY(failure, S3_NOT_IMPLEMENTED,
                           "A wildcard inside a filter rule is not implemented; use a prefix "
                           "and a suffix.");
    return S3_OK;
}

static enum s3_error parse_filter(struct planner *planner, const struct notification_filter *filter,
                                  bool is_minio, struct event_rule *rule)
{
    bool is_prefix = slice_equal_nocase(filter->name, SLICE_LITERAL("prefix"));
    if (!is_prefix && !slice_equal_nocase(filter->name, SLICE_LITERAL("suffix")))
        return refuse(planner->failure, "filter rule name must be either prefix or suffix",
                      "FilterRule.Name", filter->name);
    if (filter->value.bytes > META_KEY_BYTES_MAX)
        return refuse(planner->failure,
                      "Size of filter rule value cannot exceed 1024 bytes in UTF-8 representation",
                      "FilterRule.Value", filter->value);
    struct slice *forms = is_prefix ? rule->prefixes : rule->suffixes;
    forms[LITERAL] = filter->value;
    if (is_minio)
        return strip_wildcard(planner->failure, filter->value, is_prefix, &forms[DECODED]);
    forms[DECODED] = decode_filter(planner->plan, filter->value);
    return S3_OK;
}

static enum s3_error parse_filters(struct planner *planner, const struct notification_rule *given,
                                   bool is_minio, struct event_rule *rule)
{
    const struct notification_filter *filters = given->filters;
    for (uint32_t i = 0; i < given->filter_count; i++)
        TRY(parse_filter(planner, &filters[i], is_minio, rule));
    if (given->filter_count < 2 || !slice_equal_nocase(filters[0].name, filters[1].name))
        return S3_OK;
    bool is_prefix = slice_equal_nocase(filters[0].name, SLICE_LITERAL("prefix"));
    return S3_FAIL_SAY(planner->failure, S3_INVALID_ARGUMENT,
                       "Cannot specify more than one %s rule in a filter.",
                       is_prefix ? "prefix" : "suffix");
}

/* --- rules --- */

static bool share_an_end(struct slice a, struct slice b, bool at_start)
{
    size_t bytes = a.bytes < b.bytes ? a.bytes : b.bytes;
    return at_start ? slice_equal(slice_first(a, bytes), slice_first(b, bytes))
                    : slice_equal(slice_skip(a, a.bytes - bytes), slice_skip(b, b.bytes - bytes));
}

static bool overlap(const struct event_rule *a, const struct event_rule *b)
{
    return (a->types & b->types & ~EVENT_RULE_MINIO) != 0 &&
           share_an_end(a->prefixes[DECODED], b->prefixes[DECODED], true) &&
           share_an_end(a->suffixes[DECODED], b->suffixes[DECODED], false);
}

static enum s3_error check_against_earlier(const struct planner *planner, uint32_t at)
{
    const struct event_rule *rules = planner->plan->rules.rules;
    for (uint32_t i = 0; i < at; i++) {
        if (slice_equal(rules[i].id, rules[at].id))
            return refuse(planner->failure,
                          "Same ID used for multiple configurations. IDs must be unique.", "Id",
                          rules[at].id);
        /* MinIO's users send one event to several targets. */
        bool fans_out = planner->is_minio[i] && planner->is_minio[at] &&
                        rules[i].target_id != rules[at].target_id;
        if (fans_out || !overlap(&rules[i], &rules[at]))
            continue;
        /* `mc event add --ignore-existing` recognizes a repeated rule by this exact sentence. */
        if (planner->is_minio[i] && planner->is_minio[at])
            return S3_FAIL_SAY(planner->failure, S3_INVALID_ARGUMENT,
                               "An object key name filtering rule defined with overlapping "
                               "prefixes, overlapping suffixes, or overlapping combinations of "
                               "prefixes and suffixes for the same event types.");
        return S3_FAIL_SAY(planner->failure, S3_INVALID_ARGUMENT,
                           "Configuration is ambiguously defined. Cannot have overlapping "
                           "suffixes in two rules if the prefixes are overlapping for the "
                           "same event type.");
    }
    return S3_OK;
}

static enum s3_error choose_id(struct planner *planner, struct slice given, uint32_t at,
                               struct slice *out_id)
{
    if (given.bytes > EVENT_RULE_ID_BYTES_MAX)
        return refuse(planner->failure, "ID length should not exceed allowed limit of 255", "Id",
                      given);
    *out_id = given;
    if (given.bytes > 0)
        return S3_OK;
    AUTO_VALUE(bytes) id = {.max = EVENT_RULE_ID_BYTES_MAX};
    bytes_append_format(&id, "%016" PRIx64 "-%u", planner->nonce, at + 1);
    *out_id = keep(planner->plan, &id);
    return S3_OK;
}

/* Clients compare what they get with what they put, so every spelling is preserved. */
static struct slice rule_document(struct notification_plan *plan,
                                  const struct notification_rule *given, struct slice id)
{
    AUTO_VALUE(bytes) document = {.max = 8 * (size_t)body_bytes_max(BODY_NOTIFICATION)};
    struct xml_writer xml = xml_fragment(&document);
    xml_open(&xml, kinds[given->kind].rule_element);
    xml_element(&xml, "Id", id);
    xml_element(&xml, kinds[given->kind].arn_element, given->arn);
    for (uint32_t i = 0; i < given->event_count; i++)
        xml_element(&xml, "Event", given->events[i]);
    if (given->filter_count > 0) {
        xml_open(&xml, "Filter");
        xml_open(&xml, "S3Key");
    }
    for (uint32_t i = 0; i < given->filter_count; i++) {
        xml_open(&xml, "FilterRule");
        xml_element(&xml, "Name", given->filters[i].name);
        xml_element(&xml, "Value", given->filters[i].value);
        xml_close(&xml);
    }
    xml_finish(&xml);
    return keep(plan, &document);
}

static enum s3_error add_rule(struct planner *planner, const struct notification_rule *given)
{
    uint32_t at = planner->plan->rules.count++;
    struct event_rule *rule = &planner->plan->rules.rules[at];
    TRY(choose_id(planner, given->id, at, &rule->id));
    TRY(parse_events(planner->failure, given, rule));
    TRY(resolve_destination(planner, given, rule, &planner->is_minio[at]));
    TRY(parse_filters(planner, given, planner->is_minio[at], rule));
    TRY(check_against_earlier(planner, at));
    rule->document = rule_document(planner->plan, given, rule->id);
    return S3_OK;
}

enum s3_error notification_plan_new(const struct body_notification *body,
                                    const struct event_target_list *targets, uint64_t nonce,
                                    struct s3_failure *failure, struct notification_plan **out_plan)
{
    assert(body->rule_count <= EVENT_RULES_MAX);
    AUTO(notification_plan) plan = mem_new(struct notification_plan);
    struct planner planner = {.targets = targets, .failure = failure, .plan = plan, .nonce = nonce};
    for (uint32_t i = 0; i < body->rule_count; i++)
        TRY(add_rule(&planner, &body->rules[i]));
    *out_plan = TAKE(plan);
    return S3_OK;
}

void notification_write(struct bytes *out, const struct event_rules *rules)
{
    struct xml_writer xml = xml_document(out, "NotificationConfiguration", true);
    for (uint32_t i = 0; i < rules->count; i++)
        bytes_append(out, rules->rules[i].document);
    xml_finish(&xml);
}
