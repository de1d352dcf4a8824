/* See placement.h. */
#include "placement.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "drives.h"
#include "drives_table.h"
#include "fitness.h"
#include "hosts.h"
#include "network_fault.h"
#include "open_set.h"
#include "overflow.h"
#include "provision.h"
#include "room.h"
#include "runtime/deadline.h"
#include "runtime/task.h"
#include "saturation.h"
#include "storaged/profiles.h"
#include "topology_state.h"
#include "upkeep.h"
#include <assert.h>
#include <inttypes.h>

enum {
    PLACE_TRIES = 8,
    REFRESH_TICKS = 5,
    META_TIMEOUT_S = 10,
    DRAIN_POLL_MS = 20,
    HOST_LOOK_MS = 100,
    RUN_SLOT_BYTES_MAX = 16 << 20, /* a hard disk reads for as long as ten seeks take */
    RUNS_MIN = 32, /* since the start, so that little data still fills all volumes */
};
#define LOOK_AGAIN_NS IO_NS_PER_S
/* When a host was just lost: others may have to agree on who makes volumes. */
#define HOST_WAIT_NS (5 * IO_NS_PER_S)

enum err placement_volume(struct io *io, struct storage *storage, uint64_t volume,
                          struct volume_entry **out_entry)
{
    return volumes_find(io, storage, volume, out_entry);
}

/* --- choosing --- */

struct candidate {
    struct volume_entry *entry;
    uint32_t load;
};

struct choice {
    struct class_placement *placement; /* of the block's class */
    enum fitness fitness;              /* of the candidates */
    uint32_t seen;                     /* as fit as they are */
    struct candidate first, second;
    struct volume_entry *running; /* that of the host's run, if it is among them */
    bool full;                    /* some volume only lacks space */
    uint32_t full_bytes;          /* for a shard of so many bytes */
};

static bool is_best(const struct choice *choice)
{
    return choice->fitness < FITS_UNSURE;
}

/* Reservoir of two: each pair of the fittest volumes is as likely as any other. */
static void consider(struct choice *choice, struct candidate candidate, enum fitness fitness,
                     uint64_t *random)
{
    choice->full = choice->full || fitness == FULL;
    if (fitness >= FULL || fitness > choice->fitness)
        return;
    if (fitness < choice->fitness) {
        choice->fitness = fitness;
        choice->seen = 0;
        choice->running = NULL;
    }
    if (candidate.entry->volume.id == choice->placement->run_volume)
        choice->running = candidate.entry;
    choice->seen++;
    if (choice->seen == 1) {
        choice->first = candidate;
    } else if (choice->seen == 2) {
        choice->second = candidate;
    } else {
        uint64_t at = random_below(random, choice->seen);
        if (at == 0)
            choice->first = candidate;
        else if (at == 1)
            choice->second = candidate;
    }
}

struct search {
    uint8_t storage_class, penalty_max;
    uint32_t bytes;
    uint32_t
        volume_count; /* open, of the class; 0: the search is not limited to the host's share */
    uint64_t now_s;
};

/* With storage->mutex held. */
static struct choice search_volumes(struct storage *storage, struct reactor_store *reactor,
                                    struct search search)
{
    struct choice choice = {.placement = &storage->classes[search.storage_class], .fitness = FULL};
    const struct volume_index *open = volumes_open_locked(storage);
    for (uint32_t i = 0; i < open->count; i++) {
        struct candidate candidate = {.entry = open->entries[i]};
        const struct volume *volume = &candidate.entry->volume;
        if (volume->storage_class != search.storage_class ||
            !open_set_is_in_share(storage->boot, volume->id, search.volume_count, search.now_s))
            continue;
        enum fitness fitness = fitness_judge(storage, candidate.entry, search.bytes,
                                             search.penalty_max, &candidate.load);
        if (fitness == FULL)
            choice.full_bytes = search.bytes / volume->data_shards;
        consider(&choice, candidate, fitness, &reactor->random);
    }
    return choice;
}

