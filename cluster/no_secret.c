/* See cluster/no_secret.h. */
#include "cluster/no_secret.h"

#include "runtime/deadline.h"
#include "runtime/stream.h"

bool host_list_resolves_to(struct io *io, const struct host_list *list, const char *ip_address)
{
    for (uint32_t i = 0; i < list->count; i++) {
        SCOPED_TIMEOUT(io, IO_NS_PER_S); /* the name of a stopped container may get no response */
        if (stream_resolves_to(io, list->hosts[i], ip_address))
            return true;
    }
    return false;
}
