/* Lifecycle rules: what is accepted is written as a document that reads the same, and can be asked
 * about any object. */
#include "s3/lifecycle.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

enum { DAY_MS = 86400000, WRITTEN_BYTES_MAX = 4 << 20 };

static bool is_covered(const struct lifecycle *rules, enum lifecycle_action action,
                       struct slice key)
{
    struct slice prefixes[LIFECYCLE_RULES_MAX];
    uint32_t count = lifecycle_prefixes(rules, action, prefixes);
    uint32_t matches = 0;
    for (uint32_t i = 0; i < count; i++)
        matches += slice_starts_with(key, prefixes[i]);
    assert(matches <= 1);
    return matches == 1;
}

static void ask(const struct lifecycle *rules, struct slice key)
{
    struct lifecycle_object object = {.key = key, .bytes = key.bytes, .modified_ms = DAY_MS};
    const struct lifecycle_rule *rule = NULL;
    uint64_t expires_ms = lifecycle_expires_ms(rules, &object, DAY_MS, &rule);
    assert((expires_ms == 0) == (rule == NULL));
    assert(rule == NULL || rule->enabled);
    /* A pass looks in the right place, and neither too late for an old object nor for a new one. */
    if (rule != NULL) {
        assert(is_covered(rules, LIFECYCLE_EXPIRE, key));
        assert(lifecycle_next_ms(rules, LIFECYCLE_EXPIRE, &object,
                                 &(struct lifecycle_age){.since_ms = DAY_MS}, DAY_MS,
                                 0) == expires_ms);
        assert(lifecycle_soonest_ms(rules, LIFECYCLE_EXPIRE, DAY_MS, DAY_MS) <= expires_ms);
    }
    struct lifecycle_object marker = {.key = key, .modified_ms = DAY_MS, .is_marker = true};
    uint64_t deleted_ms = lifecycle_deleted_expires_ms(rules, &marker, DAY_MS);
    if (deleted_ms != 0) {
        assert(is_covered(rules, LIFECYCLE_EXPIRE, key));
        assert(lifecycle_soonest_ms(rules, LIFECYCLE_EXPIRE, DAY_MS, DAY_MS) <= deleted_ms);
    }
    /* A version that has made its transition makes no other at the same time. */
    for (unsigned noncurrent = 0; noncurrent < 2; noncurrent++) {
        struct lifecycle_age age = {.is_noncurrent = noncurrent, .since_ms = DAY_MS, .newer = 1};
        struct lifecycle_object large = {.key = key, .bytes = 1 << 20};
        const struct lifecycle_transition *due =
            lifecycle_due_transition(rules, &large, &age, DAY_MS, UINT64_MAX);
        if (due == NULL)
            continue;
        assert(is_covered(rules, LIFECYCLE_TRANSITION, key));
        age.storage_class = due->storage_class;
        assert(lifecycle_due_transition(rules, &large, &age, DAY_MS, UINT64_MAX) == NULL);
    }
    /* What ends now has ended later too. */
    for (uint64_t days = 0; days < 3; days++) {
        uint64_t now_ms = object.modified_ms + days * DAY_MS;
        bool ends = lifecycle_ends_noncurrent(rules, &object, DAY_MS, 1, DAY_MS, now_ms) != NULL;
        assert(!ends ||
               lifecycle_ends_noncurrent(rules, &object, DAY_MS, 1, DAY_MS, UINT64_MAX) != NULL);
        ends = lifecycle_ends_marker(rules, &object, DAY_MS, now_ms);
        assert(!ends || lifecycle_ends_marker(rules, &object, DAY_MS, UINT64_MAX));
        ends = lifecycle_ends_upload(rules, key, DAY_MS, DAY_MS, now_ms);
        assert(!ends || lifecycle_ends_upload(rules, key, DAY_MS, DAY_MS, UINT64_MAX));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct slice document = slice_of(data, bytes);
    AUTO_VALUE(s3_failure) failure = {0};
    AUTO(lifecycle) rules = NULL;
    if (lifecycle_parse(document, &failure, &rules) != S3_OK)
        return 0;
    assert(rules->rule_count >= 1 && rules->rule_count <= LIFECYCLE_RULES_MAX);
    ask(rules, slice_first(document, 40));
    for (uint32_t i = 0; i < rules->rule_count && i < 10; i++)
        ask(rules, rules->rules[i].prefix);
    AUTO_VALUE(bytes) written = {.max = WRITTEN_BYTES_MAX};
    lifecycle_write(rules, &written);
    assert(!written.overflow);
    if (written.bytes > LIFECYCLE_BYTES_MAX)
        return 0; /* full of entities: the gateway refuses it */
    AUTO(lifecycle) again = NULL;
    enum s3_error error = lifecycle_parse(bytes_slice(&written), &failure, &again);
    assert(error == S3_OK);
    AUTO_VALUE(bytes) rewritten = {.max = WRITTEN_BYTES_MAX};
    lifecycle_write(again, &rewritten);
    assert(slice_equal(bytes_slice(&written), bytes_slice(&rewritten)));
    return 0;
}
