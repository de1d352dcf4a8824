/* See hosts.h. */
#include "hosts.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "peer.h"
#include "peer_inventory.h"
#include "placement.h"
#include "runtime/task.h"
#include "storaged/impaired_hosts.h"
#include <inttypes.h>

enum { LOOK_MS = 1000, RESTART_POLL_MS = 50, DIGEST_SPACE_BITS = 8 };
#define RESTART_NS (10 * IO_NS_PER_S)
#define ASK_NS (2 * IO_NS_PER_S)
#define ASK_OVERDUE_NS IO_NS_PER_S
#define ASK_CONGESTED_NS (6 * IO_NS_PER_S) /* long queues, and a retransmission through them */
#define ASK_DRAIN_NS (4 * IO_NS_PER_S)     /* the other host waits for its writers */
#define SILENT_NS (3 * IO_NS_PER_S)
/* A host that reached nobody for so long reads no shards of others either. */
#define CUT_OFF_NS (15 * IO_NS_PER_S)

/* --- who there is --- */

/* The other hosts that have drives. */
struct host_ids {
    uint32_t count;
    uint64_t of[META_HOSTS_MAX];
};

static bool is_among(const uint64_t *ids, uint32_t count, uint64_t id)
{
    for (uint32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static bool has(const struct host_ids *hosts, uint64_t id)
{
    return is_among(hosts->of, hosts->count, id);
}

enum host_filter { ANY_HOST = 0, ONLINE = 1, STORES_SHARDS = 2 }; /* a set */

static bool matches(const struct target *target, unsigned filter)
{
    return ((filter & ONLINE) == 0 || target_is_ok(target)) &&
           ((filter & STORES_SHARDS) == 0 || !atomic_load(&target->metadata_only));
}

static struct host_ids list_hosts(const struct storage *storage, unsigned filter)
{
    struct host_ids hosts = {0};
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (target->host != 0 && !target->lost && hosts.count < META_HOSTS_MAX &&
            !has(&hosts, target->host) && matches(target, filter))
            hosts.of[hosts.count++] = target->host;
    }
    return hosts;
}

struct hosts_count hosts_count(const struct storage *storage)
{
    return (struct hosts_count){.known = 1 + list_hosts(storage, ANY_HOST).count,
                                .here = 1 + list_hosts(storage, ONLINE).count};
}

struct hosts_count hosts_count_storage(const struct storage *storage)
{
    uint32_t own = host_roles_include(storage->options.roles, HOST_ROLE_STORAGE);
    return (struct hosts_count){.known = own + list_hosts(storage, STORES_SHARDS).count,
                                .here = own + list_hosts(storage, STORES_SHARDS | ONLINE).count};
}

bool hosts_is_serving(const struct storage *storage, uint64_t host)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        if (storage->targets[i]->host == host && target_is_ok(storage->targets[i]))
            return true;
    }
    return host == storage->identity.node_id;
}

bool hosts_await_restart(struct io *io, const struct storage *storage, uint64_t since_ns)
{
    uint64_t now_ns = io_now_ns(io);
    bool recent = false;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        uint64_t served_ns = atomic_load(&target->served_ns);
        /* One that came back during the request counts too: the failed try did not see it. */
        bool changed = !target_is_ok(target) || atomic_load(&target->returned_ns) >= since_ns;
        recent = recent || (served_ns != 0 && changed && now_ns < served_ns + RESTART_NS);
    }
    return recent && now_ns < since_ns + RESTART_NS && io_sleep_ms(io, RESTART_POLL_MS) == OK;
}

static enum err ask(struct io *io, const struct storage *storage, uint64_t host,
                    enum wire_kind kind, struct slice head, struct rpc_answer *answer)
{
    struct rpc_request request = {.kind = (uint16_t)kind, .class = RPC_CONSENSUS, .head = head};
    uint64_t patience_ns = kind == WIRE_DRAIN ? ASK_DRAIN_NS : ASK_NS;
    uint64_t former_ns = io_set_deadline(io, io_now_ns(io) + patience_ns);
    enum err err = peer_ask(io, storage, host, &request, answer);
    (void)io_set_deadline(io, former_ns);
    return err;
}

