/* A link on this host; see worker.h. */
#include "worker.h"

#include "base/compare.h"
#include "base/log.h"
#include "gateway/replication_identity.h"
#include "gateway/replication_setup.h"
#include "runtime/deadline.h"
#include "s3_continuity.h"

enum {
    HEARTBEAT_MS = 5000,
    HEARTBEAT_MS_PER_LINK = 50, /* many links to one endpoint share 20 heartbeats a second */
    BACKOFF_MS_MIN = 250,
    IDLE_BACKOFF_MS_MAX = 5 * 60 * 1000,
    METADATA_TIMEOUT_MS = 5000,
    LINK_SENDS_MAX = 32,
    USUAL_SENDS_MAX = 64, /* of small items, to one endpoint */
    WINDOW_BYTES = 4 << 20,
    /* Of the host's body memory. A connection needs about a tenth of this, and each has its own
     * copy of the system's authorities. */
    BUDGET_PER_SEND = 2 << 20,
    BUDGET_PER_SEND_WITH_AUTHORITIES = 8 << 20,
    LINK_LARGE_SENDS_MAX = 8,
    RESERVED_LARGE_SENDS = 8, /* of an endpoint, for links that have none */
    HOST_SENDS_MAX = 256,     /* beyond this, a link has one send of each size */
    /* Under a rate limit, more connections would only make each too slow for the target. */
    SEND_RATE_MIN = 32 << 10,
    HOST_RATE_MIN = 8 << 10,
    MISSING_INCARNATION = 1, /* of a bucket that does not exist */
};

/* --- life cycle --- */

static bool connects_alike(const struct replication_target *a, const struct replication_target *b)
{
    return a->kind == b->kind && replication_target_is_same(a, b) &&
           strcmp(a->region, b->region) == 0 && slice_equal(a->ca, b->ca) &&
           slice_equal(a->credentials, b->credentials);
}

static bool matches(const struct active_link *link, const struct replication_link *configured,
                    struct replication_target *out_target)
{
    *out_target = (struct replication_target){0};
    if (link->id != configured->id || link->is_site != configured->is_site)
        return false;
    (void)replication_target_decode(configured->target, out_target); /* or it stays zero */
    return connects_alike(&link->target, out_target);
}

struct active_link *active_link_find(struct io *io, struct replicator *replicator,
                                     uint64_t bucket_id, const struct replication_link *configured)
{
    struct replication_target target;
    LIST_EACH(struct active_link, link, &replicator->links, node)
    {
        if (link->bucket_id == bucket_id && matches(link, configured, &target))
            return link;
    }
    struct active_link *link = mem_new(struct active_link);
    link->bucket_id = bucket_id;
    link->id = configured->id;
    link->is_site = configured->is_site;
    link->encoded.max = META_BUCKET_CONFIG_BYTES_MAX;
    bytes_append(&link->encoded, configured->target);
    (void)replication_target_decode(bytes_slice(&link->encoded), &link->target); /* likewise */
    link->service = sender_service(replicator->gateway->options.remote_transport, &link->target,
                                   &link->credentials);
    link->endpoint = endpoint_ref(io, replicator, &link->target);
    list_init(&link->queues);
    list_init(&link->sends);
    list_push_back(&replicator->links, &link->node);
    return link;
}

void active_link_free_if_unused(struct active_link *link)
{
    if (!list_empty(&link->queues))
        return;
    assert(list_empty(&link->sends));
    list_remove(&link->endpoint->replicator->links, &link->node);
    endpoint_unref(link->endpoint);
    replication_credentials_deinit(&link->credentials);
    bytes_deinit(&link->encoded);
    mem_free(link);
}

bool active_link_configure(struct active_link *link, const struct replication_link *configured,
                           uint32_t host_count)
{
    struct replication_target target;
    if (!matches(link, configured, &target))
        return false;
    uint64_t share = target.bytes_per_second / host_count;
    link->target.is_paused = target.is_paused;
    link->pace.bytes_per_second =
        target.bytes_per_second == 0 || share > HOST_RATE_MIN ? share : HOST_RATE_MIN;
    return true;
}

/* --- connections --- */

