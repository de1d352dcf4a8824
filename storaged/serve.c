/* What other hosts ask of the drives here: see storaged/peers.h and wire.h. */
#include "serve.h"

#include "audit_cache.h"
#include "base/mem.h"
#include "catalog_writer.h"
#include "collector.h"
#include "damage.h"
#include "drives.h"
#include "error_reports.h"
#include "gone.h"
#include "health.h"
#include "host_load.h"
#include "hosts.h"
#include "jobs.h"
#include "leases.h"
#include "peer_inventory.h"
#include "placement.h"
#include "prefetch.h"
#include "progress.h"
#include "readers.h"
#include "record_list.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "shard_probe.h"
#include "unmapped.h"
#include "wire.h"
#include "worker.h"
#include <assert.h>

enum {
    WRITERS_MAX = 4096,
    WRITER_IDLE_S = 30,
    /* While parts arrive this slowly, the next one of an idle writer may be queued behind them. */
    SLOW_PART_MS = 20,
    WRITER_QUEUED_S = 600,
    WINDOW_POOL_SHARE = 8,
    DRAIN_S = 2,
    LEAVE_POLL_MS = 50,
    MEMORY_POLL_MS = 10
};
/* A writer sends at least every two seconds, so after this long it has given the shard up. */
#define LEAVE_IDLE_NS (3 * IO_NS_PER_S)
#define LEAVE_NS_MAX (10 * IO_NS_PER_S)

/* A shard that another host writes. The handlers of its parts take turns. */
struct served_writer {
    struct list_node node;
    uint64_t host, id;
    uint32_t arrived, ended; /* numbers of handlers */
    bool has_last;           /* no part may follow */
    enum err err;            /* of the first part that failed */
    struct signal turn;
    uint64_t used_ns;
    struct target *target;
    struct shard_writer *shard;
    struct shard_options options;
    struct block_hint hint;
    uint8_t *hint_memory;
};

/* Touched on its reactor alone. */
struct service_reactor {
    struct storage *storage; /* NULL: there is none */
    struct fiber_group serving;
    struct list writers;
    uint64_t congested_until_ns;
};

struct storage_service {
    unsigned reactor_count;
    struct io *home;
    bool leaving;                           /* reports its drives offline; home reactor */
    struct buf_pool *pool, *peer_read_pool; /* of the storage that stopped; NULL: none did */
    struct service_reactor reactors[];
};

static struct service_reactor *reactor_of(struct io *io, struct storage_service *service)
{
    return &service->reactors[io_reactor_index(io)];
}

static bool is_busy(const struct served_writer *writer)
{
    return writer->ended != writer->arrived;
}

static void free_writer(struct service_reactor *reactor, struct served_writer *writer)
{
    list_remove(&reactor->writers, &writer->node);
    shard_writer_free(writer->shard);
    mem_free(writer->hint_memory);
    mem_free(writer);
}

/* --- one request --- */

struct request {
    struct io *io;
    struct service_reactor *reactor;
    struct storage *storage;
    const struct rpc_arrival *arrival;
    struct rpc_answer *answer;
};

typedef enum err serve_fn(const struct request *request);

static enum err serve(struct io *io, void *context, const struct rpc_arrival *arrival,
                      struct rpc_answer *answer, serve_fn *fn)
{
    struct service_reactor *reactor = reactor_of(io, context);
    if (arrival->peer->id == 0)
        return FAIL(ERR_MISMATCH, "shard request from a non-member address=%s",
                    arrival->peer->address);
    if (reactor->storage == NULL)
        return ERR_CLOSED;
    struct request request = {.io = io,
                              .reactor = reactor,
                              .storage = reactor->storage,
                              .arrival = arrival,
                              .answer = answer};
    fiber_group_enter(&reactor->serving);
    enum err err = fn(&request);
    fiber_group_leave(io, &reactor->serving);
    return err;
}

/* ERR_FENCED: not a drive of this host, or it does not serve. */
static enum err find_own(const struct request *request, const struct drive_id *id,
                         struct target **out_target)
{
    struct target *target = targets_find(request->storage, id);
    if (target == NULL || target->drive == NULL || !target_is_ok(target))
        return FAIL(ERR_FENCED, "the drive is not in service on this host");
    *out_target = target;
    return OK;
}

