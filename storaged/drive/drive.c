/* Identity, opening and the second-by-second care of one drive. */
#include "drive.h"

#include "base/array.h"
#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text_list.h"
#include "drive_index.h"
#include "drive_invariants.h"
#include "index_copy.h"
#include "recovery.h"
#include "runtime/revoke.h"
#include "segment_check.h"
#include "storaged/format.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum {
    INDEX_FLUSH_TICKS = 30,
    READ_LANE_THREADS = 2,
    INDEX_FLUSH_BYTES = 4 << 20,
    NAMES_BYTES_MAX = 64 << 20, /* of the names in segments/ */
};

struct drive_contents drive_contents_of(struct drive *drive)
{
    pthread_mutex_lock(&drive->mutex);
    struct drive_contents contents = {.segment_count = drive->segment_count,
                                      .record_count = drive->pending_queue.count};
    for (uint32_t i = 0; i < drive->segment_count; i++) {
        contents.record_count += drive->segments[i]->live_count;
        contents.live_bytes += drive->segments[i]->live_bytes;
    }
    pthread_mutex_unlock(&drive->mutex);
    return contents;
}

/* --- identity --- */

static char *path_of(const char *directory, const char *name)
{
    return mem_format("%s/%s", directory, name);
}

static enum err read_superblock(struct io *io, struct file *file, struct superblock *out)
{
    AUTO(buf) buf = buf_new(SUPERBLOCK_BYTES);
    size_t bytes = 0;
    for (size_t at = 0; at < SUPERBLOCK_BYTES; at += SUPERBLOCK_COPY_BYTES) {
        size_t got = 0;
        enum err err = io_read(io, file, buf, at, SUPERBLOCK_COPY_BYTES, at, &got);
        if (err == ERR_IO) { /* one copy is enough */
            memset(buf->data + at, 0, SUPERBLOCK_COPY_BYTES);
            got = SUPERBLOCK_COPY_BYTES;
        } else {
            TRY(err);
        }
        bytes += got;
    }
    return superblock_decode(slice_of(buf->data, bytes), out);
}

/* Copies go one after the other, each durable before the next is touched. */
static enum err write_superblock(struct io *io, struct file *file,
                                 const struct superblock *superblock)
{
    AUTO(buf) buf = buf_new(SUPERBLOCK_COPY_BYTES);
    superblock_encode(superblock, buf->data);
    struct io_part part = {.buf = buf, .bytes = SUPERBLOCK_COPY_BYTES};
    for (uint64_t copy = 0; copy < SUPERBLOCK_COPIES; copy++)
        TRY(io_write(io, file, &part, 1, copy * SUPERBLOCK_COPY_BYTES, WRITE_DURABLE));
    return OK;
}

/* What the node notes on each of its drives. One that was emptied just before has it alone. */
static const char *const notes[] = {
    "metadata-made",  "root-credentials",   "seal-key",         "seal-key.former", "host",
    "replaced-hosts", "endpoints",          "meta.incarnation", "catalog",         "register",
    "acceptor",       "bucket-directories", "minio-imported",   "minio-importing", "host-starts",
    "removed-hosts",  "meta.none"};
static const char *const note_endings[] = {"", ".new", "-copy", "-copy.new"};

static bool is_note(const char *name)
{
    bool found = slice_starts_with(slice_of_text(name), SLICE_LITERAL("catalog-"));
    for (size_t i = 0; i < COUNT_OF(notes); i++) {
        size_t bytes = strlen(notes[i]);
        for (size_t j = 0; j < COUNT_OF(note_endings) && strncmp(name, notes[i], bytes) == 0; j++)
            found = found || strcmp(name + bytes, note_endings[j]) == 0;
    }
    return found;
}

#define ASIDE_PREFIX "set-aside-"

/* What an interrupted format or storage_set_aside_drive leaves. */
static bool counts_as_empty(const char *name)
{
    return strcmp(name, "superblock.new") == 0 || is_note(name) ||
           slice_starts_with(slice_of_text(name), SLICE_LITERAL(ASIDE_PREFIX));
}

