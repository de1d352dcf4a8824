/* See acceptor_service.h. */
#include "acceptor_service.h"

#include "acceptor_store.h"
#include "base/mem.h"
#include "register_drives.h"
#include "runtime/sync.h"
#include "storaged/format.h"

enum {
    KIND_ACCEPTOR = 0x040,    /* struct register_request -> struct register_response */
    KIND_ACCEPTOR_ID = 0x041, /* struct acceptor_origin -> acceptor id u64 */
    KIND_FILE = 0x042,        /* nothing -> node id u64, struct register_file */
};
#define RESCAN_NS IO_NS_PER_S

struct acceptor_service {
    struct io *home;
    struct cluster *cluster;
    uint64_t host, incarnation;
    const struct register_file *file;
    struct acceptor_store *store;
    struct storage *storage;  /* may be NULL */
    struct meta_group *group; /* likewise */
    bool may_write;
    uint64_t rescan_ns;       /* the drives are not searched again before */
    struct fiber_group users; /* of the drives, the storage and the group */
};

/* --- this host's acceptors --- */

/* Drives come and go, so they are searched whenever an acceptor is missed. */
static void rescan(struct io *io, struct acceptor_service *service)
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    if (service->storage == NULL || io_now_ns(io) < service->rescan_ns)
        return;
    service->rescan_ns = io_now_ns(io) + RESCAN_NS;
    uint32_t count = storage_drives(io, service->storage, drives, STORAGE_DRIVES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if (register_drive_is_usable(&drives[i]))
            acceptor_store_load(io, service->store, drives[i].directory);
    }
}

static enum err serve(struct io *io, struct acceptor_service *service,
                      const struct register_request *request,
                      struct register_response *out_response)
{
    if (!service->may_write)
        return request->type == REGISTER_RENEW
                   ? acceptor_store_serve(io, service->store, request, out_response)
                   : ERR_CLOSED;
    fiber_group_enter(&service->users);
    enum err err = acceptor_store_serve(io, service->store, request, out_response);
    if (err == ERR_NOT_FOUND) {
        rescan(io, service);
        err = acceptor_store_serve(io, service->store, request, out_response);
    }
    fiber_group_leave(io, &service->users);
    return err;
}

static bool has_replica(const struct meta_group_status *status, const struct drive_status *drive)
{
    for (uint32_t i = 0; i < status->replica_count; i++) {
        const struct meta_replica_status *replica = &status->replicas[i];
        if (replica->id != 0 && memcmp(replica->drive, drive->id.bytes, sizeof replica->drive) == 0)
            return true;
    }
    return false;
}

/* NULL: none is usable. A draining drive is about to be pulled. */
static const struct drive_status *choose_drive(struct io *io, struct acceptor_service *service,
                                               const struct drive_status *drives, uint32_t count,
                                               uint64_t register_id)
{
    struct meta_group_status status = {0};
    const struct drive_status *best = NULL;
    unsigned best_score = 0;
    if (service->group != NULL)
        meta_group_status(io, service->group, &status);
    for (uint32_t i = 0; i < count; i++) {
        const struct drive_status *drive = &drives[i];
        if (!register_drive_is_usable(drive))
            continue;
        bool has_one = acceptor_store_has(service->store, drive->directory, register_id);
        bool is_fit =
            drive->state == DRIVE_STATE_OK || (drive->state == DRIVE_STATE_FULL && has_one);
        unsigned score = 1 + 4 * is_fit + 2 * has_replica(&status, drive) + has_one;
        if (score > best_score) {
            best = drive;
            best_score = score;
        }
    }
    return best;
}

static enum err provide_on_drive(struct io *io, struct acceptor_service *service,
                                 struct acceptor_origin origin, uint64_t *out_id)
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    if (service->rescan_ns == 0)
        rescan(io, service);
    uint32_t count = storage_drives(io, service->storage, drives, STORAGE_DRIVES_MAX);
    const struct drive_status *drive = choose_drive(io, service, drives, count, origin.register_id);
    if (drive == NULL || !storage_drive_is_here(io, service->storage, &drive->id))
        return FAIL(ERR_FENCED, "no usable drive for an acceptor");
    origin.incarnation = service->incarnation;
    return acceptor_store_provide(io, service->store, drive->directory, &origin, out_id);
}

