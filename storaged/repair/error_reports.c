/* See error_reports.h and storaged/drive_errors.h. */
#include "error_reports.h"

#include "base/codec.h"
#include "drives.h"
#include "peer.h"
#include "runtime/task.h"
#include "storaged/drive_errors.h"
#include "verdict.h"
#include "write_speed.h"
#include <assert.h>

enum { NOTE_ERRORS = 5, NOTE_BYTES_MAX = 32, VERSION = 1, STEP_MS = 1000, STEP_TIMEOUT_MS = 10000 };
#define COUNT_MAX (UINT64_C(1) << 60)
#define ASK_NS IO_NS_PER_S

/* --- the stored counts --- */

static void walk_counts(struct codec *codec, struct error_counts *counts)
{
    codec_version(codec, VERSION);
    codec_number(codec, &counts->damaged_shards, COUNT_MAX);
    codec_number(codec, &counts->io_errors, COUNT_MAX);
    codec_number(codec, &counts->acknowledged, counts->damaged_shards + counts->io_errors);
}

static enum err load(struct io *io, struct drive *drive, struct error_log *log)
{
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES_MAX};
    struct error_counts stored = {0};
    if (log->is_loaded)
        return OK;
    enum err err = drive_index_get_note(io, drive, NOTE_ERRORS, &note);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    struct codec codec = codec_reader(bytes_slice(&note));
    walk_counts(&codec, &stored);
    if (!log->is_loaded && err == OK && codec_finish(&codec, "error counts") == OK)
        error_log_add(log, stored);
    log->is_loaded = true;
    return OK;
}

static enum err store(struct io *io, struct drive *drive, struct error_counts counts)
{
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES_MAX};
    struct codec codec = codec_writer(&note);
    walk_counts(&codec, &counts);
    return drive_index_put_note(io, drive, NOTE_ERRORS, bytes_slice(&note));
}

struct keeper {
    struct target *target;
    struct drive *drive; /* the target gets another when it is reopened */
    struct error_counts stored;
};

static void store_changes(struct io *io, struct task *task)
{
    struct keeper *keeper = task->state;
    struct error_log *log = keeper->target->errors;
    struct error_counts counts = error_log_counts(log);
    if (log->is_loaded && memcmp(&counts, &keeper->stored, sizeof counts) != 0 &&
        store(io, keeper->drive, counts) == OK)
        keeper->stored = counts;
}

static enum err step(struct io *io, struct task *task)
{
    struct keeper *keeper = task->state;
    struct drive *drive = keeper->drive;
    struct error_log *log = keeper->target->errors;
    task->subject = drive->directory;
    if (atomic_load(&drive->health.fenced)) {
        error_log_add(log, (struct error_counts){.io_errors = atomic_load(&drive->had_io_error)});
        return task_done(task);
    }
    if (drive_check(drive) != OK)
        return task_idle(task);
    TRY(load(io, drive, log));
    enum err err = verdict_on_suspects(io, keeper->target);
    store_changes(io, task);
    return err;
}

enum err error_reports_start(struct io *io, struct storage *storage, struct drive *drive)
{
    static const struct task_type type =
        TASK("drive-errors", step, STEP_MS, .timeout_ms = STEP_TIMEOUT_MS, .finish = store_changes,
             .completes_step = true);
    struct keeper keeper = {.target = targets_find(storage, &drive->superblock->drive),
                            .drive = drive};
    return task_start(io, &type, storage, mem_copy(&keeper, sizeof keeper));
}

/* --- acknowledging --- */

static enum err acknowledge_here(struct io *io, struct target *target)
{
    if (target == NULL || target->drive == NULL)
        return ERR_NOT_FOUND;
    struct drive *drive = target->drive;
    TRY(drive_check(drive));
    TRY(load(io, drive, target->errors));
    uint64_t count = error_counts_unacknowledged(error_log_counts(target->errors));
    error_log_add(target->errors, (struct error_counts){.acknowledged = count});
    drives_show(target->storage);
    TRY(store(io, drive, error_log_counts(target->errors)));
    return drive_index_flush(io, drive);
}

enum err storage_acknowledge_errors(struct io *io, struct storage *storage,
                                    const struct drive_id *id)
{
    assert(io == storage->home);
    struct target *target = targets_find(storage, id);
    if (target == NULL || target->host == 0)
        return acknowledge_here(io, target);
    struct rpc_request request = {.kind = WIRE_DRIVE_ERRORS,
                                  .class = RPC_BULK,
                                  .head = slice_of(id->bytes, sizeof id->bytes)};
    AUTO_VALUE(rpc_answer) answer = {0};
    return peer_ask(io, storage, target->host, &request, &answer);
}

