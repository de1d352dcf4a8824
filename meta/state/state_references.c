/* See state_references.h. The reads that share code with those of an unsplit root are beside them,
 * in state_collect.c, state_repair.c and state_volume.c. */
#include "state_references.h"

#include "apply.h"
#include "base/array.h"
#include "read.h"
#include "state_range.h"
#include "state_volume.h"

enum err state_references_probe(struct lane *lane, struct state *state,
                                const struct volume_range *spans, uint32_t count, bool *out_is_live)
{
    struct row_key table = row_key_table(TABLE_REFERRER);
    AUTO(kv_iterator) referrers = read_prefix(lane, state, NULL, &table);
    for (uint32_t i = 0; i < count; i++) {
        struct block_ref ref;
        enum err err = range_first_live(referrers, spans[i], &ref);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        out_is_live[i] = err == OK;
    }
    return OK;
}

/* --- spans --- */

void stored_spans_deinit(struct stored_spans *spans)
{
    mem_free(spans->spans);
    mem_free(spans->volumes);
    *spans = (struct stored_spans){0};
}

struct span_builder {
    struct stored_spans *spans;
    uint32_t capacity;
    uint64_t volume;
};

static void add_span(struct span_builder *builder, uint64_t origin, uint64_t from, uint64_t to)
{
    struct stored_spans *spans = builder->spans;
    if (from >= to)
        return;
    uint32_t capacity = builder->capacity;
    ARRAY_GROW(spans->spans, spans->count, capacity);
    ARRAY_GROW(spans->volumes, spans->count, builder->capacity);
    spans->spans[spans->count] = (struct volume_range){origin, from, to};
    spans->volumes[spans->count++] = builder->volume;
}

/* Its own stranded blocks, which lie before its range, and then the range without the blocks that
 * stayed in an earlier volume. */
static enum err add_volume(const struct range_view *view, const struct volume *volume,
                           struct span_builder *builder)
{
    struct volume_range range = volume_range(volume);
    uint64_t sequence = 0;
    for (uint64_t from = 0; from < range.to; from = sequence + 1) {
        uint64_t holder = 0;
        enum err err = range_next_stranded(view, range.origin, from, &sequence, &holder);
        if (err == ERR_NOT_FOUND || (err == OK && sequence >= range.to))
            break;
        TRY(err);
        if (sequence >= range.from) {
            add_span(builder, range.origin, range.from, sequence);
            range.from = sequence + 1;
        }
        if (holder == volume->id)
            add_span(builder, range.origin, sequence, sequence + 1);
    }
    add_span(builder, range.origin, range.from, range.to);
    return OK;
}

enum err state_stored_spans(struct lane *lane, struct state *state, const uint64_t *volumes,
                            uint32_t count, struct stored_spans *spans)
{
    AUTO(kv_snapshot) snapshot = kv_snapshot_new(state_kv(state));
    struct range_view view = {.lane = lane, .kv = state_kv(state), .snapshot = snapshot};
    struct span_builder builder = {.spans = spans};
    for (uint32_t i = 0; i < count; i++) {
        struct volume volume = {.id = volumes[i]};
        bool is_removed = false;
        enum err err = range_volume(&view, volumes[i], &volume);
        /* Without a tombstone, a recovery may have lost the row of a volume that is in use. */
        TRY(err == ERR_NOT_FOUND ? state_volume_is_removed(lane, state, volumes[i], &is_removed)
                                 : err);
        builder.volume = volumes[i];
        if (!is_removed && volume.state != VOLUME_FILLING && volume.state != VOLUME_RETIRED)
            TRY(add_volume(&view, &volume, &builder));
    }
    return OK;
}

/* --- leases --- */

static struct command_lease single(struct lease_found lease)
{
    return (struct command_lease){.volume = lease.volume, .from = lease.from, .to = lease.to};
}

/* From the last to the first: a refusal merges with a right neighbour that this entry has written,
 * but would not see such a left one. */
static enum err apply_leases_refuse(struct change *change, const struct command_leases *command)
{
    for (uint32_t i = command->count; i-- > 0;) {
        struct command_lease lease = single(command->of[i]);
        const struct lease_found *next = i + 1 < command->count ? &command->of[i + 1] : NULL;
        if (next != NULL &&
            (next->volume == lease.volume ? next->from < lease.to : next->volume < lease.volume))
            return FAIL(ERR_INVALID, "leases are not in ascending order");
        TRY(apply_lease_refuse(change, &lease));
    }
    return OK;
}

static enum err apply_leases_closed(struct change *change, const struct command_leases *command)
{
    for (uint32_t i = 0; i < command->count; i++) {
        struct command_lease lease = single(command->of[i]);
        TRY(apply_lease_closed(change, &lease));
    }
    return OK;
}

enum err state_leases_in_state(struct lane *lane, struct state *state, struct lease_filter filter,
                               enum lease_state wanted, uint32_t max,
                               struct lease_found *out_leases, uint32_t *out_count)
{
    uint32_t count = 0;
    struct row_key prefix = row_key_numbers(TABLE_LEASE, filter.volume != 0, filter.volume, 0, 0);
    AUTO(kv_iterator) iterator = read_prefix(lane, state, NULL, &prefix);
    kv_iterator_seek(iterator, row_key_slice(&prefix));
    for (; kv_iterator_valid(iterator) && count < max; kv_iterator_next(iterator)) {
        uint64_t numbers[2];
        struct lease_row row;
        TRY(row_key_read_numbers(kv_iterator_key(iterator), TABLE_LEASE, 2, numbers));
        TRY(lease_row_decode(kv_iterator_value(iterator), &row));
        bool is_stale = row.holder == filter.holder && row.boot != filter.boot;
        if (row.state == wanted && (is_stale || !filter.by_holder))
            out_leases[count++] =
                (struct lease_found){.volume = numbers[0], .from = numbers[1], .to = row.to};
    }
    TRY(kv_iterator_error(iterator));
    *out_count = count;
    return OK;
}

DEFINE_APPLY(LEASES_REFUSE, apply_leases_refuse(change, &command->leases))
DEFINE_APPLY(LEASES_CLOSED, apply_leases_closed(change, &command->leases))
