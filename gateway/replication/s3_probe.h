/* The `probe` of sender.h for other S3 services. It cannot tell what the key may write, or which
 * storage classes exist, and reports both as given. It does not ask about object lock. */
#pragma once
#include "sender.h"

enum err s3_probe(struct io *io, struct remote *remote, const struct replication_target *target,
                  struct slice storage_class, struct heartbeat *out_heartbeat,
                  struct explanation *out_error);
/* ERR_IO, with *out_error. */
enum err s3_probe_object_lock(struct io *io, struct remote *remote,
                              const struct replication_target *target, bool *out_has_lock,
                              struct explanation *out_error);
/* A GET whose document may be larger than a connection keeps. `bucket` can be NULL.
 * ERR_IO: ask again later. ERR_UNSUPPORTED: the service refuses it. */
enum err s3_probe_read_list(struct io *io, struct remote *remote, const char *bucket,
                            const char *query);