/* The host's share of the volumes, unless another is fitter. With storage->mutex held. */
static struct choice search_share_first(struct storage *storage, struct reactor_store *reactor,
                                        struct search search)
{
    const struct volume_index *open = volumes_open_locked(storage);
    for (uint32_t i = 0; i < open->count; i++)
        search.volume_count += open->entries[i]->volume.storage_class == search.storage_class;
    struct choice share = search_volumes(storage, reactor, search);
    if (share.fitness == FITS_BEST || search.volume_count <= OPEN_SET_SHARE_VOLUMES)
        return share;
    search.volume_count = 0;
    struct choice all = search_volumes(storage, reactor, search);
    if (all.fitness == share.fitness) {
        all.seen = share.seen;
        all.first = share.first;
        all.second = share.second;
    }
    return all;
}

static bool has_same_drives(const struct volume_entry *a, const struct volume_entry *b)
{
    unsigned common = 0;
    for (unsigned i = 0; i < volume_slots(a); i++) {
        for (unsigned k = 0; k < volume_slots(b); k++)
            common += a->targets[i] == b->targets[k];
    }
    return common == volume_slots(a) && common == volume_slots(b) &&
           a->volume.data_shards == b->volume.data_shards;
}

/* Volumes on the same drives take turns in long runs, which costs no drive any load. A rebuild then
 * finds the records of a volume side by side. With storage->mutex held. */
static struct volume_entry *continue_run(const struct choice *choice, struct volume_entry *drawn,
                                         uint32_t bytes)
{
    struct class_placement *placement = choice->placement;
    uint64_t bytes_max = MIN((uint64_t)RUN_SLOT_BYTES_MAX * drawn->volume.data_shards,
                             placement->placed_bytes / RUNS_MIN);
    bool continues = choice->running != NULL && placement->run_bytes + bytes <= bytes_max &&
                     has_same_drives(choice->running, drawn);
    struct volume_entry *entry = continues ? choice->running : drawn;
    placement->run_volume = entry->volume.id;
    placement->run_bytes = (continues ? placement->run_bytes : 0) + bytes;
    placement->placed_bytes += bytes;
    return entry;
}

/* The entry has a reference of the caller's; NULL: no volume fits. */
static struct volume_entry *pick(struct io *io, struct storage *storage, uint8_t storage_class,
                                 uint32_t bytes, struct choice *out_choice)
{
    struct reactor_store *reactor = storage_reactor(io, storage);
    struct search search = {
        .storage_class = storage_class, .bytes = bytes, .now_s = io_now_ns(io) / IO_NS_PER_S};
    if (atomic_load(&storage->classes[storage_class].diverts))
        search.penalty_max = saturation_draw_penalty(&reactor->random);
    pthread_mutex_lock(storage->mutex);
    struct choice choice = search_share_first(storage, reactor, search);
    struct volume_entry *entry = choice.first.entry;
    if (choice.seen > 1 &&
        (choice.second.load < choice.first.load ||
         (choice.second.load == choice.first.load && random_below(&reactor->random, 2) == 0)))
        entry = choice.second.entry;
    if (entry != NULL)
        entry = volume_ref(continue_run(&choice, entry, bytes != 0 ? bytes : BLOCK_BYTES_MAX));
    pthread_mutex_unlock(storage->mutex);
    *out_choice = choice;
    return entry;
}

struct reconcile_call {
    struct storage *storage;
    enum err err;
};

static void reconcile_at_home(struct io *io, void *argument)
{
    struct reconcile_call *call = argument;
    SCOPED_DETACHED_TIMEOUT(io, META_TIMEOUT_S * IO_NS_PER_S);
    if (!storage_is_steward(call->storage))
        hosts_ask_for_volumes(io, call->storage);
    call->err = placement_reconcile(io, call->storage);
}

