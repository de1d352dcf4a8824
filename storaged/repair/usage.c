/* See usage.h. */
#include "usage.h"

#include "base/mem.h"
#include "runtime/metric_range.h"

static void add_volume(const struct snapshot *snapshot, const struct plan_volume *volume,
                       struct storage_usage *usage)
{
    struct redundancy profile = volume->placement.profile;
    uint64_t slot_bytes = plan_footprint(volume, profile).slot_bytes;
    for (unsigned slot = 0; slot < plan_width(profile); slot++) {
        const struct plan_drive *drive = &snapshot->drives[volume->placement.drives[slot]];
        if (drive->standing != DRIVE_LOST)
            usage->tiers[drive->fast].stored_bytes += slot_bytes;
    }
    usage->block_bytes += slot_bytes * profile.data_shards;
}

struct storage_usage usage_of(const struct snapshot *snapshot)
{
    struct storage_usage usage = {.saved_bytes = snapshot->saved_bytes};
    AUTO_FREE uint16_t *sharers = mem_alloc_array(PLAN_DRIVES_MAX, sizeof *sharers);
    plan_count_sharers(&snapshot->cluster, sharers);
    for (uint32_t i = 0; i < snapshot->records->count; i++) {
        const struct plan_drive *drive = &snapshot->drives[i];
        struct tier_usage *tier = &usage.tiers[drive->fast];
        if (drive->standing != DRIVE_IN_SERVICE)
            continue;
        tier->drives++;
        tier->online_drives += drive->online;
        tier->size_bytes += drive->capacity_bytes / sharers[i];
        tier->available_bytes += drive->room_bytes / sharers[i];
    }
    for (uint32_t i = 0; i < snapshot->cluster.volume_count; i++)
        add_volume(snapshot, &snapshot->volumes[i], &usage);
    return usage;
}

static void set(struct metrics *metrics, const char *name, const char *labels, uint64_t value,
                const char *help)
{
    gauge_set(metrics_gauge(metrics, name, labels, help), (int64_t)value);
}

static void publish_tier(struct metrics *metrics, const char *labels, const struct tier_usage *tier)
{
    set(metrics, "shale_tier_size_bytes", labels, tier->size_bytes,
        "Size of the drives of a tier. Only the coordinator reports it.");
    set(metrics, "shale_tier_stored_bytes", labels, tier->stored_bytes,
        "Space that shards take on the drives of a tier. Only the coordinator reports it.");
    set(metrics, "shale_tier_available_bytes", labels, tier->available_bytes,
        "Space for further shards on the online drives of a tier. Only the coordinator reports "
        "it.");
}

void usage_publish(struct metrics *metrics, const struct storage_usage *usage)
{
    set(metrics, "shale_blocks_stored_bytes", NULL, usage->block_bytes,
        "Space that all blocks take on the drives, without parity. Only the coordinator reports "
        "it.");
    set(metrics, "shale_compression_saved_bytes", NULL, usage->saved_bytes,
        "Space that compression saves on the drives, without parity. Only the coordinator reports "
        "it.");
    /* The series appear with the fast tier, and are reset when it goes. */
    if (!storage_usage_has_tiers(usage) && metrics_range(metrics, "shale_tier_size_bytes").max <= 0)
        return;
    publish_tier(metrics, "tier=\"ordinary\"", &usage->tiers[false]);
    publish_tier(metrics, "tier=\"fast\"", &usage->tiers[true]);
}
