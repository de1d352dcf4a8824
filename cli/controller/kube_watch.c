/* Waiting for a change. See kube_api.h.
 *
 * Events are not parsed. The first byte of any, also of an error such as an expired version, ends
 * the wait, and the caller lists the collections again. */
#include "kube_api.h"

#include "base/mem.h"
#include "runtime/sync.h"
#include "s3/uri.h"

#include <inttypes.h>

enum { GRACE_S = 30 }; /* after which the server ends a watch that its client has abandoned */

struct watch {
    struct kube_api *api;
    const struct kube_collection *collection;
    uint64_t until_ns;
    struct signal *ended;
    struct fiber *fiber; /* NULL unless it is running */
    enum err result;
};

static enum err await_event(struct io *io, const struct watch *watch)
{
    AUTO(http_client) client = http_client_new(&watch->api->server);
    AUTO_VALUE(bytes) headers = {0};
    AUTO_VALUE(bytes) version = {.max = SIZE_MAX};
    kube_api_headers(watch->api, "PartialObjectMetadata", &headers);
    s3_uri_encode(&version, slice_of_text(watch->collection->version), false);
    uint64_t now_ns = io_now_ns(io);
    uint64_t seconds = watch->until_ns > now_ns ? (watch->until_ns - now_ns) / IO_NS_PER_S : 0;
    AUTO_STRING target = mem_format("%swatch=true&resourceVersion=%.*s&timeoutSeconds=%" PRIu64,
                                    watch->collection->target, SLICE_PRINT(bytes_slice(&version)),
                                    seconds + GRACE_S);
    struct http_call call = {
        .method = "GET", .target = target, .headers = bytes_slice(&headers), .ends_at_body = true};
    struct http_result result;
    (void)io_set_deadline(io, watch->until_ns); /* of this fiber only */
    enum err err = http_client_call(io, client, &call, &result);
    if (err == ERR_TIMEOUT || err == ERR_CANCELED)
        return OK;
    if (err != OK)
        return kube_api_fail(watch->api, err, mem_format("%s", http_client_failure(client)));
    if (result.status != 200 || result.body_bytes == 0)
        return kube_api_fail(watch->api, ERR_CLOSED,
                             mem_format("the watch ended early (status %u)", result.status));
    return OK;
}

static void run_watch(struct io *io, void *argument)
{
    struct watch *watch = argument;
    watch->fiber = io_self(io);
    watch->result = await_event(io, watch);
    watch->fiber = NULL;
    signal_wake_all(io, watch->ended);
}

enum err kube_watch(struct io *io, struct kube_api *api, const struct kube_collection *collections,
                    unsigned count, uint64_t until_ns)
{
    assert(count <= KUBE_COLLECTIONS_MAX);
    struct watch watches[KUBE_COLLECTIONS_MAX];
    struct fiber_group group;
    struct signal ended;
    unsigned watched = 0;
    fiber_group_init(&group);
    signal_init(&ended);
    for (unsigned i = 0; i < count; i++) {
        watches[i] = (struct watch){
            .api = api, .collection = &collections[i], .until_ns = until_ns, .ended = &ended};
        watched += !collections[i].is_refused;
        if (!collections[i].is_refused &&
            fiber_group_spawn(io, &group, run_watch, &watches[i]) != OK)
            watches[i].result = kube_api_fail(api, ERR_BUSY, mem_format("out of memory"));
    }
    if (group.running == watched)
        (void)signal_wait(io, &ended, until_ns); /* a timeout is as good as a change */
    for (unsigned i = 0; i < count; i++) {
        if (watches[i].fiber != NULL)
            io_cancel(io, watches[i].fiber);
    }
    fiber_group_wait(io, &group);
    for (unsigned i = 0; i < count; i++)
        TRY(watches[i].result);
    return OK;
}
