/* The metadata service of the tests: see fake_meta.h. */
#include "fake_meta.h"

#include "base/mem.h"
#include "meta/backup.h"
#include "meta/collection.h"
#include "meta/features.h"
#include "meta/gateways.h"
#include "meta/install.h"
#include "meta/pack.h"
#include "meta/ranges.h"
#include "meta/recovery.h"
#include "meta/reencode.h"
#include "meta/removal.h"
#include "meta/settings.h"
#include "meta/usage.h"
#include "meta/volumes.h"
#include <assert.h>
#include <pthread.h>

enum { FAKE_MAX = 65536, FAKE_VOLUMES_MAX = 1024, FAKE_DRIVES_MAX = 4096, FAKE_CALL_NS = 200000 };

struct fake_lease {
    struct lease lease;
    uint64_t holder, boot;
    bool closed;
};

struct fake_setting {
    enum setting_kind kind;
    uint64_t id;
    struct bytes value; /* empty: not set */
};

struct meta_group {
    pthread_mutex_t mutex; /* callers may be on several threads */
    struct drive_record drives[FAKE_DRIVES_MAX];
    uint32_t drive_count;
    bool holds; /* of a recovery */
    struct volume volumes[FAKE_VOLUMES_MAX];
    uint32_t volume_count;
    struct fake_lease leases[FAKE_MAX];
    uint32_t lease_count;
    uint64_t next_sequence;
    struct block_ref live[FAKE_MAX];
    uint32_t live_count;
    struct free_entry freed[FAKE_MAX];
    uint32_t freed_count;
    uint64_t next_position;
    uint64_t searched_count;
    struct fake_setting settings[FAKE_MAX]; /* by kind and id */
    uint32_t setting_count;
    uint64_t catalog_index; /* 0: backups were never enabled */
    bool is_range_down, has_foreign_rows, is_full, takes_no_drives;
};

struct meta_client {
    struct meta_group *server;
};

struct meta_group *fake_meta_new(void)
{
    struct meta_group *server = mem_new(struct meta_group);
    pthread_mutex_init(&server->mutex, NULL);
    server->next_sequence = 1;
    server->next_position = 1;
    return server;
}

void fake_meta_free(struct meta_group *server)
{
    for (uint32_t i = 0; i < server->setting_count; i++)
        bytes_deinit(&server->settings[i].value);
    pthread_mutex_destroy(&server->mutex);
    mem_free(server);
}

struct meta_client *meta_client_new(struct meta_group *server)
{
    struct meta_client *client = mem_new(struct meta_client);
    client->server = server;
    return client;
}

void meta_client_free(struct meta_client *client)
{
    mem_free(client);
}

static void unlock(pthread_mutex_t **mutex)
{
    pthread_mutex_unlock(*mutex);
}

/* Until the scope ends. */
#define LOCKED(server)                                                                             \
    __attribute__((cleanup(unlock))) pthread_mutex_t *locked_ = &(server)->mutex;                  \
    pthread_mutex_lock(locked_)

/* Calls take a while, and do nothing when the caller's machine is off. */
static enum err think(struct io *io)
{
    return io_sleep_until(io, io_now_ns(io) + FAKE_CALL_NS);
}

/* --- drives --- */

static struct drive_record *find_drive(struct meta_group *server, const struct drive_id *id)
{
    for (uint32_t i = 0; i < server->drive_count; i++) {
        if (drive_id_equal(&server->drives[i].id, id))
            return &server->drives[i];
    }
    return NULL;
}

enum err meta_drive_register(struct io *io, struct meta_client *client,
                             const struct drive_record *drive)
{
    TRY(think(io));
    struct meta_group *server = client->server;
    LOCKED(server);
    assert(drive->capacity_bytes > 0);
    if (server->takes_no_drives)
        return ERR_NO_SPACE;
    struct drive_record *known = find_drive(server, &drive->id);
    if (known == NULL) {
        assert(server->drive_count < FAKE_DRIVES_MAX);
        known = &server->drives[server->drive_count++];
        known->standing = DRIVE_IN_SERVICE;
    } else if (drive->mount_counter < known->mount_counter ||
               (drive->mount_counter == known->mount_counter && drive->boot != known->boot)) {
        return ERR_STALE;
    }
    enum drive_standing standing =
        known->standing == DRIVE_DRAINING ? DRIVE_DRAINING : DRIVE_IN_SERVICE;
    *known = *drive;
    known->standing = standing;
    return OK;
}

