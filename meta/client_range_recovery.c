/* The forced recovery of key ranges; see meta/range_recovery.h.
 *
 *     retire   the root names the successors and turns the recovery hold on
 *     wait     until no host can have a lease on the old groups
 *     narrow   each entry to the keys that its group has not passed on
 *     create   each successor from its source, or narrow again if its log has another split
 *     update   it with the closed leases and the installed rows, which it may have lost
 *     replace  the root puts the successor into the directory, unless there was another attempt
 *
 * Only the last step makes a successor reachable, so an attempt may stop anywhere. */
#include "base/array.h"
#include "base/log.h"
#include "client_core.h"
#include "group_aside.h"
#include "group_retire.h"
#include "group_sources.h"
#include "group_successor.h"
#include "install_calls.h"
#include "meta/install.h"
#include "meta/range_recovery.h"
#include "meta/survivor.h"
#include "query_install.h"
#include "query_refused.h"
#include "range_recovery_calls.h"
#include "runtime/fan_out.h"
#include "split_rows.h"

#include <inttypes.h>

enum { RETRY_MS = 100, ATTEMPTS_MAX = 5, COPIES_MAX = 8, UPDATES_MAX = 64 };

struct batch;
typedef enum err step_fn(struct io *io, struct batch *batch, struct range_order *order,
                         struct successor_plan *plan);

struct batch {
    struct meta_client *client;
    struct meta_group *root;
    struct range_order *orders;   /* one with an error takes no further step */
    struct successor_plan *plans; /* of each order */
    uint32_t count;
    const struct range_backup *backup;
    struct range_directory *directory;
    struct range_source *replicas;
    uint32_t replica_count;
    uint64_t planned_bytes;
    step_fn *step;
};

static void batch_deinit(struct batch *batch)
{
    for (uint32_t i = 0; batch->plans != NULL && i < batch->count; i++)
        mem_free(batch->plans[i].trim.closed_buckets);
    mem_free(batch->plans);
    mem_free(batch->replicas);
    range_directory_free(batch->directory);
}

static void take_step(struct io *io, uint32_t index, void *context)
{
    struct batch *batch = context;
    struct range_order *order = &batch->orders[index];
    if (order->err == OK)
        order->err = batch->step(io, batch, order, &batch->plans[index]);
}

/* Fails if no order is left afterwards. */
static enum err run_step(struct io *io, struct batch *batch, uint32_t width, step_fn *step)
{
    batch->step = step;
    TRY(fan_out(io, batch->count, width, take_step, batch));
    for (uint32_t i = 1; i < batch->count; i++) {
        if (batch->orders[i].err == OK)
            return OK;
    }
    return batch->orders[0].err;
}

static enum err read_directory(struct io *io, struct batch *batch)
{
    range_directory_free(TAKE(batch->directory));
    return client_ranges(io, batch->client, &batch->directory);
}

static const struct range_entry *find_entry(const struct range_directory *directory, uint64_t group)
{
    for (uint32_t i = 0; i < directory->count; i++) {
        if (directory->entries[i].range.group == group)
            return &directory->entries[i];
    }
    return NULL;
}

enum err client_propose_again(struct io *io, struct meta_client *client, uint64_t group,
                              const struct command *command, struct result *out_result)
{
    enum err err = client_propose_to(io, client, group, command, out_result);
    for (unsigned i = 1; i < ATTEMPTS_MAX && meta_err_passes(err); i++) {
        TRY(io_sleep_ms(io, RETRY_MS));
        err = client_propose_to(io, client, group, command, out_result);
    }
    return err;
}

/* --- refused leases --- */

struct refusals {
    struct lease_found of[LEASE_BATCH_MAX];
    uint32_t count;
};

static enum err send_refusals(struct io *io, struct meta_client *client, uint64_t group,
                              struct refusals *refusals)
{
    struct command command = {.type = COMMAND_LEASES_REFUSE,
                              .leases = {.of = refusals->of, .count = refusals->count}};
    struct result result;
    refusals->count = 0;
    return command.leases.count > 0 ? client_propose_again(io, client, group, &command, &result)
                                    : OK;
}

static enum err refuse_span(struct io *io, struct meta_client *client, uint64_t group,
                            struct lease_found span, struct refusals *refusals)
{
    while (span.from < span.to) {
        struct lease_found lease = span;
        if (span.to - span.from > LEASE_SEQUENCES)
            lease.to = span.from + LEASE_SEQUENCES;
        span.from = lease.to;
        refusals->of[refusals->count++] = lease;
        if (refusals->count == LEASE_BATCH_MAX)
            TRY(send_refusals(io, client, group, refusals));
    }
    return OK;
}