/* *out_target can be `stand_in`, unless that is NULL. */
static enum err read_shard(const struct request *request, struct wire_shard *shard,
                           struct target *stand_in, struct target **out_target)
{
    struct codec codec = codec_reader(request->arrival->head);
    wire_shard_walk(&codec, shard);
    TRY(codec_finish(&codec, "shard request"));
    if (!shard->is_unmapped || stand_in == NULL)
        return find_own(request, &shard->drive, out_target);
    unmapped_stand_in_init(stand_in, request->storage, 0, &shard->drive);
    *out_target = stand_in;
    return OK;
}

static void answer_state(const struct request *request, struct shard_state *state)
{
    struct codec codec = codec_writer(&request->answer->head);
    wire_state_walk(&codec, state);
}

/* --- reading --- */

static enum err serve_find(const struct request *request)
{
    struct wire_shard shard = {0};
    struct target *target = NULL;
    struct shard_state state = {0};
    struct target stand_in;
    TRY(read_shard(request, &shard, &stand_in, &target));
    enum err err = target_find(request->io, target, &shard.wanted, &state);
    answer_state(request, &state);
    return err;
}

static enum err serve_probe(const struct request *request)
{
    return shard_probes_serve(request->io, request->storage, request->arrival->head,
                              &request->answer->head);
}

static enum err serve_check(const struct request *request)
{
    struct wire_shard shard = {0};
    struct target *target = NULL;
    struct shard_state state = {0};
    TRY(read_shard(request, &shard, NULL, &target));
    enum err err = target_check(request->io, target, &shard.wanted, &state);
    answer_state(request, &state);
    return err;
}

static enum err serve_identify(const struct request *request)
{
    struct wire_shard shard = {0};
    struct target *target = NULL;
    struct shard_origin origin = {0};
    struct target stand_in;
    TRY(read_shard(request, &shard, &stand_in, &target));
    TRY(target_identify(request->io, target, &shard.wanted, &origin));
    struct wire_origin wire = {.hint = origin.hint, .payload_hash = origin.payload_hash};
    struct codec codec = codec_writer(&request->answer->head);
    wire_origin_walk(&codec, &wire);
    mem_free(origin.memory);
    return OK;
}

static enum err serve_list_records(const struct request *request)
{
    TRY(volumes_refresh(request->io, request->storage)); /* for leases_admit_shard (I111) */
    return record_list_serve(request->io, request->storage, request->arrival->head,
                             &request->answer->head);
}

/* The reader has been admitted by its own host, so it waits here as it would for a busy drive. */
static enum err await_read_memory(struct io *io, const struct buf_pool *pool)
{
    while (buf_pool_budget_bytes(pool) - buf_pool_used_bytes(pool) < 2 * BLOCK_READ_BYTES_MAX) {
        if (io_now_ns(io) >= io_deadline(io))
            return FAIL(ERR_BUSY, "no memory for the reads of other hosts");
        TRY(io_sleep_ms(io, MEMORY_POLL_MS));
    }
    return OK;
}

static enum err serve_read(const struct request *request)
{
    struct wire_shard shard = {0};
    struct target *target = NULL;
    struct shard_piece piece = {0};
    struct target stand_in;
    TRY(read_shard(request, &shard, &stand_in, &target));
    if (shard.bytes == 0)
        return FAIL(ERR_INVALID, "zero-length read");
    TRY(await_read_memory(request->io, request->storage->peer_read_pool));
    TRY(target_read(request->io, target, &shard.wanted, shard.offset, shard.bytes,
                    request->storage->peer_read_pool, NULL, &piece));
    request->answer->body =
        (struct io_part){.buf = piece.buf, .offset = piece.at, .bytes = shard.bytes};
    request->answer->has_body_crc = piece.has_crc;
    request->answer->body_crc = piece.crc;
    answer_state(request, &piece.state);
    return OK;
}

/* --- writing --- */

static void expire_writers(const struct request *request)
{
    uint64_t now_ns = io_now_ns(request->io);
    uint64_t idle_s =
        now_ns < request->reactor->congested_until_ns ? WRITER_QUEUED_S : WRITER_IDLE_S;
    LIST_EACH(struct served_writer, writer, &request->reactor->writers, node)
    {
        if (is_busy(writer) || now_ns - writer->used_ns < idle_s * IO_NS_PER_S)
            continue;
        free_writer(request->reactor, writer);
    }
}

