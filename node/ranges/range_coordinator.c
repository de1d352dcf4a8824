/* See range_coordinator.h. */
#include "range_coordinator.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/install.h"
#include "range_survey.h"
#include "runtime/task.h"

#include <inttypes.h>

enum {
    BUSY_ROUND_MS = 100, /* between two rounds while something is in progress */
    IDLE_ROUND_MS = 2000,
    INSTALL_ROUND_MS = 1000,
    ROUND_MS_PER_RANGE = 5, /* on top, which bounds the rate of reports */
    CLEANUP_PAUSE_MS = 2,   /* between two steps: clients come first */
};
#define CALL_NS (10 * IO_NS_PER_S)
#define ADVANCE_NS (2 * IO_NS_PER_S) /* of one round */
#define HOT_NS (30 * IO_NS_PER_S)    /* a shorter burst is not worth a range that stays for ever */
#define STEADY_NS (30 * IO_NS_PER_S) /* three times the period that a reported load covers */
#define INDIVISIBLE_NS (30 * IO_NS_PER_S)
#define TRANSFER_NS (30 * IO_NS_PER_S) /* for a range to follow a hint */
#define MOVE_NS (1800 * IO_NS_PER_S)
#define REFUSED_NS (120 * IO_NS_PER_S) /* before a range that did not follow one gets another */

/* What the coordinator remembers of a range. A successor only waits a little longer without it. */
struct range_history {
    uint64_t group, leader;
    uint64_t hot_since_ns, hinted_since_ns; /* 0: it is not */
    uint64_t indivisible_until_ns, refused_until_ns;
};

struct range_coordinator {
    struct range_coordinator_options options;
    struct range_history *histories; /* in the order of the last directory */
    uint32_t history_count;
    uint64_t leader_changed_ns;
    bool is_busy; /* the last round found or began some work */
    struct gauge *ranges, *unavailable, *largest_bytes, *pending_installs;
    struct counter *splits[SPLIT_BY_LOAD + 1], *moves, *transfers;
};

/* --- the layout --- */

/* Ranges never merge, so the former ones appear in the new directory in the same order. */
static void align_histories(struct range_coordinator *coordinator,
                            const struct range_directory *directory)
{
    struct range_history *aligned = mem_alloc_array(directory->count, sizeof *aligned);
    uint32_t former = 0;
    for (uint32_t i = 0; i < directory->count; i++) {
        uint64_t group = directory->entries[i].range.group;
        bool is_known =
            former < coordinator->history_count && coordinator->histories[former].group == group;
        aligned[i] =
            is_known ? coordinator->histories[former++] : (struct range_history){.group = group};
    }
    mem_free(coordinator->histories);
    coordinator->histories = aligned;
    coordinator->history_count = directory->count;
}

static void track_since(uint64_t *since_ns, bool holds, uint64_t now_ns)
{
    *since_ns = !holds ? 0 : *since_ns != 0 ? *since_ns : now_ns;
}

static struct range_facts facts_of(const struct range_entry *entry,
                                   const struct range_report *report,
                                   const struct range_history *history, uint64_t now_ns)
{
    struct range_facts facts = {
        .group = entry->range.group,
        .is_settled = report->is_settled,
        .is_splitting = report->is_splitting || entry->pending_child != 0,
        .is_hot = history->hot_since_ns != 0 && now_ns - history->hot_since_ns >= HOT_NS,
        .is_indivisible = now_ns < history->indivisible_until_ns,
        .has_refused_hints = now_ns < history->refused_until_ns,
        .leader = report->leader_host,
        .voter_count = report->voters.current.count,
        .bytes = report->bytes,
        .operations = report->operations,
        .hints = entry->hints,
    };
    for (uint32_t i = 0; i < facts.voter_count; i++)
        facts.voters[i] = report->voters.current.of[i].host;
    return facts;
}

