/* See minio_scrape.h. */
#include "minio_scrape.h"

#include "base/mem.h"
#include "gateway/scrape_token.h"
#include "minio_series.h"
#include "runtime/deadline.h"
#include "runtime/sync.h"

#include <stdatomic.h>

enum { TEXT_BYTES_MAX = 4 << 20, SCRAPES_MAX = 8 };
#define AUTHORIZATION_TIMEOUT_NS (5 * IO_NS_PER_S)
/* Rendering calls every host, which anonymous clients must not be able to cause at any rate. */
#define CACHE_NS IO_NS_PER_S

struct minio_scrape {
    bool is_public;
    _Atomic uint32_t scrape_count;
    struct fiber_mutex mutex; /* of the following, on reactor 0 */
    struct bytes text;
    uint64_t valid_until_ns;
};

struct minio_scrape *minio_scrape_new(bool is_public)
{
    struct minio_scrape *scrape = mem_new(struct minio_scrape);
    scrape->is_public = is_public;
    fiber_mutex_init(&scrape->mutex);
    return scrape;
}

void minio_scrape_free(struct minio_scrape *scrape)
{
    if (scrape == NULL)
        return;
    bytes_deinit(&scrape->text);
    mem_free(scrape);
}

struct reading {
    struct minio_scrape *scrape;
    struct node *node;
    struct bytes *out; /* stays empty after a failure */
};

static void read_series(struct io *io, void *argument)
{
    const struct reading *reading = argument;
    struct minio_scrape *scrape = reading->scrape;
    if (fiber_mutex_lock(io, &scrape->mutex) != OK)
        return;
    if (io_now_ns(io) >= scrape->valid_until_ns) {
        bytes_deinit(&scrape->text);
        scrape->text = (struct bytes){.max = TEXT_BYTES_MAX};
        minio_series_render(io, reading->node, &scrape->text);
        scrape->valid_until_ns = io_now_ns(io) + CACHE_NS;
    }
    if (!scrape->text.overflow)
        bytes_append(reading->out, bytes_slice(&scrape->text));
    fiber_mutex_unlock(io, &scrape->mutex);
}

static void respond(struct io *io, struct exchange *exchange, unsigned status, struct slice text)
{
    exchange_header_text(exchange, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    exchange_header_text(exchange, "Cache-Control", "no-store");
    (void)exchange_respond(io, exchange, status, text); /* the client left */
}

static void send_series(struct io *io, struct minio_scrape *scrape, struct node *node,
                        struct exchange *exchange)
{
    AUTO_VALUE(bytes) text = {.max = TEXT_BYTES_MAX};
    if (atomic_fetch_add(&scrape->scrape_count, 1) < SCRAPES_MAX)
        io_call(io, io_reactor(io, 0), read_series, &(struct reading){scrape, node, &text});
    if (text.bytes > 0)
        respond(io, exchange, 200, bytes_slice(&text));
    else
        respond(io, exchange, 503,
                SLICE_LITERAL("cannot collect the metrics: there are too many scrapes or series; "
                              "scrape /metrics on the admin listener\n"));
    atomic_fetch_sub(&scrape->scrape_count, 1);
}

static enum s3_error authorize(struct io *io, struct node *node, const struct exchange *exchange)
{
    SCOPED_TIMEOUT(io, AUTHORIZATION_TIMEOUT_NS);
    return scrape_token_authorize(io, node_gateway(node), exchange);
}

static bool is_scrape(const struct exchange *exchange)
{
    if (!slice_equal_text(exchange->head.target, "/minio/v2/metrics/cluster") ||
        !(slice_equal_text(exchange->head.method, "GET") || exchange_is_head(exchange)))
        return false;
    const struct s3_header *header = s3_head_find(&exchange->head, "authorization");
    return header == NULL || !(slice_starts_with(header->value, SLICE_LITERAL("AWS")) ||
                               slice_starts_with(header->value, SLICE_LITERAL("GOOG")));
}

bool minio_scrape_serve(struct io *io, struct minio_scrape *scrape, struct node *node,
                        struct exchange *exchange)
{
    if (!is_scrape(exchange))
        return false;
    enum s3_error error = scrape->is_public ? S3_OK : authorize(io, node, exchange);
    if (error == S3_OK)
        send_series(io, scrape, node, exchange);
    else if (s3_error_status(error) < 500)
        respond(io, exchange, 403,
                SLICE_LITERAL("access denied: this requires a token of `mc admin prometheus "
                              "generate`, for a key with admin:Prometheus\n"));
    else
        respond(io, exchange, 503,
                SLICE_LITERAL("cannot verify the token: the metadata is unavailable, or your "
                              "address has sent too many wrong credentials; try again\n"));
    return true;
}