/* --- how they are --- */

static void take_drive(struct io *io, struct target *target, const struct wire_drive *drive)
{
    struct drive_health *health = &target->told;
    target_resolve_name(target);
    struct space_info space = {.total_bytes = drive->total_bytes, .free_bytes = drive->free_bytes};
    budget_report(io, health->space, &space, drive->reserve_bytes, drive->full);
    atomic_store(&target->writes_slowly, drive->slow);
    target->block_bytes_max = drive->block_bytes_max;
    target->file_system = drive->file_system;
    target->heard_ns = io_now_ns(io);
    memcpy(target->directory, drive->name, sizeof target->directory);
    if (atomic_load(&target->is_blocked))
        return;
    if (drive->serves == atomic_load(&health->hangs))
        log_info("storage: a drive of another host is %s host=%s directory=%s",
                 drive->serves ? "online" : "offline", target->name, drive->name);
    if (drive->serves)
        atomic_store(&target->served_ns, target->heard_ns);
    if (drive->serves && atomic_load(&health->hangs))
        atomic_store(&target->returned_ns, target->heard_ns);
    atomic_store(&health->hangs, !drive->serves);
}

/* A host that came back without a drive does not name it any more. */
static void forget_unnamed(const struct storage *storage, uint64_t host, uint64_t since_ns)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target->host != host || target->heard_ns >= since_ns)
            continue;
        atomic_store(&target->told.hangs, true);
        target->file_system = 0; /* each start numbers them anew */
    }
}

static enum err take_drives(struct io *io, struct storage *storage, uint64_t host,
                            struct slice text)
{
    AUTO_FREE struct wire_drives *drives = mem_new(struct wire_drives);
    struct codec codec = codec_reader(text);
    uint64_t now_ns = io_now_ns(io);
    wire_drives_walk(&codec, drives);
    if (codec.in.rest.bytes > 0)
        wire_file_systems_walk(&codec, drives);
    enum err err = codec_finish(&codec, "drive report");
    if (err == OK && host == storage->peers.steward(storage->peers.context)) {
        storage->told.host = host;
        storage->told.heard_ns = io_now_ns(io);
        storage->told.health = drives->health;
    }
    for (uint32_t i = 0; err == OK && i < drives->count; i++) {
        struct target *target = targets_find(storage, &drives->of[i].id);
        if (target != NULL && target->host == host)
            take_drive(io, target, &drives->of[i]);
    }
    if (err == OK)
        forget_unnamed(storage, host, now_ns);
    return err;
}

void storage_set_impaired_hosts(struct storage *storage, struct impaired_hosts hosts)
{
    storage->is_host_slow = hosts.is_self_slow;
    pthread_mutex_lock(storage->mutex);
    storage->network_fault = hosts.network_fault;
    pthread_mutex_unlock(storage->mutex);
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        uint64_t host = target->host != 0 ? target->host : storage->identity.node_id;
        atomic_store(&target->is_avoided, is_among(hosts.avoided, hosts.avoided_count, host));
        atomic_store(&target->is_congested,
                     is_among(hosts.congested, hosts.congested_count, target->host));
        atomic_store(&target->is_blocked, is_among(hosts.blocked, hosts.blocked_count, host));
        if (atomic_load(&target->is_blocked))
            atomic_store(&target->told.hangs, true);
    }
}

/* --- digests --- */

static uint64_t leading_bits(uint64_t value)
{
    unsigned shift = 0;
    while (value >> shift >= 1U << DIGEST_SPACE_BITS)
        shift++;
    return value >> shift << shift;
}

bool hosts_tells_file_systems(const struct storage *storage)
{
    return level_has(atomic_load(&storage->format_version), FEATURE_SHARED_DRIVES);
}

