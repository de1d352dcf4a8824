/* See budget.h. */
#include "runtime/budget.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "runtime/visit.h"
#include <assert.h>
#include <inttypes.h>

#define MIB (UINT64_C(1) << 20)
#define RESERVE_BYTES_MIN (128 * MIB)
#define RESERVE_BYTES_MAX (2048 * MIB)
#define STEP_BYTES_MAX (256 * MIB) /* the first level of RocksDB, by default */
#define UNFLUSHED_BYTES_MIN (MIB / 16)
#define STORE_FILES_BYTES (MIB / 16)       /* what a compaction writes besides tables */
#define RESERVE_FILE_BYTES_FIRST (4 * MIB) /* two first segments of the metadata log */
#define RESERVE_FILE_BYTES_MAX (128 * MIB)
#define START_FILE_BYTES (8 * MIB)
#define HYSTERESIS_BYTES_MAX (16 * MIB)
#define SCARCE_BYTES (512 * MIB) /* also the most that the metadata borrows at a time */
/* Another program may be taking what there is, so a flush wants more than it writes; less when
 * deletions wait for it, since they give more than it takes. */
#define DELETION_FLOOR_BYTES (8 * MIB)
#define METADATA_FLOOR_BYTES (48 * MIB)
#define COPY_MARGIN_BYTES_MIN (DELETION_FLOOR_BYTES + 4 * MIB)
#define RESERVE_FILE "reserve"
#define START_FILE "reserve.start"

enum {
    RESERVE_PERCENT = 5,
    STEPS_PER_RESERVE = 4,
    STEPS_PER_CYCLE = 3,
    BLOCK_BYTES = 4096,
    FULL_EPISODE_GAP_S = 10,
    LOAN_LINGER_S = 2, /* spans the pauses between compactions, and between polls */
    LOAN_PATIENCE_S = 15,
    GRANT_PATIENCE_S = 5,
};

/* What the drives on one file system share. */
struct budget_pool {
    uint64_t device;
    struct io *home;
    _Atomic uint32_t references;
    _Atomic uint64_t granted_bytes; /* ever */
    _Atomic bool is_compacting;
    struct list holders;
};

static uint64_t after_s(struct io *io, uint64_t seconds)
{
    return io_now_ns(io) + seconds * IO_NS_PER_S;
}

/* --- margins --- */

struct budget_sizes budget_sizes_of(uint64_t total_bytes)
{
    uint64_t bytes = total_bytes / 100 * RESERVE_PERCENT;
    uint64_t reserve = MIN(bytes > RESERVE_BYTES_MIN ? bytes : RESERVE_BYTES_MIN,
                           MIN(total_bytes / 8, RESERVE_BYTES_MAX));
    uint64_t step = MIN(reserve / STEPS_PER_RESERVE, STEP_BYTES_MAX);
    struct budget_sizes sizes = {
        .reserve_bytes = reserve, .cycle_bytes = STEPS_PER_CYCLE * step, .step_bytes = step};
    assert(sizes.cycle_bytes <= reserve - reserve / 8); /* I590: repair leaves it too */
    return sizes;
}

struct budget_sizes budget_sizes(const struct budget *budget)
{
    return budget_sizes_of(budget->total_bytes);
}

/* Deleting a store's contents takes less space than they do, so a small store sets little aside. */
static uint64_t file_bytes_for(const struct budget *budget, uint64_t held_bytes)
{
    uint64_t total_bytes = budget->total_bytes;
    uint64_t bytes_max = MIN(total_bytes / 64, RESERVE_FILE_BYTES_MAX);
    uint64_t bytes = MIN(total_bytes / 32, RESERVE_FILE_BYTES_FIRST);
    while (bytes < held_bytes && bytes < bytes_max)
        bytes = MIN(2 * bytes, bytes_max);
    return bytes / BLOCK_BYTES * BLOCK_BYTES;
}

/* The free space that a class must leave. On a file system too small for a whole reserve, the
 * margins of the metadata shrink with it, so that the order of the classes holds. */
