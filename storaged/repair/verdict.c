/* See verdict.h. */
#include "verdict.h"

#include "base/log.h"
#include "needed.h"
#include "orphans.h"
#include "volumes.h"
#include <assert.h>
#include <inttypes.h>

/* A job's record counts only once the job has switched the slot. */
static bool is_relied_on(const struct volume *volume, const struct block_ref *ref,
                         const struct target *target, unsigned slot)
{
    return !block_is_presumed(ref) && slot < META_SHARDS_MAX && (ref->missing >> slot & 1) == 0 &&
           drive_id_equal(&volume->slots[slot], &target->id);
}

/* A freed or moved record stays so, which is why this may come long after the read. */
static enum err ask_metadata(struct io *io, const struct target *target,
                             const struct suspect *suspect, struct judgement *out)
{
    struct storage *storage = target->storage;
    const struct shard_key *key = &suspect->record.key;
    assert(io == storage->home);
    *out = (struct judgement){.verdict = VERDICT_FREED};
    enum err err = needed_find(io, storage, key->block, &out->ref);
    if (err != OK || out->ref.bytes == 0)
        return err == ERR_NOT_FOUND ? OK : err;
    TRY(volumes_refresh(io, storage));
    AUTO(volume_entry) entry = volumes_peek(storage, key->block.volume);
    if (entry != NULL && suspect->epoch != 0 &&
        orphans_unwanted(&entry->volume, key->slot, target->drive, suspect->epoch))
        out->verdict = VERDICT_MOVED;
    else if (entry != NULL && is_relied_on(&entry->volume, &out->ref, target, key->slot))
        out->verdict = VERDICT_DAMAGED;
    else
        out->verdict = VERDICT_UNPROVEN;
    return OK;
}

/* The files of a drive that was pulled or emptied fail too. */
static void count(const struct target *target, const struct index_record *record, enum err cause)
{
    if (!target_is_ok(target) || !error_log_count(target->errors, record, cause))
        return;
    counter_add(target->storage->corrupt_cells, cause == ERR_CORRUPT);
    log_error("drive: a stored record is damaged directory=%s segment=%" PRIu64 " offset=%" PRIu64
              " cause=\"%s\"",
              target->name, record->segment, record->offset, err_text(cause));
}

/* ERR_NOT_FOUND: the index has dropped or superseded the record, and *out says which. */
static enum err ask_index(struct io *io, const struct target *target,
                          const struct index_record *record, struct place *out_place,
                          struct judgement *out)
{
    enum err err = drive_index_find(io, target->drive, &record->key, out_place);
    if (err == OK ? place_is_at(out_place, record) : err != ERR_NOT_FOUND)
        return err;
    out->verdict = err == OK ? VERDICT_MOVED : VERDICT_FREED;
    return ERR_NOT_FOUND;
}

enum err verdict_on_record(struct io *io, const struct target *target,
                           const struct index_record *record, enum err cause, struct judgement *out)
{
    struct place place;
    if (cause == ERR_NOT_FOUND && target->storage->options.checks_mounts)
        drive_check_mount(io, target->drive);
    enum err err = ask_index(io, target, record, &place, out);
    if (err == OK)
        TRY(ask_metadata(io, target, &(struct suspect){*record, place.epoch}, out));
    /* The metadata may rely on the successor of a torn write, which repair has just written. */
    if (err == OK && out->verdict == VERDICT_DAMAGED && place.bad)
        err = ask_index(io, target, record, &place, out);
    if (err == OK && out->verdict == VERDICT_DAMAGED)
        count(target, record, cause);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The reader has asked the index. By now, repair may have superseded a damaged record. */
enum err verdict_on_suspects(struct io *io, const struct target *target)
{
    struct suspect suspect;
    for (unsigned i = 0; i < ERROR_LOG_SUSPECTS_MAX && !atomic_load(&target->storage->stopping) &&
                         error_log_take_suspect(target->errors, &suspect);
         i++) {
        struct judgement judgement;
        enum err err = ask_metadata(io, target, &suspect, &judgement);
        if (err != OK) {
            error_log_add_suspect(target->errors, &suspect);
            return err;
        }
        if (judgement.verdict == VERDICT_DAMAGED)
            count(target, &suspect.record, ERR_CORRUPT);
    }
    return OK;
}
