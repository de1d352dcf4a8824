/* The space budget of a drive: reads its free space, and holds the margins of all its writers.
 *
 * Every writer asks for space by class, and a class must leave what those before it need. A grant
 * counts as used until the next poll, which sees the allocation itself. Drives on one file system
 * share their grants and claims, but each is polled by itself, because it may have its own quota.
 * Other programs share the disk, so a granted write can still fail with ERR_NO_SPACE.
 *
 *     DIR/reserve         released when deletions would find no other space
 *     DIR/reserve.start   released a step at a time, to a start that finds no other space
 *
 * The atomic fields and the functions under "any reactor" may be used anywhere, as may references,
 * budget_poll, budget_acquire and budget_prepare_*. The rest belongs to budget_reactor. */
#pragma once
#include "base/list.h"
#include "runtime/io.h"
#include "runtime/sync.h"
#include <stdatomic.h>

/* By falling priority. */
enum budget_class {
    BUDGET_RECLAMATION, /* returns more than it takes, or lets a server start */
    BUDGET_DELETION,    /* log segments and flushes that deletions and revocations wait for */
    BUDGET_METADATA,
    BUDGET_REPAIR,
    BUDGET_DATA,
};

enum { BUDGET_START_BYTES = 1 << 20 }; /* that the stores of a drive need to open */

/* The sizes that follow from that of a file system (I590).
 *
 * Deleting from the metadata takes space before it returns any: the log records the deletion, a
 * flush writes its tombstone, and a compaction rewrites the table that holds the row. Each stage is
 * limited to one step, however long the keys are and however many stores share the file system:
 *
 *   log         beyond the segments that are claimed in advance, a log takes only space that leaves
 *               the other two steps, unless it has nothing to cut; then it takes its smallest size
 *   flush       deletions wait while the stores together hold a step (budget_unflushed_bytes_max)
 *   compaction  once the cycle is in use, one store at a time compacts, in pieces that fit
 *
 * Whatever adds to the metadata must leave the cycle free (budget_covers_cycle). */
struct budget_sizes {
    uint64_t reserve_bytes; /* that new objects leave free */
    uint64_t cycle_bytes;   /* of the reserve: three steps */
    uint64_t step_bytes;
};
struct budget_sizes budget_sizes_of(uint64_t total_bytes);

/* What the file system's figures do not show of a store or a log. */
struct budget_claim {
    uint64_t bytes;      /* it will allocate them even if nothing more is written */
    uint64_t held_bytes; /* roughly what it stores; the reserve files grow with this */
    bool is_store;       /* it shares the step for flushes */
    bool is_denied;      /* it got no space, and refuses what would take more */
    bool returns_space;  /* it has borrowed space, or is freeing some */
};

struct budget_holder {
    struct list_node node;
    struct budget *budget;
    struct budget_claim (*claim)(struct budget_holder *holder); /* does not wait */
};

/* Zeros are the budget of another host's drive, which budget_report keeps up to date. */
struct budget {
    _Atomic uint64_t total_bytes, free_bytes, reserve_bytes;
    _Atomic uint64_t claimed_bytes;   /* of all holders on the file system */
    _Atomic uint64_t refused_bytes;   /* of new data that was refused and still does not fit */
    _Atomic bool full;                /* for new data of any size */
    _Atomic bool denied;              /* a write found no space, whatever the file system says */
    _Atomic bool frees_whole_extents; /* as in struct space_info */
    struct budget_pool *pool;         /* the same for drives on one file system; constant */

    /* Private. */
    _Atomic uint64_t settled_bytes; /* the pool's grants when the last poll began */
    _Atomic uint64_t held_bytes;    /* of its own holders */
    _Atomic uint32_t store_count;   /* on the file system */
    _Atomic uint64_t lent_until_ns, unsettled_until_ns;
    struct list_node node;
    struct fiber_mutex resizing;
    char *directory;
    _Atomic uint32_t references;
    uint64_t polls_begun, poll_applied, full_seen_ns;
    uint64_t reserve_file_bytes, start_file_bytes; /* that are known to be allocated */
    bool is_drive, holder_is_denied, logged_full;
};

/* --- life cycle --- */