/* A connection carries one version per round trip, so tiny ones need many to fill a long line.
 * They count separately, so that they take nothing from other links, and grow with the
 * confirmations, as in the slow start of TCP. */
bool active_link_may_widen(const struct active_link *link)
{
    const struct endpoint *endpoint = link->endpoint;
    size_t budget = endpoint->https && endpoint->trust == NULL ? BUDGET_PER_SEND_WITH_AUTHORITIES
                                                               : BUDGET_PER_SEND;
    return link->target.kind == REPLICATION_TO_SHALE && link->pace.bytes_per_second == 0 &&
           link->wide_sends < link->confirmed && link->running_small_bytes < WINDOW_BYTES &&
           link->running[false] * endpoint->turn_count < ENDPOINT_SENDS_MAX &&
           endpoint->wide_sends < ENDPOINT_SENDS_MAX - USUAL_SENDS_MAX &&
           endpoint->replicator->wide_sends <
               endpoint->replicator->gateway->options.body_budget_bytes / budget;
}

bool active_link_may_send(const struct active_link *link, bool is_large)
{
    const struct endpoint *endpoint = link->endpoint;
    uint32_t running = link->running[is_large] - (is_large ? 0 : link->wide_sends);
    if (is_large ? endpoint->sends[true] >= ENDPOINT_LARGE_SENDS_MAX
                 : endpoint->sends[false] - endpoint->wide_sends >= USUAL_SENDS_MAX)
        return false;
    if (running == 0)
        return true;
    uint64_t rate = link->pace.bytes_per_second;
    if (endpoint->replicator->send_count - endpoint->replicator->wide_sends >= HOST_SENDS_MAX ||
        (rate != 0 && running >= rate / SEND_RATE_MIN))
        return false;
    if (is_large)
        return running < LINK_LARGE_SENDS_MAX &&
               endpoint->sends[true] < ENDPOINT_LARGE_SENDS_MAX - RESERVED_LARGE_SENDS;
    /* The queues that have a turn share the endpoint. */
    return running < LINK_SENDS_MAX && running * endpoint->turn_count < USUAL_SENDS_MAX;
}

/* --- heartbeats --- */

static uint64_t heartbeat_ms(const struct active_link *link)
{
    uint64_t shared_ms = (uint64_t)link->endpoint->link_count * HEARTBEAT_MS_PER_LINK;
    return shared_ms > HEARTBEAT_MS ? shared_ms : HEARTBEAT_MS;
}

void active_link_doubt(struct io *io, struct active_link *link)
{
    link->is_usable = false;
    link->is_idle = false;
    link->confirmed = 0;
    link->probe_ns = MIN(link->probe_ns, io_now_ns(io) + BACKOFF_MS_MIN * IO_NS_PER_MS);
}

uint64_t active_link_probe_ns(const struct active_link *link)
{
    return link->is_idle ? MAX(link->probe_ns, link->idle_probe_ns) : link->probe_ns;
}

void active_link_prepare_send(struct io *io, struct active_link *link)
{
    if (link->is_idle && io_now_ns(io) > link->probe_ns + heartbeat_ms(link) * IO_NS_PER_MS)
        active_link_doubt(io, link);
}

static enum err find_origin(struct io *io, struct active_link *link)
{
    struct replicator *replicator = link->endpoint->replicator;
    struct gateway *gateway = replicator->gateway;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + METADATA_TIMEOUT_MS * IO_NS_PER_MS);
    enum err err = OK;
    if (link->bucket.id == 0)
        err = meta_bucket_of_id(io, gateway->options.meta, replicator->names, link->bucket_id,
                                &link->bucket);
    if (link->is_site) /* the cached name can be that of a hidden bucket that has returned */
        memcpy(link->bucket.name, link->target.bucket, sizeof link->bucket.name);
    if (err == OK)
        err = replication_peer_find(io, gateway, &link->bucket, &link->origin);
    (void)io_set_deadline(io, former_ns);
    return link->origin.incarnation != 0 ? OK : err; /* an old one only causes echoes */
}

