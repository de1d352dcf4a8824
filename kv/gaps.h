/* What a store remembers of ranges without keys, so that iterators jump over them.
 *
 * A back end keeps a mark for every deleted key until compaction drops it, and an iterator steps
 * over marks one by one: where a queue was worked off, each seek would pass a hundred thousand of
 * them. And a seek takes some microseconds by itself, of which a listing by delimiter makes a
 * thousand. A gap is a range [from, to) in which somebody found no key; if it `stops`, `to` is one.
 * It may be forgotten at any time; then it is found again.
 *
 * That an iterator still shows one point in time (K2 in kv/kv.h) rests on these rules. Batches are
 * counted, and written one at a time.
 *   - Gaps are cut at the keys that a batch puts, and no longer stop at those that it deletes,
 *     before any of its changes can be seen.
 *   - A gap says how many batches had begun when it was found. An iterator uses it only if as many
 *     had ended before the iterator was made: else it may show a key that is deleted by now.
 *   - A search is told the keys that are put while it looks, and its gap ends there. An iterator
 *     adds what it finds only while nothing changed within its bounds.
 *
 * For use from any thread. */
#pragma once
#include "base/bytes.h"
#include "base/list.h"
#include "base/own.h"
#include "base/slice.h"

enum { GAPS_MAX = 16384, GAPS_KEY_BYTES_MAX = 4 << 20, GAPS_APPENDS_MAX = 63 };

struct gaps;

struct gaps *gaps_new(void);
void gaps_free(struct gaps *gaps);
DEFINE_AUTO(gaps, gaps_free)

/* --- writing --- */

/* A list of keys; gaps_take_key moves its begin. */
void gaps_note_key(struct bytes *keys, struct slice key);
struct slice gaps_take_key(struct slice *keys);

/* What a batch is about to change. */
struct gaps_changes {
    struct slice put_keys, deleted_keys; /* lists; they stay until the end of the write */
};
/* Around each batch that is written. *out_cuts gets the keys put into a gap. */
void gaps_write_begin(struct gaps *gaps, const struct gaps_changes *changes,
                      struct bytes *out_cuts);
void gaps_write_end(struct gaps *gaps);
/* The gap that begins behind `key`, or else ends before it, holds few marks: it would only take the
 * place of others. */
void gaps_forget(struct gaps *gaps, struct slice key, bool up);
/* The gap behind `key` has many marks, and the one before it had few: a table may be growing
 * towards the deleted rows of the next. The next GAPS_APPENDS_MAX keys that continue `key` only
 * shorten the gap, and are not reported as cuts. */
void gaps_expect_appends(struct gaps *gaps, struct slice key);

/* --- looking up --- */

/* Batches that had ended: of an iterator or snapshot, taken before it is made. */
uint64_t gaps_point(struct gaps *gaps);
/* For searches, which know of later changes. */
#define GAPS_POINT_NOW UINT64_MAX

enum gaps_place { GAPS_OUTSIDE, GAPS_INSIDE, GAPS_STOP };
/* Where `key` is for an iterator of `point`. In a gap: *out_edge gets its end, the first place that
 * may hold a key; GAPS_STOP: that does. Outside: where the next gap begins. Empty: there is nothing
 * up to the end of the store. */
enum gaps_place gaps_up(struct gaps *gaps, uint64_t point, struct slice key,
                        struct bytes *out_edge);
/* The same for what lies before `key`, for searches. *out_edge gets the begin of the gap, or else
 * the end of the one before. Empty: there is nothing down to the start. */
bool gaps_down(struct gaps *gaps, struct slice key, struct bytes *out_edge);
/* How many are remembered. */
uint32_t gaps_count(struct gaps *gaps);

/* --- finding --- */

/* One search for the gap around `key`, in the memory of the searcher. */
struct gaps_search {
    struct list_node node;
    struct slice key;           /* borrowed */
    struct bytes below, behind; /* nearest keys put meanwhile: before `key`, and from it on */
};
void gaps_search_begin(struct gaps *gaps, struct gaps_search *search, struct slice key);
/* Remember that no key lies in [from, to) (empty: up to the end of the store). */
void gaps_search_found(struct gaps *gaps, struct gaps_search *search, struct slice from,
                       struct slice to);
void gaps_search_end(struct gaps *gaps, struct gaps_search *search);

/* An iterator over [from, to) that adds what it finds, from before it is made until its end. */
struct gaps_watch {
    struct list_node node;
    struct slice from, to; /* borrowed; empty `to`: no bound */
    bool changed;
};
/* `changed`: of an older snapshot, so that nobody told what happened since. */
void gaps_watch_begin(struct gaps *gaps, struct gaps_watch *watch, struct slice from,
                      struct slice to, bool changed);
/* [from, to) holds no key; with `stops` there is one at `to`. */
void gaps_watch_found(struct gaps *gaps, struct gaps_watch *watch, struct slice from,
                      struct slice to, bool stops);
void gaps_watch_end(struct gaps *gaps, struct gaps_watch *watch);
