/* The drives here for other hosts: which storage answers them. */
#pragma once
#include "storage.h"

/* NULL: none; waits until nobody is served any more. From the home reactor. */
void service_attach(struct io *io, struct storage_service *service, struct storage *storage);
/* Until the service ends: answers that are on the way to other hosts lie in them. */
void service_keep_pools(struct storage_service *service, const struct storage *storage);
/* Before a stop: report the drives offline, and keep serving until hosts that stream shards here
 * have noticed and secured their blocks, for ten seconds at most. On the home reactor. */
void service_leave(struct io *io, struct storage_service *service);
/* Announce the digest of this host's drives (placement/hosts.h). Its owner is the storage. */
extern const struct task_type ANNOUNCE_TASK;
