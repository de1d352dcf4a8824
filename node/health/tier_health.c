/* The problems and the metrics of the fast tier; see problem_check.h and health_core.h. */
#include "problem_check.h"

#include "storaged/profiles.h"
#include "storaged/topology.h"

#include <inttypes.h>

/* Classes whose writes fail have a problem of their own. */
static void report_classes(struct check *check, uint64_t classes)
{
    const struct tier_state *state = &check->facts->tiers;
    classes &= ~state->refusing_classes;
    if ((classes & state->overflowing_classes) != 0)
        check_report(check, "%s; new objects of their classes go to the ordinary drives",
                     check->problem->summary);
    else
        check_report_if(check, classes != 0);
}

void check_fast_space(struct io *io, struct check *check)
{
    (void)io;
    report_classes(check, check->facts->tiers.full_classes);
}

void check_fast_count(struct io *io, struct check *check)
{
    (void)io;
    const struct storage *storage = check->self->of.storage;
    uint64_t classes = check->facts->tiers.unplaceable_classes;
    for (uint64_t rest = storage_fast_classes(storage); rest != 0; rest &= rest - 1) {
        uint8_t id = (uint8_t)__builtin_ctzll(rest);
        bool is_narrower = storage_class_policy(storage, id).profile.data_shards <
                           storage_class_setting(storage, id).profile.data_shards;
        classes |= (uint64_t)is_narrower << id;
    }
    report_classes(check, classes);
}

void check_fast_tolerance(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->tiers.unprotected_classes != 0);
}

void check_fast_writes(struct io *io, struct check *check)
{
    (void)io;
    check_report_if(check, check->facts->tiers.refusing_classes != 0);
}

void check_tier_placement(struct io *io, struct check *check)
{
    (void)io;
    for (unsigned fast = 0; fast < TIER_COUNT; fast++) {
        uint64_t volumes = check->facts->tiers.misplaced_volumes[fast];
        if (volumes > 0)
            check_report(check, "%" PRIu64 " placement group%s of the %s tier use%s %s drives",
                         volumes, volumes == 1 ? "" : "s", fast ? "fast" : "ordinary",
                         volumes == 1 ? "s" : "", fast ? "ordinary" : "fast");
    }
}

void tier_health_publish(struct io *io, struct host_health *self, const struct node_health *health)
{
    struct metrics *metrics = self->of.metrics;
    self->has_tier_metrics |= health->has_tiers;
    if (!self->has_tier_metrics)
        return;
    struct tier_state state = storage_tier_state(io, self->of.storage);
    for (unsigned fast = 0; fast < TIER_COUNT; fast++) {
        const char *label = fast ? "tier=\"fast\"" : "tier=\"ordinary\"";
        health_set_failures(metrics, "shale_tier_tolerated_failures",
                            "Number of further failures that the data of a tier can tolerate.",
                            label, health->tiers[fast].tolerates);
        gauge_set(metrics_gauge(metrics, "shale_tier_misplaced_volumes", label,
                                "Placement groups of a tier that use drives of the other."),
                  (int64_t)state.misplaced_volumes[fast]);
    }
    struct counter *overflowed =
        metrics_counter(metrics, "shale_tier_overflowed_blocks_total", NULL,
                        "Blocks of fast classes that this process wrote to the ordinary drives.");
    counter_add(overflowed, state.overflowed_blocks - counter_value(overflowed));
}