/* What an opening drive and a metadata replica make before anything is in it. A directory that was
 * emptied in that moment has some of it again, and no superblock. */
struct leftover {
    bool segments, index, reserve, metadata, ranges;
};

static bool is_leftover(struct leftover *leftover, const char *name)
{
    bool *found = strcmp(name, "segments") == 0 ? &leftover->segments
                  : strcmp(name, "index") == 0  ? &leftover->index
                  : strcmp(name, "reserve") == 0 || strcmp(name, "reserve.start") == 0
                      ? &leftover->reserve
                  : strcmp(name, "meta") == 0   ? &leftover->metadata
                  : strcmp(name, "ranges") == 0 ? &leftover->ranges
                                                : NULL;
    if (found != NULL)
        *found = true;
    return found != NULL;
}

static bool is_id(const char *name)
{
    return strlen(name) == 2 * sizeof(struct drive_id) &&
           strspn(name, "0123456789abcdef") == 2 * sizeof(struct drive_id);
}

/* No names but drive ids: of indexes, which are derived; a segment's is not one. */
static enum err holds_only_ids(struct io *io, const char *directory, const char *name, bool *out)
{
    AUTO_STRING path = path_of(directory, name);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    TRY(io_list_directory(io, path, &names));
    TEXT_LIST_EACH (entry, &names)
        *out = *out && is_id(entry);
    return OK;
}

/* No file, and directories down to `depth` levels at most. */
static enum err holds_only_directories(struct io *io, const char *path, unsigned depth, bool *out)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    struct file_info info;
    TRY(io_stat(io, path, &info));
    if (info.is_directory)
        TRY(io_list_directory(io, path, &names));
    *out = info.is_directory && (depth > 0 || names.bytes == 0);
    TEXT_LIST_EACH (name, &names) {
        if (!*out)
            break;
        AUTO_STRING inner = path_of(path, name);
        TRY(holds_only_directories(io, inner, depth - 1, out));
    }
    return OK;
}

static enum err list_is_empty(struct io *io, const char *directory, bool *out_empty)
{
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    enum err err = io_list_directory(io, directory, &names);
    struct leftover leftover = {.segments = false};
    *out_empty = true;
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    TEXT_LIST_EACH (name, &names) {
        *out_empty = *out_empty && (counts_as_empty(name) || is_leftover(&leftover, name));
    }
    if (leftover.reserve && !leftover.segments && !leftover.index)
        *out_empty = false;
    if (*out_empty && leftover.segments)
        TRY(holds_only_ids(io, directory, "segments", out_empty));
    if (*out_empty && leftover.index)
        TRY(holds_only_ids(io, directory, "index", out_empty));
    if (*out_empty && leftover.metadata)
        TRY(holds_only_ids(io, directory, "meta", out_empty));
    AUTO_STRING ranges = path_of(directory, "ranges");
    if (*out_empty && leftover.ranges) /* ranges/<group>/meta */
        TRY(holds_only_directories(io, ranges, 2, out_empty));
    return OK;
}

enum err drive_probe(struct io *io, const char *directory, enum drive_kind *out_kind,
                     struct superblock *out_superblock)
{
    AUTO_STRING path = path_of(directory, "superblock");
    AUTO(file) file = NULL;
    enum err err = io_open(io, path, 0, &file);
    if (err == ERR_NOT_FOUND) {
        bool empty = false;
        TRY(list_is_empty(io, directory, &empty));
        *out_kind = empty ? DRIVE_EMPTY : DRIVE_FOREIGN;
        return OK;
    }
    TRY(err);
    TRY(read_superblock(io, file, out_superblock));
    *out_kind = DRIVE_SHALE;
    return OK;
}

/* Make the directory's own name durable. Through a symbolic link the parent is another one
 * than the path says, hence "..". */
