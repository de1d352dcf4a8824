/* The drives' indexes, which a survey reads but never trusts: as hints where a block is, and to
 * compare them with the segments. Format: docs/internals/formats/drives.md#index. */
#include "survey_table.h"

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "index_rows.h"
#include "kv/parity.h"

/* --- rows --- */

struct lookup {
    struct drive_survey *drive;
    struct shard_key key;
    struct place *place;     /* NULL: only the segment is wanted */
    struct segment_row *row; /* NULL: not wanted. Without `place`, its number is given */
    /* ERR_NOT_FOUND: no such row, or no index. ERR_CORRUPT: the index is unreadable, and counts as
     * absent from now on. */
    enum err err;
};

struct lookups {
    struct lookup *of;
    uint32_t count;
};

static char *index_path(const struct drive_survey *drive)
{
    char id[2 * sizeof drive->id.bytes + 1];
    text_hex(slice_of(drive->id.bytes, sizeof drive->id.bytes), id);
    return mem_format("%s/index/%s", drive->directory, id);
}

static enum err read_rows(struct lane *lane, struct lookup *lookup)
{
    struct drive_survey *drive = lookup->drive;
    if (drive->index_state == INDEX_ABSENT)
        return ERR_NOT_FOUND;
    if (drive->index_state == INDEX_UNTRIED) {
        AUTO_STRING path = index_path(drive);
        enum err err = kv_open(drive->survey->options.indexes, lane, path, &(struct kv_options){0},
                               &drive->index_store);
        drive->index_state = err == ERR_NOT_FOUND ? INDEX_ABSENT : INDEX_OPEN;
        TRY(err);
    }
    if (lookup->place != NULL)
        TRY(get_place_in(lane, drive->index_store, &lookup->key, lookup->place));
    if (lookup->row == NULL)
        return OK;
    AUTO_VALUE(bytes) key = {.max = KEY_BYTES_MAX};
    AUTO_VALUE(bytes) value = {.max = ROW_BYTES_MAX};
    encode_segment_key(&key, lookup->place != NULL ? lookup->place->segment : lookup->row->segment);
    TRY(kv_get(lane, drive->index_store, bytes_slice(&key), &value));
    return decode_segment_row(bytes_slice(&key), bytes_slice(&value), lookup->row);
}

static void lookup_job(struct lane *lane, void *argument)
{
    const struct lookups *lookups = argument;
    for (struct lookup *lookup = lookups->of; lookup < lookups->of + lookups->count; lookup++) {
        lookup->err = read_rows(lane, lookup);
        if (lookup->err != OK && lookup->err != ERR_NOT_FOUND) {
            lookup->err = ERR_CORRUPT;
            lookup->drive->index_state = INDEX_ABSENT;
        }
    }
}

/* The server discards a store that it has marked as damaged. */
static bool may_have_index(struct io *io, const struct drive_survey *drive)
{
    AUTO_STRING marker = mem_format("%s/index/damaged", drive->directory);
    return drive->survey->options.indexes != NULL && drive->identified &&
           io_stat(io, marker, &(struct file_info){0}) != OK;
}

static enum err look_up_all(struct io *io, struct survey *survey, struct lookups lookups)
{
    for (uint32_t i = 0; i < lookups.count; i++) {
        struct drive_survey *drive = lookups.of[i].drive;
        if (drive->index_state == INDEX_UNTRIED && !may_have_index(io, drive))
            drive->index_state = INDEX_ABSENT;
    }
    if (survey->index_lane == NULL)
        TRY(lane_new(io, "survey-index", 1, &survey->index_lane));
    return lane_run(io, survey->index_lane, lookup_job, &lookups);
}

static enum err look_up(struct io *io, struct lookup lookup)
{
    TRY(look_up_all(io, lookup.drive->survey, (struct lookups){&lookup, 1}));
    return lookup.err;
}

