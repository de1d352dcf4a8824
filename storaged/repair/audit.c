/* See storaged/audit.h. */
#include "storaged/audit.h"

#include "audit_cache.h"
#include "audit_damage.h"
#include "base/mem.h"
#include "block_search.h"
#include "damage.h"
#include "gone.h"
#include "losses.h"
#include "meta/features.h"
#include "meta/reencode.h"
#include "meta/usage.h"
#include "peer_inventory.h"
#include "placement.h"
#include "shard_probe.h"
#include "storaged/profiles.h"
#include "storaged/topology.h"
#include "topology_state.h"
#include "volumes.h"
#include <assert.h>
#include <inttypes.h>

/* Counting examines at most COUNT_BLOCKS_MAX blocks; asking a drive costs as much as PROBE_COST. */
enum { COUNT_BLOCKS_MAX = 65536, COUNT_PAGE = 4096, PROBE_COST = 128 };

enum { COUNT_VOLUMES_MAX = 4096 }; /* that lack shards */

enum { NEW_VOLUME_ROUNDS = 2 }; /* that an audit adds for volumes created during it */

struct audit {
    struct storage *storage;
    struct drive_page *drives;
    struct tolerance_layout layout;
    struct tolerance target;
    struct damage_list damage;
    bool has_more_losses; /* are stored than `damage` lists */
    bool has_old_losses;  /* that this coordinator and release have not verified yet */
};

/* --- layout and target --- */

uint64_t audit_zone_of(const struct storage *storage, uint64_t host)
{
    /* Labels that do not let the cluster tolerate the loss of a zone count as one zone. */
    uint8_t domains[2];
    storage_host_domains(storage, host, domains);
    return storage_policy(storage).domain != DOMAIN_NONE ? domains[0] : 0;
}

static void add_drive(struct audit *audit, uint64_t host)
{
    struct tolerance_layout *layout = &audit->layout;
    uint32_t at = 0;
    while (at < layout->host_count && layout->hosts[at].id != host)
        at++;
    if (at == TOLERANCE_HOSTS_MAX)
        return;
    if (at == layout->host_count)
        layout->hosts[layout->host_count++] =
            (struct tolerance_host){.id = host, .zone = audit_zone_of(audit->storage, host)};
    layout->hosts[at].drives++;
}

static struct tolerance find_target(const struct storage *storage, uint8_t storage_class)
{
    struct storage_policy policy = storage_class_policy(storage, storage_class);
    struct spread_rule rule = topology_due_rule(storage, storage_class);
    uint8_t parity = policy.profile.parity_shards;
    return (struct tolerance){.drives = parity > policy.parity_floor ? parity : policy.parity_floor,
                              .hosts = rule.host_failures,
                              .zones = rule.domain != DOMAIN_NONE};
}

/* Returns whether the coordinator had them all. */
static bool add_losses(struct audit *audit, const struct losses *losses)
{
    bool were_known = true;
    for (uint32_t i = 0; i < losses->count; i++) {
        were_known &= damage_of(&audit->damage, losses->blocks[i]) == DAMAGE_UNREADABLE;
        damage_add(&audit->damage, losses->blocks[i], DAMAGE_UNREADABLE);
    }
    return were_known;
}

/* A coordinator that has just taken over does not know these yet. It never learns those that do not
 * fit into its list. */
static enum err add_stored_losses(struct io *io, struct audit *audit)
{
    AUTO_FREE struct losses *losses = mem_new(struct losses);
    TRY(losses_load(io, audit->storage, losses));
    bool has_room = losses->count < REPAIR_UNREADABLE_MAX;
    audit->has_old_losses = !add_losses(audit, losses);
    TRY(losses_load_overflow(io, audit->storage, 0, losses, &audit->has_more_losses));
    audit->has_old_losses |= !add_losses(audit, losses) && has_room;
    /* A host of an earlier release may have misjudged its shards (bad_marks.h). */
    uint32_t level = FEATURE_LEVEL_LATEST;
    if (audit->damage.count > 0)
        TRY(meta_feature_level(io, audit->storage->meta, &level));
    audit->has_old_losses |= level < FEATURE_LEVEL_LATEST;
    return OK;
}