uint64_t hosts_digest_term(const struct target *target)
{
    if (!target_is_ok(target))
        return 0;
    const struct drive_health *health = target->health;
    uint64_t free_bytes = atomic_load(&health->space->free_bytes);
    uint64_t reserve_bytes = atomic_load(&health->space->reserve_bytes);
    AUTO_VALUE(bytes) state = {.max = sizeof target->id + 4 * sizeof(uint64_t) + 3};
    bytes_append(&state, slice_of(target->id.bytes, sizeof target->id.bytes));
    encode_u64(&state, leading_bits(atomic_load(&health->space->total_bytes)));
    encode_u64(&state, leading_bits(free_bytes)); /* status shows it also within the reserve */
    encode_u64(&state, leading_bits(free_bytes > reserve_bytes ? free_bytes - reserve_bytes : 0));
    encode_u8(&state, atomic_load(&health->space->full));
    encode_u8(&state, (uint8_t)(atomic_load(&health->lacks_shards) +
                                2 * atomic_load(&health->is_unverified)));
    if (atomic_load(&target->writes_slowly))
        encode_u8(&state, 1);
    if (target->host != 0 ? target->file_system != 0 : hosts_tells_file_systems(target->storage))
        encode_u64(&state, target->file_system);
    return hash64_of(bytes_slice(&state)) << 1; /* even, so that a digest is never 0 */
}

enum digest_state { DIGEST_NONE, DIGEST_DIFFERS, DIGEST_MATCHES };

static enum digest_state compare_digest(struct io *io, const struct storage *storage, uint64_t host)
{
    const struct storage_peers *peers = &storage->peers;
    uint64_t announced = peers->digest != NULL ? peers->digest(io, peers->context, host) : 0;
    if (announced == 0)
        return DIGEST_NONE;
    uint64_t known = 1;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (target->host != host || target->lost)
            continue;
        /* Only a new report ends a refusal that a writer of this host has noted. */
        const struct budget *space = target->health->space;
        if (target_is_ok(target) && budget_refuses_data(space) && !atomic_load(&space->full))
            return DIGEST_DIFFERS;
        known += hosts_digest_term(target);
    }
    return known == announced ? DIGEST_MATCHES : DIGEST_DIFFERS;
}

/* A matching digest counts as a response. Otherwise a host that has not been asked for a while
 * would appear cut off, and its readers would be ignored (I77). */
static void note_match(struct io *io, const struct storage *storage, uint64_t host)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target->host != host)
            continue;
        target->heard_ns = io_now_ns(io);
        if (target_is_ok(target))
            atomic_store(&target->served_ns, target->heard_ns);
    }
}

/* --- polling --- */

struct look {
    struct storage *storage;
    uint64_t host;
    bool is_overdue;   /* its heartbeats have just stopped, so most of SILENT_NS has passed */
    bool is_unchanged; /* by its digest, which covers the drives that lack shards */
};

static bool has_offline_drive(const struct storage *storage, uint64_t host)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        if (storage->targets[i]->host == host && !target_is_ok(storage->targets[i]))
            return true;
    }
    return false;
}

static void look_fiber(struct io *io, void *argument)
{
    struct look look = *(const struct look *)argument; /* the spawner's */
    struct storage *storage = look.storage;
    AUTO_VALUE(rpc_answer) answer = {0};
    struct rpc_request request = {.kind = WIRE_DRIVES, .class = RPC_CONSENSUS};
    uint64_t patience_ns = look.is_overdue ? ASK_OVERDUE_NS : ASK_NS;
    if (peer_is_congested(io, storage, look.host))
        patience_ns = ASK_CONGESTED_NS;
    (void)io_set_deadline(io, io_now_ns(io) + patience_ns);
    enum err err = peer_ask(io, storage, look.host, &request, &answer);
    if (err == OK) {
        if (!look.is_unchanged || has_offline_drive(storage, look.host))
            (void)inventory_ask(io, storage, look.host); /* before its drives count as online */
        err = take_drives(io, storage, look.host, bytes_slice(&answer.head));
    }
    for (uint32_t i = 0; err != OK && i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target->host == look.host &&
            (look.is_overdue || io_now_ns(io) - target->heard_ns >= SILENT_NS))
            atomic_store(&target->told.hangs, true);
    }
}

