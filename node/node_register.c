/* See node_register.h and node/fencing.h. */
#include "node_register.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/voters.h"
#include "register_drives.h"
#include "storaged/format.h"
#include "takeover.h"

static_assert((int)NODE_ACCEPTORS_MAX == (int)REGISTER_ACCEPTORS_MAX);
enum { POLL_MS_MAX = 100 };
#define CALL_NS (3 * IO_NS_PER_S)

static enum err load_file(struct io *io, const char *const *directories, uint32_t count,
                          struct register_file *out_file, uint64_t *out_host)
{
    struct storage_identity identity;
    TRY(storage_identify(io, directories, count, &identity));
    *out_file = register_drives_load(io, directories, count, identity.cluster_id);
    *out_host = identity.node_id;
    return OK;
}

/* --- a stopped host --- */

uint32_t node_register_acceptor_count(struct io *io, const char *const *directories, uint32_t count)
{
    struct register_file file;
    uint64_t host = 0;
    if (load_file(io, directories, count, &file, &host) != OK || file.is_reset)
        return 0;
    return file.info.value.acceptors.count;
}

enum err node_register_reset(struct io *io, const char *const *directories, uint32_t count,
                             bool dry_run)
{
    struct register_file file;
    uint64_t host = 0;
    TRY(load_file(io, directories, count, &file, &host));
    if (file.serial == 0 &&
        !level_has(storage_stored_format_version(io, directories, count), FEATURE_REGISTER))
        return FAIL(ERR_NOT_FOUND, "no register below format version 10");
    file.is_reset = true;
    return dry_run ? OK : register_drives_store(io, directories, count, &file);
}

void node_register_withdraw_reset(struct io *io, const char *const *directories, uint32_t count)
{
    struct register_file file;
    uint64_t host = 0;
    if (count == 0 || load_file(io, directories, count, &file, &host) != OK || !file.is_reset)
        return;
    file.is_reset = false;
    enum err err = register_drives_store(io, directories, count, &file);
    if (err == OK)
        log_warn("register: not resetting the register, because a recovery has replaced this "
                 "host's metadata; repeat `shale meta reset-register` if it is still needed");
    else
        log_error("register: cannot withdraw an outdated reset of the register: %s", err_text(err));
}

/* --- starting --- */

struct drive_locks {
    struct file *of[STORAGE_DRIVES_MAX];
};

static void drive_locks_deinit(struct drive_locks *locks)
{
    for (uint32_t i = 0; i < STORAGE_DRIVES_MAX; i++)
        file_close(locks->of[i]);
}

/* The storage is not open yet, and `shale meta` must not change the drives meanwhile. */
static enum err lock_drives(struct io *io, const struct node_options *options,
                            struct drive_locks *locks)
{
    for (uint32_t i = 0; i < options->directory_count; i++) {
        AUTO_STRING path = mem_format("%s/superblock", options->directories[i]);
        if (io_open(io, path, FILE_WRITE, &locks->of[i]) != OK ||
            io_lock(io, locks->of[i]) != ERR_LOCKED)
            continue;
        log_error("node: cannot use %s: %s", options->directories[i], err_text(ERR_LOCKED));
        return ERR_LOCKED;
    }
    return OK;
}

static void begin_step(void *readiness, const char *step)
{
    readiness_begin_step(readiness, READINESS_WAITING, step);
}

enum err node_register_take_over(struct io *io, struct node_register *reg,
                                 const struct node_options *options, struct node_cluster *cluster,
                                 struct readiness *readiness)
{
    if (load_file(io, options->directories, options->directory_count, &reg->file, &reg->host) !=
            OK ||
        reg->file.info.id == 0)
        return OK; /* storage_open reports what is wrong with the drives */
    TRY(node_fence_load(io, cluster->fence, options, reg->file.cluster_id));
    struct takeover_options takeover = {.directories = options->directories,
                                        .directory_count = options->directory_count,
                                        .incarnation = &cluster->fence->own,
                                        .file = &reg->file,
                                        .host = reg->host,
                                        .list = options->cluster->hosts,
                                        .begin_step = begin_step,
                                        .context = readiness};
    if (!takeover_is_due(io, &takeover))
        return OK;
    AUTO_VALUE(drive_locks) locks = {0};
    struct cluster *anonymous = NULL;
    TRY(lock_drives(io, options, &locks));
    TRY(node_cluster_open_anonymous(io, options, cluster, reg->file.cluster_id, &anonymous));
    return takeover_run(io, &takeover, anonymous);
}

