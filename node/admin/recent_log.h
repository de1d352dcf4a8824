/* The latest lines of the log, for bug reports, which leave the operator's hands.
 *
 * Shale logs no secret, but some lines quote a client, a file or another server. Only the lines of
 * components that never do so are kept whole; the others lose all but their fixed text. */
#pragma once
#include "base/bytes.h"
#include "base/log.h"

enum { RECENT_LOG_BYTES_MAX = 44 << 10 };

struct recent_log *recent_log_new(void);
void recent_log_free(struct recent_log *log);
/* All from any thread. Debug lines are not kept. */
void recent_log_add(struct recent_log *log, enum log_level level, const char *line);
void recent_log_read(struct recent_log *log, struct bytes *out);
/* The last error since the previous call, without its component, or NULL. The caller frees it. */
char *recent_log_take_error(struct recent_log *log);
