/* See storaged/topology.h and topology_state.h. */
#include "storaged/topology.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "drives.h"
#include "meta/features.h"
#include "meta/removal.h"
#include "meta/settings.h"
#include "profile_settings.h"
#include "storaged/profiles.h"
#include "topology_state.h"
#include "volumes.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

/* The command line counts too, so that a tier outlasts its failed drives. */
static enum host_tiers own_tiers(const struct storage *storage)
{
    const struct storage_options *options = &storage->options;
    bool has[TIER_COUNT] = {false};
    for (uint32_t i = 0; i < options->directory_count - options->metadata_drive_count; i++)
        has[options->fast_drives >> i & 1] = true;
    for (uint32_t i = 0; i < storage->known_count; i++)
        has[storage->known[i].entry.fast] |= !storage->known[i].entry.for_metadata;
    return !has[true] ? HOST_ORDINARY : has[false] ? HOST_MIXED : HOST_FAST;
}

static struct host_flags own_flags(const struct storage *storage)
{
    return (struct host_flags){storage->options.location, storage->options.redundancy,
                               storage->options.roles, own_tiers(storage)};
}

/* A gateway has no drives. It reads the layout, but is no part of it. */
static bool is_member(const struct storage *storage)
{
    return storage->options.directory_count > 0;
}

static bool has_labels(const struct storage *storage)
{
    return storage->options.location.zone[0] != '\0' || storage->options.location.rack[0] != '\0';
}

/* Targets call this host 0. */
static uint64_t node_id_of(const struct storage *storage, uint64_t host)
{
    return host == 0 ? storage->identity.node_id : host;
}

/* Giving up the storage role would move data and narrow the profile without the checks of a drain,
 * so the operator drains first (I79). Once the role is given up, the planner moves any slot that
 * came in between. */
static enum err check_holds_no_shards(struct io *io, struct storage *storage)
{
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    struct host_flags former = {0};
    enum err err =
        meta_setting_find(io, storage->meta, SETTING_HOST, storage->identity.node_id, &stored);
    if (err != ERR_NOT_FOUND) {
        TRY(err);
        struct codec codec = codec_reader(bytes_slice(&stored));
        host_flags_walk(&codec, &former);
        TRY(codec_finish(&codec, "host topology setting"));
    }
    if (!host_roles_include(former.roles, HOST_ROLE_STORAGE))
        return OK;
    TRY(volumes_refresh(io, storage));
    for (uint32_t i = 0; i < storage->known_count; i++) {
        const struct known_drive *known = &storage->known[i];
        if (known->state == ROSTER_LOST || volumes_slots_on(storage, &known->entry.id) == 0)
            continue;
        log_error("storage: cannot start as `shale %s`: %s holds shards; start the host with "
                  "`shale %s` and empty its drives with `shale admin drives drain`, or give the "
                  "new role to a host with empty drives",
                  host_roles_command(storage->options.roles), known->entry.path,
                  host_roles_command(former.roles));
        return ERR_MISMATCH;
    }
    return OK;
}

enum err topology_publish(struct io *io, struct storage *storage)
{
    struct topology *topology = storage->topology;
    struct host_flags flags = own_flags(storage);
    if (topology->published &&
        (storage->peers.find == NULL || flags.tiers == topology->published_tiers))
        return OK;
    if (storage->peers.find == NULL) {
        if (has_labels(storage))
            log_warn("storage: --zone and --rack have no effect without --cluster");
        topology->published = true;
        return OK;
    }
    if (!is_member(storage)) {
        topology->published = true;
        return OK;
    }
    if (!host_roles_include(storage->options.roles, HOST_ROLE_STORAGE))
        TRY(check_holds_no_shards(io, storage));
    AUTO_VALUE(bytes) value = {.max = META_SETTING_BYTES_MAX};
    struct codec codec = codec_writer(&value);
    host_flags_walk(&codec, &flags);
    TRY(meta_setting_put(io, storage->meta, SETTING_HOST, storage->identity.node_id, NULL,
                         bytes_slice(&value)));
    topology->published = true;
    topology->published_tiers = flags.tiers;
    return OK;
}

/* --- loading the layout --- */

