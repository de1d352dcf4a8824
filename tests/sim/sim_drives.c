/* See sim_drives.h. */
#include "sim_drives.h"

#include "base/mem.h"
#include "meta/client.h"
#include "runtime/sync.h"
#include "sim_machine.h"
#include "sim_sectors.h"

enum {
    FLIPS_MAX = 8,
    FLIP_SHRINK_BITS = 8,
    NAMES_BYTES_MAX = 1 << 20,
    WHOLE_SECONDS = 5,    /* without a word of the opposite */
    MEND_SECONDS = 3600,  /* at most */
    SETTLE_SECONDS = 120, /* replicas and the collection */
    BLOCKS_PAGE = 1024,
};

/* --- places --- */

void drives_name(struct host *host)
{
    host->voter = host->drive_count;
    for (unsigned i = 0; i < host->drive_count; i++) {
        char *directory = host->drives[i].directory;
        if (host->drive_count == 1)
            snprintf(directory, DIRECTORY_BYTES_MAX, "/data");
        else
            snprintf(directory, DIRECTORY_BYTES_MAX, "/d%u", i + 1);
    }
}

/* Of two drives the one with the voter is what the metadata stands on; of four, two that go at once
 * end the quorum. */
unsigned drives_hurt_max(const struct host *host)
{
    static const unsigned char max[DRIVES_MAX + 1] = {0, 0, 1, 1, 1, 2, 2, 2, 2};
    return max[host->drive_count] + (host->drive_count == 4 && host->world->auto_recover);
}

static unsigned hurt_count(const struct host *host)
{
    unsigned count = 0;
    for (unsigned i = 0; i < host->drive_count; i++)
        count += host->drives[i].hurt;
    return count;
}

bool drives_are_hurt(const struct host *host)
{
    return hurt_count(host) > 0;
}

/* The voters are on the ordinary drives, and four of those have only three. */
static bool would_end_quorum(const struct host *host, unsigned drive)
{
    unsigned ordinary = host->drive_count - host->fast_count;
    bool is_another_hurt = false;
    for (unsigned i = 0; i < ordinary; i++)
        is_another_hurt |= i != drive && host->drives[i].hurt;
    return host->fast_count > 0 && ordinary == 4 && drive < ordinary && is_another_hurt;
}

/* It has the only voter, or may have. */
static bool stands_alone(const struct host *host, const struct drive_place *drive)
{
    return host->drive_count == 2 && (host->voter > 1 || drive == &host->drives[host->voter]);
}

/* A drive that may be hurt now, or NULL. One that is hurt may be hit again. */
static struct drive_place *choose_victim(struct host *host)
{
    bool again = hurt_count(host) >= drives_hurt_max(host);
    struct drive_place *candidates[DRIVES_MAX];
    unsigned count = 0;
    for (unsigned i = 0; i < host->drive_count; i++) {
        struct drive_place *drive = &host->drives[i];
        if (!stands_alone(host, drive) && !would_end_quorum(host, i) && !drive->away &&
            drive->hurt == again)
            candidates[count++] = drive;
    }
    return count == 0 ? NULL : candidates[draw(host->world, count)];
}

static void note_hurt(struct host *host, struct drive_place *drive, const char *how)
{
    drive->hurt = true;
    host->world->hurts++;
    if (host->world->verbose)
        fprintf(stderr, "--- %s %s\n", drive->directory, how);
}

static char *away_path(const struct drive_place *drive)
{
    return mem_format("/away%s", drive->directory + 1);
}

static bool has_replica(const struct host *host, const struct drive_place *drive)
{
    AUTO_STRING path = mem_format("%s/meta", drive->directory);
    return sim_disk_stat(host->machine->disk, path, &(struct file_info){0}) == OK;
}

static void pull(struct host *host, struct drive_place *drive)
{
    AUTO_STRING path = away_path(drive);
    if (sim_move_directory(host->machine, drive->directory, path) == OK)
        drive->away = true;
}

static void empty(struct host *host, struct drive_place *drive)
{
    AUTO_STRING path = mem_format("/gone%llu", (unsigned long long)host->world->hurts);
    if (sim_move_directory(host->machine, drive->directory, path) != OK)
        return; /* a drive that was never made */
    if (sim_copy_directory(host->machine, "/empty", host->machine, drive->directory) != OK)
        die(host->world, "drive cannot be emptied", drive->directory);
}

