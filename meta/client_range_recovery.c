/* The forced recovery of one key range; see meta/range_recovery.h.
 *
 *     retire   the root names a successor and turns the recovery hold on
 *     wait     until no host can have a lease on the old group, or on a child that is given up
 *     create   the successor, from this host's replica
 *     update   it with the closed leases and the installed rows, which it may have lost
 *     replace  the root puts the successor into the directory, unless there was another attempt
 *
 * Only the last step makes the successor reachable, so an attempt may stop anywhere. */
#include "base/log.h"
#include "calls.h"
#include "group_retire.h"
#include "group_successor.h"
#include "install_calls.h"
#include "meta/install.h"
#include "meta/range_recovery.h"
#include "query_install.h"
#include "query_refused.h"

#include <inttypes.h>

enum { RETRY_MS = 100, ATTEMPTS_MAX = 5 };

static enum err find_end(struct io *io, struct meta_client *client, uint64_t group,
                         struct key_bound *out_end)
{
    AUTO(range_directory) directory = NULL;
    TRY(meta_ranges_list(io, client, &directory));
    for (uint32_t i = 1; i < directory->count; i++) {
        if (directory->entries[i].range.group == group) {
            *out_end = directory->entries[i].range.end;
            return OK;
        }
    }
    return FAIL(ERR_NOT_FOUND, "no key range has group=%" PRIu64, group);
}

/* Longer than an election. A retired group fails this too, so an attempt can be repeated. */
static enum err check_unavailable(struct io *io, struct meta_client *client, uint64_t group)
{
    uint64_t until_ns = io_now_ns(io) + RANGE_LEASE_NS;
    uint64_t former_ns = io_set_deadline(io, until_ns);
    enum err err = client_query_at(io, client, group, &probe_query, NULL);
    while (meta_err_passes(err) && io_now_ns(io) < until_ns && io_sleep_ms(io, RETRY_MS) == OK)
        err = client_query_at(io, client, group, &probe_query, NULL);
    (void)io_set_deadline(io, former_ns);
    if (err == OK)
        return FAIL(ERR_EXISTS, "group=%" PRIu64 " has a leader", group);
    return io_canceled(io) ? ERR_CANCELED : OK;
}

/* *out_end is where the survivor's range ends. */
static enum err check(struct io *io, struct meta_client *client, struct meta_group *root,
                      uint64_t group, struct range_survivor *out_survivor,
                      struct key_bound *out_end)
{
    struct key_bound listed_end;
    TRY(find_end(io, client, group, &listed_end));
    TRY(check_unavailable(io, client, group));
    TRY(group_find_survivor(root, group, &out_survivor->last, out_end));
    if (key_position_compare(key_bound_position(out_end), key_bound_position(&listed_end)) > 0)
        return FAIL(ERR_STALE, "the replica of group=%" PRIu64 " lacks a split", group);
    return group_check_room_for_successor(io, root, group);
}

enum err meta_range_check_recovery(struct io *io, struct meta_client *client,
                                   struct meta_group *root, uint64_t group,
                                   struct range_survivor *out_survivor)
{
    struct key_bound end;
    return check(io, client, root, group, out_survivor, &end);
}

/* For commands that may be repeated. */
static enum err propose(struct io *io, struct meta_client *client, uint64_t group,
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
    return command.leases.count > 0 ? propose(io, client, group, &command, &result) : OK;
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

/* No later change is acknowledged before the successor has it, since the retired group installs
 * nothing. */
static enum err install_scopes(struct io *io, struct meta_client *client, uint64_t group)
{
    AUTO_VALUE(scope_copy) copy = {0};
    struct pending_scopes_query query = {.first = CLUSTER_SCOPE};
    TRY(meta_install_all(io, client));
    do {
        TRY(client_query(io, client, &pending_scopes_query, &query));
        for (uint32_t i = 0; i < query.count; i++) {
            TRY(scope_copy_read(io, client, query.scopes[i], &copy));
            TRY(scope_copy_install_at(io, client, group, &copy));
            query.first = query.scopes[i] + 1;
        }
    } while (query.count == PENDING_SCOPES_MAX);
    return OK;
}

/* --- the steps --- */

static enum err recover(struct io *io, struct meta_client *client, struct meta_group *root,
                        uint64_t group, struct range_survivor *out_survivor,
                        uint64_t *out_successor)
{
    struct key_bound end;
    TRY(check(io, client, root, group, out_survivor, &end));
    struct command command = {.type = COMMAND_RANGE_RETIRE,
                              .split = {.parent = group, .at = key_bound_position(&end)}};
    struct result result;
    TRY(propose(io, client, META_ROOT_GROUP, &command, &result));
    uint64_t successor = result.written.stamp;
    log_warn("meta: retired the group of a key range for a recovery range=%" PRIu64, group);
    TRY(io_sleep_until(io, io_now_ns(io) + RANGE_LEASE_WAIT_NS)); /* I107 */
    TRY(group_create_successor(io, root, group, successor, &end));
    TRY(copy_refusals(io, client, successor));
    TRY(install_scopes(io, client, successor));
    command.type = COMMAND_RANGE_REPLACE;
    command.split.child = successor;
    command.split.at = key_bound_position(&end);
    enum err err = propose(io, client, META_ROOT_GROUP, &command, &result);
    TRY(err == ERR_STALE ? ERR_MISMATCH : err);
    log_warn("meta: recovered a key range; its only voter is on this host range=%" PRIu64
             " former_range=%" PRIu64,
             successor, group);
    *out_successor = successor;
    return OK;
}

enum err meta_range_recover(struct io *io, struct meta_client *client, struct meta_group *root,
                            uint64_t group, struct range_survivor *out_survivor,
                            uint64_t *out_successor)
{
    uint64_t former_ns = io_set_deadline(io, 0);
    enum err err = recover(io, client, root, group, out_survivor, out_successor);
    AUTO(range_directory) directory = NULL;
    if (err == OK) /* so that calls go to the successor at once, not at the next reconciliation */
        (void)client_ranges(io, client, &directory);
    (void)io_set_deadline(io, former_ns);
    return err;
}
