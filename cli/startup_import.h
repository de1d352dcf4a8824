/* --import-minio: the import of MinIO's data at the first start of a server.
 *
 * It is `shale import --minio-drives` within the server's process, through two listeners on
 * loopback ports that nobody else is told. Meanwhile the server's own listeners report that it is
 * alive and not ready, and refuse everything else. */
#pragma once
#include "admin.h"
#include "drive_source.h"
#include "gateway/http.h"
#include "import_record.h"

/* Starts all zero. */
struct startup_import {
    const struct server_options *options;
    struct import_record record;
    bool is_due;
    struct drive_source drives;
    struct service source;
    uint64_t expected_bytes;
};

/* Decide whether to import, and open MinIO's drives. Blocks, so call it before the reactors start.
 * Each of these functions logs its errors, after which the server must not start. */
enum err startup_import_open(struct startup_import *startup, const struct server_options *options);
/* The two stages of the import, if it is due. The process can be killed at any point.
 *
 * The first checks the space and creates the buckets. It comes before provisioning, which would
 * otherwise take them for new ones and could make them public. The second copies everything else.
 * It comes after provisioning, which defines the targets and keys that buckets refer to.
 * admin       has no node meanwhile.
 * s3_options  of the S3 listener, which is not running. */
typedef enum err startup_import_fn(struct io *io, struct startup_import *startup,
                                   struct admin *admin, const struct http_options *s3_options);
startup_import_fn startup_import_begin, startup_import_finish;
void startup_import_deinit(struct startup_import *startup);
