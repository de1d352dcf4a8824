/* What a server creates before it serves: first what MinIO's variables declare, and then the items
 * of --provision, which can refer to that, with the buckets of --buckets and of directories. */
#pragma once
#include "bucket_directories.h"
#include "directory_watch.h"
#include "startup_provision.h"

/* Starts all zero. */
struct startup_plans {
    const struct server_options *options;
    struct bucket_directories directories;
    struct directory_watch *watch; /* or NULL */
    json_t *minio_document;        /* NULL: none, or already applied */
    struct provision_plan *plan;   /* likewise */
    struct postponed_steps postponed;
};
void startup_plans_deinit(struct startup_plans *plans);

/* Read and validate them. Logs an error. Blocks. */
enum err startup_plans_read(const struct server_options *options, struct startup_plans *out_plans);

/* Apply what is not yet applied. Errors as startup_provision_apply. */
enum err startup_plans_apply(struct io *io, struct startup_plans *plans, struct admin *admin);
/* Call before the node stops. */
void startup_plans_stop(struct io *io, struct startup_plans *plans);
