/* The facts of a path from the queries that hosts of format 11 answer; see path_calls.h. */
#include "path_calls.h"

#include "meta/open_files.h"
#include "state_paths.h"

struct lookups {
    struct meta_client *client;
    uint64_t bucket_id;
    enum err err;           /* the first */
    struct list_entry last; /* that was found, without its key */
};

typedef __typeof__(meta_object_list) list_fn;

static bool has_entry(struct io *io, struct lookups *lookups, list_fn *list,
                      struct list_query query, bool is_exact)
{
    AUTO(list_page) page = NULL;
    query.bucket_id = lookups->bucket_id;
    query.max += query.max == 0;
    if (lookups->err == OK)
        lookups->err = list(io, lookups->client, &query, &page);
    if (page == NULL || page->count < query.max)
        return false;
    lookups->last = page->entries[0];
    return !is_exact || slice_equal(page->entries[0].key, query.prefix);
}

static bool has_prefix(struct io *io, struct lookups *lookups, list_fn *list, struct slice prefix)
{
    return has_entry(io, lookups, list, (struct list_query){.prefix = prefix}, false);
}

static bool has_key(struct io *io, struct lookups *lookups, list_fn *list, struct slice key)
{
    return has_entry(io, lookups, list, (struct list_query){.prefix = key}, true);
}

static bool is_below_file(struct io *io, struct lookups *lookups, struct slice key)
{
    for (size_t i = 1; i < key.bytes; i++) {
        if (key.data[i] != '/')
            continue;
        if ((has_key(io, lookups, meta_open_file_list, slice_first(key, i)) &&
             !has_prefix(io, lookups, meta_object_list, path_parent_prefix(key))) ||
            has_key(io, lookups, meta_object_list, slice_first(key, i)))
            return true;
    }
    return false;
}

/* A file is committed before it stops being open, so open files are looked for first. */
enum err client_find_path_by_lookups(struct io *io, struct meta_client *client, uint64_t bucket_id,
                                     struct path_status *path)
{
    struct lookups lookups = {.client = client, .bucket_id = bucket_id};
    AUTO_VALUE(bytes) text = {.max = META_KEY_BYTES_MAX + 1};
    bytes_append(&text, path->key);
    bytes_append_byte(&text, '/');
    struct slice prefix = bytes_slice(&text);
    struct slice parent = path_parent_prefix(path->key);
    struct list_query children = {.prefix = prefix, .after = prefix};
    uint32_t found = parent.bytes == 0 ? PATH_PARENT | PATH_SIBLINGS : 0;
    uint32_t asked = path->asked & ~found;
    if (has_key(io, &lookups, meta_open_file_list, path->key))
        found |= PATH_OPEN;
    path->opened_ms = lookups.last.modified_ms;
    if (has_prefix(io, &lookups, meta_open_file_list, prefix))
        found |= PATH_DIRECTORY | PATH_CHILDREN;
    if (has_key(io, &lookups, meta_object_list, path->key))
        found |= PATH_OBJECT;
    path->first_stamp = lookups.last.stamp;
    if (has_prefix(io, &lookups, meta_object_list, prefix))
        found |= PATH_OBJECTS_BELOW | PATH_DIRECTORY;
    if ((asked & PATH_CHILDREN) != 0 && has_entry(io, &lookups, meta_object_list, children, false))
        found |= PATH_CHILDREN;
    if ((asked & PATH_BELOW_FILE) != 0 && is_below_file(io, &lookups, path->key))
        found |= PATH_BELOW_FILE;
    if ((asked & PATH_PARENT) != 0 && (has_prefix(io, &lookups, meta_open_file_list, parent) ||
                                       has_prefix(io, &lookups, meta_object_list, parent)))
        found |= PATH_PARENT;
    struct list_query more = {.prefix = parent,
                              .delimiter = SLICE_LITERAL("/"),
                              .max = 1u + ((found & PATH_OBJECT) != 0) +
                                     ((found & PATH_OBJECTS_BELOW) != 0)};
    if ((asked & PATH_SIBLINGS) != 0 && has_entry(io, &lookups, meta_object_list, more, false))
        found |= PATH_SIBLINGS;
    path->found = found & path->asked;
    return lookups.err;
}