static uint64_t floor_bytes(const struct budget *budget, enum budget_class class)
{
    uint64_t reserve = budget->reserve_bytes;
    switch (class) {
    case BUDGET_RECLAMATION:
        return 0;
    case BUDGET_DELETION:
        return MIN(MIN(DELETION_FLOOR_BYTES, reserve / 16),
                   file_bytes_for(budget, budget->held_bytes) / 2);
    case BUDGET_METADATA:
        return MIN(METADATA_FLOOR_BYTES, reserve / 2);
    case BUDGET_REPAIR:
        return budget->claimed_bytes + reserve - reserve / 8;
    case BUDGET_DATA:
        break;
    }
    return budget->claimed_bytes + reserve;
}

static uint64_t outstanding_bytes(const struct budget *budget)
{
    uint64_t settled = budget->settled_bytes; /* first, since both only grow */
    uint64_t granted = budget->pool != NULL ? budget->pool->granted_bytes : 0;
    assert(settled <= granted);
    return granted - settled;
}

uint64_t budget_available_bytes(const struct budget *budget, enum budget_class class)
{
    if ((class == BUDGET_DATA && budget->full) || (class == BUDGET_REPAIR && budget->denied))
        return 0;
    uint64_t kept = floor_bytes(budget, class) + outstanding_bytes(budget);
    uint64_t free_bytes = budget->free_bytes;
    return free_bytes - MIN(kept, free_bytes);
}

bool budget_covers_cycle(const struct budget *budget, uint64_t own_bytes)
{
    uint64_t claimed = budget->claimed_bytes;
    return budget->free_bytes >=
           (own_bytes > claimed ? own_bytes : claimed) + budget_sizes(budget).cycle_bytes;
}

uint64_t budget_unflushed_bytes_max(const struct budget *budget)
{
    uint64_t free_bytes = budget->free_bytes;
    uint32_t stores = budget->store_count;
    /* Few key ranges are busy, so while there is room each takes from what the others leave. */
    uint64_t bytes = (free_bytes - MIN(budget->claimed_bytes, free_bytes)) / 4;
    if (budget_is_tight(budget))
        bytes = MIN(budget_sizes(budget).step_bytes, free_bytes / 4) / (stores > 0 ? stores : 1);
    return bytes > UNFLUSHED_BYTES_MIN ? bytes : UNFLUSHED_BYTES_MIN;
}

bool budget_begin_compaction(struct budget *budget, uint64_t *out_bytes)
{
    if (atomic_exchange(&budget->pool->is_compacting, true))
        return false;
    uint64_t free_bytes = budget->free_bytes;
    /* The other stores may flush meanwhile. */
    uint64_t kept = STORE_FILES_BYTES + (budget->store_count > 1 ? free_bytes / 4 : 0);
    *out_bytes = free_bytes - MIN(kept, free_bytes);
    return true;
}

void budget_end_compaction(struct budget *budget)
{
    assert(budget->pool->is_compacting);
    budget->pool->is_compacting = false;
}

uint64_t budget_copy_margin_bytes(const struct budget *budget)
{
    uint64_t bytes = MIN(budget->free_bytes, budget->reserve_bytes) / 4;
    uint64_t bytes_min = MIN(COPY_MARGIN_BYTES_MIN, budget->reserve_bytes / 4);
    return bytes > bytes_min ? bytes : bytes_min;
}

bool budget_is_tight(const struct budget *budget)
{
    return budget->free_bytes < 2 * budget->reserve_bytes;
}

bool budget_is_scarce(const struct budget *budget)
{
    return budget->free_bytes < budget->total_bytes / 10 || budget->free_bytes < SCARCE_BYTES;
}

bool budget_is_at_quota(const struct budget *budget)
{
    return budget->denied && budget->free_bytes > floor_bytes(budget, BUDGET_DATA);
}

/* --- grants and refusals --- */

