/* See sim_layouts.h. */
#include "sim_layouts.h"

#include "base/mem.h"
#include "meta/storage_class.h"

#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>

static const uint8_t CLASS_IDS[CLASSES] = {STORAGE_CLASS_STANDARD, STORAGE_CLASS_STANDARD_IA};

__attribute__((format(printf, 3, 4))) _Noreturn static void
violate(const struct layout_oracle *oracle, const char *invariant, const char *format, ...)
{
    char details[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(details, sizeof details, format, arguments);
    va_end(arguments);
    die(oracle->world, invariant, details);
}

static bool contains(uint32_t set, unsigned member)
{
    return (set >> member & 1) != 0;
}

static int least(int a, int b)
{
    return a < b ? a : b;
}

/* --- the layout of a block --- */

static unsigned width_of(const struct volume *volume)
{
    return volume->data_shards + volume->parity_shards;
}

static uint32_t all_slots(const struct volume *volume)
{
    return (UINT32_C(1) << width_of(volume)) - 1;
}

static unsigned class_of(const struct live_block *block)
{
    bool is_cold = strncmp(block->key, COLD_PREFIX, strlen(COLD_PREFIX)) == 0;
    return is_cold && !block->is_pack ? CLASS_COLD : CLASS_STANDARD;
}

static struct drive_view *drive_of(struct layout_oracle *oracle, const struct drive_id *id)
{
    struct drive_view *drive = drive_views_find(&oracle->views, id);
    if (drive == NULL)
        die(oracle->world, "the metadata names a drive that does not exist", "");
    return drive;
}

static uint32_t hosts_of(struct layout_oracle *oracle, const struct drive_id *drives,
                         uint32_t slots)
{
    uint32_t hosts = 0;
    for (unsigned slot = 0; slot < META_SHARDS_MAX; slot++) {
        if (contains(slots, slot))
            hosts |= UINT32_C(1) << drive_of(oracle, &drives[slot])->host;
    }
    return hosts;
}

static bool covers(const struct volume *volume, uint64_t sequence)
{
    struct volume_range range = volume_range(volume);
    return volume->state != VOLUME_RETIRED && range.from <= sequence && sequence < range.to;
}

static const struct volume *holder_of(const struct layout_oracle *oracle,
                                      const struct committed *state, struct block_id block)
{
    const struct volume *holder = NULL;
    unsigned count = 0;
    for (uint32_t i = 0; i < state->volume_count; i++) {
        const struct volume *volume = &state->volumes[i];
        if (volume_range(volume).origin == block.volume && volume->state != VOLUME_FILLING &&
            covers(volume, block.sequence)) {
            holder = volume;
            count++;
        }
    }
    if (count != 1)
        violate(oracle, "a live block does not have exactly one layout:",
                "block=%" PRIu64 "/%" PRIu64 " layouts=%u", block.volume, block.sequence, count);
    return holder;
}

static void refresh_drives(struct layout_oracle *oracle)
{
    for (unsigned host = 0; host < oracle->world->host_count; host++) {
        for (unsigned number = 0; number < DRIVES_MAX; number++) {
            if (oracle->views.of[host][number].is_formatted)
                drive_view_refresh(&oracle->views, &oracle->views.of[host][number]);
        }
    }
}

static bool is_shard_of(const struct stored_record *record, const struct volume *volume)
{
    return record->block.volume == volume->id && record->slot < width_of(volume) &&
           record->data_shards == volume->data_shards &&
           record->parity_shards == volume->parity_shards &&
           record->epoch >= volume->slot_epochs[record->slot];
}

/* The slots whose drive has a record of the block. */
static uint32_t stored_slots(struct layout_oracle *oracle, const struct volume *volume,
                             uint64_t sequence)
{
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < width_of(volume); slot++) {
        const struct drive_view *drive = drive_of(oracle, &volume->slots[slot]);
        for (uint32_t i = 0; i < drive->record_count; i++) {
            const struct stored_record *record = &drive->records[i];
            if (record->block.sequence == sequence && record->slot == slot &&
                is_shard_of(record, volume))
                slots |= UINT32_C(1) << slot;
        }
    }
    return slots;
}

