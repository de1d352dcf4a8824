/* See oracle.h. */
#include "oracle.h"

#include "base/mem.h"

/* --- promise 1 --- */

/* The item's first deletion from change `from` on, or 0. */
static unsigned next_deletion(const struct history *history, const struct item *item, unsigned from)
{
    for (unsigned i = from; i <= item->last; i++) {
        if (history->changes[i].item == item && history->changes[i].bytes == 0)
            return i;
    }
    return 0;
}

/* A log has no gaps, so a replica has all that was acknowledged before its newest version. */
static unsigned state_in(const struct history *history, const struct found_replica *replica,
                         const struct item *item)
{
    unsigned horizon = history->last;
    while (horizon > 0 && !replica->has_version[horizon])
        horizon--;
    unsigned state = history_state_at(history, item, horizon);
    unsigned deletion = next_deletion(history, item, state);
    bool is_deleted =
        state != 0 && !replica->has_version[state] && history->changes[deletion].is_acknowledged;
    return is_deleted ? deletion : state;
}

static unsigned newest_surviving_state(const struct run *run, const struct item *item)
{
    if (item->last > run->history.before_disaster)
        return item->last;
    unsigned newest = history_state_at(&run->history, item, run->history.backed_up);
    for (unsigned i = 0; i < run->evidence.replica_count; i++) {
        const struct found_replica *replica = &run->evidence.replicas[i];
        if (!evidence_survives(replica) || !evidence_covers(replica, item))
            continue;
        unsigned state = state_in(&run->history, replica, item);
        newest = state > newest ? state : newest;
    }
    return newest;
}

static const struct seen_version *find_item(const struct run *run, const struct client_view *view,
                                            const struct item *item)
{
    for (unsigned i = 0; i < view->count; i++) {
        const struct seen_version *seen = &view->versions[i];
        if (!seen->is_rescued && run->history.changes[seen->change].item == item)
            return seen;
    }
    return NULL;
}

static void check_item(struct run *run, const struct client_view *view, const struct item *item)
{
    const struct history *history = &run->history;
    const struct seen_version *seen = find_item(run, view, item);
    unsigned floor = newest_surviving_state(run, item);
    unsigned state = seen != NULL ? seen->change : next_deletion(history, item, floor);
    if (state < floor)
        run_fail(run, "promise 1: %s/%s is at change %u, but %u has survived%s", item->bucket->name,
                 item->key, state, floor,
                 view->has_bucket[item->bucket - history->buckets] ? "" : "; its bucket is gone");
    if (seen != NULL && state == item->last && seen->status != 200 &&
        !evidence_is_beyond_parity(run, state))
        run_fail(run, "promise 1: %s/%s of change %u gives %u, although enough drives survive",
                 item->bucket->name, item->key, state, seen->status);
}

void oracle_check_recovered(struct run *run, const struct client_view *view)
{
    const struct history *history = &run->history;
    const struct found_replica *root = evidence_newest(run, META_ROOT_GROUP, true);
    for (unsigned i = 0; i < history->bucket_count; i++) {
        bool survives = (root != NULL && root->has_bucket[i]) ||
                        history->buckets[i].created_after < history->backed_up;
        if (survives && !view->has_bucket[i])
            run_fail(run, "promise 1: the bucket %s is gone", history->buckets[i].name);
    }
    for (unsigned i = 0; i < history->item_count; i++)
        check_item(run, view, &history->items[i]);
}

/* --- promise 2 --- */

void oracle_find_served(const struct run *run, bool out_is_served[CHANGES_MAX])
{
    for (unsigned i = 0; i < run->history.item_count; i++) {
        out_is_served[i] = false;
        for (unsigned j = 0; j < run->evidence.replica_count; j++) {
            const struct found_replica *replica = &run->evidence.replicas[j];
            out_is_served[i] |= replica == evidence_newest(run, replica->group, false) &&
                                evidence_covers(replica, &run->history.items[i]) &&
                                evidence_has_majority(run, replica->group);
        }
    }
}

