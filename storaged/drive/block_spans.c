/* See block_spans.h. */
#include "block_spans.h"

#include "base/array.h"
#include "base/mem.h"

#include <assert.h>
#include <string.h>

void block_spans_deinit(struct block_spans *spans)
{
    mem_free(spans->of);
    *spans = (struct block_spans){0};
}

/* Whether `a` ends before `b` begins, and in another lease. */
static bool precedes(struct block_span a, struct block_span b)
{
    return block_id_compare(a.last, b.first) < 0 &&
           (a.last.volume != b.first.volume ||
            block_lease_number(a.last) != block_lease_number(b.first));
}

static struct block_span join(struct block_span a, struct block_span b)
{
    return (struct block_span){block_id_compare(a.first, b.first) < 0 ? a.first : b.first,
                               block_id_compare(a.last, b.last) > 0 ? a.last : b.last};
}

static uint32_t count_preceding(const struct block_spans *spans, struct block_span span)
{
    uint32_t low = 0;
    for (uint32_t high = spans->count; low < high;) {
        uint32_t middle = (low + high) / 2;
        if (precedes(spans->of[middle], span))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void block_spans_add(struct block_spans *spans, struct block_span span)
{
    assert(block_id_compare(span.first, span.last) <= 0);
    uint32_t from = count_preceding(spans, span);
    uint32_t to = from; /* the new span replaces [from, to) */
    while (to < spans->count && !precedes(span, spans->of[to]))
        to++;
    if (from == to && spans->count == BLOCK_SPANS_MAX) {
        if (to == spans->count ||
            (from > 0 && spans->of[from - 1].last.volume == span.first.volume))
            from--;
        else
            to++;
    }
    if (from < to) {
        span = join(span, join(spans->of[from], spans->of[to - 1]));
    } else {
        ARRAY_GROW(spans->of, spans->count, spans->capacity);
    }
    if (to != from + 1)
        memmove(spans->of + from + 1, spans->of + to, (spans->count - to) * sizeof *spans->of);
    spans->count = spans->count + 1 - (to - from);
    assert(spans->count <= BLOCK_SPANS_MAX);
    spans->of[from] = span;
}

void block_spans_move(struct block_spans *spans, struct block_spans *from)
{
    for (uint32_t i = 0; i < from->count; i++)
        block_spans_add(spans, from->of[i]);
    block_spans_deinit(from);
}

void block_spans_drop(struct block_spans *spans, uint32_t count)
{
    assert(count <= spans->count);
    spans->count -= count;
    if (count > 0)
        memmove(spans->of, spans->of + count, spans->count * sizeof *spans->of);
}