/* NULL: not given. */
static struct drive_survey *drive_of_slot(struct survey *survey, const struct volume *volume,
                                          uint32_t slot)
{
    if (volume == NULL || slot >= (uint32_t)volume->data_shards + volume->parity_shards)
        return NULL;
    for (uint32_t i = 0; i < survey->drive_count; i++) {
        struct drive_survey *drive = &survey->drives[i];
        if (drive->identified && drive_id_equal(&drive->id, &volume->slots[slot]))
            return drive;
    }
    return NULL;
}

/* --- hints --- */

static void add_segment(struct drive_survey *drive, const struct segment_row *row)
{
    ARRAY_GROW(drive->segments, drive->segment_count, drive->segment_capacity);
    uint32_t at = drive->segment_count++;
    for (; at > 0 && drive->segments[at - 1].number > row->segment; at--)
        drive->segments[at] = drive->segments[at - 1];
    drive->segments[at] = (struct survey_segment){.number = row->segment, .known = true};
    memcpy(drive->segments[at].nonce, row->nonce, RECORD_NONCE_BYTES);
}

/* A mark in the row is ignored, because the record's checksums decide. */
static void add_hint(struct survey *survey, const struct lookup *lookup)
{
    const struct place *place = lookup->place;
    struct survey_shard shard = {.block = lookup->key.block,
                                 .segment = place->segment,
                                 .place = (uint32_t)(place->offset / RECORD_ALIGN_BYTES),
                                 .payload_bytes = place->payload_bytes,
                                 .block_bytes = place->block_bytes,
                                 .unit_bytes = place->unit_bytes,
                                 .drive = (uint16_t)lookup->drive->index,
                                 .slot = lookup->key.slot,
                                 .data_shards = place->data_shards,
                                 .parity_shards = place->parity_shards,
                                 .kind = (uint8_t)place->kind,
                                 .flags = SHARD_HINT};
    add_segment(lookup->drive, lookup->row);
    (void)survey_add(survey, &shard); /* without room, the shard is missing */
}

void survey_look_up(struct io *io, struct survey *survey, struct block_id id,
                    const struct volume *volume)
{
    struct place places[META_SHARDS_MAX];
    struct segment_row rows[META_SHARDS_MAX];
    struct lookup lookups[META_SHARDS_MAX];
    uint32_t count = 0;
    survey_clear(survey);
    for (uint32_t slot = 0; slot < META_SHARDS_MAX; slot++) {
        struct drive_survey *drive = drive_of_slot(survey, volume, slot);
        if (drive != NULL)
            lookups[count++] = (struct lookup){
                drive, {id, (uint8_t)slot}, .place = &places[slot], .row = &rows[slot]};
    }
    if (look_up_all(io, survey, (struct lookups){lookups, count}) != OK)
        return;
    for (uint32_t i = 0; i < count; i++) {
        if (lookups[i].err == OK)
            add_hint(survey, &lookups[i]);
    }
}

/* --- the comparison --- */

/* Of one shard on one drive. */
struct comparison {
    struct drive_survey *drive;
    const struct survey_block *block;
    uint8_t slot;
    bool is_live;
    survey_index_fn *found;
    void *context;
};

static uint64_t offset_of(const struct survey_shard *shard)
{
    return (uint64_t)shard->place * RECORD_ALIGN_BYTES;
}

static const struct survey_shard *next_record(const struct comparison *comparison, uint32_t *cursor)
{
    const struct survey *survey = comparison->drive->survey;
    while (*cursor < comparison->block->count) {
        const struct survey_shard *shard = &survey->shards[comparison->block->first + (*cursor)++];
        if (shard->drive == comparison->drive->index && shard->slot == comparison->slot)
            return shard;
    }
    return NULL;
}

static void report(const struct comparison *comparison, enum survey_index_fault fault,
                   uint64_t segment, uint64_t offset)
{
    AUTO_STRING file = survey_segment_path(comparison->drive, segment);
    struct survey_index_finding finding = {.fault = fault,
                                           .directory = comparison->drive->directory,
                                           .block = comparison->block->id,
                                           .slot = comparison->slot,
                                           .file = file,
                                           .offset = offset};
    comparison->found(comparison->context, &finding);
}