static enum err sync_parent(struct io *io, const char *directory)
{
    AUTO_STRING parent = path_of(directory, "..");
    enum err err = io_sync_directory(io, parent);
    if (err != ERR_NOT_FOUND && err != ERR_INVALID)
        return err;
    return io_sync_parent(io, directory);
}

/* Before there is a superblock: what they say is not of this drive. */
static enum err remove_notes(struct io *io, const char *directory)
{
    bool removed = false;
    for (size_t i = 0; i < COUNT_OF(notes) * COUNT_OF(note_endings); i++) {
        AUTO_STRING path = mem_format("%s/%s%s", directory, notes[i / COUNT_OF(note_endings)],
                                      note_endings[i % COUNT_OF(note_endings)]);
        enum err err = io_unlink(io, path);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        removed = removed || err == OK;
    }
    return removed ? io_sync_directory(io, directory) : OK;
}

enum err drive_install_superblock(struct io *io, const char *directory,
                                  const struct superblock *superblock)
{
    AUTO_STRING path_new = path_of(directory, "superblock.new");
    AUTO_STRING path = path_of(directory, "superblock");
    AUTO(file) file = NULL;
    TRY(io_open(io, path_new, FILE_WRITE | FILE_CREATE | FILE_IN_PLACE, &file));
    TRY(write_superblock(io, file, superblock)); /* durable when it returns */
    return io_rename(io, path_new, path);
}

enum err drive_format(struct io *io, const char *directory, const struct superblock *superblock)
{
    bool empty = false;
    TRY(list_is_empty(io, directory, &empty));
    if (!empty)
        return FAIL(ERR_EXISTS, "directory is not empty path=%s", directory);
    TRY(remove_notes(io, directory));
    /* Before the superblock: whoever finds one, after a kill here too, may rely on the name. */
    TRY(sync_parent(io, directory));
    /* drive_open makes the name durable; before that nothing rests on the drive. */
    return drive_install_superblock(io, directory, superblock);
}

static enum err update_superblock(struct io *io, struct drive *drive,
                                  const struct superblock *superblock)
{
    assert(!drive->is_read_only);
    enum err err = write_superblock(io, drive->lock, superblock);
    /* Without room or memory the old copies stay. One that is written late, after a later table, is
     * told from its version, and the other copy has that one. */
    if (err != OK && err != ERR_CANCELED && err != ERR_NO_SPACE && err != ERR_BUSY &&
        err != ERR_TIMEOUT)
        drive_fence(drive, "superblock", err);
    return err;
}

static enum err raise_counters(struct io *io, struct file *file, struct superblock *superblock,
                               uint64_t counter)
{
    TRY(read_superblock(io, file, superblock));
    if (superblock->mount_counter < counter)
        superblock->mount_counter = counter;
    for (uint32_t i = 0; i < superblock->drive_count; i++) {
        uint64_t *recorded = &superblock->drives[i].mount_counter;
        if (*recorded != 0 && *recorded < counter) /* 0: never used */
            *recorded = counter;
    }
    return write_superblock(io, file, superblock);
}

enum err storage_raise_mount_counters(struct io *io, const char *directory, uint64_t counter)
{
    AUTO_STRING path = path_of(directory, "superblock");
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_WRITE, &file));
    TRY(io_lock(io, file));
    AUTO_FREE struct superblock *superblock = mem_new(struct superblock);
    return raise_counters(io, file, superblock, counter);
}

enum err storage_stored_drive(struct io *io, const char *directory, struct drive_record *out_drive)
{
    AUTO_STRING path = path_of(directory, "superblock");
    AUTO(file) file = NULL;
    TRY(io_open(io, path, 0, &file));
    AUTO_FREE struct superblock *superblock = mem_new(struct superblock);
    TRY(read_superblock(io, file, superblock));
    *out_drive =
        (struct drive_record){.id = superblock->drive, .mount_counter = superblock->mount_counter};
    return OK;
}

