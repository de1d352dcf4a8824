/* See model.h. */
#include "model.h"

#include "base/mem.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { ROUNDS_MAX = 5000 };

struct model *model_new(uint64_t seed)
{
    struct model *model = mem_new(struct model);
    model->random = seed * UINT64_C(0x9e3779b97f4a7c15) | 1;
    model->block_bytes = MODEL_BLOCK_BYTES;
    model->cluster = (struct plan_cluster){.drives = model->drives,
                                           .running = model->running,
                                           .is_stable = true,
                                           .slot_bytes_min = 4 * MIB};
    return model;
}

void model_free(struct model *model)
{
    mem_free(model->volumes);
    mem_free(model);
}

static uint64_t slot_bytes(uint64_t bytes, struct redundancy profile)
{
    return (bytes + profile.data_shards - 1) / profile.data_shards;
}

/* --- the layout --- */

static void append_drives(struct model *model, uint64_t host, unsigned count,
                          uint64_t capacity_bytes, bool fast)
{
    for (unsigned i = 0; i < count; i++) {
        assert_true(model->cluster.drive_count < MODEL_DRIVES_MAX);
        model->drives[model->cluster.drive_count++] =
            (struct plan_drive){.site = {.host = host},
                                .standing = DRIVE_IN_SERVICE,
                                .fast = fast,
                                .online = true,
                                .capacity_bytes = capacity_bytes};
    }
}

void model_add_hosts(struct model *model, unsigned count, unsigned drives, uint64_t capacity_bytes,
                     char zone)
{
    for (unsigned i = 0; i < count; i++) {
        assert_true(model->layout.host_count < META_HOSTS_MAX);
        struct layout_host *host = &model->layout.hosts[model->layout.host_count++];
        *host = (struct layout_host){.id = model->layout.host_count};
        host->flags.location.zone[0] = zone;
        append_drives(model, host->id, drives, capacity_bytes, false);
    }
    model_refresh(model);
}

void model_add_drives(struct model *model, uint64_t host, unsigned count, uint64_t capacity_bytes,
                      bool fast)
{
    struct layout_host *member = &model->layout.hosts[host - 1];
    if (fast && member->flags.tiers == HOST_ORDINARY)
        member->flags.tiers = member->drives > 0 ? HOST_MIXED : HOST_FAST;
    append_drives(model, host, count, capacity_bytes, fast);
    model_refresh(model);
}

void model_set_host(struct model *model, uint64_t host, enum drive_standing standing, bool online)
{
    for (uint32_t i = 0; i < model->cluster.drive_count; i++) {
        if (model->drives[i].site.host == host) {
            model->drives[i].standing = standing;
            model->drives[i].online = online;
        }
    }
    model->layout.hosts[host - 1].leaving |= standing == DRIVE_DRAINING;
    model_refresh(model);
}

static struct storage_policy derive(struct model *model, bool counts_lost)
{
    for (uint32_t i = 0; i < model->layout.host_count; i++)
        model->layout.hosts[i].drives = model->layout.hosts[i].fast_drives = 0;
    for (uint32_t i = 0; i < model->cluster.drive_count; i++) {
        const struct plan_drive *drive = &model->drives[i];
        if (counts_lost || drive->standing != DRIVE_LOST)
            layout_host_add_drive(&model->layout.hosts[drive->site.host - 1], drive->fast);
    }
    return policy_derive(&model->layout);
}

static void set_bytes(const struct model *model, struct plan_volume *volume, uint64_t bytes)
{
    volume->bytes = bytes;
    volume->blocks = (bytes + model->block_bytes - 1) / model->block_bytes;
    volume->padded_bytes = volume->blocks * ((model->block_bytes + 4095) / 4096 * 4096) -
                           (volume->blocks * model->block_bytes - bytes) / 4096 * 4096;
}

static void add_loads(const struct model *model, uint64_t *loads,
                      const struct plan_placement *placement, uint32_t slots, uint64_t bytes)
{
    struct plan_volume part = {0};
    set_bytes(model, &part, bytes);
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++)
        loads[placement->drives[slot]] +=
            (slots >> slot & 1) * plan_footprint(&part, placement->profile).slot_bytes;
}