/* So that the state of the drives says why. */
static void note_refused(struct io *io, struct storage *storage, bool fast, uint32_t bytes)
{
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        if (target_is_ok(target) && target->fast == fast && !target_has_space(target, bytes))
            budget_note_refused(io, target->health->space, bytes);
    }
}

static enum err refuse(struct io *io, struct storage *storage, uint8_t storage_class,
                       const struct choice *choice)
{
    if (!choice->full && !atomic_load(&choice->placement->lacks_space))
        return network_fault_blame(storage, "no writable placement group")
                   ? ERR_FENCED
                   : FAIL(ERR_FENCED, "no writable placement group");
    note_refused(io, storage, storage_class_is_fast(storage, storage_class), choice->full_bytes);
    return FAIL(ERR_NO_SPACE, "too few drives have space above their reserve");
}

/* Perhaps drives for a better volume are there and only the volume is not. Not looked for again so
 * soon after it was in vain, unless things got worse; who joins is seen at once. */
static bool may_look(struct io *io, const struct choice *choice)
{
    if (!atomic_load(&choice->placement->is_known))
        return true;
    uint64_t vain_ns = atomic_load(&choice->placement->vain_ns);
    return !is_best(choice) && (vain_ns == 0 || io_now_ns(io) - vain_ns >= LOOK_AGAIN_NS ||
                                choice->fitness > atomic_load(&choice->placement->vain_fitness));
}

/* Gives the entry up on an error. */
static enum err take(struct io *io, struct storage *storage, struct volume_entry *entry,
                     bool degraded, struct placed *out)
{
    struct placed placed = {.entry = entry, .degraded = degraded};
    enum err err = leases_take(io, storage, entry, &placed.lease, &placed.block);
    if (err == OK)
        *out = placed;
    else
        volume_unref(entry);
    return err;
}

/* The drives could hold a better volume than the choice: the coordinator creates it as soon as it
 * sees the same outage as this host. */
static bool better_is_coming(const struct choice *choice)
{
    return choice->fitness >= FITS_WEAKER && !choice->full &&
           atomic_load(&choice->placement->rung) != 0;
}

struct wish {
    uint32_t bytes;
    bool waits;     /* the caller tries again after ERR_FENCED */
    bool only_best; /* no volume on drives that are nearly full, late or missing */
};

static enum err check_is_best(const struct choice *choice)
{
    if (atomic_load(&choice->placement->is_scarce) || (choice->full && !is_best(choice)))
        return FAIL(ERR_NO_SPACE, "the fast drives are nearly full");
    return is_best(choice) ? OK : FAIL(ERR_FENCED, "too few fast drives are online");
}

static enum err choose(struct io *io, struct storage *storage, uint8_t storage_class,
                       struct wish wish, struct placed *out)
{
    bool looked = false;
    for (unsigned i = 0; i < PLACE_TRIES; i++) {
        struct choice choice;
        AUTO(volume_entry) entry = pick(io, storage, storage_class, wish.bytes, &choice);
        if (!looked && may_look(io, &choice)) {
            atomic_store(&choice.placement->is_wanted, true);
            struct reconcile_call call = {.storage = storage};
            io_call(io, storage->home, reconcile_at_home, &call);
            if (entry == NULL)
                TRY(call.err);
            looked = true;
            continue;
        }
        if (looked && !is_best(&choice)) {
            atomic_store(&choice.placement->vain_fitness, choice.fitness);
            atomic_store(&choice.placement->vain_ns, io_now_ns(io));
        }
        if (wish.only_best)
            TRY(check_is_best(&choice));
        bool degraded = choice.fitness == FITS_DEGRADED;
        if (entry == NULL ||
            (degraded && (choice.full || atomic_load(&choice.placement->lacks_space))))
            return refuse(io, storage, storage_class, &choice);
        if (wish.waits && better_is_coming(&choice))
            return FAIL(ERR_FENCED, "no placement group with full parity yet");
        enum err err = take(io, storage, TAKE(entry), degraded, out);
        if (err != ERR_STALE_EPOCH)
            return err;
        TRY(volumes_refresh(io, storage));
    }
    return FAIL(ERR_BUSY, "placement groups keep changing");
}

