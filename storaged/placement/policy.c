/* See policy.h. */
#include "policy.h"

#include "base/compare.h"
#include "base/mem.h"
#include "erasure/codec.h"
#include <assert.h>
#include <stdio.h>
#include <string.h>

enum { HOST_FLAGS_VERSION = 1, HOST_FLAGS_VERSION_ROLES, HOST_FLAGS_VERSION_TIERS };
enum { DOMAINS_MIN = 3 };

/* The oldest version that can express the flags. */
static uint8_t version_of(const struct host_flags *flags)
{
    if (flags->tiers != HOST_ORDINARY)
        return HOST_FLAGS_VERSION_TIERS;
    return host_roles_are_all(flags->roles) ? HOST_FLAGS_VERSION : HOST_FLAGS_VERSION_ROLES;
}

void host_flags_walk(struct codec *codec, struct host_flags *flags)
{
    if (codec_reading(codec))
        *flags = (struct host_flags){0};
    struct slice input = codec->in.rest;
    uint8_t version = codec_reading(codec) && input.bytes > 0 ? input.data[0] : version_of(flags);
    codec_version(codec, version);
    codec_text(codec, flags->location.zone, sizeof flags->location.zone);
    codec_text(codec, flags->location.rack, sizeof flags->location.rack);
    CODEC_NUMBER(codec, flags->redundancy.data_shards, CODEC_DATA_SHARDS_MAX);
    CODEC_NUMBER(codec, flags->redundancy.parity_shards, CODEC_PARITY_SHARDS_MAX);
    if (version >= HOST_FLAGS_VERSION_ROLES)
        CODEC_NUMBER(codec, flags->roles, HOST_ROLES_ALL);
    if (version >= HOST_FLAGS_VERSION_TIERS)
        CODEC_NUMBER(codec, flags->tiers, HOST_FAST);
    if (version != version_of(flags))
        codec_fail(codec);
}

/* --- zones and racks --- */

const struct layout_host *layout_find(const struct layout *layout, uint64_t id)
{
    for (uint32_t i = 0; i < layout->host_count; i++) {
        if (layout->hosts[i].id == id)
            return &layout->hosts[i];
    }
    return NULL;
}

bool layout_stores_shards(const struct layout *layout, uint64_t id)
{
    const struct layout_host *host = layout_find(layout, id);
    return host == NULL || host_roles_include(host->flags.roles, HOST_ROLE_STORAGE);
}

static bool remains_with(const struct layout_host *host, uint32_t role)
{
    return !host->leaving && host_roles_include(host->flags.roles, role);
}

struct layout layout_remaining(const struct layout *layout, uint32_t role)
{
    struct layout remaining = *layout;
    remaining.host_count = 0;
    for (uint32_t i = 0; i < layout->host_count; i++) {
        if (remains_with(&layout->hosts[i], role))
            remaining.hosts[remaining.host_count++] = layout->hosts[i];
    }
    return remaining;
}

bool layout_host_is_in_tier(const struct layout_host *host, bool fast)
{
    return host_roles_include(host->flags.roles, HOST_ROLE_STORAGE) &&
           (layout_host_drives(host, fast) > 0 ||
            host->flags.tiers != (fast ? HOST_ORDINARY : HOST_FAST));
}

struct layout layout_of_tier(const struct layout *layout, bool fast)
{
    struct layout tier = *layout;
    tier.host_count = 0;
    for (uint32_t i = 0; i < layout->host_count; i++) {
        struct layout_host host = layout->hosts[i];
        host.drives = layout_host_drives(&host, fast);
        host.fast_drives = fast ? host.drives : 0;
        if (!host.leaving && layout_host_is_in_tier(&host, fast))
            tier.hosts[tier.host_count++] = host;
    }
    return tier;
}