static void describe_ranges(struct range_coordinator *coordinator,
                            const struct range_survey *survey, uint64_t now_ns,
                            struct range_layout *layout)
{
    uint64_t largest_bytes = 0;
    uint32_t unavailable = 0;
    align_histories(coordinator, survey->directory);
    for (uint32_t i = 0; i < layout->range_count; i++) {
        const struct range_entry *entry = &survey->directory->entries[i];
        const struct range_report *report = &survey->ranges[i].report;
        struct range_history *history = &coordinator->histories[i];
        track_since(&history->hot_since_ns,
                    report->operations > layout->settings.thresholds[RANGE_SPLIT_OPERATIONS] &&
                        !report->is_splitting,
                    now_ns);
        track_since(&history->hinted_since_ns, !range_hints_are_empty(&entry->hints), now_ns);
        if (history->leader != report->leader_host)
            coordinator->leader_changed_ns = now_ns;
        history->leader = report->leader_host;
        layout->ranges[i] = facts_of(entry, report, history, now_ns);
        if (layout->is_single_host && survey->ranges[i].is_available)
            layout->ranges[i].leader = UINT64_MAX; /* its reports name no host */
        unavailable += !survey->ranges[i].is_available;
        largest_bytes = report->bytes > largest_bytes ? report->bytes : largest_bytes;
    }
    layout->loads_are_steady = now_ns - coordinator->leader_changed_ns >= STEADY_NS;
    gauge_set(coordinator->ranges, layout->range_count);
    gauge_set(coordinator->unavailable, unavailable);
    gauge_set(coordinator->largest_bytes, (int64_t)largest_bytes);
}

/* --- splits --- */

/* Take turns, so that neither a long cleanup nor an unavailable child delays other splits. */
static void advance_splits(struct io *io, struct range_coordinator *coordinator,
                           const struct range_survey *survey, const struct range_layout *layout)
{
    uint64_t groups[META_RANGES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < layout->range_count; i++) {
        if (layout->ranges[i].is_splitting && survey->ranges[i].is_available)
            groups[count++] = layout->ranges[i].group;
    }
    coordinator->is_busy |= count > 0;
    uint64_t until_ns = io_now_ns(io) + ADVANCE_NS;
    while (count > 0 && io_now_ns(io) < until_ns) {
        for (uint32_t at = count; at-- > 0;) {
            bool done = false;
            (void)io_set_deadline(io, io_now_ns(io) + CALL_NS);
            if (meta_range_advance(io, coordinator->options.meta, groups[at], &done) != OK || done)
                groups[at] = groups[--count]; /* the next round tries again */
            if (io_sleep_ms(io, CLEANUP_PAUSE_MS) != OK)
                return;
        }
    }
}

static enum err begin_split(struct io *io, struct range_coordinator *coordinator,
                            const struct range_layout *layout)
{
    struct meta_client *meta = coordinator->options.meta;
    enum range_split_reason reason = SPLIT_BY_SIZE;
    const struct range_facts *range = range_plan_split(layout, &reason);
    if (range == NULL)
        return OK;
    struct range_history *history = &coordinator->histories[range - layout->ranges];
    struct key_bound at;
    uint64_t child = 0;
    enum err err = meta_range_split_point(io, meta, range->group, reason, &at);
    if (err == OK)
        err = meta_range_split_begin(io, meta, range->group, key_bound_position(&at), &child);
    if (err == ERR_PRECONDITION) { /* the bucket is kept together, so split before it */
        struct key_position start = {.bucket_id = at.bucket_id};
        err = meta_range_split_begin(io, meta, range->group, start, &child);
        err = err == ERR_INVALID ? ERR_NOT_FOUND : err; /* the range starts there already */
    }
    if (err != OK) { /* also after other errors, so that this range does not hold up the rest */
        history->indivisible_until_ns = io_now_ns(io) + INDIVISIBLE_NS;
        return err == ERR_NOT_FOUND ? OK : err;
    }
    log_info("ranges: splitting by %s range=%" PRIu64 " new_range=%" PRIu64 " bytes=%" PRIu64
             " operations_per_second=%" PRIu64,
             reason == SPLIT_BY_SIZE ? "size" : "load", range->group, child, range->bytes,
             range->operations);
    counter_add(coordinator->splits[reason], 1);
    layout->ranges[range - layout->ranges].is_splitting = true;
    history->hot_since_ns = 0;
    coordinator->is_busy = true;
    return OK;
}