/* The volume that was chosen is judged, since an outage can give STANDARD less parity. */
static enum err overflow(struct io *io, struct storage *storage, uint8_t storage_class,
                         struct wish wish, struct placed *out)
{
    struct placed placed;
    TRY(choose(io, storage, STORAGE_CLASS_STANDARD, wish, &placed));
    if (placed.degraded ||
        !overflow_is_safe(storage, storage_class, placed.entry->volume.parity_shards)) {
        placement_release(&placed);
        return FAIL(ERR_FENCED, "too few ordinary drives are online for the parity of the class");
    }
    atomic_fetch_add(&storage->overflowed_blocks, 1);
    *out = placed;
    return OK;
}

static enum err choose_tier(struct io *io, struct storage *storage, const struct block_hint *hint,
                            struct wish wish, bool has_failed, struct placed *out)
{
    uint8_t own = hint->storage_class;
    bool is_fast = storage_class_is_fast(storage, own);
    struct wish best = {.bytes = wish.bytes, .only_best = true};
    if (hint->overflow == OVERFLOW_FREELY) {
        bool stays = is_fast && !has_failed &&
                     overflow_class_covers(storage, own, STORAGE_CLASS_STANDARD) &&
                     choose(io, storage, own, best, out) == OK;
        return stays ? OK : choose(io, storage, STORAGE_CLASS_STANDARD, wish, out);
    }
    if (is_fast && hint->overflow == OVERFLOW_NEVER)
        return choose(io, storage, own, best, out);
    if (!is_fast || !overflow_class_covers(storage, STORAGE_CLASS_STANDARD, own))
        return choose(io, storage, own, wish, out);
    if (!has_failed && choose(io, storage, own, best, out) == OK)
        return OK;
    enum err overflow_err = overflow(io, storage, own, wish, out);
    enum err err = overflow_err == OK ? OK : choose(io, storage, own, wish, out);
    return err != OK && overflow_err == ERR_FENCED && wish.waits ? ERR_FENCED : err;
}

enum err placement_choose(struct io *io, struct storage *storage, const struct block_hint *hint,
                          uint32_t bytes, bool has_failed, struct placed *out)
{
    assert(hint->storage_class < STORAGE_CLASS_COUNT);
    uint64_t until_ns = io_now_ns(io) + HOST_WAIT_NS;
    struct wish wish = {.bytes = bytes, .waits = storage->peers.find != NULL};
    enum err err = choose_tier(io, storage, hint, wish, has_failed, out);
    while (err == ERR_FENCED && wish.waits && io_sleep_ms(io, HOST_LOOK_MS) == OK) {
        wish.waits = io_now_ns(io) < until_ns;
        err = choose_tier(io, storage, hint, wish, has_failed, out);
    }
    return err;
}

void placement_release(struct placed *placed)
{
    if (placed->lease != NULL)
        leases_return(TAKE(placed->lease));
    volume_unref(TAKE(placed->entry));
}

/* --- what the metadata knows of the drives --- */

static bool is_listed(const struct drive_page *page, const struct drive_id *id)
{
    for (uint32_t i = 0; i < page->count; i++)
        if (drive_id_equal(&page->drives[i].id, id))
            return true;
    return false;
}

static bool awaits_registration(const struct target *target)
{
    return target != NULL && !target->registered && drive_is_ok(target->drive);
}

/* Fences the new drives for which the cluster has no room. Hosts that join at the same moment can
 * exceed the limit a little, which placement and the planner tolerate. */
