/* The paths and requests of WebHDFS (Apache Hadoop, "WebHDFS REST API"). Pure functions. */
#pragma once
#include "s3/head.h"
#include "s3/name.h"
#include "s3/request.h"

#define WEBHDFS_PREFIX "/webhdfs/v1"

enum { WEBHDFS_PATH_BYTES_MAX = S3_BUCKET_NAME_BYTES_MAX + S3_KEY_BYTES_MAX + 3 };

/* "/", "/BUCKET/" or "/BUCKET/KEY/". The final slash makes the prefix of a directory a slice.
 *
 * The root of the client's file system contains the buckets, or is the bucket that its host name
 * addresses. The text begins with the bucket in both cases. */
struct webhdfs_path {
    char text[WEBHDFS_PATH_BYTES_MAX];
    size_t bytes;
    size_t root_bytes; /* of "/BUCKET" if that is the root, else 0 */
};

/* Hadoop's Path takes what precedes a colon in a relative name for a URI scheme, and fails the
 * whole listing, unless a slash comes first. Listings therefore show such a name after this. */
#define WEBHDFS_COLON_GUARD "./"

/* Hadoop's Path normalizes the others away: empty names, "." and "..". */
bool webhdfs_name_valid(struct slice name);
/* `text` is absolute and not encoded. Repeated and final slashes are dropped. The name of the
 * bucket is not checked. S3_INVALID_ARGUMENT. */
enum s3_error webhdfs_path_parse(const struct webhdfs_path *root, struct slice text,
                                 struct s3_failure *failure, struct webhdfs_path *out_path);
/* Append a name, which must not borrow from `path`. S3_INVALID_ARGUMENT. */
enum s3_error webhdfs_path_append(struct webhdfs_path *path, struct slice name,
                                  struct s3_failure *failure);
/* The root is its own parent. */
struct webhdfs_path webhdfs_path_parent(const struct webhdfs_path *path);

/* These borrow from `path`. The first is the path as the client writes it. The root has no name,
 * the root of all buckets has no bucket, and a bucket has neither key nor prefix. */
struct slice webhdfs_path_text(const struct webhdfs_path *path);   /* "/bucket/a/b" */
struct slice webhdfs_path_name(const struct webhdfs_path *path);   /* "b" */
struct slice webhdfs_path_bucket(const struct webhdfs_path *path); /* "bucket" */
struct slice webhdfs_path_key(const struct webhdfs_path *path);    /* "a/b" */
struct slice webhdfs_path_prefix(const struct webhdfs_path *path); /* "a/b/" */

static inline bool webhdfs_path_is_root(const struct webhdfs_path *path)
{
    return path->bytes == path->root_bytes + 1;
}

/* Whether `path` is `ancestor` or below it. */
static inline bool webhdfs_path_within(const struct webhdfs_path *path,
                                       const struct webhdfs_path *ancestor)
{
    return slice_starts_with(slice_of(path->text, path->bytes),
                             slice_of(ancestor->text, ancestor->bytes));
}

/* X(name, method, function) */
#define WEBHDFS_OPERATIONS(X)                                                                      \
    X(OPEN, "GET", webhdfs_open)                                                                   \
    X(GETFILESTATUS, "GET", webhdfs_get_file_status)                                               \
    X(GETFILELINKSTATUS, "GET", webhdfs_get_file_status)                                           \
    X(LISTSTATUS, "GET", webhdfs_list_status)                                                      \
    X(LISTSTATUS_BATCH, "GET", webhdfs_list_status)                                                \
    X(GETCONTENTSUMMARY, "GET", webhdfs_get_content_summary)                                       \
    X(GETFILEBLOCKLOCATIONS, "GET", webhdfs_get_block_locations)                                   \
    X(GETSTATUS, "GET", webhdfs_get_status)                                                        \
    X(GETSERVERDEFAULTS, "GET", webhdfs_get_server_defaults)                                       \
    X(GETHOMEDIRECTORY, "GET", webhdfs_get_home_directory)                                         \
    X(CREATE, "PUT", webhdfs_create)                                                               \
    X(MKDIRS, "PUT", webhdfs_mkdirs)                                                               \
    X(RENAME, "PUT", webhdfs_rename)                                                               \
    X(SETPERMISSION, "PUT", webhdfs_set_attributes)                                                \
    X(SETOWNER, "PUT", webhdfs_set_attributes)                                                     \
    X(SETTIMES, "PUT", webhdfs_set_attributes)                                                     \
    X(APPEND, "POST", webhdfs_append)                                                              \
    X(DELETE, "DELETE", webhdfs_delete)

enum webhdfs_operation {
#define X(name, method, function) WEBHDFS_##name,
    WEBHDFS_OPERATIONS(X)
#undef X
};

const char *webhdfs_operation_name(enum webhdfs_operation operation);

struct webhdfs_request {
    enum webhdfs_operation operation;
    struct webhdfs_path path;
    struct webhdfs_path destination; /* of RENAME */
    uint64_t offset, length;         /* length UINT64_MAX: to the end */
    uint64_t opened;                 /* of APPEND: the stamp that its first step found, or 0 */
    bool overwrites;                 /* by `overwrite`, `createflag` or `renameoptions` */
    bool has_rename_options;         /* a refused rename is then an error, and not `false` */
    bool creates_parent, is_recursive;
    bool has_data;    /* this is the second step, to which the first one redirects */
    bool no_redirect; /* the first step responds with the location as JSON */
    struct slice start_after, ticket; /* they borrow from `arena` */
    struct bytes arena;
};
void webhdfs_request_deinit(struct webhdfs_request *request);

/* `request` is zero before. As in HDFS, unknown parameters are ignored.
 * S3_NOT_IMPLEMENTED: another operation, `doas` or `delegation`. S3_INVALID_ARGUMENT. */
enum s3_error webhdfs_request_parse(const struct s3_head *head, const struct s3_config *config,
                                    struct s3_failure *failure, struct webhdfs_request *request);

/* Append the target of the request's second step. `ticket` needs no escaping. */
void webhdfs_request_second_step(const struct webhdfs_request *request, struct slice ticket,
                                 struct bytes *out_target);