enum err audit_open(struct io *io, struct storage *storage, struct audit **out_audit)
{
    assert(io == storage->home);
    AUTO(audit) audit = mem_new(struct audit);
    audit->storage = storage;
    TRY(meta_drive_list(io, storage->meta, &audit->drives));
    for (uint32_t i = 0; i < audit->drives->count; i++) {
        const struct drive_record *drive = &audit->drives->drives[i];
        if (drive->standing == DRIVE_IN_SERVICE && !drive_is_for_metadata(drive) &&
            host_roles_include(storage_host_roles(storage, drive->node_id), HOST_ROLE_STORAGE))
            add_drive(audit, drive->node_id);
    }
    audit->target = find_target(storage, STORAGE_CLASS_STANDARD);
    TRY(damage_fetch(io, storage, &audit->damage));
    TRY(add_stored_losses(io, audit));
    *out_audit = TAKE(audit);
    return OK;
}

void audit_free(struct audit *audit)
{
    if (audit != NULL)
        drive_page_free(audit->drives);
    mem_free(audit);
}

struct tolerance audit_target(const struct audit *audit)
{
    return audit->target;
}

uint64_t audit_drives_digest(const struct audit *audit)
{
    uint64_t digest = 0;
    for (uint32_t i = 0; i < audit->drives->count; i++) {
        const struct drive_record *drive = &audit->drives->drives[i];
        uint64_t state = drive->mount_counter << 3 | (uint64_t)drive->standing << 1 |
                         target_is_ok(targets_find(audit->storage, &drive->id));
        digest += (hash64_of(slice_of(&drive->id, sizeof drive->id)) | 1) * state;
    }
    return digest;
}

/* --- one block --- */

/* audit_zone_of compares the labels of all hosts, which is too slow for every slot. */
static uint64_t zone_of(const struct audit *audit, uint64_t host)
{
    for (uint32_t i = 0; i < audit->layout.host_count; i++) {
        if (audit->layout.hosts[i].id == host)
            return audit->layout.hosts[i].zone;
    }
    return audit_zone_of(audit->storage, host);
}

static struct fragment fragment_on(const struct audit *audit, const struct drive_id *drive,
                                   bool missing)
{
    const struct storage *storage = audit->storage;
    const struct target *target = targets_find(storage, drive);
    uint64_t host = target == NULL || target->host == 0 ? storage->identity.node_id : target->host;
    for (uint32_t i = 0; target == NULL && i < audit->drives->count; i++) {
        if (drive_id_equal(&audit->drives->drives[i].id, drive))
            host = audit->drives->drives[i].node_id;
    }
    return (struct fragment){.host = host,
                             .zone = zone_of(audit, host),
                             .state = !target_is_ok(target) ? FRAGMENT_OFFLINE
                                      : missing             ? FRAGMENT_MISSING
                                                            : FRAGMENT_GOOD};
}

/* A block of the volume that lacks the slots of the mask `missing`. */
static struct block_audit examine(const struct audit *audit, const struct volume *volume,
                                  uint32_t missing)
{
    struct block_audit block = {.profile = {volume->data_shards, volume->parity_shards}};
    struct fragment fragments[META_SHARDS_MAX];
    uint32_t count = (uint32_t)volume->data_shards + volume->parity_shards;
    for (uint32_t slot = 0; slot < count; slot++) {
        fragments[slot] = fragment_on(audit, &volume->slots[slot], (missing >> slot & 1) != 0);
        block.drives[slot] = volume->slots[slot];
        block.good |= (uint32_t)(fragments[slot].state == FRAGMENT_GOOD) << slot;
    }
    block.assessment = assessment_of(fragments, count, volume->data_shards, &audit->layout,
                                     find_target(audit->storage, volume->storage_class));
    return block;
}

