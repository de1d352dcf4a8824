/* See provision.h. */
#include "provision.h"

#include "base/log.h"
#include "base/mem.h"
#include "drives.h"
#include "fitness.h"
#include "hosts.h"
#include "meta/volumes.h"
#include "open_set.h"
#include "room.h"
#include "topology_state.h"
#include <inttypes.h>

enum { SPARES_MIN = 2 }; /* volumes that the loss of one host does not touch */

/* The work on one class. */
struct pass {
    struct storage *storage;
    uint8_t storage_class;
    struct room room;
    struct room rest;                  /* the room without one host */
    uint32_t slots[LADDER_DRIVES_MAX]; /* as count_intact left them */
};

static struct redundancy profile_of(const struct volume_entry *entry)
{
    return (struct redundancy){entry->volume.data_shards, entry->volume.parity_shards};
}

static bool is_same(struct redundancy a, struct redundancy b)
{
    return fitness_pack_rung(a) == fitness_pack_rung(b);
}

static bool touches(const struct volume_entry *entry, uint64_t host)
{
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        if (entry->targets[slot] != NULL && entry->targets[slot]->host == host)
            return true;
    }
    return false;
}

/* BROKEN also for a volume of another class, and for one that is about to be sealed. */
static enum fitness fitness_of(const struct pass *pass, const struct volume_entry *entry)
{
    if (entry->volume.storage_class != pass->storage_class || entry->seal_is_due)
        return BROKEN;
    uint32_t load;
    pthread_mutex_lock(pass->storage->mutex);
    enum fitness fitness = fitness_judge(pass->storage, entry, 0, 0, &load);
    pthread_mutex_unlock(pass->storage->mutex);
    return fitness;
}

/* room->count if the drive is not in the room. */
static uint32_t position_in(const struct room *room, const struct target *target)
{
    uint32_t at = 0;
    while (at < room->count && room->targets[at] != target)
        at++;
    return at;
}

/* The volumes that take the class's writes now. Their slots on each drive of `room` go to
 * pass->slots. */
static struct volume_list *list_intact(struct pass *pass, const struct room *room)
{
    struct volume_list *open = volumes_list(pass->storage, VOLUMES_OPEN);
    uint32_t intact = 0;
    memset(pass->slots, 0, room->count * sizeof pass->slots[0]);
    for (uint32_t i = 0; i < open->count; i++) {
        struct volume_entry *entry = open->entries[i];
        if (fitness_of(pass, entry) > FITS_SLOW) {
            volume_unref(entry);
            continue;
        }
        open->entries[intact++] = entry;
        for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
            uint32_t at = position_in(room, entry->targets[slot]);
            if (at < room->count)
                pass->slots[at]++;
        }
    }
    open->count = intact;
    return open;
}

static uint32_t count_intact(struct pass *pass, const struct room *room)
{
    AUTO(volume_list) intact = list_intact(pass, room);
    return intact->count;
}

/* --- creating --- */

static struct open_set open_set_of(const struct pass *pass, const struct room *room)
{
    return (struct open_set){{room->drives, room->count}, pass->slots};
}

/* After count_intact for this room. */
static enum err draw(struct io *io, struct pass *pass, const struct room *room,
                     uint32_t out_drives[META_SHARDS_MAX])
{
    struct spread_rule rule = policy_rule(storage_class_policy(pass->storage, pass->storage_class));
    if (!open_set_draw(open_set_of(pass, room), rule, room->choice.rung,
                       &storage_reactor(io, pass->storage)->random, out_drives))
        return FAIL(ERR_FENCED, "too few drives for a placement group of %u+%u",
                    room->choice.rung.data_shards, room->choice.rung.parity_shards);
    return OK;
}