static struct explanation check_settings(struct active_link *link)
{
    const struct endpoint *endpoint = link->endpoint;
    if (link->target.kind == 0 || (link->target.ca.bytes > 0 && endpoint->trust == NULL))
        return explanation_of("this host cannot read the settings of the target; upgrade it, or "
                              "remove the target and add it again");
    if (link->credentials.secret_key[0] == '\0' &&
        replication_credentials_open(endpoint->replicator->gateway->options.meta, &link->target,
                                     &link->credentials) != OK)
        return explanation_of("the key that sealed the credentials is lost; store them again with "
                              "`shale admin replication set --new-credentials`");
    return (struct explanation){0};
}

static struct explanation check_heartbeat(const struct active_link *link,
                                          const struct heartbeat *heartbeat)
{
    const char *bucket = link->target.bucket;
    if (heartbeat->peer.id == link->origin.id)
        return explanation_of(
            "the target's address now leads to this bucket itself; correct its DNS name or proxy");
    if (heartbeat->peer.incarnation == 0 && link->is_site) {
        /* The sites differ for a moment whenever a bucket is created or deleted. */
        struct explanation error = explanation_of(
            "the other site has no bucket %s; see `shale admin site status`", bucket);
        error.is_routine = true;
        return error;
    }
    return link->is_site ? (struct explanation){0} : explanation_of_bucket(heartbeat, bucket);
}

static bool is_logged(const struct explanation *error)
{
    return error->text[0] != '\0' && !error->is_routine;
}

/* Prefers one whose range has recorded another incarnation. */
static const struct link_queue *choose_queue(struct active_link *link, uint64_t incarnation)
{
    const struct link_queue *chosen = NULL;
    LIST_EACH(struct link_queue, queue, &link->queues, node)
    {
        uint64_t recorded = queue->state.peer.incarnation;
        if (chosen == NULL || (recorded != 0 && recorded != incarnation))
            chosen = queue;
    }
    assert(chosen != NULL);
    return chosen;
}

/* Of a bucket at another S3 service. Sets link->redated, unless it returns an error. */
static struct explanation check_continuity(struct io *io, struct active_link *link,
                                           struct remote *remote, const struct heartbeat *heartbeat)
{
    struct gateway *gateway = link->endpoint->replicator->gateway;
    const struct link_queue *queue = choose_queue(link, heartbeat->peer.incarnation);
    struct link_report state = queue->state; /* the queue can end during a request */
    AUTO_VALUE(bytes) encoded = {.max = META_BUCKET_CONFIG_BYTES_MAX};
    bytes_append(&encoded, bytes_slice(&queue->bucket->config->bytes));
    struct replication_config config;
    enum err decoded = replication_config_decode(bytes_slice(&encoded), &config);
    assert(decoded == OK); /* the queue was made from it */
    struct continuity_query query = {gateway, remote, &link->target, link->bucket_id,
                                     &config, &state, heartbeat};
    enum continuity continuity = CONTINUITY_SAME;
    struct explanation error = {0};
    if (s3_continuity_find(io, &query, &continuity, &error) != OK)
        return error;
    link->redated = continuity == CONTINUITY_REDATED ? state.peer.incarnation : 0;
    if (continuity != CONTINUITY_LOST || state.peer.incarnation != heartbeat->peer.incarnation)
        return error; /* a new incarnation begins the pass by itself */
    AUTO_VALUE(bytes) cause = {.max = REPLICATION_ERROR_BYTES_MAX};
    if (WITH_DETACHED_TIMEOUT(io, METADATA_TIMEOUT_MS * IO_NS_PER_MS,
                              replication_resync(io, gateway, slice_of_text(link->bucket.name),
                                                 link->target.id, &cause)) == OK)
        return error;
    return explanation_of("the target bucket is empty, and cannot be filled again yet: %.*s",
                          SLICE_PRINT(bytes_slice(&cause)));
}