/* Slots on drives that have lost some of their shards (inventory.h). */
static uint32_t doubtful_slots(const struct volume_entry *entry)
{
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        const struct target *target = entry->targets[slot];
        if (target_is_ok(target) && atomic_load(&target->health->lacks_shards))
            slots |= 1u << slot;
    }
    return slots;
}

/* Drives that have lost shards are asked whether they have this one. */
static struct block_audit examine_block(struct io *io, const struct audit *audit,
                                        const struct volume_entry *entry,
                                        const struct block_ref *ref)
{
    uint32_t missing = ref->missing | damage_of(&audit->damage, ref->id);
    uint32_t doubtful = doubtful_slots(entry) & ~missing;
    for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
        struct shard_wanted wanted = volume_wants(&entry->volume, ref, slot);
        struct shard_state state;
        if ((doubtful >> slot & 1) != 0 &&
            target_find(io, entry->targets[slot], &wanted, &state) != OK)
            missing |= 1u << slot;
    }
    return examine(audit, &entry->volume, missing);
}

/* --- blocks of objects --- */

struct probed_block {
    struct block_ref ref;       /* with the physical id */
    struct volume_entry *entry; /* NULL: the map has no place for it */
    uint8_t presence[META_SHARDS_MAX];
    bool is_due;
};

static uint32_t slots_with(const struct probed_block *block, enum shard_presence presence)
{
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < volume_slots(block->entry); slot++)
        slots |= (uint32_t)(block->presence[slot] == presence) << slot;
    return slots;
}

static void probe_due(struct io *io, struct probed_block *blocks, uint32_t count)
{
    AUTO_FREE struct shard_probe *probes =
        mem_alloc_array((size_t)count * META_SHARDS_MAX, sizeof *probes);
    uint32_t probe_count = 0;
    for (struct probed_block *block = blocks; block < blocks + count; block++) {
        const struct volume_entry *entry = block->entry;
        if (!block->is_due || entry == NULL)
            continue;
        block->ref.id.volume = entry->volume.id;
        for (unsigned slot = 0; slot < volume_slots(entry); slot++) {
            block->presence[slot] = SHARD_UNKNOWN;
            if (target_is_ok(entry->targets[slot]))
                probes[probe_count++] = (struct shard_probe){
                    entry->targets[slot], volume_wants(&entry->volume, &block->ref, slot),
                    &block->presence[slot]};
        }
    }
    shard_probes_run(io, probes, probe_count);
}

/* The block may have moved during the probe, or be stranded in an earlier volume. It stays due only
 * if the metadata names another place. A retired volume is none, because it can be removed at any
 * time. */
static enum err relocate(struct io *io, struct storage *storage, struct block_id logical,
                         struct probed_block *block)
{
    struct block_id physical;
    block->is_due =
        block->entry == NULL || slots_with(block, SHARD_ABSENT) != 0 ||
        __builtin_popcount(slots_with(block, SHARD_PRESENT)) < block->entry->volume.data_shards;
    if (!block->is_due)
        return OK;
    TRY(meta_block_locate(io, storage->meta, logical, &physical));
    AUTO(volume_entry) before = TAKE(block->entry);
    enum err err = volumes_find(io, storage, physical.volume, &block->entry);
    if (err == OK && block->entry->volume.state == VOLUME_RETIRED)
        volume_unref(TAKE(block->entry));
    block->is_due = block->entry != before;
    return err == ERR_NOT_FOUND ? OK : err;
}