/* Never waits, so that the next part finds the writer. */
static enum err open_writer(const struct request *request, const struct wire_write *write,
                            struct served_writer **out_writer)
{
    struct target *target = NULL;
    TRY(find_own(request, &write->drive, &target));
    if (write->options.payload_bytes_max > target->block_bytes_max)
        return FAIL(ERR_INVALID, "shard exceeds the drive's segment size");
    expire_writers(request);
    if (request->reactor->writers.count == WRITERS_MAX)
        return FAIL(ERR_BUSY, "too many concurrent shard writes from other hosts");
    struct served_writer *writer = mem_new(struct served_writer);
    writer->host = request->arrival->peer->id;
    writer->id = write->writer;
    writer->target = target;
    writer->hint_memory = record_copy_hint(&write->hint, &writer->hint);
    writer->options = write->options;
    writer->options.hint = &writer->hint;
    writer->options.pool = request->storage->pool;
    signal_init(&writer->turn);
    list_push_back(&request->reactor->writers, &writer->node);
    *out_writer = writer;
    return OK;
}

static enum err find_writer(const struct request *request, const struct wire_write *write,
                            struct served_writer **out_writer)
{
    if (write->part == 0)
        return open_writer(request, write, out_writer);
    LIST_EACH(struct served_writer, writer, &request->reactor->writers, node)
    {
        if (writer->host != request->arrival->peer->id || writer->id != write->writer ||
            writer->arrived != write->part || writer->has_last)
            continue;
        *out_writer = writer;
        return OK;
    }
    return FAIL(ERR_FENCED, "part %u belongs to no open shard write", write->part);
}

static bool is_scarce(const struct buf *buf)
{
    return buf != NULL && buf->pool != NULL &&
           buf_pool_used_bytes(buf->pool) > buf_pool_budget_bytes(buf->pool) / 2;
}

/* Queued parts shrink the window, so they stay well below the share of the pool at which a
 * connection is no longer read. */
static uint32_t window_bytes(const struct buf *body)
{
    if (body == NULL || body->pool == NULL)
        return 0;
    size_t share = buf_pool_budget_bytes(body->pool) / WINDOW_POOL_SHARE;
    size_t used = buf_pool_used_bytes(body->pool);
    size_t bytes = share > used ? share - used : 0;
    return bytes < WIRE_WINDOW_BYTES_MAX ? (uint32_t)bytes : WIRE_WINDOW_BYTES_MAX;
}

/* Parts do not keep their buffers behind one that waits for a hung drive. */
static enum err await_turn(struct io *io, struct served_writer *writer, uint32_t part)
{
    while (writer->err == OK && writer->ended != part) {
        if (!target_is_ok(writer->target))
            return ERR_FENCED;
        if (io_now_ns(io) >= io_deadline(io))
            return ERR_TIMEOUT;
        if (signal_wait(io, &writer->turn, io_now_ns(io) + IO_NS_PER_S) == ERR_CANCELED)
            return ERR_CANCELED;
    }
    return writer->err;
}

static enum err take_part(const struct request *request, const struct wire_write *write,
                          struct served_writer *writer)
{
    static_assert((int)RPC_CHUNK_BYTES == (int)RECORD_CELL_BYTES);
    const struct rpc_arrival *arrival = request->arrival;
    TRY(await_turn(request->io, writer, write->part));
    if (write->part == 0)
        TRY(shard_writer_open(request->io, request->storage, writer->target, &writer->options,
                              &writer->shard));
    if (arrival->body.buf != NULL)
        TRY(shard_writer_append_summed(request->io, writer->shard, arrival->body,
                                       arrival->chunk_crcs));
    /* Open shards that kept all of the pool would wait forever for their next parts. */
    if (!write->last)
        return is_scarce(arrival->body.buf) ? shard_writer_flush(request->io, writer->shard) : OK;
    TRY(shard_writer_finish(request->io, writer->shard, write->block_bytes));
    TRY(shard_writer_wait(request->io, writer->shard));
    if (!writer->options.replaces) /* repair needs no lease */
        TRY(leases_admit_shard(request->io, request->storage, writer->target->drive,
                               writer->options.key.block, writer->options.epoch));
    struct hash128 hash = shard_writer_hash(writer->shard);
    bytes_append(&request->answer->head, slice_of(&hash, sizeof hash));
    return OK;
}