enum err budget_take(struct io *io, struct budget *budget, enum budget_class class, uint64_t bytes)
{
    assert(budget->pool != NULL);
    if (bytes <= budget_available_bytes(budget, class)) {
        budget->pool->granted_bytes += bytes;
        return OK;
    }
    if (class == BUDGET_DATA)
        budget_note_refused(io, budget, bytes);
    return FAIL(ERR_NO_SPACE, "space budget exceeded directory=%s bytes=%" PRIu64 " class=%d",
                budget->directory, bytes, class);
}

/* A refusal may rest on old figures. Other hosts do not report their loans, so their drives get the
 * benefit of the doubt unless they are too full for a loan to explain it. */
static void begin_refusing(struct io *io, struct budget *budget)
{
    if (budget->pool == NULL && !budget_refuses_data(budget) &&
        budget->free_bytes + SCARCE_BYTES > budget->reserve_bytes)
        budget->unsettled_until_ns = after_s(io, GRANT_PATIENCE_S);
}

void budget_note_refused(struct io *io, struct budget *budget, uint64_t bytes)
{
    begin_refusing(io, budget);
    budget->refused_bytes = bytes > 0 ? bytes : 1;
}

void budget_note_denied(struct io *io, struct budget *budget)
{
    begin_refusing(io, budget);
    bool was_denied = budget->pool == NULL || atomic_exchange(&budget->denied, true);
    budget->full = true;
    if (!was_denied)
        log_warn("drive: write failed for lack of space directory=%s free_bytes=%" PRIu64
                 "; if free space remains, check quotas and inodes",
                 budget->directory, atomic_load(&budget->free_bytes));
}

bool budget_refuses_data(const struct budget *budget)
{
    return budget->full || budget->refused_bytes > 0;
}

uint64_t budget_patience_ns(const struct budget *budget, uint64_t now_ns)
{
    /* Placement skips a drive whose space is all granted, so no refusal is recorded for it. */
    if (!budget_refuses_data(budget) && budget_available_bytes(budget, BUDGET_DATA) > 0)
        return 0;
    if (now_ns < budget->lent_until_ns)
        return LOAN_PATIENCE_S * IO_NS_PER_S;
    bool is_unsettled = outstanding_bytes(budget) > 0 || now_ns < budget->unsettled_until_ns;
    return is_unsettled ? GRANT_PATIENCE_S * IO_NS_PER_S : 0;
}

/* --- the figures --- */

static void set_full(struct budget *budget, bool full)
{
    budget->full = full;
    if (budget->refused_bytes <= budget_available_bytes(budget, BUDGET_DATA))
        budget->refused_bytes = 0;
}

void budget_report(struct io *io, struct budget *budget, const struct space_info *space,
                   uint64_t reserve_bytes, bool full)
{
    assert(budget->pool == NULL);
    budget->total_bytes = space->total_bytes;
    budget->free_bytes = space->free_bytes;
    budget->reserve_bytes = reserve_bytes;
    if (full)
        begin_refusing(io, budget);
    set_full(budget, full);
}

void budget_update_claims(struct io *io, struct budget *budget)
{
    uint64_t bytes = 0, held_bytes = 0;
    uint32_t stores = 0;
    budget->holder_is_denied = false;
    LIST_EACH(struct budget_holder, holder, &budget->pool->holders, node)
    {
        struct budget_claim claim = holder->claim(holder);
        bytes += claim.bytes;
        stores += claim.is_store;
        held_bytes += holder->budget == budget ? claim.held_bytes : 0;
        budget->holder_is_denied |= claim.is_denied && holder->budget == budget;
        if (claim.returns_space)
            budget->lent_until_ns = after_s(io, LOAN_LINGER_S);
    }
    budget->claimed_bytes = bytes;
    budget->store_count = stores;
    budget->held_bytes = held_bytes;
    if (budget->holder_is_denied && budget->is_drive)
        budget_note_denied(io, budget);
}

