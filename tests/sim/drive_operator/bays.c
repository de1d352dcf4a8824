/* See bays.h. */
#include "bays.h"

#include "base/hash.h"
#include "base/list.h"
#include "base/mem.h"
#include <stdlib.h>

static char *shelf_path(unsigned disk)
{
    return mem_format("/shelf%u", disk);
}

static char *store_path(const struct chassis *chassis, const char *path)
{
    char *rest = NULL;
    unsigned long bay = strtoul(path + strlen("/d"), &rest, 10) - 1;
    CHECK(chassis->host->world, bay < BAYS_MAX);
    return mem_format("/shelf%u%s", chassis->disks[bay], rest);
}

static enum err open_store(struct kv_provider *provider, struct lane *lane, const char *path,
                           const struct kv_options *options, struct kv **out_kv)
{
    struct chassis *chassis = CONTAINER_OF(provider, struct chassis, stores);
    struct kv_provider *memory = kv_memory_provider(chassis->host->stores);
    AUTO_STRING name = store_path(chassis, path);
    return memory->open(memory, lane, name, options, out_kv);
}

static enum err copy_store(struct kv_provider *provider, const char *from, const char *to)
{
    struct chassis *chassis = CONTAINER_OF(provider, struct chassis, stores);
    struct kv_provider *memory = kv_memory_provider(chassis->host->stores);
    AUTO_STRING from_name = store_path(chassis, from);
    AUTO_STRING to_name = store_path(chassis, to);
    return memory->copy(memory, from_name, to_name);
}

void chassis_init(struct chassis *chassis, struct host *host)
{
    *chassis = (struct chassis){.stores = {.open = open_store, .copy = copy_store},
                                .host = host,
                                .bay_count = host->world->drive_count};
    for (unsigned bay = 0; bay < chassis->bay_count; bay++)
        chassis_insert(chassis, bay, chassis_new_disk(chassis));
}

static enum err make_directory(struct io *io, struct host *host, void *path)
{
    (void)host;
    TRY(io_make_directory(io, path));
    return io_sync_parent(io, path);
}

unsigned chassis_new_disk(struct chassis *chassis)
{
    AUTO_STRING path = shelf_path(++chassis->disk_count);
    CHECK(chassis->host->world, on(chassis->host, make_directory, path) == OK);
    return chassis->disk_count;
}

unsigned chassis_copy(struct chassis *chassis, unsigned bay)
{
    struct host *host = chassis->host;
    struct kv_provider *memory = kv_memory_provider(host->stores);
    AUTO_STRING original = shelf_path(chassis->disks[bay]);
    AUTO_STRING copy = shelf_path(++chassis->disk_count);
    CHECK(host->world, sim_copy_directory(host->machine, drives[bay], host->machine, copy) == OK);
    CHECK(host->world, memory->copy(memory, original, copy) == OK);
    return chassis->disk_count;
}

unsigned chassis_pull(struct chassis *chassis, unsigned bay)
{
    struct host *host = chassis->host;
    unsigned disk = chassis->disks[bay];
    AUTO_STRING path = shelf_path(disk);
    enum err err = sim_move_directory(host->machine, drives[bay], path);
    CHECK(host->world, err == (disk != NO_DISK ? OK : ERR_NOT_FOUND));
    chassis->disks[bay] = NO_DISK;
    return disk;
}

void chassis_insert(struct chassis *chassis, unsigned bay, unsigned disk)
{
    struct host *host = chassis->host;
    AUTO_STRING path = shelf_path(disk);
    if (disk != NO_DISK)
        CHECK(host->world, sim_move_directory(host->machine, path, drives[bay]) == OK);
    chassis->disks[bay] = disk;
}

struct renaming {
    const char *from, *to;
};

static enum err rename_durably(struct io *io, struct host *host, void *argument)
{
    const struct renaming *renaming = argument;
    (void)host;
    TRY(io_rename(io, renaming->from, renaming->to));
    TRY(io_sync_parent(io, renaming->from));
    return io_sync_parent(io, renaming->to);
}

void chassis_set_superblock(struct chassis *chassis, unsigned disk, bool is_present)
{
    AUTO_STRING inside = mem_format("/shelf%u/superblock", disk);
    AUTO_STRING outside = mem_format("/superblock%u", disk);
    struct renaming renaming = {is_present ? outside : inside, is_present ? inside : outside};
    CHECK(chassis->host->world, on(chassis->host, rename_durably, &renaming) == OK);
}

static enum err append_superblocks(struct io *io, struct host *host, void *out)
{
    enum { HEAD_BYTES = 4096 }; /* has the checksum of the rest */
    (void)host;
    AUTO(buf) buf = buf_new(HEAD_BYTES);
    for (unsigned bay = 0; bay < BAYS_MAX; bay++) {
        AUTO_STRING path = mem_format("%s/superblock", drives[bay]);
        AUTO(file) file = NULL;
        size_t bytes = 0;
        (void)io_list_directory(io, drives[bay], out); /* the bay may be empty */
        if (io_open(io, path, 0, &file) == OK)
            TRY(io_read(io, file, buf, 0, HEAD_BYTES, 0, &bytes));
        bytes_append(out, slice_of(buf->data, bytes));
    }
    return OK;
}

uint64_t chassis_hash(struct chassis *chassis)
{
    AUTO_VALUE(bytes) all = {.max = 1 << 20};
    CHECK(chassis->host->world, on(chassis->host, append_superblocks, &all) == OK);
    return hash64_of(bytes_slice(&all));
}
