/* The walk over all segments and the judgement of its end. */
#include "log_scan.h"
#include "base/mem.h"
#include <assert.h>
#include <inttypes.h>

enum { WINDOW_BYTES = 1 << 20 };
static_assert(WINDOW_BYTES % LOG_BLOCK_BYTES == 0);

/* The first batch of a segment, if whole. */
struct head {
    bool whole;
    bool lacks_header;
    struct log_segment_record before;
};

struct scanner {
    const struct log_source *source;
    struct log_state *state;
    struct log_scan *scan;
    struct head *heads;
    struct bytes stream; /* of the present batch */
    /* part of one segment in memory */
    uint8_t *window;
    uint32_t window_segment;
    uint64_t window_offset;
    uint64_t window_bytes;
};

static struct scanner scanner_of(const struct log_source *source)
{
    return (struct scanner){
        .source = source,
        .heads = mem_alloc_array(source->segment_count + 1, sizeof(struct head)),
        .stream = {.max = (size_t)LOG_BATCH_BLOCKS_MAX * LOG_PAYLOAD_BYTES},
        .window = mem_alloc(WINDOW_BYTES),
    };
}

static void scanner_deinit(struct scanner *scanner)
{
    mem_free(scanner->heads);
    mem_free(scanner->window);
    bytes_deinit(&scanner->stream);
}

void log_scan_deinit(struct log_scan *scan)
{
    mem_free(scan->used);
    mem_free(scan->clean);
    *scan = (struct log_scan){0};
}

/* --- blocks --- */

static uint64_t segment_bytes(const struct scanner *scanner, uint32_t segment)
{
    uint64_t bytes = scanner->source->segments[segment].bytes;
    return bytes - bytes % LOG_BLOCK_BYTES;
}

static enum err block_at(struct scanner *scanner, uint32_t segment, uint64_t offset,
                         const uint8_t **out_block)
{
    uint64_t length = segment_bytes(scanner, segment);
    assert(offset < length);
    assert(offset % LOG_BLOCK_BYTES == 0); /* so the whole block is in the window */
    if (scanner->window_segment != segment || offset < scanner->window_offset ||
        offset >= scanner->window_offset + scanner->window_bytes) {
        uint64_t bytes = length - offset < WINDOW_BYTES ? length - offset : WINDOW_BYTES;
        scanner->window_bytes = 0;
        TRY(scanner->source->read(scanner->source->context, segment, offset, bytes,
                                  scanner->window));
        scanner->window_segment = segment;
        scanner->window_offset = offset;
        scanner->window_bytes = bytes;
    }
    *out_block = scanner->window + (offset - scanner->window_offset);
    return OK;
}

static struct log_place place_of(const struct scanner *scanner, uint32_t segment, uint64_t offset)
{
    struct log_place place = {.segment = scanner->source->segments[segment].number,
                              .offset = offset};
    memcpy(place.log_id, scanner->source->log_id, LOG_ID_BYTES);
    return place;
}

static enum err check_header(struct scanner *scanner, uint32_t segment, uint64_t offset)
{
    const uint8_t *block = NULL;
    TRY(block_at(scanner, segment, offset, &block));
    return log_header_check(block, scanner->source->log_id,
                            scanner->source->segments[segment].number);
}

/* The copy of the header counts as unwritten. */
static enum err classify(struct scanner *scanner, uint32_t segment, uint64_t offset,
                         uint64_t sequence, enum log_block_kind *out_kind,
                         struct log_stamp *out_stamp)
{
    struct log_place place = place_of(scanner, segment, offset);
    const uint8_t *block = NULL;
    TRY(block_at(scanner, segment, offset, &block));
    *out_kind = log_block_classify(block, &place, sequence, out_stamp);
    if (*out_kind == LOG_BLOCK_ROTTEN &&
        offset + LOG_BLOCK_BYTES == segment_bytes(scanner, segment) &&
        log_header_check(block, place.log_id, place.segment) == OK)
        *out_kind = LOG_BLOCK_EMPTY;
    return OK;
}

/* Collect the stream of the batch at a place, as far as it is there. */
static enum err read_batch(struct scanner *scanner, uint32_t segment, uint64_t offset,
                           struct log_decoder *out_batch, bool *out_whole)
{
    bytes_clear(&scanner->stream);
    *out_batch =
        (struct log_decoder){.place = place_of(scanner, segment, offset),
                             .sequence = scanner->state != NULL ? scanner->state->sequence + 1 : 1,
                             .stream = &scanner->stream};
    enum log_batch_status status = LOG_BATCH_OPEN;
    while (status == LOG_BATCH_OPEN && out_batch->place.offset < segment_bytes(scanner, segment)) {
        const uint8_t *block = NULL;
        TRY(block_at(scanner, segment, out_batch->place.offset, &block));
        status = log_decoder_put(out_batch, block);
    }
    *out_whole = status == LOG_BATCH_WHOLE;
    return OK;
}

