/* See ledger.h. */
#include "ledger.h"

#include "base/mem.h"
#include "run.h"

#include <inttypes.h>
#include <stdio.h>

char *writer_bucket(unsigned writer, enum bucket_kind kind)
{
    static const char *const shared[] = {"plain", "versioned", "locked"};
    return kind < BUCKET_OWN ? mem_format("%s", shared[kind]) : mem_format("own%u", writer);
}

char *writer_path(unsigned writer, enum bucket_kind kind, unsigned key)
{
    AUTO_STRING bucket = writer_bucket(writer, kind);
    return mem_format("/%s/%u-%u", bucket, key, writer);
}

/* --- states --- */

void key_version_extend(struct key_version *version, struct slice bytes)
{
    enum { FNV_PRIME = 16777619 };
    uint32_t hash = version->hash;
    for (size_t i = 0; i < bytes.bytes; i++)
        hash = (hash ^ bytes.data[i]) * FNV_PRIME;
    version->hash = hash;
    version->bytes += (uint32_t)bytes.bytes;
}

static unsigned visible_count(const struct key_state *key, bool with_history)
{
    return with_history ? key->count : key->count > 0 && key->versions[0].bytes > 0;
}

static bool key_equal(const struct key_state *a, const struct key_state *b, bool with_history)
{
    unsigned count = visible_count(a, with_history);
    bool is_equal = count == visible_count(b, with_history);
    for (unsigned i = 0; is_equal && i < count; i++) {
        const struct key_version *x = &a->versions[i], *y = &b->versions[i];
        is_equal = x->bytes == y->bytes && x->hash == y->hash && x->tag_count == y->tag_count &&
                   (x->id[0] == '\0' || y->id[0] == '\0' || strcmp(x->id, y->id) == 0);
    }
    return is_equal;
}

/* One bit for each key that differs. */
static unsigned compare(const struct writer_state *a, const struct writer_state *b,
                        bool with_history)
{
    unsigned differences = 0;
    for (unsigned i = 0; i < BUCKET_KINDS * WRITER_KEYS; i++) {
        unsigned kind = i / WRITER_KEYS, key = i % WRITER_KEYS;
        if (!key_equal(&a->keys[kind][key], &b->keys[kind][key], with_history))
            differences |= 1U << i;
    }
    return differences;
}

static void print_keys(const char *label, unsigned writer, const struct writer_state *state,
                       unsigned keys)
{
    for (; keys != 0; keys &= keys - 1) {
        unsigned at = (unsigned)__builtin_ctz(keys);
        const struct key_state *key = &state->keys[at / WRITER_KEYS][at % WRITER_KEYS];
        AUTO_STRING path = writer_path(writer, at / WRITER_KEYS, at % WRITER_KEYS);
        fprintf(stderr, "    %s %s:", label, path);
        for (unsigned i = 0; i < key->count; i++)
            fprintf(stderr, " (%u bytes, %u tags, id %s)", key->versions[i].bytes,
                    key->versions[i].tag_count, key->versions[i].id);
        fputc('\n', stderr);
    }
}

void survey_free(struct survey *survey)
{
    mem_free(survey);
}

bool survey_equal(const struct survey *a, const struct survey *b)
{
    for (unsigned i = 0; i < WRITERS; i++) {
        if (compare(&a->of[i], &b->of[i], a->has_history && b->has_history) != 0)
            return false;
    }
    return true;
}

void survey_expect(struct run *run, const struct survey *found, const struct survey *expected,
                   const char *violation)
{
    if (survey_equal(found, expected))
        return;
    for (unsigned i = 0; i < WRITERS; i++) {
        unsigned keys =
            compare(&found->of[i], &expected->of[i], found->has_history && expected->has_history);
        print_keys("found", i, &found->of[i], keys);
        print_keys("expected", i, &expected->of[i], keys);
    }
    run_fail(run, "%s", violation);
}

/* --- histories --- */

struct ledger *ledger_new(const struct survey *initial, uint64_t now_ms)
{
    assert(initial->has_history);
    struct ledger *ledger = mem_new(struct ledger);
    ledger->begun_ms = now_ms;
    for (unsigned i = 0; i < WRITERS; i++) {
        ledger->of[i].count = 1;
        ledger->of[i].steps[0].after = initial->of[i];
    }
    return ledger;
}

void ledger_free(struct ledger *ledger)
{
    mem_free(ledger);
}

/* Until when the state after this step can have lasted. */
static uint64_t end_of(const struct writer_history *history, unsigned step)
{
    return step + 1 < history->count ? history->steps[step + 1].ended_ms : UINT64_MAX;
}

/* The first moment from `from_ms` on at which the writer can have had the surveyed state. */
static bool find_moment(const struct ledger *ledger, const struct survey *survey, unsigned writer,
                        uint64_t from_ms, uint64_t *out_ms)
{
    const struct writer_history *history = &ledger->of[writer];
    for (unsigned i = 0; i < history->count; i++) {
        const struct writer_step *step = &history->steps[i];
        if (end_of(history, i) >= from_ms &&
            compare(&step->after, &survey->of[writer], survey->has_history) == 0) {
            *out_ms = step->begun_ms > from_ms ? step->begun_ms : from_ms;
            return true;
        }
    }
    return false;
}

static bool is_closed(const struct ledger *ledger, const struct survey *survey,
                      struct moment_bounds bounds)
{
    uint64_t moment_ms = bounds.from_ms;
    for (unsigned writer = 0, agreed = 0; agreed < WRITERS; writer = (writer + 1) % WRITERS) {
        uint64_t next_ms = 0;
        if (!find_moment(ledger, survey, writer, moment_ms, &next_ms))
            return false;
        agreed = next_ms == moment_ms ? agreed + 1 : 1;
        moment_ms = next_ms;
    }
    return moment_ms <= bounds.until_ms;
}

static void print_nearest(const struct ledger *ledger, const struct survey *survey, unsigned writer)
{
    const struct writer_history *history = &ledger->of[writer];
    unsigned nearest = 0, fewest = UINT32_MAX;
    for (unsigned i = 0; i < history->count; i++) {
        unsigned keys = compare(&history->steps[i].after, &survey->of[writer], survey->has_history);
        if (__builtin_popcount(keys) <= __builtin_popcount(fewest)) {
            nearest = i;
            fewest = keys;
        }
    }
    const struct writer_step *step = &history->steps[nearest];
    fprintf(stderr, "  writer %u is nearest to step %u of %u, %" PRIu64 "..%" PRIu64 " ms: %s\n",
            writer, nearest, history->count - 1, step->begun_ms, end_of(history, nearest),
            step->request);
    print_keys("found", writer, &survey->of[writer], fewest);
    print_keys("expected", writer, &step->after, fewest);
}

void ledger_judge(struct run *run, const struct ledger *ledger, const struct survey *survey,
                  struct moment_bounds bounds, const char *subject)
{
    run->totals[TOTAL_STATES]++;
    if (is_closed(ledger, survey, bounds))
        return;
    for (unsigned i = 0; i < WRITERS; i++)
        print_nearest(ledger, survey, i);
    if (is_closed(ledger, survey, (struct moment_bounds){0, UINT64_MAX}))
        run_fail(run, "%s is not a state of %" PRIu64 "..%" PRIu64 " ms", subject, bounds.from_ms,
                 bounds.until_ms);
    run_fail(run, "%s is a state that the primary never had", subject);
}