/* No further lease is closed meanwhile, because that needs the refusal of the retired group. */
static enum err copy_refusals(struct io *io, struct meta_client *client, uint64_t group)
{
    struct refused_list_query query = {.count = 0};
    struct refusals refusals = {.count = 0};
    for (;;) {
        TRY(client_query(io, client, &refused_list_query, &query));
        if (query.count == 0)
            return send_refusals(io, client, group, &refusals);
        for (uint32_t i = 0; i < query.count; i++)
            TRY(refuse_span(io, client, group, query.spans[i], &refusals));
        query.after = query.spans[query.count - 1];
    }
}

/* --- installed rows --- */

typedef enum err bucket_fn(struct io *io, struct meta_client *client, const struct scope_copy *copy,
                           struct successor_trim *trim);

/* After meta_install_all, the buckets of a retired group stay pending, and no change of them is
 * acknowledged before the successor has it. */
static enum err visit_buckets(struct io *io, struct meta_client *client,
                              struct successor_trim *trim, bucket_fn *visit)
{
    AUTO_VALUE(scope_copy) copy = {0};
    uint64_t first = trim->range.start.bucket_id;
    struct pending_scopes_query query = {.first = first != CLUSTER_SCOPE ? first : first + 1};
    do {
        TRY(client_query(io, client, &pending_scopes_query, &query));
        for (uint32_t i = 0; i < query.count; i++) {
            if (!key_range_meets_scope(&trim->range, query.scopes[i]))
                return OK;
            TRY(scope_copy_read(io, client, query.scopes[i], &copy));
            TRY(visit(io, client, &copy, trim));
            query.first = query.scopes[i] + 1;
        }
    } while (query.count == PENDING_SCOPES_MAX);
    return OK;
}

static enum err note_if_closed(struct io *io, struct meta_client *client,
                               const struct scope_copy *copy, struct successor_trim *trim)
{
    (void)io;
    (void)client;
    if (copy->command.bucket_install.is_open)
        return OK;
    ARRAY_RESIZE(trim->closed_buckets, trim->closed_count + 1);
    trim->closed_buckets[trim->closed_count++] = copy->scope;
    return OK;
}

static enum err install(struct io *io, struct meta_client *client, const struct scope_copy *copy,
                        struct successor_trim *trim)
{
    return scope_copy_install_at(io, client, trim->range.group, copy);
}

/* --- probing --- */

/* It has lost its quorum, although it answers queries. */
static bool has_survivor(struct meta_client *client, uint64_t group)
{
    const struct meta_group *handle =
        group == META_ROOT_GROUP ? client->root : range_cache_handle(client->ranges, group);
    return handle != NULL && meta_group_has_survivor(handle);
}

/* Longer than an election. A retired group fails this too, so an attempt can be repeated. */
static bool is_down(struct io *io, struct meta_client *client, uint64_t group)
{
    uint64_t until_ns = io_now_ns(io) + RANGE_LEASE_NS;
    uint64_t former_ns = io_set_deadline(io, until_ns);
    enum err err = client_query_at(io, client, group, &probe_query, NULL);
    while (meta_err_passes(err) && io_now_ns(io) < until_ns && io_sleep_ms(io, RETRY_MS) == OK)
        err = client_query_at(io, client, group, &probe_query, NULL);
    (void)io_set_deadline(io, former_ns);
    return err != OK || has_survivor(client, group);
}

struct probes {
    struct meta_client *client;
    const struct range_directory *directory;
    bool are_down[META_RANGES_MAX];
};

static void probe_entry(struct io *io, uint32_t index, void *context)
{
    struct probes *probes = context;
    probes->are_down[index] =
        is_down(io, probes->client, probes->directory->entries[index].range.group);
}

enum err meta_ranges_find_down(struct io *io, struct meta_client *client,
                               struct range_directory **out_directory,
                               bool out_is_down[META_RANGES_MAX])
{
    AUTO(range_directory) directory = NULL;
    TRY(client_ranges(io, client, &directory));
    struct probes probes = {.client = client, .directory = directory};
    TRY(fan_out(io, directory->count, META_RANGES_MAX, probe_entry, &probes));
    if (probes.are_down[0] || !client_group_is_ready(client, META_ROOT_GROUP))
        return FAIL(ERR_TIMEOUT, "no key range answers without the root");
    memcpy(out_is_down, probes.are_down, sizeof probes.are_down);
    *out_directory = TAKE(directory);
    return OK;
}

/* --- the checks --- */

