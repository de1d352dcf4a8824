/* Resolves host names on the threads of PLACE_HOSTS.
 *
 * getaddrinfo cannot be canceled, and blocks for ten seconds or more if the DNS does not respond,
 * while callers time out and retry. All operations for one name therefore share a single call.
 * Otherwise the retries for one absent host would occupy every thread. No result is cached. */
#include "base/mem.h"
#include "inet.h"
#include "reactor.h"

#include <errno.h>
#include <netdb.h>
#include <string.h>

struct lookup {
    struct offload *offload;
    const char *host;       /* belongs to the first operation */
    struct list operations; /* under offload->mutex */
    struct list_node node;  /* in offload->lookups */
    struct io_message job;
};

static enum err resolve(const char *host, struct bytes *out_addresses)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    int result = getaddrinfo(host, NULL, &hints, &found);
    if (result == EAI_MEMORY)
        return FAIL(ERR_BUSY, "out of memory while resolving a host name host=%s", host);
    if (result != 0)
        return FAIL(ERR_NOT_FOUND, "cannot resolve a host name host=%s cause=\"%s\"", host,
                    result == EAI_SYSTEM ? strerrordesc_np(errno) : gai_strerror(result));
    for (const struct addrinfo *each = found; each != NULL; each = each->ai_next) {
        union inet_address address = {0};
        if (each->ai_addrlen > sizeof address)
            continue;
        memcpy(&address, each->ai_addr, each->ai_addrlen);
        bytes_append(out_addresses, slice_of(&address, sizeof address)); /* up to its limit */
    }
    freeaddrinfo(found);
    return OK;
}

/* On an offload thread. */
static void run_lookup(struct io *none, struct io_message *job)
{
    (void)none;
    struct lookup *lookup = CONTAINER_OF(job, struct lookup, job);
    AUTO_VALUE(bytes) addresses = {.max = INET_ADDRESSES_MAX * sizeof(union inet_address)};
    enum err result = resolve(lookup->host, &addresses);

    pthread_mutex_lock(&lookup->offload->mutex);
    list_remove(&lookup->offload->lookups, &lookup->node);
    pthread_mutex_unlock(&lookup->offload->mutex);

    LIST_EACH(struct io_operation, operation, &lookup->operations, node)
    {
        list_remove(&lookup->operations, &operation->node);
        assert(operation->names.max >= addresses.max);
        bytes_append(&operation->names, bytes_slice(&addresses));
        offload_complete(operation, result);
    }
    mem_free(lookup);
}

static struct lookup *find_lookup(struct offload *offload, const char *host)
{
    LIST_EACH(struct lookup, lookup, &offload->lookups, node)
    {
        if (strcmp(lookup->host, host) == 0)
            return lookup;
    }
    return NULL;
}

void resolver_submit(struct offload *offload, struct io_operation *operation)
{
    assert(operation->kind == IO_RESOLVE);
    pthread_mutex_lock(&offload->mutex);
    struct lookup *lookup = find_lookup(offload, operation->path);
    bool is_new = lookup == NULL;
    if (is_new) {
        lookup = mem_new(struct lookup);
        *lookup =
            (struct lookup){.offload = offload, .host = operation->path, .job.arrive = run_lookup};
        list_init(&lookup->operations);
        list_push_back(&offload->lookups, &lookup->node);
    }
    list_push_back(&lookup->operations, &operation->node);
    pthread_mutex_unlock(&offload->mutex);
    if (is_new)
        places_run(&offload->places, PLACE_HOSTS, &lookup->job);
}