static void sum_loads(const struct model *model, uint64_t out_loads[MODEL_DRIVES_MAX])
{
    memcpy(out_loads, model->foreign_bytes, sizeof model->foreign_bytes);
    for (uint32_t i = 0; i < model->cluster.volume_count; i++)
        add_loads(model, out_loads, &model->volumes[i].placement, UINT32_MAX,
                  model->volumes[i].bytes);
}

static void update_room(struct model *model)
{
    uint64_t loads[MODEL_DRIVES_MAX];
    sum_loads(model, loads);
    for (uint32_t i = 0; i < model->cluster.drive_count; i++) {
        assert_true(loads[i] <= model->drives[i].capacity_bytes);
        model->drives[i].room_bytes = model->drives[i].capacity_bytes - loads[i];
    }
}

void model_refresh(struct model *model)
{
    uint8_t data_shards_min = derive(model, true).profile.data_shards;
    struct storage_policy policy = derive(model, false);
    if (policy.profile.parity_shards > model->layout.parity_committed)
        model->layout.parity_committed = policy.profile.parity_shards;
    model->cluster.targets[0] = (struct plan_target){.profile = policy.profile,
                                                     .rule = policy_rule(policy),
                                                     .parity_min = model->layout.parity_committed,
                                                     .data_shards_min = data_shards_min};
    struct redundancy set = model->layout.profiles[1];
    policy = policy_derive_class(&model->layout, 1);
    if (set.data_shards > 0)
        model->cluster.targets[1] = (struct plan_target){.profile = policy.profile,
                                                         .rule = policy_rule(policy),
                                                         .parity_min = set.parity_shards,
                                                         .data_shards_min = set.data_shards,
                                                         .fast = model->layout.fast[1],
                                                         .is_set = true,
                                                         .name = "HOT"};
    for (uint32_t i = 0; i < model->cluster.drive_count; i++)
        model->drives[i].site = layout_site(&model->layout, model->drives[i].site.host);
    update_room(model);
}

/* --- volumes --- */

static void add_volume(struct model *model, uint8_t storage_class,
                       const struct plan_placement *placement, uint64_t bytes)
{
    if (model->cluster.volume_count == model->volume_capacity) {
        model->volume_capacity = 2 * model->volume_capacity + 64;
        struct plan_volume *volumes = mem_alloc_array(model->volume_capacity, sizeof *volumes);
        for (uint32_t i = 0; i < model->cluster.volume_count; i++)
            volumes[i] = model->volumes[i];
        mem_free(model->volumes);
        model->cluster.volumes = model->volumes = volumes;
    }
    struct plan_volume *volume = &model->volumes[model->cluster.volume_count++];
    *volume = (struct plan_volume){
        .id = ++model->next_id, .placement = *placement, .storage_class = storage_class};
    set_bytes(model, volume, bytes);
}

void model_write(struct model *model, unsigned count, uint64_t bytes, bool varies)
{
    struct spread_drive drives[MODEL_DRIVES_MAX];
    uint16_t indexes[MODEL_DRIVES_MAX];
    struct spread_pool pool = {.drives = drives};
    const struct plan_target *target = &model->cluster.targets[model->storage_class];
    for (uint32_t i = 0; i < model->cluster.drive_count; i++) {
        if (model->drives[i].standing != DRIVE_IN_SERVICE || !model->drives[i].online ||
            model->drives[i].fast != target->fast)
            continue;
        indexes[pool.count] = (uint16_t)i;
        drives[pool.count++] = (struct spread_drive){.site = model->drives[i].site,
                                                     .free_bytes = model->drives[i].room_bytes};
    }
    struct plan_placement placement = {
        .profile =
            spread_profile(target->rule, target->profile, target->profile.parity_shards, pool)};
    for (unsigned i = 0; i < count; i++) {
        uint32_t chosen[META_SHARDS_MAX];
        assert_true(spread_draw(target->rule, placement.profile, pool, &model->random, chosen));
        for (unsigned slot = 0; slot < plan_width(placement.profile); slot++)
            placement.drives[slot] = indexes[chosen[slot]];
        add_volume(model, model->storage_class, &placement,
                   varies ? bytes / 2 + random_below(&model->random, bytes + 1) : bytes);
    }
    update_room(model);
}

/* --- jobs --- */