static enum err provide(struct io *io, struct acceptor_service *service,
                        const struct acceptor_origin *origin, uint64_t *out_id)
{
    if (!service->may_write || service->storage == NULL)
        return ERR_CLOSED;
    fiber_group_enter(&service->users);
    enum err err = provide_on_drive(io, service, *origin, out_id);
    fiber_group_leave(io, &service->users);
    return err;
}

/* --- requests of other hosts --- */

struct served_call {
    struct acceptor_service *service;
    enum err (*respond)(struct io *io, struct served_call *call);
    struct codec in, out;
    uint64_t deadline_ns;
    enum err result;
};

static enum err respond_acceptor(struct io *io, struct served_call *call)
{
    struct register_request request = {0};
    struct register_response response;
    register_request_walk(&call->in, &request);
    TRY(codec_finish(&call->in, "register request"));
    TRY(serve(io, call->service, &request, &response));
    register_response_walk(&call->out, &response);
    return OK;
}

static enum err respond_id(struct io *io, struct served_call *call)
{
    struct acceptor_origin origin = {0};
    uint64_t id = 0;
    acceptor_origin_walk(&call->in, &origin);
    TRY(codec_finish(&call->in, "acceptor origin"));
    TRY(provide(io, call->service, &origin, &id));
    codec_u64(&call->out, &id);
    return OK;
}

static enum err respond_file(struct io *io, struct served_call *call)
{
    struct register_file file = *call->service->file;
    (void)io; /* it does not wait */
    TRY(codec_finish(&call->in, "register file request"));
    codec_u64(&call->out, &call->service->host);
    register_file_walk(&call->out, &file);
    return OK;
}

static void respond_at_home(struct io *io, void *argument)
{
    struct served_call *call = argument;
    uint64_t former_ns = io_set_deadline(io, call->deadline_ns);
    call->result = call->respond(io, call);
    (void)io_set_deadline(io, former_ns);
}

static enum err handle(struct io *io, struct acceptor_service *service,
                       const struct rpc_arrival *arrival, struct rpc_answer *answer,
                       enum err (*respond)(struct io *io, struct served_call *call))
{
    struct served_call call = {.service = service,
                               .respond = respond,
                               .in = codec_reader(arrival->head),
                               .out = codec_writer(&answer->head),
                               .deadline_ns = io_deadline(io)};
    io_call(io, service->home, respond_at_home, &call);
    return call.result;
}

static enum err handle_acceptor(struct io *io, void *context, const struct rpc_arrival *arrival,
                                struct rpc_answer *answer)
{
    return handle(io, context, arrival, answer, respond_acceptor);
}

static enum err handle_id(struct io *io, void *context, const struct rpc_arrival *arrival,
                          struct rpc_answer *answer)
{
    if (arrival->peer->id == 0)
        return FAIL(ERR_MISMATCH, "acceptor requested by a non-member address=%s",
                    arrival->peer->address);
    return handle(io, context, arrival, answer, respond_id);
}

static enum err handle_file(struct io *io, void *context, const struct rpc_arrival *arrival,
                            struct rpc_answer *answer)
{
    return handle(io, context, arrival, answer, respond_file);
}

/* --- calling other hosts --- */

