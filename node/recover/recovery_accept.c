/* recovery_accept; see node/recovery_check.h. */
#include "node/recovery_check.h"

#include "base/host_role.h"
#include "base/mem.h"
#include "checker.h"
#include "lost_found_task.h"
#include "meta/recovery.h"
#include "meta/settings.h"
#include "node/catalog_merge.h"
#include "runtime/deadline.h"
#include "storaged/drive_records.h"

#include <inttypes.h>

enum {
    POLL_MS = 200,
    CALL_S = 10,
    GRACE_S = 3, /* before a refusal, for hosts and key ranges that are just starting */
};

/* Takes `text`. */
static enum err object(enum err err, char **out_objection, char *text)
{
    *out_objection = text;
    return err;
}

static enum err await_work(char **out_objection, const char *work)
{
    return object(
        ERR_BUSY, out_objection,
        mem_format("%s has not finished; follow it with `shale admin recovery`, and try again",
                   work));
}

/* ERR_STALE: the operator must act. ERR_BUSY: waiting may help. */
static enum err find_objection(struct io *io, struct node *node, char **out_objection)
{
    enum recovery_check_state state = RECOVERY_CHECK_PENDING;
    struct check_record check;
    struct catalog_merge_status merge;
    struct lost_found_status rescue;
    uint32_t down_count = 0;
    TRY(checker_count_down_ranges(io, node, &down_count));
    if (down_count > 0)
        return object(
            ERR_STALE, out_objection,
            mem_format("a key range is unavailable, so its objects cannot be checked; bring "
                       "back the ranges that `shale admin ranges` shows as unavailable, or "
                       "run `shale recover`"));
    TRY(catalog_merge_find(io, node, &merge));
    if (merge.pending_host != 0)
        return await_work(out_objection, "the merge of the hosts' catalogs");
    TRY(lost_found_find(io, node, &rescue));
    TRY(checker_find(io, node, &state, &check));
    if (state != RECOVERY_CHECK_DONE || check.unknown_ranges > 0)
        return await_work(out_objection, "the check of all objects");
    if (check.restorable > 0)
        return object(
            ERR_STALE, out_objection,
            mem_format("held data or an offline host could restore %" PRIu64
                       " unreadable object version%s, such as %s; start all hosts with their "
                       "drives and master keys, or stop the hosts, save the objects that `shale "
                       "admin unreadable` lists with `shale extract`, and then overwrite or delete "
                       "them and delete the snapshots that keep them; if a lock prevents that, "
                       "give them up with `shale admin recovery accept force`",
                       check.restorable, check.restorable == 1 ? "" : "s", check.names));
    if (rescue.is_pending)
        return await_work(out_objection, "the search for lost objects");
    if (rescue.no_space > 0) /* if space was freed since, the next retry may succeed */
        return object(
            storage_has_headroom(node_storage(node), 0) ? ERR_BUSY : ERR_STALE, out_objection,
            mem_format("%" PRIu64 " lost objects could not be written to the lost-and-found "
                       "bucket; free space or add drives or hosts, or give the objects "
                       "up with `shale admin recovery accept force`",
                       rescue.no_space));
    return OK;
}

/* The record is read first, so the commit fails if a recovery or a superseded replica has come
 * after what was examined (I125). */
static enum err attempt(struct io *io, struct node *node, bool force,
                        struct absent_hosts *out_absent, char **out_objection)
{
    struct meta_client *meta = node_meta_client(node);
    struct meta_recovery record;
    AUTO(setting_page) newer = NULL;
    TRY(meta_recovery_find(io, meta, &record));
    TRY(meta_setting_list(io, meta, SETTING_NEWER_CATALOG, 0, &newer));
    if (record.holds)
        TRY(force ? checker_keep_due(io, node) : find_objection(io, node, out_objection));
    if (record.holds) /* otherwise an earlier attempt may have lifted it */
        TRY(lost_found_absent_hosts(io, node, HOST_ROLE_META, out_absent));
    if (record.holds)
        TRY(lost_found_note_acceptance(io, node));
    out_absent->was_held |= record.holds;
    TRY(meta_recovery_accept(io, meta, &record));
    for (uint32_t i = 0; i < newer->count; i++)
        TRY(meta_setting_put(io, meta, SETTING_NEWER_CATALOG, newer->settings[i].id, NULL,
                             slice_of(NULL, 0)));
    return OK;
}

/* The time for a refusal or a failure to pass counts from the last attempt that only had to wait:
 * an election during the check must not end the command. */
enum err recovery_accept(struct io *io, struct node *node, bool force,
                         struct absent_hosts *out_absent, char **out_objection)
{
    uint64_t begun_ns = io_now_ns(io);
    uint64_t waited_ns = begun_ns;
    *out_absent = (struct absent_hosts){0};
    for (;;) {
        AUTO_STRING objection = NULL;
        enum err err = WITH_DETACHED_TIMEOUT(io, CALL_S * IO_NS_PER_S,
                                             attempt(io, node, force, out_absent, &objection));
        if (err == OK)
            return OK;
        uint64_t now_ns = io_now_ns(io);
        if (err == ERR_BUSY || err == ERR_PRECONDITION)
            waited_ns = now_ns;
        if (now_ns - waited_ns < (err == ERR_STALE ? GRACE_S : CALL_S) * IO_NS_PER_S &&
            now_ns - begun_ns < RECOVERY_ACCEPT_WAIT_S * IO_NS_PER_S &&
            io_sleep_ms(io, POLL_MS) == OK)
            continue;
        if (objection != NULL)
            return object(ERR_STALE, out_objection, TAKE(objection));
        return err == ERR_STALE || err == ERR_PRECONDITION ? ERR_BUSY : err;
    }
}