static enum err probe_blocks(struct io *io, struct storage *storage, const struct block_ref *refs,
                             struct probed_block *blocks, uint32_t count)
{
    TRY(volumes_refresh(io, storage));
    for (uint32_t i = 0; i < count; i++)
        blocks[i] = (struct probed_block){
            .ref = refs[i], .entry = volumes_peek_block(storage, refs[i].id), .is_due = true};
    probe_due(io, blocks, count);
    TRY(volumes_refresh(io, storage));
    for (uint32_t i = 0; i < count; i++)
        TRY(relocate(io, storage, refs[i].id, &blocks[i]));
    probe_due(io, blocks, count);
    return OK;
}

static enum err judge_probed(struct io *io, const struct audit *audit,
                             const struct probed_block *block, struct block_audit *out)
{
    *out = (struct block_audit){.assessment = assessment_lost(audit->target)};
    if (block->entry == NULL)
        return OK;
    const struct volume *volume = &block->entry->volume;
    uint32_t absent = slots_with(block, SHARD_ABSENT);
    uint32_t silent = slots_with(block, SHARD_UNKNOWN);
    bool is_lost = false;
    if (audit->has_more_losses)
        TRY(losses_overflow_has(io, audit->storage, block->ref.id, &is_lost));
    uint32_t damaged = is_lost ? DAMAGE_UNREADABLE : damage_of(&audit->damage, block->ref.id);
    *out = examine(audit, volume, absent | silent | damaged);
    if (assessment_state(&out->assessment) != REDUNDANCY_UNAVAILABLE) {
        for (; absent != 0; absent &= absent - 1)
            storage_report_bad(audit->storage, &block->ref, (unsigned)__builtin_ctz(absent));
        return OK;
    }
    uint32_t gone = 0;
    if (silent != 0)
        TRY(gone_slots(io, audit->storage, volume, &gone));
    out->present = slots_with(block, SHARD_PRESENT);
    out->may_return = silent & ~gone;
    /* Unmapped records never count as good, because the collector would then delete them (I126). */
    if (__builtin_popcount(out->present | out->may_return) < volume->data_shards)
        out->may_return |=
            block_search_slots(io, audit->storage, block->entry, &block->ref) & ~out->present;
    return OK;
}

enum err audit_blocks(struct io *io, const struct audit *audit, const struct block_ref *refs,
                      uint32_t count, struct block_audit *out_blocks)
{
    assert(count <= AUDIT_BLOCKS_MAX);
    if (count == 0)
        return OK;
    struct probed_block *blocks = mem_alloc_array(count, sizeof *blocks);
    enum err err = probe_blocks(io, audit->storage, refs, blocks, count);
    for (uint32_t i = 0; i < count; i++) {
        if (err == OK)
            err = judge_probed(io, audit, &blocks[i], &out_blocks[i]);
        volume_unref(blocks[i].entry);
    }
    mem_free(blocks);
    return err;
}

/* --- all blocks --- */

static struct assessment assess_class(const struct audit *audit, const struct volume_entry *entry,
                                      struct block_class class)
{
    struct assessment worst = examine(audit, &entry->volume, class.missing).assessment;
    uint32_t doubtful = doubtful_slots(entry);
    if (doubtful != 0) {
        struct assessment doubted =
            examine(audit, &entry->volume, class.missing | doubtful).assessment;
        /* The drives may have lost different blocks: only repair proves one unreadable. */
        if (assessment_state(&doubted) == REDUNDANCY_UNAVAILABLE)
            class.more = true;
        else
            assessment_merge(&worst, &doubted);
    }
    if (class.more) { /* nothing is claimed for blocks that were not examined */
        struct assessment rest = {
            .known = true, .target = worst.target, .shortfalls = SHORTFALL_MISSING};
        assessment_merge(&worst, &rest);
    }
    worst.fast = storage_class_is_fast(audit->storage, entry->volume.storage_class);
    return worst;
}

