/* How a starting host obtains the seal key: from another host, from its drives, or by creating one.
 * A key that has sealed something is replaced only at the operator's request (I114). */
#pragma once
#include "node_cluster.h"
#include "readiness.h"

struct seal_key_search {
    const struct node_options *options;
    struct node *node;
    struct node_cluster *cluster;
    struct readiness *readiness;
    uint64_t begun_ns;
};

/* One attempt. After OK, `key` is on the drives, and the node's metadata client uses it.
 * ERR_WOULD_BLOCK, only in a cluster and after a pause: try again. ERR_MISMATCH, logged: the key of
 * a single host is lost. ERR_INVALID, logged: abandoning it needs new root credentials. */
enum err seal_key_search(struct io *io, const struct seal_key_search *search,
                         const char *const *directories, uint32_t count,
                         uint8_t key[META_SEAL_KEY_BYTES]);