enum err meta_drive_set_standing(struct io *io, struct meta_client *client,
                                 const struct drive_id *drive, enum drive_standing standing)
{
    TRY(think(io));
    LOCKED(client->server);
    struct drive_record *known = find_drive(client->server, drive);
    if (known == NULL)
        return ERR_NOT_FOUND;
    known->standing = standing;
    return OK;
}

static bool is_named(const struct meta_group *server, const struct drive_id *drive)
{
    for (uint32_t i = 0; i < server->volume_count; i++) {
        for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
            if (drive_id_equal(&server->volumes[i].slots[slot], drive) ||
                drive_id_equal(&server->volumes[i].repair.drives[slot], drive))
                return true;
        }
    }
    return false;
}

enum err meta_drive_forget(struct io *io, struct meta_client *client, const struct drive_id *drive)
{
    TRY(think(io));
    struct meta_group *server = client->server;
    LOCKED(server);
    struct drive_record *known = find_drive(server, drive);
    if (known == NULL)
        return OK;
    if (is_named(server, drive))
        return ERR_NOT_EMPTY;
    *known = server->drives[--server->drive_count];
    return OK;
}

void drive_page_free(struct drive_page *page)
{
    if (page != NULL)
        mem_free(page->drives);
    mem_free(page);
}

enum err meta_drive_list(struct io *io, struct meta_client *client, struct drive_page **out_page)
{
    TRY(think(io));
    LOCKED(client->server);
    struct drive_page *page = mem_new(struct drive_page);
    page->count = client->server->drive_count;
    page->drives = mem_copy(client->server->drives, page->count * sizeof(struct drive_record));
    *out_page = page;
    return OK;
}

/* --- volumes --- */

enum err meta_volume_create(struct io *io, struct meta_client *client, uint8_t data_shards,
                            uint8_t parity_shards, const struct drive_id *drives,
                            struct volume *out_volume)
{
    TRY(think(io));
    struct meta_group *server = client->server;
    LOCKED(server);
    if (server->is_full)
        return ERR_NO_SPACE;
    assert(server->volume_count < FAKE_VOLUMES_MAX);
    struct volume *volume = &server->volumes[server->volume_count++];
    *volume = (struct volume){.id = server->volume_count,
                              .epoch = 1,
                              .state = VOLUME_OPEN,
                              .data_shards = data_shards,
                              .parity_shards = parity_shards};
    for (unsigned i = 0; i < (unsigned)data_shards + parity_shards; i++) {
        const struct drive_record *drive = find_drive(server, &drives[i]);
        assert(drive != NULL && drive->standing == DRIVE_IN_SERVICE);
        for (unsigned j = 0; j < i; j++)
            assert(!drive_id_equal(&drives[i], &drives[j]));
        volume->slots[i] = drives[i];
        volume->slot_epochs[i] = 1;
    }
    *out_volume = *volume;
    return OK;
}

void volume_page_free(struct volume_page *page)
{
    if (page != NULL)
        mem_free(page->volumes);
    mem_free(page);
}

enum err meta_volume_list(struct io *io, struct meta_client *client, struct volume_page **out_page)
{
    TRY(think(io));
    LOCKED(client->server);
    struct volume_page *page = mem_new(struct volume_page);
    page->count = client->server->volume_count;
    page->volumes = mem_copy(client->server->volumes, page->count * sizeof(struct volume));
    *out_page = page;
    return OK;
}

enum err meta_volume_page(struct io *io, struct meta_client *client, uint64_t after,
                          struct volume_page **out_page)
{
    static_assert((int)FAKE_VOLUMES_MAX <= (int)META_VOLUME_PAGE_MAX);
    if (after == 0)
        return meta_volume_list(io, client, out_page);
    *out_page = mem_new(struct volume_page);
    return OK;
}

void volume_changes_free(struct volume_changes *changes)
{
    mem_free(changes);
}

/* Tests change volumes in place, so every refresh must read all of them. */
enum err meta_volume_changes(struct io *io, struct meta_client *client, uint64_t cursor,
                             struct volume_changes **out_changes)
{
    (void)io, (void)client, (void)cursor;
    *out_changes = mem_new(struct volume_changes);
    (*out_changes)->overflow = true;
    return OK;
}