bool layout_has_fast_tier(const struct layout *layout)
{
    bool has = false;
    for (uint32_t i = 0; i < layout->host_count; i++)
        has |= layout_host_is_in_tier(&layout->hosts[i], true);
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++)
        has |= layout->fast[id];
    return has;
}

void layout_host_add_drive(struct layout_host *host, bool fast)
{
    if (host->drives == STORAGE_DRIVES_MAX)
        return;
    host->drives++;
    host->fast_drives += fast;
}

struct spread_site layout_site(const struct layout *layout, uint64_t id)
{
    struct spread_site site = {.host = id};
    const struct layout_host *host = layout_find(layout, id);
    for (uint32_t i = 0; host != NULL && i < layout->host_count; i++) {
        const struct host_location *other = &layout->hosts[i].flags.location;
        if (strcmp(other->zone, host->flags.location.zone) != 0)
            continue;
        site.zone = (uint8_t)(i + 1);
        if (strcmp(other->rack, host->flags.location.rack) == 0)
            site.rack = (uint8_t)(i + 1);
    }
    return site;
}

/* The zones or the racks of a layout. */
struct census {
    uint32_t labeled_hosts, meta_hosts;
    uint32_t domains, domains_with_drives;
    uint32_t voter_seats; /* if no domain may hold more than two of five voters */
    uint32_t drives_max;  /* of one domain */
};

static struct census take_census(const struct layout *layout, enum failure_domain domain)
{
    struct census census = {0};
    uint32_t hosts[META_HOSTS_MAX + 1] = {0};
    uint32_t meta_hosts[META_HOSTS_MAX + 1] = {0};
    uint32_t drives[META_HOSTS_MAX + 1] = {0};
    for (uint32_t i = 0; i < layout->host_count; i++) {
        const struct layout_host *host = &layout->hosts[i];
        const struct host_location *location = &host->flags.location;
        struct spread_site site = layout_site(layout, host->id);
        uint8_t number = domain == DOMAIN_ZONE ? site.zone : site.rack;
        census.labeled_hosts += (domain == DOMAIN_ZONE ? location->zone : location->rack)[0] != 0;
        hosts[number]++;
        meta_hosts[number] += host_roles_include(host->flags.roles, HOST_ROLE_META);
        drives[number] += host->drives;
    }
    for (uint32_t number = 1; number <= layout->host_count; number++) {
        census.domains += hosts[number] > 0;
        census.domains_with_drives += drives[number] > 0;
        census.meta_hosts += meta_hosts[number];
        census.voter_seats += MIN(meta_hosts[number], 2);
        census.drives_max = MAX(census.drives_max, drives[number]);
    }
    return census;
}

/* Why the loss of one zone or rack cannot be tolerated; NULL if it can. */
static const char *domain_obstacle(const struct layout *layout, enum failure_domain domain)
{
    struct census census = take_census(layout, domain);
    if (census.labeled_hosts < layout->host_count)
        return "some hosts have no label; label every host";
    if (census.domains < DOMAINS_MIN || census.domains_with_drives < 2)
        return "there are fewer than three; add hosts in another one";
    if (census.meta_hosts >= 5 && census.voter_seats < 5)
        return "one of them must hold three of the five metadata voters; add a host to another one";
    return NULL;
}

static enum failure_domain protected_domain(const struct layout *layout)
{
    if (domain_obstacle(layout, DOMAIN_ZONE) == NULL)
        return DOMAIN_ZONE;
    return domain_obstacle(layout, DOMAIN_RACK) == NULL ? DOMAIN_RACK : DOMAIN_NONE;
}

/* --- hosts and drives --- */

static uint32_t count_drives(const struct layout *layout)
{
    uint32_t drives = 0;
    for (uint32_t i = 0; i < layout->host_count; i++)
        drives += layout->hosts[i].drives;
    return drives;
}

static uint32_t host_failures_usual(uint32_t host_count)
{
    return host_count >= 5 ? 2 : host_count >= 2;
}

