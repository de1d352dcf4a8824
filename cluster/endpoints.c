/* See cluster/endpoints.h. Formats: docs/internals/formats/hosts.md#endpoints. */
#include "cluster/endpoints.h"
#include "base/crc.h"
#include "base/mem.h"
#include "rpc/gateway_id.h"
#include "rpc/hint.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include <assert.h>
#include <stdio.h>

enum {
    KIND_ENDPOINTS = 0x0e0, /* empty -> struct table */
    TABLE_VERSION = 1,
    IP_BYTES_MAX = 64, /* "[IPV6%SCOPE]" with its NUL */
    /* A host that replaces another is seen before it is in the member table. */
    ENTRIES_MAX = CLUSTER_HOSTS_MAX + 2,
    CRC_BYTES = 4,
    TICK_MS = 250,
};
static_assert(ENTRIES_MAX * (IP_BYTES_MAX + 16) < ENDPOINTS_SAVED_BYTES_MAX);
#define CALL_EVERY_NS IO_NS_PER_S
#define CALL_TIMEOUT_NS IO_NS_PER_S
/* A sighting is passed on, and outranks what others report, for this long. */
#define FRESH_NS (3 * CALL_EVERY_NS)
/* Behind NAT the source address may change with every connection. */
#define SAVE_EVERY_NS (2 * IO_NS_PER_S)

struct entry {
    uint64_t node_id;
    char ip[IP_BYTES_MAX];
    uint64_t seen_ns; /* by this host itself; 0: restored, or reported by another */
};

struct table {
    uint32_t count;
    struct entry of[ENTRIES_MAX];
};

struct endpoints {
    struct io *home;
    struct connections *connections;
    enum err (*save)(struct io *io, void *context, struct slice text);
    void *context;
    bool has_name; /* this host */
    struct table table;
    bool unsaved;
    uint64_t save_ns, call_ns; /* not before */
    struct host_state hosts[CLUSTER_HOSTS_MAX];
    uint32_t host_count;
};

/* --- the table --- */

static bool is_ip(const char *text)
{
    return text[0] != '\0' && strspn(text, "0123456789abcdef.:%[]") == strlen(text);
}

static void walk_table(struct codec *codec, struct table *table)
{
    codec_version(codec, TABLE_VERSION);
    codec_count(codec, &table->count, ENTRIES_MAX, sizeof(uint64_t));
    for (uint32_t i = 0; i < table->count; i++) {
        codec_u64(codec, &table->of[i].node_id);
        codec_text(codec, table->of[i].ip, sizeof table->of[i].ip);
        if (codec_reading(codec) && !is_ip(table->of[i].ip))
            codec_fail(codec);
    }
}

static enum err decode_table(struct slice text, struct table *out)
{
    struct table table = {.count = 0};
    struct codec codec = codec_reader(text);
    walk_table(&codec, &table);
    TRY(codec_finish(&codec, "endpoints"));
    *out = table;
    return OK;
}

static struct entry *find_entry(struct table *table, uint64_t node_id)
{
    for (uint32_t i = 0; i < table->count; i++)
        if (table->of[i].node_id == node_id)
            return &table->of[i];
    return NULL;
}

static const struct host_state *find_host(const struct endpoints *endpoints, uint64_t node_id)
{
    for (uint32_t i = 0; i < endpoints->host_count; i++)
        if (endpoints->hosts[i].node_id == node_id)
            return &endpoints->hosts[i];
    return NULL;
}

/* A full table gives up the entry of a host that is not a member. */
static struct entry *make_room(struct endpoints *endpoints)
{
    struct table *table = &endpoints->table;
    if (table->count < ENTRIES_MAX)
        return &table->of[table->count++];
    uint32_t i = 0;
    while (i + 1 < ENTRIES_MAX && find_host(endpoints, table->of[i].node_id) != NULL)
        i++;
    return &table->of[i];
}

