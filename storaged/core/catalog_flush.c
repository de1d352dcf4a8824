/* Having hosts store the catalog now (I118); see storaged/catalog.h and catalog_writer.h. */
#include "storaged/catalog.h"

#include "catalog_writer.h"
#include "peer.h"
#include "runtime/deadline.h"

enum {
    LOOK_MS = 100,
    GRACE_MS = 3000, /* the wait for a minority */
    WAIT_MS = 15000, /* longer than it takes to notice that a drive hangs */
};

struct flush {
    struct storage *storage;
    uint64_t only; /* a node id; 0: the online hosts */
    struct flush_host {
        uint64_t id;         /* 0: this one */
        struct fiber *asker; /* while it runs */
        enum { HOST_PENDING, HOST_STORED, HOST_UNABLE } state;
    } hosts[META_HOSTS_MAX];
    uint32_t count, asked;
    struct signal responded;
    enum err err;
};

/* NULL: there are too many. */
static struct flush_host *find_or_add_host(struct flush *flush, uint64_t id)
{
    for (uint32_t i = 0; i < flush->count; i++) {
        if (flush->hosts[i].id == id)
            return &flush->hosts[i];
    }
    if (flush->count == META_HOSTS_MAX)
        return NULL;
    flush->hosts[flush->count].id = id;
    return &flush->hosts[flush->count++];
}

/* The drives that are online now, by the state of their hosts. */
static void count_drives(struct flush *flush, uint32_t *stored, uint32_t *pending)
{
    struct storage *storage = flush->storage;
    struct target *const *targets = storage->targets;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct flush_host *host =
            target_is_ok(targets[i]) ? find_or_add_host(flush, targets[i]->host) : NULL;
        *stored += host != NULL && host->state == HOST_STORED;
        *pending += host != NULL && host->state == HOST_PENDING;
    }
}

/* `host` 0: this one. */
static enum err ask_host(struct io *io, struct storage *storage, uint64_t host)
{
    struct rpc_request request = {.kind = WIRE_CATALOG, .class = RPC_CONSENSUS};
    AUTO_VALUE(rpc_answer) answer = {0};
    return host == 0 || host == storage->identity.node_id
               ? catalog_catch_up(io, storage)
               : peer_ask(io, storage, host, &request, &answer);
}

static void ask_next_host(struct io *io, void *argument)
{
    struct flush *flush = argument;
    struct flush_host *host = &flush->hosts[flush->asked++];
    host->asker = io_self(io);
    (void)io_set_deadline(io, io_now_ns(io) + WAIT_MS * IO_NS_PER_MS); /* of this fiber only */
    do {
        enum err err = ask_host(io, flush->storage, host->id);
        bool is_unable = err == ERR_NO_SPACE || err == ERR_LIMIT;
        host->state = err == OK ? HOST_STORED : is_unable ? HOST_UNABLE : HOST_PENDING;
    } while (host->state == HOST_PENDING && io_sleep_ms(io, LOOK_MS) == OK);
    host->asker = NULL;
    signal_wake_all(io, &flush->responded);
}

static enum err await_hosts(struct io *io, struct flush *flush, struct fiber_group *askers)
{
    for (uint64_t begun_ns = io_now_ns(io);
         !io_canceled(io) && !atomic_load(&flush->storage->stopping);) {
        uint64_t waited_ms = (io_now_ns(io) - begun_ns) / IO_NS_PER_MS;
        uint32_t stored = 0;
        uint32_t pending = 0;
        count_drives(flush, &stored, &pending);
        if (pending == 0 || (stored > pending && waited_ms >= GRACE_MS))
            return OK;
        if (waited_ms >= WAIT_MS)
            return FAIL(ERR_BUSY, "too few hosts have stored the catalog");
        if (flush->asked == flush->count)
            (void)signal_wait(io, &flush->responded,
                              io_now_ns(io) + LOOK_MS * IO_NS_PER_MS); /* or look again */
        while (flush->asked < flush->count)
            TRY(fiber_group_spawn(io, askers, ask_next_host, flush));
    }
    return ERR_CANCELED;
}

static void flush_at_home(struct io *io, void *argument)
{
    struct flush *flush = argument;
    if (flush->only != 0) {
        flush->err = WITH_DETACHED_TIMEOUT(io, GRACE_MS * IO_NS_PER_MS,
                                           ask_host(io, flush->storage, flush->only));
        return;
    }
    struct fiber_group askers;
    fiber_group_init(&askers);
    signal_init(&flush->responded);
    flush->err = await_hosts(io, flush, &askers);
    for (uint32_t i = 0; i < flush->asked; i++) {
        if (flush->hosts[i].asker != NULL)
            io_cancel(io, flush->hosts[i].asker);
    }
    fiber_group_wait(io, &askers);
}

enum err catalog_flush(struct io *io, void *storage, uint64_t host)
{
    struct flush flush = {.storage = storage, .only = host};
    io_call(io, flush.storage->home, flush_at_home, &flush);
    return flush.err;
}
