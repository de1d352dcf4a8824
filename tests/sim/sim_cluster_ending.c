/* The common ending (sim_ending.h) for the hosts of sim_cluster.h. */
#include "sim_cluster.h"
#include "sim_filling.h"

enum { STOP_S = 100 };

static bool has_ended(void *host)
{
    return !((const struct host *)host)->running;
}

static void stop(void *context, bool is_clean)
{
    struct host *host = context;
    struct world *world = host->world;
    host->stopping = true;
    if (!is_clean || host->node == NULL)
        host_end(host, draw(world, 2) == 0);
    if (!sim_run(world->sim, has_ended, host, sim_now_ns(world->sim) + STOP_S * IO_NS_PER_S))
        die(world, "host does not stop:", host->name);
}

static void start(void *host)
{
    host_start(host);
}

static struct node *acquire(struct io *io, void *host)
{
    return host_acquire_node(io, host);
}

static void release(struct io *io, void *host)
{
    host_release_node(io, host);
}

void world_finish(struct world *world, uint32_t members, void (*verify)(void *context),
                  void *context)
{
    struct ending_host hosts[HOSTS_MAX];
    struct ending ending = {.sim = world->sim,
                            .story = "sim_cluster",
                            .seed = world->seed,
                            .hosts = hosts,
                            .encrypts = world->encrypts,
                            .takes_census = true,
                            .stop = stop,
                            .start = start,
                            .acquire = acquire,
                            .release = release,
                            .verify = verify,
                            .context = context};
    world->scenario = "ending";
    for (unsigned i = 0; i < world->host_count; i++) {
        struct host *host = &world->hosts[i];
        if ((members >> i & 1) != 0)
            hosts[ending.host_count++] = (struct ending_host){.context = host,
                                                              .machine = host->machine,
                                                              .metrics = host->metrics,
                                                              .stores = host->stores,
                                                              .node = &host->node,
                                                              .directories = sim_directories,
                                                              .directory_count = host->drive_count};
    }
    if (world->disk_bytes != 0)
        filling_run(&ending);
    ending_run(&ending);
}