struct tolerance model_tolerance(const struct model *model, const struct plan_placement *placement)
{
    struct fragment fragments[META_SHARDS_MAX];
    for (unsigned slot = 0; slot < plan_width(placement->profile); slot++) {
        const struct plan_drive *drive = &model->drives[placement->drives[slot]];
        fragments[slot] = (struct fragment){
            .host = drive->site.host,
            .zone = drive->site.zone,
            .state = drive->standing == DRIVE_LOST ? FRAGMENT_OFFLINE : FRAGMENT_GOOD};
    }
    return tolerance_of(fragments, plan_width(placement->profile), placement->profile.data_shards);
}

static int32_t lesser(int32_t a, int32_t b)
{
    return a < b ? a : b;
}

/* Changing the profile, or leaving a drive or a tier, may give up what exceeds the target. */
static void check_tolerance(const struct model *model, const struct plan_job *job)
{
    const struct plan_volume *volume = &model->volumes[job->volume];
    const struct plan_target *target = &model->cluster.targets[volume->storage_class];
    struct tolerance floor = model_tolerance(model, &volume->placement);
    bool leaves = false;
    for (unsigned slot = 0; slot < plan_width(volume->placement.profile); slot++) {
        const struct plan_drive *drive = &model->drives[volume->placement.drives[slot]];
        leaves |= drive->standing == DRIVE_DRAINING || drive->fast != target->fast;
    }
    if (job->reason != WORK_BALANCE && (job->action == PLAN_REENCODE || leaves))
        floor = (struct tolerance){lesser(floor.drives, target->parity_min),
                                   lesser(floor.hosts, target->rule.host_failures),
                                   lesser(floor.zones, target->rule.domain == DOMAIN_ZONE)};
    struct tolerance after = model_tolerance(model, &job->placement);
    assert_true(after.drives >= floor.drives);
    assert_true(after.hosts >= floor.hosts);
    assert_true(after.zones >= floor.zones);
}

static void check_drives(const struct model *model, const struct plan_job *job)
{
    const struct plan_placement *source = &model->volumes[job->volume].placement;
    for (unsigned slot = 0; slot < plan_width(job->placement.profile); slot++) {
        uint16_t drive = job->placement.drives[slot];
        for (unsigned other = 0; other < slot; other++)
            assert_int_not_equal(drive, job->placement.drives[other]);
        if ((job->slots >> slot & 1) == 0) {
            assert_int_equal(drive, source->drives[slot]);
            continue;
        }
        assert_true(model->drives[drive].online);
        assert_int_equal(model->drives[drive].standing, DRIVE_IN_SERVICE);
        bool fast = model->cluster.targets[model->volumes[job->volume].storage_class].fast;
        if (model->drives[drive].fast != fast) { /* I642 */
            assert_true(fast && job->action == PLAN_MOVE);
            assert_int_not_equal(model->drives[source->drives[slot]].standing, DRIVE_IN_SERVICE);
        }
        for (unsigned old = 0; job->action == PLAN_MOVE && old < plan_width(source->profile); old++)
            assert_int_not_equal(drive, source->drives[old]);
    }
}

static void start_job(struct model *model, struct plan_job job)
{
    const struct plan_volume *volume = &model->volumes[job.volume];
    for (uint32_t i = 0; i < model->cluster.running_count; i++)
        assert_int_not_equal(model->running[i].volume, job.volume);
    check_drives(model, &job);
    check_tolerance(model, &job);
    if (job.action == PLAN_REENCODE && job.bytes < volume->bytes) {
        uint64_t blocks = job.bytes / model->block_bytes; /* a range consists of whole blocks */
        job.bytes = (blocks > 0 ? blocks : 1) * model->block_bytes;
        job.bytes = job.bytes < volume->bytes ? job.bytes : volume->bytes;
    }
    assert_true(model->cluster.running_count < MODEL_RUNNING_MAX);
    model->running[model->cluster.running_count++] = job;
    model->jobs++;
}

/* Old and new shards exist side by side until a job is done. */
static void check_space(const struct model *model)
{
    uint64_t loads[MODEL_DRIVES_MAX];
    sum_loads(model, loads);
    for (uint32_t i = 0; i < model->cluster.running_count; i++)
        add_loads(model, loads, &model->running[i].placement, model->running[i].slots,
                  model->running[i].bytes);
    for (uint32_t i = 0; i < model->cluster.drive_count; i++)
        assert_true(loads[i] <= model->drives[i].capacity_bytes);
}

