/* See scrub.h. */
#include "scrub.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "collector.h"
#include "drives.h"
#include "needed.h"
#include "orphan_search.h"
#include "placement.h"
#include "record_check.h"
#include "repair.h"
#include "runtime/task.h"
#include "runtime/visit.h"
#include "verdict.h"
#include <assert.h>
#include <inttypes.h>

enum {
    PAGE_RECORDS = 1024,
    PAGE_RECORDS_MIN = 64,
    RUN_BYTES = 16 << 20, /* that are read between two pauses */
    NOTE_SCRUB = 1,
    NOTE_VERSION = 1,
    NOTE_BYTES_MAX = 64,
    PAUSE_S_MAX = 3600,
    RETRY_MS = 1000,
    QUEUE_WAIT_MS = 200,
    COMPARE_PAUSE_MS_MAX = 1000, /* between pages, when nobody waits for the pass */
    OVERTIME_SPEEDUP = 8,
};

/* Parts of the period. The rest is left for restarts, and for records written during the pass. */
static const double READ_SHARE = 0.8, COMPARE_SHARE = 0.1;
/* The most that a pass catches up at full speed after it has been held up. */
static const double ARREARS_SHARE = 0.01;
/* Drives that may sleep keep the same pace, but do a day's share at once. */
static const double BATCH_SHARE = 1.0 / 14;

/* One drive's. */
struct scrubbing {
    struct storage *storage;
    struct drive *drive;
    const struct target *target; /* the same */
    struct drive_scrub *state;
    uint64_t due_ns; /* when the work done so far should have ended */
    uint64_t begun_ns;
    struct index_record records[PAGE_RECORDS];
    bool has_ended; /* the pass; its results stay visible until the next begins */
};

struct scrub *scrub_new(struct metrics *metrics)
{
    struct scrub *scrub = mem_new(struct scrub);
    scrub->bytes = metrics_counter(metrics, "shale_scrub_bytes_total", NULL,
                                   "Bytes of records read by the scrub.");
    scrub->errors = metrics_counter(metrics, "shale_scrub_errors_total", NULL,
                                    "Damaged records and missing shards found by the scrub.");
    return scrub;
}

void scrub_free(struct scrub *scrub)
{
    mem_free(scrub);
}

static bool was_asked(const struct scrubbing *scrubbing)
{
    return scrubbing->state->served != scrubbing->storage->scrub->requests;
}

static bool goes_on(struct io *io, const struct scrubbing *scrubbing)
{
    return !atomic_load(&scrubbing->storage->stopping) &&
           !atomic_load(&scrubbing->drive->health.fenced) && !io_canceled(io);
}

/* --- the position, over restarts --- */

static void save(struct io *io, const struct scrubbing *scrubbing)
{
    const struct drive_scrub *state = scrubbing->state;
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES_MAX};
    encode_u8(&note, NOTE_VERSION);
    encode_u64(&note, state->segment);
    encode_u64(&note, state->offset);
    encode_u64(&note, state->bytes);
    encode_u64(&note, state->errors);
    /* A lost one costs reading again. */
    (void)drive_index_put_note(io, scrubbing->drive, NOTE_SCRUB, bytes_slice(&note));
}

static void load(struct io *io, const struct scrubbing *scrubbing)
{
    struct drive_scrub *state = scrubbing->state;
    AUTO_VALUE(bytes) note = {.max = NOTE_BYTES_MAX};
    if (drive_index_get_note(io, scrubbing->drive, NOTE_SCRUB, &note) != OK)
        return;
    struct decoder decoder = decoder_of(bytes_slice(&note));
    if (decode_u8(&decoder) != NOTE_VERSION)
        return;
    struct drive_scrub loaded = {.served = state->served};
    loaded.segment = decode_u64(&decoder);
    loaded.offset = decode_u64(&decoder);
    loaded.bytes = decode_u64(&decoder);
    loaded.errors = decode_u64(&decoder);
    if (decode_finish(&decoder, "scrub state") == OK)
        *state = loaded;
}

/* --- the schedule --- */

static double period_ns(const struct scrubbing *scrubbing)
{
    uint32_t pass_s = scrubbing->storage->options.scrub_pass_s;
    return (double)((pass_s > 0 ? pass_s : SCRUB_PASS_S) * IO_NS_PER_S);
}

/* 0: the work is spread evenly. */
static uint64_t batch_ns(const struct scrubbing *scrubbing)
{
    bool has_batches = scrubbing->storage->options.lets_drives_sleep;
    return has_batches ? (uint64_t)(BATCH_SHARE * period_ns(scrubbing)) : 0;
}