/* Near the reserve a drive may be full many times a minute; that is logged as one episode. */
static void log_fullness(struct io *io, struct budget *budget, bool full)
{
    if (full)
        budget->full_seen_ns = io_now_ns(io);
    if (full == budget->logged_full || !budget->is_drive ||
        (!full && io_now_ns(io) < budget->full_seen_ns + FULL_EPISODE_GAP_S * IO_NS_PER_S))
        return;
    budget->logged_full = full;
    log_write(full ? LOG_WARN : LOG_INFO,
              "drive: %s directory=%s total_bytes=%" PRIu64 " free_bytes=%" PRIu64
              " reserve_bytes=%" PRIu64 " metadata_claim_bytes=%" PRIu64,
              full ? "full, no longer accepting new objects; the reserve is kept for deletes"
                   : "space available again",
              budget->directory, atomic_load(&budget->total_bytes),
              atomic_load(&budget->free_bytes), atomic_load(&budget->reserve_bytes),
              atomic_load(&budget->claimed_bytes));
}

static enum err read_space(struct io *io, struct budget *budget)
{
    struct space_info space;
    uint64_t poll = ++budget->polls_begun;
    uint64_t granted = budget->pool->granted_bytes;
    budget_update_claims(io, budget); /* a loan may end between the reading and its result */
    TRY(io_space(io, budget->directory, &space));
    if (poll < budget->poll_applied)
        return OK;
    budget->poll_applied = poll;
    budget->frees_whole_extents = space.frees_whole_extents;
    budget->total_bytes = space.total_bytes;
    budget->free_bytes = space.free_bytes;
    budget->reserve_bytes = budget_sizes_of(space.total_bytes).reserve_bytes;
    /* What was granted before the poll has been allocated or given up by now, nearly all of it. */
    assert(granted >= budget->settled_bytes);
    if (atomic_exchange(&budget->settled_bytes, granted) < granted)
        budget->unsettled_until_ns = after_s(io, 1);
    budget_update_claims(io, budget);
    for (enum budget_class class = BUDGET_RECLAMATION; class < BUDGET_DATA; class++)
        assert(floor_bytes(budget, class) <= floor_bytes(budget, class + 1));
    /* A full drive needs a little more than its reserve, so that its state does not flap. */
    uint64_t more = budget->full ? MIN(budget->reserve_bytes / 16, HYSTERESIS_BYTES_MAX) : 0;
    bool full = space.free_bytes <= floor_bytes(budget, BUDGET_DATA) + more || budget->denied;
    set_full(budget, full);
    log_fullness(io, budget, full);
    return OK;
}

/* --- the reserve files --- */

/* Never creates the file: nothing is put into a directory that was emptied meanwhile. *bytes is its
 * size, which it keeps after ERR_NO_SPACE. */
static enum err resize(struct io *io, struct budget *budget, const char *name, uint64_t *bytes,
                       uint64_t wanted)
{
    assert(budget->is_drive);
    AUTO_STRING path = mem_format("%s/%s", budget->directory, name);
    AUTO(file) file = NULL;
    TRY(io_open(io, path, FILE_WRITE, &file));
    bool grows = wanted > *bytes;
    /* Far above a quota, even truncating fails. */
    enum err err = grows ? io_allocate(io, file, 0, wanted) : io_truncate(io, file, wanted);
    if (grows && err == ERR_UNSUPPORTED)
        err = io_write_zeros(io, file, *bytes, wanted);
    if (grows && err == ERR_NO_SPACE) /* ext4 keeps what a failed allocation got */
        TRY(io_truncate(io, file, *bytes));
    if (err == OK)
        *bytes = wanted;
    return err;
}

static enum err release_reserve_file(struct io *io, struct budget *budget)
{
    enum err err = OK;
    TRY(fiber_mutex_lock(io, &budget->resizing));
    if (budget->reserve_file_bytes > 0 &&
        (err = resize(io, budget, RESERVE_FILE, &budget->reserve_file_bytes, 0)) == OK)
        log_warn("drive: full, releasing the reserve for deletes directory=%s", budget->directory);
    fiber_mutex_unlock(io, &budget->resizing);
    TRY(err);
    return read_space(io, budget);
}

struct io *budget_reactor(const struct budget *budget)
{
    return budget->pool->home;
}

