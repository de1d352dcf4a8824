/* Reads and writes the lifecycle configuration document. See s3/lifecycle.h. */
#include "s3/lifecycle.h"

#include "base/mem.h"
#include "document.h"
#include "lifecycle_rule.h"
#include "s3/date.h"
#include "s3/xml.h"

#include <assert.h>
#include <stdio.h>

enum {
    GENERATED_ID_BYTES_MAX = 16,
    MINIMUM_VARIES_MARKER = 1, /* no XML document starts with this byte */
    /* The limits below feature level 15. */
    PLAIN_DAYS_MAX = 36500,
    PLAIN_NEWER_MAX = 100,
};

void lifecycle_free(struct lifecycle *lifecycle)
{
    if (lifecycle == NULL)
        return;
    mem_free(lifecycle->rules);
    bytes_deinit(&lifecycle->texts);
    mem_free(lifecycle);
}

/* --- reading --- */

static size_t count_text_bytes(const struct body_lifecycle *parsed)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < parsed->rule_count; i++) {
        const struct lifecycle_rule *rule = &parsed->rules[i];
        bytes += GENERATED_ID_BYTES_MAX + rule->id.bytes + rule->prefix.bytes;
        for (uint32_t k = 0; k < rule->tag_count; k++)
            bytes += rule->tags[k].key.bytes + rule->tags[k].value.bytes;
        for (uint32_t k = 0; k < LIFECYCLE_TRANSITIONS_MAX; k++)
            bytes += rule->transitions.items[k].storage_class.bytes +
                     rule->noncurrent_transitions.items[k].storage_class.bytes;
    }
    return bytes;
}

/* Move a text into `texts`, whose memory is reserved and never moves. */
static void own_text(struct bytes *texts, struct slice *text)
{
    size_t begin = texts->bytes;
    bytes_append(texts, *text);
    assert(!texts->overflow);
    *text = slice_of(texts->data + begin, text->bytes);
}

static void copy_rules(struct lifecycle *lifecycle, const struct body_lifecycle *parsed)
{
    lifecycle->rule_count = parsed->rule_count;
    lifecycle->rules = mem_alloc_array(parsed->rule_count, sizeof *lifecycle->rules);
    for (uint32_t i = 0; i < parsed->rule_count; i++) {
        struct lifecycle_rule *rule = &lifecycle->rules[i];
        *rule = parsed->rules[i];
        own_text(&lifecycle->texts, &rule->id);
        own_text(&lifecycle->texts, &rule->prefix);
        for (uint32_t k = 0; k < rule->tag_count; k++) {
            own_text(&lifecycle->texts, &rule->tags[k].key);
            own_text(&lifecycle->texts, &rule->tags[k].value);
        }
        for (uint32_t k = 0; k < rule->transitions.count; k++)
            own_text(&lifecycle->texts, &rule->transitions.items[k].storage_class);
        for (uint32_t k = 0; k < rule->noncurrent_transitions.count; k++)
            own_text(&lifecycle->texts, &rule->noncurrent_transitions.items[k].storage_class);
    }
}

/* Whether one of the first `count` rules has this id. */
static bool has_id(const struct lifecycle *lifecycle, uint32_t count, struct slice id)
{
    for (uint32_t i = 0; i < count; i++)
        if (slice_equal(lifecycle->rules[i].id, id))
            return true;
    return false;
}

/* A rule without an id is named after its position, or after the next number that is free. */
static enum s3_error name_rules(struct lifecycle *lifecycle, struct s3_failure *failure)
{
    uint32_t number = 0;
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        struct slice *id = &lifecycle->rules[i].id;
        if (id->bytes > 0 && has_id(lifecycle, i, *id))
            return S3_FAIL_SAY(
                failure, S3_INVALID_ARGUMENT,
                "Rule ID must be unique. Found same ID for more than one rule: \"%.*s\"",
                SLICE_PRINT(*id));
        if (id->bytes > 0)
            continue;
        char name[GENERATED_ID_BYTES_MAX];
        number = number > i ? number : i;
        do
            (void)snprintf(name, sizeof name, "rule-%u", ++number); /* it fits */
        while (has_id(lifecycle, lifecycle->rule_count, slice_of_text(name)));
        *id = slice_of_text(name);
        own_text(&lifecycle->texts, id);
    }
    return S3_OK;
}