static uint32_t host_failures_possible(const struct layout *layout)
{
    uint32_t with_drives = 0;
    for (uint32_t i = 0; i < layout->host_count; i++)
        with_drives += layout->hosts[i].drives > 0;
    return with_drives == 0 ? 0 : with_drives - 1;
}

/* Hosts that were given up still count, so that losing one does not lower the target, as long as
 * enough hosts remain to meet it. */
static uint32_t host_failures_promised(const struct layout *layout)
{
    return MIN(host_failures_usual(layout->host_count), host_failures_possible(layout));
}

/* The stored promise binds as far as the storage hosts of both tiers together can keep it. Their
 * number falls only by a decision of the operator, such as a removal or a recovery. */
static uint32_t host_failures_kept(const struct layout *layout, uint8_t storage_class)
{
    uint32_t hosts = 0;
    for (uint32_t i = 0; i < layout->host_count; i++)
        hosts += remains_with(&layout->hosts[i], HOST_ROLE_STORAGE);
    uint8_t owner = layout->profiles[storage_class].data_shards > 0 ? storage_class : 0;
    return MIN(layout->promises[owner].host_failures, host_failures_usual(hosts));
}

/* The fewest drives that a failure which the policy tolerates can leave. */
static uint32_t surviving_drives(const struct layout *layout, struct storage_policy policy)
{
    uint32_t largest = 0;
    uint32_t second = 0;
    for (uint32_t i = 0; i < layout->host_count; i++) {
        second = MAX(second, MIN(largest, layout->hosts[i].drives));
        largest = MAX(largest, layout->hosts[i].drives);
    }
    assert(policy.host_failures <= 2);
    uint32_t lost =
        (policy.host_failures > 0 ? largest : 0) + (policy.host_failures > 1 ? second : 0);
    if (policy.domain != DOMAIN_NONE)
        lost = MAX(lost, take_census(layout, policy.domain).drives_max);
    return count_drives(layout) - lost;
}

/* --- the profile --- */

static bool is_same_profile(struct redundancy a, struct redundancy b)
{
    return a.data_shards == b.data_shards && a.parity_shards == b.parity_shards;
}

static bool is_safer(struct redundancy a, struct redundancy b)
{
    return a.parity_shards != b.parity_shards ? a.parity_shards > b.parity_shards
                                              : a.data_shards < b.data_shards;
}

static struct redundancy fit_profile(const struct layout *layout, struct storage_policy policy,
                                     struct redundancy wanted)
{
    AUTO_FREE struct spread_drive *drives = mem_alloc_array(LADDER_DRIVES_MAX, sizeof *drives);
    struct spread_pool pool = {.drives = drives};
    for (uint32_t i = 0; i < layout->host_count; i++) {
        assert(layout->hosts[i].drives <= STORAGE_DRIVES_MAX);
        struct spread_drive drive = {.site = layout_site(layout, layout->hosts[i].id)};
        for (uint32_t j = 0; j < layout->hosts[i].drives && pool.count < LADDER_DRIVES_MAX; j++)
            drives[pool.count++] = drive;
    }
    return spread_profile(policy_rule(policy), wanted, policy.parity_floor, pool);
}

static uint8_t default_parity(const struct layout *layout)
{
    struct redundancy usual = ladder_rung(count_drives(layout), (struct redundancy){0}, 0);
    return (uint8_t)MAX(usual.parity_shards, host_failures_promised(layout));
}

/* Without its profile. */
static struct storage_policy policy_with_parity(const struct layout *layout, uint8_t parity)
{
    return (struct storage_policy){
        .host_failures = (uint8_t)MIN(host_failures_promised(layout), parity),
        .domain = parity > 0 ? protected_domain(layout) : DOMAIN_NONE,
        .parity_floor = parity,
    };
}

/* More parity is committed for good, so only a flag that fits as a whole may raise it (I550). Other
 * flags give up data shards, as they must when drives are lost or hosts have yet to join. */