static uint32_t slots_on(struct layout_oracle *oracle, const struct volume *volume, uint32_t hosts)
{
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < width_of(volume); slot++)
        slots |= (uint32_t)contains(hosts, drive_of(oracle, &volume->slots[slot])->host) << slot;
    return slots;
}

/* --- tolerance --- */

/* How many failures, wherever they strike, leave k shards. -1: there are fewer already. */
struct margin {
    int drives, hosts;
};

static struct margin margin_of(struct layout_oracle *oracle, const struct volume *volume,
                               uint32_t slots)
{
    int shards[HOSTS_MAX] = {0};
    for (unsigned slot = 0; slot < width_of(volume); slot++)
        shards[drive_of(oracle, &volume->slots[slot])->host] += contains(slots, slot);
    int spare = __builtin_popcount(slots) - volume->data_shards;
    struct margin margin = {.drives = spare < 0 ? -1 : spare, .hosts = -1};
    for (; spare >= 0; margin.hosts++) {
        int *most = &shards[0];
        for (unsigned host = 1; host < HOSTS_MAX; host++)
            most = shards[host] > *most ? &shards[host] : most;
        spare -= *most;
        *most = 0;
    }
    return margin;
}

static struct margin real_margin(struct layout_oracle *oracle, const struct volume *volume,
                                 uint64_t sequence)
{
    uint32_t destroyed = slots_on(oracle, volume, oracle->destroyed);
    return margin_of(oracle, volume, stored_slots(oracle, volume, sequence) & ~destroyed);
}

/* --- at each commit --- */

static uint32_t replaced_slots(const struct volume *from, const struct volume *to)
{
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < width_of(to); slot++) {
        bool is_new = from->id != to->id || !drive_id_equal(&from->slots[slot], &to->slots[slot]) ||
                      from->slot_epochs[slot] != to->slot_epochs[slot];
        slots |= (uint32_t)is_new << slot;
    }
    return slots;
}

/* The cluster cannot know that a drive it has given up still has its records. */
static uint32_t given_up_slots(struct layout_oracle *oracle, const struct volume *volume)
{
    uint32_t slots = slots_on(oracle, volume, oracle->destroyed);
    for (unsigned slot = 0; slot < width_of(volume); slot++) {
        const struct drive_view *drive = drive_of(oracle, &volume->slots[slot]);
        slots |= (uint32_t)oracle->was_lost[drive->host][drive->number] << slot;
    }
    return slots;
}

/* A new shard counts even if its host has just been destroyed: that is the same as a failure
 * immediately after the commit. */
static void check_switch(struct layout_oracle *oracle, const struct live_block *block,
                         const struct volume *from, const struct volume *to)
{
    uint32_t replaced = replaced_slots(from, to);
    uint32_t stored = stored_slots(oracle, to, block->id.sequence);
    if ((replaced & ~stored) != 0)
        violate(oracle, "a job finished before its shards were written:",
                "block=%" PRIu64 "/%" PRIu64 " volume=%" PRIu64 " missing_slots=%#x",
                block->id.volume, block->id.sequence, to->id, replaced & ~stored);
    uint32_t former = stored_slots(oracle, from, block->id.sequence);
    struct margin before = margin_of(oracle, from, former & ~given_up_slots(oracle, from));
    struct margin after =
        margin_of(oracle, to, stored & (replaced | ~slots_on(oracle, to, oracle->destroyed)));
    if (from->id != to->id || slots_on(oracle, from, oracle->leaving | oracle->kept) != 0) {
        const struct promised_profile *floor = &oracle->floors[class_of(block)];
        before.drives = least(before.drives, (int)floor->parity_shards);
        before.hosts = least(before.hosts, (int)floor->host_failures);
    }
    if (after.drives < before.drives || after.hosts < before.hosts)
        violate(oracle, "a job lowered the tolerance of a block:",
                "block=%" PRIu64 "/%" PRIu64 " volume=%" PRIu64 "->%" PRIu64
                " drives=%d->%d hosts=%d->%d",
                block->id.volume, block->id.sequence, from->id, to->id, before.drives, after.drives,
                before.hosts, after.hosts);
    *(from->id == to->id ? &oracle->blocks_moved : &oracle->blocks_reencoded) += 1;
}

