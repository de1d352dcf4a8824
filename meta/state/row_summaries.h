/* An index in memory that answers a struct selection (meta/selection.h).
 *
 * It has a summary of each bucket, bucket configuration, user and key: the row's key, and a Bloom
 * filter of the words in its value. Passing over one costs a hundredth of reading the row. Only a
 * replica that is asked builds the index. It is updated after each batch and before anybody is told
 * of the batch's entries, so selecting keeps a list linearizable. */
#pragma once
#include "meta/selection.h"
#include "rows.h"

#include <pthread.h>

struct change;
struct kv;
struct kv_iterator;
struct lane;

enum summaries_stage {
    SUMMARIES_UNUSED = 0,
    SUMMARIES_LOADING,
    SUMMARIES_READY,
    SUMMARIES_TOO_MANY, /* until the state is opened again, all rows count as selected */
};

/* Zero-initialized but for the mutex, it is unused. */
struct row_summaries {
    pthread_mutex_t mutex;
    enum summaries_stage stage;
    struct row_summary **of; /* by key */
    uint32_t count, capacity;
};
void row_summaries_deinit(struct row_summaries *summaries);
/* The store has just taken these rows. */
void row_summaries_note(struct row_summaries *summaries, const struct change *batch);

/* The keys at which a list stops. */
struct selected_rows {
    bool is_all;
    struct bytes keys; /* ascending, each after its length in a byte */
    size_t next;
};
void selected_rows_deinit(struct selected_rows *rows);

/* Find the rows of buckets or access records from `first` on whose keys start with `prefix`.
 * `selection` may be NULL. Errors: those of the store. */
enum err row_summaries_select(struct lane *lane, struct kv *kv, struct row_summaries *summaries,
                              const struct selection *selection, const struct row_key *prefix,
                              struct slice first, struct selected_rows *out_rows);
/* Move the iterator to the first selected row, or to the next one. False: there is none, or the
 * iterator has failed. */
bool selected_rows_first(struct selected_rows *rows, struct kv_iterator *iterator,
                         struct slice first);
bool selected_rows_next(struct selected_rows *rows, struct kv_iterator *iterator);
