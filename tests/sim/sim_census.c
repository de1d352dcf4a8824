/* See sim_census.h. */
#include "sim_census.h"

#include "base/compare.h"
#include "base/log.h"
#include "base/mem.h"
#include "meta/class_names.h"
#include "s3/json_fields.h"
#include "sim_client.h"
#include "sim_segment.h"
#include "sim_tiers.h"
#include "storaged/profiles.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>

enum {
    LOOK_S = 3,
    SETTLE_S = 900,
    BLOCKS_PAGE = 1024,
    SPACE_ERROR_PERCENT = 10, /* docs/reference/status.md */
};

static const struct survival NO_BLOCKS = {INT_MAX, INT_MAX};
static const char *const TIER_NAMES[] = {"ordinary", "fast"};

struct survival survival_of(const uint64_t *hosts, unsigned count, unsigned needed)
{
    if (count < needed)
        return (struct survival){-1, -1};
    unsigned shards[META_SHARDS_MAX] = {0}; /* of a host, at the index of its first */
    for (unsigned i = 0; i < count; i++) {
        unsigned first = 0;
        while (hosts[first] != hosts[i])
            first++;
        shards[first]++;
    }
    for (struct survival survival = {(int)(count - needed), 0};; survival.hosts++) {
        unsigned *most = shards;
        for (unsigned i = 1; i < META_SHARDS_MAX; i++)
            most = shards[i] > *most ? &shards[i] : most;
        count -= *most;
        if (count < needed)
            return survival;
        *most = 0;
    }
}

static struct survival worse(struct survival a, struct survival b)
{
    return (struct survival){MIN(a.drives, b.drives), MIN(a.hosts, b.hosts)};
}

static bool falls_short(struct survival survival, struct survival wanted)
{
    return survival.drives < wanted.drives || survival.hosts < wanted.hosts;
}

/* --- the disks --- */

struct shard {
    struct stored_record record;
    uint32_t host; /* in the ending */
};

struct shards {
    struct shard *of; /* by block */
    uint32_t count;
};

static int compare_blocks(struct block_id a, struct block_id b)
{
    if (a.volume != b.volume)
        return a.volume < b.volume ? -1 : 1;
    return (a.sequence > b.sequence) - (a.sequence < b.sequence);
}

static int compare_shards(const void *a, const void *b)
{
    return compare_blocks(((const struct shard *)a)->record.block,
                          ((const struct shard *)b)->record.block);
}

static void shards_deinit(struct shards *shards)
{
    mem_free(shards->of);
}

static struct shards read_shards(const struct ending *ending)
{
    struct shards shards = {.of = mem_new(struct shard)};
    for (uint32_t i = 0; i < ending->host_count; i++) {
        const struct ending_host *host = &ending->hosts[i];
        AUTO_FREE struct stored_record *records = NULL;
        uint32_t count = 0;
        for (uint32_t j = 0; j < host->directory_count; j++)
            stored_records_of_drive(host->machine, host->directories[j], &records, &count);
        shards.of = mem_resize(shards.of, (shards.count + count + 1) * sizeof *shards.of);
        for (uint32_t j = 0; j < count; j++)
            shards.of[shards.count++] = (struct shard){records[j], i};
    }
    qsort(shards.of, shards.count, sizeof *shards.of, compare_shards);
    return shards;
}

/* NULL: no disk has it where the volume has its slot. */
static const struct shard *find_shard(const struct shards *shards, const struct volume *volume,
                                      uint64_t sequence, unsigned slot)
{
    struct shard key = {.record.block = {volume->id, sequence}};
    const struct shard *at = bsearch(&key, shards->of, shards->count, sizeof key, compare_shards);
    while (at != NULL && at > shards->of && compare_shards(at - 1, &key) == 0)
        at--;
    for (; at != NULL && at < shards->of + shards->count && compare_shards(at, &key) == 0; at++) {
        if (at->record.slot == slot && at->record.epoch >= volume->slot_epochs[slot] &&
            drive_id_equal(&at->record.drive, &volume->slots[slot]))
            return at;
    }
    return NULL;
}

/* --- the count --- */

