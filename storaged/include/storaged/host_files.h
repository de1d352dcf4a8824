/* The small files that describe a host rather than one drive, such as its identity and its keys.
 * Every drive has a copy, so that the host outlives any drive, and all of them in turn.
 *
 * The storage remembers the latest content of each file. A drive gets them all before it enters
 * service, in the order in which they were first put (I560). One that misses a change, because it
 * hangs or is full, gets it later. */
#pragma once
#include "storaged/server.h"

/* Which drives must have a file before storage_put_host_file succeeds. */
enum host_file_coverage {
    HOST_FILE_ON_ANY_DRIVE,
    HOST_FILE_ON_SERVING_DRIVES,
    HOST_FILE_ON_ALL_DRIVES, /* also those that are missing or hang */
};

struct host_file {
    const char *name;     /* a literal */
    struct slice content; /* copied to memory that core dumps leave out */
    enum host_file_coverage coverage;
    /* Durably brings one drive up to date; it may be already. NULL: drive_file_write. */
    enum err (*write)(struct io *io, const char *directory, const char *name, struct slice content);
};

/* Write the file to the drives, concurrently. If one drive suffices, slow ones are not awaited.
 * Also after an error, the content is the one that drives get from now on. From reactor 0.
 * ERR_FENCED: a drive that is needed does not serve. */
enum err storage_put_host_file(struct io *io, struct storage *storage, struct host_file file);