void node_register_open(struct io *io, struct node_register *reg,
                        const struct node_cluster *cluster, struct storage *storage)
{
    const struct storage_identity *identity = storage_identity_of(storage);
    uint64_t incarnation = cluster->fence->own.lineage[0].id;
    memcpy(reg->file.cluster_id, identity->cluster_id, sizeof reg->file.cluster_id);
    reg->host = identity->node_id;
    reg->service = acceptor_service_new(io, cluster->cluster, reg->host, &reg->file);
    acceptor_service_attach(reg->service, storage, incarnation);
    reg->lease = host_lease_new(
        io, &(struct host_lease_options){.cluster = cluster->cluster,
                                         .service = reg->service,
                                         .file = &reg->file,
                                         .incarnation = &cluster->fence->own,
                                         .is_superseded = &cluster->fence->superseded});
}

struct meta_lease_hook node_register_hook(const struct node_register *reg)
{
    return reg->lease != NULL ? host_lease_hook(reg->lease) : (struct meta_lease_hook){0};
}

enum err node_register_start(struct io *io, struct node_register *reg,
                             const struct node_cluster *cluster, struct meta_client *meta,
                             struct readiness *readiness)
{
    if (reg->lease == NULL)
        return OK;
    struct meta_group *group = atomic_load(&cluster->group);
    acceptor_service_follow_replica(reg->service, group);
    TRY(host_lease_start(io, reg->lease, cluster->storage, group, meta));
    for (uint64_t pause_ms = 1; !host_lease_is_held(io, reg->lease);
         pause_ms += pause_ms < POLL_MS_MAX) {
        const char *obstacle = node_register_obstacle(reg);
        readiness_begin_step(readiness, READINESS_WAITING,
                             obstacle != NULL ? obstacle
                                              : "waiting for the metadata leader's lease");
        TRY(io_sleep_ms(io, pause_ms));
    }
    return OK;
}

void node_register_allow_maintenance(struct node_register *reg)
{
    if (reg->lease != NULL)
        host_lease_allow_maintenance(reg->lease);
}

enum err node_register_settle(struct io *io, struct node_register *reg, bool is_new_host)
{
    node_register_drives_changed(reg);
    return reg->lease != NULL && is_new_host ? host_lease_await_placement(io, reg->lease) : OK;
}

void node_register_drives_changed(struct node_register *reg)
{
    if (reg->lease != NULL)
        host_lease_note_change(reg->lease);
}

/* --- stopping --- */

void node_register_begin_stop(struct node_register *reg)
{
    if (reg->lease != NULL)
        host_lease_begin_stop(reg->lease);
}

void node_register_leave_storage(struct io *io, struct node_register *reg)
{
    if (reg->lease == NULL)
        return;
    host_lease_leave_storage(io, reg->lease);
    acceptor_service_detach(io, reg->service);
}

void node_register_stop(struct io *io, struct node_register *reg)
{
    if (reg->lease != NULL)
        host_lease_stop(io, reg->lease);
}

void node_register_deinit(struct node_register *reg)
{
    host_lease_free(TAKE(reg->lease));
    acceptor_service_free(TAKE(reg->service));
}

/* --- status --- */

bool node_register_has_vacated(const struct node_register *reg, uint64_t removals_generation)
{
    return reg->lease == NULL || host_lease_has_vacated(reg->lease, removals_generation);
}

struct roll_call {
    struct acceptor_service *service;
    struct register_value value;
    uint64_t ids[2 * REGISTER_ACCEPTORS_MAX];
    uint32_t next, count;
};

/* A Renew changes nothing on the acceptor, and its grant is not used. */
static void call_acceptor(struct io *io, void *argument)
{
    struct roll_call *roll = argument;
    const struct register_value *value = &roll->value;
    uint32_t at = roll->next++;
    struct acceptor_name name = at < value->acceptors.count
                                    ? value->acceptors.of[at]
                                    : value->joining.of[at - value->acceptors.count];
    struct register_request request = {
        .type = REGISTER_RENEW, .acceptor = name.id, .value = *value};
    struct register_response response;
    (void)io_set_deadline(io, io_now_ns(io) + CALL_NS);
    if (acceptor_service_call_member(io, roll->service, name.host, &request, &response) == OK)
        roll->ids[roll->count++] = name.id;
}