enum err acceptor_service_call(struct io *io, struct acceptor_service *service,
                               struct rpc_peer *peer, const struct register_request *request,
                               struct register_response *out_response)
{
    if (peer == NULL)
        return serve(io, service, request, out_response);
    struct register_request copy = *request;
    AUTO_VALUE(bytes) head = {.max = REGISTER_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    register_request_walk(&codec, &copy);
    TRY(rpc_call(io, peer, &(struct rpc_request){.kind = KIND_ACCEPTOR, .head = bytes_slice(&head)},
                 &answer));
    struct register_response response = {0};
    codec = codec_reader(bytes_slice(&answer.head));
    register_response_walk(&codec, &response);
    TRY(codec_finish(&codec, "register response"));
    *out_response = response;
    return OK;
}

/* *out_peer is NULL for this host. */
static enum err find_member(struct io *io, const struct acceptor_service *service, uint64_t host,
                            struct rpc_peer **out_peer)
{
    *out_peer = connections_find(io, cluster_connections(service->cluster), host);
    return *out_peer != NULL || host == service->host ? OK : ERR_CLOSED;
}

enum err acceptor_service_call_member(struct io *io, void *service, uint64_t host,
                                      const struct register_request *request,
                                      struct register_response *out_response)
{
    struct rpc_peer *peer = NULL;
    TRY(find_member(io, service, host, &peer));
    return acceptor_service_call(io, service, peer, request, out_response);
}

enum err acceptor_service_ask_id(struct io *io, struct acceptor_service *service, uint64_t host,
                                 const struct acceptor_origin *origin, uint64_t *out_id)
{
    struct rpc_peer *peer = NULL;
    TRY(find_member(io, service, host, &peer));
    if (peer == NULL)
        return provide(io, service, origin, out_id);
    struct acceptor_origin copy = *origin;
    AUTO_VALUE(bytes) head = {.max = REGISTER_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    acceptor_origin_walk(&codec, &copy);
    TRY(rpc_call(io, peer,
                 &(struct rpc_request){.kind = KIND_ACCEPTOR_ID, .head = bytes_slice(&head)},
                 &answer));
    if (answer.head.bytes != sizeof *out_id || load_u64(answer.head.data) == 0)
        return FAIL(ERR_CORRUPT, "malformed acceptor id bytes=%zu", answer.head.bytes);
    *out_id = load_u64(answer.head.data);
    return OK;
}

enum err acceptor_service_ask_file(struct io *io, struct rpc_peer *peer, uint64_t *out_host,
                                   struct register_file *out_file)
{
    AUTO_VALUE(rpc_answer) answer = {0};
    struct register_file file = {0};
    uint64_t host = 0;
    TRY(rpc_call(io, peer, &(struct rpc_request){.kind = KIND_FILE}, &answer));
    struct codec codec = codec_reader(bytes_slice(&answer.head));
    codec_u64(&codec, &host);
    register_file_walk(&codec, &file);
    TRY(codec_finish(&codec, "register file"));
    *out_host = host;
    *out_file = file;
    return OK;
}

/* --- life cycle --- */

struct acceptor_service *acceptor_service_new(struct io *io, struct cluster *cluster, uint64_t host,
                                              const struct register_file *file)
{
    struct acceptor_service *service = mem_new(struct acceptor_service);
    *service = (struct acceptor_service){
        .home = io, .cluster = cluster, .host = host, .file = file, .store = acceptor_store_new()};
    fiber_group_init(&service->users);
    rpc_handle(cluster_rpc(cluster), KIND_ACCEPTOR, handle_acceptor, service);
    rpc_handle(cluster_rpc(cluster), KIND_ACCEPTOR_ID, handle_id, service);
    rpc_handle(cluster_rpc(cluster), KIND_FILE, handle_file, service);
    return service;
}

void acceptor_service_load(struct io *io, struct acceptor_service *service,
                           const char *const *directories, uint32_t count)
{
    uint64_t outdated = storage_outdated_drives(io, directories, count);
    for (uint32_t i = 0; i < count; i++) {
        if ((outdated >> i & 1) == 0) /* the acceptor of a copy has forgotten promises */
            acceptor_store_load(io, service->store, directories[i]);
    }
    service->may_write = true;
}

void acceptor_service_attach(struct acceptor_service *service, struct storage *storage,
                             uint64_t incarnation)
{
    service->storage = storage;
    service->host = storage_identity_of(storage)->node_id;
    service->incarnation = incarnation;
    service->may_write = true;
}

void acceptor_service_follow_replica(struct acceptor_service *service, struct meta_group *group)
{
    service->group = group;
}

void acceptor_service_detach(struct io *io, struct acceptor_service *service)
{
    service->may_write = false;
    fiber_group_wait(io, &service->users);
    service->storage = NULL;
    service->group = NULL;
}

void acceptor_service_free(struct acceptor_service *service)
{
    if (service != NULL)
        acceptor_store_free(service->store);
    mem_free(service);
}
