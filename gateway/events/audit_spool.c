/* See audit_spool.h. The mutex is never held during a call of spool_directory.h. */
#include "audit_spool.h"

#include "base/list.h"
#include "base/log_queue.h"
#include "base/mem.h"
#include "base/thread.h"
#include "spool_directory.h"

#include <errno.h>
#include <stdatomic.h>
#include <time.h>

enum {
    PASS_INTERVAL_MS = 100,
    PASS_FILES_MAX = 1024, /* to remove, and to read, so that writes do not wait long */
    STALL_MS = 5000,
    FILE_BYTES_MAX = 512 << 10, /* unless it has only one record */
    UNWRITTEN_BYTES_MAX = 8 << 20,
    LOADED_BYTES_MAX = 2 << 20,
    SCANNED_FILES_MAX = 10'000'000,
};

/* A file moves down this list, and skips LOADED and STORED if its records are held. */
enum stage {
    UNWRITTEN, /* has `lines` */
    STORED,
    LOADED, /* has `lines` */
    HELD,
    RELEASED,
    STAGES,
};

/* Only the thread frees a file, or moves it out of UNWRITTEN, STORED and RELEASED. */
struct spool_file {
    struct list_node node;
    enum stage stage;
    char *name; /* NULL until it is written */
    struct bytes lines;
    uint64_t bytes;
    uint32_t records, released;
    bool is_held;
};

struct audit_spool {
    pthread_t thread;
    struct spool_directory directory; /* this and the next two are the thread's */
    bool is_scanned, is_proven;
    _Atomic uint64_t progress_ms;
    _Atomic int cause; /* of the failure of the last pass, an errno */

    pthread_mutex_t mutex; /* for the rest */
    pthread_cond_t changed;
    struct list files[STAGES];
    uint64_t bytes[STAGES];
    struct spool_file *growing[2]; /* by is_held; UNWRITTEN files that the thread does not use */
    uint64_t waiting_records, waiting_bytes, lost_records;
    bool ends, has_ended;
};

/* --- the lists, under the mutex --- */

static void enter(struct audit_spool *spool, struct spool_file *file, enum stage stage)
{
    file->stage = stage;
    list_push_back(&spool->files[stage], &file->node);
    spool->bytes[stage] += file->bytes;
    spool->waiting_records += file->is_held ? 0 : file->records;
    spool->waiting_bytes += file->is_held ? 0 : file->bytes;
}

/* The sizes and the kind of a file change only between this and `enter`. */
static void leave(struct audit_spool *spool, struct spool_file *file)
{
    list_remove(&spool->files[file->stage], &file->node);
    spool->bytes[file->stage] -= file->bytes;
    spool->waiting_records -= file->is_held ? 0 : file->records;
    spool->waiting_bytes -= file->is_held ? 0 : file->bytes;
}

static void move(struct audit_spool *spool, struct spool_file *file, enum stage stage)
{
    leave(spool, file);
    enter(spool, file, stage);
}

static void discard(struct audit_spool *spool, struct spool_file *file)
{
    leave(spool, file);
    bytes_deinit(&file->lines);
    mem_free(file->name);
    mem_free(file);
}

static struct spool_file *first_of(const struct audit_spool *spool, enum stage stage)
{
    struct list_node *node = list_first(&spool->files[stage]);
    return node != NULL ? CONTAINER_OF(node, struct spool_file, node) : NULL;
}

/* --- a pass of the thread; each step returns an errno, and holds the mutex between its I/O --- */

static void begin_io(struct audit_spool *spool)
{
    pthread_mutex_unlock(&spool->mutex);
}

static void end_io(struct audit_spool *spool)
{
    atomic_store(&spool->progress_ms, log_queue_deadline_ms(0));
    pthread_mutex_lock(&spool->mutex);
}

/* Without the mutex. */
static int add_scanned(void *context, const char *name, uint32_t records, uint64_t bytes)
{
    struct audit_spool *spool = context;
    struct spool_file *file = mem_new(struct spool_file);
    *file = (struct spool_file){.name = mem_format("%s", name), .bytes = bytes, .records = records};
    end_io(spool);
    enter(spool, file, STORED);
    bool is_full = spool->files[STORED].count == SCANNED_FILES_MAX;
    begin_io(spool);
    return is_full ? E2BIG : 0;
}

/* Nothing is written before the scan has succeeded, so it finds only files of earlier processes. */
static int open_directory(struct audit_spool *spool)
{
    begin_io(spool);
    int cause = spool_directory_open(&spool->directory);
    if (cause == 0 && !spool->is_scanned)
        cause = spool_directory_scan(&spool->directory, add_scanned, spool);
    end_io(spool);
    spool->is_scanned |= cause == 0;
    while (!spool->is_scanned && first_of(spool, STORED) != NULL)
        discard(spool, first_of(spool, STORED));
    return cause;
}