enum err meta_volume_sizes(struct io *io, struct meta_client *client,
                           const struct volume_range *ranges, uint32_t count,
                           struct volume_size *out_sizes)
{
    TRY(think(io));
    LOCKED(client->server);
    for (uint32_t i = 0; i < count; i++) {
        out_sizes[i] = (struct volume_size){.exact = true, .counted = true};
        for (uint32_t j = 0; j < client->server->live_count; j++) {
            const struct block_ref *ref = &client->server->live[j];
            bool inside = ref->id.volume == ranges[i].origin &&
                          ref->id.sequence >= ranges[i].from && ref->id.sequence < ranges[i].to;
            if (inside)
                volume_size_merge(&out_sizes[i], volume_size_of_block(ref->bytes, 0));
        }
    }
    return OK;
}

enum err meta_volume_is_removed(struct io *io, struct meta_client *client, uint64_t volume,
                                bool *out_removed)
{
    (void)client, (void)volume;
    *out_removed = false;
    return think(io);
}

/* Tests of other classes link state_meta.c. */

enum err meta_volume_create_in_class(struct io *io, struct meta_client *client,
                                     uint8_t storage_class, uint8_t data_shards,
                                     uint8_t parity_shards, const struct drive_id *drives,
                                     struct volume *out_volume)
{
    if (storage_class != 0)
        return ERR_UNSUPPORTED;
    return meta_volume_create(io, client, data_shards, parity_shards, drives, out_volume);
}

enum err meta_volume_seal(struct io *io, struct meta_client *client, uint64_t volume,
                          struct volume *out_volume)
{
    TRY(think(io));
    LOCKED(client->server);
    struct volume *known = &client->server->volumes[volume - 1];
    known->sealed = true;
    if (known->state == VOLUME_OPEN)
        known->state = VOLUME_SEALED;
    *out_volume = *known;
    return OK;
}

/* Volumes stay for ever, so that tests find them by their ids. */
enum err meta_volume_retire(struct io *io, struct meta_client *client, uint64_t volume,
                            struct volume *out_volume)
{
    (void)io, (void)client, (void)volume, (void)out_volume;
    return ERR_NOT_EMPTY;
}

enum err meta_volume_remove(struct io *io, struct meta_client *client, uint64_t volume)
{
    (void)io, (void)client, (void)volume;
    return ERR_PRECONDITION;
}

enum err meta_volume_count(struct io *io, struct meta_client *client, struct volume_range range)
{
    (void)io, (void)client, (void)range;
    return OK;
}

void fake_meta_set_hold(struct meta_group *server, bool holds)
{
    server->holds = holds;
}

enum err meta_recovery_find(struct io *io, struct meta_client *client,
                            struct meta_recovery *out_recovery)
{
    (void)io;
    *out_recovery = (struct meta_recovery){.holds = client->server->holds};
    return OK;
}

enum err meta_install_cluster(struct io *io, struct meta_client *client)
{
    (void)io;
    return client->server->is_range_down ? ERR_TIMEOUT : OK;
}

/* No host ever leaves. */
enum err meta_removals_find(struct io *io, struct meta_client *client,
                            struct host_removals *out_removals)
{
    (void)io, (void)client;
    *out_removals = (struct host_removals){.count = 0};
    return OK;
}

enum err meta_tombstones_visit(struct io *io, struct meta_client *client,
                               void (*visit)(void *context, const struct host_tombstone *tombstone),
                               void *context)
{
    (void)io, (void)client, (void)visit, (void)context;
    return OK;
}

const struct leaving_host *host_removals_find(const struct host_removals *removals, uint64_t host)
{
    (void)host;
    assert(removals->count == 0);
    return NULL;
}

enum err meta_lease_open(struct io *io, struct meta_client *client, uint64_t volume,
                         uint64_t holder, uint64_t boot, struct lease *out_lease)
{
    TRY(think(io));
    struct meta_group *server = client->server;
    LOCKED(server);
    assert(server->lease_count < FAKE_MAX);
    if (server->volumes[volume - 1].state != VOLUME_OPEN)
        return ERR_STALE_EPOCH;
    struct fake_lease *lease = &server->leases[server->lease_count++];
    *lease =
        (struct fake_lease){.lease = {.volume = volume,
                                      .from = server->next_sequence,
                                      .to = server->next_sequence + FAKE_LEASE_BLOCKS,
                                      .epoch = server->volumes[volume - 1].epoch,
                                      .data_shards = server->volumes[volume - 1].data_shards,
                                      .parity_shards = server->volumes[volume - 1].parity_shards},
                            .holder = holder,
                            .boot = boot};
    server->next_sequence += FAKE_LEASE_BLOCKS;
    *out_lease = lease->lease;
    return OK;
}

