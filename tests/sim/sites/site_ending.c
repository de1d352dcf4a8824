/* See site_ending.h. */
#include "site_ending.h"

#include "base/text_list.h"
#include "run.h"
#include "sim_client.h"

static bool has_ended(void *host)
{
    return !((const struct host *)host)->is_running;
}

static void stop(void *context, bool is_clean)
{
    struct host *host = context;
    struct run *run = host->site->run;
    host->is_stopping = true;
    if (!is_clean || host->node == NULL)
        host_crash(host, run_draw(run, 2) == 0);
    if (!sim_run(run->sim, has_ended, host, sim_now_ns(run->sim) + PATIENCE_MS * IO_NS_PER_MS))
        run_fail(run, "%s does not stop", host->name);
}

static void start(void *host)
{
    host_start(host);
}

static struct node *acquire(struct io *io, void *context)
{
    struct host *host = context;
    (void)io;
    if (host->node != NULL)
        fiber_group_enter(&host->users);
    return host->node;
}

static void release(struct io *io, void *host)
{
    fiber_group_leave(io, &((struct host *)host)->users);
}

/* The caller looks at the effect instead. */
static void ignore(struct admin_response response)
{
    admin_response_deinit(&response);
}

/* End the pair, and give up the recovery points, which keep deleted data. */
static void leave_pair(const struct ending *ending)
{
    ignore(client_admin(ending, "POST", "/site/keep?seconds=1"));
    for (unsigned i = 0; i < CLIENT_PATIENCE_S; i++, client_sleep_ms(ending, 1000)) {
        AUTO_VALUE(admin_response) status = client_admin(ending, "GET", "/site");
        const char *role = json_string_value(json_object_get(status.body, "role"));
        json_t *points = json_object_get(status.body, "recovery_points");
        const char *point = json_string_value(
            json_object_get(json_array_get(json_object_get(points, "set_aside"), 0), "name"));
        bool is_paired = role == NULL || strcmp(role, "none") != 0;
        if (!is_paired && point == NULL)
            return;
        if (is_paired)
            ignore(client_admin(ending, "POST", "/site/remove"));
        else
            ignore(client_admin(ending, "POST", "/site/discard?accept_loss=true&point=%s", point));
    }
    client_fail(ending, "the site cannot leave its pair");
}

/* A standby accepts no deletion, and a link keeps what it has not sent. */
static void leave_peer(void *context)
{
    const struct ending *ending = context;
    leave_pair(ending);
    AUTO_VALUE(bytes) buckets = {.max = 1 << 20};
    client_list_buckets(ending, &buckets);
    TEXT_LIST_EACH (bucket, &buckets) /* 404: it has no link */
        ignore(client_admin(ending, "POST", "/replication/remove?bucket=%s", bucket));
}

void site_end(struct sim_site *site)
{
    static const char *const drives[] = {"/d1"};
    struct ending_host hosts[SITE_HOSTS_MAX];
    struct ending ending = {.sim = site->run->sim,
                            .story = site->name,
                            .seed = site->run->seed,
                            .hosts = hosts,
                            .host_count = site->host_count,
                            .encrypts = site->run->plan.encrypts,
                            .stop = stop,
                            .start = start,
                            .acquire = acquire,
                            .release = release,
                            .verify = leave_peer,
                            .context = &ending};
    for (unsigned i = 0; i < site->host_count; i++) {
        struct host *host = &site->hosts[i];
        hosts[i] = (struct ending_host){.context = host,
                                        .machine = host->machine,
                                        .metrics = host->metrics,
                                        .node = &host->node,
                                        .directories = drives,
                                        .directory_count = 1};
    }
    site_start_hosts(site);
    ending_run(&ending);
    site_crash(site);
}
