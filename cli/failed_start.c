/* See failed_start.h. */
#include "failed_start.h"

#include "base/log.h"
#include "cluster/sightings.h"
#include "runtime/runtime.h"

struct failure {
    const struct server_options *options;
    const char *reason;
};

static void report_fiber(struct io *io, void *argument)
{
    const struct failure *failure = argument;
    const struct server_options *options = failure->options;
    struct cluster_options cluster = {
        .list = &options->cluster,
        .secret = slice_of_text(options->cluster_secret != NULL ? options->cluster_secret : ""),
        .plain = options->cluster_plain,
        .metrics = metrics_new()};
    sightings_report_failed_start(io, &cluster, failure->reason);
    metrics_free(cluster.metrics);
}

/* The reason must remain the last line of the log. */
static void discard_line(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

void failed_start_report(const struct server_options *options, const char *reason)
{
    if (options->cluster.count == 0 || options->roles == HOST_ROLE_GATEWAY)
        return;
    struct runtime *runtime = NULL;
    log_set_sink(discard_line, NULL);
    /* Threads work everywhere, and the start may have failed for lack of io_uring. */
    if (runtime_new(&(struct runtime_options){.io_way = IO_WAY_THREADS}, &runtime) == OK) {
        runtime_run(runtime, report_fiber, &(struct failure){options, reason});
        runtime_free(runtime);
    }
    log_set_sink(NULL, NULL);
}
