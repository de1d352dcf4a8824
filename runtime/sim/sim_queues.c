/* See sim_queues.h. */
#include "sim_queues.h"
#include "base/hash.h"
#include "base/mem.h"
#include "sim_machine.h"
#include <string.h>

enum { WINDOW_BYTES = 8 << 20, NEAR_BYTES = 1 << 20 };

static uint64_t reserve(const struct sim *sim, uint64_t *busy_until_ns, uint64_t ns)
{
    *busy_until_ns = (*busy_until_ns > sim->now_ns ? *busy_until_ns : sim->now_ns) + ns;
    return *busy_until_ns;
}

/* --- links --- */

void sim_set_network_model(struct sim *sim, struct sim_network_model model)
{
    sim->network_model = model;
    assert(sim->options.net_window_bytes <= WINDOW_BYTES);
    sim->options.net_window_bytes = WINDOW_BYTES;
    LIST_EACH(struct sim_connection, connection, &sim->net.connections, node)
    connection->ends[0].window_bytes = connection->ends[1].window_bytes = WINDOW_BYTES;
}

uint64_t sim_queue_packet(struct sim_machine *from, struct sim_machine *to, size_t bytes)
{
    const struct sim *sim = from->sim;
    if (from == to || sim->network_model.bytes_per_s == 0)
        return sim->now_ns;
    uint64_t ns = bytes * IO_NS_PER_S / sim->network_model.bytes_per_s;
    uint64_t sent_ns = reserve(sim, &from->queues.sending_until_ns, ns);
    uint64_t received_ns = reserve(sim, &to->queues.receiving_until_ns, ns);
    return sent_ns > received_ns ? sent_ns : received_ns;
}

/* --- disks --- */

static uint64_t hash_directory(const char *path)
{
    path += strspn(path, "/");
    return hash64_of(slice_of(path, strcspn(path, "/")));
}

static struct sim_disk_queue *disk_of(struct sim_machine *machine, const char *path)
{
    struct sim_queues *queues = &machine->queues;
    uint64_t hash = hash_directory(path);
    for (unsigned i = 0; i < queues->disk_count; i++)
        if (queues->disks[i].directory_hash == hash)
            return &queues->disks[i];
    /* A test that fills the root with files gets one disk for the rest of them. */
    if (queues->disk_count < SIM_DISK_QUEUES_MAX) {
        list_init(&queues->disks[queues->disk_count].cache);
        queues->disks[queues->disk_count++].directory_hash = hash;
    }
    return &queues->disks[queues->disk_count - 1];
}

void sim_set_default_disk_model(struct sim *sim, struct sim_disk_model model)
{
    sim->disk_model = model;
}

void sim_set_disk_model(struct sim_machine *machine, const char *directory,
                        struct sim_disk_model model)
{
    struct sim_disk_queue *disk = disk_of(machine, directory);
    assert(disk->directory_hash == hash_directory(directory));
    disk->has_model = true;
    disk->model = model;
}

void sim_spin_down(struct sim_machine *machine, const char *directory, uint64_t spin_up_ns)
{
    disk_of(machine, directory)->spin_up_ns = spin_up_ns;
}

struct sim_disk_totals sim_disk_totals(const struct sim_machine *machine, const char *directory)
{
    struct sim_disk_totals sum = {0};
    for (unsigned i = 0; i < machine->queues.disk_count; i++) {
        const struct sim_disk_queue *disk = &machine->queues.disks[i];
        if (directory != NULL && disk->directory_hash != hash_directory(directory))
            continue;
        sum.reads += disk->totals.reads;
        sum.writes += disk->totals.writes;
        sum.flushes += disk->totals.flushes;
        sum.seeks += disk->totals.seeks;
        sum.lookups += disk->totals.lookups;
        sum.read_bytes += disk->totals.read_bytes;
    }
    return sum;
}

/* This and flush return the bytes that pass under the head. */
static uint64_t transfer(struct sim_disk_queue *disk, const struct io_operation *operation)
{
    uint64_t file_hash = hash64_of(slice_of_text(operation->file->path));
    uint64_t gap = operation->offset - disk->head_offset; /* wraps if it lies behind the head */
    if (file_hash != disk->head_file_hash || gap > NEAR_BYTES) {
        disk->totals.seeks++;
        gap = 0;
    }
    disk->head_file_hash = file_hash;
    disk->head_offset = operation->offset + operation->bytes;
    return gap + operation->bytes;
}

static uint64_t flush(struct sim_disk_queue *disk)
{
    uint64_t bytes = disk->dirty_bytes;
    disk->totals.flushes++;
    disk->totals.seeks += bytes > 0 ? 2 : 1;
    disk->head_file_hash = disk->dirty_bytes = 0;
    return bytes;
}

