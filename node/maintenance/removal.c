/* See node/removal.h. */
#include "node/removal.h"

#include "base/host_role.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "meta/recovery.h"
#include "node/health.h"
#include "node/maintenance.h"
#include "storaged/topology.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

enum {
    TRIES_MAX = 8,
    NAME_SHOWN_BYTES = 300,
};

#define STOPS_REMEDY "wait until they have restarted, or see `shale admin hosts stops`"

static __attribute__((format(printf, 3, 4))) enum err
refuse(enum err err, char out_text[REMOVAL_TEXT_BYTES], const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(out_text, REMOVAL_TEXT_BYTES, format, arguments); /* the end may be cut off */
    va_end(arguments);
    return err;
}

/* --- names --- */

static bool equals_prefix(struct slice name, const char *text, size_t bytes)
{
    return name.bytes == bytes && bytes > 0 &&
           strncasecmp((const char *)name.data, text, bytes) == 0;
}

bool host_is_named(uint64_t host, const char *address, struct slice name)
{
    AUTO_STRING id = mem_format("%016" PRIx64, host);
    const char *port = strrchr(address, ':');
    return equals_prefix(name, id, strlen(id)) || equals_prefix(name, address, strlen(address)) ||
           (port != NULL && equals_prefix(name, address, (size_t)(port - address))) ||
           (port != NULL && !host_address_is_number(address) &&
            equals_prefix(name, address, strcspn(address, ".:")));
}

static bool is_named(const struct departing_host *host, struct slice name)
{
    return host_is_named(host->id, host->address, name);
}

static struct slice shown(struct slice name)
{
    return slice_first(name, name.bytes < NAME_SHOWN_BYTES ? name.bytes : NAME_SHOWN_BYTES);
}

static enum err refuse_ambiguous(struct slice name, char out_text[REMOVAL_TEXT_BYTES])
{
    return refuse(ERR_NOT_FOUND, out_text,
                  "'%.*s' matches several hosts; give the full address or the ID",
                  SLICE_PRINT(shown(name)));
}

/* --- the members --- */

struct roll {
    uint32_t count;
    uint32_t expected; /* including hosts of --cluster that have yet to join */
    struct departing_host hosts[CLUSTER_HOSTS_MAX];
    bool online[CLUSTER_HOSTS_MAX];
    struct planned_stops stops;
};

static void list_members(struct node *node, struct roll *out)
{
    const struct cluster *cluster = node_cluster(node);
    const struct members *members = cluster_members(cluster);
    struct host_state states[CLUSTER_HOSTS_MAX];
    uint32_t state_count = connections_show(cluster_connections(cluster), states);
    uint32_t listed = cluster_hosts_listed(cluster);
    out->count = members->count;
    out->expected = listed > members->count ? listed : members->count;
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *member = &members->of[i];
        out->hosts[i] = (struct departing_host){
            .id = member->node_id, .seat = member->seat, .number = member->number};
        memcpy(out->hosts[i].address, member->address, sizeof member->address);
        out->online[i] = member->node_id == storage_identity_of(node_storage(node))->node_id;
        for (uint32_t j = 0; j < state_count; j++)
            out->online[i] |= states[j].node_id == member->node_id && states[j].here;
    }
}

struct tombstone_search {
    struct roll *roll;
    const struct removal_request *request;
    bool was_removed[META_HOSTS_MAX]; /* by name */
};

/* The member table lags behind the metadata by a moment. */
static void visit_tombstone(void *context, const struct host_tombstone *tombstone)
{
    struct tombstone_search *search = context;
    struct roll *roll = search->roll;
    for (uint32_t i = 0; i < search->request->name_count; i++)
        search->was_removed[i] |= is_named(&tombstone->host, search->request->names[i]);
    for (uint32_t i = 0; i < roll->count; i++) {
        if (roll->hosts[i].id != tombstone->host.id)
            continue;
        roll->count--;
        roll->expected--;
        roll->hosts[i] = roll->hosts[roll->count];
        roll->online[i] = roll->online[roll->count];
    }
}

