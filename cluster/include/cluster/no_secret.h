/* A cluster that has been given no secret admits callers by their addresses instead (I407). */
#pragma once
#include "cluster/host_list.h"
#include "runtime/io.h"

/* What such a cluster uses in place of a secret. */
#define CLUSTER_NO_SECRET "this cluster has been given no secret"

/* Whether a host of the list has this IP address. Waits for the DNS, up to four seconds. */
bool host_list_resolves_to(struct io *io, const struct host_list *list, const char *ip_address);