static enum err create_on(struct io *io, struct pass *pass, const struct room *room,
                          const uint32_t *drives)
{
    struct redundancy rung = room->choice.rung;
    struct drive_id ids[META_SHARDS_MAX];
    for (unsigned i = 0; i < (unsigned)rung.data_shards + rung.parity_shards; i++)
        ids[i] = room->targets[drives[i]]->id;
    struct volume volume;
    TRY(meta_volume_create_in_class(io, pass->storage->meta, pass->storage_class, rung.data_shards,
                                    rung.parity_shards, ids, &volume));
    return volumes_take(pass->storage, &volume);
}

static enum err create(struct io *io, struct pass *pass, const struct room *room)
{
    uint32_t drives[META_SHARDS_MAX];
    (void)count_intact(pass, room); /* for the slots */
    TRY(draw(io, pass, room, drives));
    return create_on(io, pass, room, drives);
}

/* Returns the profile of new volumes, and publishes it to the writers. */
static struct redundancy look(struct pass *pass)
{
    struct class_placement *placement = &pass->storage->classes[pass->storage_class];
    room_look_class(pass->storage, pass->storage_class, &pass->room);
    atomic_store(&placement->rung, fitness_pack_rung(pass->room.choice.rung));
    atomic_store(&placement->lacks_space, pass->room.choice.lacks_space);
    atomic_store(&placement->is_scarce, room_is_scarce(&pass->room));
    atomic_store(&placement->tight_bytes, pass->room.tight_bytes);
    /* If so, only volumes without a saturated host count as intact, and more of them are made. */
    atomic_store(&placement->diverts,
                 pass->room.choice.worst == LADDER_GOOD && pass->room.counts[LADDER_SLOW] > 0);
    return pass->room.choice.rung;
}

/* A bit for each class that has an open volume. */
static uint64_t open_classes(const struct storage *storage)
{
    static_assert(STORAGE_CLASS_COUNT <= 64);
    AUTO(volume_list) open = volumes_list(storage, VOLUMES_OPEN);
    uint64_t classes = 0;
    for (uint32_t i = 0; i < open->count; i++)
        classes |= UINT64_C(1) << open->entries[i]->volume.storage_class;
    return classes;
}

/* The coordinator learns that a class is in use from its first volume, which any host creates. */
static bool may_create(const struct pass *pass)
{
    return storage_is_steward(pass->storage) ||
           (pass->storage_class != STORAGE_CLASS_STANDARD &&
            (open_classes(pass->storage) >> pass->storage_class & 1) == 0);
}

/* On a single host the superblocks record the parity. A profile that an operator has set is
 * recorded when it is loaded. */
static enum err record_parity(struct io *io, const struct pass *pass, struct redundancy rung)
{
    struct storage *storage = pass->storage;
    if (storage->peers.find != NULL || pass->storage_class != STORAGE_CLASS_STANDARD ||
        topology_stored_profile(storage, STORAGE_CLASS_STANDARD).data_shards > 0)
        return OK;
    return drives_raise_floor(io, storage, rung.parity_shards);
}

static enum err create_missing(struct io *io, struct pass *pass)
{
    uint32_t intact_before = 0;
    for (uint32_t made = 0; made < 2 * LADDER_VOLUMES_MAX; made++) {
        struct redundancy rung = look(pass); /* each time: a drive may have left meanwhile */
        if (rung.data_shards == 0)
            return OK;
        uint32_t intact = count_intact(pass, &pass->room);
        if (open_set_is_complete(open_set_of(pass, &pass->room), intact, rung))
            return OK;
        /* The last one is already unfit: drives change faster than volumes are created. */
        if (made > 0 && intact <= intact_before)
            return OK;
        intact_before = intact;
        TRY(record_parity(io, pass, rung));
        if (!may_create(pass))
            return OK;
        TRY(create(io, pass, &pass->room));
    }
    return OK;
}

/* --- spares: writes continue at once when a host is lost --- */

static bool needs_spares(const struct pass *pass)
{
    return pass->room.choice.rung.data_shards > 0 && hosts_count_storage(pass->storage).here >= 3;
}