static uint64_t queue_at_disk(struct sim_machine *machine, const struct io_operation *operation)
{
    const struct sim *sim = machine->sim;
    if (operation->kind == IO_OPEN || operation->kind == IO_STAT)
        disk_of(machine, operation->path)->totals.lookups++;
    if (operation->file == NULL)
        return sim->now_ns;

    struct sim_disk_queue *disk = disk_of(machine, operation->file->path);
    bool reads = operation->kind == IO_READ, writes = operation->kind == IO_WRITE;
    uint64_t former_seeks = disk->totals.seeks, bytes = 0;
    disk->totals.reads += reads;
    disk->totals.read_bytes += reads ? operation->bytes : 0;
    disk->totals.writes += writes;
    if (reads || (writes && operation->file->direct))
        bytes += transfer(disk, operation);
    else if (writes)
        disk->dirty_bytes += operation->bytes;
    if (operation->kind == IO_SYNC || (writes && (operation->flags & WRITE_DURABLE) != 0))
        bytes += flush(disk);

    struct sim_disk_model model = disk->has_model ? disk->model : sim->disk_model;
    uint64_t seeks = disk->totals.seeks - former_seeks;
    if (model.bytes_per_s == 0 || bytes + seeks == 0)
        return sim->now_ns;
    uint64_t ns =
        disk->spin_up_ns + seeks * model.seek_ns + bytes * IO_NS_PER_S / model.bytes_per_s;
    disk->spin_up_ns = 0;
    return reserve(sim, &disk->busy_until_ns, ns);
}

static void shrink_cache(struct sim_disk_queue *disk, uint64_t bytes)
{
    while (disk->cached_bytes > bytes) {
        struct sim_cached_read *read =
            CONTAINER_OF(list_pop_front(&disk->cache), struct sim_cached_read, node);
        disk->cached_bytes -= read->bytes;
        mem_free(read);
    }
}

void sim_set_page_cache(struct sim *sim, uint64_t bytes)
{
    sim->page_cache_bytes = bytes;
    for (unsigned i = 0; i < sim->machine_count; i++) {
        for (unsigned j = 0; j < sim->machines[i]->queues.disk_count; j++)
            shrink_cache(&sim->machines[i]->queues.disks[j], 0);
    }
}

/* Raises wanted->ready_ns. */
static bool is_cached(struct sim_disk_queue *disk, struct sim_cached_read *wanted)
{
    for (uint64_t offset = wanted->offset, before = UINT64_MAX; offset != before;) {
        before = offset;
        LIST_EACH(struct sim_cached_read, read, &disk->cache, node)
        {
            if (read->file_hash != wanted->file_hash || offset - read->offset >= read->bytes)
                continue;
            offset = read->offset + read->bytes;
            wanted->ready_ns =
                read->ready_ns > wanted->ready_ns ? read->ready_ns : wanted->ready_ns;
            if (offset >= wanted->offset + wanted->bytes)
                return true;
        }
    }
    return false;
}

uint64_t sim_queue_operation(struct sim_machine *machine, const struct io_operation *operation)
{
    const struct sim *sim = machine->sim;
    if (sim->page_cache_bytes == 0 || operation->kind != IO_READ || operation->file->direct ||
        operation->bytes == 0)
        return queue_at_disk(machine, operation);
    struct sim_disk_queue *disk = disk_of(machine, operation->file->path);
    struct sim_cached_read read = {.file_hash = hash64_of(slice_of_text(operation->file->path)),
                                   .offset = operation->offset,
                                   .bytes = operation->bytes,
                                   .ready_ns = sim->now_ns};
    if (is_cached(disk, &read))
        return read.ready_ns;
    read.ready_ns = queue_at_disk(machine, operation);
    struct sim_cached_read *kept = mem_copy(&read, sizeof read);
    list_push_back(&disk->cache, &kept->node);
    disk->cached_bytes += read.bytes;
    shrink_cache(disk, sim->page_cache_bytes);
    return read.ready_ns;
}

void sim_queues_clear(struct sim_machine *machine)
{
    for (unsigned i = 0; i < machine->queues.disk_count; i++) {
        machine->queues.disks[i].busy_until_ns = 0;
        shrink_cache(&machine->queues.disks[i], 0);
    }
}

void sim_draw_slow_hardware(struct sim *sim)
{
    struct sim_network_model network = {.round_trip_ns = (2 + sim_draw(sim, 19)) * IO_NS_PER_MS};
    network.bytes_per_s = (1 + sim_draw(sim, 10)) * 100000000 / 8;
    sim_set_network_model(sim, network);
    struct sim_disk_model disk = {.seek_ns = (4 + sim_draw(sim, 9)) * IO_NS_PER_MS};
    disk.bytes_per_s = (10 + sim_draw(sim, 16)) * 10000000;
    sim_set_default_disk_model(sim, disk);
}