static enum err add_class(struct io *io, const struct audit *audit, struct block_class class,
                          struct audit_sample *sample, struct assessment worst[TIER_COUNT])
{
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_find(io, audit->storage, class.volume, &entry));
    struct assessment assessment = assess_class(audit, entry, class);
    if (sample != NULL && class.missing == 0)
        audit_sample_cover(sample, class.volume, &assessment);
    assessment_merge(&worst[assessment.fast], &assessment);
    return OK;
}

enum err audit_list_damaged(struct io *io, const struct audit *audit, struct usage_page **out_page)
{
    const struct damage_list *damage = &audit->damage;
    AUTO(usage_page) page = mem_new(struct usage_page);
    page->classes = mem_alloc_array(damage->count + 1, sizeof *page->classes);
    AUTO_FREE struct block_id *ids = mem_alloc_array(damage->count + 1, sizeof *ids);
    AUTO_FREE struct block_ref *refs = mem_alloc_array(damage->count + 1, sizeof *refs);
    for (uint32_t i = 0; i < damage->count; i++)
        ids[i] = damage->of[i].block;
    enum err err = damage->count == 0
                       ? OK
                       : meta_block_find(io, audit->storage->meta, ids, damage->count, refs);
    for (uint32_t i = 0; err == OK && i < damage->count; i++) {
        struct block_class class = {ids[i].volume, refs[i].missing | damage->of[i].slots, false};
        if (refs[i].bytes > 0)
            page->classes[page->count++] = class;
    }
    TRY(err);
    *out_page = TAKE(page);
    return OK;
}

bool audit_has_unlisted_losses(const struct audit *audit)
{
    return audit->has_more_losses;
}

static enum err add_damaged(struct io *io, const struct audit *audit,
                            struct assessment worst[TIER_COUNT])
{
    AUTO(usage_page) damaged = NULL;
    TRY(audit_list_damaged(io, audit, &damaged));
    for (uint32_t i = 0; i < damaged->count; i++)
        TRY(add_class(io, audit, damaged->classes[i], NULL, worst));
    return OK;
}

static struct assessment assess_complete_blocks(const void *audit, const struct volume_entry *entry)
{
    return assess_class(audit, entry, (struct block_class){0});
}

static uint64_t mix(uint64_t hash, uint64_t a, uint64_t b)
{
    const uint64_t words[] = {hash, a, b};
    return hash64_of(slice_of(words, sizeof words));
}

static uint64_t hash_conditions(const void *context)
{
    const struct audit *audit = context;
    const struct storage *storage = audit->storage;
    uint64_t hash = mix(topology_signature(storage), audit_view(storage), audit->drives->count);
    for (uint32_t i = 0; i < audit->layout.host_count; i++) {
        const struct tolerance_host *host = &audit->layout.hosts[i];
        hash = mix(hash, host->id, host->zone << 32 | host->drives);
    }
    for (unsigned i = 0; i < STORAGE_CLASS_COUNT; i++) {
        struct tolerance target = find_target(storage, (uint8_t)i);
        hash = mix(hash, hash64_of(slice_of(&target, sizeof target)), i);
    }
    return hash;
}

/* Each round reads again the volumes that were empty, because blocks move between volumes. The
 * rounds end since each widens the choice from a stratum. */
static enum err add_sampled(struct io *io, const struct audit *audit, struct audit_sample *sample,
                            struct assessment worst[TIER_COUNT])
{
    struct storage *storage = audit->storage;
    struct assessor assessor = {assess_complete_blocks, hash_conditions, audit};
    TRY(volumes_refresh(io, storage));
    audit_sample_begin(sample);
    for (unsigned round = 0;; round++) {
        AUTO_VALUE(volume_ids) chosen = {0};
        AUTO(usage_page) usage = NULL;
        TRY(audit_sample_sort(io, storage, sample, assessor));
        audit_sample_choose(sample, &chosen);
        TRY(meta_usage_list(io, storage->meta, chosen.ids, chosen.count, &usage));
        TRY(volumes_refresh(io, storage));
        for (uint32_t i = 0; i < usage->count; i++)
            TRY(add_class(io, audit, usage->classes[i], sample, worst));
        if (!audit_sample_widen(sample) &&
            (round >= NEW_VOLUME_ROUNDS || !audit_sample_is_behind(storage, sample)))
            return OK;
    }
}