static bool is_applicable(const struct layout *layout, struct redundancy flag)
{
    bool is_committed = flag.parity_shards <= layout->parity_committed;
    return is_committed || flag.parity_shards <= default_parity(layout) ||
           is_same_profile(
               flag, fit_profile(layout, policy_with_parity(layout, flag.parity_shards), flag));
}

/* The safest applicable --redundancy of any host. {0, 0}: there is none. */
static struct redundancy requested_profile(const struct layout *layout)
{
    struct redundancy best = {0}, previous = {0};
    for (uint32_t i = 0; i < layout->host_count; i++) {
        struct redundancy flag = layout->hosts[i].flags.redundancy;
        if (flag.data_shards == 0 || is_same_profile(flag, previous))
            continue;
        previous = flag;
        if ((best.data_shards == 0 || is_safer(flag, best)) && is_applicable(layout, flag))
            best = flag;
    }
    return best;
}

struct redundancy layout_profile(const struct layout *layout, uint8_t storage_class)
{
    assert(storage_class < STORAGE_CLASS_COUNT);
    return layout->profiles[layout->profiles[storage_class].data_shards > 0 ? storage_class : 0];
}

struct storage_policy policy_derive(const struct layout *layout)
{
    return policy_derive_class(layout, STORAGE_CLASS_STANDARD);
}

/* Lost fast drives lower no target, because the ordinary ones can stand in for them. The status
 * assesses all blocks at one level above hosts, which is that of the ordinary drives. */
static struct storage_policy derive_fast(const struct layout *layout, uint8_t storage_class)
{
    struct redundancy wanted = layout->profiles[storage_class];
    struct layout tier = layout_of_tier(layout, false);
    enum failure_domain domain = protected_domain(&tier);
    tier = layout_of_tier(layout, true);
    struct storage_policy policy = policy_with_parity(&tier, wanted.parity_shards);
    uint32_t promised =
        MAX(host_failures_usual(tier.host_count), host_failures_kept(layout, storage_class));
    policy.host_failures = (uint8_t)MIN(promised, wanted.parity_shards);
    bool spans_domains = policy.domain == domain || layout->promises[storage_class].spans_domains;
    policy.domain = spans_domains && wanted.parity_shards > 0 ? domain : DOMAIN_NONE;
    policy.profile = fit_profile(&tier, policy, wanted);
    return policy;
}

struct storage_policy policy_derive_class(const struct layout *layout, uint8_t storage_class)
{
    if (layout->fast[storage_class])
        return derive_fast(layout, storage_class);
    uint32_t kept = host_failures_kept(layout, storage_class);
    struct layout remaining = layout_of_tier(layout, false);
    layout = &remaining;
    uint32_t failures =
        MAX(host_failures_promised(layout), MIN(kept, host_failures_possible(layout)));
    struct redundancy stored = layout_profile(layout, storage_class);
    struct redundancy wanted = stored.data_shards > 0 ? stored : requested_profile(layout);
    bool is_default = wanted.data_shards == 0;
    if (is_default)
        wanted = (struct redundancy){LADDER_DATA_SHARDS_MAX, default_parity(layout)};
    if (stored.data_shards == 0)
        wanted.parity_shards = (uint8_t)MAX(wanted.parity_shards, layout->parity_committed);

    struct storage_policy policy = policy_with_parity(layout, wanted.parity_shards);
    policy.host_failures = (uint8_t)MIN(failures, wanted.parity_shards);
    /* From three hosts on, writes continue during a tolerated failure. A block needs more drives
     * than parity shards, and the failure may not leave that many. */
    if (is_default && layout->host_count >= 3 && failures > 0) {
        uint32_t sustainable = surviving_drives(layout, policy) - 1;
        policy.parity_floor = (uint8_t)MAX(failures, MIN(wanted.parity_shards, sustainable));
    }
    policy.profile = fit_profile(layout, policy, wanted);
    return policy;
}

