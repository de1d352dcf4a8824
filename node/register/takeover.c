/* See takeover.h. */
#include "takeover.h"

#include "acceptor_service.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/offline.h"
#include "register_drives.h"
#include "runtime/sync.h"
#include "succession.h"

#include <inttypes.h>
#include <stdio.h>

enum { ADDRESSES_MAX = 2 * CLUSTER_HOSTS_MAX, RETRY_MS = 200 };
#define CALL_NS (2 * IO_NS_PER_S)
#define LOG_AFTER_NS (2 * IO_NS_PER_S)
#define LOG_INTERVAL_NS (30 * IO_NS_PER_S)

/* Addresses may have changed since the member table was written, so each is asked who it is. */
struct address {
    struct takeover *takeover;
    char text[HOST_ADDRESS_BYTES_MAX];
    uint64_t former_host; /* that responded in the round before */
    struct rpc_peer *peer;
    uint64_t host; /* that responded there last; 0: none did */
};

struct takeover {
    const struct takeover_options *options;
    struct cluster *cluster;
    struct acceptor_service *service;
    struct proposer *proposer;
    struct register_info info; /* the newest that any host knows of */
    struct succession succession;
    uint32_t address_count;
    struct address addresses[ADDRESSES_MAX];
};

bool takeover_is_due(struct io *io, const struct takeover_options *options)
{
    const struct register_file *file = options->file;
    const struct meta_fork *fork = &options->incarnation->lineage[0];
    if (file->info.id == 0 || file->is_reset || options->incarnation->number == 0 ||
        file->info.value.incarnation == fork->id)
        return false;
    for (uint32_t i = 0; i < options->directory_count; i++) {
        AUTO_STRING path = mem_format("%s/meta", options->directories[i]);
        struct meta_offline_log log;
        /* Nobody leads in the term of a recovery, so any election has left it. */
        if (meta_offline_check(io, path, &log) == OK && log.last_term == fork->term)
            return true;
    }
    return false;
}

/* --- finding the acceptors --- */

static void add_address(struct io *io, struct takeover *takeover, const char *text)
{
    bool is_known = strcmp(text, takeover->options->list->own_address) == 0;
    for (uint32_t i = 0; i < takeover->address_count; i++)
        is_known |= strcmp(text, takeover->addresses[i].text) == 0;
    if (is_known)
        return;
    struct address *address = &takeover->addresses[takeover->address_count++];
    address->takeover = takeover;
    (void)snprintf(address->text, sizeof address->text, "%s", text); /* it fits */
    address->peer = rpc_peer_new(io, cluster_rpc(takeover->cluster), address->text);
}

static void ask_fiber(struct io *io, void *argument)
{
    struct address *address = argument;
    struct takeover *takeover = address->takeover;
    struct register_info *newest = &takeover->info;
    struct register_file file;
    (void)io_set_deadline(io, io_now_ns(io) + CALL_NS);
    if (acceptor_service_ask_file(io, address->peer, &address->host, &file) != OK ||
        memcmp(file.cluster_id, takeover->options->file->cluster_id, sizeof file.cluster_id) != 0) {
        address->host = 0;
        return;
    }
    if (file.info.id == newest->id ? file.info.value.sequence > newest->value.sequence
                                   : file.info.id != 0 && file.info.generation > newest->generation)
        *newest = file.info;
}

/* This host may have been offline while the acceptors changed. */
static void ask_addresses(struct io *io, struct takeover *takeover)
{
    struct fiber_group asking;
    fiber_group_init(&asking);
    takeover->info.value = takeover->succession.known;
    for (uint32_t i = 0; i < takeover->address_count; i++)
        (void)fiber_group_spawn(io, &asking, ask_fiber, &takeover->addresses[i]); /* next time */
    fiber_group_wait(io, &asking);
    takeover->succession.known = takeover->info.value;
}

static struct rpc_peer *find_peer(const struct takeover *takeover, uint64_t host)
{
    for (uint32_t i = 0; i < takeover->address_count; i++) {
        if (takeover->addresses[i].host == host)
            return takeover->addresses[i].peer;
    }
    return NULL;
}

static enum err call(struct io *io, void *context, uint64_t host,
                     const struct register_request *request, struct register_response *out_response)
{
    struct takeover *takeover = context;
    bool is_own = host == takeover->options->host;
    struct rpc_peer *peer = is_own ? NULL : find_peer(takeover, host);
    if (!is_own && peer == NULL)
        return ERR_CLOSED;
    return acceptor_service_call(io, takeover->service, peer, request, out_response);
}

/* --- messages --- */

static void log_no_quorum(const struct takeover *takeover)
{
    const struct acceptor_set *acceptors = &takeover->succession.known.acceptors;
    const struct members *members = cluster_members(takeover->cluster);
    AUTO_VALUE(bytes) missing = {.max = (size_t)REGISTER_ACCEPTORS_MAX * HOST_ADDRESS_BYTES_MAX};
    for (uint32_t i = 0; i < members->count; i++) {
        uint64_t host = members->of[i].node_id;
        if (acceptor_set_find_host(acceptors, host) != NULL && host != takeover->options->host &&
            find_peer(takeover, host) == NULL)
            bytes_append_format(&missing, "%s%s", missing.bytes > 0 ? "," : "",
                                members->of[i].address);
    }
    log_error(
        "register: cannot complete the recovery without a majority of the acceptors; start "
        "their hosts. If those are gone for good or have lost their drives, stop this server, "
        "run `shale meta reset-register DIR...` and start it again acceptors=%" PRIu32
        " unreachable=%.*s",
        acceptors->count, SLICE_PRINT(bytes_slice(&missing)));
}

