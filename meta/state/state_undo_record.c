/* Making undo records and held rows; see state_cut.h.
 *
 * A record has the state before the first change of its generation, and a stamp as in
 * meta/retained.h. Aliases read those of a key's current row, and a return to a point reads those
 * of its versions. Without versioning, one record serves both. */
#include "state_cut.h"

enum { SEQUENCE_BITS = 15, HELD_SPREAD = 1 << 30 };

enum err version_find_by_id(struct change *change, uint64_t bucket_id, struct slice key,
                            uint64_t id, struct version *out_version, struct row_key *out_at)
{
    struct version_ref ref = version_ref_of_id(id);
    TRY(version_find(change, bucket_id, key, &ref, out_version, out_at));
    out_version->exists &= version_row_id(&out_version->row) == id;
    return OK;
}

static uint64_t add_copy(struct change *change, uint64_t bucket_id,
                         const struct version_row *source, uint64_t generation,
                         struct retained_stamp stamp, struct preserved_index_row indexed)
{
    struct version_row row = *source;
    row.stamp = retained_stamp_encode(retained_stamp_free(change, bucket_id, indexed.key, stamp));
    row.generation = point_generation(generation);
    row.upload_id = source->stamp; /* see object_source_stamp */
    row.replication.status = REPLICATION_NONE;
    if (stamp.is_shared)
        version_row_detach(&row);
    (void)change_check(change, preserved_add(change, bucket_id, indexed.key, source, row, indexed));
    return row.stamp;
}

/* The counter spreads the versions of one key, of which a generation can change any number, over
 * `spread` milliseconds. */
static struct retained_stamp stamp_of_version(const struct change *change, uint64_t generation,
                                              uint64_t spread)
{
    uint64_t counter = change->applied.stamp;
    return (struct retained_stamp){.is_removed = true,
                                   .time_ms = generation + (counter >> SEQUENCE_BITS) % spread,
                                   .sequence = (uint16_t)(counter & INT16_MAX)};
}

uint64_t held_row_add(struct change *change, uint64_t bucket_id, struct slice key,
                      const struct version_row *row)
{
    return add_copy(change, bucket_id, row, GENERATION_HELD,
                    stamp_of_version(change, GENERATION_HELD, HELD_SPREAD),
                    (struct preserved_index_row){.key = key, .kind = PRESERVED_HELD});
}

/* Zero if there is none. */
static struct recorded_row read_recorded(struct change *change, const struct row_key *at)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct recorded_row row;
    return CHANGE_READ(change, at, recorded_row, &value, &row) == OK ? row
                                                                     : (struct recorded_row){0};
}

bool undo_is_recorded(struct change *change, uint64_t bucket_id, struct slice key, uint64_t id)
{
    if (change->applied.cuts.recording == 0)
        return true;
    struct row_key at = row_key_recorded(bucket_id, key, id);
    return read_recorded(change, &at).generation >= change->applied.cuts.recording;
}

bool undo_has_key(struct change *change, uint64_t bucket_id, struct slice key)
{
    struct row_key at = row_key_recorded(bucket_id, key, 0);
    if (read_recorded(change, &at).count > 0)
        return true;
    at = row_key_recorded(bucket_id, key, RECORDED_CURRENT);
    return read_recorded(change, &at).count > 0;
}

static void record(struct change *change, uint64_t bucket_id, struct slice key, uint64_t id,
                   const struct version_row *row, struct retained_stamp stamp)
{
    const struct version_row absence = {
        .stamp = id != RECORDED_CURRENT ? id : 0, .is_marker = true, .layout = LAYOUT_INLINE};
    struct row_key at = row_key_recorded(bucket_id, key, id);
    struct recorded_row before = read_recorded(change, &at);
    struct recorded_row after = {change->applied.cuts.recording, before.count + 1};
    struct preserved_index_row indexed = {.key = key,
                                          .kind = row != NULL ? PRESERVED_UNDO : PRESERVED_ABSENCE,
                                          .id = id,
                                          .previous = before.generation};
    assert(after.generation > before.generation); /* I467 */
    (void)add_copy(change, bucket_id, row != NULL ? row : &absence, after.generation, stamp,
                   indexed); /* the index has its stamp */
    CHANGE_WRITE(change, &at, recorded_row, &after);
}

static bool has_versions(struct change *change, uint64_t bucket_id)
{
    enum bucket_versioning versioning = VERSIONING_NEVER;
    return bucket_versioning(change, bucket_id, &versioning) == OK &&
           versioning != VERSIONING_NEVER;
}

enum err undo_record_version(struct change *change, uint64_t bucket_id, struct slice key,
                             uint64_t id)
{
    if (undo_is_recorded(change, bucket_id, key, id))
        return change->broken;
    uint64_t generation = change->applied.cuts.recording;
    AUTO_VALUE(version) version = {.exists = false};
    struct row_key at;
    TRY(version_find_by_id(change, bucket_id, key, id, &version, &at));
    record(change, bucket_id, key, id, version.exists ? &version.row : NULL,
           id != 0 || has_versions(change, bucket_id)
               ? stamp_of_version(change, generation, UNDO_STAMP_SPREAD)
               : (struct retained_stamp){.time_ms = generation});
    return change->broken;
}

void undo_record_current(struct change *change, uint64_t bucket_id, struct slice key,
                         const struct version_row *row)
{
    uint64_t generation = change->applied.cuts.recording;
    if (generation != 0 && has_versions(change, bucket_id) &&
        !undo_is_recorded(change, bucket_id, key, RECORDED_CURRENT))
        record(change, bucket_id, key, RECORDED_CURRENT, row,
               (struct retained_stamp){.time_ms = generation, .is_shared = true});
}

void undo_note_drop(struct change *change, uint64_t bucket_id, const struct row_key *index)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct preserved_index_row indexed;
    if (CHANGE_READ(change, index, preserved_index_row, &value, &indexed) != OK ||
        indexed.kind == PRESERVED_COPY || indexed.kind == PRESERVED_HELD)
        return;
    struct row_key at = row_key_recorded(bucket_id, indexed.key, indexed.id);
    struct recorded_row row = read_recorded(change, &at);
    if (row.count-- > 1)
        CHANGE_WRITE(change, &at, recorded_row, &row);
    else
        change_delete(change, &at);
}
