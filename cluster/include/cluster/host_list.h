/* The list of hosts that every host of a cluster is started with, and which of them this one is.
 * Pure.
 *
 * An address is "HOST:PORT", "[::1]:9100" for IPv6, in lower case. It is where to look for a host;
 * who a host is stands on its drives. The first one of the list may found the cluster. */
#pragma once
#include "base/err.h"
#include "base/hash.h"
#include "base/slice.h"
#include <stdint.h>

enum {
    CLUSTER_HOSTS_MAX = 128,
    HOST_NAME_BYTES_MAX = 253,                            /* RFC 1035 §2.3.4, as text */
    HOST_ADDRESS_BYTES_MAX = HOST_NAME_BYTES_MAX + 6 + 1, /* with ":PORT" and its NUL */
    HOST_REASON_BYTES = 512,
    HOST_OUTSIDE = UINT32_MAX,
};

struct host_list {
    uint32_t count;
    char hosts[CLUSTER_HOSTS_MAX][HOST_ADDRESS_BYTES_MAX];
    /* This one: a place in the list, or HOST_OUTSIDE. */
    uint32_t own;
    char own_address[HOST_ADDRESS_BYTES_MAX];
};

/* The address in its one form. ERR_INVALID: not HOST:PORT. */
enum err host_address_parse(struct slice text, char out[HOST_ADDRESS_BYTES_MAX]);
/* The host of an address is an IP number, and not a name. */
bool host_address_is_number(const char *address);
/* ERR_INVALID: not an address; ERR_EXISTS: it is in the list; ERR_LIMIT: the list is full. */
enum err host_list_add(struct host_list *list, struct slice text);
/* Fill `own` and `own_address`.
 * given      the address that the operator names as this host's; NULL: look for the host's name.
 * host_name  "s2" is "s2.lan:9100", and the other way round. One that is not in a list of names
 *            gets an address like those: "s4.lan:9100".
 * ERR_INVALID with the reason and the remedy. */
enum err host_list_find_own(struct host_list *list, const char *given, const char *host_name,
                            char out_reason[HOST_REASON_BYTES]);
/* Equal for lists of the same hosts in the same order. */
uint64_t host_list_hash(const struct host_list *list);