/* The files in which a bad sector must be tolerated. */
static unsigned redundant_files(const struct host *host, const struct drive_place *drive)
{
    bool is_sole_replica = host->drive_count == 1 || stands_alone(host, drive);
    return (host->drive_count > 1 ? SECTOR_DATA : 0) |
           (is_sole_replica && !host->has_parity ? 0 : SECTOR_METADATA);
}

static void spoil(struct host *host, struct drive_place *drive)
{
    if (sector_spoil(host->world->sim, host->machine, drive->directory,
                     redundant_files(host, drive)) == 0)
        return;
    note_hurt(host, drive, "has a bad sector");
    drive->hurt = host->drive_count > 1; /* a drive that is hurt may be lost next */
    host->world->sectors++;
}

/* --- while the node is off --- */

struct hands {
    struct host *host;
    const struct drive_place *drive;
    char path[IO_PATH_BYTES_MAX];
    uint64_t bytes; /* of the file; 0: none was found */
    bool done;
};

static bool hands_done(void *context)
{
    return ((struct hands *)context)->done;
}

/* Run a fiber on the machine while no node does. */
static void run_hands(struct host *host, fiber_fn *fn, struct hands *hands)
{
    hands->host = host;
    if (sim_spawn(host->machine, 0, fn, hands) != OK ||
        !sim_run(host->world->sim, hands_done, hands,
                 sim_now_ns(host->world->sim) + 60 * IO_NS_PER_S))
        die(host->world, "hands do not end", "");
    sim_stop(host->machine);
    sim_power_on(host->machine);
}

static void make_empty(struct io *io, void *argument)
{
    struct hands *hands = argument;
    if (io_make_directory(io, "/empty") != OK || io_sync_directory(io, "/") != OK)
        die(hands->host->world, "no directory", "");
    hands->done = true;
}

void drives_prepare(struct host *host)
{
    struct hands hands = {.drive = NULL};
    if (host->drive_count > 1)
        run_hands(host, make_empty, &hands);
}

static void check_unused(struct io *io, void *argument)
{
    struct hands *hands = argument;
    AUTO_STRING segments = mem_format("%s/segments", hands->path);
    AUTO_STRING replica = mem_format("%s/meta", hands->path);
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    struct file_info info;
    enum err err = io_list_directory(io, segments, &names);
    if ((err != OK && err != ERR_NOT_FOUND) || names.bytes > 0 ||
        io_stat(io, replica, &info) != ERR_NOT_FOUND)
        die(hands->host->world, "a drive that was away has been replaced", hands->drive->directory);
    hands->done = true;
}

/* A node makes a new drive in the place of one that it has formatted but never opened. */
static void put_back(struct host *host, const struct drive_place *drive)
{
    AUTO_STRING path = away_path(drive);
    if (sim_move_directory(host->machine, path, drive->directory) == OK)
        return;
    struct hands hands = {.drive = drive};
    snprintf(hands.path, sizeof hands.path, "%s", path);
    run_hands(host, check_unused, &hands);
    AUTO_STRING aside = mem_format("/unused%llu", (unsigned long long)host->world->hurts);
    if (sim_move_directory(host->machine, path, aside) != OK)
        die(host->world, "drive cannot be put aside", drive->directory);
}

void drives_put_back(struct host *host)
{
    for (unsigned i = 0; i < host->drive_count; i++) {
        if (host->drives[i].away)
            put_back(host, &host->drives[i]);
        host->drives[i].away = false;
    }
}

static void choose_file(struct io *io, struct hands *hands)
{
    static const char *const parts[] = {"/segments", "/meta/log", ""};
    struct host *host = hands->host;
    const char *part = parts[draw(host->world, 3)];
    char directory[IO_PATH_BYTES_MAX / 2];
    AUTO_VALUE(bytes) names = {.max = NAMES_BYTES_MAX};
    snprintf(directory, sizeof directory, "%s%s", hands->drive->directory, part);
    if (io_list_directory(io, directory, &names) != OK || names.bytes == 0)
        return;
    const char *name = (const char *)names.data;
    const char *end = name + names.bytes;
    for (uint64_t skip = draw(host->world, 16); skip > 0; skip--) {
        name += strlen(name) + 1;
        if (name == end)
            name = (const char *)names.data;
    }
    struct file_info info;
    snprintf(hands->path, sizeof hands->path, "%s/%s", directory, name);
    if (io_stat(io, hands->path, &info) == OK && !info.is_directory)
        hands->bytes = info.bytes;
}