enum err meta_lease_close(struct io *io, struct meta_client *client, const struct lease *lease)
{
    TRY(think(io));
    LOCKED(client->server);
    for (uint32_t i = 0; i < client->server->lease_count; i++) {
        if (client->server->leases[i].lease.from == lease->from)
            client->server->leases[i].closed = true;
    }
    return OK;
}

enum err meta_lease_close_stale(struct io *io, struct meta_client *client, uint64_t holder,
                                uint64_t boot)
{
    TRY(think(io));
    LOCKED(client->server);
    for (uint32_t i = 0; i < client->server->lease_count; i++) {
        struct fake_lease *lease = &client->server->leases[i];
        lease->closed = lease->closed || (lease->holder == holder && lease->boot != boot);
    }
    return OK;
}

enum err meta_lease_close_volume(struct io *io, struct meta_client *client, uint64_t volume)
{
    TRY(think(io));
    LOCKED(client->server);
    for (uint32_t i = 0; i < client->server->lease_count; i++) {
        struct fake_lease *lease = &client->server->leases[i];
        lease->closed = lease->closed || lease->lease.volume == volume;
    }
    return OK;
}

/* --- repair --- */

static bool has_open_lease(const struct meta_group *server, uint64_t volume)
{
    for (uint32_t i = 0; i < server->lease_count; i++) {
        if (server->leases[i].lease.volume == volume && !server->leases[i].closed)
            return true;
    }
    return false;
}

enum err meta_repair_start(struct io *io, struct meta_client *client, uint64_t id, uint32_t slots,
                           const struct drive_id drives[META_SHARDS_MAX], struct volume *out_volume)
{
    TRY(think(io));
    LOCKED(client->server);
    struct volume *volume = &client->server->volumes[id - 1];
    if (volume->repair.id != 0)
        return ERR_BUSY;
    volume->state = VOLUME_REPAIRING;
    volume->epoch++;
    volume->repair = (struct volume_repair){
        .id = client->server->next_position++, .epoch = volume->epoch, .slots = slots};
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if ((slots >> slot & 1) != 0)
            volume->repair.drives[slot] = drives[slot];
    }
    *out_volume = *volume;
    return OK;
}

enum err meta_repair_done(struct io *io, struct meta_client *client, uint64_t id, uint64_t repair,
                          struct volume *out_volume)
{
    TRY(think(io));
    LOCKED(client->server);
    struct volume *volume = &client->server->volumes[id - 1];
    if (volume->repair.id != repair)
        return ERR_STALE;
    if (has_open_lease(client->server, id))
        return ERR_NOT_EMPTY;
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if ((volume->repair.slots >> slot & 1) == 0)
            continue;
        volume->slots[slot] = volume->repair.drives[slot];
        volume->slot_epochs[slot] = volume->repair.epoch;
    }
    volume->repair = (struct volume_repair){.id = 0};
    volume->state = volume->sealed ? VOLUME_SEALED : VOLUME_OPEN;
    volume->epoch++;
    *out_volume = *volume;
    return OK;
}

enum err meta_repair_cancel(struct io *io, struct meta_client *client, uint64_t id, uint64_t repair,
                            struct volume *out_volume)
{
    TRY(think(io));
    LOCKED(client->server);
    struct volume *volume = &client->server->volumes[id - 1];
    if (volume->repair.id != repair)
        return ERR_STALE;
    volume->repair = (struct volume_repair){.id = 0};
    volume->state = volume->sealed ? VOLUME_SEALED : VOLUME_OPEN;
    volume->epoch++;
    *out_volume = *volume;
    return OK;
}

void block_page_free(struct block_page *page)
{
    if (page != NULL)
        mem_free(page->blocks);
    mem_free(page);
}

static bool is_before(struct block_id a, struct block_id b)
{
    return a.volume != b.volume ? a.volume < b.volume : a.sequence < b.sequence;
}