/* The pause after work that is entitled to `share` of the period, less the time that it took. */
static uint64_t pause_ms(struct io *io, struct scrubbing *scrubbing, double share, uint64_t ms_max)
{
    /* A start is one batch behind, or a host that runs only for hours would never scrub. */
    uint64_t now_ns = io_now_ns(io) + batch_ns(scrubbing);
    uint64_t arrears_ns = (uint64_t)(ARREARS_SHARE * period_ns(scrubbing)) + batch_ns(scrubbing);
    uint64_t latest_ns = now_ns + (scrubbing->state->running ? 0 : ms_max * IO_NS_PER_MS);
    scrubbing->due_ns += (uint64_t)((share < 1 ? share : 1) * period_ns(scrubbing));
    if (scrubbing->due_ns > latest_ns)
        scrubbing->due_ns = latest_ns;
    if (scrubbing->due_ns + arrears_ns < now_ns)
        scrubbing->due_ns = now_ns - arrears_ns;
    return scrubbing->due_ns > now_ns ? (scrubbing->due_ns - now_ns) / IO_NS_PER_MS : 0;
}

/* A pass that has read as much as the drive holds is chasing new writes, and must overtake them. */
static uint64_t read_pause_ms(struct io *io, struct scrubbing *scrubbing, uint64_t bytes)
{
    uint64_t live_bytes = 1 + drive_contents_of(scrubbing->drive).live_bytes;
    double share = READ_SHARE * (double)bytes / (double)live_bytes;
    if (scrubbing->state->bytes > live_bytes)
        share /= (double)OVERTIME_SPEEDUP;
    uint64_t ms = pause_ms(io, scrubbing, share, PAUSE_S_MAX * UINT64_C(1000));
    uint64_t every_ns = batch_ns(scrubbing);
    if (ms == 0 || every_ns == 0)
        return ms;
    return (every_ns - (io_now_ns(io) - scrubbing->begun_ns) % every_ns) / IO_NS_PER_MS + 1;
}

/* Pauses are bounded, so whole pages would scrub a drive with few records far too often. */
static uint32_t page_records(const struct scrubbing *scrubbing)
{
    double pauses = READ_SHARE * period_ns(scrubbing) / (double)(PAUSE_S_MAX * IO_NS_PER_S);
    double count = (double)drive_contents_of(scrubbing->drive).record_count / pauses;
    if (scrubbing->state->running || count >= (double)PAGE_RECORDS)
        return PAGE_RECORDS;
    return count > (double)PAGE_RECORDS_MIN ? (uint32_t)count : PAGE_RECORDS_MIN;
}

/* --- reading --- */

static void count_error(const struct scrubbing *scrubbing)
{
    scrubbing->state->errors++;
    counter_add(scrubbing->storage->scrub->errors, 1);
}

/* To repair, which looks itself; waits for room in its queue. */
static void report(struct io *io, const struct scrubbing *scrubbing, const struct block_ref *ref,
                   unsigned slot)
{
    while (goes_on(io, scrubbing) && !storage_report_scrubbed(scrubbing->storage, ref, slot)) {
        if (!storage_sleep(io, scrubbing->storage, QUEUE_WAIT_MS))
            return;
    }
}

static enum err report_record(struct io *io, const struct scrubbing *scrubbing,
                              const struct index_record *record, enum err cause)
{
    struct judgement judgement;
    TRY(verdict_on_record(io, scrubbing->target, record, cause, &judgement));
    if (judgement.verdict == VERDICT_DAMAGED)
        count_error(scrubbing);
    if (judgement.verdict == VERDICT_DAMAGED || judgement.verdict == VERDICT_UNPROVEN)
        report(io, scrubbing, &judgement.ref, record->key.slot);
    return OK;
}

static void advance(const struct scrubbing *scrubbing, const struct index_record *record)
{
    scrubbing->state->segment = record->segment;
    scrubbing->state->offset = record->offset;
    scrubbing->state->bytes += record->bytes;
    counter_add(scrubbing->storage->scrub->bytes, record->bytes);
}

static enum err scrub_record(struct io *io, const struct scrubbing *scrubbing,
                             const struct index_record *record)
{
    enum err err = record_check(io, scrubbing->drive, record);
    bool damaged = err == ERR_CORRUPT || err == ERR_NOT_FOUND ||
                   (err == ERR_IO && drive_is_ok(scrubbing->drive));
    if (damaged)
        err = report_record(io, scrubbing, record, err);
    if (damaged && meta_err_passes(err))
        return err; /* it is read again, until the metadata can say whether it matters */
    advance(scrubbing, record);
    return err;
}