uint32_t node_register_call_acceptors(struct io *io, const struct node_register *reg,
                                      uint64_t out_ids[2 * REGISTER_ACCEPTORS_MAX])
{
    if (reg->lease == NULL)
        return 0;
    struct roll_call roll = {.service = reg->service,
                             .value = host_lease_status(reg->lease)->info.value};
    struct fiber_group fibers;
    fiber_group_init(&fibers);
    for (uint32_t i = 0; i < roll.value.acceptors.count + roll.value.joining.count; i++)
        (void)fiber_group_spawn(io, &fibers, call_acceptor, &roll); /* or one is not counted */
    fiber_group_wait(io, &fibers);
    memcpy(out_ids, roll.ids, sizeof roll.ids);
    return roll.count;
}

const char *node_register_obstacle(const struct node_register *reg)
{
    if (reg->lease == NULL)
        return NULL;
    switch (host_lease_status(reg->lease)->obstacle) {
    case LEASE_OBSTACLE_NONE:
    case LEASE_OBSTACLE_NO_LEADER:
        break;
    case LEASE_OBSTACLE_NO_QUORUM:
        return "waiting for a majority of the register's acceptors; if their hosts are gone for "
               "good, see `shale meta reset-register --help`";
    case LEASE_OBSTACLE_SEALED:
        return "waiting for a recovery, which has sealed the register";
    case LEASE_OBSTACLE_SUPERSEDED:
        return "waiting for a host of the recovery that the register names; if there is none, see "
               "`shale meta reset-register --help`";
    }
    return NULL;
}

static const char *why_unfenced(struct io *io, const struct node_register *reg)
{
    if (reg->lease == NULL)
        return "a single host has no register";
    const struct register_status *status = host_lease_status(reg->lease);
    if (!host_lease_is_held(io, reg->lease))
        return status->info.id != 0 ? "this host cannot reach the register"
                                    : "this host knows of no register";
    if (status->info.id == 0 && status->wanted_count == 0)
        return "this layout has no register; that takes seven servers, or five storage hosts "
               "besides the meta hosts (seven with three or more parity shards), and if there are "
               "zones, an even spread over them";
    if (status->info.id == 0)
        return "the register is created once all hosts are online";
    if (!status->is_known_to_all)
        return "a host has not learned of the register yet";
    return NULL;
}

static bool survives_voters(const struct node_fencing *fencing, const struct meta_group *group)
{
    struct meta_voters voters;
    uint32_t shared = 0;
    meta_group_voters(group, &voters);
    for (uint32_t i = 0; i < fencing->acceptor_count; i++) {
        bool is_voter = false;
        for (uint32_t j = 0; j < voters.current.count; j++)
            is_voter |= voters.current.of[j].host == fencing->acceptors[i].host;
        shared += is_voter && fencing->acceptors[i].is_online;
    }
    uint32_t majority = voters.current.count / 2 + 1;
    uint32_t lost = shared < majority ? shared : majority;
    for (uint32_t i = 0; i < fencing->acceptor_count; i++)
        lost += !fencing->acceptors[i].is_online;
    return voters.current.count > 0 && 2 * lost < fencing->acceptor_count;
}

static bool is_online(const struct host_state *hosts, uint32_t count, uint64_t host)
{
    for (uint32_t i = 0; i < count; i++) {
        if (hosts[i].node_id == host)
            return hosts[i].here;
    }
    return false;
}

struct node_fencing node_fencing(struct io *io, struct node *node)
{
    const struct node_register *reg = node_register_of(node);
    struct node_fencing fencing = {.reason = why_unfenced(io, reg)};
    fencing.is_fenced = fencing.reason == NULL;
    if (reg->lease == NULL || host_lease_status(reg->lease)->info.id == 0)
        return fencing;
    const struct register_status *status = host_lease_status(reg->lease);
    const struct acceptor_set *acceptors = &status->info.value.acceptors;
    AUTO_FREE struct host_state *hosts = mem_alloc_array(CLUSTER_HOSTS_MAX, sizeof *hosts);
    uint32_t count = connections_show(cluster_connections(node_cluster(node)), hosts);
    fencing.acceptor_count = acceptors->count;
    for (uint32_t i = 0; i < acceptors->count; i++) {
        uint64_t host = acceptors->of[i].host == reg->host ? 0 : acceptors->of[i].host;
        fencing.acceptors[i] =
            (struct node_acceptor){.host = host,
                                   .is_online = (status->lost_mask >> i & 1) == 0 &&
                                                (host == 0 || is_online(hosts, count, host))};
    }
    fencing.survives_voters = survives_voters(&fencing, node_meta(node));
    return fencing;
}
