/* Closing a file while others still point to it. */
#pragma once
#include "runtime/io.h"

/* Later operations on the file fail with ERR_FENCED, on every reactor. Once none is in flight, drop
 * its cached pages, which a failed sync leaves looking as if they were written, and close its
 * descriptor, which releases its lock. The file still needs file_close.
 * ERR_BUSY: an operation is in flight, perhaps an abandoned one. After any error, call it again. */
enum err io_revoke(struct io *io, struct file *file);