static bool is_first_of_host(const struct room *room, uint32_t drive)
{
    uint32_t first = 0;
    while (room->targets[first]->host != room->targets[drive]->host)
        first++;
    return first == drive;
}

/* Fills pass->rest, and returns the profile that its drives can hold. */
static struct redundancy leave_host_out(struct pass *pass, uint64_t host)
{
    struct room *rest = &pass->rest;
    rest->count = 0;
    for (uint32_t i = 0; i < pass->room.count; i++) {
        if (pass->room.targets[i]->host == host)
            continue;
        rest->drives[rest->count] = pass->room.drives[i];
        rest->targets[rest->count++] = pass->room.targets[i];
    }
    rest->choice.rung = room_profile(pass->storage, pass->storage_class,
                                     (struct spread_pool){rest->drives, rest->count});
    return rest->choice.rung;
}

static uint32_t count_spares(const struct pass *pass, uint64_t host, uint8_t parity_shards)
{
    AUTO(volume_list) open = volumes_list(pass->storage, VOLUMES_OPEN);
    uint32_t count = 0;
    for (uint32_t i = 0; i < open->count; i++) {
        const struct volume_entry *entry = open->entries[i];
        enum fitness fitness = fitness_of(pass, entry);
        count += (fitness <= FITS_OTHER || fitness == FITS_WEAKER) && !entry->misplaced &&
                 entry->volume.parity_shards >= parity_shards && !touches(entry, host);
    }
    return count;
}

static enum err create_spares(struct io *io, struct pass *pass)
{
    for (uint32_t i = 0; needs_spares(pass) && i < pass->room.count; i++) {
        if (!is_first_of_host(&pass->room, i))
            continue;
        uint64_t host = pass->room.targets[i]->host;
        /* Fitting a profile visits every drive, and most hosts of a large cluster need no spare. */
        if (count_spares(pass, host, pass->room.choice.rung.parity_shards) >= SPARES_MIN)
            continue;
        struct redundancy rung = leave_host_out(pass, host);
        for (uint32_t count = count_spares(pass, host, rung.parity_shards);
             count < SPARES_MIN && rung.data_shards > 0; count++)
            TRY(create(io, pass, &pass->rest));
    }
    return OK;
}

/* --- volumes that no longer fit --- */

static bool is_on_departing_drive(const struct volume_entry *entry)
{
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        const struct target *target = entry->targets[slot];
        if (target != NULL && (target->lost || atomic_load(&target->draining)))
            return true;
    }
    return false;
}

/* It has the profile that the class would write without a host that it does not touch. */
static bool is_spare(struct pass *pass, const struct volume_entry *entry)
{
    for (uint32_t i = 0; needs_spares(pass) && i < pass->room.count; i++) {
        uint64_t host = pass->room.targets[i]->host;
        if (is_first_of_host(&pass->room, i) && !touches(entry, host) &&
            is_same(leave_host_out(pass, host), profile_of(entry)))
            return true;
    }
    return false;
}

/* Profiles are compared only while the target can be written, so an outage seals nothing. A spare
 * that took writes during one is sealed afterwards, and its blocks can then be re-encoded. */
static void mark_unfit(struct pass *pass)
{
    struct redundancy target = storage_class_policy(pass->storage, pass->storage_class).profile;
    bool writes_target = is_same(look(pass), target);
    AUTO(volume_list) open = volumes_list(pass->storage, VOLUMES_OPEN);
    for (uint32_t i = 0; i < open->count; i++) {
        struct volume_entry *entry = open->entries[i];
        if (entry->volume.storage_class != pass->storage_class)
            continue;
        bool has_wrong_profile = writes_target && !is_same(profile_of(entry), target) &&
                                 (entry->has_blocks || !is_spare(pass, entry));
        entry->seal_is_due =
            entry->is_full || entry->misplaced || has_wrong_profile || is_on_departing_drive(entry);
    }
}