uint8_t policy_parity_after_removal(struct layout layout, const struct drive_record *drives,
                                    uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct layout_host *host = layout_find(&layout, drives[i].node_id);
        if (host != NULL && drives[i].standing == DRIVE_LOST && !drive_is_for_metadata(&drives[i]))
            layout_host_add_drive(&layout.hosts[host - layout.hosts], drives[i].fast);
    }
    return policy_derive(&layout).profile.parity_shards;
}

/* --- promises --- */

/* The policy of a fast class under policy_standard_rule. Its profile is {0, 0} unless the whole
 * setting then fits the fast drives. */
static struct storage_policy match_standard(const struct layout *layout, uint8_t storage_class)
{
    struct redundancy wanted = layout->profiles[storage_class];
    struct storage_policy standard = policy_derive(layout);
    struct storage_policy policy = derive_fast(layout, storage_class);
    policy.host_failures =
        (uint8_t)MAX(policy.host_failures, MIN(standard.host_failures, wanted.parity_shards));
    policy.domain = wanted.parity_shards > 0 ? standard.domain : DOMAIN_NONE;
    AUTO_FREE struct layout *tier = mem_new(struct layout);
    *tier = layout_of_tier(layout, true);
    bool fits = is_same_profile(fit_profile(tier, policy, wanted), wanted);
    policy.profile = fits ? wanted : (struct redundancy){0};
    return policy;
}

static bool is_below_standard(const struct layout *layout, uint8_t storage_class)
{
    if (!layout->fast[storage_class])
        return false;
    struct storage_policy own = derive_fast(layout, storage_class);
    struct storage_policy due = match_standard(layout, storage_class);
    return due.profile.data_shards == 0 &&
           (own.host_failures < due.host_failures || own.domain != due.domain);
}

struct class_promise policy_raise_promise(const struct layout *layout, uint8_t storage_class)
{
    struct class_promise stored = layout->promises[storage_class];
    bool fast = layout->fast[storage_class];
    /* With one tier, the number of hosts says it all. */
    if (!layout_has_fast_tier(layout) || (storage_class != STORAGE_CLASS_STANDARD &&
                                          layout->profiles[storage_class].data_shards == 0))
        return stored;
    struct storage_policy policy = {0};
    if (fast)
        policy = match_standard(layout, storage_class);
    if (policy.profile.data_shards == 0)
        policy = policy_derive_class(layout, storage_class);
    struct class_promise raised = {
        .host_failures = (uint8_t)MAX(stored.host_failures, policy.host_failures),
        .spans_domains = stored.spans_domains || (fast && policy.domain != DOMAIN_NONE)};
    /* An outage can lower STANDARD for a while, which must not use up the operator's consent. */
    bool has_risen =
        raised.host_failures > stored.host_failures || raised.spans_domains != stored.spans_domains;
    raised.accepts_less =
        stored.accepts_less && (!has_risen || is_below_standard(layout, storage_class));
    return raised;
}

void policy_renew_promise(struct layout *layout, uint8_t storage_class)
{
    struct class_promise *promise = &layout->promises[storage_class];
    *promise = (struct class_promise){0};
    *promise = policy_raise_promise(layout, storage_class);
    promise->accepts_less = is_below_standard(layout, storage_class);
}

struct spread_rule policy_standard_rule(const struct layout *layout, uint8_t storage_class)
{
    assert(layout->fast[storage_class]);
    return policy_rule(match_standard(layout, storage_class));
}

bool policy_falls_short(const struct layout *layout, uint8_t storage_class)
{
    return !layout->promises[storage_class].accepts_less &&
           is_below_standard(layout, storage_class);
}

/* --- the metadata --- */