static enum err check_down(struct io *io, struct batch *batch, struct range_order *order,
                           struct successor_plan *plan)
{
    const struct range_entry *entry = find_entry(batch->directory, order->group);
    const struct range_order *first = batch->orders;
    while (first->group != order->group)
        first++;
    if (order->group == META_ROOT_GROUP || first != order)
        return FAIL(ERR_INVALID, "invalid order for group=%" PRIu64, order->group);
    if (entry == NULL)
        return FAIL(ERR_NOT_FOUND, "no key range has group=%" PRIu64, order->group);
    plan->trim.range = entry->range;
    if (!is_down(io, batch->client, order->group))
        return FAIL(ERR_EXISTS, "group=%" PRIu64 " has a leader", order->group);
    return client_group_is_ready(batch->client, META_ROOT_GROUP) ? OK : ERR_TIMEOUT;
}

static bool consider(const struct range_order *order, struct successor_plan *plan,
                     const struct range_source *source)
{
    if ((order->source_group != 0 && order->source_group != source->range.group) ||
        (order->tail != NULL && order->tail->replica_id != source->replica_id) ||
        !key_range_contains(&source->range, key_bound_position(&plan->trim.range.start)) ||
        !range_source_is_better(source, &plan->source))
        return false;
    plan->source = *source;
    return true;
}

static enum err choose_source(struct io *io, struct batch *batch, struct range_order *order,
                              struct successor_plan *plan)
{
    plan->kind = order->kind;
    plan->backup = batch->backup;
    plan->tail = order->tail;
    switch (order->kind) {
    case RANGE_FROM_REPLICA:
        for (uint32_t i = 0; i < batch->replica_count; i++)
            (void)consider(order, plan, &batch->replicas[i]); /* the plan has the result */
        break;
    case RANGE_FROM_BACKUP:
        for (uint32_t i = 0; plan->backup != NULL && i < plan->backup->census->section_count; i++) {
            const struct meta_section *section = &plan->backup->census->sections[i];
            struct range_source source = {.range = section->range, .last = section->position};
            if (consider(order, plan, &source))
                plan->section = section;
        }
        break;
    case RANGE_FROM_NOTHING:
        plan->source.range = plan->trim.range;
        break;
    }
    if (plan->source.range.group == 0)
        return FAIL(ERR_PRECONDITION, "this host has no source for group=%" PRIu64, order->group);
    order->source_group = order->kind != RANGE_FROM_NOTHING ? plan->source.range.group : 0;
    order->last = order->tail != NULL ? order->tail->last : plan->source.last;
    return group_plan_room_for_successor(io, batch->root, plan, &batch->planned_bytes);
}

static enum err check(struct io *io, struct batch *batch)
{
    TRY(read_directory(io, batch));
    TRY(run_step(io, batch, META_RANGES_MAX, check_down));
    TRY(group_list_sources(io, batch->root, &batch->replicas, &batch->replica_count));
    TRY(group_aside_add_sources(io, batch->root, &batch->replicas, &batch->replica_count, NULL));
    return run_step(io, batch, 1, choose_source);
}

/* --- the steps --- */

static enum err tell_root(struct io *io, struct batch *batch, enum command_type type,
                          struct command_split split)
{
    struct command command = {.type = type, .split = split};
    struct result result;
    return client_propose_again(io, batch->client, META_ROOT_GROUP, &command, &result);
}

/* The position spares the child of a recorded split, which `narrow` enters in the directory. */
static enum err retire(struct io *io, struct batch *batch, struct range_order *order,
                       struct successor_plan *plan)
{
    struct command command = {.type = COMMAND_RANGE_RETIRE,
                              .split = {.parent = order->group, .at = KEY_POSITION_FIRST}};
    struct result result;
    TRY(client_propose_again(io, batch->client, META_ROOT_GROUP, &command, &result));
    plan->trim.range.group = result.written.stamp;
    log_warn("meta: retired the group of a key range for a recovery range=%" PRIu64, order->group);
    return OK;
}

/* The child of a recorded split may exist and have acknowledged writes, even if the source lacks
 * that split. It therefore becomes a range in any case (I121). */
static enum err narrow(struct io *io, struct batch *batch, struct range_order *order,
                       struct successor_plan *plan)
{
    const struct range_entry *entry = find_entry(batch->directory, order->group);
    const struct key_range *source = &plan->source.range;
    if (plan->is_created)
        return OK;
    if (entry == NULL)
        return ERR_MISMATCH;
    struct command_split split = {.parent = order->group, .child = entry->pending_child};
    if (split.child != 0)
        TRY(tell_root(io, batch, COMMAND_SPLIT_COMMIT, split));
    if (key_bound_compare(&source->end,
                          split.child != 0 ? &entry->pending_at : &entry->range.end) >= 0)
        return OK;
    split.child = source->next_group;
    split.at = key_bound_position(&source->end);
    return tell_root(io, batch, COMMAND_RANGE_ADOPT, split);
}