/* For a drive; writes nothing. `drives` lists the open budgets, and gains this one. */
enum err budget_open(struct io *io, const char *directory, struct list *drives,
                     struct budget **out_budget);
/* Of budget_open, or NULL. The budget lasts while others refer to it. */
void budget_close(struct budget *budget, struct list *drives);
/* A reference to `shared`. If that is NULL, as in offline tools: a budget for `directory` alone,
 * which has no reserve files. */
enum err budget_share(struct io *io, struct budget *shared, const char *directory,
                      struct budget **out_budget);
/* Both accept NULL. */
struct budget *budget_ref(struct budget *budget);
void budget_unref(struct budget *budget);
DEFINE_AUTO(budget, budget_unref)
/* `holder->claim` is set. The caller has a reference until it removes the holder. */
void budget_add_holder(struct budget *budget, struct budget_holder *holder);
/* Does nothing if it was never added. */
void budget_remove_holder(struct budget_holder *holder);

/* --- keeping it up to date --- */

/* Create the reserve files of a drive, which stay empty until budget_tick. */
enum err budget_create_files(struct io *io, struct budget *budget);
/* Before a store is opened: release reserved space if it would find next to none. */
void budget_prepare_start(struct io *io, struct budget *budget);
/* The same before a log is replayed that is too long for one flush: on a small drive that has less
 * than a step free, the compactions in between get the whole file. */
void budget_prepare_replay(struct io *io, struct budget *budget);
/* Read the free space and the claims, and release the reserve file if it is needed. */
enum err budget_poll(struct io *io, struct budget *budget);
/* Every second: poll, find out whether a quota was raised, and fill the reserve files. */
enum err budget_tick(struct io *io, struct budget *budget);
/* Ask the holders again. Does not wait. */
void budget_update_claims(struct io *io, struct budget *budget);
/* What another host says of its drive. */
void budget_report(struct io *io, struct budget *budget, const struct space_info *space,
                   uint64_t reserve_bytes, bool full);
/* Poll, then budget_take. The first two classes get the reserve file if they need it. */
enum err budget_acquire(struct io *io, struct budget *budget, enum budget_class class,
                        uint64_t bytes);

/* --- any reactor --- */

/* The one that opened the budget. */
struct io *budget_reactor(const struct budget *budget);
/* What the class can be granted now. */
uint64_t budget_available_bytes(const struct budget *budget, enum budget_class class);
/* ERR_NO_SPACE: more than is available. */
enum err budget_take(struct io *io, struct budget *budget, enum budget_class class, uint64_t bytes);
/* New data of this size was not even tried on the drive, because it would not fit. */
void budget_note_refused(struct io *io, struct budget *budget, uint64_t bytes);
/* A write failed with ERR_NO_SPACE. The drive is full until it gives space again. */
void budget_note_denied(struct io *io, struct budget *budget);
/* Whether the drive is full, or has refused something that still does not fit. */
bool budget_refuses_data(const struct budget *budget);
/* How long a refused writer should wait in all for outstanding grants and loans; 0: not at all. */
uint64_t budget_patience_ns(const struct budget *budget, uint64_t now_ns);
/* budget_sizes_of its file system. */
struct budget_sizes budget_sizes(const struct budget *budget);
/* Whether a cycle is free besides the claims. `own_bytes` is the caller's claim now, which the last
 * poll may not have seen. */
bool budget_covers_cycle(const struct budget *budget, uint64_t own_bytes);
/* One store's share of the step for flushes, or of a quarter of the free space if that is less. */
uint64_t budget_unflushed_bytes_max(const struct budget *budget);
/* Become the one store of the file system that compacts in pieces, and learn how much it may write.
 * False: another one is. */
bool budget_begin_compaction(struct budget *budget, uint64_t *out_bytes);
void budget_end_compaction(struct budget *budget);
/* What a long series of copies must leave for deletions. */
uint64_t budget_copy_margin_bytes(const struct budget *budget);
/* Less than twice the reserve is free: a drive that was full is not roomy again yet. */
bool budget_is_tight(const struct budget *budget);
/* So nearly full that deleted metadata is worth freeing at any cost. */
bool budget_is_scarce(const struct budget *budget);
/* It denies space although the file system reports enough. */
bool budget_is_at_quota(const struct budget *budget);