/* Those of `server->live` from `from` on that `wanted` takes, in order. */
static struct block_page *list_live(const struct meta_group *server, struct block_id from,
                                    uint64_t volume, bool missing_only, uint32_t max)
{
    struct block_page *page = mem_new(struct block_page);
    page->blocks = mem_alloc_array((size_t)max + 1, sizeof(struct block_ref));
    for (uint32_t i = 0; i < server->live_count; i++) {
        const struct block_ref *ref = &server->live[i];
        if (is_before(ref->id, from) || (volume != 0 && ref->id.volume != volume) ||
            (missing_only && ref->missing == 0))
            continue;
        uint32_t at = page->count;
        for (; at > 0 && is_before(ref->id, page->blocks[at - 1].id); at--)
            page->blocks[at] = page->blocks[at - 1];
        page->blocks[at] = *ref;
        page->count += page->count < max;
        page->truncated = page->truncated || page->count == max;
    }
    return page;
}

enum err meta_volume_blocks(struct io *io, struct meta_client *client, uint64_t volume,
                            uint64_t from, uint32_t max, struct block_page **out_page)
{
    TRY(think(io));
    LOCKED(client->server);
    *out_page = list_live(client->server, (struct block_id){volume, from}, volume, false, max);
    return OK;
}

enum err meta_repair_list(struct io *io, struct meta_client *client, struct block_id from,
                          uint32_t max, struct block_page **out_page)
{
    TRY(think(io));
    LOCKED(client->server);
    *out_page = list_live(client->server, from, 0, true, max);
    return OK;
}

static struct block_ref *find_live(struct meta_group *server, struct block_id id)
{
    for (uint32_t i = 0; i < server->live_count; i++) {
        if (block_id_equal(server->live[i].id, id))
            return &server->live[i];
    }
    return NULL;
}

void fake_meta_set_missing(struct meta_group *server, const struct block_ref *ref)
{
    LOCKED(server);
    find_live(server, ref->id)->missing = ref->missing;
}

enum err meta_blocks_repaired(struct io *io, struct meta_client *client,
                              const struct block_ref *blocks, uint32_t count)
{
    TRY(think(io));
    LOCKED(client->server);
    for (uint32_t i = 0; i < count; i++) {
        struct block_ref *ref = find_live(client->server, blocks[i].id);
        if (ref != NULL)
            ref->missing &= ~blocks[i].missing;
    }
    return OK;
}

enum err meta_block_find(struct io *io, struct meta_client *client, const struct block_id *ids,
                         uint32_t count, struct block_ref *out_refs)
{
    TRY(think(io));
    LOCKED(client->server);
    for (uint32_t i = 0; i < count; i++) {
        const struct block_ref *ref = find_live(client->server, ids[i]);
        out_refs[i] = ref != NULL ? *ref : (struct block_ref){.bytes = 0};
    }
    return OK;
}

/* --- what is freed --- */

enum err meta_free_done(struct io *io, struct meta_client *client, const uint64_t *positions,
                        uint32_t count)
{
    TRY(think(io));
    struct meta_group *server = client->server;
    LOCKED(server);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < server->freed_count; i++) {
        bool done = false;
        for (uint32_t j = 0; j < count; j++)
            done = done || positions[j] == server->freed[i].position;
        if (!done)
            server->freed[kept++] = server->freed[i];
    }
    server->freed_count = kept;
    return OK;
}

static const struct fake_lease *lease_of(const struct meta_group *server, struct block_id block)
{
    for (uint32_t i = 0; i < server->lease_count; i++) {
        const struct fake_lease *lease = &server->leases[i];
        if (lease->lease.volume == block.volume && block.sequence >= lease->lease.from &&
            block.sequence < lease->lease.to)
            return lease;
    }
    return NULL;
}

static enum block_status status_of(const struct meta_group *server, struct block_id block)
{
    for (uint32_t i = 0; i < server->live_count; i++) {
        if (block_id_equal(server->live[i].id, block))
            return BLOCK_LIVE;
    }
    for (uint32_t i = 0; i < server->freed_count; i++) {
        if (block_id_equal(server->freed[i].block, block))
            return BLOCK_UNKNOWN;
    }
    const struct fake_lease *lease = lease_of(server, block);
    return lease != NULL && lease->closed ? BLOCK_NEVER : BLOCK_UNKNOWN;
}

enum err meta_block_status(struct io *io, struct meta_client *client, const struct block_id *ids,
                           uint32_t count, enum block_status *out_status)
{
    TRY(think(io));
    LOCKED(client->server);
    for (uint32_t i = 0; i < count; i++)
        out_status[i] = status_of(client->server, ids[i]);
    return OK;
}

