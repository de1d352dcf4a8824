/* Whether a history of requests for a few keys is linearizable, by the search of Wing and Gong. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* The key k is the file k / HISTORY_DIRECTORIES of the directory k % HISTORY_DIRECTORIES. */
enum { HISTORY_DIRECTORIES = 3, HISTORY_KEYS = 2 * HISTORY_DIRECTORIES, HISTORY_CALLS_MAX = 64 };

/* Of an object; `bytes` 0: there is none. */
struct value {
    uint32_t crc, bytes;
    uint32_t label; /* in its attributes; 0: none. Only a patch sets one */
};

static inline bool value_equal(const struct value *a, const struct value *b)
{
    return a->crc == b->crc && a->bytes == b->bytes && a->label == b->label;
}

enum call_kind {
    CALL_GET,
    CALL_LIST,
    CALL_PUT,
    CALL_DELETE,
    CALL_APPEND,
    CALL_RENAME,
    CALL_RENAME_DIRECTORY, /* `source` and `key` are directories. 412: the destination has a file */
    CALL_LIST_ALL,         /* one snapshot of all keys */
    CALL_PATCH,            /* replaces the label */
    CALL_SNAPSHOT,         /* of the bucket; it has `values` */
    CALL_RESTORE,          /* writes `value`, and only in the place of `expected` */
    CALL_DELETE_DIRECTORY, /* `key` is one */
};

struct call {
    enum call_kind kind;
    unsigned key;
    /* Written or appended, or else the response. CALL_LIST has only the size. */
    struct value value;
    uint32_t offset;  /* CALL_APPEND */
    unsigned source;  /* CALL_RENAME, as are the next two */
    unsigned token;   /* below HISTORY_CALLS_MAX; calls that share it have the same parameters */
    bool only_if_new; /* If-None-Match: * */
    uint32_t sizes[HISTORY_KEYS]; /* CALL_LIST_ALL */
    struct value values[HISTORY_KEYS], expected;
    uint64_t began_ns, ended_ns;
    /* 0: the outcome is unknown, so the call takes effect at any later time, or never. */
    unsigned status;
};

/* All keys are missing at first. Calls that were refused without an effect are left out. */
struct history {
    struct call calls[HISTORY_CALLS_MAX];
    unsigned count;
};

/* A snapshot is ordered only among the writes (P7): a read beside it can see a write that it lacks,
 * and then miss an earlier one that is still under way. So the history must be linearizable without
 * its snapshots, and also without the calls that overlap one and change nothing. */
bool history_is_linearizable(const struct history *history);
void history_print(const struct history *history, FILE *out);