static void choose_file_fiber(struct io *io, void *argument)
{
    struct hands *hands = argument;
    choose_file(io, hands);
    hands->done = true;
}

/* Most of what files hold lies at their beginning. */
static void flip(struct host *host, struct drive_place *drive)
{
    struct hands hands = {.drive = drive};
    run_hands(host, choose_file_fiber, &hands);
    if (hands.bytes == 0)
        return;
    uint64_t area = (hands.bytes >> draw(host->world, FLIP_SHRINK_BITS)) + 1;
    /* Without any copy of its superblock a drive is lost until somebody empties it. */
    if (strstr(hands.path, "/superblock") != NULL && area > hands.bytes / 2)
        area = hands.bytes / 2;
    uint64_t count = 1 + draw(host->world, FLIPS_MAX);
    for (uint64_t i = 0; i < count; i++)
        (void)sim_flip_bit(host->machine, hands.path,
                           draw(host->world, area) * 8 + draw(host->world, 8));
    if (host->world->verbose)
        fprintf(stderr, "--- %u flips in %s\n", (unsigned)count, hands.path);
}

void drives_hurt_while_off(struct host *host)
{
    if (!host->world->bucket_made)
        return;
    uint64_t kind = host->has_parity ? 3 : draw(host->world, 5);
    /* A sector may also go bad on a drive that the store cannot do without. */
    struct drive_place *drive = kind >= 3 && !drives_are_hurt(host)
                                    ? &host->drives[draw(host->world, host->drive_count)]
                                    : choose_victim(host);
    if (drive == NULL)
        return;
    switch (kind) {
    case 0:
        note_hurt(host, drive, "is away for a life");
        pull(host, drive);
        break;
    case 1:
        note_hurt(host, drive, "is empty");
        empty(host, drive);
        break;
    case 2:
        note_hurt(host, drive, "has flipped bits");
        flip(host, drive);
        break;
    default: /* the rest of the draw */
        spoil(host, drive);
        break;
    }
}

bool drives_begin_outage(struct host *host)
{
    struct drive_place *drive = NULL;
    for (unsigned i = 0; i < 2 * DRIVES_MAX && (drive == NULL || !has_replica(host, drive)); i++)
        drive = choose_victim(host);
    if (drive == NULL || !host->world->bucket_made)
        return false;
    note_hurt(host, drive, "is away for long");
    pull(host, drive);
    return true;
}

void drives_take_away(struct host *host)
{
    static const unsigned char parity[DRIVES_MAX + 1] = {0, 0, 1, 1, 2, 2, 2, 2, 2};
    for (unsigned taken = 0; taken < parity[host->drive_count];) {
        struct drive_place *drive = &host->drives[draw(host->world, host->drive_count)];
        if (drive->away || (host->drive_count == 2 && drive == &host->drives[host->voter]))
            continue;
        pull(host, drive);
        if (host->world->verbose)
            fprintf(stderr, "--- %s is taken away\n", drive->directory);
        taken++;
    }
}

/* --- while it runs --- */

/* Below the drive's directory. */
static const struct drive_fault {
    const char *name;
    struct sim_fault fault;
} drive_faults[] = {
    {"fails to read", {.read_fails = true}},        {"fails to write", {.write_fails = true}},
    {"fails to sync", {.sync_fails = true}},        {"is full", {.full = true}},
    {"is slow", {.latency_ns = 50 * IO_NS_PER_MS}}, {"hangs", {.latency_ns = 3 * IO_NS_PER_S}},
};
enum { DRIVE_FAULT_COUNT = sizeof drive_faults / sizeof drive_faults[0] };