struct census {
    struct survival classes[STORAGE_CLASS_COUNT];
    struct survival tiers[2]; /* by the tier of the class */
    uint64_t bytes[2];        /* by the tier of the drive */
    uint64_t net_bytes;       /* of both, less the share of parity */
    uint64_t missing_bytes;   /* at most, of the shards that no disk has */
    uint64_t fast_hosts;      /* a bit for each whose fast drives have shards */
    uint32_t draining_shards;
};

static const struct drive_record *find_drive(const struct drive_page *drives,
                                             const struct drive_id *id)
{
    for (uint32_t i = 0; i < drives->count; i++) {
        if (drive_id_equal(&drives->drives[i].id, id))
            return &drives->drives[i];
    }
    return NULL;
}

static struct survival count_block(struct census *census, const struct shards *shards,
                                   const struct drive_page *drives, const struct volume *volume,
                                   const struct block_ref *block)
{
    enum { PAGE_BYTES = 4096, FRAMING_PAGES_MAX = 3 };
    uint64_t hosts[META_SHARDS_MAX];
    uint64_t bytes = 0;
    unsigned count = 0, fast_count = 0;
    for (unsigned slot = 0; slot < volume->data_shards + volume->parity_shards; slot++) {
        const struct shard *shard = find_shard(shards, volume, block->id.sequence, slot);
        const struct drive_record *drive = find_drive(drives, &volume->slots[slot]);
        if (shard == NULL || drive == NULL) {
            census->missing_bytes +=
                block->bytes / volume->data_shards + FRAMING_PAGES_MAX * PAGE_BYTES;
            continue;
        }
        hosts[count++] = shard->host;
        bytes += shard->record.bytes;
        fast_count += drive->fast;
        census->net_bytes += shard->record.bytes * volume->data_shards /
                             (volume->data_shards + volume->parity_shards);
        census->fast_hosts |= (uint64_t)drive->fast << shard->host;
        census->draining_shards += drive->standing == DRIVE_DRAINING;
    }
    /* The status divides a block that lies in both tiers by its shards, whatever their sizes. */
    uint64_t fast_bytes = count > 0 ? bytes * fast_count / count : 0;
    census->bytes[true] += fast_bytes;
    census->bytes[false] += bytes - fast_bytes;
    return survival_of(hosts, count, volume->data_shards);
}

static enum err take_census(struct io *io, const struct ending *ending, struct node *node,
                            struct census *census)
{
    struct meta_client *meta = node_meta_client(node);
    AUTO(drive_page) drives = NULL;
    AUTO(volume_page) volumes = NULL;
    TRY(meta_drive_list(io, meta, &drives));
    TRY(meta_volume_list(io, meta, &volumes));
    AUTO_VALUE(shards) shards = read_shards(ending);
    *census = (struct census){.tiers = {NO_BLOCKS, NO_BLOCKS}};
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++)
        census->classes[id] = NO_BLOCKS;
    for (const struct volume *v = volumes->volumes; v < volumes->volumes + volumes->count; v++) {
        struct survival *class = &census->classes[v->storage_class];
        struct survival *tier =
            &census->tiers[storage_class_setting(node_storage(node), v->storage_class).fast];
        bool has_more = v->state != VOLUME_RETIRED && v->state != VOLUME_FILLING;
        for (uint64_t from = 0; has_more;) {
            AUTO(block_page) page = NULL;
            TRY(meta_volume_blocks(io, meta, v->id, from, BLOCKS_PAGE, &page));
            for (uint32_t i = 0; i < page->count; i++) {
                *class = worse(*class, count_block(census, &shards, drives, v, &page->blocks[i]));
                from = page->blocks[i].id.sequence + 1;
            }
            has_more = page->truncated;
        }
        *tier = worse(*tier, *class);
    }
    return OK;
}

/* --- the comparison; each function returns the difference that it finds, or NULL --- */

static struct survival survival_in(const json_t *tolerance)
{
    return (struct survival){(int)json_integer_value(json_object_get(tolerance, "drives")),
                             (int)json_integer_value(json_object_get(tolerance, "hosts"))};
}

