/* Buckets and keys as a tree of directories and files, by the rules of S3A.
 *
 * A directory is a bucket, or a prefix that has keys, if only its marker: the empty object whose
 * key is the prefix. If both "a" and "a/b" exist, the file hides the directory.
 * An open file (webhdfs_open_file.h) counts as an empty one, unless a stored entry has its name.
 *
 * An operation looks at its paths once and decides. The facts on which it has decided are the guard
 * of its commit (meta/paths.h), and if they have changed, it begins again. */
#pragma once
#include "meta/paths.h"
#include "webhdfs_call.h"

enum entry_kind { ENTRY_MISSING, ENTRY_FILE, ENTRY_DIRECTORY };

struct webhdfs_entry {
    struct slice name; /* in a listing */
    enum entry_kind kind;
    uint64_t bytes, modified_ms; /* of a file */
    bool is_open;                /* it exists only because of an open file */
};

/* The facts that tell what a path is. */
enum { PATH_KIND = PATH_OBJECT | PATH_OPEN | PATH_OBJECTS_BELOW | PATH_DIRECTORY };
/* Leaves out the size and the time of a stored file. */
struct webhdfs_entry tree_entry(const struct path_status *status);

enum { TREE_ATTEMPTS_MAX = 32 };
/* Repeat `attempt` while it ends with tree_stale. S3_SLOW_DOWN. */
enum s3_error tree_retry(struct io *io, struct webhdfs_call *call, webhdfs_operation_fn *attempt);
/* The tree has changed since the attempt looked at it, and the attempt has had no effect. */
enum s3_error tree_stale(struct webhdfs_call *call);
/* Call `write` with a guard on the writes of the context's request. tree_stale if it is unmet. */
enum s3_error tree_write(struct io *io, struct webhdfs_call *call, struct context *context,
                         struct path_guard *guard, inner_request_fn *write, void *argument);

/* --- without authorization, in context->bucket --- */

/* *out_object stays NULL if the path is no file. */
enum s3_error tree_find_file(struct io *io, struct context *context,
                             const struct webhdfs_path *path, struct object **out_object);
enum s3_error tree_has_keys(struct io *io, struct context *context, struct slice prefix,
                            bool *out_has_keys);
/* `path` has a key. `facts` are asked for besides PATH_KIND. */
enum s3_error tree_look(struct io *io, struct context *context, const struct webhdfs_path *path,
                        uint32_t facts, struct path_status *out_status);
/* EXCEPTION_PARENT_NOT_DIRECTORY or EXCEPTION_NOT_FOUND, for PATH_BELOW_FILE or PATH_PARENT. */
enum s3_error tree_refuse_parent(struct webhdfs_call *call, const struct webhdfs_path *path,
                                 uint32_t unmet);
/* EXCEPTION_IO unless `object`, which has just been found at the path of the call, is the version
 * `stamp` or was made from it by appends. The stamp 0 stands for any. */
enum s3_error tree_check_same_file(struct io *io, struct webhdfs_call *call,
                                   const struct object *object, uint64_t stamp);

/* --- as inner requests --- */

/* A request for the key of `path`. */
struct inner_request tree_request(const char *method, enum s3_operation operation,
                                  const struct webhdfs_path *path);
/* A ListObjectsV2 of the directory's children, or with `is_recursive` of all its keys. It borrows
 * `query`. */
struct inner_request tree_listing(const struct webhdfs_path *path, bool is_recursive,
                                  struct s3_pair query[3]);
/* What the caller may know of a path: a file needs HeadObject, and a directory its listing.
 * S3_NO_SUCH_KEY if it is missing. */
enum s3_error tree_stat(struct io *io, struct context *context, const struct webhdfs_path *path,
                        struct webhdfs_entry *out_entry);

/* The `run` of a PutObject of a directory's marker. An existing one stays as it is. */
inner_request_fn tree_put_marker;
/* tree_write, for a write that takes the path of the call out of its parent. That path is the first
 * of the guard, and `found` are its facts. Without PATH_SIBLINGS the parent first gets its marker,
 * as far as the caller's permissions, the quota and the free space allow. */
enum s3_error tree_remove(struct io *io, struct webhdfs_call *call, uint32_t found,
                          struct path_guard *guard, inner_request_fn *write, void *argument);

/* --- webhdfs_list.c --- */

/* A full page of a directory in context->bucket, and its open files unless *open has them already.
 * Without authorization. S3_NO_SUCH_KEY: the directory is gone. */
enum s3_error tree_read_page(struct io *io, struct context *context, struct list_query query,
                             struct list_page **open, struct list_page **out_page);

/* Set *out_stop to end the listing. */
typedef enum s3_error tree_visit_fn(struct io *io, void *argument,
                                    const struct webhdfs_entry *entry, bool *out_stop);
/* Visit the children of a directory whose names follow `after`, in the byte order of their names,
 * without those that no path can name. The listing is the request of the context meanwhile.
 * S3_NO_SUCH_KEY: the directory is gone. */
enum s3_error tree_list(struct io *io, struct context *context, const struct webhdfs_path *path,
                        struct slice after, tree_visit_fn *visit, void *argument);