static enum err resolve(const struct tombstone_search *search, struct removal_outcome *outcome)
{
    const struct roll *roll = search->roll;
    bool is_chosen[CLUSTER_HOSTS_MAX] = {0};
    for (uint32_t i = 0; i < search->request->name_count; i++) {
        struct slice name = search->request->names[i];
        uint32_t matches = 0;
        for (uint32_t j = 0; j < roll->count; j++) {
            matches += is_named(&roll->hosts[j], name);
            is_chosen[j] |= is_named(&roll->hosts[j], name);
        }
        if (matches > 1)
            return refuse_ambiguous(name, outcome->refusal);
        if (matches == 0 && !search->was_removed[i])
            return refuse(ERR_NOT_FOUND, outcome->refusal,
                          "no host is named '%.*s'; `shale admin hosts` lists them",
                          SLICE_PRINT(shown(name)));
    }
    for (uint32_t i = 0; i < roll->count; i++) {
        if (is_chosen[i])
            outcome->hosts[outcome->host_count++] = roll->hosts[i];
    }
    return OK;
}

/* --- checks --- */

static bool is_announced(const struct roll *roll, uint32_t index)
{
    return planned_stops_find(&roll->stops, roll->hosts[index].id).until_ms != 0;
}

/* Only hosts that may keep a metadata replica count. One that has yet to join is assumed to. */
static enum err check_voters(struct node *node, const struct roll *roll,
                             const struct host_removals *wanted, bool allows_lower_parity,
                             char out_text[REMOVAL_TEXT_BYTES])
{
    uint32_t eligible = roll->expected;
    uint32_t leaving = 0;
    uint32_t online = 0;
    uint32_t announced = 0; /* of those online */
    for (uint32_t i = 0; i < roll->count; i++) {
        uint32_t roles = storage_host_roles(node_storage(node), roll->hosts[i].id);
        if (!host_roles_include(roles, HOST_ROLE_META))
            eligible--;
        else if (host_removals_find(wanted, roll->hosts[i].id) != NULL)
            leaving++;
        else if (roll->online[i]) {
            online++;
            announced += is_announced(roll, i);
        }
    }
    const char *hosts = eligible == roll->expected ? "hosts" : "metadata hosts";
    uint32_t remaining = eligible - leaving;
    uint32_t voters = remaining >= 5 ? 5 : remaining >= 3 ? 3 : 1;
    uint32_t needed = remaining >= 3 ? voters : remaining;
    if (leaving == 0)
        return OK;
    if (remaining == 0)
        return refuse(ERR_INVALID, out_text, "no %s would remain; add another host first",
                      eligible == roll->expected ? "host" : "metadata host");
    if (online < needed)
        return refuse(ERR_INVALID, out_text,
                      "%u of the %u remaining %s are online, and the metadata needs %u; start "
                      "the others, or remove them in the same command",
                      online, remaining, hosts, needed);
    if (online - announced < needed)
        return refuse(ERR_INVALID, out_text,
                      "%u of the %u remaining %s have announced a stop, and the metadata needs "
                      "%u; " STOPS_REMEDY,
                      announced, remaining, hosts, needed);
    if (remaining < 3 && eligible >= 3 && !allows_lower_parity)
        return refuse(ERR_INVALID, out_text,
                      "%u of %u %s would remain, and the metadata needs 3 to tolerate a host "
                      "failure; add a host first, or pass --allow-lower-parity",
                      remaining, eligible, hosts);
    return OK;
}

/* The audit needs every key range. Repair counts unreadable blocks without them. */
static enum err ask_repair(struct io *io, struct node *node, const struct node_health *health,
                           bool *out_has_unreadable)
{
    struct storage_health repair;
    enum redundancy_state ranges = assessment_state(&health->parts.ranges);
    if ((ranges != REDUNDANCY_UNAVAILABLE && ranges != REDUNDANCY_UNKNOWN) ||
        !storage_health(io, node_storage(node), &repair))
        return FAIL(ERR_TIMEOUT, "the state of the data is unknown");
    *out_has_unreadable = repair.unreadable_blocks > 0;
    return OK;
}

static enum err check_readable(struct io *io, struct node *node, const struct roll *roll,
                               const struct host_removals *wanted,
                               char out_text[REMOVAL_TEXT_BYTES])
{
    const char *offline = NULL;
    for (uint32_t i = 0; i < roll->count; i++) {
        if (!roll->online[i] && host_removals_find(wanted, roll->hosts[i].id) != NULL)
            offline = roll->hosts[i].address;
    }
    if (offline == NULL)
        return OK;
    struct node_health health = node_health(io, node);
    bool has_unreadable = assessment_state(&health.data) == REDUNDANCY_UNAVAILABLE;
    if (assessment_state(&health.data) == REDUNDANCY_UNKNOWN)
        TRY(ask_repair(io, node, &health, &has_unreadable));
    if (!has_unreadable)
        return OK;
    return refuse(ERR_INVALID, out_text,
                  "%s is offline and some objects are unreadable; start the host. If it is gone "
                  "for good, delete the objects that `shale admin unreadable` lists and the "
                  "snapshots that keep them, or if a lock prevents that, replace the host",
                  offline);
}