static enum err serve_write(const struct request *request)
{
    struct wire_write write = {0};
    struct served_writer *writer = NULL;
    struct codec codec = codec_reader(request->arrival->head);
    wire_write_walk(&codec, &write);
    TRY(codec_finish(&codec, "shard part"));
    if (request->arrival->receive_ns >= SLOW_PART_MS * IO_NS_PER_MS)
        request->reactor->congested_until_ns = io_now_ns(request->io) + WRITER_IDLE_S * IO_NS_PER_S;
    TRY(find_writer(request, &write, &writer));
    writer->arrived++;
    writer->has_last = write.last;
    enum err err = take_part(request, &write, writer);
    if (err == OK && !write.last)
        encode_u32(&request->answer->head, window_bytes(request->arrival->body.buf));
    if (writer->err == OK)
        writer->err = err;
    writer->ended++;
    writer->used_ns = io_now_ns(request->io);
    signal_wake_all(request->io, &writer->turn);
    if (!is_busy(writer) && (writer->err != OK || writer->has_last))
        free_writer(request->reactor, writer);
    return err;
}

/* --- at home --- */

struct home_call {
    const struct request *request;
    enum err (*fn)(struct io *io, const struct request *request);
    enum err result;
};

static void run_at_home(struct io *io, void *argument)
{
    struct home_call *call = argument;
    SCOPED_DETACHED_TIMEOUT(io, (DRAIN_S + 1) * IO_NS_PER_S);
    call->result = call->fn(io, call->request);
}

static enum err at_home(const struct request *request,
                        enum err (*fn)(struct io *io, const struct request *request))
{
    struct home_call call = {.request = request, .fn = fn};
    io_call(request->io, request->storage->home, run_at_home, &call);
    return call.result;
}

static void name_drive(struct wire_drive *drive, const char *path)
{
    size_t bytes = strlen(path);
    const char *end = bytes < sizeof drive->name ? path : path + bytes - sizeof drive->name + 1;
    memcpy(drive->name, end, strlen(end));
}

static struct wire_drive describe(const struct target *target)
{
    struct wire_drive drive = {
        .id = target->id,
        .serves = target_is_ok(target),
        .full = atomic_load(&target->health->space->full),
        .slow = atomic_load(&target->writes_slowly),
        .total_bytes = atomic_load(&target->health->space->total_bytes),
        .free_bytes = atomic_load(&target->health->space->free_bytes),
        .reserve_bytes = atomic_load(&target->health->space->reserve_bytes),
        .load = atomic_load(&target->load),
        .block_bytes_max = target->block_bytes_max,
        .file_system = target->file_system,
    };
    name_drive(&drive, target->name);
    return drive;
}

/* Drive `index` of the roster, if other hosts are told about it; otherwise NULL. */
static const struct target *reported_drive(const struct storage *storage, uint32_t index)
{
    const struct target *target = storage->known[index].target;
    return storage->known[index].state != ROSTER_LOST && target != NULL && target->registered
               ? target
               : NULL;
}

static enum err announce(struct io *io, struct task *task)
{
    (void)io;
    struct storage *storage = task->owner;
    const struct storage_peers *peers = &storage->peers;
    uint64_t digest = 1;
    for (uint32_t i = 0; i < storage->known_count && !peers->service->leaving; i++)
        digest += hosts_digest_term(reported_drive(storage, i));
    peers->announce(peers->context, digest);
    return OK;
}

const struct task_type ANNOUNCE_TASK = TASK("drive-digest", announce, HOSTS_DIGEST_MS);