static void note_bad_block(struct scanner *scanner, uint32_t segment, uint64_t offset)
{
    scanner->scan->bad_block_count++;
    scanner->scan->bad_segment = scanner->source->segments[segment].number;
    scanner->scan->bad_offset = offset;
}

/* --- where segments say that others end --- */

static enum err read_head(struct scanner *scanner, uint32_t segment, struct head *out_head)
{
    uint64_t number = scanner->source->segments[segment].number;
    uint64_t length = segment_bytes(scanner, segment);
    *out_head = (struct head){0};
    if (length < LOG_HEADER_BYTES)
        return FAIL(ERR_CORRUPT, "log segment=%" PRIu64 " is shorter than its header", number);
    enum err err = check_header(scanner, segment, 0);
    if (err != ERR_CORRUPT)
        TRY(err);
    out_head->lacks_header = err != OK;
    struct log_decoder batch;
    TRY(read_batch(scanner, segment, LOG_HEADER_BYTES, &batch, &out_head->whole));
    /* A batch proves by itself where it belongs. Without one, only the copy of the header tells a
     * spare from a segment that has lost all its contents. */
    if (!out_head->whole && out_head->lacks_header)
        return check_header(scanner, segment, length - LOG_HEADER_BYTES);
    if (!out_head->whole)
        return OK;
    struct slice stream = bytes_slice(&scanner->stream);
    struct log_record record;
    bool sound = log_record_decode(&stream, &record, NULL) == OK &&
                 log_record_decode(&stream, &record, NULL) == OK &&
                 record.type == LOG_RECORD_SEGMENT &&
                 log_segment_record_decode(&record, &out_head->before) == OK;
    out_head->whole = sound;
    return OK;
}

/* The segment that goes on where `segment` ended: the last one that says so, since an earlier
 * one may be left over from a torn end. source->segment_count: none. */
static uint32_t successor(const struct scanner *scanner, uint32_t segment)
{
    uint32_t count = scanner->source->segment_count;
    for (uint32_t i = count; i > segment + 1; i--) {
        const struct head *head = &scanner->heads[i - 1];
        if (head->whole && head->before.segment == scanner->source->segments[segment].number)
            return i - 1;
    }
    return count;
}

/* --- the end --- */

static enum err rotten(struct scanner *scanner, uint32_t segment, uint64_t offset,
                       const char *reason)
{
    assert(reason != NULL); /* it ends the walk */
    scanner->scan->end = LOG_END_ROTTEN;
    scanner->scan->segment = scanner->source->segments[segment].number;
    scanner->scan->offset = offset;
    scanner->scan->reason = reason;
    return OK;
}

/* Why a block behind the first batch that is not whole, which has `sequence`, proves damage;
 * NULL: it may be what a crash left. */
static const char *damage_of(enum log_block_kind kind, const struct log_stamp *stamp,
                             uint64_t sequence)
{
    switch (kind) {
    case LOG_BLOCK_EMPTY:
    case LOG_BLOCK_TORN:
        return NULL;
    case LOG_BLOCK_ROTTEN:
        return "a fully written block has since changed";
    case LOG_BLOCK_VALID:
        break;
    }
    if (stamp->sequence < sequence)
        return "a block belongs to an earlier batch";
    if (stamp->durable_sequence >= sequence)
        return "a later batch records it as durable";
    if (stamp->sequence >= sequence + LOG_IN_FLIGHT_MAX)
        return "a later batch was written after it was durable";
    return NULL;
}