static void check_blocks(struct layout_oracle *oracle, const struct committed *before,
                         const struct committed *after)
{
    bool is_refreshed = false;
    for (uint32_t i = 0; i < after->block_count; i++) {
        const struct live_block *block = &after->blocks[i];
        const struct volume *to = holder_of(oracle, after, block->id);
        const struct volume *from = holder_of(oracle, before, block->id);
        if (replaced_slots(from, to) == 0)
            continue;
        (void)hosts_of(oracle, to->slots, all_slots(to)); /* identifies new drives */
        if (!is_refreshed)
            refresh_drives(oracle);
        is_refreshed = true;
        check_switch(oracle, block, from, to);
    }
}

static bool has_lease(const struct committed *state, const struct committed_lease *lease)
{
    for (uint32_t i = 0; i < state->lease_count; i++) {
        if (state->leases[i].volume == lease->volume && state->leases[i].from == lease->from)
            return true;
    }
    return false;
}

static void check_seals(const struct layout_oracle *oracle, const struct committed *before,
                        const struct committed *after)
{
    for (uint32_t i = 0; i < after->lease_count; i++) {
        const struct committed_lease *lease = &after->leases[i];
        const struct volume *volume = committed_volume(before, lease->volume);
        if (!has_lease(before, lease) &&
            (volume == NULL || volume->sealed || volume->state != VOLUME_OPEN))
            violate(oracle, "a volume that is not open granted a lease:", "volume=%" PRIu64,
                    lease->volume);
    }
    for (uint32_t i = 0; i < after->volume_count; i++) {
        const struct volume *volume = &after->volumes[i];
        const struct volume *former = committed_volume(before, volume->id);
        if (former != NULL && former->sealed && (!volume->sealed || volume->state == VOLUME_OPEN))
            violate(oracle, "a sealed volume was reopened:", "volume=%" PRIu64, volume->id);
    }
}

/* 0: the volume has no job. */
static uint64_t job_of(const struct volume *volume)
{
    return volume == NULL ? 0 : volume->state == VOLUME_FILLING ? volume->id : volume->repair.id;
}

static struct job_event describe_job(struct layout_oracle *oracle, const struct committed *state,
                                     const struct volume *volume)
{
    uint32_t hosts = hosts_of(oracle, volume->slots, all_slots(volume));
    if (volume->state != VOLUME_FILLING)
        return (struct job_event){hosts,
                                  hosts_of(oracle, volume->repair.drives, volume->repair.slots)};
    struct volume_range range = volume_range(volume);
    const struct volume *source =
        holder_of(oracle, state, (struct block_id){range.origin, range.from});
    return (struct job_event){hosts_of(oracle, source->slots, all_slots(source)), hosts};
}

/* Returns the number of jobs that `state` has and `other` has not. */
static uint64_t note_jobs(struct layout_oracle *oracle, const struct committed *state,
                          const struct committed *other)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < state->volume_count; i++) {
        const struct volume *volume = &state->volumes[i];
        if (job_of(volume) == 0 || job_of(volume) == job_of(committed_volume(other, volume->id)))
            continue;
        oracle->last_job = describe_job(oracle, state, volume);
        count++;
    }
    return count;
}

static void note_lost_drives(struct layout_oracle *oracle, const struct committed *state)
{
    for (uint32_t i = 0; i < state->drive_count; i++) {
        if (state->drives[i].standing != DRIVE_LOST)
            continue;
        const struct drive_view *drive = drive_of(oracle, &state->drives[i].id);
        oracle->was_lost[drive->host][drive->number] = true;
    }
}

static void on_commit(void *context, const struct committed *before, const struct committed *after)
{
    struct layout_oracle *oracle = context;
    note_lost_drives(oracle, after);
    check_seals(oracle, before, after);
    check_blocks(oracle, before, after);
    layout_oracle_check_removed(oracle);
    oracle->jobs_ended += note_jobs(oracle, before, after);
    oracle->jobs_started += note_jobs(oracle, after, before);
    oracle->jobs_running = oracle->jobs_started - oracle->jobs_ended;
}

/* --- the oracle --- */

