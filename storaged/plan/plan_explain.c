/* Tells an operator why work cannot start, and what it needs. See plan.h. */
#include "planner.h"

#include <inttypes.h>
#include <stdio.h>

const char *explain_size(double bytes, char out_text[PLANNER_TEXT_BYTES])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    unsigned unit = 0;
    for (; bytes >= 1024 && unit + 1 < sizeof units / sizeof units[0]; unit++)
        bytes /= 1024;
    (void)snprintf(out_text, PLANNER_TEXT_BYTES, "%.*f %s", unit > 0, bytes, /* it fits */
                   units[unit]);
    return out_text;
}

static const char *action_of(enum work_reason reason)
{
    static const char *const actions[WORK_REASONS] = {
        [WORK_REBUILD] = "rebuild", [WORK_TOLERANCE] = "re-encode", [WORK_SPREAD] = "relocate",
        [WORK_DRAIN] = "evacuate",  [WORK_PROFILE] = "re-encode",   [WORK_BALANCE] = "move"};
    return actions[reason];
}

static const char *plural(uint32_t count)
{
    return count == 1 ? "" : "s";
}

static void explain_cause(const struct plan_obstacle *obstacle, char *out, size_t bytes)
{
    unsigned k = obstacle->profile.data_shards;
    unsigned m = obstacle->profile.parity_shards;
    char size[PLANNER_TEXT_BYTES];
    /* Every text fits. */
    if (obstacle->kind == OBSTACLE_UNREADABLE)
        (void)snprintf(out, bytes,
                       "fewer than %u of its %u drives are online; bring back %u more (shale admin "
                       "drives)",
                       k, k + m, obstacle->drives);
    else if (obstacle->kind == OBSTACLE_STRANDED)
        (void)snprintf(out, bytes,
                       "it holds blocks that could not be read; if no drive can come back, upload "
                       "again or delete the objects that shale admin unreadable and shale admin "
                       "affected list, and delete the snapshots that keep them");
    else if (obstacle->fast &&
             (obstacle->kind == OBSTACLE_NARROWER || obstacle->kind == OBSTACLE_DRIVES))
        (void)snprintf(out, bytes,
                       "its profile needs %u online fast drives in enough failure domains; replace "
                       "or add fast drives, or give its class a narrower profile or the ordinary "
                       "drives (shale admin classes set)",
                       obstacle->drives);
    else if (obstacle->kind == OBSTACLE_NARROWER)
        (void)snprintf(out, bytes,
                       "its profile needs %u suitable drives, and too few are online; bring back, "
                       "replace or add drives, or re-encode with `shale admin redundancy set "
                       "%u+%u`",
                       obstacle->drives, k, m);
    else if (obstacle->kind == OBSTACLE_HOST)
        (void)snprintf(out, bytes,
                       "a host is offline, and the others have too few drives to take its shards; "
                       "start that host; if it is gone for good, see docs/operate/clusters.md");
    else if (obstacle->kind == OBSTACLE_DRIVES)
        (void)snprintf(out, bytes,
                       "%u+%u needs %u online drives in enough failure domains; bring back offline "
                       "drives, or add drives or hosts",
                       k, m, obstacle->drives);
    else
        (void)snprintf(out, bytes,
                       "%u+%u needs %s above the reserve on %u drive%s, and %u %s that much%s%s%s; "
                       "delete objects, free space or add drives",
                       k, m, explain_size((double)obstacle->room_bytes, size), obstacle->drives,
                       plural(obstacle->drives), obstacle->drives_with_room,
                       obstacle->drives_with_room == 1 ? "has" : "have",
                       obstacle->drives_with_room >= obstacle->drives
                           ? ", but in too few failure domains"
                           : "",
                       obstacle->fullest[0] != '\0' ? "; the fullest is " : "", obstacle->fullest);
}

void plan_explain(const struct plan_obstacle *obstacle, char out_text[BACKLOG_TEXT_BYTES])
{
    out_text[0] = '\0';
    if (obstacle->kind == OBSTACLE_NONE)
        return;
    if (obstacle->kind == OBSTACLE_DEGRADED) {
        (void)snprintf(out_text, BACKLOG_TEXT_BYTES, /* it fits */
                       "cannot balance the drives: some data is degraded; bring back "
                       "the offline drives (shale admin drives)");
        return;
    }
    if (obstacle->kind == OBSTACLE_SATURATED) {
        (void)snprintf(out_text, BACKLOG_TEXT_BYTES, /* it fits */
                       "cannot balance the drives: the data would go to a saturated host or a slow "
                       "drive (shale admin status); balancing continues when it recovers");
        return;
    }
    if (obstacle->kind == OBSTACLE_RANGE) {
        (void)snprintf(
            out_text, BACKLOG_TEXT_BYTES, /* it fits */
            "cannot re-encode or balance the remaining data: a key range is unavailable, so sizes "
            "are unknown and deleted data cannot be told from live data; see shale admin ranges");
        return;
    }
    if (obstacle->kind == OBSTACLE_PACKS) {
        (void)snprintf(out_text, BACKLOG_TEXT_BYTES, /* it fits */
                       "cannot move packs of small objects out of a class that tolerates less than "
                       "STANDARD; remove --pack never, resume the rebalance, or see the log");
        return;
    }
    if (obstacle->kind == OBSTACLE_HELD) {
        (void)snprintf(out_text, BACKLOG_TEXT_BYTES, /* it fits */
                       "cannot move data: no space is freed until the recovery of the metadata is "
                       "accepted; see shale admin recovery, then run shale admin recovery accept");
        return;
    }
    const char *tier = obstacle->fast ? " to the fast drives" : " to the ordinary drives";
    int used = snprintf(out_text, BACKLOG_TEXT_BYTES, "cannot %s placement group %" PRIu64 "%s: ",
                        obstacle->changes_tier ? "move" : action_of(obstacle->reason),
                        obstacle->volume, obstacle->changes_tier ? tier : "");
    explain_cause(obstacle, out_text + used, BACKLOG_TEXT_BYTES - (size_t)used);
}