/* The host's entry, added if necessary. NULL: it is no member, because another host replaced it. */
static struct layout_host *member_entry(struct io *io, const struct storage *storage,
                                        struct layout *layout, uint64_t id)
{
    const struct layout_host *known = layout_find(layout, id);
    if (known != NULL)
        return &layout->hosts[known - layout->hosts];
    bool is_listed = id == storage->identity.node_id ||
                     storage->peers.find(io, storage->peers.context, id) != NULL;
    if (!is_listed || layout->host_count == META_HOSTS_MAX)
        return NULL;
    layout->hosts[layout->host_count] = (struct layout_host){.id = id};
    return &layout->hosts[layout->host_count++];
}

static enum err load_flags(struct io *io, const struct storage *storage, struct layout *layout)
{
    uint64_t from = 0;
    for (bool more = true; more;) {
        AUTO(setting_page) page = NULL;
        TRY(meta_setting_list(io, storage->meta, SETTING_HOST, from, &page));
        for (uint32_t i = 0; i < page->count; i++) {
            struct layout_host *host = member_entry(io, storage, layout, page->settings[i].id);
            from = page->settings[i].id + 1;
            if (host == NULL)
                continue;
            struct codec codec = codec_reader(bytes_slice(&page->settings[i].value));
            host_flags_walk(&codec, &host->flags);
            TRY(codec_finish(&codec, "host topology setting"));
        }
        more = page->truncated;
    }
    return OK;
}

static enum err load_layout(struct io *io, const struct storage *storage,
                            const struct drive_page *drives, struct layout *out)
{
    *out = (struct layout){.host_count = 0};
    struct layout_host *own =
        is_member(storage) ? member_entry(io, storage, out, storage->identity.node_id) : NULL;
    TRY(profile_settings_load(io, storage, out));
    /* Nothing waits between the flags and the drives. Otherwise a host and its replacement could
     * both count, and raise the committed parity for good. */
    TRY(load_flags(io, storage, out));
    if (own != NULL)
        own->flags = own_flags(storage);
    for (uint32_t i = 0; i < drives->count; i++) {
        struct layout_host *host = member_entry(io, storage, out, drives->drives[i].node_id);
        if (host != NULL && drives->drives[i].standing != DRIVE_LOST &&
            !drive_is_for_metadata(&drives->drives[i]))
            layout_host_add_drive(host, drives->drives[i].fast);
    }
    return OK;
}

static void mark_removed(void *context, const struct host_tombstone *tombstone)
{
    struct layout *layout = context;
    for (uint32_t i = 0; i < layout->host_count; i++)
        layout->hosts[i].leaving |= layout->hosts[i].id == tombstone->host.id;
}

/* Which departures may lower the parity. */
struct consent {
    bool is_given;              /* by some removal in progress; otherwise `hosts` is meaningless */
    bool hosts[META_HOSTS_MAX]; /* by index in the layout */
};

static enum err mark_leaving(struct io *io, const struct storage *storage, struct layout *layout,
                             struct consent *out_consent)
{
    struct host_removals removals;
    TRY(meta_removals_find(io, storage->meta, &removals));
    /* The member table drops a removed host only later. If the host counted again until then, the
     * committed parity would rise to one that the remaining hosts cannot hold. */
    if (removals.removed_count > 0)
        TRY(meta_tombstones_visit(io, storage->meta, mark_removed, layout));
    *out_consent = (struct consent){.is_given = false};
    for (uint32_t i = 0; i < layout->host_count; i++) {
        const struct leaving_host *leaving = host_removals_find(&removals, layout->hosts[i].id);
        bool lowers_parity = leaving != NULL && leaving->lowers_parity;
        out_consent->is_given |= lowers_parity;
        out_consent->hosts[i] = lowers_parity || layout->hosts[i].leaving; /* or already removed */
        layout->hosts[i].leaving |= leaving != NULL;
    }
    return OK;
}

static bool is_incomplete(const struct storage *storage, const struct layout *layout)
{
    uint32_t with_drives = 0;
    for (uint32_t i = 0; i < layout->host_count; i++)
        with_drives += layout->hosts[i].drives > 0;
    return with_drives < storage->peers.hosts_min && !storage_is_bootstrapped(storage);
}

bool topology_is_incomplete(const struct storage *storage)
{
    return storage->peers.find != NULL && is_incomplete(storage, &storage->topology->layout);
}

bool topology_expects_hosts(const struct storage *storage)
{
    return storage->topology->layout.host_count < storage->peers.hosts_min ||
           topology_is_incomplete(storage);
}

/* --- the committed parity --- */