static enum s3_error read_rules(struct body_parser *parser, struct slice document,
                                struct lifecycle **out_lifecycle)
{
    const struct body *body = NULL;
    TRY(body_parser_read(parser, document, &body));
    size_t text_bytes = count_text_bytes(&body->lifecycle);
    AUTO(lifecycle) lifecycle = mem_new(struct lifecycle);
    *lifecycle = (struct lifecycle){.texts = {.max = text_bytes}};
    (void)bytes_extend(&lifecycle->texts, text_bytes);
    lifecycle->texts.bytes = 0;
    copy_rules(lifecycle, &body->lifecycle);
    TRY(name_rules(lifecycle, parser->failure));
    *out_lifecycle = TAKE(lifecycle);
    return S3_OK;
}

enum s3_error lifecycle_parse(struct slice document, struct s3_failure *failure,
                              struct lifecycle **out_lifecycle)
{
    AUTO(body_parser) parser = body_parser_new(BODY_LIFECYCLE, failure);
    return read_rules(parser, document, out_lifecycle);
}

enum s3_error lifecycle_blame(const struct lifecycle_rule *rule, uint32_t index,
                              enum s3_error error, struct s3_failure *failure)
{
    struct slice cause = s3_failure_message(failure, error);
    if (rule->id.bytes == 0 || rule->id.bytes > LIFECYCLE_ID_BYTES_MAX)
        return S3_FAIL_SAY(failure, error, "Lifecycle rule %u: %.*s", index + 1,
                           SLICE_PRINT(cause));
    return S3_FAIL_SAY(failure, error, "Lifecycle rule %u (ID \"%.*s\"): %.*s", index + 1,
                       SLICE_PRINT(rule->id), SLICE_PRINT(cause));
}

enum s3_error lifecycle_parse_request(struct slice document, struct s3_failure *failure,
                                      struct lifecycle **out_lifecycle)
{
    AUTO(body_parser) parser = body_parser_new(BODY_LIFECYCLE, failure);
    enum s3_error error = read_rules(parser, document, out_lifecycle);
    if (error == S3_OK)
        return S3_OK;
    /* Clients show only the Message, so neither way leaves a summary in its place. */
    uint32_t valid = parser->body.lifecycle.rule_count;
    const struct lifecycle_rule *rules = parser->items;
    if (valid < parser->item_count)
        return lifecycle_blame(&rules[valid], valid, error, failure);
    return S3_FAIL_SAY(failure, error, "%.*s", SLICE_PRINT(s3_failure_message(failure, error)));
}

struct slice lifecycle_stored_document(struct slice stored, bool *out_minimum_varies)
{
    *out_minimum_varies = stored.bytes > 0 && stored.data[0] == MINIMUM_VARIES_MARKER;
    return slice_skip(stored, *out_minimum_varies ? 1 : 0);
}

enum s3_error lifecycle_load(struct slice stored, struct lifecycle **out_lifecycle)
{
    bool minimum_varies = false;
    TRY(lifecycle_parse(lifecycle_stored_document(stored, &minimum_varies), NULL, out_lifecycle));
    (*out_lifecycle)->minimum_varies = minimum_varies;
    return S3_OK;
}

/* --- feature levels --- */

static bool has_extended_transition(const struct lifecycle_transitions *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (list->items[i].days > PLAIN_DAYS_MAX ||
            list->items[i].newer_noncurrent > PLAIN_NEWER_MAX)
            return true;
    return false;
}

static bool is_extended(const struct lifecycle_rule *rule)
{
    return rule->days > PLAIN_DAYS_MAX || rule->noncurrent_days > PLAIN_DAYS_MAX ||
           rule->upload_days > PLAIN_DAYS_MAX || rule->newer_noncurrent > PLAIN_NEWER_MAX ||
           has_extended_transition(&rule->transitions) ||
           has_extended_transition(&rule->noncurrent_transitions) ||
           (rule->lone_markers && (rule->tag_count > 0 || rule->has_greater || rule->has_less)) ||
           !lifecycle_moves_before_expiring(rule);
}

bool lifecycle_is_extended(const struct lifecycle *lifecycle)
{
    for (uint32_t i = 0; i < lifecycle->rule_count; i++)
        if (is_extended(&lifecycle->rules[i]))
            return true;
    return lifecycle_deletes_keys(lifecycle);
}

/* --- writing --- */