/* Judge everything from the place where the intact log ends. */
static enum err judge_end(struct scanner *scanner, uint32_t segment, uint64_t offset)
{
    assert(scanner->scan->reason == NULL); /* I5: it would overwrite the finding of damage */
    const struct log_source *source = scanner->source;
    struct log_scan *scan = scanner->scan;
    uint64_t sequence = scanner->state->sequence + 1;
    /* Had the next batch been written in full, its parity would have made up for one block. */
    bool excuses_block = scanner->state->promises_parity;
    if (offset == LOG_HEADER_BYTES)
        scan->used[segment] = false; /* nothing in it was ever acknowledged */
    scan->end = LOG_END_CLEAN;
    scan->segment = source->segments[segment].number;
    scan->offset = offset;
    for (uint32_t i = segment; i < source->segment_count; i++) {
        bool clean = true, is_sound = !scanner->heads[i].lacks_header;
        uint64_t at = i == segment ? offset : LOG_HEADER_BYTES;
        for (; at < segment_bytes(scanner, i); at += LOG_BLOCK_BYTES) {
            enum log_block_kind kind;
            struct log_stamp stamp = {0};
            TRY(classify(scanner, i, at, sequence, &kind, &stamp));
            if (kind == LOG_BLOCK_ROTTEN && excuses_block) {
                note_bad_block(scanner, i, at);
                excuses_block = is_sound = false;
                continue;
            }
            const char *reason = damage_of(kind, &stamp, sequence);
            bool own = kind == LOG_BLOCK_VALID && stamp.sequence == sequence;
            if (own && i == segment && at - stamp.block * (uint64_t)LOG_BLOCK_BYTES != offset)
                reason = "one of its blocks is misplaced";
            if (kind == LOG_BLOCK_ROTTEN) /* this one is what an operator looks for */
                return rotten(scanner, i, at, reason);
            if (reason != NULL)
                return rotten(scanner, segment, offset, reason);
            clean &= kind == LOG_BLOCK_EMPTY;
        }
        scan->clean[i] = clean && is_sound && !scan->used[i];
        if (!clean)
            scan->end = LOG_END_TORN;
    }
    return OK;
}

/* --- the walk --- */

/* Take the batch at a place; *out_taken false: the intact log ends before it. */
static enum err take_batch(struct scanner *scanner, uint32_t segment, uint64_t offset, bool first,
                           bool *out_taken)
{
    struct log_decoder decoded;
    bool whole = false;
    *out_taken = false;
    TRY(read_batch(scanner, segment, offset, &decoded, &whole));
    if (!whole)
        return OK;
    struct log_stamp stamp = decoded.stamp;
    uint64_t expected = scanner->state->sequence + 1;
    bool in_order = first ? stamp.sequence >= expected : stamp.sequence == expected;
    if (!in_order)
        return rotten(scanner, segment, offset, "a batch is out of order");
    struct log_batch batch = {.sequence = stamp.sequence,
                              .segment = scanner->source->segments[segment].number,
                              .offset = offset,
                              .block_count = stamp.block_count,
                              .flags = stamp.flags,
                              .has_lost_block = decoded.lost != 0,
                              .stream = bytes_slice(&scanner->stream)};
    enum err err = log_state_batch(scanner->state, &batch);
    if (err == ERR_CORRUPT)
        return rotten(scanner, segment, offset, "a batch is inconsistent with earlier batches");
    TRY(err);
    if (decoded.is_rotten)
        note_bad_block(scanner, segment, offset + (uint64_t)(decoded.lost - 1) * LOG_BLOCK_BYTES);
    *out_taken = true;
    return OK;
}

/* All batches of a segment up to `limit`. *out_end is where they end. */
static enum err walk_segment(struct scanner *scanner, uint32_t segment, uint64_t limit,
                             uint64_t *out_end)
{
    bool taken = true;
    uint64_t offset = LOG_HEADER_BYTES;
    scanner->scan->used[segment] = true;
    while (taken && offset < limit && scanner->scan->reason == NULL) {
        TRY(take_batch(scanner, segment, offset, offset == LOG_HEADER_BYTES, &taken));
        if (taken)
            offset = scanner->state->end;
    }
    *out_end = offset;
    return OK;
}

/* Where the log begins: in the last segment that says that none was before it, else in the
 * oldest one, whose predecessors were cut. */
static uint32_t first_segment(const struct scanner *scanner)
{
    uint32_t first = 0;
    for (uint32_t i = 0; i < scanner->source->segment_count; i++)
        if (scanner->heads[i].whole && scanner->heads[i].before.segment == 0)
            first = i;
    return first;
}

static enum err walk(struct scanner *scanner, uint32_t segment)
{
    uint32_t count = scanner->source->segment_count;
    for (;;) {
        uint32_t next = successor(scanner, segment);
        uint64_t limit = segment_bytes(scanner, segment);
        if (next < count)
            limit = scanner->heads[next].before.end;
        if (limit > segment_bytes(scanner, segment))
            return rotten(scanner, segment, segment_bytes(scanner, segment),
                          "the segment is truncated");
        uint64_t end = LOG_HEADER_BYTES;
        TRY(walk_segment(scanner, segment, limit, &end));
        if (scanner->scan->reason != NULL)
            return OK;
        if (next == count || end < limit)
            return judge_end(scanner, segment, end);
        if (end > limit)
            return rotten(scanner, segment, limit,
                          "the next segment records an earlier end for this one");
        segment = next;
    }
}