static enum err list_drives(struct io *io, const struct request *request)
{
    const struct storage *storage = request->storage;
    AUTO_FREE struct wire_drives *drives = mem_new(struct wire_drives);
    bool wants_failed = request->arrival->head.bytes > 0;
    uint8_t states[STORAGE_DRIVES_MAX];
    drives->health = health_here(io, storage);
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct known_drive *known = &storage->known[i];
        const struct target *target = reported_drive(storage, i);
        if (!wants_failed && target != NULL)
            drives->of[drives->count++] = describe(target);
        if (wants_failed && known->state != ROSTER_LOST && !target_is_ok(known->target)) {
            states[drives->count] = (uint8_t)drives_state(known);
            drives->of[drives->count].id = known->entry.id;
            name_drive(&drives->of[drives->count++], known->entry.path);
        }
    }
    for (uint32_t i = 0; storage->peers.service->leaving && i < drives->count; i++)
        drives->of[i].serves = false;
    struct codec codec = codec_writer(&request->answer->head);
    wire_drives_walk(&codec, drives);
    if (!wants_failed && hosts_tells_file_systems(storage))
        wire_file_systems_walk(&codec, drives);
    if (slice_equal(request->arrival->head, WIRE_WANTS_STATES))
        bytes_append(&request->answer->head, slice_of(states, drives->count));
    return OK;
}

static enum err serve_drives(const struct request *request)
{
    return at_home(request, list_drives);
}

static enum err punch(struct io *io, const struct request *request)
{
    struct target *target = NULL;
    AUTO_FREE struct wire_keys *keys = mem_new(struct wire_keys);
    struct codec codec = codec_reader(request->arrival->head);
    wire_keys_walk(&codec, keys);
    enum err err = codec_finish(&codec, "shard deletion request");
    if (err == OK)
        err = find_own(request, &keys->drive, &target);
    if (err == OK)
        err = collector_punch_keys(io, request->storage, target, keys->keys, keys->count);
    return err;
}

static enum err serve_punch(const struct request *request)
{
    return at_home(request, punch);
}

static enum err look_at_pins(struct io *io, const struct request *request)
{
    AUTO_FREE struct wire_pins *question = mem_new(struct wire_pins);
    struct codec codec = codec_reader(request->arrival->head);
    wire_pins_walk(&codec, question);
    enum err err = codec_finish(&codec, "pinned block query");
    if (err == OK) {
        struct wire_pinned answer;
        readers_answer(io, request->storage, question, &answer);
        codec = codec_writer(&request->answer->head);
        wire_pinned_walk(&codec, &answer);
    }
    return err;
}

static enum err serve_pins(const struct request *request)
{
    return at_home(request, look_at_pins);
}

static enum err drain(struct io *io, const struct request *request)
{
    struct decoder decoder = decoder_of(request->arrival->head);
    uint64_t volume = decode_u64(&decoder);
    TRY(decode_finish(&decoder, "drain request"));
    return placement_drain_volume(io, request->storage, volume,
                                  io_now_ns(io) + DRAIN_S * IO_NS_PER_S);
}

static enum err serve_drain(const struct request *request)
{
    return at_home(request, drain);
}

static enum err serve_report(const struct request *request)
{
    struct wire_report report = {0};
    struct codec codec = codec_reader(request->arrival->head);
    wire_report_walk(&codec, &report);
    TRY(codec_finish(&codec, "shard report"));
    if (report.scrubbed)
        return storage_report_scrubbed(request->storage, &report.ref, report.slot) ? OK : ERR_BUSY;
    storage_report_bad(request->storage, &report.ref, report.slot);
    return OK;
}

static enum err place(struct io *io, const struct request *request)
{
    return storage_is_steward(request->storage) ? placement_reconcile(io, request->storage)
                                                : ERR_NOT_LEADER;
}

static enum err serve_place(const struct request *request)
{
    return at_home(request, place);
}

static enum err store_catalog(struct io *io, const struct request *request)
{
    return catalog_catch_up(io, request->storage);
}

static enum err serve_catalog(const struct request *request)
{
    return at_home(request, store_catalog);
}

static enum err take_load_report(struct io *io, const struct request *request)
{
    return host_load_serve(io, request->storage, request->arrival->head, &request->answer->head);
}

static enum err serve_load_report(const struct request *request)
{
    return at_home(request, take_load_report);
}

static enum err list_damage(struct io *io, const struct request *request)
{
    (void)io; /* it is the home */
    return damage_encode(request->storage, &request->answer->head);
}

static enum err serve_lacking(const struct request *request)
{
    inventory_encode(request->storage, &request->answer->head);
    return OK;
}