static void put_entry(struct endpoints *endpoints, const struct entry *entry)
{
    struct entry *place = find_entry(&endpoints->table, entry->node_id);
    endpoints->unsaved |= place == NULL || strcmp(place->ip, entry->ip) != 0;
    *(place != NULL ? place : make_room(endpoints)) = *entry;
}

static bool is_fresh(struct io *io, const struct entry *entry)
{
    return entry != NULL && entry->seen_ns != 0 && io_now_ns(io) < entry->seen_ns + FRESH_NS;
}

/* --- calls from other hosts --- */

struct visit {
    struct endpoints *endpoints;
    const struct rpc_identity *peer;
    struct bytes *out;
};

static void note_visit(struct io *io, void *argument)
{
    const struct visit *visit = argument;
    struct endpoints *endpoints = visit->endpoints;
    struct entry entry = {.node_id = visit->peer->id, .seen_ns = io_now_ns(io)};
    int bytes = snprintf(entry.ip, sizeof entry.ip, "%s", visit->peer->address);
    if (!node_id_is_gateway(entry.node_id) && bytes < (int)sizeof entry.ip && is_ip(entry.ip))
        put_entry(endpoints, &entry);
    struct table fresh = {.count = 0};
    for (uint32_t i = 0; i < endpoints->table.count; i++)
        if (is_fresh(io, &endpoints->table.of[i]))
            fresh.of[fresh.count++] = endpoints->table.of[i];
    struct codec codec = codec_writer(visit->out);
    walk_table(&codec, &fresh);
}

static enum err handle_call(struct io *io, void *context, const struct rpc_arrival *arrival,
                            struct rpc_answer *answer)
{
    struct visit visit = {.endpoints = context, .peer = arrival->peer, .out = &answer->head};
    if (arrival->peer->id == 0)
        return FAIL(ERR_MISMATCH, "endpoints requested by a non-member address=%s",
                    arrival->peer->address);
    io_call(io, visit.endpoints->home, note_visit, &visit);
    return OK;
}

/* --- calls to other hosts --- */

static enum err call_host(struct io *io, struct endpoints *endpoints, uint64_t node_id,
                          struct table *out_table)
{
    struct rpc_peer *peer = connections_find(io, endpoints->connections, node_id);
    struct rpc_peer_state state = {.connections = 0};
    if (peer != NULL)
        rpc_peer_get_state(peer, &state);
    if (state.connections == 0)
        return ERR_CLOSED;
    struct rpc_request request = {.kind = KIND_ENDPOINTS};
    AUTO_VALUE(rpc_answer) answer = {0};
    TRY(WITH_DETACHED_TIMEOUT(io, CALL_TIMEOUT_NS, rpc_call(io, peer, &request, &answer)));
    return decode_table(bytes_slice(&answer.head), out_table);
}

/* Of several reports about a host the first counts, so that its hint does not flap when hosts see
 * it at different addresses. Returns whether any host answered. */
static bool call_hosts(struct io *io, struct endpoints *endpoints)
{
    bool reported[CLUSTER_HOSTS_MAX] = {false};
    bool answered = false;
    for (uint32_t i = 0; i < endpoints->host_count; i++) {
        struct table table;
        if (!endpoints->hosts[i].is_observed)
            continue;
        enum err err = call_host(io, endpoints, endpoints->hosts[i].node_id, &table);
        answered |= err != ERR_CLOSED;
        for (uint32_t j = 0; err == OK && j < endpoints->host_count; j++) {
            const struct host_state *host = &endpoints->hosts[j];
            const struct entry *report = host->here ? NULL : find_entry(&table, host->node_id);
            if (report == NULL || reported[j] ||
                is_fresh(io, find_entry(&endpoints->table, host->node_id)))
                continue;
            reported[j] = true;
            put_entry(endpoints, report);
        }
    }
    return answered;
}

/* --- the fiber --- */