/* The parity only rises, so that neither lost drives nor a restart with other flags weaken new
 * objects unnoticed. --accept-loss, or a removal with --allow-lower-parity, lowers it to what the
 * layout asks for. */
static enum err commit_parity(struct io *io, struct storage *storage, struct layout *layout,
                              const struct drive_page *drives, const struct consent *consent)
{
    bool removal_lowers = consent->is_given;
    AUTO_VALUE(bytes) stored = {.max = META_SETTING_BYTES_MAX};
    enum err err = meta_setting_find(io, storage->meta, SETTING_PARITY, 0, &stored);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    bool exists = err == OK;
    if (exists && (stored.bytes != 1 || stored.data[0] > CODEC_PARITY_SHARDS_MAX))
        return FAIL(ERR_CORRUPT, "invalid committed parity setting bytes=%zu", stored.bytes);
    /* Until the row exists, the superblocks hold what this host has promised. */
    uint8_t committed = exists ? stored.data[0] : atomic_load(&storage->parity_floor);

    layout->parity_committed = 0;
    uint8_t parity = policy_derive(layout).profile.parity_shards;
    uint8_t flagged = storage->options.redundancy.parity_shards;
    if (storage->options.accepts_loss && parity < flagged && flagged <= committed) {
        /* A flag that no longer fits as a whole still asks to keep its parity. */
        layout->parity_committed = flagged;
        uint8_t kept = policy_derive(layout).profile.parity_shards;
        parity = kept > parity ? kept : parity;
    }
    if (removal_lowers && !storage->options.accepts_loss && parity < committed) {
        /* The consent does not extend to removals that were requested later without it. */
        struct layout allowed = *layout;
        for (uint32_t i = 0; i < allowed.host_count; i++)
            allowed.hosts[i].leaving = consent->hosts[i];
        parity = policy_parity_after_removal(allowed, drives->drives, drives->count);
        parity = parity < committed ? parity : committed;
    }
    layout->parity_committed = committed;
    if (!storage->topology->published || !is_member(storage) || layout->host_count < 2 ||
        is_incomplete(storage, layout))
        return OK;
    bool lowers = (storage->options.accepts_loss || removal_lowers) && parity < committed;
    bool raises = storage_is_steward(storage) && (parity > committed || !exists);
    if (!lowers && !raises)
        return OK;
    if (!lowers && parity < committed)
        parity = committed;
    struct slice expected = bytes_slice(&stored);
    err = meta_setting_put(io, storage->meta, SETTING_PARITY, 0, &expected, slice_of(&parity, 1));
    /* All hosts race to lower it for a removal, and the old parity may fit no drives. */
    if (err == OK || (removal_lowers && lowers))
        layout->parity_committed = parity;
    return err == ERR_PRECONDITION ? OK : err; /* the next refresh reads the new value */
}

/* --- the promises of the classes --- */

/* I643: the coordinator raises them. A removal with --allow-lower-parity lowers them, and any host
 * may record that first, because the leaving drives cannot be emptied under the old ones. */
static enum err commit_promises(struct io *io, const struct storage *storage, struct layout *layout,
                                const struct consent *consent)
{
    if (!storage->topology->published || !is_member(storage) || is_incomplete(storage, layout) ||
        !(consent->is_given || storage_is_steward(storage)))
        return OK;
    AUTO_FREE struct layout *allowed = mem_copy(layout, sizeof *layout);
    for (uint32_t i = 0; consent->is_given && i < allowed->host_count; i++)
        allowed->hosts[i].leaving = consent->hosts[i];
    for (uint8_t id = 0; id < (uint8_t)STORAGE_CLASS_COUNT; id++) {
        if (consent->is_given)
            policy_renew_promise(allowed, id);
        enum err err =
            profile_settings_promise(io, storage, layout, id, policy_raise_promise(allowed, id));
        if (err != ERR_PRECONDITION && err != ERR_NO_SPACE) /* the next refresh tries again */
            TRY(err);
    }
    return OK;
}

/* *out_short: the classes for which policy_falls_short. There are none during an upgrade, when
 * nobody could accept that. */
static enum err review_promises(struct io *io, const struct storage *storage, struct layout *layout,
                                const struct consent *consent, uint64_t *out_short)
{
    uint32_t level = 0;
    *out_short = 0;
    if (!layout_has_fast_tier(layout))
        return OK;
    TRY(meta_feature_level(io, storage->meta, &level));
    if (!level_has(level, FEATURE_CLASS_PROMISES))
        return OK;
    TRY(commit_promises(io, storage, layout, consent));
    for (uint8_t id = 0; id < (uint8_t)STORAGE_CLASS_COUNT; id++)
        *out_short |= (uint64_t)policy_falls_short(layout, id) << id;
    return OK;
}

