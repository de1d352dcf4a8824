/* Files that exist before they are closed, as in HDFS (meta/open_files.h).
 *
 * A CREATE records its file in the metadata only if it lasts for a moment, so a small file costs no
 * further commit. Until then the gateway notes the path as pending. A note never changes a result;
 * it only makes other requests for the path wait until the metadata shows the file. */
#pragma once
#include "webhdfs_tree.h"

struct intent_keeper;

/* --- the writer --- */

struct open_file {
    struct context *context;
    const struct webhdfs_path *path;
    uint64_t bucket_id;
    struct path_guard *guard;
    uint64_t delay_ms;
    struct fiber_group fibers;
    struct fiber *timer; /* while it waits to record the file, else NULL */
    uint64_t intent;     /* 0: not recorded */
    struct intent_keeper *keeper;
};

/* The first step of a CREATE is about to redirect. Hadoop's `create` returns once it has sent the
 * head of the second, so the client's next request can overtake that. */
void open_file_announce(struct io *io, struct context *context, const struct webhdfs_path *path);
/* The second step has been admitted in context->bucket. `guard` is that of the request, and
 * learns of the record. Call open_file_end whatever happens. */
void open_file_begin(struct io *io, struct context *context, const struct webhdfs_path *path,
                     struct path_guard *guard, struct open_file *file);
/* The body has ended: record nothing from now on. */
void open_file_settle(struct io *io, struct open_file *file);
/* After the commit or the failure, and before the response. */
void open_file_end(struct io *io, struct open_file *file);

/* --- other requests --- */

enum { OPEN_FILE_POLL_MS = 5 };

/* Until when the path is pending on this gateway. A time in the past: it is not. */
uint64_t open_file_pending_ns(struct context *context, const struct webhdfs_path *path);
/* Wait while a second step on this gateway has neither recorded nor committed the path. */
enum s3_error open_file_await(struct io *io, struct context *context,
                              const struct webhdfs_path *path);

/* The rest work in context->bucket, without authorization. A file is committed before it stops
 * being open, so look for open files first and for objects afterwards. */

/* meta_open_file_list. */
enum s3_error open_file_list(struct io *io, struct context *context, struct list_query query,
                             struct list_page **out_page);
/* Delete the open files of this key. Their writers fail when they close them. */
enum s3_error open_file_delete(struct io *io, struct context *context, struct slice key);