static enum err move_aside(struct io *io, const char *directory, const char *aside,
                           const char *name)
{
    AUTO_STRING from = path_of(directory, name);
    AUTO_STRING to = path_of(aside, name);
    enum err err = io_rename(io, from, to);
    if (err != ERR_NOT_FOUND)
        TRY(err);
    TRY(io_sync_directory(io, aside));
    return io_sync_directory(io, directory);
}

enum err storage_set_aside_drive(struct io *io, const char *directory)
{
    AUTO_STRING path = path_of(directory, "superblock");
    AUTO_STRING index = path_of(directory, "index");
    AUTO(file) file = NULL;
    struct drive_record drive;
    TRY(io_open(io, path, FILE_WRITE, &file));
    TRY(io_lock(io, file));
    TRY(storage_stored_drive(io, directory, &drive));
    AUTO_STRING aside =
        mem_format("%s/" ASIDE_PREFIX "%016" PRIx64, directory, load_u64(drive.id.bytes));
    enum err err = io_make_directory(io, aside);
    if (err != ERR_EXISTS)
        TRY(err);
    TRY(io_remove_tree(io, index));
    TRY(move_aside(io, directory, aside, "meta"));
    TRY(move_aside(io, directory, aside, "seal-key"));
    return move_aside(io, directory, aside, "superblock"); /* last, so that a crash repeats this */
}

enum err drive_write_table(struct io *io, struct drive *drive, const struct superblock *table)
{
    assert(table->drive_count > 0);
    TRY(drive_check_device(drive));
    if (table->version > drive->superblock->version)
        drive->superblock->version = table->version;
    drive->superblock->table_version = table->table_version;
    drive->superblock->parity_floor = table->parity_floor;
    drive->superblock->drive_count = table->drive_count;
    memcpy(drive->superblock->drives, table->drives, sizeof table->drives);
    return update_superblock(io, drive, drive->superblock);
}

enum err drive_advance_counter(struct io *io, struct drive *drive)
{
    TRY(drive_check_device(drive));
    /* On a copy, because a counter that is not durable must not be registered. */
    AUTO_FREE struct superblock *next = mem_copy(drive->superblock, sizeof *next);
    next->mount_counter++;
    TRY(update_superblock(io, drive, next));
    drive->superblock->mount_counter++;
    return OK;
}

/* --- every second --- */

void drive_check_mount(struct io *io, struct drive *drive)
{
    AUTO_STRING path = path_of(drive->directory, "superblock");
    struct file_info info;
    enum err err = io_stat(io, path, &info);
    if (err == ERR_CANCELED || err == ERR_TIMEOUT || err == ERR_BUSY)
        return; /* nothing was learned */
    if (err == OK &&
        (info.device != drive->superblock_device || info.inode != drive->superblock_inode))
        err = ERR_MISMATCH;
    if (err != OK)
        drive_fence(drive, "superblock check: the drive was unmounted, replaced or emptied", err);
}

void drive_tick(struct io *io, struct drive *drive, bool checks_mount)
{
    if (drive_check_device(drive) != OK)
        return;
    if (checks_mount) {
        drive_check_mount(io, drive);
        drive_check_segment_name(io, drive);
    }
    drive->held_bytes = drive_contents_of(drive).live_bytes;
    enum err err = budget_tick(io, drive->health.space);
    if (err == ERR_IO)
        drive_fence(drive, "space", err);
    if (drive_check_device(drive) != OK || drive_enter(drive) != OK)
        return;
    if (!atomic_load(&drive->health.is_indexing)) {
        (void)drive_index_drain(io, drive); /* fences the drive itself */
        segment_check_some(io, drive);
        drive_tidy_segments(io, drive);
    }
    uint64_t unflushed = kv_unflushed_bytes(drive->kv);
    drive->tick_count++;
    if (unflushed > kv_write_buffer_share(drive->kv, INDEX_FLUSH_BYTES) ||
        (unflushed > 0 && drive->tick_count % INDEX_FLUSH_TICKS == 0))
        (void)drive_index_flush(io, drive); /* likewise */
    drive_leave(drive);
    drive_assert_valid(drive);
}