/* --- following the free space --- */

/* Otherwise create_spares would bring back what was replaced. */
static bool keeps_spares(const struct pass *pass, const struct volume_entry *entry,
                         const uint32_t *candidate)
{
    for (unsigned slot = 0; needs_spares(pass) && slot < volume_slots(entry); slot++) {
        uint64_t host = pass->room.targets[candidate[slot]]->host;
        if (!touches(entry, host) &&
            count_spares(pass, host, entry->volume.parity_shards) <= SPARES_MIN)
            return false;
    }
    return true;
}

/* pass->slots counts the volume before the call; afterwards it counts whichever volume remains. */
static enum err replace_if_better(struct io *io, struct pass *pass, struct volume_entry *entry)
{
    uint32_t current[META_SHARDS_MAX];
    uint32_t candidate[META_SHARDS_MAX];
    unsigned width = volume_slots(entry);
    for (unsigned slot = 0; slot < width; slot++) {
        current[slot] = position_in(&pass->room, entry->targets[slot]);
        if (current[slot] == pass->room.count)
            return OK;
    }
    for (unsigned slot = 0; slot < width; slot++)
        pass->slots[current[slot]]--;
    TRY(draw(io, pass, &pass->room, candidate));
    bool replaces = open_set_improves(open_set_of(pass, &pass->room), current, candidate, width) &&
                    keeps_spares(pass, entry, candidate);
    for (unsigned slot = 0; slot < width; slot++)
        pass->slots[replaces ? candidate[slot] : current[slot]]++;
    if (!replaces)
        return OK;
    TRY(create_on(io, pass, &pass->room, candidate));
    entry->seal_is_due = true;
    return OK;
}

/* A new drive gets its share of the slots now, instead of as volumes fill up. */
static enum err follow_free_space(struct io *io, struct pass *pass)
{
    AUTO(volume_list) intact = list_intact(pass, &pass->room);
    for (uint32_t i = 0; i < intact->count; i++)
        TRY(replace_if_better(io, pass, intact->entries[i]));
    return OK;
}

/* --- sealing --- */

static enum err seal_marked(struct io *io, struct pass *pass)
{
    AUTO(volume_list) open = volumes_list(pass->storage, VOLUMES_OPEN);
    for (uint32_t i = 0; i < open->count; i++) {
        const struct volume_entry *entry = open->entries[i];
        if (entry->volume.storage_class != pass->storage_class || !entry->seal_is_due)
            continue;
        if (count_intact(pass, &pass->room) == 0)
            return OK;
        struct volume volume;
        TRY(meta_volume_seal(io, pass->storage->meta, entry->volume.id, &volume));
        TRY(volumes_take(pass->storage, &volume));
        log_debug("placement: sealed volume=%" PRIu64 " full=%d", volume.id, entry->is_full);
    }
    return OK;
}

static enum err provision_class(struct io *io, struct pass *pass, bool seals)
{
    if (seals)
        mark_unfit(pass);
    TRY(create_missing(io, pass));
    if (storage_is_steward(pass->storage))
        TRY(create_spares(io, pass));
    if (!seals)
        return OK;
    TRY(follow_free_space(io, pass));
    return seal_marked(io, pass);
}

enum err provision_volumes(struct io *io, struct storage *storage)
{
    bool seals = storage_is_steward(storage);
    uint64_t classes = open_classes(storage) | 1;
    AUTO_FREE struct pass *pass = mem_new(struct pass);
    pass->storage = storage;
    enum err err = OK;
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        if ((classes >> id & 1) == 0 && !atomic_load(&storage->classes[id].is_wanted))
            continue;
        pass->storage_class = (uint8_t)id;
        enum err class_err = provision_class(io, pass, seals);
        atomic_store(&storage->classes[id].is_known, true);
        if (err == OK)
            err = class_err;
    }
    return err;
}