static enum err scan_all(struct scanner *scanner)
{
    const struct log_source *source = scanner->source;
    for (uint32_t i = 0; i < source->segment_count; i++) {
        scanner->scan->segment = source->segments[i].number;
        TRY(read_head(scanner, i, &scanner->heads[i]));
        if (scanner->heads[i].lacks_header)
            note_bad_block(scanner, i, 0);
    }
    if (source->segment_count == 0)
        return OK;
    return walk(scanner, first_segment(scanner));
}

enum err log_scan(const struct log_source *source, struct log_state *state,
                  struct log_scan *out_scan)
{
    assert(state->segment_count == 0);
    *out_scan =
        (struct log_scan){.used = mem_alloc_array(source->segment_count + 1, sizeof(bool)),
                          .clean = mem_alloc_array(source->segment_count + 1, sizeof(bool))};
    AUTO_VALUE(scanner) scanner = scanner_of(source);
    scanner.state = state;
    scanner.scan = out_scan;
    enum err err = scan_all(&scanner);
    if (err != OK) {
        uint64_t segment = out_scan->segment;
        log_scan_deinit(out_scan);
        out_scan->segment = segment;
    }
    return err;
}

/* --- salvage --- */

struct salvage {
    uint64_t group;
    log_sighting_fn *visit;
    void *context;
    uint64_t term, index; /* of the last entry of the log so far; the term is 0 after damage */
    bool has_ended;
};

static void salvage_records(struct salvage *salvage, struct slice stream, struct log_location place)
{
    struct log_sighting entry = {.place = place};
    const struct log_record *record = &entry.record;
    while (stream.bytes > 0 && !salvage->has_ended) {
        if (log_record_decode(&stream, &entry.record, NULL) != OK) {
            salvage->term = 0;
            return;
        }
        bool is_truncation = record->type == LOG_RECORD_TRUNCATE;
        if (record->group != salvage->group || (record->type != LOG_RECORD_ENTRY &&
                                                record->type != LOG_RECORD_GROUP && !is_truncation))
            continue;
        entry.previous_term = salvage->index + 1 == record->index ? salvage->term : 0;
        if (record->type == LOG_RECORD_ENTRY)
            salvage->has_ended = !salvage->visit(salvage->context, &entry);
        salvage->term = record->term;
        salvage->index = record->index - is_truncation;
    }
}

static enum err salvage_segment(struct scanner *scanner, struct salvage *salvage, uint32_t segment,
                                uint64_t offset)
{
    uint32_t next = successor(scanner, segment);
    uint64_t limit = segment_bytes(scanner, segment);
    if (next < scanner->source->segment_count && scanner->heads[next].before.end < limit)
        limit = scanner->heads[next].before.end;
    salvage->term = 0; /* a segment begins by repeating it */
    while (offset < limit && !salvage->has_ended) {
        struct log_location place = {scanner->source->segments[segment].number, offset};
        struct log_decoder batch;
        bool is_whole = false;
        TRY(read_batch(scanner, segment, offset, &batch, &is_whole));
        salvage_records(salvage, bytes_slice(&scanner->stream), place);
        if (!is_whole)
            salvage->term = 0; /* the rest may have had a truncation */
        offset += (is_whole ? batch.stamp.block_count : 1) * (uint64_t)LOG_BLOCK_BYTES;
    }
    return OK;
}

enum err log_salvage(const struct log_source *source, uint64_t group, struct log_location from,
                     log_sighting_fn *visit, void *context)
{
    AUTO_VALUE(scanner) scanner = scanner_of(source);
    struct salvage salvage = {.group = group, .visit = visit, .context = context};
    /* Blocks prove by themselves where they belong, so a damaged header does not matter. */
    for (uint32_t i = 0; i < source->segment_count; i++) {
        enum err err = read_head(&scanner, i, &scanner.heads[i]);
        if (err != ERR_CORRUPT && err != ERR_MISMATCH)
            TRY(err);
    }
    for (uint32_t i = 0; i < source->segment_count; i++) {
        uint64_t number = source->segments[i].number;
        uint64_t offset = number == from.segment ? from.offset - from.offset % LOG_BLOCK_BYTES : 0;
        if (number >= from.segment)
            TRY(salvage_segment(&scanner, &salvage, i, offset > 0 ? offset : LOG_HEADER_BYTES));
    }
    return OK;
}
