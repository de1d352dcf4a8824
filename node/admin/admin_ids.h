/* Ids and host addresses in the responses of the admin API. */
#pragma once
#include "node/node.h"

#include <jansson.h>

/* 16 hexadecimal digits, because JSON numbers do not hold 64 bits. */
json_t *admin_describe_id(uint64_t id);
/* null on a single host, and for a host that has left the cluster. */
json_t *admin_describe_address(struct node *node, uint64_t host);
/* Whether `host` is this one, or has responded within the last seconds. */
bool admin_host_is_online(struct node *node, uint64_t host);