struct run {
    struct drive *drive;
    const struct index_record *records;
    uint32_t count, intact;
};

static enum err check_run(struct io *io, void *argument)
{
    struct run *run = argument;
    return record_check_run(io, run->drive, run->records, run->count, &run->intact);
}

/* One run of records from the position on, unless a request or the end cuts it off. */
static enum err scrub_records(struct io *io, struct scrubbing *scrubbing, uint32_t *out_count,
                              uint64_t *out_bytes)
{
    struct index_record *records = scrubbing->records;
    struct drive_scrub *state = scrubbing->state;
    TRY(drive_index_records(io, scrubbing->drive, state->segment, state->offset, records,
                            page_records(scrubbing), out_count));
    if (*out_count == 0)
        return OK;
    struct run run = {.drive = scrubbing->drive, .records = records};
    while (run.count < *out_count && records[run.count].segment == records[0].segment &&
           *out_bytes < RUN_BYTES)
        *out_bytes += records[run.count++].bytes;
    /* After an error the records are read one by one, which shows whose it is. */
    (void)io_visit(io, repair_next_reactor(scrubbing->storage, OFFLOAD_READ), check_run, &run);
    for (uint32_t i = 0; i < run.count && goes_on(io, scrubbing) && !was_asked(scrubbing); i++) {
        if (i < run.intact)
            advance(scrubbing, &records[i]);
        else
            TRY(scrub_record(io, scrubbing, &records[i]));
    }
    TRY(collector_sweep(io, scrubbing->storage, scrubbing->drive, records, run.count));
    save(io, scrubbing);
    return OK;
}

/* --- comparing with the metadata --- */

/* Live blocks whose shard the drive should have. The other direction, records of blocks that
 * are not live, is left to the search for orphans, which follows each pass. */
static enum err compare_page(struct io *io, const struct scrubbing *scrubbing,
                             const struct volume_entry *entry, unsigned slot,
                             const struct block_page *page)
{
    for (uint32_t i = 0; i < page->count && goes_on(io, scrubbing); i++) {
        const struct block_ref *ref = &page->blocks[i];
        if (block_is_presumed(ref) && presumed_can_regain(&entry->volume, ref, slot))
            report(io, scrubbing, ref, slot); /* no error: it may never have been written */
        struct shard_wanted wanted = volume_wants(&entry->volume, ref, slot);
        struct place place;
        enum err err = shard_find_afresh(io, scrubbing->drive, &wanted, &place);
        if (err == OK || (ref->missing >> slot & 1) != 0)
            continue;
        if (err != ERR_NOT_FOUND && err != ERR_CORRUPT)
            return err;
        struct block_ref now;
        err = needed_find(io, scrubbing->storage, ref->id, &now);
        if (err == ERR_NOT_FOUND || (err == OK && now.bytes == 0))
            continue;
        TRY(err);
        log_error("scrub: a shard is missing directory=%s volume=%" PRIu64 " sequence=%" PRIu64,
                  scrubbing->drive->directory, ref->id.volume, ref->id.sequence);
        count_error(scrubbing);
        report(io, scrubbing, &now, slot);
    }
    return OK;
}

static enum err compare_slot(struct io *io, struct scrubbing *scrubbing,
                             const struct volume *volume, unsigned slot)
{
    AUTO(volume_entry) entry = volumes_peek(scrubbing->storage, volume->id);
    struct needed_scan scan = {.volume = volume->id};
    while (entry != NULL && scan.from < UINT64_MAX && goes_on(io, scrubbing)) {
        AUTO(block_page) page = NULL;
        TRY(needed_next(io, scrubbing->storage, &scan, &page));
        if (page->count == 0)
            continue;
        if (entry->targets[slot] == scrubbing->target)
            TRY(compare_page(io, scrubbing, entry, slot, page));
        uint64_t records = 1 + drive_contents_of(scrubbing->drive).record_count;
        uint64_t ms = pause_ms(io, scrubbing, COMPARE_SHARE * page->count / (double)records,
                               COMPARE_PAUSE_MS_MAX);
        if (ms > 0 && goes_on(io, scrubbing))
            (void)storage_sleep(io, scrubbing->storage, ms); /* the loop checks */
    }
    return OK;
}