/* --- refreshing --- */

static const char *domain_name(enum failure_domain domain)
{
    return domain == DOMAIN_ZONE ? "zone" : domain == DOMAIN_RACK ? "rack" : "host";
}

static void log_changes(struct topology *old, struct storage_policy policy, const char *warning)
{
    if (!old->logged || policy.host_failures != old->policy.host_failures ||
        policy.domain != old->policy.domain ||
        policy.profile.data_shards != old->policy.profile.data_shards ||
        policy.profile.parity_shards != old->policy.profile.parity_shards)
        log_info("storage: redundancy policy profile=%u+%u host_failures=%u failure_domain=%s",
                 policy.profile.data_shards, policy.profile.parity_shards, policy.host_failures,
                 domain_name(policy.domain));
    if (policy.profile.parity_shards == 0 &&
        (!old->logged || old->policy.profile.parity_shards > 0))
        log_warn("storage: new objects have no redundancy: a drive failure loses data; add drives "
                 "or storage hosts");
    old->logged = true;
    if (warning[0] != '\0' && strcmp(warning, old->warning) != 0)
        log_warn("storage: %s", warning);
}

/* The superblocks keep a copy of the parity: a start is checked before the metadata is available.
 * The copy never exceeds this host's own flag, or the same command line would be refused. */
static enum err record_parity(struct io *io, struct storage *storage, uint8_t parity)
{
    struct redundancy flag = storage->options.redundancy;
    if (flag.data_shards > 0 && flag.parity_shards < parity)
        parity = flag.parity_shards;
    if (topology_stored_profile(storage, STORAGE_CLASS_STANDARD).data_shards > 0)
        return drives_set_floor(io, storage, parity);
    return drives_raise_floor(io, storage, parity);
}

/* The layout of a single host has only the profiles. */
static enum err refresh_single_host(struct io *io, struct storage *storage)
{
    struct topology *topology = storage->topology;
    struct layout layout = {.host_count = 0};
    TRY(profile_settings_load(io, storage, &layout));
    struct redundancy stored = layout.profiles[STORAGE_CLASS_STANDARD];
    struct redundancy profile =
        ladder_rung(atomic_load(&storage->member_count), stored, stored.parity_shards);
    char warning[STORAGE_POLICY_WARNING_BYTES] = "";
    if (stored.data_shards > 0 && atomic_load(&storage->member_count) > 0)
        policy_explain_setting(stored, storage->options.redundancy, profile, warning);
    if (warning[0] != '\0' && strcmp(warning, topology->warning) != 0)
        log_warn("storage: %s", warning);
    pthread_mutex_lock(storage->mutex);
    topology->layout = layout;
    memcpy(topology->warning, warning, sizeof warning);
    pthread_mutex_unlock(storage->mutex);
    return stored.data_shards > 0 ? record_parity(io, storage, stored.parity_shards) : OK;
}

enum err topology_refresh(struct io *io, struct storage *storage, const struct drive_page *drives)
{
    assert(io == storage->home);
    if (storage->peers.find == NULL)
        return refresh_single_host(io, storage);
    struct topology *topology = storage->topology;
    struct layout layout;
    TRY(load_layout(io, storage, drives, &layout));
    struct consent consent;
    TRY(mark_leaving(io, storage, &layout, &consent));
    TRY(commit_parity(io, storage, &layout, drives, &consent));
    uint64_t short_classes = 0;
    TRY(review_promises(io, storage, &layout, &consent, &short_classes));
    struct storage_policy policy = policy_derive(&layout);
    struct storage_policy class_policies[STORAGE_CLASS_COUNT];
    struct spread_rule due_rules[STORAGE_CLASS_COUNT];
    for (uint8_t i = 0; i < (uint8_t)STORAGE_CLASS_COUNT; i++) {
        class_policies[i] =
            layout.profiles[i].data_shards > 0 ? policy_derive_class(&layout, i) : policy;
        due_rules[i] = (short_classes >> i & 1) != 0 ? policy_standard_rule(&layout, i)
                                                     : policy_rule(class_policies[i]);
    }
    enum failure_domain metadata_domain = policy_metadata_domain(&layout, policy);
    char warning[STORAGE_POLICY_WARNING_BYTES] = "";
    if (!is_incomplete(storage, &layout)) {
        policy_explain(&layout, policy, warning);
        log_changes(topology, policy, warning);
    }

