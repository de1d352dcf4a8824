/* A heartbeat on an administrator's request. An idle link to another S3 service sends few of its
 * own, so what the metadata knows of that target can be minutes old. */
#pragma once
#include "meta/replication.h"

struct gateway;

/* Ask the target of the link whose status this is, and correct `status`: it gets the error, or the
 * time of this contact. If the target has lost its versions, a pass begins. The fiber's deadline
 * applies. Errors: as for replication_change. */
enum err replication_check(struct io *io, struct gateway *gateway, const struct bucket *bucket,
                           const struct replication_config *config, struct link_status *status);