/* False: nothing may be hurt now. */
static bool strike(struct host *host)
{
    static const char *const parts[] = {"", "/segments", "/meta"};
    struct drive_place *drive = choose_victim(host);
    if (drive == NULL)
        return false;
    uint64_t kind = draw(host->world, DRIVE_FAULT_COUNT + (host->world->bucket_made ? 5 : 0));
    if (kind < DRIVE_FAULT_COUNT) {
        AUTO_STRING prefix = mem_format("%s%s", drive->directory, parts[draw(host->world, 3)]);
        struct sim_fault fault = drive_faults[kind].fault;
        fault.prefix = prefix;
        note_hurt(host, drive, drive_faults[kind].name);
        host->copy_full |= host->drive_count == 2 && fault.full;
        sim_set_fault(host->machine, &fault);
    } else if (kind == DRIVE_FAULT_COUNT) {
        note_hurt(host, drive, "is pulled");
        pull(host, drive);
    } else if (kind <= DRIVE_FAULT_COUNT + 2) {
        note_hurt(host, drive, "is emptied");
        empty(host, drive);
    } else {
        spoil(host, drive);
    }
    return true;
}

void drives_hurt_while_running(struct host *host, uint64_t life_events, uint64_t until_ns)
{
    for (unsigned strikes = 1 + (unsigned)draw(host->world, 2); strikes > 0; strikes--) {
        run_until(host, draw(host->world, life_events), until_ns);
        if (host->ended || !strike(host))
            break;
        run_until(host,
                  draw(host->world, 2) == 0 ? draw(host->world, 100)
                                            : draw(host->world, life_events),
                  until_ns);
        if (draw(host->world, 2) == 0)
            sim_clear_faults(host->machine);
    }
    run_until(host, draw(host->world, life_events), until_ns);
}

/* --- whole again --- */

static unsigned find_place(const struct host *host, const struct drive_status *drives,
                           uint32_t count, const uint8_t id[16])
{
    for (uint32_t k = 0; k < count; k++) {
        for (unsigned i = 0; i < host->drive_count; i++) {
            if (memcmp(drives[k].id.bytes, id, 16) == 0 &&
                strcmp(drives[k].directory, host->drives[i].directory) == 0)
                return i;
        }
    }
    return host->drive_count;
}

void drives_note_voter(struct io *io, struct host *host)
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    struct meta_group_status *meta = mem_new(struct meta_group_status);
    uint32_t count = storage_drives(io, node_storage(host->node), drives, STORAGE_DRIVES_MAX);
    meta_group_status(io, node_meta(host->node), meta);
    for (uint32_t i = 0; i < meta->replica_count && count <= STORAGE_DRIVES_MAX; i++) {
        if (meta->replicas[i].id != 0 && meta->replicas[i].id == meta->leader)
            host->voter = find_place(host, drives, count, meta->replicas[i].drive);
    }
    mem_free(meta);
}

static int64_t gauge(const struct host *host, const char *name)
{
    return gauge_value(metrics_gauge(host->metrics, name, NULL, ""));
}

/* What is not whole, or NULL. */
static const char *find_wound(struct io *io, struct host *host)
{
    static const char *const gauges[] = {"shale_blocks_degraded", "shale_blocks_unreadable",
                                         "shale_volumes_repairing", "shale_repair_queue",
                                         "shale_voters_missing"};
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(host->node), drives, STORAGE_DRIVES_MAX);
    if (count != host->drive_count)
        return "the number of drives";
    for (uint32_t i = 0; i < count; i++) {
        if (drives[i].state != DRIVE_STATE_OK)
            return drive_state_text(drives[i].state);
    }
    for (unsigned i = 0; i < sizeof gauges / sizeof gauges[0]; i++) {
        if (gauge(host, gauges[i]) != 0)
            return gauges[i];
    }
    struct meta_group_status *meta = mem_new(struct meta_group_status);
    meta_group_status(io, node_meta(host->node), meta);
    bool all = meta->voters == meta->voters_wanted && meta->voters_missing == 0 &&
               meta->learners == (host->drive_count == 2) && !meta->read_only;
    mem_free(meta);
    return all ? NULL : "the replicas of the metadata";
}

static void wait_until_whole(struct io *io, struct host *host)
{
    unsigned good = 0;
    const char *wound = NULL;
    for (unsigned i = 0; good < WHOLE_SECONDS; i++) {
        if (io_sleep_ms(io, 1000) != OK)
            return;
        wound = find_wound(io, host);
        good = wound == NULL ? good + 1 : 0;
        if (i == MEND_SECONDS)
            die(host->world, "does not become whole", wound);
    }
}