static enum err check_no_hold(struct io *io, struct node *node, char out_text[REMOVAL_TEXT_BYTES])
{
    struct meta_recovery recovery;
    TRY(meta_recovery_find(io, node_meta_client(node), &recovery));
    if (!recovery.holds)
        return OK;
    return refuse(ERR_INVALID, out_text,
                  "data from before a recovery is being held, and a removal would not move it; "
                  "save what you need, then run `shale admin recovery accept`");
}

static enum err check_storage(struct io *io, struct node *node, bool allows_lower_parity,
                              const struct host_removals *current, struct removal_outcome *outcome)
{
    struct storage_change change = {.allows_lower_parity = allows_lower_parity};
    for (uint32_t i = 0; i < outcome->host_count; i++) {
        if (host_removals_find(current, outcome->hosts[i].id) == NULL)
            change.removed_hosts[change.removed_count++] = outcome->hosts[i].id;
    }
    TRY(storage_estimate(io, node_storage(node), &change, &outcome->estimate));
    outcome->has_estimate = true;
    if (outcome->estimate.verdict == ESTIMATE_OK || change.removed_count == 0)
        return OK;
    return refuse(ERR_INVALID, outcome->refusal, "%s", outcome->estimate.refusal);
}

/* I321: the stops were granted for the parity that the data has now. */
static enum err check_parity_for_stops(const struct roll *roll, const struct host_removals *wanted,
                                       struct removal_outcome *outcome)
{
    int32_t tolerated = outcome->estimate.after.tolerates.hosts;
    int32_t announced = 0;
    for (uint32_t i = 0; i < roll->count; i++)
        announced += is_announced(roll, i) && host_removals_find(wanted, roll->hosts[i].id) == NULL;
    if (announced <= tolerated || tolerated >= outcome->estimate.before.tolerates.hosts)
        return OK;
    return refuse(ERR_INVALID, outcome->refusal,
                  "%d of the remaining hosts have announced a stop, and the data would tolerate "
                  "%d; " STOPS_REMEDY,
                  announced, tolerated);
}

/* --- beginning --- */

static enum err add_leaving(struct host_removals *removals, const struct departing_host *host,
                            bool lowers_parity, char out_text[REMOVAL_TEXT_BYTES])
{
    /* The operator consents to the outcome, which includes the hosts that are already leaving. */
    for (uint32_t i = 0; i < removals->count; i++)
        removals->of[i].lowers_parity |= lowers_parity;
    if (host_removals_find(removals, host->id) != NULL)
        return OK;
    if (removals->count == META_LEAVING_MAX)
        return refuse(ERR_INVALID, out_text, "at most %d hosts can leave at once; name fewer",
                      META_LEAVING_MAX);
    removals->of[removals->count++] =
        (struct leaving_host){.host = *host, .lowers_parity = lowers_parity};
    return OK;
}

struct attempt {
    struct host_removals current, wanted;
    struct roll roll;
    struct planned_stops later_stops;
};

/* I321: removals and stops are different rows, so each side reads the other's again after its own
 * commit. At least one of them then sees the other, and withdraws. */
static enum err commit_removal(struct io *io, struct node *node, struct attempt *attempt)
{
    struct meta_client *meta = node_meta_client(node);
    TRY(meta_removals_replace(io, meta, &attempt->current, &attempt->wanted));
    TRY(node_list_stops(io, node, &attempt->later_stops));
    bool is_overtaken = false;
    for (uint32_t i = 0; i < attempt->roll.count; i++)
        is_overtaken |=
            !is_announced(&attempt->roll, i) &&
            planned_stops_find(&attempt->later_stops, attempt->roll.hosts[i].id).until_ms != 0;
    if (!is_overtaken)
        return OK;
    attempt->wanted.generation++;
    TRY(meta_removals_replace(io, meta, &attempt->wanted, &attempt->current));
    return ERR_PRECONDITION;
}