static enum err complete_plan(struct io *io, struct batch *batch, struct range_order *order,
                              struct successor_plan *plan)
{
    const struct range_entry *entry = find_entry(batch->directory, order->group);
    if (plan->is_created)
        return OK;
    if (entry == NULL || key_bound_compare(&plan->source.range.end, &entry->range.end) < 0)
        return ERR_MISMATCH;
    plan->trim.closed_count = 0;
    plan->trim.range.end = entry->range.end;
    plan->trim.range.next_group = entry->range.next_group;
    return visit_buckets(io, batch->client, &plan->trim, note_if_closed);
}

static enum err create(struct io *io, struct batch *batch, struct successor_plan *plan)
{
    enum err err = plan->is_created ? OK : group_create_successor(io, batch->root, plan);
    plan->is_created = err == OK;
    return err == ERR_MOVED ? OK : err;
}

static enum err create_unless_from_backup(struct io *io, struct batch *batch,
                                          struct range_order *order, struct successor_plan *plan)
{
    return order->kind == RANGE_FROM_BACKUP ? OK : create(io, batch, plan);
}

/* Move from one batch of the backup to another. */
static enum err seek(struct io *io, const struct range_backup *backup, uint64_t from, uint64_t to)
{
    AUTO_VALUE(bytes) rows = {.max = META_ROWS_BYTES_MAX};
    bool ended = false;
    if (from > to)
        TRY(backup->rewind(io, backup->context));
    for (uint64_t i = from > to ? 0 : from; i < to && !ended; i++, bytes_clear(&rows))
        TRY(backup->next(io, backup->context, &rows, &ended));
    return ended ? FAIL(ERR_CORRUPT, "the backup is shorter than when it was verified") : OK;
}

/* In the order of the sections, so the backup is read again only if one seeds several ranges. */
static void create_from_backup(struct io *io, struct batch *batch)
{
    const struct meta_census *census = batch->backup->census;
    uint64_t position = UINT64_MAX; /* unknown */
    uint64_t first = 0;
    for (uint32_t i = 0; i < census->section_count; first += census->sections[i++].batch_count) {
        for (uint32_t j = 0; j < batch->count; j++) {
            struct range_order *order = &batch->orders[j];
            struct successor_plan *plan = &batch->plans[j];
            if (order->err != OK || plan->is_created || plan->section != &census->sections[i])
                continue;
            order->err = seek(io, batch->backup, position, first);
            if (order->err == OK)
                order->err = create(io, batch, plan);
            position = plan->is_created ? first + census->sections[i].batch_count : UINT64_MAX;
        }
    }
}

static enum err update(struct io *io, struct meta_client *client, struct successor_trim *trim)
{
    AUTO_VALUE(scope_copy) cluster = {0};
    TRY(copy_refusals(io, client, trim->range.group));
    TRY(visit_buckets(io, client, trim, install));
    TRY(scope_copy_read(io, client, CLUSTER_SCOPE, &cluster));
    return install(io, client, &cluster, trim);
}

static enum err replace(struct io *io, struct batch *batch, struct range_order *order,
                        struct successor_plan *plan)
{
    const struct key_range *range = &plan->trim.range;
    enum err err = update(io, batch->client, &plan->trim);
    for (unsigned i = 1; i < ATTEMPTS_MAX && meta_err_passes(err); i++) {
        TRY(io_sleep_ms(io, RETRY_MS));
        err = update(io, batch->client, &plan->trim);
    }
    TRY(err);
    err = tell_root(
        io, batch, COMMAND_RANGE_REPLACE,
        (struct command_split){order->group, range->group, key_bound_position(&range->end)});
    TRY(err == ERR_STALE ? ERR_MISMATCH : err);
    log_warn("meta: recovered a key range; its only voter is on this host range=%" PRIu64
             " former_range=%" PRIu64,
             range->group, order->group);
    order->successor = range->group;
    return OK;
}

static bool lacks_successor(const struct batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        if (batch->orders[i].err == OK && !batch->plans[i].is_created)
            return true;
    }
    return false;
}

/* Each order fails, gets its successor, or has a source that ends earlier than before. */
static enum err narrow_and_create(struct io *io, struct batch *batch)
{
    TRY(read_directory(io, batch));
    TRY(run_step(io, batch, UPDATES_MAX, narrow));
    TRY(read_directory(io, batch));
    TRY(meta_install_all(io, batch->client));
    TRY(run_step(io, batch, UPDATES_MAX, complete_plan));
    TRY(run_step(io, batch, COPIES_MAX, create_unless_from_backup));
    if (batch->backup != NULL)
        create_from_backup(io, batch);
    return OK;
}