/* --- hints --- */

static bool is_online(const struct range_layout *layout, uint64_t host)
{
    for (uint32_t i = 0; i < layout->host_count; i++) {
        if (layout->hosts[i].id == host)
            return layout->hosts[i].is_online;
    }
    return false;
}

static void drop_finished_hints(struct range_coordinator *coordinator, struct range_layout *layout,
                                uint64_t now_ns)
{
    for (uint32_t i = 0; i < layout->range_count; i++) {
        struct range_facts *range = &layout->ranges[i];
        struct range_history *history = &coordinator->histories[i];
        if (range_hints_are_empty(&range->hints))
            continue;
        bool is_move = range->hints.from_host != 0;
        if (range_has_followed_hints(range)) {
            counter_add(is_move ? coordinator->moves : coordinator->transfers, 1);
        } else if (now_ns - history->hinted_since_ns > (is_move ? MOVE_NS : TRANSFER_NS)) {
            history->refused_until_ns = now_ns + REFUSED_NS;
            range->has_refused_hints = true;
        } else if (is_online(layout, is_move ? range->hints.to_host : range->hints.leader_host)) {
            coordinator->is_busy |= !is_move; /* a move takes longer */
            continue;
        }
        range->hints = (struct range_hints){0};
    }
}

static enum err store_hints(struct io *io, struct range_coordinator *coordinator,
                            const struct range_survey *survey, const struct range_layout *layout)
{
    for (uint32_t i = 0; i < layout->range_count; i++) {
        const struct range_hints *hints = &layout->ranges[i].hints;
        if (memcmp(hints, &survey->directory->entries[i].hints, sizeof *hints) == 0)
            continue;
        TRY(meta_range_hint(io, coordinator->options.meta, layout->ranges[i].group, hints));
        coordinator->histories[i].hinted_since_ns = 0;
        coordinator->is_busy = true;
        if (hints->from_host != 0)
            log_info("ranges: moving a voter range=%" PRIu64 " from=%016" PRIx64 " to=%016" PRIx64,
                     layout->ranges[i].group, hints->from_host, hints->to_host);
    }
    return OK;
}

/* --- rounds --- */

static enum err act(struct io *io, struct range_coordinator *coordinator,
                    const struct range_survey *survey, struct range_layout *layout)
{
    const struct range_coordinator_options *options = &coordinator->options;
    TRY(options->read_hosts(io, options->context, layout));
    TRY(range_settings_read(io, options->meta, layout->is_single_host, &layout->settings));
    describe_ranges(coordinator, survey, io_now_ns(io), layout);
    drop_finished_hints(coordinator, layout, io_now_ns(io));
    enum err err = begin_split(io, coordinator, layout);
    range_plan_balance(layout);
    if (err == OK)
        err = store_hints(io, coordinator, survey, layout);
    advance_splits(io, coordinator, survey, layout);
    return err;
}

static enum err run_round(struct io *io, struct range_coordinator *coordinator)
{
    AUTO(range_survey) survey = NULL;
    TRY(range_survey_take(io, coordinator->options.meta, &survey));
    (void)io_set_deadline(io, io_now_ns(io) + CALL_NS);
    struct range_layout layout = {.range_count = survey->directory->count};
    layout.ranges = mem_alloc_array(layout.range_count, sizeof *layout.ranges);
    enum err err = act(io, coordinator, survey, &layout);
    mem_free(layout.ranges);
    return err;
}