/* An audit that overlaps another starts from an empty sample. */
static enum err add_volumes(struct io *io, const struct audit *audit,
                            struct assessment worst[TIER_COUNT])
{
    struct audit_sample *kept = &audit->storage->repair->audits.sample;
    struct audit_sample sample = *kept;
    *kept = (struct audit_sample){0};
    enum err err = add_sampled(io, audit, &sample, worst);
    audit_sample_deinit(kept);
    *kept = sample;
    return err;
}

/* A start counts the lost drives in the tables against the parity, even if they held no block, and
 * refuses beyond it (roster.h). In a cluster that would cost one host, and no data. */
static void add_lost_drives(const struct audit *audit, struct assessment *worst)
{
    const struct storage *storage = audit->storage;
    if (storage->peers.find != NULL || storage->lost_in_tables == 0)
        return;
    int32_t spare = (int32_t)atomic_load(&storage->parity_floor) - (int32_t)storage->lost_in_tables;
    struct assessment start = {.known = true, .tolerates = audit->target, .target = audit->target};
    start.tolerates.drives = spare > 0 ? spare : 0;
    start.shortfalls = SHORTFALL_MISSING;
    if (start.tolerates.drives < audit->target.drives)
        assessment_merge(worst, &start);
}

/* Another host has often finished its comparison since it was last polled. */
static bool has_unverified_drive(struct io *io, const struct storage *storage)
{
    const struct target *target = inventory_find_unverified(storage);
    for (unsigned asked = 0; target != NULL && asked < TOLERANCE_HOSTS_MAX; asked++) {
        if (target->host == 0 || inventory_ask(io, storage, target->host) != OK ||
            atomic_load(&target->health->is_unverified))
            return true;
        target = inventory_find_unverified(storage);
    }
    return target != NULL;
}

static struct tolerance fast_target(const struct storage *storage)
{
    for (uint8_t id = 0; id < (uint8_t)STORAGE_CLASS_COUNT; id++) {
        if (storage->topology->layout.fast[id])
            return find_target(storage, id);
    }
    return (struct tolerance){0};
}

/* What is not known for single volumes may concern either tier. */
static struct assessment add_doubts(const struct audit *audit, bool is_unverified,
                                    struct assessment worst)
{
    if (assessment_state(&worst) == REDUNDANCY_UNAVAILABLE) {
        worst.shortfalls |= audit->has_old_losses ? SHORTFALL_UNVERIFIED : 0;
        return worst;
    }
    if (audit->has_more_losses)
        return (struct assessment){.target = audit->target};
    if (is_unverified && !worst.empty)
        return (struct assessment){.target = audit->target, .shortfalls = SHORTFALL_UNVERIFIED};
    return worst;
}

enum err audit_tiers(struct io *io, const struct audit *audit, struct assessment *out_worst,
                     struct assessment out_tiers[TIER_COUNT])
{
    struct assessment tiers[TIER_COUNT] = {assessment_empty(audit->target),
                                           assessment_empty(fast_target(audit->storage))};
    /* First, so that the volumes are assessed with the result of a comparison that has ended. */
    bool is_unverified = has_unverified_drive(io, audit->storage);
    TRY(add_volumes(io, audit, tiers));
    TRY(add_damaged(io, audit, tiers));
    add_lost_drives(audit, &tiers[false]);
    struct assessment worst = tiers[false];
    if (!tiers[true].empty)
        assessment_merge(&worst, &tiers[true]);
    *out_worst = add_doubts(audit, is_unverified, worst);
    for (unsigned tier = 0; tier < TIER_COUNT; tier++)
        out_tiers[tier] = add_doubts(audit, is_unverified, tiers[tier]);
    return OK;
}