static enum err check_cluster_size(struct io *io, struct storage *storage)
{
    AUTO(drive_page) page = NULL;
    bool is_due = false;
    for (uint32_t i = 0; i < storage->known_count; i++)
        is_due |= awaits_registration(storage->known[i].target);
    if (!is_due || storage->peers.find == NULL)
        return OK;
    TRY(meta_drive_list(io, storage->meta, &page));
    /* Drives that are being replaced, alone or with their host, leave room for their successors. */
    uint32_t count = 0;
    for (const struct drive_record *record = page->drives; record < page->drives + page->count;
         record++)
        count += record->standing != DRIVE_LOST && record->node_id != storage->identity.node_id &&
                 storage->peers.find(io, storage->peers.context, record->node_id) != NULL;
    for (uint32_t i = 0; i < storage->known_count; i++)
        count +=
            storage->known[i].state != ROSTER_LOST && is_listed(page, &storage->known[i].entry.id);
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct target *target = storage->known[i].target;
        if (!awaits_registration(target) || is_listed(page, &target->id))
            continue;
        if (++count > STORAGE_CLUSTER_DRIVES_MAX)
            drive_fence(target->drive, "registration: the cluster has its maximum number of drives",
                        ERR_LIMIT);
    }
    return OK;
}

static enum err register_drive(struct io *io, struct storage *storage, struct target *target)
{
    /* A capacity of 0 marks a metadata drive, but some file systems report no size. */
    uint64_t total_bytes = atomic_load(&target->health->space->total_bytes);
    total_bytes = total_bytes > 0 ? total_bytes : 1;
    struct drive_record record = {
        .id = target->id,
        .node_id = storage->identity.node_id,
        .capacity_bytes = target->is_metadata_drive ? 0 : total_bytes,
        .mount_counter = target->drive->superblock->mount_counter,
        .boot = storage->boot,
        .standing = DRIVE_IN_SERVICE,
        .fast = target->fast,
    };
    enum err err = meta_drive_register(io, storage->meta, &record);
    if (err == OK)
        target->registered = true;
    if (err != ERR_STALE)
        return err;
    log_error("storage: ignoring an outdated copy of a drive; attach the current drive, or see "
              "`shale admin status` directory=%s",
              target->name);
    atomic_store(&target->drive->rolled_back, true);
    drive_fence(target->drive, "registration: the metadata records a newer state of this drive",
                ERR_STALE);
    return OK;
}

static enum err tell_drives(struct io *io, struct storage *storage)
{
    TRY(check_cluster_size(io, storage));
    TRY(topology_publish(io, storage));
    uint32_t count = atomic_load(&storage->target_count);
    for (uint32_t i = 0; i < count; i++) {
        if (storage->targets[i]->drive != NULL && !storage->targets[i]->registered &&
            drive_is_ok(storage->targets[i]->drive))
            TRY(register_drive(io, storage, storage->targets[i]));
    }
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (storage->known[i].state != ROSTER_LOST || storage->known[i].told_lost)
            continue;
        struct drive_id id = storage->known[i].entry.id;
        enum err err = meta_drive_set_standing(io, storage->meta, &id, DRIVE_LOST);
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        /* The table may have moved meanwhile; telling again does no harm. */
        if (i < storage->known_count && drive_id_equal(&storage->known[i].entry.id, &id))
            storage->known[i].told_lost = storage->known[i].state == ROSTER_LOST;
    }
    return OK;
}

/* Removes a lost drive from the tables once no volume has a slot on it. This must not wait: the
 * next start counts every lost drive in the tables against the parity, even a rebuilt one. */
static enum err forget_drives(struct io *io, struct storage *storage)
{
    for (uint32_t i = 0; i < storage->known_count; i++) {
        struct drive_id id = storage->known[i].entry.id;
        if (storage->known[i].state != ROSTER_LOST || !storage->known[i].told_lost ||
            volumes_slots_on(storage, &id) > 0)
            continue;
        enum err err = meta_drive_forget(io, storage->meta, &id);
        if (err == OK)
            return drives_forget(io, storage, &id); /* the next one next time */
        if (err != ERR_NOT_EMPTY)
            return err;
    }
    return OK;
}