static void stand_down(struct range_coordinator *coordinator)
{
    coordinator->history_count = 0;
    gauge_set(coordinator->ranges, 0);
    gauge_set(coordinator->unavailable, 0);
    gauge_set(coordinator->largest_bytes, 0);
}

static enum err coordinate(struct io *io, struct task *task)
{
    struct range_coordinator *coordinator = task->owner;
    coordinator->is_busy = false;
    task->is_idle = !coordinator->options.is_coordinator(coordinator->options.context);
    if (task->is_idle)
        stand_down(coordinator);
    enum err err = task->is_idle ? OK : run_round(io, coordinator);
    task->pause_ms = (coordinator->is_busy ? BUSY_ROUND_MS : IDLE_ROUND_MS) +
                     coordinator->history_count * ROUND_MS_PER_RANGE;
    return err;
}

/* A task of its own, because it may wait for a range that is failing. */
static enum err install(struct io *io, struct task *task)
{
    struct range_coordinator *coordinator = task->owner;
    uint32_t pending = 0;
    task->is_idle = coordinator->history_count <= 1;
    if (!task->is_idle)
        TRY(meta_install_resume(io, coordinator->options.meta, &pending));
    gauge_set(coordinator->pending_installs, pending);
    return OK;
}

static const struct task_type COORDINATE_TASK =
    TASK("range-coordinator", coordinate, IDLE_ROUND_MS, .timeout_ms = CALL_NS / IO_NS_PER_MS);
static const struct task_type INSTALL_TASK =
    TASK("range-settings", install, INSTALL_ROUND_MS, .delay_ms = INSTALL_ROUND_MS);

enum err range_coordinator_start(struct io *io, const struct range_coordinator_options *options,
                                 struct range_coordinator **out_coordinator)
{
    static const char splits_help[] = "Number of key ranges that this host split automatically.";
    struct metrics *metrics = options->metrics;
    struct range_coordinator *coordinator = mem_new(struct range_coordinator);
    *coordinator = (struct range_coordinator){
        .options = *options,
        .ranges = metrics_gauge(metrics, "shale_ranges", NULL,
                                "Number of key ranges; 0 except on the coordinator."),
        .unavailable = metrics_gauge(
            metrics, "shale_ranges_unavailable", NULL,
            "Number of key ranges whose leader does not respond; 0 except on the coordinator."),
        .largest_bytes = metrics_gauge(
            metrics, "shale_range_largest_bytes", NULL,
            "Estimated size of the largest key range's metadata; 0 except on the coordinator."),
        .pending_installs = metrics_gauge(
            metrics, "shale_range_settings_pending", NULL,
            "Number of changed bucket or cluster settings that a key range has yet to receive."),
        .splits = {[SPLIT_BY_SIZE] = metrics_counter(metrics, "shale_range_splits_total",
                                                     "reason=\"size\"", splits_help),
                   [SPLIT_BY_LOAD] = metrics_counter(metrics, "shale_range_splits_total",
                                                     "reason=\"load\"", splits_help)},
        .moves = metrics_counter(metrics, "shale_range_voter_moves_total", NULL,
                                 "Number of voters of key ranges that were moved for balance."),
        .transfers =
            metrics_counter(metrics, "shale_range_leader_transfers_total", NULL,
                            "Number of leaders of key ranges that were moved for balance."),
    };
    *out_coordinator = coordinator;
    TRY(task_start(io, &INSTALL_TASK, coordinator, NULL));
    return task_start(io, &COORDINATE_TASK, coordinator, NULL);
}

void range_coordinator_stop(struct io *io, struct range_coordinator *coordinator)
{
    if (coordinator == NULL)
        return;
    task_stop(io, NULL, coordinator);
    mem_free(coordinator->histories);
    mem_free(coordinator);
}