static void remove_volume(struct model *model, uint32_t index)
{
    uint32_t last = --model->cluster.volume_count;
    model->volumes[index] = model->volumes[last];
    for (uint32_t i = 0; i < model->cluster.running_count; i++) {
        if (model->running[i].volume == last)
            model->running[i].volume = index;
    }
}

static void finish_job(struct model *model, uint32_t index)
{
    struct plan_job job = model->running[index];
    model->running[index] = model->running[--model->cluster.running_count];
    for (unsigned slot = 0; slot < plan_width(job.placement.profile); slot++) {
        uint64_t bytes = (job.slots >> slot & 1) * slot_bytes(job.bytes, job.placement.profile);
        model->written[job.reason] += bytes;
        model->written_by_host[model->drives[job.placement.drives[slot]].site.host] += bytes;
        model->reencoded += job.action == PLAN_REENCODE ? bytes : 0;
    }
    if (job.action == PLAN_MOVE) {
        model->volumes[job.volume].placement = job.placement;
        return;
    }
    if (job.action == PLAN_REENCODE) {
        add_volume(model, model->volumes[job.volume].storage_class, &job.placement, job.bytes);
        set_bytes(model, &model->volumes[job.volume], model->volumes[job.volume].bytes - job.bytes);
        model->largest_range = job.bytes > model->largest_range ? job.bytes : model->largest_range;
    }
    if (job.action == PLAN_RETIRE)
        assert_int_equal(model->volumes[job.volume].bytes, 0);
    if (model->volumes[job.volume].bytes == 0)
        remove_volume(model, job.volume);
}

void model_round(struct model *model)
{
    model->cluster.seed = random_below(&model->random, UINT32_MAX);
    plan_round(&model->cluster, &model->plan);
    memcpy(model->cluster.stages, model->plan.stages, sizeof model->plan.stages);
    bool is_cancelled[MODEL_RUNNING_MAX] = {false};
    for (uint32_t i = 0; i < model->plan.cancel_count; i++)
        is_cancelled[model->plan.cancels[i]] = true;
    for (uint32_t i = model->cluster.running_count; i > 0; i--) {
        if (is_cancelled[i - 1])
            model->running[i - 1] = model->running[--model->cluster.running_count];
    }
    for (uint32_t i = 0; i < model->plan.job_count; i++)
        start_job(model, model->plan.jobs[i]);
    check_space(model);
}

void model_run(struct model *model)
{
    for (unsigned round = 0; round < ROUNDS_MAX; round++) {
        model_round(model);
        if (model->cluster.running_count == 0 && model->plan.cancel_count == 0)
            return;
        for (uint32_t left = (model->cluster.running_count + 1) / 2; left > 0; left--)
            finish_job(model, (uint32_t)random_below(&model->random, model->cluster.running_count));
        update_room(model);
    }
    fail_msg("the plan does not terminate");
}

/* --- results --- */

void model_reset_counts(struct model *model)
{
    memset(model->written, 0, sizeof model->written);
    memset(model->written_by_host, 0, sizeof model->written_by_host);
    model->reencoded = model->largest_range = model->jobs = 0;
}

uint64_t model_drive_bytes(const struct model *model, uint32_t drive)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < model->cluster.volume_count; i++) {
        const struct plan_volume *volume = &model->volumes[i];
        for (unsigned slot = 0; slot < plan_width(volume->placement.profile); slot++) {
            if (volume->placement.drives[slot] == drive)
                bytes += slot_bytes(volume->bytes, volume->placement.profile);
        }
    }
    return bytes;
}

uint64_t model_used_bytes(const struct model *model)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < model->cluster.drive_count; i++)
        bytes +=
            model->drives[i].capacity_bytes - model->drives[i].room_bytes - model->foreign_bytes[i];
    return bytes;
}

uint64_t model_host_bytes(const struct model *model, uint64_t host)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < model->cluster.drive_count; i++)
        bytes += model->drives[i].site.host == host ? model_drive_bytes(model, i) : 0;
    return bytes;
}

uint64_t model_stored_bytes(const struct model *model)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < model->cluster.drive_count; i++)
        bytes += model_drive_bytes(model, i);
    return bytes;
}

uint64_t model_written(const struct model *model)
{
    uint64_t bytes = 0;
    for (unsigned reason = 0; reason < WORK_REASONS; reason++)
        bytes += model->written[reason];
    return bytes;
}