static void set_hints(struct io *io, struct endpoints *endpoints)
{
    for (uint32_t i = 0; i < endpoints->host_count; i++) {
        const struct host_state *host = &endpoints->hosts[i];
        const struct entry *entry = find_entry(&endpoints->table, host->node_id);
        struct rpc_peer *peer = connections_find(io, endpoints->connections, host->node_id);
        if (entry == NULL || peer == NULL || host_address_is_number(host->address))
            continue;
        AUTO_STRING hint = mem_format("%s%s", entry->ip, strrchr(host->address, ':'));
        rpc_peer_set_hint(peer, hint);
        if (host->is_observed)
            rpc_peer_connect(io, peer, RPC_CONSENSUS);
    }
}

static void save_table(struct io *io, struct endpoints *endpoints)
{
    AUTO_VALUE(bytes) text = {.max = ENDPOINTS_SAVED_BYTES_MAX};
    struct codec codec = codec_writer(&text);
    walk_table(&codec, &endpoints->table);
    encode_u32(&text, crc32c_update(0, bytes_slice(&text)));
    endpoints->unsaved = false;
    /* Without the file the next start only waits for DNS. */
    (void)endpoints->save(io, endpoints->context, bytes_slice(&text));
    endpoints->save_ns = io_now_ns(io) + SAVE_EVERY_NS;
}

static void restore_table(struct table *table, struct slice saved)
{
    if (saved.bytes <= CRC_BYTES)
        return;
    struct slice text = slice_first(saved, saved.bytes - CRC_BYTES);
    if (load_u32(saved.data + text.bytes) == crc32c_update(0, text))
        (void)decode_table(text, table); /* it stays empty otherwise */
}

bool endpoints_find_saved(struct slice saved, const struct member *member,
                          char out[HOST_ADDRESS_BYTES_MAX])
{
    struct table table = {.count = 0};
    restore_table(&table, saved);
    const struct entry *entry = find_entry(&table, member->node_id);
    if (entry == NULL || host_address_is_number(member->address))
        return false;
    (void)snprintf(out, HOST_ADDRESS_BYTES_MAX, "%s%s", entry->ip, strrchr(member->address, ':'));
    return true;
}

static bool uses_names(const struct endpoints *endpoints)
{
    bool any = endpoints->has_name;
    for (uint32_t i = 0; i < endpoints->host_count; i++)
        any = any || !host_address_is_number(endpoints->hosts[i].address);
    return any;
}

static enum err tick(struct io *io, struct task *task)
{
    struct endpoints *endpoints = task->owner;
    endpoints->host_count = connections_show(endpoints->connections, endpoints->hosts);
    if (!uses_names(endpoints))
        return task_idle(task);
    set_hints(io, endpoints);
    if (io_now_ns(io) >= endpoints->call_ns && call_hosts(io, endpoints))
        endpoints->call_ns = io_now_ns(io) + CALL_EVERY_NS;
    if (endpoints->unsaved && io_now_ns(io) >= endpoints->save_ns)
        save_table(io, endpoints);
    return OK;
}

static const struct task_type TICK_TASK = TASK("endpoints", tick, TICK_MS);

/* --- life cycle --- */

struct endpoints *endpoints_new(struct io *io, const struct endpoints_options *options)
{
    struct endpoints *endpoints = mem_new(struct endpoints);
    endpoints->home = io;
    endpoints->connections = options->connections;
    endpoints->save = options->save;
    endpoints->context = options->context;
    endpoints->has_name = !host_address_is_number(options->own_address);
    restore_table(&endpoints->table, options->saved);
    rpc_handle(options->rpc, KIND_ENDPOINTS, handle_call, endpoints);
    return endpoints;
}

enum err endpoints_start(struct io *io, struct endpoints *endpoints)
{
    assert(io == endpoints->home);
    return task_start(io, &TICK_TASK, endpoints, NULL);
}

void endpoints_free(struct endpoints *endpoints)
{
    mem_free(endpoints);
}