static int probe(struct audit_spool *spool)
{
    begin_io(spool);
    int cause = spool_directory_probe(&spool->directory);
    end_io(spool);
    return cause;
}

/* Records that have been delivered meanwhile need not be written. */
static void seal_unwritten(struct audit_spool *spool)
{
    spool->growing[false] = spool->growing[true] = NULL;
    LIST_EACH(struct spool_file, file, &spool->files[UNWRITTEN], node)
    {
        if (file->released == file->records)
            discard(spool, file);
    }
}

/* The first `count` are sealed. */
static int write_files(struct audit_spool *spool, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct spool_file *file = first_of(spool, UNWRITTEN);
        begin_io(spool);
        AUTO_STRING name = spool_directory_new_name(file->records);
        int cause = spool_directory_write(&spool->directory, name, bytes_slice(&file->lines));
        end_io(spool);
        if (cause != 0)
            return cause;
        file->name = TAKE(name);
        bytes_deinit(&file->lines);
        file->lines = (struct bytes){0};
        move(spool, file,
             !file->is_held                   ? STORED
             : file->released < file->records ? HELD
                                              : RELEASED);
    }
    begin_io(spool);
    int cause = count > 0 ? spool_directory_sync(&spool->directory) : 0;
    end_io(spool);
    return cause;
}

/* A file that fails goes to the back, here and in load_files, so that it blocks no other. */
static int remove_files(struct audit_spool *spool)
{
    for (unsigned i = 0; i < PASS_FILES_MAX && first_of(spool, RELEASED) != NULL; i++) {
        struct spool_file *file = first_of(spool, RELEASED);
        begin_io(spool);
        int cause = spool_directory_remove(&spool->directory, file->name);
        end_io(spool);
        if (cause != 0) {
            move(spool, file, RELEASED);
            return cause;
        }
        discard(spool, file);
    }
    return 0;
}

static int load_files(struct audit_spool *spool)
{
    for (unsigned i = 0; i < PASS_FILES_MAX && first_of(spool, STORED) != NULL &&
                         spool->bytes[LOADED] < LOADED_BYTES_MAX && !spool->ends;
         i++) {
        struct spool_file *file = first_of(spool, STORED);
        uint32_t records = 0;
        begin_io(spool);
        int cause = spool_directory_read(&spool->directory, file->name, &file->lines, &records);
        end_io(spool);
        if (cause == ENOENT || cause == EBADMSG) {
            spool->lost_records += file->records;
            discard(spool, file);
        } else if (cause != 0) {
            move(spool, file, STORED);
            return cause;
        } else {
            leave(spool, file);
            file->records = records;
            file->bytes = file->lines.bytes;
            enter(spool, file, LOADED);
        }
    }
    return 0;
}

/* Removing and loading go on if writes fail, because they make room on a full disk. */
static int run_pass(struct audit_spool *spool)
{
    seal_unwritten(spool);
    uint32_t count = spool->files[UNWRITTEN].count;
    int cause = open_directory(spool);
    if (cause != 0)
        return cause;
    cause = count == 0 && !spool->is_proven ? probe(spool) : write_files(spool, count);
    spool->is_proven = cause == 0;
    int of_removing = remove_files(spool);
    int of_loading = load_files(spool);
    return cause != 0 ? cause : of_removing != 0 ? of_removing : of_loading;
}

/* False: the deadline has passed. */
static bool await_change(struct audit_spool *spool, uint64_t deadline_ms)
{
    struct timespec until = {.tv_sec = (time_t)(deadline_ms / 1000),
                             .tv_nsec = (long)(deadline_ms % 1000) * 1'000'000};
    return pthread_cond_clockwait(&spool->changed, &spool->mutex, CLOCK_MONOTONIC, &until) == 0;
}

static void *run(void *argument)
{
    struct audit_spool *spool = argument;
    pthread_mutex_lock(&spool->mutex);
    for (bool is_last = false; !is_last;) {
        is_last = spool->ends;
        int cause = run_pass(spool);
        atomic_store(&spool->cause, cause);
        if (!spool->ends)
            (void)await_change(spool, log_queue_deadline_ms(PASS_INTERVAL_MS)); /* either way */
        is_last &= cause != 0 || first_of(spool, RELEASED) == NULL;
    }
    spool->has_ended = true;
    pthread_cond_broadcast(&spool->changed);
    pthread_mutex_unlock(&spool->mutex);
    return NULL;
}

/* --- for the queue --- */