static char *compare_assessment(const struct ending *ending, const char *name,
                                const json_t *assessment, struct survival counted)
{
    const json_t *tolerance = json_object_get(assessment, "tolerates");
    struct survival reported = survival_in(tolerance);
    if (counted.drives == NO_BLOCKS.drives)
        return NULL;
    if (!json_is_object(tolerance))
        return mem_format("the tolerance of the %s data is unknown", name);
    /* A version can also be lost with its key, or with the rows of its blocks. */
    if (reported.drives < 0 && ending->has_lost_data)
        return NULL;
    if (reported.drives != counted.drives || reported.hosts != counted.hosts)
        return mem_format("the %s data tolerates drives=%d hosts=%d, not drives=%d hosts=%d", name,
                          counted.drives, counted.hosts, reported.drives, reported.hosts);
    return NULL;
}

static char *compare_tolerance(const struct ending *ending, const json_t *redundancy,
                               const struct census *census)
{
    const json_t *tiers = json_object_get(redundancy, "tiers");
    char *difference = compare_assessment(ending, "whole", json_object_get(redundancy, "data"),
                                          worse(census->tiers[false], census->tiers[true]));
    bool has_tiers = census->tiers[true].drives != NO_BLOCKS.drives;
    for (unsigned fast = 0; has_tiers && difference == NULL && fast < 2; fast++)
        difference =
            compare_assessment(ending, TIER_NAMES[fast], json_object_get(tiers, TIER_NAMES[fast]),
                               census->tiers[fast]);
    return difference;
}

/* Of the field "profile"; zeros if it is null. */
static struct redundancy profile_in(const json_t *object)
{
    char *rest = NULL;
    uint8_t data_shards = (uint8_t)strtoul(text_of(object, "profile"), &rest, 10);
    return (struct redundancy){data_shards, (uint8_t)strtoul(rest, NULL, 10)};
}

static char *compare_classes(const json_t *list, const struct class_names *names,
                             const struct census *census)
{
    size_t index = 0;
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        if (class_name(names, (uint8_t)id) == NULL)
            continue;
        const json_t *class = json_array_get(list, index++);
        struct survival counted = census->classes[id];
        struct survival reported = {profile_in(class).parity_shards,
                                    (int)number_of(class, "host_failures")};
        if (class == NULL || falls_short(counted, reported))
            return mem_format("class %u tolerates drives=%d hosts=%d, not drives=%d hosts=%d", id,
                              counted.drives, counted.hosts, reported.drives, reported.hosts);
    }
    return NULL;
}

/* The status may count shards that are missing. */
static bool is_close(uint64_t reported, uint64_t counted, const struct census *census)
{
    return reported * 100 >= counted * (100 - SPACE_ERROR_PERCENT) &&
           reported * 100 <= (counted + census->missing_bytes) * (100 + SPACE_ERROR_PERCENT);
}

static char *compare_space(const json_t *capacity, const struct census *census)
{
    const json_t *tiers = json_object_get(capacity, "tiers");
    if (!is_close(number_of(capacity, "stored_bytes"), census->net_bytes, census))
        return mem_format("the blocks take %" PRIu64 " bytes without parity, not %" PRIu64,
                          census->net_bytes, number_of(capacity, "stored_bytes"));
    for (unsigned fast = 0; fast < 2; fast++) {
        const json_t *tier = fast ? json_object_get(tiers, "fast") : capacity;
        struct redundancy profile = profile_in(tier);
        /* The status deducts the parity of this profile. Without one, it says that the drives are
         * too few, and gives no figures. */
        if (tier != NULL && profile.data_shards == 0 && number_of(tier, "usable_bytes") == 0)
            continue;
        uint64_t reported = number_of(tier, "used_bytes") *
                            (profile.data_shards + profile.parity_shards) /
                            MAX(profile.data_shards, 1);
        if (!is_close(reported, census->bytes[fast], census))
            return mem_format("the %s drives hold %" PRIu64 " bytes, not %" PRIu64,
                              TIER_NAMES[fast], census->bytes[fast], reported);
    }
    return NULL;
}

struct inspection {
    const struct ending *ending;
    const struct ending_host *host;
    struct census census;
    char *difference;
};