void oracle_check_other_ranges(struct run *run, const bool is_served[CHANGES_MAX])
{
    const struct history *history = &run->history;
    struct client_view *view = mem_new(struct client_view);
    for (unsigned i = 0; i < history->item_count; i++) {
        struct item *item = &run->history.items[i];
        if (is_served[i] && run_draw(run, 8) == 0 && !history_change(run, item))
            run_fail(run, "promise 2: %s/%s cannot be changed while another range is down",
                     item->bucket->name, item->key);
        const struct client_change *last = &history->changes[item->last];
        if (is_served[i] && last->is_acknowledged && last->bytes > 0)
            client_view_add(view, item);
    }
    client_view_read(run, view);
    for (unsigned i = 0; i < view->count; i++) {
        const struct seen_version *seen = &view->versions[i];
        if (seen->status != 200)
            run_fail(run, "promise 2: %s/%s of change %u gives %u while another range is down",
                     seen->bucket, seen->key, seen->change, seen->status);
    }
    run->totals[TOTAL_SERVED] += view->count;
    mem_free(view);
}

/* --- promise 3 --- */

static bool has_text(const json_t *object, const char *name, const char *text)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL && strcmp(value, text) == 0;
}

/* As `shale admin unreadable`. */
static json_t *list_unreadable(struct run *run)
{
    json_t *objects = json_array();
    char *target = mem_format("/affected?state=unavailable");
    while (target != NULL) {
        AUTO_VALUE(admin_response) page = run_admin(run, "GET", target);
        const char *marker = json_string_value(json_object_get(page.body, "marker"));
        (void)json_array_extend(objects,
                                json_object_get(page.body, "objects")); /* none on an error */
        mem_free(target);
        target =
            marker != NULL ? mem_format("/affected?state=unavailable&marker=%s", marker) : NULL;
    }
    return objects;
}

static bool is_among(const json_t *objects, const struct seen_version *seen)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i);
        if (has_text(object, "bucket", seen->bucket) && has_text(object, "key", seen->key) &&
            has_text(object, "version_id", seen->version))
            return true;
    }
    return false;
}

static bool status_reports_loss(struct run *run)
{
    AUTO_VALUE(admin_response) status = run_admin(run, "GET", "/cluster");
    const json_t *data = json_object_get(json_object_get(status.body, "redundancy"), "data");
    return has_text(data, "state", "unavailable") || has_text(data, "state", "unknown");
}

void oracle_check_reported(struct run *run, const struct client_view *view)
{
    json_t *unreadable = list_unreadable(run);
    bool is_in_status = status_reports_loss(run);
    for (unsigned i = 0; i < view->count; i++) {
        const struct seen_version *seen = &view->versions[i];
        if (seen->status != 200 && !(is_in_status && is_among(unreadable, seen)))
            run_fail(run, "promise 3: %s/%s of change %u gives %u, but %s does not report it",
                     seen->bucket, seen->key, seen->change, seen->status,
                     is_among(unreadable, seen) ? "status" : "unreadable");
    }
    json_decref(unreadable);
}

/* --- promise 4 --- */

static bool is_readable(const struct client_view *view, unsigned change, bool is_rescued)
{
    const struct seen_version *seen = client_view_find(view, change, is_rescued);
    return seen != NULL && seen->status == 200;
}

void oracle_check_accepted(struct run *run, const struct client_view *before,
                           const struct shard_list *shards_before, const struct client_view *after)
{
    AUTO_VALUE(shard_list) shards = shard_list_read(run, UINT32_MAX);
    for (unsigned i = 0; i < before->count; i++) {
        const struct seen_version *seen = &before->versions[i];
        bool is_replaced =
            !seen->is_rescued && run->history.changes[seen->change].item->last > before->last;
        if (is_replaced || is_readable(after, seen->change, seen->is_rescued))
            continue;
        if (seen->status == 200 && run->has_accepted)
            run_fail(run, "promise 4: %s/%s of change %u was readable before accept", seen->bucket,
                     seen->key, seen->change);
        if (evidence_can_restore(run, shards_before, seen->change) &&
            !evidence_can_restore(run, &shards, seen->change) &&
            !is_readable(after, seen->change, true))
            run_fail(run, "promise 4: the shards that could restore %s/%s of change %u are gone",
                     seen->bucket, seen->key, seen->change);
    }
}

void oracle_check_restarted(struct run *run, const struct client_view *before,
                            const struct client_view *after)
{
    for (unsigned i = 0; i < before->count; i++) {
        const struct seen_version *seen = &before->versions[i];
        if (seen->status == 200 && !is_readable(after, seen->change, seen->is_rescued))
            run_fail(run, "%s/%s of change %u was readable before the restart", seen->bucket,
                     seen->key, seen->change);
    }
}
