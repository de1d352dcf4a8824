/* Keys as the paths of a file system: facts about a path, and writes that depend on them (I383).
 *
 * A guard names the facts that a write needs, and the entry of the write checks them. If some are
 * in another key range, the client first claims the paths in the range of the write, with a prefix
 * lock that it never commits. It then checks the guard in all ranges, and the write succeeds only
 * while the claim exists. Of two guarded writes that conflict, each has a fact about a key of the
 * other, so at least one meets the other's claim or result. */
#pragma once
#include "meta/client.h"

/* For the key "a/b". Objects are current versions, and open files those of meta/open_files.h. */
enum path_fact {
    PATH_OBJECT = 1,
    PATH_OPEN = 2,
    PATH_OBJECTS_BELOW = 4, /* an object's key starts with "a/b/" */
    PATH_DIRECTORY = 8,     /* that of an object or of an open file does */
    PATH_CHILDREN = 16,     /* the same, without the marker "a/b/" */
    PATH_BELOW_FILE = 32,   /* an ancestor is an object; or is open, and "a/" has no objects */
    PATH_PARENT = 64,       /* "a" is a directory. True in the top level, as is the next */
    PATH_SIBLINGS = 128,    /* "a/" has another object, which no rename or deletion has locked */
    PATH_FACTS = 255,
    PATH_CLOSED = 256, /* only in `unmet`: the guard's open file is gone */
};

struct path_status {
    struct slice key;
    uint32_t asked, found; /* enum path_fact */
    uint64_t first_stamp;  /* with PATH_OBJECT: its stamp before any append (I385) */
    uint64_t opened_ms;    /* with PATH_OPEN */
};

enum { PATHS_MAX = 3, GUARD_PATHS_MAX = 2 };

/* Find the facts of up to PATHS_MAX paths at one moment. Several ranges are read until two readings
 * agree. Errors: meta/client.h. */
enum err meta_paths_find(struct io *io, struct meta_client *client, uint64_t bucket_id,
                         struct path_status *paths, uint32_t count);

/* Whether a listing of the prefix, which has just been made, may have read several ranges. */
bool meta_prefix_is_split(struct meta_client *client, uint64_t bucket_id, struct slice prefix);

struct path_guard {
    struct path_condition {
        struct slice key;
        uint32_t required, forbidden; /* enum path_fact */
    } paths[GUARD_PATHS_MAX];         /* those that the write changes */
    uint32_t count;
    uint64_t open_file; /* an intent that must exist, and ends with the write; 0: none */
    uint64_t claim;     /* the client sets it in its commands */
    uint32_t unmet;     /* the facts for which the last write was refused, or 0 */
};

static inline uint32_t path_condition_unmet(const struct path_condition *condition, uint32_t found)
{
    return (condition->required & ~found) | (condition->forbidden & found);
}

/* Guard the puts, completions, deletions, renames and meta_file_open of a client from
 * meta_client_with_origin, until this is called with NULL. They then can fail with ERR_PRECONDITION
 * and set guard->unmet. */
void meta_client_set_guard(struct meta_client *client, struct path_guard *guard);
