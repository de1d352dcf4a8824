/* Having hosts store the catalog now (I118); see storaged/catalog.h and catalog_writer.h. */
#include "storaged/catalog.h"

#include "base/mem.h"
#include "catalog_writer.h"
#include "meta/features.h"

struct flush {
    struct storage *storage;
    const struct volume_entry *entry; /* NULL: all hosts */
    uint64_t hosts[META_HOSTS_MAX];   /* 0: this one */
    uint32_t count, asked;
};

static void add_host_of(struct flush *flush, const struct target *target)
{
    if (!target_is_ok(target) || flush->count == META_HOSTS_MAX)
        return;
    for (uint32_t i = 0; i < flush->count; i++) {
        if (flush->hosts[i] == target->host)
            return;
    }
    flush->hosts[flush->count++] = target->host;
}

static void ask_next_host(struct io *io, void *argument)
{
    struct flush *flush = argument;
    const struct storage_peers *peers = &flush->storage->peers;
    uint64_t host = flush->hosts[flush->asked++];
    if (host == 0) {
        catalog_catch_up(io, flush->storage);
        return;
    }
    struct rpc_peer *peer = peers->find(io, peers->context, host);
    struct rpc_request request = {.kind = WIRE_CATALOG, .class = RPC_CONSENSUS};
    AUTO_VALUE(rpc_answer) answer = {0};
    (void)io_set_deadline(io, io_now_ns(io) + CATALOG_WAIT_NS);
    if (peer != NULL)
        (void)rpc_call(io, peer, &request, &answer); /* or the host catches up by itself */
}

static void flush_at_home(struct io *io, void *argument)
{
    struct flush *flush = argument;
    struct storage *storage = flush->storage;
    struct target *const *targets = flush->entry != NULL ? flush->entry->targets : storage->targets;
    uint32_t count = flush->entry != NULL ? META_SHARDS_MAX : atomic_load(&storage->target_count);
    for (uint32_t i = 0; i < count; i++)
        add_host_of(flush, targets[i]);
    struct fiber_group asking;
    fiber_group_init(&asking);
    for (uint32_t i = 0; i < flush->count; i++)
        (void)fiber_group_spawn(io, &asking, ask_next_host, flush); /* likewise */
    fiber_group_wait(io, &asking);
}

void catalog_flush_volume(struct io *io, struct storage *storage, const struct volume_entry *entry)
{
    uint32_t level = 0;
    struct flush flush = {.storage = storage, .entry = entry};
    if (meta_feature_level(io, storage->meta, &level) == OK && level >= FEATURE_LEVEL_11)
        io_call(io, storage->home, flush_at_home, &flush);
}

void catalog_flush(struct io *io, void *storage)
{
    catalog_flush_volume(io, storage, NULL);
}
