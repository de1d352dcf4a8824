/* See drill.h. */
#include "drill.h"

#include "base/log.h"
#include "base/mem.h"
#include "meta/bucket_snapshots.h"
#include "run.h"
#include "s3_calls.h"

enum { POLL_MS = 1000, BUCKETS_MAX = 32 };

/* --- the operator --- */

/* Those of a step-down would keep buckets from being removed. */
static enum err delete_snapshots(struct io *io, struct host *host, void *argument)
{
    (void)argument;
    struct meta_client *meta = node_meta_client(host->node);
    AUTO(bucket_page) page = NULL;
    TRY(meta_snapshot_buckets(io, meta, slice_of(NULL, 0), BUCKETS_MAX, &page));
    for (uint32_t i = 0; i < page->count; i++) {
        AUTO(snapshot_list) list = NULL;
        TRY(meta_snapshot_list(io, meta, page->buckets[i].id, &list));
        for (uint32_t j = 0; j < list->count; j++)
            TRY(meta_snapshot_delete(io, meta, page->buckets[i].id, list->of[j].generation));
    }
    return OK;
}

void drill_promote(struct io *io, struct drill *drill, const char *target)
{
    drill->primary = site_peer(drill->primary);
    if (pair_post(io, drill->primary, target, NULL) != 200)
        run_fail(drill->run, "%s cannot be promoted", drill->primary->name);
    drill->run->totals[TOTAL_PROMOTIONS]++;
}

/* The next status shows what has failed. */
static void follow_advice(struct io *io, struct drill *drill, const char *problem)
{
    struct sim_site *standby = site_peer(drill->primary);
    const char *discard = strstr(problem, "site discard ");
    if (strstr(problem, "site review") != NULL)
        secrets_note_review(&drill->readers.secrets);
    if (strstr(problem, "run `shale admin site promote` here") != NULL) {
        drill_promote(io, drill, "/site/promote?accept_loss=true");
    } else if (strstr(problem, "site review`") != NULL) {
        readers_repeat_removals(io, drill->primary, &drill->readers);
        (void)pair_post(io, standby, "/site/review", NULL);
        drill->run->totals[TOTAL_REVIEWS]++;
    } else if (strstr(problem, "site review shared` at the standby") != NULL) {
        readers_put_policy(io, drill->primary, &drill->readers);
        (void)pair_post(io, standby, "/site/review?bucket=shared", NULL);
        drill->run->totals[TOTAL_REVIEWS]++;
    } else if (strstr(problem, "site review secrets` at the standby") != NULL) {
        (void)pair_post(io, standby, "/site/review?bucket=secrets", NULL);
    } else if (strstr(problem, "plain has versioning only at the standby") != NULL) {
        AUTO_VALUE(response) response = {0};
        s3_send_document(
            io, drill->primary, "/plain?versioning",
            "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>",
            &response);
    } else if (discard != NULL) {
        const char *name = discard + strlen("site discard ");
        AUTO_STRING target = mem_format("/site/discard?accept_loss=true&bucket=%.*s",
                                        (int)strcspn(name, " `"), name);
        (void)pair_post(io, standby, target, NULL);
    } else if (strstr(problem, "snapshots") != NULL) {
        (void)host_call(io, site_ready_host(standby), delete_snapshots, NULL);
    }
}

void drill_settle(struct io *io, struct drill *drill, const char *violation)
{
    struct run *run = drill->run;
    uint64_t begun_ms = io_wall_ms(io);
    run->network.bytes_per_ms = 0;
    network_set_routes(run, ROUTE_OPEN);
    for (;; run_sleep(io, POLL_MS)) {
        struct pair_status first = pair_status_of(io, drill->primary);
        struct pair_status second = pair_status_of(io, site_peer(drill->primary));
        for (unsigned i = 0; i < SITES; i++)
            readers_check(io, &run->sites[i], &drill->readers);
        if (second.unsent > 0 || !second.is_standby)
            second.is_quiet = false;
        if (first.is_primary && first.is_quiet && first.backlog == 0 && second.is_quiet &&
            first.up_to_ms > begun_ms)
            break;
        if (io_wall_ms(io) > begun_ms + 4 * (uint64_t)PATIENCE_MS)
            run_fail(run, "%s; the pair does not settle: %s; %s", violation, first.problem,
                     second.problem);
        follow_advice(io, drill, second.problem);
        if (strstr(first.problem, "admits only root") != NULL ||
            strstr(first.problem, "grants nothing new") != NULL) {
            secrets_note_review(&drill->readers.secrets);
            (void)pair_post(io, drill->primary, "/site/resume", NULL); /* or the next turn does */
        }
    }
    for (unsigned i = 0; i < SITES; i++) {
        readers_check(io, &run->sites[i], &drill->readers);
        if (host_call(io, site_ready_host(&run->sites[i]), delete_snapshots, NULL) != OK)
            run_fail(run, "the snapshots of %s cannot be deleted", run->sites[i].name);
    }
}

void drill_restart(struct io *io, struct sim_site *site)
{
    site_start_hosts(site);
    site_wait_until_united(io, site);
}

/* --- disks --- */

void drill_set_aside(struct drill *drill, struct host *host, const char *path)
{
    AUTO_STRING aside = mem_format("/lost%u", drill->serial++);
    enum err err = sim_move_directory(host->machine, path, aside);
    assert(err == OK);
}

static void copy_drive(struct host *host, const char *from, const char *to)
{
    struct kv_provider *kv = kv_memory_provider(host->stores);
    if (sim_copy_directory(host->machine, from, host->machine, to) != OK ||
        kv->copy(kv, from, to) != OK)
        run_fail(host->site->run, "%s of %s cannot be copied", from, host->name);
}

char *drill_take_image(struct io *io, struct drill *drill, struct sim_site *site)
{
    char *image = mem_format("/image%u", drill->serial++);
    site_crash(site);
    for (unsigned i = 0; i < site->host_count; i++)
        copy_drive(&site->hosts[i], "/d1", image);
    drill_restart(io, site);
    return image;
}

void drill_restore_image(struct io *io, struct drill *drill, struct sim_site *site,
                         const char *image)
{
    site_crash(site);
    log_info("fault: %s returns to its disk images", site->name);
    for (unsigned i = 0; i < site->host_count; i++) {
        drill_set_aside(drill, &site->hosts[i], "/d1");
        copy_drive(&site->hosts[i], image, "/d1");
    }
    drill_restart(io, site);
}
