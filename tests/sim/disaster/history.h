/* What the client of sim_disaster has written, and what it sees when it reads everything.
 *
 * An item is a key of an unversioned bucket, or one version of a key. Changes are made one at a
 * time and numbered from 1. An object's size modulo CHANGES_MAX is the number of its change, so a
 * listing or a replica identifies each version even if its bytes cannot be read. */
#pragma once
#include "sim_request.h"

struct run;

enum { CHANGES_MAX = 256, BUCKETS_MAX = 4, KEY_LETTERS = 8, NAME_BYTES = 64 };

struct history_bucket {
    const char *name;
    uint64_t id;
    bool is_versioned;
    unsigned created_after; /* this change */
};

struct item {
    const struct history_bucket *bucket;
    char key[3]; /* a letter, and a digit that selects the encryption (sim_encryption.h) */
    char version[REQUEST_VERSION_BYTES];
    unsigned last; /* change; if that was not acknowledged, the item gets no other */
};

struct client_change {
    struct item *item;
    uint32_t bytes; /* 0: a deletion */
    bool is_acknowledged;
};

struct history {
    struct history_bucket buckets[BUCKETS_MAX];
    struct item items[CHANGES_MAX];
    struct client_change changes[CHANGES_MAX];
    unsigned bucket_count, item_count, last;
    unsigned before_disaster; /* the last change that may be lost */
    bool has_text_bodies;     /* in its small blocks (sim_body.h) */
    bool has_backup;
    unsigned backed_up; /* the last change before a completed backup was requested */
};

/* An object of two blocks has two parts, and the size of each tells the number of the change. */
enum { FIRST_PART_BYTES_MIN = 5 << 20, SECOND_PART_BYTES_MIN = 1 << 17 };

enum size_class {
    SIZE_INLINE,
    SIZE_PACKABLE,
    SIZE_BLOCK,
    SIZE_MULTIPART,
    SIZE_CLASS_COUNT,                  /* of those that are drawn often */
    SIZE_TWO_BLOCKS = SIZE_CLASS_COUNT /* costs as much as a hundred others */
};

/* Create the next bucket, if there is one. */
void history_add_bucket(struct run *run);
/* PUT a configuration, with retries. */
void history_configure(struct run *run, const char *target, const char *document);
/* Write a random key of the bucket. */
void history_put(struct run *run, const struct history_bucket *bucket, enum size_class size);
/* Overwrite the item's key or delete the item. False: that was not acknowledged. */
bool history_change(struct run *run, struct item *item);
/* Delete the item if it exists. */
void history_delete(struct run *run, struct item *item);
/* The item's last acknowledged change up to `horizon`, or 0. */
unsigned history_state_at(const struct history *history, const struct item *item, unsigned horizon);

struct seen_version {
    char bucket[NAME_BYTES], key[2 * NAME_BYTES], version[REQUEST_VERSION_BYTES];
    unsigned change;
    bool is_rescued; /* it is in a bucket that the client did not create */
    unsigned status; /* of its GET; 200 only with the right bytes */
};

struct client_view {
    struct seen_version versions[2 * CHANGES_MAX];
    unsigned count;
    unsigned last; /* change before it was taken */
    bool has_bucket[BUCKETS_MAX];
};

/* List all versions of all buckets, and read them. The caller frees the result with mem_free. */
struct client_view *client_view_take(struct run *run);
/* Add the item's last version without a listing. */
void client_view_add(struct client_view *view, const struct item *item);
/* GET every version, with retries. Wrong bytes end the process. */
void client_view_read(struct run *run, struct client_view *view);
/* NULL if the version of that change is not listed. */
const struct seen_version *client_view_find(const struct client_view *view, unsigned change,
                                            bool is_rescued);