static enum err compare(struct io *io, struct scrubbing *scrubbing)
{
    const struct drive_id *id = &scrubbing->drive->superblock->drive;
    TRY(volumes_refresh(io, scrubbing->storage));
    AUTO(volume_list) list = volumes_list(scrubbing->storage, VOLUMES_ALL);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct volume *volume = &list->entries[i]->volume;
        for (unsigned slot = 0; slot < (unsigned)volume->data_shards + volume->parity_shards;
             slot++) {
            if (drive_id_equal(&volume->slots[slot], id))
                TRY(compare_slot(io, scrubbing, volume, slot));
        }
    }
    return OK;
}

/* --- a pass --- */

/* It is made anew from the records when the drive is opened next. */
static enum err verify_index(struct io *io, const struct scrubbing *scrubbing)
{
    enum err err = drive_index_verify(io, scrubbing->drive);
    if (err != ERR_CORRUPT)
        return err;
    count_error(scrubbing);
    log_error(
        "scrub: the drive's index is damaged and will be rebuilt at the next start directory=%s",
        scrubbing->drive->directory);
    return drive_index_condemn(io, scrubbing->drive);
}

static void begin_pass(struct scrubbing *scrubbing)
{
    struct drive_scrub *state = scrubbing->state;
    state->served = scrubbing->storage->scrub->requests;
    state->segment = state->offset = 0;
    state->bytes = state->errors = 0;
}

static enum err step(struct io *io, struct task *task)
{
    struct scrubbing *scrubbing = task->state;
    struct drive_scrub *state = scrubbing->state;
    uint32_t count = 0;
    uint64_t bytes = 0;
    task->subject = scrubbing->drive->directory;
    if (task->steps == 1)
        load(io, scrubbing);
    if (!goes_on(io, scrubbing)) {
        state->running = false;
        return task_done(task);
    }
    bool is_asked = was_asked(scrubbing);
    if (is_asked || scrubbing->has_ended)
        begin_pass(scrubbing);
    scrubbing->has_ended = false;
    state->running |= is_asked;
    if (is_asked)
        TRY(verify_index(io, scrubbing));
    TRY(scrub_records(io, scrubbing, &count, &bytes));
    if (count > 0) {
        task->pause_ms = read_pause_ms(io, scrubbing, bytes);
        return OK;
    }
    TRY(compare(io, scrubbing));
    if (was_asked(scrubbing))
        return OK;
    if (state->running || state->bytes > 0)
        log_info("scrub: pass completed directory=%s bytes=%" PRIu64 " errors=%" PRIu64,
                 scrubbing->drive->directory, state->bytes, state->errors);
    state->running = false;
    scrubbing->has_ended = true;
    orphan_search_request(scrubbing->storage, scrubbing->drive);
    save(io, scrubbing);
    /* The next one begins anew, a while later when there was nothing to read. */
    task->pause_ms = read_pause_ms(io, scrubbing, RECORD_ALIGN_BYTES) + RETRY_MS;
    return OK;
}

static const struct task_type SCRUB_TASK =
    TASK("scrub", step, 0, .retry_ms = RETRY_MS, .completes_step = true);

enum err scrub_start(struct io *io, struct storage *storage, struct drive *drive)
{
    struct scrubbing *scrubbing = mem_new(struct scrubbing);
    *scrubbing = (struct scrubbing){.storage = storage,
                                    .drive = drive,
                                    .due_ns = io_now_ns(io),
                                    .begun_ns = io_now_ns(io),
                                    .target = targets_find(storage, &drive->superblock->drive),
                                    .state = &storage->scrub->drives[drive->index]};
    /* A request that came while the drive was indexing is still to be served. */
    scrubbing->state->served = storage->scrub->requests - scrubbing->state->running;
    return task_start(io, &SCRUB_TASK, storage, scrubbing);
}

/* --- asking --- */

enum err storage_scrub(struct io *io, struct storage *storage)
{
    assert(io == storage->home);
    if (storage->reads_only)
        return FAIL(ERR_NOT_LEADER, "metadata is read-only");
    storage->scrub->requests++;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count); i++)
        storage->scrub->drives[i].running = true;
    task_wake(io, &SCRUB_TASK, storage);
    return OK;
}

uint32_t storage_scrub_state(struct io *io, struct storage *storage, struct scrub_status *out,
                             uint32_t max)
{
    assert(io == storage->home);
    uint32_t count = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->drive_count) && count < max; i++) {
        const struct drive *drive = storage->drives[i];
        const struct drive_scrub *state = &storage->scrub->drives[i];
        if (!drive_is_ok(drive))
            continue;
        out[count++] = (struct scrub_status){
            .directory = drive->directory,
            .running = state->running || state->served != storage->scrub->requests,
            .segment = state->segment,
            .offset = state->offset,
            .bytes = state->bytes,
            .errors = state->errors,
        };
    }
    return count;
}
