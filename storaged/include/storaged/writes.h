/* Putting objects together without metadata. Each record names its object, its write or upload and
 * its place in it. No record says where a write ends, or whether it was acknowledged. Pure. */
#pragma once
#include "storaged/survey.h"

/* A block that says it belongs to an object. */
struct candidate {
    struct block_id block;
    struct block_id write; /* first block of its object or part */
    uint64_t upload_id;
    uint64_t written_ms;
    uint32_t part_number;
    uint32_t ordinal;
    uint32_t bytes; /* stored */
    uint32_t key;   /* index in candidates.keys */
    bool reencoded; /* known of first blocks only: `written_ms` is not the time of the write */
    bool is_framed; /* only its frame index tells the length of its plaintext */
};

/* Starts zeroed. The caller bounds its size. */
struct candidates {
    struct candidate *blocks;
    uint32_t count, capacity;
    char **keys; /* each once; key_bytes long */
    uint32_t *key_bytes;
    uint32_t key_count, key_capacity;
    uint32_t *slots; /* a table over them: index + 1, or 0 */
    uint32_t slot_count;
};
/* Frees the blocks and keys. */
void candidates_deinit(struct candidates *candidates);

/* `key` is any name for the record's object, and is copied. */
void candidates_add(struct candidates *all, struct slice key, const struct survey_record *record);
static inline struct slice candidates_key(const struct candidates *all, uint32_t key)
{
    return slice_of(all->keys[key], all->key_bytes[key]);
}

typedef bool candidate_readable_fn(void *context, const struct candidate *candidate);
/* Leave each block once, by key, upload, write and place. `is_readable` chooses between the copies
 * of a re-encoded block. */
void candidates_sort(struct candidates *all, candidate_readable_fn *is_readable, void *context);

/* The sorted candidates [*out_from, *out_to) of a key, which may be none. */
void candidates_of_key(const struct candidates *all, struct slice key, uint32_t *out_from,
                       uint32_t *out_to);

/* Sorted candidates [from, to) that were written together: one upload, or one PUT. */
struct write {
    uint32_t from, to;
    uint64_t written_ms;
    bool reencoded;
};
/* The write at *cursor, which moves past it. False at the end of the key. */
bool candidates_next_write(const struct candidates *all, uint32_t key, uint32_t *cursor,
                           struct write *out);

/* `candidate` is NULL for a full block that has no record. */
typedef void write_block_fn(void *context, const struct candidate *candidate);
/* Pass the blocks of a write in order. False: part numbers have gaps, or two blocks have the same
 * place. */
bool candidates_walk_write(const struct candidates *all, const struct write *write,
                           write_block_fn *found, void *context);