struct layout_oracle *layout_oracle_new(struct world *world)
{
    struct layout_oracle *oracle = mem_new(struct layout_oracle);
    oracle->world = world;
    oracle->views.world = world;
    oracle->observer = observer_new(on_commit, oracle);
    return oracle;
}

void layout_oracle_free(struct layout_oracle *oracle)
{
    drive_views_deinit(&oracle->views);
    observer_free(oracle->observer);
    mem_free(oracle);
}

void layout_oracle_set_target(struct layout_oracle *oracle, unsigned class,
                              struct promised_profile target)
{
    struct promised_profile *floor = &oracle->floors[class];
    oracle->targets[class] = target;
    floor->parity_shards = (unsigned)least((int)floor->parity_shards, (int)target.parity_shards);
    floor->host_failures = (unsigned)least((int)floor->host_failures, (int)target.host_failures);
}

void layout_oracle_settle(struct layout_oracle *oracle)
{
    memcpy(oracle->floors, oracle->targets, sizeof oracle->floors);
    oracle->kept = 0;
    memset(oracle->was_lost, 0, sizeof oracle->was_lost);
}

/* Identifies the drives of all volumes first, so that none is left unread. */
static const struct committed *look(struct layout_oracle *oracle)
{
    const struct committed *state = observer_state(oracle->observer);
    for (uint32_t i = 0; i < state->drive_count; i++)
        (void)drive_of(oracle, &state->drives[i].id);
    refresh_drives(oracle);
    return state;
}

static uint32_t listed_as_missing(const struct committed *state, const struct volume *holder,
                                  struct block_id block)
{
    for (uint32_t i = 0; i < state->gap_count; i++) {
        struct block_id id = state->gaps[i].id;
        if (id.sequence == block.sequence && (id.volume == holder->id || id.volume == block.volume))
            return state->gaps[i].missing;
    }
    return 0;
}

void layout_oracle_check_records(struct layout_oracle *oracle)
{
    const struct committed *state = look(oracle);
    for (uint32_t i = 0; i < state->block_count; i++) {
        struct block_id block = state->blocks[i].id;
        const struct volume *holder = holder_of(oracle, state, block);
        uint32_t missing = all_slots(holder) & ~stored_slots(oracle, holder, block.sequence) &
                           ~listed_as_missing(state, holder, block);
        if (missing != 0)
            violate(oracle, "a live block has lost shards:",
                    "block=%" PRIu64 "/%" PRIu64 " volume=%" PRIu64 " slots=%#x", block.volume,
                    block.sequence, holder->id, missing);
    }
}

void layout_oracle_check_removed(struct layout_oracle *oracle)
{
    const struct committed *state = observer_state(oracle->observer);
    uint32_t gone = oracle->removed;
    for (unsigned host = 0; host < oracle->world->host_count; host++)
        gone |= (uint32_t)oracle->world->hosts[host].has_left << host;
    for (uint32_t i = 0; gone != 0 && i < state->volume_count; i++) {
        const struct volume *volume = &state->volumes[i];
        uint32_t hosts = hosts_of(oracle, volume->slots, all_slots(volume)) |
                         hosts_of(oracle, volume->repair.drives, volume->repair.slots);
        if (volume->state != VOLUME_RETIRED && (hosts & gone) != 0)
            violate(oracle, "a removed host holds a slot:", "volume=%" PRIu64, volume->id);
    }
    for (unsigned host = 0; host < oracle->world->host_count; host++) {
        for (uint32_t i = 0; contains(oracle->removed, host) && i < state->lease_count; i++) {
            if (state->leases[i].is_open &&
                state->leases[i].holder == oracle->views.of[host][0].node_id)
                violate(oracle, "a removed host holds an open lease:", "%s",
                        oracle->world->hosts[host].name);
        }
    }
}

int layout_oracle_host_tolerance(struct layout_oracle *oracle)
{
    const struct committed *state = look(oracle);
    int tolerance = INT_MAX;
    for (uint32_t i = 0; i < state->block_count; i++) {
        struct block_id block = state->blocks[i].id;
        const struct volume *holder = holder_of(oracle, state, block);
        tolerance = least(tolerance, real_margin(oracle, holder, block.sequence).hosts);
    }
    return tolerance;
}

/* --- convergence --- */