/* --- reporting --- */

struct report {
    uint32_t count;
    struct drive_errors of[STORAGE_DRIVES_MAX];
};

static void walk_report(struct codec *codec, struct report *report)
{
    codec_version(codec, VERSION);
    codec_count(codec, &report->count, STORAGE_DRIVES_MAX, sizeof(struct drive_id));
    for (struct drive_errors *drive = report->of; drive < report->of + report->count; drive++) {
        codec_raw(codec, drive->id.bytes, sizeof drive->id.bytes);
        codec_number(codec, &drive->damaged_shards, UINT64_MAX);
        codec_number(codec, &drive->io_errors, UINT64_MAX);
        codec_number(codec, &drive->unacknowledged, UINT64_MAX);
        codec_number(codec, &drive->read_ns, UINT64_MAX);
        codec_number(codec, &drive->flush_ns, UINT64_MAX);
    }
}

static struct report own_report(const struct storage *storage)
{
    struct report report = {0};
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct target *target = storage->known[i].target;
        if (target == NULL || !target->errors->is_loaded)
            continue;
        struct error_counts counts = error_log_counts(target->errors);
        report.of[report.count++] = (struct drive_errors){
            .id = target->id,
            .damaged_shards = counts.damaged_shards,
            .io_errors = counts.io_errors,
            .unacknowledged = error_counts_unacknowledged(counts),
            .read_ns = atomic_load(&target->errors->read_ns),
            .flush_ns = target->write_speed != NULL ? target->write_speed->service_ns : 0,
        };
    }
    return report;
}

enum err error_reports_serve(struct io *io, struct storage *storage, struct slice request,
                             struct bytes *out)
{
    if (request.bytes > 0) {
        struct drive_id id;
        struct codec codec = codec_reader(request);
        codec_raw(&codec, id.bytes, sizeof id.bytes);
        TRY(codec_finish(&codec, "acknowledgement of errors"));
        return acknowledge_here(io, targets_find(storage, &id));
    }
    struct report report = own_report(storage);
    struct codec codec = codec_writer(out);
    walk_report(&codec, &report);
    return OK;
}

struct listing {
    struct storage *storage;
    struct drive_errors *drives;
    uint32_t count, max;
    uint64_t host; /* of the fiber that starts next */
};

static void add_report(struct listing *listing, const struct report *report)
{
    for (uint32_t i = 0; i < report->count && listing->count < listing->max; i++)
        listing->drives[listing->count++] = report->of[i];
}

static void ask_host(struct io *io, void *argument)
{
    struct listing *listing = argument;
    struct rpc_request request = {.kind = WIRE_DRIVE_ERRORS, .class = RPC_CONSENSUS};
    AUTO_VALUE(rpc_answer) answer = {0};
    (void)io_set_deadline(io, io_now_ns(io) + ASK_NS); /* of this fiber only */
    if (peer_ask(io, listing->storage, listing->host, &request, &answer) != OK)
        return;
    struct report report = {0};
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    walk_report(&codec, &report);
    if (codec_finish(&codec, "drive errors") == OK)
        add_report(listing, &report);
}

static bool has_online_drive(const struct storage *storage, uint64_t host)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        if (storage->targets[i]->host == host && target_is_ok(storage->targets[i]))
            return true;
    }
    return false;
}

uint32_t storage_drive_errors(struct io *io, struct storage *storage, struct drive_errors *out,
                              uint32_t max)
{
    assert(io == storage->home);
    const struct storage_peers *peers = &storage->peers;
    struct listing listing = {.storage = storage, .drives = out, .max = max};
    struct report own = own_report(storage);
    add_report(&listing, &own);
    uint64_t hosts[META_HOSTS_MAX];
    uint32_t count = peers->find != NULL ? peers->list(io, peers->context, hosts) : 0;
    struct fiber_group askers;
    fiber_group_init(&askers);
    for (uint32_t i = 0; i < count; i++) {
        listing.host = hosts[i];
        if (has_online_drive(storage, hosts[i]))
            (void)fiber_group_spawn(io, &askers, ask_host, &listing); /* as without a response */
    }
    fiber_group_wait(io, &askers);
    return listing.count;
}