/* A start scans each segment from its watermark, and all of one that the index does not know. */
static enum err is_scanned_at_start(struct io *io, struct drive_survey *drive,
                                    const struct survey_shard *shard, bool *out_is_scanned)
{
    struct segment_row row = {.segment = shard->segment};
    enum err err = look_up(io, (struct lookup){drive, .row = &row});
    if (err != ERR_NOT_FOUND)
        TRY(err);
    *out_is_scanned = err == ERR_NOT_FOUND || (!row.sealed && offset_of(shard) >= row.watermark);
    return OK;
}

static enum err compare(struct io *io, const struct comparison *comparison)
{
    struct drive_survey *drive = comparison->drive;
    struct place place;
    enum err err = look_up(
        io, (struct lookup){drive, {comparison->block->id, comparison->slot}, .place = &place});
    if (err != ERR_NOT_FOUND)
        TRY(err);
    bool has_row = err == OK;
    const struct survey_shard *named = NULL, *intact = NULL, *shard = NULL;
    for (uint32_t cursor = 0; (shard = next_record(comparison, &cursor)) != NULL;) {
        if (has_row && shard->segment == place.segment && offset_of(shard) == place.offset)
            named = shard;
    }
    if (named != NULL && (named->flags & SHARD_BAD) == 0) {
        if (place.bad)
            report(comparison, SURVEY_INDEX_FALSE_MARK, place.segment, place.offset);
        return OK;
    }
    if (!comparison->is_live)
        return OK;
    for (uint32_t cursor = 0; (shard = next_record(comparison, &cursor)) != NULL;) {
        bool is_scanned = false;
        if ((shard->flags & SHARD_BAD) != 0)
            continue;
        TRY(is_scanned_at_start(io, drive, shard, &is_scanned));
        if (is_scanned)
            return OK;
        intact = shard;
    }
    if (intact != NULL)
        report(comparison, SURVEY_INDEX_NO_ROW, intact->segment, offset_of(intact));
    else if (has_row && named == NULL && !place.bad)
        report(comparison, SURVEY_INDEX_NO_RECORD, place.segment, place.offset);
    return OK;
}

static enum err check_shard(struct io *io, const struct comparison *comparison)
{
    enum err err = compare(io, comparison);
    struct drive_survey *drive = comparison->drive;
    if (err != ERR_CORRUPT)
        TRY(err);
    if (err == OK && (drive->index_store == NULL || drive->has_bad_index_sector ||
                      kv_repaired_sectors(drive->index_store) == 0))
        return OK;
    drive->has_bad_index_sector = true;
    comparison->found(comparison->context,
                      &(struct survey_index_finding){.fault = err == OK ? SURVEY_INDEX_BAD_SECTOR
                                                                        : SURVEY_INDEX_UNREADABLE,
                                                     .directory = drive->directory});
    return OK;
}

enum err survey_check_indexes(struct io *io, struct survey *survey,
                              const struct survey_block *block, const struct volume *volume,
                              survey_index_fn *found, void *context)
{
    for (uint32_t slot = 0; slot < META_SHARDS_MAX; slot++) {
        struct drive_survey *drive = drive_of_slot(survey, volume, slot);
        if (drive != NULL)
            TRY(check_shard(
                io, &(struct comparison){drive, block, (uint8_t)slot, true, found, context}));
    }
    for (uint32_t i = 0; i < block->count; i++) {
        const struct survey_shard *shard = &survey->shards[block->first + i];
        struct drive_survey *drive = &survey->drives[shard->drive];
        struct comparison comparison = {drive, block, shard->slot, false, found, context};
        if (drive != drive_of_slot(survey, volume, shard->slot) &&
            next_record(&comparison, &(uint32_t){0}) == shard)
            TRY(check_shard(io, &comparison));
    }
    return OK;
}