enum failure_domain policy_metadata_domain(const struct layout *layout,
                                           struct storage_policy policy)
{
    if (policy.domain != DOMAIN_NONE)
        return policy.domain;
    struct layout remaining = layout_remaining(layout, HOST_ROLE_META);
    return protected_domain(&remaining);
}

struct tolerance policy_metadata_tolerance(const struct layout *layout)
{
    struct layout remaining = layout_remaining(layout, HOST_ROLE_META);
    uint32_t members = remaining.host_count;
    uint32_t drives_min = STORAGE_DRIVES_MAX;
    remaining.host_count = 0;
    for (uint32_t i = 0; i < members; i++) {
        drives_min = MIN(drives_min, remaining.hosts[i].drives);
        if (remaining.hosts[i].drives > 0)
            remaining.hosts[remaining.host_count++] = remaining.hosts[i];
    }
    if (remaining.host_count == 0)
        return (struct tolerance){0};
    if (members < 3) /* up to five voters, on the drives of one host */
        return (struct tolerance){.drives = drives_min >= 5 ? 2 : drives_min >= 3};
    uint32_t voters = members >= 5 ? 5 : 3;
    uint32_t running = MIN(voters, remaining.host_count);
    int32_t spare = (int32_t)(running - MIN(running, voters / 2 + 1));
    return (struct tolerance){spare, spare,
                              running == voters && protected_domain(&remaining) != DOMAIN_NONE};
}

/* --- flags that are not in effect --- */

static const char *redundancy_obstacle(const struct layout *layout, struct redundancy flag)
{
    struct redundancy requested = requested_profile(layout);
    if (flag.parity_shards >= count_drives(layout))
        return "the cluster has too few drives; add drives or change the flag";
    if (is_applicable(layout, flag) && !is_same_profile(flag, requested))
        return "another host requests a safer profile; use the same flag on all hosts";
    if (flag.parity_shards < layout->parity_committed)
        return "the cluster has committed to more parity; restart a host with --accept-loss to "
               "lower it";
    return "this many shards cannot be spread safely; add hosts or drives, or change the flag";
}

void policy_explain_setting(struct redundancy setting, struct redundancy flag,
                            struct redundancy profile, char out_text[STORAGE_POLICY_WARNING_BYTES])
{
    if (!is_same_profile(setting, profile))
        (void)snprintf(out_text, STORAGE_POLICY_WARNING_BYTES, /* it fits */
                       "cannot apply the redundancy setting %u+%u, new objects get %u+%u: too few "
                       "drives or hosts; add some, or run `shale admin redundancy set`",
                       setting.data_shards, setting.parity_shards, profile.data_shards,
                       profile.parity_shards);
    else if (flag.data_shards > 0 && !is_same_profile(flag, setting))
        (void)snprintf(out_text, STORAGE_POLICY_WARNING_BYTES, /* it fits */
                       "cannot apply --redundancy %u+%u, new objects get %u+%u: the redundancy "
                       "setting overrides the flag; remove the flag, or run `shale admin "
                       "redundancy set auto`",
                       flag.data_shards, flag.parity_shards, profile.data_shards,
                       profile.parity_shards);
}

static void explain_redundancy(const struct layout *layout, struct storage_policy policy,
                               char *out_text)
{
    for (uint32_t i = 0; i < layout->host_count; i++) {
        struct redundancy flag = layout->hosts[i].flags.redundancy;
        if (layout->profiles[STORAGE_CLASS_STANDARD].data_shards > 0) {
            policy_explain_setting(layout->profiles[STORAGE_CLASS_STANDARD], flag, policy.profile,
                                   out_text);
            continue;
        }
        if (flag.data_shards == 0 || layout->hosts[i].drives == 0 ||
            is_same_profile(flag, policy.profile))
            continue;
        (void)snprintf(out_text, STORAGE_POLICY_WARNING_BYTES, /* it fits */
                       "cannot apply --redundancy %u+%u, new objects get %u+%u: %s",
                       flag.data_shards, flag.parity_shards, policy.profile.data_shards,
                       policy.profile.parity_shards, redundancy_obstacle(layout, flag));
        return;
    }
}

