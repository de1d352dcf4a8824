/* Queries about objects and multipart uploads. Contracts: meta/client.h, meta/rewrap.h. */
#pragma once
#include "meta/rewrap.h"
#include "query.h"
#include "state_read.h"

enum { EXTENT_PAGE_MAX = 65536 };

/* meta_version_find. ERR_LOCKED: see client_await_prefix. */
struct object_find_query {
    uint64_t bucket_id;
    struct slice key;
    struct version_ref ref;
    bool inline_too;
    struct meta_read_point *point;
    struct found_version found; /* between the attempts; not sent */

    struct object *object;
};
extern const struct query_type object_find_query;

/* meta_object_extents, for LAYOUT_PARTS. It is swept, like the next two, because the key is not
 * sent. */
struct object_extents_query {
    struct object object;
    uint64_t offset;
    uint32_t max;
    bool is_guarded; /* meta_guarded_extents, with FEATURE_GUARDED_MANIFESTS */

    struct extent_page *page;
    bool is_kept; /* if is_guarded */
};
extern const struct query_type object_extents_query;

/* meta_object_parts, for LAYOUT_PARTS */
struct object_parts_query {
    struct object object;
    uint32_t after, max;

    struct part_page *page;
};
extern const struct query_type object_parts_query;

/* meta_object_part_find, with FEATURE_GUARDED_MANIFESTS */
struct part_find_query {
    struct object object;
    uint32_t number;

    struct part part;
    uint64_t offset;
};
extern const struct query_type part_find_query;

enum list_subject {
    LIST_OBJECTS = 0,
    LIST_UPLOADS = 1,
    LIST_VERSIONS = 2,
    LIST_OPEN_FILES = 3,
    LIST_STORED = 4,   /* LIST_VERSIONS with `with_preserved` */
    LIST_SNAPSHOT = 5, /* meta/bucket_snapshots.h, as is the next */
    LIST_CHANGES = 6,
    LIST_PRESERVED = 7, /* meta/retained.h */
};

/* meta_object_list, meta_upload_list, meta_version_list and meta_open_file_list. ERR_LOCKED as
 * above. */
struct key_list_query {
    enum list_subject subject;
    struct list_query list;
    uint64_t compared; /* LIST_CHANGES */

    struct list_page *page;
};
extern const struct query_type key_list_query;

/* meta_upload_find */
struct upload_find_query {
    uint64_t bucket_id;
    struct slice key;
    uint64_t upload_id;

    struct upload *upload;
};
extern const struct query_type upload_find_query;

/* meta_part_list */
struct part_list_query {
    uint64_t bucket_id;
    struct slice key;
    uint64_t upload_id;
    uint32_t after, max;

    struct part_page *page;
};
extern const struct query_type part_list_query;

/* meta_envelopes_scan */
struct envelope_scan_query {
    struct slice cursor;

    struct envelope_page *page;
};
extern const struct query_type envelope_scan_query;