static enum err poll_at_home(struct io *io, void *argument)
{
    struct budget *budget = argument;
    TRY(read_space(io, budget));
    bool is_needed = budget->denied || budget->free_bytes < budget->reserve_file_bytes / 2;
    enum err err =
        budget->reserve_file_bytes > 0 && is_needed ? release_reserve_file(io, budget) : OK;
    return err == ERR_NO_SPACE ? OK : err;
}

enum err budget_poll(struct io *io, struct budget *budget)
{
    return io_visit(io, budget_reactor(budget), poll_at_home, budget);
}

struct request {
    struct budget *budget;
    enum budget_class class;
    uint64_t bytes;
};

static enum err acquire_at_home(struct io *io, void *argument)
{
    const struct request *request = argument;
    struct budget *budget = request->budget;
    TRY(budget_poll(io, budget));
    if (request->class <= BUDGET_DELETION && budget->reserve_file_bytes > 0 &&
        request->bytes > budget_available_bytes(budget, request->class))
        TRY(release_reserve_file(io, budget));
    return budget_take(io, budget, request->class, request->bytes);
}

enum err budget_acquire(struct io *io, struct budget *budget, enum budget_class class,
                        uint64_t bytes)
{
    struct request request = {budget, class, bytes};
    return io_visit(io, budget_reactor(budget), acquire_at_home, &request);
}

static void release_start_file(struct io *io, struct budget *budget, uint64_t bytes)
{
    AUTO_STRING path = mem_format("%s/" START_FILE, budget->directory);
    struct file_info info;
    if (!budget->is_drive || io_stat(io, path, &info) != OK)
        return;
    bool is_last = budget->frees_whole_extents || info.bytes < bytes;
    budget->start_file_bytes = info.bytes;
    /* If these fail, the start reports the lack of space. */
    if (resize(io, budget, START_FILE, &budget->start_file_bytes,
               is_last ? 0 : info.bytes - bytes) == OK)
        (void)read_space(io, budget);
}

static void prepare_start_at_home(struct io *io, void *argument)
{
    struct budget *budget = argument;
    if (budget_poll(io, budget) == OK && budget->free_bytes < BUDGET_START_BYTES / 2)
        release_start_file(io, budget, BUDGET_START_BYTES);
}

void budget_prepare_start(struct io *io, struct budget *budget)
{
    io_call(io, budget_reactor(budget), prepare_start_at_home, budget);
}

static void prepare_replay_at_home(struct io *io, void *argument)
{
    struct budget *budget = argument;
    uint64_t step_bytes = budget_sizes(budget).step_bytes;
    if (step_bytes <= 2 * START_FILE_BYTES && budget_poll(io, budget) == OK &&
        budget->free_bytes < step_bytes)
        release_start_file(io, budget, START_FILE_BYTES);
}

void budget_prepare_replay(struct io *io, struct budget *budget)
{
    io_call(io, budget_reactor(budget), prepare_replay_at_home, budget);
}

static enum err fill_files(struct io *io, struct budget *budget)
{
    /* A tight drive may have no space left by the time that its contents need a larger file. */
    uint64_t bytes =
        file_bytes_for(budget, budget_is_tight(budget) ? UINT64_MAX : budget->held_bytes);
    uint64_t start_bytes =
        MIN(MIN(START_FILE_BYTES, bytes + BUDGET_START_BYTES), budget->total_bytes / 64) /
        BLOCK_BYTES * BLOCK_BYTES;
    /* A quota is in no figure of the file system, so ask for the space itself. On a drive that is
     * plainly full, that would only take space from deletions. */
    if (budget_is_at_quota(budget) && !budget->holder_is_denied &&
        budget->reserve_file_bytes == 0) {
        TRY(resize(io, budget, RESERVE_FILE, &budget->reserve_file_bytes, 2 * bytes));
        TRY(resize(io, budget, RESERVE_FILE, &budget->reserve_file_bytes, 0));
        budget->denied = false;
        TRY(read_space(io, budget));
    }
    if (budget->denied || budget->free_bytes <= budget->reserve_bytes + 2 * bytes)
        return OK;
    if (budget->reserve_file_bytes < bytes)
        TRY(resize(io, budget, RESERVE_FILE, &budget->reserve_file_bytes, bytes));
    if (budget->start_file_bytes < start_bytes)
        TRY(resize(io, budget, START_FILE, &budget->start_file_bytes, start_bytes));
    return OK;
}