    pthread_mutex_lock(storage->mutex);
    topology->layout = layout;
    topology->policy = policy;
    topology->metadata_domain = metadata_domain;
    topology->short_classes = short_classes;
    memcpy(topology->class_policies, class_policies, sizeof class_policies);
    memcpy(topology->due_rules, due_rules, sizeof due_rules);
    memcpy(topology->warning, warning, sizeof warning);
    pthread_mutex_unlock(storage->mutex);
    if (is_incomplete(storage, &layout) || !is_member(storage))
        return OK;
    return record_parity(io, storage, policy.profile.parity_shards);
}

/* --- queries --- */

struct redundancy topology_stored_profile(const struct storage *storage, uint8_t storage_class)
{
    pthread_mutex_lock(storage->mutex);
    struct redundancy stored = layout_profile(&storage->topology->layout, storage_class);
    pthread_mutex_unlock(storage->mutex);
    return stored;
}

struct redundancy topology_wanted_profile(const struct storage *storage, uint8_t storage_class)
{
    struct redundancy stored = topology_stored_profile(storage, storage_class);
    return stored.data_shards > 0 ? stored : storage->options.redundancy;
}

struct storage_policy storage_class_policy(const struct storage *storage, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    if (storage->peers.find == NULL) {
        struct redundancy stored = topology_stored_profile(storage, storage_class);
        bool is_stored = stored.data_shards > 0;
        uint8_t floor = is_stored ? stored.parity_shards : atomic_load(&storage->parity_floor);
        struct redundancy wanted = is_stored ? stored : storage->options.redundancy;
        uint32_t drives = storage_class_is_fast(storage, storage_class)
                              ? atomic_load(&storage->fast_count)
                              : atomic_load(&storage->member_count);
        return (struct storage_policy){.profile = ladder_rung(drives, wanted, floor),
                                       .parity_floor = floor};
    }
    pthread_mutex_lock(storage->mutex);
    struct storage_policy policy = storage->topology->class_policies[storage_class];
    pthread_mutex_unlock(storage->mutex);
    return policy;
}

struct spread_rule topology_due_rule(const struct storage *storage, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    pthread_mutex_lock(storage->mutex);
    struct spread_rule rule = storage->topology->due_rules[storage_class];
    pthread_mutex_unlock(storage->mutex);
    return rule;
}

struct storage_policy storage_policy(const struct storage *storage)
{
    return storage_class_policy(storage, STORAGE_CLASS_STANDARD);
}

struct storage_policy storage_usual_policy(struct io *io, const struct storage *storage,
                                           uint8_t storage_class)
{
    assert(io == storage->home);
    const struct expected_drives *drives = &storage->topology->expected;
    struct layout layout = storage->topology->layout;
    bool is_complete = true;
    for (uint32_t i = 0; i < drives->count; i++) {
        const struct expected_drive *drive = &drives->of[i];
        if (!expected_drive_adds_space(io, storage, drive))
            continue;
        const struct layout_host *host = layout_find(&layout, drive->record.node_id);
        if (host == NULL)
            continue;
        layout_host_add_drive(&layout.hosts[host - layout.hosts], drive->record.fast);
        is_complete = false;
    }
    return is_complete ? storage_class_policy(storage, storage_class)
                       : policy_derive_class(&layout, storage_class);
}

bool storage_policy_warning(const struct storage *storage,
                            char out_text[STORAGE_POLICY_WARNING_BYTES])
{
    pthread_mutex_lock(storage->mutex);
    memcpy(out_text, storage->topology->warning, STORAGE_POLICY_WARNING_BYTES);
    pthread_mutex_unlock(storage->mutex);
    return out_text[0] != '\0';
}

struct host_location storage_host_location(const struct storage *storage, uint64_t node_id)
{
    if (node_id_of(storage, node_id) == storage->identity.node_id)
        return storage->options.location;
    pthread_mutex_lock(storage->mutex);
    const struct layout_host *host = layout_find(&storage->topology->layout, node_id);
    struct host_location location = host != NULL ? host->flags.location : (struct host_location){0};
    pthread_mutex_unlock(storage->mutex);
    return location;
}

