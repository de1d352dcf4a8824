/* See replication_rows.h. */
#include "replication_rows.h"

#include "row_codec.h"

/* --- clock stamps --- */

#define CLOCK_EPOCH_MS UINT64_C(1577836800000)
enum { CLOCK_TIME_SHIFT = CLOCK_SITE_BITS + CLOCK_COUNTER_BITS };
/* In 2089. A clock that is set later still leaves 2^35 stamps. */
#define CLOCK_TIME_MAX ((STAMP_CLOCK >> CLOCK_TIME_SHIFT) - (UINT64_C(1) << 30))

uint64_t clock_stamp_of_ms(uint64_t wall_ms)
{
    uint64_t time = wall_ms > CLOCK_EPOCH_MS ? wall_ms - CLOCK_EPOCH_MS : 0;
    return STAMP_CLOCK | (time < CLOCK_TIME_MAX ? time : CLOCK_TIME_MAX) << CLOCK_TIME_SHIFT;
}

uint64_t clock_stamp_ms(uint64_t stamp)
{
    return stamp >= STAMP_CLOCK ? CLOCK_EPOCH_MS + ((stamp - STAMP_CLOCK) >> CLOCK_TIME_SHIFT) : 0;
}

/* --- keys --- */

struct row_key row_key_queue(uint64_t bucket_id, uint64_t link_id, bool has_failed)
{
    struct row_key key = row_key_2(TABLE_PENDING_QUEUE, bucket_id, link_id);
    key.data[key.bytes++] = has_failed;
    return key;
}

struct row_key row_key_queued(uint64_t bucket_id, uint64_t link_id, bool has_failed,
                              struct queue_position position)
{
    struct row_key key = row_key_queue(bucket_id, link_id, has_failed);
    const uint64_t big[] = {__builtin_bswap64(position.queued_ms),
                            __builtin_bswap64(position.sequence)};
    memcpy(key.data + key.bytes, big, sizeof big);
    key.bytes += sizeof big;
    return key;
}

enum err row_key_read_queued(struct slice key, uint64_t *out_link_id,
                             struct queue_position *out_position)
{
    struct decoder in = decoder_of(key);
    (void)decode_raw(&in, 1 + sizeof(uint64_t)); /* the table and the bucket */
    *out_link_id = decode_key_u64(&in);
    (void)decode_key_u8(&in); /* which of its queues */
    out_position->queued_ms = decode_key_u64(&in);
    out_position->sequence = decode_key_u64(&in);
    return decode_finish(&in, "key of a queued version");
}

/* --- fields --- */

struct replicated_version replicated_version_of(const struct object *object)
{
    return (struct replicated_version){.stamp = object->stamp,
                                       .has_id = object->has_id,
                                       .is_marker = object->is_marker,
                                       .modified_ms = object->modified_ms,
                                       .renamed_ms = object->renamed_ms,
                                       .bytes = object->bytes,
                                       .etag = object->etag,
                                       .lock = object->lock,
                                       .clocks = object->replication.clocks};
}

void codec_replicated_version(struct codec *codec, struct replicated_version *version)
{
    codec_number(codec, &version->stamp, INT64_MAX);
    CODEC_NUMBER(codec, version->has_id, 1);
    CODEC_NUMBER(codec, version->is_marker, 1);
    codec_number(codec, &version->modified_ms, INT64_MAX);
    codec_number(codec, &version->renamed_ms, INT64_MAX);
    codec_number(codec, &version->bytes, INT64_MAX);
    codec_etag(codec, &version->etag);
    codec_lock(codec, &version->lock);
    codec_version_clocks(codec, &version->clocks);
}

void codec_version_bases(struct codec *codec, struct version_bases *bases)
{
    codec_number(codec, &bases->stamp, INT64_MAX);
    codec_count(codec, &bases->count, VERSION_BASES_MAX, 4);
    for (uint32_t i = 0; i < bases->count; i++) {
        struct version_base *base = &bases->of[i];
        codec_slice(codec, &base->key, META_KEY_BYTES_MAX);
        codec_number(codec, &base->first, INT64_MAX);
        codec_number(codec, &base->last, INT64_MAX);
    }
}

static void walk_bases_if(struct codec *codec, bool are_present, struct version_bases *bases)
{
    if (are_present)
        codec_version_bases(codec, bases);
    else if (codec_reading(codec))
        *bases = (struct version_bases){0};
    if (are_present && bases->count == 0)
        codec_fail(codec);
}

void codec_queue_position(struct codec *codec, struct queue_position *position)
{
    codec_number(codec, &position->queued_ms, UINT64_MAX);
    codec_number(codec, &position->sequence, UINT64_MAX);
}

void codec_replication_peer(struct codec *codec, struct replication_peer *peer)
{
    codec_u64(codec, &peer->id);
    codec_u64(codec, &peer->incarnation);
}

void codec_replication_backlog(struct codec *codec, struct replication_backlog *backlog)
{
    codec_number(codec, &backlog->versions, UINT64_MAX);
    codec_number(codec, &backlog->bytes, UINT64_MAX);
    codec_number(codec, &backlog->failed, UINT64_MAX);
}

void codec_version_id(struct codec *codec, struct version_ref *ref)
{
    uint64_t id = codec_reading(codec) ? 0 : version_ref_id(ref);
    codec_number(codec, &id, INT64_MAX);
    if (codec_reading(codec))
        *ref = version_ref_of_id(id);
}