enum err hosts_poll(struct io *io, struct storage *storage, uint64_t host)
{
    AUTO_VALUE(rpc_answer) answer = {0};
    TRY(ask(io, storage, host, WIRE_DRIVES, slice_of(NULL, 0), &answer));
    TRY(inventory_ask(io, storage, host));
    return take_drives(io, storage, host, bytes_slice(&answer.head));
}

/* `skipped` are the hosts that were not asked: the last time on entry, this time on return. The
 * coordinator plans from exact figures, and its response has the health of the cluster. */
static void look_at_all(struct io *io, struct storage *storage, struct host_ids *skipped)
{
    struct host_ids hosts = list_hosts(storage, ANY_HOST);
    struct host_ids before = *skipped;
    uint64_t coordinator = storage->peers.steward(storage->peers.context);
    struct fiber_group group;
    fiber_group_init(&group);
    skipped->count = 0;
    for (uint32_t i = 0; i < hosts.count; i++) {
        uint64_t host = hosts.of[i];
        enum digest_state digest = compare_digest(io, storage, host);
        if (digest == DIGEST_MATCHES && coordinator != host &&
            coordinator != storage->identity.node_id) {
            note_match(io, storage, host);
            skipped->of[skipped->count++] = host;
            continue;
        }
        struct look look = {storage, host, digest == DIGEST_NONE && has(&before, host),
                            digest == DIGEST_MATCHES};
        (void)fiber_group_spawn(io, &group, look_fiber, &look); /* the next time */
    }
    fiber_group_wait(io, &group);
}

struct watch {
    struct host_ids skipped;
    uint64_t due_ns;
    uint32_t served; /* drives of other hosts */
};

enum err hosts_learn(struct io *io, struct storage *storage, const struct drive_page *page)
{
    struct host_ids grown = {0};
    for (uint32_t i = 0; storage->peers.find != NULL && i < page->count; i++) {
        const struct drive_record *record = &page->drives[i];
        if (record->node_id == storage->identity.node_id || record->standing == DRIVE_LOST ||
            targets_find(storage, &record->id) != NULL)
            continue;
        TRY(targets_add_remote(storage, record));
        /* Its host may be starting at the same time as this one: requests wait as for a restart. */
        atomic_store(&targets_find(storage, &record->id)->served_ns, io_now_ns(io));
        if (grown.count < META_HOSTS_MAX && !has(&grown, record->node_id))
            grown.of[grown.count++] = record->node_id;
    }
    /* Their digests may not cover the new drives yet. */
    struct fiber_group group;
    fiber_group_init(&group);
    for (uint32_t i = 0; i < grown.count; i++) {
        struct look look = {.storage = storage, .host = grown.of[i]};
        (void)fiber_group_spawn(io, &group, look_fiber, &look); /* watch_hosts asks them too */
    }
    fiber_group_wait(io, &group);
    return OK;
}

/* Looks every LOOK_MS, and when the digest of a skipped host changes. */
static enum err watch_hosts(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    struct watch *watch = task->state;
    bool is_due = io_now_ns(io) >= watch->due_ns;
    for (uint32_t i = 0; !is_due && i < watch->skipped.count; i++)
        is_due = compare_digest(io, storage, watch->skipped.of[i]) != DIGEST_MATCHES;
    if (!is_due)
        return task_skip(task);
    look_at_all(io, storage, &watch->skipped);
    uint32_t serves = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++)
        serves += storage->targets[i]->host != 0 && target_is_ok(storage->targets[i]);
    /* What is possible changes with who is there. After a failure, placement_tick repeats it. */
    enum err err = serves != watch->served ? placement_reconcile(io, storage) : OK;
    watch->served = serves;
    watch->due_ns = io_now_ns(io) + LOOK_MS * IO_NS_PER_MS;
    task->next_ns = watch->skipped.count == 0 ? watch->due_ns : 0;
    return err;
}

enum err hosts_start(struct io *io, struct storage *storage)
{
    static const struct task_type type =
        TASK("remote-drives", watch_hosts, HOSTS_DIGEST_MS, .completes_step = true);
    return task_start(io, &type, storage, mem_new(struct watch));
}