enum err budget_tick(struct io *io, struct budget *budget)
{
    TRY(budget_poll(io, budget));
    TRY(fiber_mutex_lock(io, &budget->resizing));
    enum err err = fill_files(io, budget);
    fiber_mutex_unlock(io, &budget->resizing);
    return err == ERR_NO_SPACE || err == ERR_NOT_FOUND ? OK : err; /* the next tick tries again */
}

enum err budget_create_files(struct io *io, struct budget *budget)
{
    AUTO_STRING reserve_path = mem_format("%s/" RESERVE_FILE, budget->directory);
    AUTO_STRING start_path = mem_format("%s/" START_FILE, budget->directory);
    AUTO(file) reserve = NULL;
    AUTO(file) start = NULL;
    struct file_info info;
    TRY(io_open(io, reserve_path, FILE_WRITE | FILE_CREATE, &reserve));
    TRY(io_file_info(io, reserve, &info));
    budget->is_drive = true;
    budget->reserve_file_bytes = info.bytes;
    TRY(budget_poll(io, budget)); /* the other file may need what this releases */
    enum err err = io_open(io, start_path, FILE_WRITE | FILE_CREATE, &start);
    return err == ERR_NO_SPACE ? OK : err; /* a full drive of an older release starts without */
}

/* --- life cycle --- */

static struct budget_pool *pool_ref(struct io *io, const struct list *drives, uint64_t device)
{
    struct budget_pool *pool = NULL;
    LIST_EACH(struct budget, other, drives, node)
    pool = other->pool->device == device ? other->pool : pool;
    if (pool == NULL) {
        pool = mem_new(struct budget_pool);
        pool->device = device;
        pool->home = io;
        list_init(&pool->holders);
    }
    pool->references++;
    return pool;
}

enum err budget_open(struct io *io, const char *directory, struct list *drives,
                     struct budget **out_budget)
{
    struct space_info space;
    TRY(io_space(io, directory, &space));
    struct budget *budget = mem_new(struct budget);
    budget->references = 1;
    budget->directory = mem_format("%s", directory);
    budget->pool = pool_ref(io, drives, space.device);
    budget->total_bytes = space.total_bytes;
    budget->free_bytes = space.free_bytes;
    fiber_mutex_init(&budget->resizing);
    if (drives != NULL)
        list_push_back(drives, &budget->node);
    *out_budget = budget;
    return OK;
}

void budget_close(struct budget *budget, struct list *drives)
{
    if (budget == NULL)
        return;
    list_remove(drives, &budget->node);
    budget->is_drive = false; /* the directory is not locked any more */
    budget->reserve_file_bytes = 0;
    budget_unref(budget);
}

enum err budget_share(struct io *io, struct budget *shared, const char *directory,
                      struct budget **out_budget)
{
    if (shared == NULL)
        return budget_open(io, directory, NULL, out_budget);
    *out_budget = budget_ref(shared);
    return OK;
}

struct budget *budget_ref(struct budget *budget)
{
    if (budget != NULL)
        budget->references++;
    return budget;
}

void budget_unref(struct budget *budget)
{
    if (budget == NULL || --budget->references > 0)
        return;
    if (--budget->pool->references == 0) {
        assert(list_empty(&budget->pool->holders));
        mem_free(budget->pool);
    }
    mem_free(budget->directory);
    mem_free(budget);
}

void budget_add_holder(struct budget *budget, struct budget_holder *holder)
{
    assert(holder->budget == NULL);
    holder->budget = budget;
    list_push_back(&budget->pool->holders, &holder->node);
}

void budget_remove_holder(struct budget_holder *holder)
{
    if (holder->budget != NULL)
        list_remove(&TAKE(holder->budget)->pool->holders, &holder->node);
}