bool fake_meta_commit(struct meta_group *server, const struct block_ref *ref,
                      const struct lease *lease)
{
    LOCKED(server);
    const struct fake_lease *known = lease_of(server, ref->id);
    assert(known != NULL && known->lease.from == lease->from);
    if (known->closed)
        return false;
    assert(server->live_count < FAKE_MAX);
    server->live[server->live_count++] = *ref;
    return true;
}

void fake_meta_delete(struct meta_group *server, struct block_id block)
{
    LOCKED(server);
    uint32_t at = 0;
    while (at < server->live_count && !block_id_equal(server->live[at].id, block))
        at++;
    assert(at < server->live_count);
    server->live[at] = server->live[--server->live_count];
    assert(server->freed_count < FAKE_MAX);
    server->freed[server->freed_count++] =
        (struct free_entry){.position = server->next_position++, .block = block};
}

uint32_t fake_meta_free_count(const struct meta_group *server)
{
    return server->freed_count;
}

uint32_t fake_meta_open_leases(const struct meta_group *server)
{
    uint32_t open = 0;
    for (uint32_t i = 0; i < server->lease_count; i++)
        open += !server->leases[i].closed;
    return open;
}

const struct volume *fake_meta_volume(const struct meta_group *server, uint64_t volume)
{
    return &server->volumes[volume - 1];
}

struct volume *fake_meta_change_volume(struct meta_group *server, uint64_t volume)
{
    return &server->volumes[volume - 1];
}

enum drive_standing fake_meta_standing(struct meta_group *server, const struct drive_id *drive)
{
    const struct drive_record *known = find_drive(server, drive);
    return known == NULL ? 0 : known->standing;
}

/* --- the tests of re-encoding link state_meta.c --- */

enum err meta_block_locate(struct io *io, struct meta_client *client, struct block_id logical,
                           struct block_id *out_physical)
{
    (void)client;
    *out_physical = logical;
    return think(io);
}

enum err meta_reencode_start(struct io *io, struct meta_client *client,
                             const struct reencode_request *request, struct volume *out_filling)
{
    (void)io, (void)client, (void)request, (void)out_filling;
    return ERR_UNSUPPORTED;
}

enum err meta_reencode_done(struct io *io, struct meta_client *client,
                            const struct reencode_outcome *outcome, struct volume *out_volume)
{
    (void)io, (void)client, (void)outcome, (void)out_volume;
    return ERR_UNSUPPORTED;
}

enum err meta_reencode_cancel(struct io *io, struct meta_client *client, uint64_t job,
                              struct volume *out_volume)
{
    (void)io, (void)client, (void)job, (void)out_volume;
    return ERR_UNSUPPORTED;
}

/* Only an audit needs it. */
enum err meta_usage_list(struct io *io, struct meta_client *client, const uint64_t *ids,
                         uint32_t count, struct usage_page **out_page)
{
    (void)io, (void)client, (void)ids, (void)count, (void)out_page;
    return ERR_UNSUPPORTED;
}

void usage_page_free(struct usage_page *page)
{
    assert(page == NULL);
}

/* --- one key range, without packs --- */

void range_directory_free(struct range_directory *directory)
{
    if (directory != NULL)
        mem_free(directory->entries);
    mem_free(directory);
}

enum err meta_ranges_list(struct io *io, struct meta_client *client,
                          struct range_directory **out_directory)
{
    (void)io, (void)client;
    struct range_directory *directory = mem_new(struct range_directory);
    *directory = (struct range_directory){.entries = mem_new(struct range_entry), .count = 1};
    directory->entries[0].range.group = META_ROOT_GROUP;
    *out_directory = directory;
    return OK;
}

enum err meta_packs_list(struct io *io, struct meta_client *client, uint64_t group,
                         enum pack_filter filter, struct block_id after, struct pack_page *out_page)
{
    (void)io, (void)client, (void)group, (void)filter;
    *out_page = (struct pack_page){.last = after};
    return OK;
}

/* --- settings --- */

enum err meta_feature_level(struct io *io, struct meta_client *client, uint32_t *out_level)
{
    (void)io, (void)client;
    *out_level = FEATURE_LEVEL_LATEST;
    return OK;
}

/* The position of the first setting from this one on. */
static uint32_t seek_setting(const struct meta_group *server, enum setting_kind kind, uint64_t id)
{
    uint32_t at = 0;
    while (at < server->setting_count &&
           (server->settings[at].kind != kind ? server->settings[at].kind < kind
                                              : server->settings[at].id < id))
        at++;
    return at;
}

