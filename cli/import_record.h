/* What the drives of a server record about the import of MinIO's data beside them, and what
 * --import-minio therefore means at a start (I231). */
#pragma once
#include "options.h"
#include "runtime/io.h"

#include <jansson.h>

enum import_state { IMPORT_NOT_BEGUN, IMPORT_BEGUN, IMPORT_COMPLETE };

struct import_record {
    enum import_state state;
    bool lacks_notice;    /* 0.11.0 has written it, and the status does not show that yet */
    uint64_t minio_ran_s; /* when MinIO had last used the directories */
    uint64_t formatted_s; /* see minio_formatted_ns; 0: unknown */
    uint64_t missing;     /* findings that the operator has accepted */
    json_t *finished;     /* an object whose names are buckets, until the import is complete */
    /* Of MinIO's files beside each drive, which stores only its own; 0: unknown. */
    uint64_t fingerprints[OPTIONS_DIRECTORIES_MAX];
    uint64_t files[OPTIONS_DIRECTORIES_MAX]; /* likewise; see minio_files_digest */
};
void import_record_deinit(struct import_record *record);

/* Fill a zeroed record with the state in which the server starts. Blocks. If it may start, this
 * places the canaries of minio_activity.h.
 * ERR_EXISTS, with a log line: the server must not start. */
enum err import_record_decide(const struct server_options *options, struct import_record *record,
                              bool *out_must_import);
/* Write it to every drive. ERR_IO, with a log line: no drive has taken it. */
enum err import_record_save(struct io *io, const struct server_options *options,
                            const struct import_record *record);