static struct explanation ask_target(struct io *io, struct active_link *link)
{
    struct endpoint *endpoint = link->endpoint;
    bool is_down = endpoint->error.text[0] != '\0';
    if (is_down && (endpoint->is_probing || io_now_ns(io) < endpoint->probe_ns)) {
        link->knows_peer = false;
        return endpoint->error;
    }
    struct heartbeat heartbeat;
    struct explanation error = {0};
    struct remote *remote = endpoint_take(endpoint, &link->service);
    endpoint->is_probing |= is_down;
    enum err err = sender_probe(io, remote, &link->target, slice_of(NULL, 0), &heartbeat, &error);
    endpoint->is_probing &= !is_down;
    if (remote->status != 0) {
        endpoint->error = (struct explanation){0};
        endpoint->backoff_ms = 0;
    } else if (err == ERR_IO && !io_canceled(io)) {
        endpoint->error = error;
        endpoint->probe_ns =
            backoff_next_ns(io, &endpoint->backoff_ms, BACKOFF_MS_MIN, HEARTBEAT_MS);
    }
    if (err == OK && heartbeat.peer.incarnation == 0) {
        link->redated = 0;
    } else if (err == OK && link->target.kind == REPLICATION_TO_S3) {
        error = check_continuity(io, link, remote, &heartbeat);
        err = error.text[0] != '\0' ? ERR_IO : OK;
    }
    endpoint_give(io, endpoint, remote);
    if (err == OK)
        error = check_heartbeat(link, &heartbeat);
    /* A pass would hide which versions a bucket that the other site has deleted had not sent. */
    link->knows_peer = err == OK && heartbeat.peer.id != link->origin.id &&
                       (heartbeat.peer.incarnation != 0 || !link->is_site);
    if (link->knows_peer) {
        link->peer = heartbeat.peer;
        if (link->peer.incarnation == 0) /* what it had confirmed is lost, so a pass begins */
            link->peer.incarnation = MISSING_INCARNATION;
    }
    if (is_logged(&error))
        endpoint->replicator->totals.link_failures++;
    return error;
}

/* A link that cannot send its backlog keeps asking, so that it continues soon. */
static void begin_idling(struct io *io, struct active_link *link, bool fails)
{
    link->is_idle = true;
    link->idle_probe_ns = io_now_ns(io) + IDLE_HEARTBEAT_MS * IO_NS_PER_MS;
    if (fails)
        link->idle_probe_ns =
            backoff_next_ns(io, &link->idle_backoff_ms, BACKOFF_MS_MIN, IDLE_BACKOFF_MS_MAX);
    else
        link->idle_backoff_ms = 0;
    LIST_EACH(struct link_queue, queue, &link->queues, node)
    {
        queue->has_new_contact = !fails;
        link->is_idle &= !fails || queue->state.oldest_ms == UINT64_MAX;
    }
}

static void take_outcome(struct io *io, struct active_link *link, struct explanation error)
{
    bool fails = error.text[0] != '\0';
    if (is_logged(&error) && !is_logged(&link->error))
        log_warn("replication: cannot use a target; retrying with backoff bucket=%s target=%s "
                 "cause=\"%s\"",
                 link->bucket.name, link->target.id, error.text);
    if (!fails && is_logged(&link->error))
        log_info("replication: a target is usable again bucket=%s target=%s", link->bucket.name,
                 link->target.id);
    link->error = error;
    link->has_probed = true;
    link->is_usable = !fails;
    if (link->target.kind == REPLICATION_TO_S3)
        begin_idling(io, link, fails);
    if (fails) {
        link->probe_ns = backoff_next_ns(io, &link->backoff_ms, BACKOFF_MS_MIN, heartbeat_ms(link));
    } else {
        link->backoff_ms = 0;
        link->probe_ns = io_now_ns(io) + heartbeat_ms(link) * IO_NS_PER_MS;
    }
}

bool active_link_probe(struct io *io, struct active_link *link)
{
    bool was_down = link->endpoint->error.text[0] != '\0';
    link->is_probing = true;
    if (list_empty(&link->sends))
        link->confirmed = 0;
    if (find_origin(io, link) != OK) {
        link->probe_ns = backoff_next_ns(io, &link->backoff_ms, BACKOFF_MS_MIN, heartbeat_ms(link));
    } else {
        struct explanation error = check_settings(link);
        if (error.text[0] == '\0')
            error = ask_target(io, link);
        if (!io_canceled(io))
            take_outcome(io, link, error);
    }
    link->is_probing = false;
    return was_down && link->endpoint->error.text[0] == '\0';
}