/* Added if necessary. */
static struct bytes *setting_value(struct meta_group *server, enum setting_kind kind, uint64_t id)
{
    uint32_t at = seek_setting(server, kind, id);
    struct fake_setting *setting = &server->settings[at];
    if (at == server->setting_count || setting->kind != kind || setting->id != id) {
        assert(server->setting_count < FAKE_MAX);
        memmove(setting + 1, setting, (server->setting_count++ - at) * sizeof *setting);
        *setting = (struct fake_setting){kind, id, {.max = META_SETTING_BYTES_MAX}};
    }
    return &setting->value;
}

enum err meta_setting_put(struct io *io, struct meta_client *client, enum setting_kind kind,
                          uint64_t id, const struct slice *expected, struct slice value)
{
    TRY(think(io));
    LOCKED(client->server);
    struct bytes *stored = setting_value(client->server, kind, id);
    if (expected != NULL && !slice_equal(*expected, bytes_slice(stored)))
        return ERR_PRECONDITION;
    bytes_clear(stored);
    bytes_append(stored, value);
    return OK;
}

void fake_meta_set_catalog(struct meta_group *server, uint64_t index)
{
    server->catalog_index = index;
}

enum err meta_catalog_read(struct io *io, struct meta_client *client, uint64_t known_index,
                           bool always, struct meta_catalog *catalog)
{
    (void)io, (void)always;
    uint64_t index = client->server->catalog_index;
    if (index == 0)
        return ERR_NOT_FOUND;
    if (index == known_index)
        return ERR_EXISTS;
    *catalog = (struct meta_catalog){
        .position = {.term = 1, .index = index}, .content_hash = index << 1, .released_through = 1};
    return OK;
}

enum err meta_setting_find(struct io *io, struct meta_client *client, enum setting_kind kind,
                           uint64_t id, struct bytes *out_value)
{
    (void)io;
    LOCKED(client->server);
    const struct bytes *stored = setting_value(client->server, kind, id);
    if (stored->bytes == 0)
        return ERR_NOT_FOUND;
    bytes_clear(out_value);
    bytes_append(out_value, bytes_slice(stored));
    return OK;
}

enum err meta_setting_list(struct io *io, struct meta_client *client, enum setting_kind kind,
                           uint64_t from, struct setting_page **out_page)
{
    (void)io;
    struct meta_group *server = client->server;
    LOCKED(server);
    struct setting_page *page = mem_new(struct setting_page);
    for (uint32_t i = seek_setting(server, kind, from);
         i < server->setting_count && server->settings[i].kind == kind && !page->truncated; i++) {
        const struct fake_setting *stored = &server->settings[i];
        page->truncated = stored->value.bytes > 0 && page->count == META_SETTING_LIST_MAX;
        if (stored->value.bytes == 0 || page->truncated)
            continue;
        page->settings[page->count] = (struct setting){stored->id, {.max = META_SETTING_BYTES_MAX}};
        bytes_append(&page->settings[page->count++].value, bytes_slice(&stored->value));
    }
    *out_page = page;
    return OK;
}

enum err meta_gateways_list(struct io *io, struct meta_client *client,
                            struct gateway_list **out_list)
{
    (void)io, (void)client;
    *out_list = mem_new(struct gateway_list);
    return OK;
}

void setting_page_free(struct setting_page *page)
{
    for (uint32_t i = 0; page != NULL && i < page->count; i++)
        bytes_deinit(&page->settings[i].value);
    mem_free(page);
}

/* --- key ranges: there is one, unless a test pretends otherwise --- */

void fake_meta_set_full(struct meta_group *server, bool is_full)
{
    server->is_full = is_full;
}

void fake_meta_refuse_drives(struct meta_group *server, bool refuses)
{
    server->takes_no_drives = refuses;
}

void fake_meta_set_range_down(struct meta_group *server, bool is_down)
{
    server->is_range_down = is_down;
}

void fake_meta_delete_after_split(struct meta_group *server, struct block_id block)
{
    assert(server->freed_count < FAKE_MAX);
    server->freed[server->freed_count++] =
        (struct free_entry){.position = server->next_position++, .block = block};
    server->has_foreign_rows = true;
}