uint32_t storage_host_roles(const struct storage *storage, uint64_t node_id)
{
    uint32_t roles = storage->options.roles;
    if (node_id_of(storage, node_id) != storage->identity.node_id) {
        pthread_mutex_lock(storage->mutex);
        const struct layout_host *host = layout_find(&storage->topology->layout, node_id);
        roles = host != NULL ? host->flags.roles : 0;
        pthread_mutex_unlock(storage->mutex);
    }
    return roles != 0 ? roles : HOST_ROLES_ALL;
}

/* I651 */
static bool may_keep_replicas(const struct storage *storage, const struct target *target)
{
    for (uint32_t i = 0; target->fast && i < atomic_load(&storage->target_count); i++) {
        const struct target *other = storage->targets[i];
        if (other->host == target->host && !other->fast && target_is_ok(other))
            return false;
    }
    return host_roles_include(storage_host_roles(storage, target->host), HOST_ROLE_META);
}

uint64_t storage_metadata_drive_bytes_min(const struct storage *storage)
{
    uint64_t least = 0;
    for (uint32_t i = 0; i < atomic_load(&storage->target_count); i++) {
        const struct target *target = storage->targets[i];
        uint64_t bytes =
            target_is_ok(target) ? atomic_load(&target->health->space->total_bytes) : 0;
        if (bytes != 0 && (least == 0 || bytes < least) && may_keep_replicas(storage, target))
            least = bytes;
    }
    return least;
}

static struct spread_site site_of(const struct storage *storage, uint64_t host)
{
    pthread_mutex_lock(storage->mutex);
    struct spread_site site = layout_site(&storage->topology->layout, node_id_of(storage, host));
    pthread_mutex_unlock(storage->mutex);
    return site;
}

enum failure_domain storage_metadata_domain(const struct storage *storage)
{
    pthread_mutex_lock(storage->mutex);
    enum failure_domain domain = storage->topology->metadata_domain;
    pthread_mutex_unlock(storage->mutex);
    return domain;
}

void storage_host_domains(const struct storage *storage, uint64_t node_id, uint8_t out_domains[2])
{
    struct spread_site site = site_of(storage, node_id);
    bool racks_first = storage_metadata_domain(storage) == DOMAIN_RACK;
    out_domains[0] = racks_first ? site.rack : site.zone;
    out_domains[1] = racks_first ? site.zone : site.rack;
}

bool storage_is_bootstrapped(const struct storage *storage)
{
    return volumes_count(storage, VOLUMES_ALL) > 0;
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    const uint64_t pair[] = {hash, value};
    return hash64_of(slice_of(pair, sizeof pair));
}

uint64_t topology_signature(const struct storage *storage)
{
    const struct topology *topology = storage->topology;
    uint64_t hash = atomic_load(&storage->target_count);
    for (uint32_t i = 0; i < topology->layout.host_count; i++) {
        const struct layout_host *host = &topology->layout.hosts[i];
        hash = mix(hash, host->id);
        hash = mix(hash, hash64_of(slice_of_text(host->flags.location.zone)));
        hash = mix(hash, hash64_of(slice_of_text(host->flags.location.rack)));
    }
    uint8_t rules[STORAGE_CLASS_COUNT][3];
    for (unsigned i = 0; i < STORAGE_CLASS_COUNT; i++) {
        rules[i][0] = topology->class_policies[i].host_failures;
        rules[i][1] = (uint8_t)topology->class_policies[i].domain;
        rules[i][2] = topology->layout.fast[i];
    }
    return mix(hash, hash64_of(slice_of(rules, sizeof rules)));
}

struct spread_drive topology_drive(const struct storage *storage, const struct target *target)
{
    return (struct spread_drive){.site = site_of(storage, target->host),
                                 .free_bytes = atomic_load(&target->health->space->free_bytes),
                                 .load = atomic_load(&target->load)};
}

void topology_sites(const struct storage *storage, const struct volume *volume,
                    struct spread_site out_sites[META_SHARDS_MAX])
{
    for (unsigned slot = 0; slot < (unsigned)volume->data_shards + volume->parity_shards; slot++) {
        const struct target *target = targets_find(storage, &volume->slots[slot]);
        /* Node ids are odd, so an even number is nobody's. */
        out_sites[slot] = target != NULL ? site_of(storage, target->host)
                                         : (struct spread_site){.host = 2 * (uint64_t)slot};
    }
}