/* --- readers --- */

static uint64_t silent_ns(struct io *io, const struct storage *storage, uint64_t host)
{
    uint64_t heard_ns = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        if (target->host == host && target->heard_ns > heard_ns)
            heard_ns = target->heard_ns;
    }
    return io_now_ns(io) - heard_ns;
}

bool hosts_is_cut_off(struct io *io, const struct storage *storage, uint64_t host)
{
    return silent_ns(io, storage, host) >= CUT_OFF_NS;
}

uint32_t hosts_list_others(const struct storage *storage, uint64_t out_hosts[META_HOSTS_MAX])
{
    struct host_ids hosts = list_hosts(storage, ANY_HOST);
    memcpy(out_hosts, hosts.of, sizeof hosts.of);
    return hosts.count;
}

uint32_t hosts_list_serving(struct io *io, const struct storage *storage,
                            uint64_t out_hosts[META_HOSTS_MAX])
{
    const struct storage_peers *peers = &storage->peers;
    struct host_ids hosts = list_hosts(storage, ANY_HOST);
    struct host_ids members = {0};
    if (peers->find != NULL)
        members.count = peers->list(io, peers->context, members.of);
    for (uint32_t i = 0; i < members.count && hosts.count < META_HOSTS_MAX; i++) {
        if (!has(&hosts, members.of[i]))
            hosts.of[hosts.count++] = members.of[i];
    }
    memcpy(out_hosts, hosts.of, sizeof hosts.of);
    return hosts.count;
}

enum err hosts_ask_pins(struct io *io, const struct storage *storage, uint64_t host,
                        struct wire_pins *question, struct wire_pinned *out_answer)
{
    AUTO_VALUE(bytes) head = {.max = RPC_HEAD_BYTES_MAX};
    AUTO_VALUE(rpc_answer) answer = {0};
    struct codec codec = codec_writer(&head);
    wire_pins_walk(&codec, question);
    TRY(ask(io, storage, host, WIRE_PINS, bytes_slice(&head), &answer));
    codec = codec_reader(bytes_slice(&answer.head));
    wire_pinned_walk(&codec, out_answer);
    return codec_finish(&codec, "pinned blocks");
}

/* --- writers --- */

enum err hosts_drain_volume(struct io *io, struct storage *storage, uint64_t volume)
{
    struct host_ids hosts = list_hosts(storage, ONLINE);
    for (uint32_t i = 0; i < hosts.count; i++) {
        AUTO_VALUE(bytes) head = {.max = sizeof volume};
        AUTO_VALUE(rpc_answer) answer = {0};
        encode_u64(&head, volume);
        enum err err = ask(io, storage, hosts.of[i], WIRE_DRAIN, bytes_slice(&head), &answer);
        if (err != OK && err != ERR_FENCED) /* the metadata refuses what a lost host still writes */
            return err;
    }
    return OK;
}

void hosts_ask_for_volumes(struct io *io, struct storage *storage)
{
    uint64_t steward = storage->peers.steward(storage->peers.context);
    AUTO_VALUE(rpc_answer) answer = {0};
    if (steward != 0) /* looked for anyway */
        (void)ask(io, storage, steward, WIRE_PLACE, slice_of(NULL, 0), &answer);
}

/* --- reports --- */

bool hosts_report_bad(struct io *io, struct storage *storage, const struct bad_shard *bad)
{
    struct wire_report report = {
        .ref = bad->ref, .slot = (uint8_t)bad->slot, .scrubbed = bad->scrubbed};
    uint64_t steward = storage->peers.steward(storage->peers.context);
    AUTO_VALUE(bytes) head = {.max = 256};
    AUTO_VALUE(rpc_answer) answer = {0};
    if (steward == 0 || steward == storage->identity.node_id)
        return false;
    struct codec codec = codec_writer(&head);
    wire_report_walk(&codec, &report);
    return ask(io, storage, steward, WIRE_REPORT, bytes_slice(&head), &answer) == OK;
}