static void write_filter(struct xml_writer *xml, const struct lifecycle_rule *rule)
{
    unsigned parts =
        rule->tag_count + rule->has_greater + rule->has_less + (rule->prefix.bytes > 0);
    xml_open(xml, "Filter");
    if (parts > 1)
        xml_open(xml, "And");
    if (rule->prefix.bytes > 0 || parts == 0)
        xml_element(xml, "Prefix", rule->prefix);
    for (uint32_t i = 0; i < rule->tag_count; i++) {
        xml_open(xml, "Tag");
        xml_element(xml, "Key", rule->tags[i].key);
        xml_element(xml, "Value", rule->tags[i].value);
        xml_close(xml);
    }
    if (rule->has_greater)
        xml_element_u64(xml, "ObjectSizeGreaterThan", rule->greater);
    if (rule->has_less)
        xml_element_u64(xml, "ObjectSizeLessThan", rule->less);
    if (parts > 1)
        xml_close(xml);
    xml_close(xml);
}

static void write_transitions(struct xml_writer *xml, const struct lifecycle_transitions *list,
                              const char *element, const char *days_element)
{
    for (uint32_t i = 0; i < list->count; i++) {
        const struct lifecycle_transition *transition = &list->items[i];
        char date[S3_DATE_EXTENDED_CHARS + 1];
        xml_open(xml, element);
        s3_date_format_extended(transition->date_ms, date);
        if (transition->date_ms != 0)
            xml_element_text(xml, "Date", date);
        else
            xml_element_u64(xml, days_element, transition->days);
        if (transition->newer_noncurrent != 0)
            xml_element_u64(xml, "NewerNoncurrentVersions", transition->newer_noncurrent);
        xml_element(xml, "StorageClass", transition->storage_class);
        xml_close(xml);
    }
}

static void write_actions(struct xml_writer *xml, const struct lifecycle_rule *rule)
{
    write_transitions(xml, &rule->transitions, "Transition", "Days");
    write_transitions(xml, &rule->noncurrent_transitions, "NoncurrentVersionTransition",
                      "NoncurrentDays");
    if (rule->days != 0 || rule->date_ms != 0 || rule->has_marker) {
        char date[S3_DATE_EXTENDED_CHARS + 1];
        xml_open(xml, "Expiration");
        if (rule->days != 0)
            xml_element_u64(xml, "Days", rule->days);
        s3_date_format_extended(rule->date_ms, date);
        if (rule->date_ms != 0)
            xml_element_text(xml, "Date", date);
        if (rule->has_marker)
            xml_element_bool(xml, "ExpiredObjectDeleteMarker", rule->lone_markers);
        if (rule->all_versions)
            xml_element_bool(xml, "ExpiredObjectAllVersions", true);
        xml_close(xml);
    }
    if (rule->deleted_days != 0) {
        xml_open(xml, "DelMarkerExpiration");
        xml_element_u64(xml, "Days", rule->deleted_days);
        xml_close(xml);
    }
    if (rule->noncurrent_days != 0 || rule->newer_noncurrent != 0) {
        xml_open(xml, "NoncurrentVersionExpiration");
        if (rule->noncurrent_days != 0)
            xml_element_u64(xml, "NoncurrentDays", rule->noncurrent_days);
        if (rule->newer_noncurrent != 0)
            xml_element_u64(xml, "NewerNoncurrentVersions", rule->newer_noncurrent);
        xml_close(xml);
    }
    if (rule->upload_days != 0) {
        xml_open(xml, "AbortIncompleteMultipartUpload");
        xml_element_u64(xml, "DaysAfterInitiation", rule->upload_days);
        xml_close(xml);
    }
}

void lifecycle_write(const struct lifecycle *lifecycle, struct bytes *out)
{
    struct xml_writer xml = xml_document(out, "LifecycleConfiguration", true);
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        xml_open(&xml, "Rule");
        xml_element(&xml, "ID", rule->id);
        if (rule->is_old)
            xml_element(&xml, "Prefix", rule->prefix);
        else
            write_filter(&xml, rule);
        xml_element_text(&xml, "Status", rule->enabled ? "Enabled" : "Disabled");
        write_actions(&xml, rule);
        xml_close(&xml);
    }
    xml_finish(&xml);
}

void lifecycle_store(const struct lifecycle *lifecycle, struct bytes *out)
{
    if (lifecycle->minimum_varies)
        bytes_append_byte(out, MINIMUM_VARIES_MARKER);
    lifecycle_write(lifecycle, out);
}
