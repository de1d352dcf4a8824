/* See cluster/no_secret.h. */
#include "cluster/no_secret.h"

#include "runtime/deadline.h"
#include "runtime/fan_out.h"
#include "runtime/stream.h"

/* The handshake that waits for the search ends after five seconds. */
enum { SEARCH_SECONDS_MAX = 4, PARALLEL_LOOKUPS_MAX = 32 };

struct search {
    const struct host_list *list;
    const char *ip_address;
    uint64_t deadline_ns;
    struct fiber *waiting[CLUSTER_HOSTS_MAX];
    bool is_found;
};

static void check_host(struct io *io, uint32_t index, void *context)
{
    struct search *search = context;
    if (search->is_found || io_now_ns(io) >= search->deadline_ns)
        return;
    SCOPED_DETACHED_DEADLINE(io, search->deadline_ns);
    search->waiting[index] = io_self(io);
    bool matches = stream_resolves_to(io, search->list->hosts[index], search->ip_address);
    search->waiting[index] = NULL;
    if (!matches)
        return;
    search->is_found = true;
    /* The name of a stopped container may get no response. */
    for (uint32_t i = 0; i < search->list->count; i++) {
        if (search->waiting[i] != NULL)
            io_cancel(io, search->waiting[i]);
    }
}

bool host_list_resolves_to(struct io *io, const struct host_list *list, const char *ip_address)
{
    struct search search = {.list = list,
                            .ip_address = ip_address,
                            .deadline_ns = deadline_within(io, SEARCH_SECONDS_MAX * IO_NS_PER_S)};
    (void)fan_out(io, list->count, PARALLEL_LOOKUPS_MAX, check_host, &search); /* or not found */
    return search.is_found;
}