/* The coordinator forgets a drive that is gone and holds nothing, but can update only its own
 * table. Every other host learns of it here. */
static enum err drop_forgotten(struct io *io, struct storage *storage)
{
    for (uint32_t i = 0; i < storage->known_count; i++) {
        if (!drives_is_omitted(storage, &storage->known[i]))
            continue;
        struct drive_id id = storage->known[i].entry.id;
        AUTO(drive_page) page = NULL;
        TRY(meta_drive_list(io, storage->meta, &page));
        if (is_listed(page, &id))
            continue;
        TRY(drives_vacate(io, storage, &id));
        return drives_forget(io, storage, &id); /* the next one next time */
    }
    return OK;
}

/* I441: a drive that has left this host's table is lost, even if a crash kept tell_drives from
 * saying so. So is a read-only drive once blocks are unreadable: the planner would wait for it to
 * come online, although repair can read it now. Either is in service again if it registers. */
static bool is_given_up(struct storage *storage, const struct drive_id *id)
{
    const struct known_drive *known = drives_find_known(storage, id);
    return known == NULL ||
           (storage->has_unreadable_blocks && (known->state == ROSTER_ROLLED_BACK ||
                                               (known->lacks_superblock && known->drive == NULL)));
}

static enum err give_up_drives(struct io *io, struct storage *storage, struct drive_page *page)
{
    for (uint32_t i = 0; i < page->count; i++) {
        struct drive_record *record = &page->drives[i];
        if (record->node_id != storage->identity.node_id || record->standing == DRIVE_LOST ||
            !is_given_up(storage, &record->id))
            continue;
        enum err err = meta_drive_set_standing(io, storage->meta, &record->id, DRIVE_LOST);
        if (err != ERR_NOT_FOUND)
            TRY(err);
        record->standing = DRIVE_LOST;
    }
    return OK;
}

static enum err learn_drives(struct io *io, struct storage *storage)
{
    AUTO(drive_page) page = NULL;
    TRY(meta_drive_list(io, storage->meta, &page));
    TRY(give_up_drives(io, storage, page));
    expected_drives_update(io, storage, page);
    /* First, so that no drive takes shards before the roles of its host are known (I78). Readers
     * need the drives even if this fails. */
    enum err layout_err = topology_refresh(io, storage, page);
    const struct layout *layout = &storage->topology->layout;
    TRY(hosts_learn(io, storage, page));
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        struct target *target = storage->targets[i];
        target->lost = target->host != 0; /* or forgotten by now */
        /* Given up, rebuilt elsewhere and forgotten while this host was cut off. */
        if (target->drive != NULL && target_is_ok(target) && !is_listed(page, &target->id))
            target->registered = false;
    }
    for (uint32_t i = 0; i < page->count; i++) {
        struct target *target = targets_find(storage, &page->drives[i].id);
        if (target == NULL)
            continue;
        bool for_metadata = drive_is_for_metadata(&page->drives[i]);
        bool was_drained = target_is_being_drained(target);
        atomic_store(&target->is_retiring,
                     for_metadata && page->drives[i].standing == DRIVE_DRAINING);
        bool metadata_only = for_metadata || !layout_stores_shards(layout, page->drives[i].node_id);
        bool roles_unknown =
            layout_err != OK && target->host != 0 && layout_find(layout, target->host) == NULL;
        atomic_store(&target->metadata_only, metadata_only);
        atomic_store(&target->draining,
                     metadata_only || roles_unknown || page->drives[i].standing == DRIVE_DRAINING);
        /* A drain also moves the drive's metadata replicas. */
        storage->has_drive_news |=
            target->drive != NULL && target_is_being_drained(target) != was_drained;
        target->lost = page->drives[i].standing == DRIVE_LOST;
        /* Given up just when it came back. */
        if (target->lost && target->drive != NULL && target_is_ok(target))
            target->registered = false;
    }
    return layout_err;
}