static enum err serve_damage(const struct request *request)
{
    return at_home(request, list_damage);
}

static enum err tell_audit(struct io *io, const struct request *request)
{
    return audit_cache_serve(io, request->storage, request->arrival->head, &request->answer->head);
}

static enum err serve_audit(const struct request *request)
{
    return at_home(request, tell_audit);
}

/* --- jobs --- */

static enum err take_job_report(struct io *io, const struct request *request)
{
    AUTO_FREE struct job_report *report = mem_new(struct job_report);
    struct job_reply reply = {0};
    struct codec codec = codec_reader(request->arrival->head);
    job_report_walk(&codec, report);
    enum err err = codec_finish(&codec, "job report");
    if (err == OK)
        err = jobs_take_report(io, request->storage, request->arrival->peer->id, report, &reply);
    TRY(err);
    codec = codec_writer(&request->answer->head);
    job_reply_walk(&codec, &reply);
    return OK;
}

static enum err serve_job_report(const struct request *request)
{
    return at_home(request, take_job_report);
}

static enum err take_job_news(struct io *io, const struct request *request)
{
    worker_refresh(io, request->storage);
    return OK;
}

static enum err serve_job_news(const struct request *request)
{
    return at_home(request, take_job_news);
}

static enum err tell_gone(struct io *io, const struct request *request)
{
    (void)io; /* it is the home */
    struct drive_id drive;
    struct codec codec = codec_reader(request->arrival->head);
    codec_raw(&codec, drive.bytes, sizeof drive.bytes);
    TRY(codec_finish(&codec, "drive query"));
    encode_u8(&request->answer->head, (uint8_t)gone_prospect_here(request->storage, &drive));
    return OK;
}

static enum err serve_drive_gone(const struct request *request)
{
    return at_home(request, tell_gone);
}

static enum err tell_progress(struct io *io, const struct request *request)
{
    struct decoder decoder = decoder_of(request->arrival->head);
    bool fresh = decode_u8(&decoder) != 0;
    TRY(decode_finish(&decoder, "rebalance status request"));
    return progress_encode(io, request->storage, fresh, &request->answer->head);
}

static enum err serve_progress(const struct request *request)
{
    return at_home(request, tell_progress);
}

static enum err prefetch_shards(struct io *io, const struct request *request)
{
    return prefetch_serve(io, request->storage, request->arrival->head);
}

static enum err serve_prefetch(const struct request *request)
{
    return at_home(request, prefetch_shards);
}

static enum err tell_errors(struct io *io, const struct request *request)
{
    return error_reports_serve(io, request->storage, request->arrival->head,
                               &request->answer->head);
}

static enum err serve_errors(const struct request *request)
{
    return at_home(request, tell_errors);
}

/* --- the service --- */