static const char *failure_of(const struct audit_spool *spool)
{
    int cause = atomic_load(&spool->cause);
    if (atomic_load(&spool->progress_ms) + STALL_MS < log_queue_deadline_ms(0))
        return "its disk does not respond";
    if (cause == EWOULDBLOCK || cause == E2BIG)
        return cause == E2BIG ? "it has too many files" : "another process or target uses it";
    return cause != 0 ? strerrordesc_np(cause) : NULL;
}

static struct spool_file *add(struct audit_spool *spool, struct slice line, bool is_held)
{
    pthread_mutex_lock(&spool->mutex);
    struct spool_file *file = NULL;
    if (spool->bytes[UNWRITTEN] + line.bytes <= UNWRITTEN_BYTES_MAX) {
        file = spool->growing[is_held];
        if (file != NULL && file->bytes + line.bytes <= FILE_BYTES_MAX) {
            leave(spool, file); /* and it stays behind the sealed ones */
        } else {
            file = spool->growing[is_held] = mem_new(struct spool_file);
            *file = (struct spool_file){.lines.max = SPOOL_FILE_BYTES_MAX, .is_held = is_held};
        }
        bytes_append(&file->lines, line);
        assert(!file->lines.overflow);
        file->bytes += line.bytes;
        file->records++;
        enter(spool, file, UNWRITTEN);
    }
    pthread_mutex_unlock(&spool->mutex);
    return file;
}

struct spool_file *audit_spool_add_held(struct audit_spool *spool, struct slice line)
{
    return add(spool, line, true);
}

bool audit_spool_add_waiting(struct audit_spool *spool, struct slice line)
{
    return failure_of(spool) == NULL && add(spool, line, false) != NULL;
}

struct spool_file *audit_spool_take(struct audit_spool *spool, struct bytes *out_lines)
{
    pthread_mutex_lock(&spool->mutex);
    struct spool_file *file = first_of(spool, LOADED);
    if (file != NULL) {
        leave(spool, file);
        *out_lines = file->lines;
        file->lines = (struct bytes){0};
        file->is_held = true;
        enter(spool, file, HELD);
    }
    pthread_mutex_unlock(&spool->mutex);
    return file;
}

void audit_spool_release(struct audit_spool *spool, struct spool_file *file, uint32_t records)
{
    pthread_mutex_lock(&spool->mutex);
    assert(file->is_held);
    file->released += records;
    assert(file->released <= file->records);
    if (file->stage == HELD && file->released == file->records)
        move(spool, file, RELEASED);
    pthread_mutex_unlock(&spool->mutex);
}

struct spool_state audit_spool_state(struct audit_spool *spool)
{
    pthread_mutex_lock(&spool->mutex);
    struct spool_state state = {spool->waiting_records, spool->waiting_bytes, spool->lost_records,
                                failure_of(spool)};
    pthread_mutex_unlock(&spool->mutex);
    return state;
}

/* --- life cycle --- */

static void spool_free(struct audit_spool *spool)
{
    for (enum stage stage = UNWRITTEN; stage < STAGES; stage++) {
        LIST_EACH(struct spool_file, file, &spool->files[stage], node)
        discard(spool, file);
    }
    spool_directory_close(&spool->directory);
    mem_free(spool->directory.path);
    pthread_cond_destroy(&spool->changed);
    pthread_mutex_destroy(&spool->mutex);
    mem_free(spool);
}

enum err audit_spool_open(const char *path, struct audit_spool **out_spool)
{
    struct audit_spool *spool = mem_new(struct audit_spool);
    *spool = (struct audit_spool){.directory = {mem_format("%s", path), -1},
                                  .progress_ms = log_queue_deadline_ms(0),
                                  .mutex = PTHREAD_MUTEX_INITIALIZER,
                                  .changed = PTHREAD_COND_INITIALIZER};
    for (enum stage stage = UNWRITTEN; stage < STAGES; stage++)
        list_init(&spool->files[stage]);
    enum err err = thread_start("audit-spool", run, spool, &spool->thread);
    if (err == OK)
        *out_spool = spool;
    else
        spool_free(spool);
    return err;
}

uint64_t audit_spool_close(struct audit_spool *spool, uint64_t deadline_ms)
{
    uint64_t unwritten = 0;
    pthread_mutex_lock(&spool->mutex);
    spool->ends = true;
    pthread_cond_broadcast(&spool->changed);
    while (!spool->has_ended && await_change(spool, deadline_ms)) {
    }
    bool has_ended = spool->has_ended;
    LIST_EACH(struct spool_file, file, &spool->files[UNWRITTEN], node)
    unwritten += file->records - file->released;
    pthread_mutex_unlock(&spool->mutex);
    if (has_ended) {
        (void)pthread_join(spool->thread, NULL); /* it is about to return */
        spool_free(spool);
    } else {
        (void)pthread_detach(spool->thread); /* it keeps the spool, and may never return */
    }
    return unwritten;
}
