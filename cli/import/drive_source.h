/* The drives of a stopped MinIO as the source of an import. They answer the few requests that an
 * import sends to its source as MinIO would, so the rest of the import treats both alike. Only the
 * listing differs, because the drives yield their keys in no order.
 *
 * The drives are read on the lane of the remote. On failure, remote->cause is set. */
#pragma once
#include "gateway/remote.h"
#include "history.h"
#include "key_walk.h"
#include "witness.h"

struct drive_source {
    struct remote_stand_in stand_in;
    struct deployment deployment;
    uint64_t rebuilt_count; /* blocks that were reconstructed from parity */
    uint64_t remnant_count; /* see xl_quorum.h */
    /* Seen so far, on any lane: */
    _Atomic bool key_has_matched, key_has_failed; /* the master key, on an encrypted item */
    _Atomic uint32_t parities; /* bit M: MinIO chose M parity shards for some version */
};

/* NULL: the service is a server. */
static inline struct drive_source *drives_of(const struct service *service)
{
    return service->stand_in != NULL
               ? CONTAINER_OF(service->stand_in, struct drive_source, stand_in)
               : NULL;
}

/* Open the drives as `service`, which borrows the zeroed `source`. Release that even after an
 * error. Blocks.
 * master_key  NULL, or the value of MINIO_KMS_SECRET_KEY.
 * ERR_INVALID: `*out_cause` is "cause; remedy", and the caller frees it. */
enum err drive_source_open(struct drive_source *source, const char *const *paths, uint32_t count,
                           const char *master_key, struct service *service, char **out_cause);
void drive_source_deinit(struct drive_source *source);
/* Whether MinIO has used the drives since they were opened. This also finds one in another
 * container, which cannot be seen beforehand. */
bool drive_source_has_changed(const struct drive_source *source);

/* Append the names of the buckets. */
enum err drive_source_buckets(struct io *io, struct remote *remote, json_t *names);
/* key_walk_next. */
enum err drive_source_next_key(struct io *io, struct remote *remote, struct key_walk *walk,
                               const char **out_key);
/* Put the versions of `key` into the empty `history`, oldest first, including those whose data
 * cannot be read. ERR_LOCKED: not even its versions are known. */
enum err drive_source_history(struct io *io, struct remote *remote, const char *bucket,
                              const char *key, struct history *history);
/* The number of remnants that the last drive_source_history has left out. */
size_t drive_source_remnants(const struct remote *remote);
/* About the version that `remote`, which can also be a server, has just read to its end. */
struct drive_evidence drive_source_evidence(const struct remote *remote);
/* Read the configuration file `path` below .minio.sys, and decrypt it with the master key or the
 * service's credentials. *out_file is NULL if it is not JSON. ERR_NOT_FOUND. */
enum err drive_source_config_file(struct io *io, struct remote *remote, const char *path,
                                  json_t **out_file);
