/* For `minio server`: a directory that is made while the server runs also becomes a bucket. */
#pragma once
#include "admin.h"
#include "bucket_directories.h"

struct directory_watch;

/* Call before `found` is filled, so that no directory is missed. Borrows both. NULL, with a
 * warning, if the kernel refuses; the other functions accept that. Blocks. */
struct directory_watch *directory_watch_new(const struct server_options *options,
                                            struct bucket_directories *found);
void directory_watch_free(struct directory_watch *watch);

/* On reactor 0, while `admin` has its node. */
enum err directory_watch_start(struct io *io, struct directory_watch *watch, struct admin *admin);
void directory_watch_stop(struct io *io, struct directory_watch *watch);

/* Scripts use a bucket right after `mkdir`, so a request waits while one is being created, for at
 * most a second. From any reactor. */
void directory_watch_wait(struct io *io, const struct directory_watch *watch);