enum err audit_all(struct io *io, const struct audit *audit, struct assessment *out_worst)
{
    return audit_tiers(io, audit, out_worst, (struct assessment[TIER_COUNT]){0});
}

/* --- counting --- */

struct tally {
    struct audit_counts counts;
    int64_t budget;
};

static bool is_degraded(const struct block_audit *block)
{
    return __builtin_popcount(block->good) <
           block->profile.data_shards + block->profile.parity_shards;
}

static bool has_damage(const struct damage_list *damage, uint64_t volume)
{
    for (uint32_t i = 0; i < damage->count; i++) {
        if (damage->of[i].block.volume == volume)
            return true;
    }
    return false;
}

/* `incomplete`: the metadata lists blocks of the volume for repair. */
static enum err count_volume(struct io *io, const struct audit *audit, uint64_t volume,
                             bool incomplete, struct tally *tally)
{
    AUTO(volume_entry) entry = NULL;
    TRY(volumes_find(io, audit->storage, volume, &entry));
    struct block_audit best = examine(audit, &entry->volume, doubtful_slots(entry));
    bool more = incomplete || is_degraded(&best) || has_damage(&audit->damage, volume);
    for (uint64_t from = 0; more;) {
        AUTO(block_page) page = NULL;
        TRY(meta_volume_blocks(io, audit->storage->meta, volume, from, COUNT_PAGE, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            tally->budget -= 1 + PROBE_COST * __builtin_popcount(doubtful_slots(entry));
            if (tally->budget < 0)
                return ERR_BUSY;
            struct block_audit block = examine_block(io, audit, entry, &page->blocks[i]);
            tally->counts.degraded += is_degraded(&block);
            tally->counts.unreadable += __builtin_popcount(block.good) < block.profile.data_shards;
            from = page->blocks[i].id.sequence + 1;
        }
        more = page->truncated && page->count > 0;
    }
    return OK;
}

static bool may_lack_shards(const struct audit *audit, const struct volume_entry *entry)
{
    bool may = doubtful_slots(entry) != 0 || has_damage(&audit->damage, entry->volume.id);
    for (unsigned slot = 0; slot < volume_slots(entry); slot++)
        may = may || !target_is_ok(entry->targets[slot]);
    return may && entry->volume.state != VOLUME_RETIRED;
}

/* Volumes that lack shards for a reason that the metadata does not list. False: there are more. */
static bool list_suspects(const struct audit *audit, struct volume_ids *out_ids)
{
    AUTO(volume_list) all = volumes_list(audit->storage, VOLUMES_ALL);
    for (uint32_t i = 0; i < all->count; i++) {
        if (!may_lack_shards(audit, all->entries[i]))
            continue;
        if (out_ids->count == COUNT_VOLUMES_MAX)
            return false;
        volume_ids_add(out_ids, all->entries[i]->volume.id);
    }
    return true;
}

struct audit_counts audit_count(struct io *io, const struct audit *audit)
{
    struct tally tally = {.budget = COUNT_BLOCKS_MAX};
    AUTO(usage_page) usage = NULL;
    AUTO_VALUE(volume_ids) suspects = {0};
    bool is_complete = list_suspects(audit, &suspects);
    enum err err = meta_usage_list(io, audit->storage->meta, suspects.ids, suspects.count, &usage);
    for (uint32_t i = 0; err == OK && i < usage->count; i++) {
        /* The last class of a volume lacks shards if any does. */
        struct block_class class = usage->classes[i];
        if (i + 1 == usage->count || usage->classes[i + 1].volume != class.volume)
            err = count_volume(io, audit, class.volume, class.missing != 0, &tally);
    }
    tally.counts.exact = err == OK && is_complete && !audit->has_more_losses &&
                         inventory_find_unverified(audit->storage) == NULL;
    return tally.counts;
}