enum err meta_lease_close_available(struct io *io, struct meta_client *client, uint64_t volume,
                                    bool *out_is_closed)
{
    if (out_is_closed != NULL)
        *out_is_closed = true;
    return meta_lease_close_volume(io, client, volume);
}

enum err meta_repair_done_closing(struct io *io, struct meta_client *client, uint64_t volume,
                                  uint64_t repair, struct volume *out_volume)
{
    (void)io, (void)client, (void)volume, (void)repair, (void)out_volume;
    return ERR_UNSUPPORTED;
}

enum err meta_lease_confirm(struct io *io, struct meta_client *client, struct block_id block)
{
    (void)io, (void)client, (void)block;
    return OK;
}

enum err meta_leases_finish(struct io *io, struct meta_client *client, uint32_t *out_entry_count)
{
    (void)io, (void)client;
    *out_entry_count = 0;
    return OK;
}

enum err meta_block_status_runs(struct io *io, struct meta_client *client,
                                const struct block_id *ids, const bool *begins_run, uint32_t count,
                                enum block_status *out_status)
{
    for (uint32_t i = 1; i < count; i++) {
        assert(begins_run[i] || ids[i].volume == ids[i - 1].volume);
        assert(begins_run[i] || ids[i].sequence >= ids[i - 1].sequence);
    }
    client->server->searched_count += count;
    return meta_block_status(io, client, ids, count, out_status);
}

uint64_t fake_meta_searched_count(const struct meta_group *server)
{
    return server->searched_count;
}

enum err meta_volume_leases(struct io *io, struct meta_client *client, uint64_t volume,
                            struct volume_leases *out_leases)
{
    TRY(think(io));
    LOCKED(client->server);
    out_leases->count = 0;
    for (uint32_t i = 0; i < client->server->lease_count; i++) {
        const struct fake_lease *known = &client->server->leases[i];
        if (known->closed || known->lease.volume != volume)
            continue;
        if (out_leases->count < META_VOLUME_LEASES_MAX)
            out_leases->of[out_leases->count++].from = known->lease.from;
        out_leases->of[out_leases->count - 1].to = known->lease.to;
    }
    return OK;
}

struct free_cursor *free_cursor_new(void)
{
    return NULL;
}

void free_cursor_free(struct free_cursor *cursor)
{
    assert(cursor == NULL);
}

void free_batch_deinit(struct free_batch *batch)
{
    mem_free(batch->blocks);
}

enum err meta_free_batch_read(struct io *io, struct meta_client *client, struct free_cursor *cursor,
                              bool is_coordinator, enum free_round round, struct free_batch *batch)
{
    (void)cursor, (void)round;
    if (!is_coordinator)
        return OK;
    TRY(think(io));
    struct meta_group *server = client->server;
    LOCKED(server);
    batch->list_count = 1;
    batch->blocks = mem_alloc_array(server->freed_count, sizeof *batch->blocks);
    for (uint32_t i = 0; i < server->freed_count; i++) {
        if (!server->has_foreign_rows || find_live(server, server->freed[i].block) == NULL)
            batch->blocks[batch->count++] = (struct freed_block){META_ROOT_GROUP, server->freed[i]};
    }
    return OK;
}

enum err meta_free_batch_done(struct io *io, struct meta_client *client, struct free_cursor *cursor,
                              struct free_batch *batch)
{
    (void)cursor;
    uint64_t *positions = mem_alloc_array(batch->count, sizeof *positions);
    for (uint32_t i = 0; i < batch->count; i++)
        positions[i] = batch->blocks[i].entry.position;
    enum err err = batch->count > 0 ? meta_free_done(io, client, positions, batch->count) : OK;
    mem_free(positions);
    return err;
}

enum err meta_volume_blocks_available(struct io *io, struct meta_client *client, uint64_t volume,
                                      uint64_t from, uint32_t max, struct block_page **out_page,
                                      bool *out_is_complete)
{
    TRY(meta_volume_blocks(io, client, volume, from, max, out_page));
    struct block_page *page = *out_page;
    *out_is_complete = !client->server->is_range_down;
    if (!*out_is_complete && !page->truncated)
        page->count /= 2;
    return OK;
}

enum err meta_repair_list_available(struct io *io, struct meta_client *client, struct block_id from,
                                    uint32_t max, struct block_page **out_page,
                                    bool *out_is_complete)
{
    *out_is_complete = true;
    return meta_repair_list(io, client, from, max, out_page);
}