void drives_become_whole(struct io *io, struct host *host)
{
    wait_until_whole(io, host);
    if (io_canceled(io))
        return;
    if (sectors_scrub(io, host->node) != OK && !io_canceled(io))
        die(host->world, "scrub does not end", "");
    wait_until_whole(io, host);
    if (io_canceled(io))
        return;
    for (unsigned i = 0; i < host->drive_count; i++)
        host->drives[i].hurt = false;
    host->world->mended++;
}

/* --- audit --- */

static uint64_t count_blocks(struct io *io, struct host *host, struct meta_client *meta,
                             uint64_t volume)
{
    uint64_t count = 0;
    uint64_t from = 0;
    for (bool more = true; more;) {
        AUTO(block_page) page = NULL;
        if (meta_volume_blocks(io, meta, volume, from, BLOCKS_PAGE, &page) != OK)
            die(host->world, "blocks are not listed", "");
        count += page->count;
        more = page->truncated;
        if (more)
            from = page->blocks[page->count - 1].id.sequence + 1;
    }
    return count;
}

/* Of the blocks that the metadata names, with all their shards. */
static uint64_t count_wanted(struct io *io, struct host *host, uint64_t *out_blocks)
{
    uint64_t records = 0;
    struct meta_client *meta = meta_client_new(node_meta(host->node));
    AUTO(volume_page) volumes = NULL;
    if (meta_volume_list(io, meta, &volumes) != OK)
        die(host->world, "volumes are not listed", "");
    *out_blocks = 0;
    for (uint32_t i = 0; i < volumes->count; i++) {
        const struct volume *volume = &volumes->volumes[i];
        uint64_t blocks = count_blocks(io, host, meta, volume->id);
        *out_blocks += blocks;
        records += blocks * (volume->data_shards + volume->parity_shards);
    }
    meta_client_free(meta);
    return records;
}

static uint64_t count_records(struct io *io, struct host *host)
{
    struct drive_status drives[STORAGE_DRIVES_MAX];
    uint32_t count = storage_drives(io, node_storage(host->node), drives, STORAGE_DRIVES_MAX);
    uint64_t records = 0;
    if (count != host->drive_count)
        die(host->world, "drive is not there", "");
    for (uint32_t i = 0; i < count; i++) {
        if (drives[i].fenced)
            die(host->world, "drive is fenced", drives[i].directory);
        records += drives[i].record_count;
    }
    return records;
}

static bool states_agree(const struct meta_group_status *meta)
{
    for (uint32_t i = 0; i < meta->replica_count; i++) {
        const struct meta_replica_status *replica = &meta->replicas[i];
        if (replica->id != 0 && !replica->failed && replica->applied != meta->applied)
            return false;
    }
    return true;
}

static void compare_replicas(struct io *io, struct host *host)
{
    struct meta_group_status *meta = mem_new(struct meta_group_status);
    meta_group_status(io, node_meta(host->node), meta);
    for (unsigned i = 0; !states_agree(meta); i++) {
        if (i == SETTLE_SECONDS)
            die(host->world, "replica stays behind", "");
        (void)io_sleep_ms(io, 1000); /* never canceled here */
        meta_group_status(io, node_meta(host->node), meta);
    }
    uint64_t hash = 0;
    for (uint32_t i = 0; i < meta->replica_count; i++) {
        const struct meta_replica_status *replica = &meta->replicas[i];
        if (replica->id == 0)
            continue;
        if (replica->failed)
            die(host->world, "replica failed", "");
        if (hash != 0 && replica->state_hash != hash)
            die(host->world, "states of replicas differ", "");
        hash = replica->state_hash;
    }
    mem_free(meta);
}

void drives_audit(struct io *io, struct host *host, uint64_t blocks)
{
    uint64_t wanted = blocks;
    if (host->drive_count > 1) {
        uint64_t named = 0;
        wanted = count_wanted(io, host, &named);
        if (named != blocks) {
            fprintf(stderr, "sim_node: blocks named=%llu wanted=%llu\n", (unsigned long long)named,
                    (unsigned long long)blocks);
            die(host->world, "blocks that no object needs, or lost ones", "");
        }
        compare_replicas(io, host);
    }
    uint64_t records = count_records(io, host);
    if (records != wanted) {
        fprintf(stderr, "sim_node: records=%llu wanted=%llu\n", (unsigned long long)records,
                (unsigned long long)wanted);
        die(host->world, "orphans, or records lost", "");
    }
}
