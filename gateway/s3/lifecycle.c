/* Evaluates lifecycle rules. See s3/lifecycle.h. */
#include "s3/lifecycle.h"

#include "base/compare.h"
#include "lifecycle_rule.h"
#include "s3/date.h"

static bool has_tag(struct slice encoded, const struct tag *wanted)
{
    struct tag tags[TAG_BUCKET_COUNT_MAX];
    uint32_t count = 0;
    if (encoded.bytes == 0 || tags_decode(encoded, tags, &count) != OK)
        return false;
    for (uint32_t i = 0; i < count; i++)
        if (slice_equal(tags[i].key, wanted->key) && slice_equal(tags[i].value, wanted->value))
            return true;
    return false;
}

bool lifecycle_rule_matches(const struct lifecycle_rule *rule,
                            const struct lifecycle_object *object)
{
    if (!rule->enabled || !slice_starts_with(object->key, rule->prefix))
        return false;
    if (!object->is_marker && ((rule->has_greater && object->bytes <= rule->greater) ||
                               (rule->has_less && object->bytes >= rule->less)))
        return false;
    for (uint32_t i = 0; i < rule->tag_count; i++)
        if (!has_tag(object->tags, &rule->tags[i]))
            return false;
    return true;
}

uint64_t lifecycle_due_ms(uint64_t since_ms, uint32_t days, uint64_t day_ms)
{
    uint64_t ms = since_ms + days * day_ms;
    return MIN(ms % day_ms == 0 ? ms : ms + day_ms - ms % day_ms, S3_DATE_MS_MAX);
}

bool lifecycle_needs_tags(const struct lifecycle *lifecycle)
{
    for (uint32_t i = 0; i < lifecycle->rule_count; i++)
        if (lifecycle->rules[i].enabled && lifecycle->rules[i].tag_count > 0)
            return true;
    return false;
}

bool lifecycle_deletes_keys(const struct lifecycle *lifecycle)
{
    for (uint32_t i = 0; i < lifecycle->rule_count; i++)
        if (lifecycle->rules[i].all_versions || lifecycle->rules[i].deleted_days != 0)
            return true;
    return false;
}

uint64_t lifecycle_expires_ms(const struct lifecycle *lifecycle,
                              const struct lifecycle_object *object, uint64_t day_ms,
                              const struct lifecycle_rule **out_rule)
{
    uint64_t soonest_ms = 0;
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        uint64_t ms = rule->days != 0 ? lifecycle_due_ms(object->modified_ms, rule->days, day_ms)
                                      : rule->date_ms;
        bool wins = soonest_ms == 0 || ms < soonest_ms || (ms == soonest_ms && rule->all_versions);
        if (ms == 0 || !wins || !lifecycle_rule_matches(rule, object))
            continue;
        soonest_ms = ms;
        *out_rule = rule;
    }
    return soonest_ms;
}

uint64_t lifecycle_deleted_expires_ms(const struct lifecycle *lifecycle,
                                      const struct lifecycle_object *marker, uint64_t day_ms)
{
    uint32_t days = 0;
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        if (rule->deleted_days != 0 && (days == 0 || rule->deleted_days < days) &&
            lifecycle_rule_matches(rule, marker))
            days = rule->deleted_days;
    }
    return days != 0 ? lifecycle_due_ms(marker->modified_ms, days, day_ms) : 0;
}

const struct lifecycle_rule *lifecycle_ends_noncurrent(const struct lifecycle *lifecycle,
                                                       const struct lifecycle_object *object,
                                                       uint64_t since_ms, uint32_t newer,
                                                       uint64_t day_ms, uint64_t now_ms)
{
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        /* NewerNoncurrentVersions alone limits the number of versions, whatever their age. */
        bool is_due = rule->noncurrent_days != 0
                          ? lifecycle_due_ms(since_ms, rule->noncurrent_days, day_ms) <= now_ms
                          : rule->newer_noncurrent != 0;
        if (is_due && newer >= rule->newer_noncurrent && lifecycle_rule_matches(rule, object))
            return rule;
    }
    return NULL;
}

bool lifecycle_ends_marker(const struct lifecycle *lifecycle, const struct lifecycle_object *marker,
                           uint64_t day_ms, uint64_t now_ms)
{
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        bool is_due = rule->lone_markers ||
                      (rule->days != 0 &&
                       lifecycle_due_ms(marker->modified_ms, rule->days, day_ms) <= now_ms);
        if (is_due && lifecycle_rule_matches(rule, marker))
            return true;
    }
    return false;
}

uint64_t lifecycle_aborts_ms(const struct lifecycle *lifecycle, struct slice key,
                             uint64_t created_ms, uint64_t day_ms,
                             const struct lifecycle_rule **out_rule)
{
    struct lifecycle_object object = {.key = key};
    uint64_t soonest_ms = 0;
    for (uint32_t i = 0; i < lifecycle->rule_count; i++) {
        const struct lifecycle_rule *rule = &lifecycle->rules[i];
        if (rule->upload_days == 0 || !lifecycle_rule_matches(rule, &object))
            continue;
        uint64_t ms = lifecycle_due_ms(created_ms, rule->upload_days, day_ms);
        if (soonest_ms == 0 || ms < soonest_ms) {
            soonest_ms = ms;
            *out_rule = rule;
        }
    }
    return soonest_ms;
}

bool lifecycle_ends_upload(const struct lifecycle *lifecycle, struct slice key, uint64_t created_ms,
                           uint64_t day_ms, uint64_t now_ms)
{
    const struct lifecycle_rule *rule = NULL;
    uint64_t ms = lifecycle_aborts_ms(lifecycle, key, created_ms, day_ms, &rule);
    return ms != 0 && ms <= now_ms;
}
