/* See timeouts.h. */
#include "timeouts.h"

#include "base/log.h"
#include "drives.h"
#include "gone.h"
#include "hosts.h"
#include "meta/planned_stops.h"
#include "repair.h"
#include <inttypes.h>

enum {
    OUT_S = 600,         /* an absent drive counts as lost after this */
    OUT_NO_SPARE_S = 60, /* when the next loss would lose data */
    OUT_REPLACED_S = 5,  /* when another host has the place of its host */
};

static struct absence *note_absence(struct io *io, struct repair *repair, const struct drive_id *id)
{
    for (uint32_t i = 0; i < repair->absence_count; i++) {
        if (drive_id_equal(&repair->absences[i].id, id))
            return &repair->absences[i];
    }
    if (repair->absence_count == sizeof repair->absences / sizeof repair->absences[0])
        return NULL;
    struct absence *absence = &repair->absences[repair->absence_count++];
    *absence = (struct absence){.id = *id, .since_ns = io_now_ns(io)};
    return absence;
}

static void forget_absences(struct repair *repair)
{
    for (uint32_t i = 0; i < repair->absence_count;) {
        bool seen = repair->absences[i].seen;
        repair->absences[i].seen = false;
        if (!seen)
            repair->absences[i] = repair->absences[--repair->absence_count];
        else
            i++;
    }
}

/* A host that comes back empty is another member in the place of the first one. */
static bool is_replaced(struct io *io, const struct storage *storage, uint64_t host)
{
    return storage->peers.find != NULL && host != storage->identity.node_id &&
           storage->peers.find(io, storage->peers.context, host) == NULL;
}

static bool has_online_drive(const struct snapshot *snapshot, uint64_t host)
{
    for (uint32_t i = 0; i < snapshot->records->count; i++) {
        if (snapshot->records->drives[i].node_id == host && snapshot->drives[i].online)
            return true;
    }
    return false;
}

/* The hosts that are offline as announced (I322). A drive that fails on a running host is not. */
static enum err find_excused(struct io *io, struct storage *storage,
                             const struct snapshot *snapshot, struct planned_stops *out_excused)
{
    if (storage->peers.find == NULL)
        return OK;
    TRY(meta_planned_stops_find(io, storage->meta, out_excused));
    for (uint32_t i = out_excused->count; i > 0; i--) {
        struct planned_stop stop = out_excused->of[i - 1];
        if (!planned_stop_is_announced(stop, io_wall_ms(io)) ||
            has_online_drive(snapshot, stop.host) || is_replaced(io, storage, stop.host))
            out_excused->of[i - 1] = out_excused->of[--out_excused->count];
    }
    return OK;
}

/* The operator has emptied it and taken it out. While its whole host is offline, that is not known:
 * the drive may return, and must then still be draining. */
static bool is_removed(const struct snapshot *snapshot, const struct drive_record *record,
                       struct plan_absence effect)
{
    return record->standing == DRIVE_DRAINING && !effect.is_named &&
           has_online_drive(snapshot, record->node_id);
}

static enum err time_out_drive(struct io *io, struct storage *storage,
                               const struct snapshot *snapshot, const struct drive_record *record,
                               struct plan_absence effect, bool is_excused, bool *out_changed)
{
    const struct storage_options *options = &storage->options;
    if (record->standing == DRIVE_LOST)
        return OK;
    struct absence *absence = note_absence(io, storage->repair, &record->id);
    if (absence == NULL)
        return OK;
    absence->seen = true;
    uint64_t out_s = options->out_s > 0 ? options->out_s : OUT_S;
    if (effect.no_spare)
        out_s = options->out_no_spare_s > 0 ? options->out_no_spare_s : OUT_NO_SPARE_S;
    bool was_replaced = is_replaced(io, storage, record->node_id);
    if (was_replaced)
        out_s = OUT_REPLACED_S;
    else if (!effect.can_move || is_excused)
        return OK;
    if (io_now_ns(io) - absence->since_ns < out_s * IO_NS_PER_S)
        return OK;
    /* Its scan reads less than a rebuild of its shards would. */
    if (has_online_drive(snapshot, record->node_id) &&
        gone_prospect(io, storage, record) == DRIVE_IS_INDEXING) {
        absence->seen = false; /* the wait begins again */
        return OK;
    }
    /* No start of that host will close its leases, under which orphans would stay (L4). */
    if (was_replaced)
        TRY(meta_lease_close_stale(io, storage->meta, record->node_id, 0));
    TRY(meta_drive_set_standing(io, storage->meta, &record->id, DRIVE_LOST));
    log_warn("repair: a drive has been offline for %" PRIu64
             " s, rebuilding its data on other drives drive=%02x%02x%02x%02x...",
             (io_now_ns(io) - absence->since_ns) / IO_NS_PER_S, record->id.bytes[0],
             record->id.bytes[1], record->id.bytes[2], record->id.bytes[3]);
    /* If its host returns, the drive is in service again before it is seen online here. */
    absence->seen = false;
    *out_changed = true;
    return OK;
}