void drive_keep_parity(struct io *io, struct drive *drive, struct counter *bad_sectors)
{
    if (drive_check_device(drive) != OK || drive_enter(drive) != OK)
        return;
    kv_parity_keeper_tick(io, &drive->parity, drive->kv, drive->health.space, bad_sectors);
    drive_leave(drive);
}

/* --- opening --- */

static enum err open_identity(struct io *io, struct drive *drive)
{
    AUTO_STRING path = path_of(drive->directory, "superblock");
    enum err err = io_open(io, path, FILE_WRITE, &drive->lock);
    if (err == ERR_NOT_FOUND)
        return FAIL(ERR_NOT_FOUND, "no drive found directory=%s", drive->directory);
    TRY(err);
    TRY(io_lock(io, drive->lock));
    struct file_info info;
    TRY(io_file_info(io, drive->lock, &info));
    drive->superblock_device = info.device;
    drive->superblock_inode = info.inode;
    err = read_superblock(io, drive->lock, drive->superblock);
    if (err == ERR_UNSUPPORTED)
        log_error("drive: written by a newer release; upgrade this host directory=%s",
                  drive->directory);
    if (err == ERR_CORRUPT)
        log_error("drive: all copies of the superblock are damaged directory=%s", drive->directory);
    return err;
}

static enum err open_segments(struct io *io, struct drive *drive)
{
    AUTO_STRING path = path_of(drive->directory, "segments");
    enum err err = io_make_directory(io, path);
    if (err != OK && err != ERR_EXISTS)
        return err;
    TRY(io_sync_directory(io, drive->directory));
    return io_open(io, path, FILE_DIRECTORY, &drive->segments_directory);
}

static struct budget_claim claim(struct budget_holder *holder)
{
    struct drive *drive = CONTAINER_OF(holder, struct drive, holder);
    return (struct budget_claim){.held_bytes = drive->held_bytes,
                                 .returns_space = kv_is_compacting(drive->kv)};
}

static enum err open_for_writing(struct io *io, struct drive *drive,
                                 const struct drive_options *options)
{
    TRY(open_identity(io, drive));
    drive->segment_bytes =
        options->segment_bytes > 0 ? options->segment_bytes : drive->superblock->segment_bytes;
    TRY(budget_open(io, drive->directory, drive->budgets, &drive->health.space));
    if (atomic_load(&drive->health.space->total_bytes) < options->drive_bytes_min) {
        log_error("drive: file system too small bytes=%" PRIu64 " minimum=%" PRIu64 " directory=%s",
                  atomic_load(&drive->health.space->total_bytes), options->drive_bytes_min,
                  drive->directory);
        return FAIL(ERR_NO_SPACE, "drive too small");
    }
    /* First, since whatever is written may need what it gives up. */
    TRY(budget_create_files(io, drive->health.space));
    budget_prepare_start(io, drive->health.space);
    TRY(budget_tick(io, drive->health.space));
    drive->superblock->mount_counter++;
    TRY(write_superblock(io, drive->lock, drive->superblock));
    TRY(open_segments(io, drive));
    /* A directory that was emptied just before has `segments` again. With shards in it and no
     * superblock, it would count as another program's and prevent the next start. */
    drive_check_mount(io, drive);
    return drive_check(drive);
}

static enum err open_all(struct io *io, struct drive *drive, const struct drive_options *options)
{
    drive->is_read_only = options->read_only_as != NULL;
    drive->may_sleep = options->may_sleep;
    drive->flushed_ns = io_now_ns(io);
    if (drive->is_read_only) {
        *drive->superblock = *options->read_only_as;
        TRY(budget_open(io, drive->directory, drive->budgets, &drive->health.space));
    } else {
        TRY(open_for_writing(io, drive, options));
    }
    TRY(lane_new(io, "index", 1, &drive->index_lane));
    TRY(lane_new(io, "index-read", READ_LANE_THREADS, &drive->read_lane));
    bool is_new = false;
    bool scans_all = false;
    TRY(drive_index_open(io, drive, options->kv, &drive->rows, &drive->row_count, &is_new));
    if (options->copies_index)
        drive->copy = index_copy_new(io, drive, options->kv);
    TRY(drive_plan_recovery(io, drive, is_new, &scans_all));
    atomic_store(&drive->health.is_indexing, scans_all);
    return scans_all && options->defers_rebuild ? OK : drive_recover(io, drive);
}