/* The checks read the cluster after `current`, and the commit requires that `current` is unchanged.
 * So of two concurrent removals, the second is checked again together with the first. */
static enum err try_removal(struct io *io, struct node *node, const struct removal_request *request,
                            struct attempt *attempt, struct removal_outcome *outcome)
{
    struct meta_client *meta = node_meta_client(node);
    bool lowers = request->allows_lower_parity;
    struct tombstone_search search = {.roll = &attempt->roll, .request = request};
    memset(outcome, 0, sizeof *outcome);
    TRY(meta_removals_find(io, meta, &attempt->current));
    TRY(node_list_stops(io, node, &attempt->roll.stops));
    list_members(node, &attempt->roll);
    TRY(meta_tombstones_visit(io, meta, visit_tombstone, &search));
    TRY(resolve(&search, outcome));
    if (outcome->host_count == 0)
        return OK;
    attempt->wanted = attempt->current;
    for (uint32_t i = 0; i < outcome->host_count; i++)
        TRY(add_leaving(&attempt->wanted, &outcome->hosts[i], lowers, outcome->refusal));
    if (attempt->wanted.count > attempt->current.count) {
        TRY(check_voters(node, &attempt->roll, &attempt->wanted, lowers, outcome->refusal));
        TRY(check_no_hold(io, node, outcome->refusal));
        TRY(check_readable(io, node, &attempt->roll, &attempt->wanted, outcome->refusal));
    }
    TRY(check_storage(io, node, lowers, &attempt->current, outcome));
    TRY(check_parity_for_stops(&attempt->roll, &attempt->wanted, outcome));
    return request->dry_run ? OK : commit_removal(io, node, attempt);
}

enum err node_remove_hosts(struct io *io, struct node *node, const struct removal_request *request,
                           struct removal_outcome *out_outcome)
{
    memset(out_outcome, 0, sizeof *out_outcome);
    if (node_cluster(node) == NULL)
        return refuse(ERR_INVALID, out_outcome->refusal, "this server is not part of a cluster");
    AUTO_FREE struct attempt *attempt = mem_new(struct attempt);
    enum err err = ERR_PRECONDITION;
    for (unsigned i = 0; i < TRIES_MAX && err == ERR_PRECONDITION; i++)
        err = try_removal(io, node, request, attempt, out_outcome);
    for (uint32_t i = 0; err == OK && !request->dry_run && i < out_outcome->host_count; i++)
        log_info("node: removing a host from the cluster host=%s", out_outcome->hosts[i].address);
    return err == ERR_PRECONDITION ? ERR_BUSY : err;
}

/* --- cancelling --- */

static enum err try_cancel(struct io *io, struct meta_client *meta, struct slice name,
                           struct attempt *attempt, char out_text[REMOVAL_TEXT_BYTES])
{
    const struct host_removals *current = &attempt->current;
    struct host_removals *wanted = &attempt->wanted;
    const struct leaving_host *found = NULL;
    TRY(meta_removals_find(io, meta, &attempt->current));
    for (uint32_t i = 0; i < current->count; i++) {
        if (!is_named(&current->of[i].host, name))
            continue;
        if (found != NULL)
            return refuse_ambiguous(name, out_text);
        found = &current->of[i];
    }
    if (found == NULL)
        return refuse(ERR_NOT_FOUND, out_text,
                      "no host named '%.*s' is being removed; see `shale admin hosts`",
                      SLICE_PRINT(shown(name)));
    if (found->stopping)
        return refuse(ERR_INVALID, out_text,
                      "%s is already drained and stopping; add it again once it has been removed",
                      found->host.address);
    *wanted = *current;
    wanted->of[found - current->of] = current->of[--wanted->count];
    TRY(meta_removals_replace(io, meta, current, wanted));
    log_info("node: cancelled the removal of a host host=%s", found->host.address);
    return OK;
}

enum err node_cancel_removal(struct io *io, struct node *node, struct slice name,
                             char out_refusal[REMOVAL_TEXT_BYTES])
{
    AUTO_FREE struct attempt *attempt = mem_new(struct attempt);
    enum err err = ERR_PRECONDITION;
    out_refusal[0] = '\0';
    for (unsigned i = 0; i < TRIES_MAX && err == ERR_PRECONDITION; i++)
        err = try_cancel(io, node_meta_client(node), name, attempt, out_refusal);
    return err == ERR_PRECONDITION ? ERR_BUSY : err;
}