#define HANDLER(name)                                                                              \
    static enum err handle_##name(struct io *io, void *context, const struct rpc_arrival *arrival, \
                                  struct rpc_answer *answer)                                       \
    {                                                                                              \
        return serve(io, context, arrival, answer, serve_##name);                                  \
    }
HANDLER(find)
HANDLER(probe)
HANDLER(check)
HANDLER(identify)
HANDLER(list_records)
HANDLER(read)
HANDLER(write)
HANDLER(drives)
HANDLER(punch)
HANDLER(pins)
HANDLER(drain)
HANDLER(report)
HANDLER(damage)
HANDLER(audit)
HANDLER(lacking)
HANDLER(place)
HANDLER(catalog)
HANDLER(load_report)
HANDLER(job_report)
HANDLER(job_news)
HANDLER(drive_gone)
HANDLER(progress)
HANDLER(prefetch)
HANDLER(errors)

struct storage_service *storage_service_new(struct io *io, struct rpc *rpc)
{
    unsigned count = io_reactor_count(io);
    struct storage_service *service =
        mem_alloc(sizeof *service + count * sizeof service->reactors[0]);
    service->reactor_count = count;
    service->home = io;
    for (unsigned i = 0; i < count; i++) {
        service->reactors[i].storage = NULL;
        fiber_group_init(&service->reactors[i].serving);
        list_init(&service->reactors[i].writers);
    }
    rpc_handle(rpc, WIRE_FIND, handle_find, service);
    rpc_handle(rpc, WIRE_PROBE, handle_probe, service);
    rpc_handle(rpc, WIRE_CHECK, handle_check, service);
    rpc_handle(rpc, WIRE_IDENTIFY, handle_identify, service);
    rpc_handle(rpc, WIRE_LIST_RECORDS, handle_list_records, service);
    rpc_handle(rpc, WIRE_READ, handle_read, service);
    rpc_handle(rpc, WIRE_WRITE, handle_write, service);
    rpc_handle(rpc, WIRE_DRIVES, handle_drives, service);
    rpc_handle(rpc, WIRE_PUNCH, handle_punch, service);
    rpc_handle(rpc, WIRE_PINS, handle_pins, service);
    rpc_handle(rpc, WIRE_DRAIN, handle_drain, service);
    rpc_handle(rpc, WIRE_REPORT, handle_report, service);
    rpc_handle(rpc, WIRE_DAMAGE, handle_damage, service);
    rpc_handle(rpc, WIRE_AUDIT, handle_audit, service);
    rpc_handle(rpc, WIRE_LACKING, handle_lacking, service);
    rpc_handle(rpc, WIRE_PLACE, handle_place, service);
    rpc_handle(rpc, WIRE_CATALOG, handle_catalog, service);
    rpc_handle(rpc, WIRE_LOAD_REPORT, handle_load_report, service);
    rpc_handle(rpc, WIRE_JOB_REPORT, handle_job_report, service);
    rpc_handle(rpc, WIRE_JOB_NEWS, handle_job_news, service);
    rpc_handle(rpc, WIRE_DRIVE_GONE, handle_drive_gone, service);
    rpc_handle(rpc, WIRE_REBALANCE_STATUS, handle_progress, service);
    rpc_handle(rpc, WIRE_PREFETCH, handle_prefetch, service);
    rpc_handle(rpc, WIRE_DRIVE_ERRORS, handle_errors, service);
    return service;
}

static void free_pools(struct storage_service *service)
{
    if (service->pool == NULL)
        return;
    storage_free_pool(service->pool);
    storage_free_pool(service->peer_read_pool);
}

void service_keep_pools(struct storage_service *service, const struct storage *storage)
{
    free_pools(service);
    service->pool = storage->pool;
    service->peer_read_pool = storage->peer_read_pool;
}

void storage_service_free(struct storage_service *service)
{
    if (service != NULL)
        free_pools(service);
    mem_free(service);
}

struct writer_search {
    struct storage_service *service;
    bool found;
};

static void find_active_writer(struct io *io, void *argument)
{
    struct writer_search *search = argument;
    LIST_EACH(struct served_writer, writer, &reactor_of(io, search->service)->writers, node)
    {
        if (is_busy(writer) || io_now_ns(io) - writer->used_ns < LEAVE_IDLE_NS)
            search->found = true;
    }
}

void service_leave(struct io *io, struct storage_service *service)
{
    assert(io == service->home);
    service->leaving = true;
    uint64_t until_ns = io_now_ns(io) + LEAVE_NS_MAX;
    struct writer_search search;
    do {
        search = (struct writer_search){.service = service};
        for (unsigned i = 0; i < service->reactor_count; i++)
            io_call(io, io_reactor(io, i), find_active_writer, &search);
    } while (search.found && io_now_ns(io) < until_ns && io_sleep_ms(io, LEAVE_POLL_MS) == OK);
}

struct attachment {
    struct storage_service *service;
    struct storage *storage;
};

static void attach_here(struct io *io, void *argument)
{
    const struct attachment *attachment = argument;
    struct service_reactor *reactor = reactor_of(io, attachment->service);
    reactor->storage = attachment->storage;
    if (attachment->storage != NULL)
        return;
    fiber_group_wait(io, &reactor->serving);
    while (!list_empty(&reactor->writers))
        free_writer(reactor,
                    CONTAINER_OF(list_first(&reactor->writers), struct served_writer, node));
}

void service_attach(struct io *io, struct storage_service *service, struct storage *storage)
{
    struct attachment attachment = {service, storage};
    service->leaving = storage == NULL;
    for (unsigned i = 0; i < service->reactor_count; i++)
        io_call(io, io_reactor(io, i), attach_here, &attachment);
}