/* Surviving a zone or rack takes both the data and the metadata, so each role is checked. */
static void explain_domain(const struct layout *layout, enum failure_domain domain, char *out_text)
{
    struct layout hosts = layout_remaining(layout, HOST_ROLES_ALL);
    struct census census = take_census(&hosts, domain);
    /* A cluster that is entirely in one zone does not expect to survive it. */
    if (census.labeled_hosts == 0 || census.domains == 1)
        return;
    uint32_t members = hosts.host_count;
    hosts = layout_of_tier(layout, false);
    const char *obstacle = domain_obstacle(&hosts, domain);
    const char *role = hosts.host_count < members ? " of storage hosts" : "";
    if (obstacle == NULL && census.meta_hosts >= 3) { /* explain_meta_hosts reports fewer */
        hosts = layout_remaining(layout, HOST_ROLE_META);
        obstacle = domain_obstacle(&hosts, domain);
        role = " of metadata hosts";
    }
    if (obstacle == NULL)
        return;
    size_t used = strlen(out_text);
    (void)snprintf(out_text + used, STORAGE_POLICY_WARNING_BYTES - used, /* it fits */
                   "%scannot tolerate the loss of a %s%s: %s", used > 0 ? ". Also, " : "",
                   domain == DOMAIN_ZONE ? "zone" : "rack", role, obstacle);
}

/* A rack can be a machine that runs several hosts, such as a Kubernetes node. The host failures
 * that the status reports then say nothing about the loss of that machine. */
static void explain_single_rack(const struct layout *layout, char *out_text)
{
    struct layout hosts = layout_remaining(layout, HOST_ROLES_ALL);
    struct census census = take_census(&hosts, DOMAIN_RACK);
    if (census.labeled_hosts < 2 || census.domains > 1)
        return;
    size_t used = strlen(out_text);
    (void)snprintf(out_text + used, STORAGE_POLICY_WARNING_BYTES - used, /* may be cut off */
                   "%scannot tolerate the loss of rack %s: all %u hosts are in it and can fail "
                   "together; spread them over three racks (in Kubernetes, nodes)",
                   used > 0 ? ". Also, " : "", hosts.hosts[0].flags.location.rack,
                   hosts.host_count);
}

/* Among hosts with all roles this is no surprise, because the data then has as few hosts. */
static void explain_meta_hosts(const struct layout *layout, char *out_text)
{
    uint32_t hosts = 0;
    uint32_t meta_hosts = 0;
    for (uint32_t i = 0; i < layout->host_count; i++) {
        hosts += !layout->hosts[i].leaving;
        meta_hosts += remains_with(&layout->hosts[i], HOST_ROLE_META);
    }
    if (meta_hosts >= 3 || hosts < 3)
        return;
    size_t used = strlen(out_text);
    (void)snprintf(out_text + used, STORAGE_POLICY_WARNING_BYTES - used, /* may be cut off */
                   "%scannot tolerate the loss of a metadata host: %u of the %u hosts can keep a "
                   "replica, and it takes 3; add hosts with `shale meta`",
                   used > 0 ? ". Also, " : "", meta_hosts, hosts);
}

void policy_explain(const struct layout *layout, struct storage_policy policy,
                    char out_text[STORAGE_POLICY_WARNING_BYTES])
{
    struct layout remaining = layout_of_tier(layout, false);
    out_text[0] = '\0';
    explain_redundancy(&remaining, policy, out_text);
    explain_domain(layout, DOMAIN_ZONE, out_text);
    if (policy.domain != DOMAIN_ZONE)
        explain_domain(layout, DOMAIN_RACK, out_text);
    explain_single_rack(layout, out_text);
    explain_meta_hosts(layout, out_text);
}