char *layout_oracle_find_off_target(struct layout_oracle *oracle, uint32_t members)
{
    const struct committed *state = look(oracle);
    for (uint32_t i = 0; i < state->block_count; i++) {
        const struct live_block *block = &state->blocks[i];
        const struct promised_profile *target = &oracle->targets[class_of(block)];
        const struct volume *holder = holder_of(oracle, state, block->id);
        struct margin margin = real_margin(oracle, holder, block->id.sequence);
        uint32_t outside = slots_on(oracle, holder, ~members);
        if (holder->storage_class != CLASS_IDS[class_of(block)] || outside != 0 ||
            holder->data_shards != target->data_shards ||
            holder->parity_shards != target->parity_shards ||
            margin.drives < (int)target->parity_shards || margin.hosts < (int)target->host_failures)
            return mem_format("%s is off target: volume=%" PRIu64
                              " class=%u profile=%u+%u drives=%d "
                              "hosts=%d slots_outside=%#x, expected %u+%u hosts=%u",
                              block->key, holder->id, holder->storage_class, holder->data_shards,
                              holder->parity_shards, margin.drives, margin.hosts, outside,
                              target->data_shards, target->parity_shards, target->host_failures);
    }
    return NULL;
}

static bool is_in_place(const struct committed *state, const struct drive_view *drive,
                        const struct stored_record *record)
{
    const struct volume *volume = committed_volume(state, record->block.volume);
    if (volume == NULL || !covers(volume, record->block.sequence))
        return false;
    return (is_shard_of(record, volume) &&
            drive_id_equal(&volume->slots[record->slot], &drive->id)) ||
           (contains(volume->repair.slots, record->slot) &&
            drive_id_equal(&volume->repair.drives[record->slot], &drive->id));
}

char *layout_oracle_find_superseded(struct layout_oracle *oracle, uint32_t members)
{
    const struct committed *state = look(oracle);
    for (unsigned i = 0; i < HOSTS_MAX * DRIVES_MAX; i++) {
        const struct drive_view *drive = &oracle->views.of[i / DRIVES_MAX][i % DRIVES_MAX];
        for (uint32_t j = 0; contains(members, drive->host) && j < drive->record_count; j++) {
            const struct stored_record *record = &drive->records[j];
            if (!is_in_place(state, drive, record))
                return mem_format("a superseded record remains: drive=%s:%s block=%" PRIu64
                                  "/%" PRIu64 " slot=%u epoch=%" PRIu64,
                                  oracle->world->hosts[drive->host].name,
                                  sim_directories[drive->number], record->block.volume,
                                  record->block.sequence, record->slot, record->epoch);
        }
    }
    return NULL;
}

/* --- balance --- */

struct loads {
    const struct committed *state;
    uint64_t of[HOSTS_MAX][DRIVES_MAX];
    uint64_t *slot_bytes; /* by the position of the volume */
    uint64_t total;
};

