/* See job_news.h. */
#include "job_news.h"

#include "job_wire.h"
#include "peer.h"
#include "repair.h"
#include "worker.h"

#define SEND_NS (2 * IO_NS_PER_S)

struct news {
    struct storage *storage;
    uint64_t host;
};

static void send_fiber(struct io *io, void *argument)
{
    struct news news = *(const struct news *)argument; /* the spawner's */
    AUTO_VALUE(rpc_answer) answer = {0};
    struct rpc_request request = {.kind = WIRE_JOB_NEWS, .class = RPC_CONSENSUS};
    (void)io_set_deadline(io, io_now_ns(io) + SEND_NS);
    (void)peer_ask(io, news.storage, news.host, &request, &answer); /* only a hint */
}

void job_news_send(struct io *io, struct storage *storage, uint64_t host)
{
    struct news news = {storage, host};
    if (host == 0 || atomic_load(&storage->stopping))
        return;
    if (host == storage->identity.node_id)
        worker_refresh(io, storage);
    else
        (void)fiber_group_spawn(io, &storage->background, send_fiber, &news); /* only a hint */
}

struct recipients {
    uint32_t count;
    uint64_t hosts[2 * META_SHARDS_MAX];
};

static void add_host_of(const struct storage *storage, const struct drive_id *drive,
                        struct recipients *recipients)
{
    const struct target *target = targets_find(storage, drive);
    if (!target_is_ok(target))
        return;
    uint64_t host = target->host != 0 ? target->host : storage->identity.node_id;
    for (uint32_t i = 0; i < recipients->count; i++) {
        if (recipients->hosts[i] == host)
            return;
    }
    recipients->hosts[recipients->count++] = host;
}

void job_news_send_all(struct io *io, struct storage *storage, const struct volume *row)
{
    struct recipients recipients = {0};
    for (unsigned slot = 0; slot < (unsigned)row->data_shards + row->parity_shards; slot++) {
        add_host_of(storage, &row->slots[slot], &recipients);
        if ((row->repair.slots >> slot & 1) != 0)
            add_host_of(storage, &row->repair.drives[slot], &recipients);
    }
    for (uint32_t i = 0; i < recipients.count; i++)
        job_news_send(io, storage, recipients.hosts[i]);
}