static json_t *get(struct io *io, const struct inspection *inspection, struct node *node,
                   const char *target)
{
    AUTO_VALUE(admin_response)
    response = admin_call(io, node, inspection->host->metrics, "GET", target);
    return response.status == 200 ? json_incref(response.body) : NULL;
}

static char *compare(struct io *io, struct inspection *inspection, struct node *node)
{
    struct census *census = &inspection->census;
    struct class_names names;
    json_auto_t *rebalance = get(io, inspection, node, "/rebalance");
    if (rebalance == NULL || strcmp(text_of(rebalance, "state"), "running") == 0)
        return mem_format("%s", "data is still moving");
    json_auto_t *cluster = get(io, inspection, node, "/cluster");
    json_auto_t *capacity = get(io, inspection, node, "/capacity");
    json_auto_t *classes = get(io, inspection, node, "/classes");
    if (cluster == NULL || capacity == NULL || classes == NULL ||
        meta_class_names(io, node_meta_client(node), &names) != OK ||
        take_census(io, inspection->ending, node, census) != OK)
        return mem_format("%s", "the status or the metadata cannot be read");
    const json_t *redundancy = json_object_get(cluster, "redundancy");
    bool is_ok = strcmp(text_of(json_object_get(redundancy, "data"), "state"), "ok") == 0;
    char *difference = compare_tolerance(inspection->ending, redundancy, census);
    if (difference == NULL && is_ok)
        difference = compare_classes(json_object_get(classes, "classes"), &names, census);
    return difference != NULL ? difference : compare_space(capacity, census);
}

static void inspect(struct io *io, struct node *node, void *argument)
{
    struct inspection *inspection = argument;
    inspection->difference = compare(io, inspection, node);
}

/* One host is asked throughout, so that another cannot hide its error. */
static struct census await_agreement(const struct ending *ending, bool awaits_drain)
{
    struct inspection inspection = {.ending = ending};
    while (inspection.host == NULL || inspection.host->directory_count == 0)
        inspection.host = &ending->hosts[sim_draw(ending->sim, ending->host_count)];
    uint64_t until_ns = sim_now_ns(ending->sim) + SETTLE_S * IO_NS_PER_S;
    for (;; client_sleep_ms(ending, LOOK_S * 1000)) {
        bool has_run = client_run_on(ending, inspection.host, inspect, &inspection);
        AUTO_STRING difference = TAKE(inspection.difference);
        if (has_run && difference == NULL &&
            (!awaits_drain || inspection.census.draining_shards == 0))
            return inspection.census;
        const char *cause = !has_run             ? "the host does not serve"
                            : difference != NULL ? difference
                                                 : "a drain does not end";
        log_info("ending: census: %s", cause);
        if (sim_now_ns(ending->sim) >= until_ns)
            client_fail(ending, "the status does not agree with the disks: %s", cause);
    }
}

/* --- drains --- */

struct drain {
    uint32_t count_max, count;
};

static void begin_drain(struct io *io, struct node *node, void *argument)
{
    struct drain *drain = argument;
    drain->count = tiers_drain(io, node, drain->count_max);
}

void census_check_status(const struct ending *ending)
{
    struct census before = await_agreement(ending, false);
    /* An unreadable block cannot be moved. */
    if (before.fast_hosts == 0 || before.missing_bytes > 0)
        return;
    uint32_t host = 0;
    do
        host = (uint32_t)sim_draw(ending->sim, ending->host_count);
    while ((before.fast_hosts >> host & 1) == 0);
    struct drain drain = {.count_max = ending->host_count > 1 ? UINT32_MAX : 1};
    if (!client_run_on(ending, &ending->hosts[host], begin_drain, &drain) || drain.count == 0)
        client_fail(ending, "the fast drives of host %u cannot be drained", host + 1);
    struct census after = await_agreement(ending, true);
    for (unsigned id = 0; id < STORAGE_CLASS_COUNT; id++) {
        struct survival was = before.classes[id], is = after.classes[id];
        if (was.drives != NO_BLOCKS.drives && falls_short(is, was))
            client_fail(ending, "a drain lowers class %u from drives=%d hosts=%d to %d and %d", id,
                        was.drives, was.hosts, is.drives, is.hosts);
    }
}
