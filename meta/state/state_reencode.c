/* See state_reencode.h. */
#include "state_reencode.h"

#include "apply.h"
#include "meta/features.h"
#include "state_range.h"
#include "state_recovery.h"
#include "state_split.h"

#include <assert.h>
#include <inttypes.h>

enum { DATA_SHARDS_MAX = 16, PARITY_SHARDS_MAX = 8 }; /* of the erasure code */

static enum err volume_read(struct change *change, uint64_t id, struct volume_row *out_row)
{
    struct row_key key = row_key_1(TABLE_VOLUME, id);
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    return CHANGE_READ(change, &key, volume_row, &value, out_row);
}

/* Hosts recognize a changed row by its epoch. */
static void volume_update(struct change *change, struct volume_row *row)
{
    struct row_key key = row_key_1(TABLE_VOLUME, row->volume.id);
    row->volume.epoch++;
    CHANGE_WRITE(change, &key, volume_row, row);
}

static enum err result_volume(struct result *result, const struct volume *volume)
{
    result->kind = RESULT_VOLUME;
    result->volume = *volume;
    return OK;
}

/* A drive that is not known counts as lost. */
static enum err standing_read(struct change *change, const struct drive_id *drive,
                              enum drive_standing *out_standing)
{
    struct row_key key = row_key_bytes(TABLE_DRIVE, slice_of(drive->bytes, sizeof drive->bytes));
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    struct drive_row row = {.standing = DRIVE_LOST};
    enum err err = CHANGE_READ(change, &key, drive_row, &value, &row);
    *out_standing = row.standing;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err retire(struct change *change, struct volume *volume)
{
    assert(volume->state != VOLUME_OPEN); /* I51 */
    assert(volume->state == VOLUME_FILLING ||
           key_range_is_whole(&change->bounds->range)); /* I104 */
    volume->state = VOLUME_RETIRED;
    volume->repair = (struct volume_repair){.id = 0};
    return volume_range_forget(change, volume);
}

/* Otherwise other groups may refer to a block that has no referrer here. */
static bool sees_all_referrers(const struct change *change)
{
    return key_range_is_whole(&change->bounds->range);
}

static bool has_number(struct change *change, const struct row_key *key, uint64_t number)
{
    AUTO_VALUE(bytes) value = {.max = ROW_VALUE_BYTES_MAX};
    uint64_t found = 0;
    return CHANGE_READ(change, key, number_row, &value, &found) == OK && found == number;
}

/* --- start --- */

static bool is_valid_end(struct change *change, const struct volume *source, uint64_t end)
{
    struct volume_range range = volume_range(source);
    if (range.from < range.to)
        return range.from < end && end <= range.to;
    struct row_key last = range_key(RANGE_ROW_STRANDED, range.origin, end - 1);
    return change_has_feature(change, FEATURE_STRANDED_RETRIES) &&
           has_number(change, &last, source->id);
}

/* Once the source is sealed and has no lease, its set of live blocks can only shrink, so a worker
 * that has listed them has seen them all (I53). Leases cannot finish closing while a key range is
 * down; the worker then lists the drives as well (I111). */
static enum err source_check(struct change *change, const struct volume *source, uint64_t end)
{
    if (source->repair.id != 0)
        return FAIL(ERR_BUSY, "volume=%" PRIu64 " is being repaired", source->id);
    if (source->state != VOLUME_SEALED || !source->sealed)
        return FAIL(ERR_STALE, "volume=%" PRIu64 " is not sealed", source->id);
    if (!is_valid_end(change, source, end))
        return FAIL(ERR_STALE, "sequence=%" PRIu64 " is outside volume=%" PRIu64, end, source->id);
    uint64_t job = 0;
    TRY(volume_range_find_job(change, source, &job));
    if (job != 0)
        return FAIL(ERR_BUSY, "volume=%" PRIu64 " is being re-encoded", source->id);
    return leases_check(change, source->id,
                        !sees_all_referrers(change) &&
                            change_has_feature(change, FEATURE_REPAIR_WITHOUT_RANGE));
}

static enum err destination_check(struct change *change, const struct reencode_request *command)
{
    if (command->data_shards == 0 || command->data_shards > DATA_SHARDS_MAX ||
        command->parity_shards > PARITY_SHARDS_MAX)
        return FAIL(ERR_INVALID, "invalid erasure profile %u+%u", command->data_shards,
                    command->parity_shards);
    for (unsigned i = 0; i < (unsigned)command->data_shards + command->parity_shards; i++) {
        for (unsigned j = 0; j < i; j++) {
            if (drive_id_equal(&command->slots[i], &command->slots[j]))
                return FAIL(ERR_INVALID, "placement group has one drive in two slots");
        }
        enum drive_standing standing = DRIVE_LOST;
        TRY(standing_read(change, &command->slots[i], &standing));
        if (standing != DRIVE_IN_SERVICE)
            return FAIL(ERR_INVALID, "cannot re-encode to a drive that is not in service");
    }
    return OK;
}

/* COMMAND_REENCODE_START. The result is the new volume. */
static enum err apply_reencode_start(struct change *change, const struct reencode_request *command,
                                     struct result *result)
{
    struct volume_row source;
    TRY(volume_read(change, command->source, &source));
    TRY(source_check(change, &source.volume, command->end));
    TRY(destination_check(change, command));
    struct volume_range range = volume_range(&source.volume);
    bool is_retry = range.from == range.to;
    struct volume_row row = {
        .volume = {.id = ++change->applied.volume_id,
                   .state = VOLUME_FILLING,
                   .data_shards = command->data_shards,
                   .parity_shards = command->parity_shards,
                   .sealed = true,
                   .storage_class = source.volume.storage_class,
                   .range = {range.origin, is_retry ? command->end : range.from, command->end}},
    };
    for (unsigned slot = 0; slot < (unsigned)command->data_shards + command->parity_shards;
         slot++) {
        row.volume.slots[slot] = command->slots[slot];
        row.volume.slot_epochs[slot] = 1;
    }
    volume_update(change, &row);
    volume_range_index(change, &row.volume);
    struct row_key retry = range_key(RANGE_ROW_RETRY, range.origin, row.volume.id);
    if (is_retry)
        CHANGE_WRITE(change, &retry, number_row, command->source);
    return result_volume(result, &row.volume);
}

/* --- done and cancel --- */

static enum err job_read(struct change *change, uint64_t job, struct volume_row *out_row)
{
    enum err err = volume_read(change, job, out_row);
    if (err == ERR_NOT_FOUND || (err == OK && out_row->volume.state != VOLUME_FILLING))
        return FAIL(ERR_STALE, "re-encoding job=%" PRIu64 " has ended", job);
    return err;
}

/* A worker with an outdated map may have listed a former holder of the range, and found nothing. */
static enum err source_read(struct change *change, const struct volume *job, uint64_t source,
                            struct volume_row *out_row)
{
    enum err err = volume_read(change, source, out_row);
    if (err == ERR_NOT_FOUND)
        return FAIL(ERR_STALE, "volume=%" PRIu64 " does not exist", source);
    TRY(err);
    struct volume_range range = volume_range(&out_row->volume);
    bool committed =
        out_row->volume.state == VOLUME_SEALED || out_row->volume.state == VOLUME_REPAIRING;
    if (!committed || range.origin != job->range.origin || range.from != job->range.from ||
        range.to < job->range.to)
        return FAIL(ERR_STALE, "volume=%" PRIu64 " is not the source of job=%" PRIu64, source,
                    job->id);
    return OK;
}

static enum err drives_check(struct change *change, const struct volume *job)
{
    for (unsigned slot = 0; slot < (unsigned)job->data_shards + job->parity_shards; slot++) {
        enum drive_standing standing = DRIVE_LOST;
        TRY(standing_read(change, &job->slots[slot], &standing));
        if (standing == DRIVE_LOST)
            return FAIL(ERR_PRECONDITION, "re-encoding job=%" PRIu64 " has lost a drive", job->id);
    }
    return OK;
}

/* Sets *out_any if a block stays in the source. */
static enum err strand(struct change *change, const struct reencode_outcome *command,
                       struct volume_range range, bool *out_any)
{
    *out_any = false;
    for (uint32_t i = 0; i < command->stranded_count; i++) {
        uint64_t sequence = command->stranded[i];
        if (sequence < range.from || sequence >= range.to)
            return FAIL(ERR_INVALID, "stranded sequence=%" PRIu64 " is outside the job", sequence);
        struct row_key key = range_key(RANGE_ROW_STRANDED, range.origin, sequence);
        struct row_key referrers = row_key_2(TABLE_REFERRER, range.origin, sequence);
        bool is_deleted = sees_all_referrers(change) && change_empty(change, &referrers);
        if (is_deleted || change_has(change, &key) == OK)
            continue; /* deleted meanwhile, or left behind by an earlier job */
        CHANGE_WRITE(change, &key, number_row, command->source);
        *out_any = true;
    }
    return change->broken;
}

/* The new volume has every shard. Hence the repair list names only blocks that their origin stores,
 * whose logical and physical ids are equal. The other groups are cleared by meta_repair_list. */
enum err reencode_clear_repairs(struct change *change, struct volume_range range)
{
    struct row_key prefix = row_key_1(TABLE_REPAIR, range.origin);
    struct change_scan scan;
    change_scan_init(&scan, change, &prefix);
    if (range.from > 0) {
        struct row_key before = row_key_2(TABLE_REPAIR, range.origin, range.from - 1);
        change_scan_after(&scan, &before);
    }
    while (change_scan_next(&scan)) {
        uint64_t id[2];
        if (change_check(change, row_key_read_numbers(scan.key, TABLE_REPAIR, 2, id)) != OK ||
            id[1] >= range.to)
            break;
        struct row_key stranded = range_key(RANGE_ROW_STRANDED, range.origin, id[1]);
        if (change_has(change, &stranded) == ERR_NOT_FOUND)
            change_delete_at(change, scan.key);
    }
    change_scan_deinit(&scan);
    return change->broken;
}

static enum err source_shrink(struct change *change, struct volume_row *source, uint64_t from,
                              bool has_stranded)
{
    struct volume *volume = &source->volume;
    volume->range = volume_range(volume);
    assert(volume->state == VOLUME_SEALED || volume->state == VOLUME_REPAIRING); /* I53 */
    assert(from <= volume->range.to);                                            /* I54 */
    volume->range.from = from;
    /* Held records keep the source's drives in use until the loss is accepted (I51). */
    bool holds = false;
    TRY(recovery_holds_any(change, &holds));
    bool exhausted = false; /* after a split, the coordinator retires it later (I104) */
    if (from == volume->range.to && !has_stranded && !holds && sees_all_referrers(change))
        TRY(volume_range_is_unused(change, volume, &exhausted));
    if (exhausted)
        TRY(retire(change, volume));
    volume_update(change, source);
    return OK;
}

/* Only the blocks that the worker names change their volume, so it may overlook others (I130). */
static enum err retry_done(struct change *change, const struct reencode_outcome *command,
                           struct volume_row *job, struct result *result)
{
    struct volume_range range = job->volume.range;
    struct row_key retry = range_key(RANGE_ROW_RETRY, range.origin, command->job);
    if (!has_number(change, &retry, command->source))
        return FAIL(ERR_STALE, "volume=%" PRIu64 " is not the source of job=%" PRIu64,
                    command->source, command->job);
    TRY(drives_check(change, &job->volume));
    for (uint32_t i = 0; i < command->stranded_count; i++) {
        uint64_t sequence = command->stranded[i];
        if (sequence >= range.to)
            return FAIL(ERR_INVALID, "stranded sequence=%" PRIu64 " is outside the job", sequence);
        struct row_key key = range_key(RANGE_ROW_STRANDED, range.origin, sequence);
        struct row_key repair = row_key_2(TABLE_REPAIR, range.origin, sequence);
        if (!has_number(change, &key, command->source))
            continue;
        CHANGE_WRITE(change, &key, number_row, command->job);
        change_delete(change, &repair);
    }
    struct volume_row source;
    TRY(volume_read(change, command->source, &source));
    volume_update(change, &source); /* the coordinator measures it again, and retires it */
    job->volume.state = VOLUME_SEALED;
    volume_update(change, job);
    return result_volume(result, &job->volume);
}

/* COMMAND_REENCODE_DONE. The result is the job's volume. */
static enum err apply_reencode_done(struct change *change, const struct reencode_outcome *command,
                                    struct result *result)
{
    struct volume_row job;
    struct volume_row source;
    TRY(job_read(change, command->job, &job));
    if (volume_is_retry_job(&job.volume))
        return retry_done(change, command, &job, result);
    TRY(source_read(change, &job.volume, command->source, &source));
    TRY(drives_check(change, &job.volume));
    if (command->end != 0) {
        if (command->end <= job.volume.range.from || command->end > job.volume.range.to)
            return FAIL(ERR_INVALID, "sequence=%" PRIu64 " is outside the job", command->end);
        job.volume.range.to = command->end;
    }
    struct volume_range range = job.volume.range;
    bool has_stranded = false;
    TRY(strand(change, command, range, &has_stranded));
    TRY(reencode_clear_repairs(change, range));
    TRY(source_shrink(change, &source, range.to, has_stranded));

    struct row_key job_key = range_key(RANGE_ROW_JOB, range.origin, range.from);
    change_delete(change, &job_key);
    job.volume.state = VOLUME_SEALED;
    volume_update(change, &job);
    volume_range_index(change, &job.volume);
    return result_volume(result, &job.volume);
}

enum err apply_reencode_cancel(struct change *change, const struct reencode_outcome *command,
                               struct result *result)
{
    struct volume_row job;
    TRY(job_read(change, command->job, &job));
    TRY(retire(change, &job.volume));
    volume_update(change, &job);
    return result_volume(result, &job.volume);
}

DEFINE_APPLY(REENCODE_START, apply_reencode_start(change, &command->reencode_start, result))
DEFINE_APPLY(REENCODE_DONE, apply_reencode_done(change, &command->reencode_end, result))
DEFINE_APPLY(REENCODE_CANCEL, apply_reencode_cancel(change, &command->reencode_end, result))