/* With the header and the padding. Footers are too small to matter. */
static uint64_t average_record_bytes(const struct volume *volume, uint64_t block_bytes)
{
    enum { PAGE_BYTES = 4096 };
    uint64_t pages = (block_bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    uint64_t parity_pages = (pages + volume->data_shards - 1) / volume->data_shards;
    return PAGE_BYTES +
           (pages + volume->parity_shards * parity_pages) * PAGE_BYTES / width_of(volume);
}

static struct loads measure_loads(struct layout_oracle *oracle, const struct committed *state)
{
    struct loads loads = {.state = state,
                          .slot_bytes = mem_alloc_array(state->volume_count + 1, sizeof(uint64_t))};
    for (uint32_t i = 0; i < state->block_count; i++) {
        const struct volume *holder = holder_of(oracle, state, state->blocks[i].id);
        uint64_t bytes = average_record_bytes(holder, state->blocks[i].bytes);
        loads.slot_bytes[holder - state->volumes] += bytes;
        for (unsigned slot = 0; slot < width_of(holder); slot++) {
            const struct drive_view *drive = drive_of(oracle, &holder->slots[slot]);
            loads.of[drive->host][drive->number] += bytes;
            loads.total += bytes;
        }
    }
    return loads;
}

static bool can_take_slot(struct layout_oracle *oracle, const struct volume *volume, unsigned slot,
                          const struct drive_view *drive)
{
    struct volume moved = *volume;
    for (unsigned i = 0; i < width_of(volume); i++) {
        if (drive_id_equal(&volume->slots[i], &drive->id))
            return false;
    }
    moved.slots[slot] = drive->id;
    unsigned from = drive_of(oracle, &volume->slots[slot])->host;
    int there = __builtin_popcount(slots_on(oracle, &moved, UINT32_C(1) << drive->host));
    return from == drive->host ||
           there <= __builtin_popcount(slots_on(oracle, volume, UINT32_C(1) << from));
}

/* A host with many drives cannot fill them like the others, because it may hold only so many slots
 * of a volume. Its drives are balanced within 5% of what they would hold with all those slots. */
static bool is_near_host_limit(struct layout_oracle *oracle, const struct loads *loads,
                               const struct drive_view *drive)
{
    const struct committed *state = loads->state;
    unsigned drive_count = oracle->world->hosts[drive->host].drive_count;
    uint64_t limit = 0;
    for (uint32_t i = 0; i < state->volume_count; i++) {
        unsigned most = 0;
        for (unsigned host = 0; host < HOSTS_MAX; host++) {
            unsigned count = (unsigned)__builtin_popcount(
                slots_on(oracle, &state->volumes[i], UINT32_C(1) << host));
            most = count > most ? count : most;
        }
        limit += loads->slot_bytes[i] * (most < drive_count ? most : drive_count);
    }
    return loads->of[drive->host][drive->number] * drive_count >= limit - limit / 20;
}

/* Whether some drive that is clearly emptier can take the slot. */
static bool is_movable(struct layout_oracle *oracle, const struct loads *loads, uint32_t members,
                       const struct volume *volume, unsigned slot, uint64_t gap_bytes)
{
    const struct drive_view *from = drive_of(oracle, &volume->slots[slot]);
    for (unsigned i = 0; i < HOSTS_MAX * DRIVES_MAX; i++) {
        const struct drive_view *to = &oracle->views.of[i / DRIVES_MAX][i % DRIVES_MAX];
        uint64_t load = loads->of[i / DRIVES_MAX][i % DRIVES_MAX];
        if (to->is_formatted && contains(members, to->host) &&
            loads->of[from->host][from->number] > load + gap_bytes &&
            can_take_slot(oracle, volume, slot, to) && !is_near_host_limit(oracle, loads, to))
            return true;
    }
    return false;
}

/* Balancing ignores less than an eighth of the smallest slot. That holds for what can leave a drive
 * too, if the rest of its excess is a block that cannot be divided. */
char *layout_oracle_find_imbalance(struct layout_oracle *oracle, uint32_t members,
                                   uint64_t slack_bytes)
{
    const struct committed *state = look(oracle);
    struct loads loads = measure_loads(oracle, state);
    uint64_t movable[HOSTS_MAX][DRIVES_MAX] = {0};
    unsigned drives = 0;
    for (unsigned host = 0; host < oracle->world->host_count; host++)
        drives += contains(members, host) ? oracle->world->hosts[host].drive_count : 0;
    char *found = NULL;
    for (uint32_t i = 0; found == NULL && i < state->volume_count * META_SHARDS_MAX; i++) {
        const struct volume *volume = &state->volumes[i / META_SHARDS_MAX];
        uint64_t bytes = loads.slot_bytes[i / META_SHARDS_MAX];
        unsigned slot = i % META_SHARDS_MAX;
        if (bytes == 0 || slot >= width_of(volume) ||
            !is_movable(oracle, &loads, members, volume, slot,
                        2 * bytes + loads.total / drives / 5 + slack_bytes))
            continue;
        const struct drive_view *from = drive_of(oracle, &volume->slots[slot]);
        uint64_t sum = movable[from->host][from->number] += bytes;
        if (sum > slack_bytes / 8)
            found = mem_format("the drives are unbalanced: %s:%s holds %" PRIu64 " bytes, of which "
                               "%" PRIu64 " could move, such as those of volume %" PRIu64,
                               oracle->world->hosts[from->host].name, sim_directories[from->number],
                               loads.of[from->host][from->number], sum, volume->id);
    }
    mem_free(loads.slot_bytes);
    return found;
}