enum err drive_rebuild_index(struct io *io, struct drive *drive)
{
    assert(atomic_load(&drive->health.is_indexing));
    TRY(drive_enter(drive));
    enum err err = drive_recover(io, drive);
    drive_leave(drive);
    if (err != OK && err != ERR_CANCELED)
        drive_fence(drive, "index rebuild", err);
    return err;
}

enum err drive_open(struct io *io, const struct drive_options *options, struct drive **out_drive)
{
    struct drive *drive = mem_new(struct drive);
    drive->directory = mem_format("%s", options->directory);
    drive->superblock = mem_new(struct superblock);
    drive->home = io;
    drive->budgets = options->budgets;
    drive->segment_next = 1;
    drive->health.is_unverified = true; /* also for the close after a failed open */
    pthread_mutex_init(&drive->mutex, NULL);
    for (unsigned i = 0; i < PENDING_BUCKETS; i++)
        list_init(&drive->pending[i]);
    list_init(&drive->pending_queue);
    list_init(&drive->doomed);
    enum err err = open_all(io, drive, options);
    if (err != OK) {
        drive_close(io, drive);
        return err;
    }
    drive->holder.claim = claim;
    budget_add_holder(drive->health.space, &drive->holder);
    *out_drive = drive;
    return OK;
}

/* --- closing --- */

enum err drive_release(struct io *io, struct drive *drive)
{
    assert(io == drive->home);
    assert(atomic_load(&drive->health.fenced));
    if (atomic_load(&drive->users) > 0)
        return ERR_BUSY;
    budget_remove_holder(&drive->holder);
    drive_index_close_store(io, drive);
    TRY(drive_segments_revoke(io, drive));
    TRY(io_revoke(io, drive->segments_directory));
    TRY(io_revoke(io, drive->lock)); /* last, so that no write can follow the next opening */
    drive->is_released = true;
    log_info("drive: closed the data files of a fenced drive directory=%s", drive->directory);
    return OK;
}

static void free_segments(struct drive *drive)
{
    assert(list_empty(&drive->doomed));
    for (uint32_t i = 0; i < drive->segment_count; i++) {
        struct segment_file *segment = drive->segments[i];
        assert(segment->users == 0);
        file_close(segment->direct);
        file_close(segment->buffered);
        mem_free(segment->extents);
        mem_free(segment->entries);
        mem_free(segment);
    }
    mem_free(drive->segments);
}

void drive_close(struct io *io, struct drive *drive)
{
    if (drive == NULL)
        return;
    budget_remove_holder(&drive->holder);
    drive_index_close(io, drive);
    assert(atomic_load(&drive->users) == 0);
    assert(atomic_load(&drive->writes_out) == 0);
    budget_close(drive->health.space, drive->budgets);
    lane_free(drive->index_lane);
    lane_free(drive->read_lane);
    kv_parity_keeper_deinit(&drive->parity);
    free_segments(drive);
    for (unsigned i = 0; i < DRIVE_FOOTERS_MAX; i++)
        mem_free(drive->footers[i].cell_crcs);
    mem_free(drive->absent);
    mem_free(drive->rows);
    block_spans_deinit(&drive->written);
    file_close(drive->segments_directory);
    file_close(drive->lock);
    pthread_mutex_destroy(&drive->mutex);
    mem_free(drive->superblock);
    mem_free(drive->directory);
    mem_free(drive);
}