static enum err refuse(const struct takeover *takeover, enum err err)
{
    if (err == ERR_EXISTS)
        log_error(
            "register: cannot start: another recovery has taken over the cluster, and this "
            "one has acknowledged nothing; run `shale meta set-aside DIR...` on this host, "
            "and start it again to join. If that recovery's metadata is lost for good, keep "
            "this replica and run `shale meta reset-register DIR...` instead recovery=%016" PRIx64
            " own_recovery=%016" PRIx64,
            takeover->succession.known.incarnation, takeover->succession.incarnation);
    else
        log_error("register: cannot fence this recovery: the cluster has given up its register; "
                  "make sure that the missing hosts stay off, run `shale meta reset-register "
                  "DIR...` and start the server again");
    return ERR_MISMATCH;
}

/* --- the takeover --- */

static enum err wait_for_leases(struct io *io, const struct takeover *takeover)
{
    const struct takeover_options *options = takeover->options;
    options->begin_step(options->context, "waiting for the leases of the old metadata to end");
    log_info("register: sealed the old metadata; waiting for its leases to end seconds=%" PRIu64,
             REGISTER_WAIT_NS / IO_NS_PER_S);
    return io_sleep_until(io, takeover->succession.wait_end_ns);
}

/* I430: a recovered copy must not fence the cluster of a running original. Each host can object
 * before it is asked for a vote, also one that was unreachable at first. */
static enum err claim(struct io *io, struct takeover *takeover)
{
    bool is_due = false;
    for (uint32_t i = 0; i < takeover->address_count; i++) {
        struct address *address = &takeover->addresses[i];
        is_due |= address->host != 0 && address->host != address->former_host;
        address->former_host = address->host;
    }
    return is_due ? cluster_claim(io, takeover->cluster, takeover->options->host) : OK;
}

static enum err take_over(struct io *io, struct takeover *takeover)
{
    const struct takeover_options *options = takeover->options;
    uint64_t log_ns = io_now_ns(io) + LOG_AFTER_NS;
    for (;;) {
        options->begin_step(options->context, "waiting for a majority of the register's acceptors, "
                                              "which must fence the old metadata");
        ask_addresses(io, takeover);
        TRY(claim(io, takeover));
        enum err err = succession_step(io, &takeover->succession, takeover->proposer);
        if (err == OK || err == ERR_CANCELED)
            return err;
        if (err == ERR_EXISTS || err == ERR_STALE)
            return refuse(takeover, err);
        if (err == ERR_CLOSED && io_now_ns(io) >= log_ns) {
            log_no_quorum(takeover);
            log_ns = io_now_ns(io) + LOG_INTERVAL_NS;
        }
        TRY(err == ERR_WOULD_BLOCK ? wait_for_leases(io, takeover) : io_sleep_ms(io, RETRY_MS));
    }
}

static enum err record_victory(struct io *io, const struct takeover *takeover)
{
    const struct takeover_options *options = takeover->options;
    options->file->info = takeover->info;
    options->file->info.value = takeover->succession.known;
    enum err err =
        register_drives_store(io, options->directories, options->directory_count, options->file);
    if (err == OK)
        log_info("register: this recovery has taken over, and the old metadata is fenced "
                 "incarnation=%" PRIu64,
                 options->incarnation->number);
    else
        log_error("register: cannot record the takeover on any drive: %s", err_text(err));
    return err;
}

enum err takeover_run(struct io *io, const struct takeover_options *options,
                      struct cluster *cluster)
{
    struct takeover *takeover = mem_new(struct takeover);
    takeover->options = options;
    takeover->cluster = cluster;
    takeover->info = options->file->info;
    struct succession *succession = &takeover->succession;
    *succession = succession_of(options->incarnation);
    succession->known = takeover->info.value;
    /* The operator may have set aside what this host last ran under, in order to restore again. */
    succession->predecessors[succession->predecessor_count++] = succession->known.incarnation;
    takeover->service = acceptor_service_new(io, cluster, options->host, options->file);
    takeover->proposer =
        proposer_new(io, (struct register_transport){.call = call, .context = takeover});
    for (uint32_t i = 0; i < options->list->count; i++)
        add_address(io, takeover, options->list->hosts[i]);
    for (uint32_t i = 0; i < cluster_members(cluster)->count; i++)
        add_address(io, takeover, cluster_members(cluster)->of[i].address);
    acceptor_service_load(io, takeover->service, options->directories, options->directory_count);

    enum err err = take_over(io, takeover);
    if (err == OK)
        err = record_victory(io, takeover);

    proposer_free(io, takeover->proposer);
    for (uint32_t i = 0; i < takeover->address_count; i++)
        rpc_peer_free(io, takeover->addresses[i].peer);
    cluster_free(io, cluster);
    acceptor_service_free(takeover->service);
    mem_free(takeover);
    return err;
}
