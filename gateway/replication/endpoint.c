/* The connections to one server; see worker.h. */
#include "runtime/lane_pool.h"
#include "worker.h"

enum { RESPONSE_BYTES_MAX = 256 << 10 };
#define IDLE_NS_MAX (30 * IO_NS_PER_S) /* servers close a connection after about a minute */

static struct endpoint *endpoint_new(struct io *io, struct replicator *replicator,
                                     const struct replication_target *target)
{
    struct endpoint *endpoint = mem_new(struct endpoint);
    endpoint->replicator = replicator;
    endpoint->https = target->https;
    endpoint->address = mem_format("%s", target->address);
    endpoint->ca.max = REPLICATION_CA_BYTES_MAX;
    bytes_append(&endpoint->ca, target->ca);
    if (target->ca.bytes > 0)
        (void)http_trust_parse_authorities(target->ca, &endpoint->trust); /* its links check */
    signal_init(&endpoint->send_ended);
    list_init(&endpoint->waiting);
    list_push_back(&replicator->endpoints, &endpoint->node);
    if (replicator->lane == NULL)
        (void)lane_new_pool(io, "replication", 1, &replicator->lane); /* or TLS runs on fibers */
    return endpoint;
}

static struct endpoint *find(struct replicator *replicator, const struct replication_target *target)
{
    LIST_EACH(struct endpoint, endpoint, &replicator->endpoints, node)
    {
        if (endpoint->https == target->https && strcmp(endpoint->address, target->address) == 0 &&
            slice_equal(bytes_slice(&endpoint->ca), target->ca))
            return endpoint;
    }
    return NULL;
}

struct endpoint *endpoint_ref(struct io *io, struct replicator *replicator,
                              const struct replication_target *target)
{
    struct endpoint *endpoint = find(replicator, target);
    if (endpoint == NULL)
        endpoint = endpoint_new(io, replicator, target);
    endpoint->link_count++;
    return endpoint;
}

static void close_remote(struct remote *remote)
{
    remote_deinit(remote);
    mem_free(remote);
}

void endpoint_unref(struct endpoint *endpoint)
{
    if (--endpoint->link_count > 0)
        return;
    assert(endpoint->turn_count == 0);
    for (uint32_t i = 0; i < endpoint->idle_count; i++)
        close_remote(endpoint->idle[i].remote);
    list_remove(&endpoint->replicator->endpoints, &endpoint->node);
    http_trust_free(endpoint->trust);
    bytes_deinit(&endpoint->ca);
    mem_free(endpoint->address);
    mem_free(endpoint);
}

struct remote *endpoint_take(struct endpoint *endpoint, struct service *service)
{
    service->trust = endpoint->trust;
    if (endpoint->idle_count > 0) {
        struct remote *remote = endpoint->idle[--endpoint->idle_count].remote;
        remote->service = service;
        return remote;
    }
    struct remote *remote = mem_new(struct remote);
    *remote = remote_of(service, endpoint->replicator->lane);
    remote->body.max = RESPONSE_BYTES_MAX;
    return remote;
}

/* Heartbeats keep this going, so the connections of a burst do not stay. */
void endpoint_give(struct io *io, struct endpoint *endpoint, struct remote *remote)
{
    uint64_t now_ns = io_now_ns(io);
    uint32_t old = 0;
    while (old < endpoint->idle_count && now_ns - endpoint->idle[old].since_ns > IDLE_NS_MAX)
        close_remote(endpoint->idle[old++].remote);
    endpoint->idle_count -= old;
    if (old > 0)
        memmove(endpoint->idle, endpoint->idle + old,
                endpoint->idle_count * sizeof endpoint->idle[0]);
    if (remote->status == 0) { /* a failure to set it up would be permanent */
        close_remote(remote);
        return;
    }
    assert(endpoint->idle_count < ENDPOINT_CONNECTIONS_MAX);
    remote->service = NULL;
    endpoint->idle[endpoint->idle_count++] = (struct idle_remote){remote, now_ns};
}