void codec_replication_item(struct codec *codec, struct replication_item *item)
{
    codec_slice(codec, &item->key, META_KEY_BYTES_MAX);
    codec_version_id(codec, &item->ref);
    codec_number(codec, &item->counter, UINT64_MAX);
    codec_queue_position(codec, &item->position);
    codec_number(codec, &item->bytes, UINT64_MAX);
    CODEC_NUMBER(codec, item->may_exist, 1);
    codec_slice(codec, &item->reason, REPLICATION_REASON_BYTES_MAX);
    bool has_bases = !codec_reading(codec) && item->bases.count > 0;
    bool has_cut = !codec_reading(codec) && item->cut != CUT_NONE;
    bool is_held = !codec_reading(codec) && item->held_stamp != 0;
    CODEC_FLAGS(codec, &item->is_deletion, &item->is_received, &has_bases, &has_cut, &is_held,
                &item->causes.is_edited, &item->causes.is_undone, &item->is_early);
    codec_nonzero_if(codec, has_cut, &item->cut);
    codec_nonzero_if(codec, is_held, &item->held_stamp);
    if (has_cut)
        codec_number(codec, &item->serial, UINT64_MAX);
    walk_bases_if(codec, has_bases, &item->bases);
    if (item->is_deletion)
        codec_replicated_version(codec, &item->deleted);
}

/* --- rows --- */

/* They are 0 below FEATURE_ORDERED_DELETIONS. */
static bool counts_deletions(const struct links_row *row)
{
    for (uint32_t i = 0; i < row->count; i++) {
        if (row->of[i].backlog.deletions != 0 || row->of[i].unsent_deleted != 0 ||
            row->of[i].ended_skip_ms != 0)
            return true;
    }
    return false;
}

static void walk_links_row(struct codec *codec, struct links_row *row)
{
    codec_number(codec, &row->sequence, UINT64_MAX);
    bool has_counts = !codec_reading(codec) && counts_deletions(row);
    CODEC_FLAGS(codec, &row->has_orphans, &has_counts);
    codec_count(codec, &row->count, REPLICATION_LINKS_MAX, 4 * sizeof(uint64_t));
    for (uint32_t i = 0; i < row->count; i++) {
        struct link_state *link = &row->of[i];
        codec_u64(codec, &link->id);
        codec_u64(codec, &link->selection);
        codec_number(codec, &link->pass, UINT64_MAX);
        CODEC_NUMBER(codec, link->phase, COPY_TOMBSTONES);
        codec_slice(codec, &link->cursor_key, META_KEY_BYTES_MAX);
        codec_number(codec, &link->cursor_id, UINT64_MAX);
        codec_replication_peer(codec, &link->peer);
        codec_replication_backlog(codec, &link->backlog);
        codec_slice(codec, &link->error, REPLICATION_REASON_BYTES_MAX);
        codec_number(codec, &link->error_ms, UINT64_MAX);
        if (has_counts) {
            codec_number(codec, &link->backlog.deletions, UINT64_MAX);
            codec_number(codec, &link->unsent_deleted, UINT64_MAX);
            codec_number(codec, &link->ended_skip_ms, UINT64_MAX);
        }
    }
    if (has_counts && !counts_deletions(row))
        codec_fail(codec);
}

static void walk_pending_version_row(struct codec *codec, struct pending_version_row *row)
{
    codec_count(codec, &row->count, REPLICATION_LINKS_MAX, sizeof(uint64_t));
    for (uint32_t i = 0; i < row->count; i++) {
        struct pending_mark *mark = &row->marks[i];
        codec_u64(codec, &mark->link_id);
        codec_queue_position(codec, &mark->position);
        codec_number(codec, &mark->counter, UINT64_MAX);
        codec_number(codec, &mark->bytes, UINT64_MAX);
        CODEC_NUMBER(codec, mark->may_exist, 1);
        codec_slice(codec, &mark->reason, REPLICATION_REASON_BYTES_MAX);
        if (position_has_generation(mark->position))
            codec_number(codec, &mark->time_ms, UINT64_MAX);
    }
    bool has_bases = !codec_reading(codec) && row->bases.count > 0;
    bool is_held = row->held.cut != 0;
    bool has_estimate = !codec_reading(codec) && row->arrival_ms != 0;
    CODEC_FLAGS(codec, &row->has_tombstone, &row->is_received, &has_bases, &row->is_gone, &is_held,
                &row->causes.is_edited, &row->causes.is_undone, &has_estimate);
    codec_nonzero_if(codec, has_estimate, &row->arrival_ms);
    codec_nonzero_if(codec, is_held, &row->held.cut);
    if (is_held) {
        codec_u64(codec, &row->held.link_id);
        codec_number(codec, &row->held.counter, UINT64_MAX);
        codec_number(codec, &row->held.stamp, INT64_MAX);
        codec_version_bases(codec, &row->held.bases);
    }
    walk_bases_if(codec, has_bases, &row->bases);
    if (row->has_tombstone) {
        codec_replicated_version(codec, &row->tombstone);
        codec_queue_position(codec, &row->tombstone_position);
    }
}

static void walk_queued_row(struct codec *codec, struct queued_row *row)
{
    codec_slice(codec, &row->key, META_KEY_BYTES_MAX);
    codec_number(codec, &row->id, UINT64_MAX);
    codec_last_number(codec, &row->time_ms);
}

#define DEFINE_ROW(type) DEFINE_ROW_CODEC(type, walk_##type)
REPLICATION_ROW_TYPES(DEFINE_ROW)