static uint64_t newest_open_id(const struct storage *storage)
{
    pthread_mutex_lock(storage->mutex);
    const struct volume_index *open = volumes_open_locked(storage);
    uint64_t id = open->count > 0 ? open->entries[open->count - 1]->volume.id : 0;
    pthread_mutex_unlock(storage->mutex);
    return id;
}

static enum err reconcile(struct io *io, struct storage *storage)
{
    TRY(tell_drives(io, storage));
    TRY(learn_drives(io, storage));
    TRY(volumes_refresh(io, storage));
    room_check_metadata_space(storage);
    TRY(provision_volumes(io, storage));
    storage->provisioned_id = newest_open_id(storage);
    return OK;
}

enum err placement_reconcile(struct io *io, struct storage *storage)
{
    assert(io == storage->home);
    TRY(fiber_mutex_lock(io, &storage->placing));
    enum err err = reconcile(io, storage);
    fiber_mutex_unlock(io, &storage->placing);
    return err;
}

/* *out_changed: a volume has become full. */
static enum err keep_up(struct io *io, struct storage *storage, uint64_t tick, bool *out_changed)
{
    if (!storage_is_steward(storage))
        return OK;
    TRY(upkeep_sweep(io, storage, tick));
    return upkeep_measure(io, storage, out_changed);
}

static enum err placement_tick(struct io *io, struct task *task)
{
    struct storage *storage = task->owner;
    uint64_t tick = task->steps;
    leases_tend(io, storage);
    (void)io_set_deadline(io, io_now_ns(io) + META_TIMEOUT_S * IO_NS_PER_S);
    bool changed = false;
    enum err err = volumes_refresh(io, storage);
    if (err == OK)
        err = keep_up(io, storage, tick, &changed);
    /* The coordinator may have created a volume for a drive or a profile that is new here. */
    changed = changed || newest_open_id(storage) > storage->provisioned_id;
    if (changed || tick % REFRESH_TICKS == 0 || topology_expects_hosts(storage))
        err = placement_reconcile(io, storage);
    if (err == OK && tick % REFRESH_TICKS == 0)
        err = drop_forgotten(io, storage);
    return err == OK ? forget_drives(io, storage) : err;
}

const struct task_type PLACEMENT_TASK =
    TASK("placement", placement_tick, 1000, .delay_ms = 1000, .completes_step = true);

enum err placement_start(struct io *io, struct storage *storage)
{
    /* Tried again when the metadata goes away: still the same start, whose drives it may know. */
    while (storage->boot == 0)
        io_random(io, &storage->boot, sizeof storage->boot);
    for (unsigned i = 0; i < storage->reactor_count; i++) {
        io_random(io, &storage->reactors[i].random, sizeof storage->reactors[i].random);
        storage->reactors[i].random |= 1;
    }
    TRY(tell_drives(io, storage));
    TRY(meta_lease_close_stale(io, storage->meta, storage->identity.node_id, storage->boot));
    if (!storage_is_steward(storage))
        hosts_ask_for_volumes(io, storage); /* with the drives that it did not know yet */
    /* A full log takes no new volumes. Deletions need none, and the task tries again. */
    enum err err = placement_reconcile(io, storage);
    return err == ERR_NO_SPACE ? OK : err;
}

/* --- draining a volume --- */

enum err placement_drain_volume(struct io *io, struct storage *storage, uint64_t volume,
                                uint64_t deadline_ns)
{
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_find(io, storage, volume, &entry));
    atomic_store(&entry->drained, true);
    enum err err = OK;
    for (;;) {
        if (leases_drain(io, storage, volume) == 0)
            return OK;
        if (io_now_ns(io) >= deadline_ns)
            err = ERR_TIMEOUT;
        else
            err = io_sleep_ms(io, DRAIN_POLL_MS);
        if (err != OK)
            break;
    }
    atomic_store(&entry->drained, false);
    return FAIL(err, "leases of placement group %" PRIu64 " are still in use", volume);
}
