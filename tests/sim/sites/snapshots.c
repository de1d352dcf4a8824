/* See snapshots.h. */
#include "snapshots.h"

#include "base/mem.h"
#include "inventory.h"
#include "meta/bucket_snapshots.h"
#include "run.h"
#include "s3_calls.h"

#include <stdio.h>

enum { PAUSE_MS_MAX = 15000, POLL_MS = 500 };

/* --- contents --- */

static struct snapshot_key read_key(struct io *io, struct sim_site *site,
                                    const struct snapshot *snapshot, unsigned key)
{
    struct snapshot_alias alias =
        snapshot_alias_of(SLICE_LITERAL(BUCKET), slice_of_text(snapshot->name));
    AUTO_STRING target = mem_format("/%s/key%u", alias.text, key);
    AUTO_STRING tagging = mem_format("%s?tagging", target);
    AUTO_VALUE(response) response = {0};
    s3_insist(io, site, (struct request){.method = "GET", .target = target}, &response);
    if (slice_equal_text(element_of(response_body(&response), "Code"), "NoSuchKey"))
        return (struct snapshot_key){0};
    struct version *version = inventory_identify(site, &response);
    if (version == NULL || version->key != key)
        run_fail(site->run, "P8: GET %s at %s gives %u", target, site->name, response.status);
    s3_insist(io, site, (struct request){.method = "GET", .target = tagging}, &response);
    return (struct snapshot_key){version->number,
                                 number_of(element_of(response_body(&response), "Value"))};
}

static bool is_hidden(struct sim_site *site, const struct snapshot *snapshot,
                      const struct version *version, unsigned key)
{
    struct version_history *history = &site->run->history;
    for (unsigned i = 0; i < history->version_count; i++) {
        const struct version *other = &history->versions[i];
        uint64_t seen_ms = other->seen_ms[site->number];
        if (other->key == key && seen_ms != 0 && seen_ms < snapshot->begun_ms &&
            !history_may_have(history, other, CHANGE_DELETE, BOTH_SITES) &&
            (version == NULL || oracle_precedes(site->run, version->creation, other->creation)))
            return true;
    }
    return false;
}

static bool may_be_current(struct sim_site *site, const struct snapshot *snapshot,
                           const struct version *version)
{
    return version->creation->outcome != OUTCOME_REFUSED &&
           version->creation->begun_ms <= snapshot->ended_ms &&
           !oracle_is_gone(site, version, snapshot->begun_ms) &&
           !is_hidden(site, snapshot, version, version->key);
}

static void check_key(struct sim_site *site, const struct snapshot *snapshot, unsigned key)
{
    struct version_history *history = &site->run->history;
    unsigned number = snapshot->keys[key].number;
    if (number != 0 && !may_be_current(site, snapshot, &history->versions[number - 1]))
        oracle_fail(site, &history->versions[number - 1],
                    "P7: a snapshot has a version that was not current");
    bool is_explained = number != 0 || !is_hidden(site, snapshot, NULL, key);
    for (unsigned i = 0; i < history->version_count; i++) {
        const struct version *version = &history->versions[i];
        is_explained |=
            version->key == key && version->is_marker && may_be_current(site, snapshot, version);
    }
    if (!is_explained)
        run_fail(site->run, "P7: snapshot %s at %s lacks key%u", snapshot->name, site->name, key);
}

/* --- taking and deleting --- */

struct creation {
    const char *bucket;
    struct bucket_snapshot snapshot;
};

static enum err create(struct io *io, struct host *host, void *argument)
{
    struct creation *creation = argument;
    struct meta_client *meta = node_meta_client(host->node);
    struct bucket bucket;
    TRY(meta_bucket_find(io, meta, slice_of_text(creation->bucket), &bucket));
    return meta_snapshot_create(io, meta, &bucket, &creation->snapshot);
}

bool snapshots_take(struct io *io, struct sim_site *site, const char *bucket, const char *name)
{
    struct creation creation = {.bucket = bucket};
    snprintf(creation.snapshot.name, sizeof creation.snapshot.name, "%s", name);
    return host_call(io, site_ready_host(site), create, &creation) == OK;
}

static void taker_fiber(struct io *io, void *argument)
{
    struct snapshots *snapshots = argument;
    struct sim_site *site = snapshots->site;
    struct run *run = site->run;
    for (uint8_t attempt = 0; !run->is_stopping && snapshots->count < SNAPSHOTS_MAX; attempt++) {
        struct snapshot *snapshot = &snapshots->of[snapshots->count];
        snprintf(snapshot->name, sizeof snapshot->name, "s%u", attempt);
        snapshot->begun_ms = run_now_ms(run);
        bool is_taken = snapshots_take(io, site, BUCKET, snapshot->name);
        snapshot->ended_ms = run_now_ms(run);
        for (unsigned key = 0; is_taken && key < KEYS; key++) {
            snapshot->keys[key] = read_key(io, site, snapshot, key);
            check_key(site, snapshot, key);
        }
        snapshots->count += is_taken;
        for (unsigned ms = run_draw(run, PAUSE_MS_MAX); ms > POLL_MS && !run->is_stopping;
             ms -= POLL_MS)
            run_sleep(io, POLL_MS);
    }
}

void snapshots_start(struct io *io, struct sim_site *site, struct snapshots *snapshots)
{
    snapshots->site = site;
    run_start_worker(io, site->run, taker_fiber, snapshots);
}

/* Also those whose request has failed. ERR_BUSY: something is still preserved. */
static enum err delete_all(struct io *io, struct host *host, void *argument)
{
    struct meta_client *meta = node_meta_client(host->node);
    AUTO(snapshot_list) list = NULL;
    AUTO(snapshot_usage) usage = NULL;
    struct bucket bucket;
    (void)argument;
    TRY(meta_bucket_find(io, meta, SLICE_LITERAL(BUCKET), &bucket));
    TRY(meta_snapshot_list(io, meta, bucket.id, &list));
    for (uint32_t i = 0; i < list->count; i++)
        TRY(meta_snapshot_delete(io, meta, bucket.id, list->of[i].generation));
    TRY(meta_snapshot_usage(io, meta, bucket.id, list, &usage));
    return usage->has_skipped || usage->total.objects > 0 || usage->total.bytes > 0 ? ERR_BUSY : OK;
}

void snapshots_finish(struct io *io, struct snapshots *snapshots)
{
    struct sim_site *site = snapshots->site;
    for (unsigned i = 0; i < snapshots->count * KEYS; i++) {
        const struct snapshot *snapshot = &snapshots->of[i / KEYS];
        struct snapshot_key first = snapshot->keys[i % KEYS];
        struct snapshot_key again = read_key(io, site, snapshot, i % KEYS);
        if (again.number != first.number || again.tag != first.tag)
            run_fail(site->run, "P8: key%u of snapshot %s at %s has changed", i % KEYS,
                     snapshot->name, site->name);
    }
    for (unsigned ms = 0; host_call(io, site_ready_host(site), delete_all, NULL) != OK;
         ms += POLL_MS) {
        if (ms > PATIENCE_MS)
            run_fail(site->run, "P9: %s preserves objects without a snapshot", site->name);
        run_sleep(io, POLL_MS);
    }
    site->run->totals[TOTAL_SNAPSHOTS] += snapshots->count;
}