static enum err recover(struct io *io, struct batch *batch)
{
    TRY(check(io, batch));
    TRY(run_step(io, batch, UPDATES_MAX, retire));
    TRY(io_sleep_until(io, io_now_ns(io) + RANGE_LEASE_WAIT_NS)); /* I107 */
    while (lacks_successor(batch))
        TRY(narrow_and_create(io, batch));
    TRY(run_step(io, batch, UPDATES_MAX, replace));
    /* So that calls and links lead to the successors at once. Reconciliation does the rest. */
    TRY(read_directory(io, batch));
    (void)client_reconcile_entries(io, batch->client, batch->directory);
    return OK;
}

static enum err run_batch(struct io *io, struct batch batch,
                          enum err (*run)(struct io *io, struct batch *batch))
{
    if (batch.count == 0)
        return OK;
    batch.plans = mem_alloc_array(batch.count, sizeof *batch.plans);
    for (uint32_t i = 0; i < batch.count; i++) {
        batch.orders[i].err = OK;
        batch.orders[i].successor = 0;
    }
    uint64_t former_ns = io_set_deadline(io, 0);
    enum err err = run(io, &batch);
    (void)io_set_deadline(io, former_ns);
    batch_deinit(&batch);
    enum err first = OK;
    for (uint32_t i = 0; i < batch.count; i++) {
        struct range_order *order = &batch.orders[i];
        if (order->err == OK && order->successor == 0)
            order->err = err;
        first = first == OK ? order->err : first;
    }
    return first;
}

enum err meta_ranges_check_recovery(struct io *io, struct meta_client *client,
                                    struct meta_group *root, struct range_order *orders,
                                    uint32_t count)
{
    struct batch batch = {.client = client, .root = root, .orders = orders, .count = count};
    return run_batch(io, batch, check);
}

enum err meta_ranges_check_room(struct io *io, struct meta_group *root, uint64_t reserve_bytes)
{
    AUTO_VALUE(batch) batch = {.planned_bytes = reserve_bytes};
    uint64_t last_group = META_ROOT_GROUP; /* the replicas of a group are listed together */
    TRY(group_list_sources(io, root, &batch.replicas, &batch.replica_count));
    for (uint32_t i = 0; i < batch.replica_count; i++) {
        struct successor_plan plan = {.kind = RANGE_FROM_REPLICA, .source = batch.replicas[i]};
        if (plan.source.range.group != last_group)
            TRY(group_plan_room_for_successor(io, root, &plan, &batch.planned_bytes));
        last_group = plan.source.range.group;
    }
    return OK;
}

enum err meta_ranges_recover(struct io *io, struct meta_client *client, struct meta_group *root,
                             struct range_order *orders, uint32_t count,
                             const struct range_backup *backup)
{
    struct batch batch = {
        .client = client, .root = root, .orders = orders, .count = count, .backup = backup};
    return run_batch(io, batch, recover);
}

/* --- the parts that a recovery splits off --- */

/* Append an order for each entry of `after` that begins inside a range that was recovered. */
static void order_parts(const struct range_directory *before, const struct range_directory *after,
                        const struct range_order *done, struct range_order *orders, uint32_t *count)
{
    const struct range_entry *whole = find_entry(before, done->group);
    for (uint32_t i = 0; done->err == OK && whole != NULL && i < after->count; i++) {
        const struct key_range *part = &after->entries[i].range;
        if (key_bound_compare(&whole->range.start, &part->start) < 0 &&
            key_bound_compare(&part->start, &whole->range.end) < 0 && *count < META_RANGES_MAX)
            orders[(*count)++] = (struct range_order){.group = part->group, .kind = done->kind};
    }
}

enum err meta_ranges_recover_with_parts(struct io *io, struct meta_client *client,
                                        struct meta_group *root,
                                        struct range_order orders[META_RANGES_MAX], uint32_t *count)
{
    AUTO(range_directory) after = NULL;
    TRY(meta_ranges_list(io, client, &after));
    for (uint32_t done = 0; done < *count;) {
        AUTO(range_directory) before = TAKE(after);
        uint32_t end = *count;
        (void)meta_ranges_recover(io, client, root, orders + done, end - done, NULL); /* in each */
        TRY(meta_ranges_list(io, client, &after));
        for (; done < end; done++)
            order_parts(before, after, &orders[done], orders, count);
    }
    return OK;
}
