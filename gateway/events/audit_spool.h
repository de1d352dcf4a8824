/* The directory in which the records of an audit queue outlast the process.
 *
 * A record is either held, which means that the queue has it in memory too, or it waits in the
 * spool until the queue takes it. A file has records of one kind, and is removed when all have been
 * released. Only the spool's own thread touches the directory, ten times a second, so no function
 * but audit_spool_close waits for it, and held records are delivered even if it hangs. All are
 * thread-safe. */
#pragma once
#include "base/bytes.h"
#include "base/err.h"

struct audit_spool;
struct spool_file;

/* The records that are in the directory begin to wait. ERR_BUSY: no thread can be started. */
enum err audit_spool_open(const char *path, struct audit_spool **out_spool);
/* Write what is left, or give up at the deadline (log_queue_deadline_ms). Returns the number of
 * records that were accepted, and neither released nor written. */
uint64_t audit_spool_close(struct audit_spool *spool, uint64_t deadline_ms);

/* Add a held record. Returns the file from which to release it, or NULL if there is no room. */
struct spool_file *audit_spool_add_held(struct audit_spool *spool, struct slice line);
/* Add a record that waits. False: there is no room, or the directory fails. */
bool audit_spool_add_waiting(struct audit_spool *spool, struct slice line);
/* Move the lines of some waiting records to the zeroed *out_lines; they are held from now on.
 * NULL: none has been read yet. */
struct spool_file *audit_spool_take(struct audit_spool *spool, struct bytes *out_lines);
/* So many held records of the file need no delivery any more. */
void audit_spool_release(struct audit_spool *spool, struct spool_file *file, uint32_t records);

struct spool_state {
    uint64_t waiting_records, waiting_bytes;
    uint64_t lost_records; /* so far, in files that were damaged or gone */
    const char *failure;   /* a static text; NULL: the directory works */
};
struct spool_state audit_spool_state(struct audit_spool *spool);
