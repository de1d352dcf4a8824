/* The files of an audit spool (audit_spool.h). Every function blocks, and returns 0 or an errno.
 *
 * The layout is MinIO's, so that the records that it has left are delivered too. A file is named
 * [COUNT:]ID.log, holds COUNT records as lines of JSON, and never changes. If ".snappy" follows the
 * name, it is one block of S2. Other files are left alone. */
#pragma once
#include "base/bytes.h"

enum { SPOOL_FILE_BYTES_MAX = 8 << 20 };

struct spool_directory {
    char *path;
    int fd; /* -1: it is not open */
};

/* Create it with its parents, open it and lock it, unless it is still open under its path.
 * EWOULDBLOCK: another spool has it. */
int spool_directory_open(struct spool_directory *directory);
void spool_directory_close(struct spool_directory *directory);
/* Whether a file can be written. */
int spool_directory_probe(const struct spool_directory *directory);

/* Returns 0 to go on. `records` is what the name says. */
typedef int spool_visit_fn(void *context, const char *name, uint32_t records, uint64_t bytes);
int spool_directory_scan(const struct spool_directory *directory, spool_visit_fn *visit,
                         void *context);

/* A name that no other file has; release it with mem_free. */
char *spool_directory_new_name(uint32_t records);
/* After a crash the file is complete or absent. It is durable after spool_directory_sync. */
int spool_directory_write(const struct spool_directory *directory, const char *name,
                          struct slice lines);
int spool_directory_sync(const struct spool_directory *directory);
/* Fill the zeroed *out_lines with lines that each end with a newline. EBADMSG: the file is damaged,
 * and has been renamed so that no scan finds it again. */
int spool_directory_read(const struct spool_directory *directory, const char *name,
                         struct bytes *out_lines, uint32_t *out_records);
/* The file may be absent. */
int spool_directory_remove(const struct spool_directory *directory, const char *name);