/* No slot names it, so its loss costs nothing any more. An emptied one is forgotten; one that
 * is away may come back. */
static enum err let_go(struct io *io, struct storage *storage, const struct drive_id *id, bool own)
{
    if (own && !repair_drive_is_gone(storage, id))
        return drives_vacate(io, storage, id);
    enum err err = meta_drive_forget(io, storage->meta, id);
    if (err == ERR_NOT_EMPTY)
        return OK; /* it was named meanwhile */
    TRY(err);
    return own ? drives_forget(io, storage, id) : OK;
}

static bool are_few_offline(struct hosts_count hosts)
{
    uint32_t offline = hosts.known - hosts.here;
    return offline <= 1 || offline <= hosts.known / 4;
}

/* Whoever does not reach the others may be the one that is cut off: more than one host, or a
 * quarter of them, is never given up by itself. Meta hosts must not dilute that quarter.
 * An announced stop is no sign of a partition. */
static bool may_give_up_hosts(const struct storage *storage, const struct planned_stops *excused)
{
    struct hosts_count all = hosts_count(storage), storing = hosts_count_storage(storage);
    uint64_t others[META_HOSTS_MAX];
    for (uint32_t i = excused->count > 0 ? hosts_list_others(storage, others) : 0; i > 0; i--) {
        if (planned_stops_find(excused, others[i - 1]).until_ms == 0)
            continue;
        all.here += all.here < all.known;
        storing.here +=
            storing.here < storing.known &&
            host_roles_include(storage_host_roles(storage, others[i - 1]), HOST_ROLE_STORAGE);
    }
    return are_few_offline(all) && are_few_offline(storing);
}

/* Lost in the metadata once away for long; out of the tables of the node when nothing names it. */
enum err time_out(struct io *io, struct storage *storage, const struct snapshot *snapshot,
                  bool *out_changed)
{
    *out_changed = false;
    struct plan_absence effects[PLAN_DRIVES_MAX];
    struct planned_stops excused = {0};
    bool knows_effects = false, knows_excused = false;
    for (uint32_t i = 0; i < snapshot->records->count; i++) {
        const struct drive_record *record = &snapshot->records->drives[i];
        bool own = record->node_id == storage->identity.node_id;
        if (snapshot->drives[i].online || target_is_ok(targets_find(storage, &record->id)))
            continue;
        if (!knows_excused)
            TRY(find_excused(io, storage, snapshot, &excused));
        knows_excused = true;
        if (!own && !may_give_up_hosts(storage, &excused) &&
            !is_replaced(io, storage, record->node_id))
            continue;
        if (!knows_effects)
            plan_absences(&snapshot->cluster, effects);
        knows_effects = true;
        if (is_removed(snapshot, record, effects[i])) {
            TRY(meta_drive_set_standing(io, storage->meta, &record->id, DRIVE_LOST));
            log_info("repair: a drained drive was removed drive=%02x%02x%02x%02x...",
                     record->id.bytes[0], record->id.bytes[1], record->id.bytes[2],
                     record->id.bytes[3]);
            *out_changed = true;
            continue;
        }
        bool is_excused = planned_stops_find(&excused, record->node_id).until_ms != 0;
        TRY(time_out_drive(io, storage, snapshot, record, effects[i], is_excused, out_changed));
        if (record->standing != DRIVE_LOST || effects[i].is_named)
            continue;
        /* The host may be replaced later, when no drive is left to name it. */
        if (!own && !has_online_drive(snapshot, record->node_id))
            TRY(meta_lease_close_stale(io, storage->meta, record->node_id, 0));
        TRY(let_go(io, storage, &record->id, own));
    }
    forget_absences(storage->repair);
    return OK;
}
