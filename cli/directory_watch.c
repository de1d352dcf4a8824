/* See directory_watch.h. */
#include "directory_watch.h"

#include "base/drive_path.h"
#include "runtime/lane.h"
#include "runtime/task.h"
#include "startup_provision.h"

#include <errno.h>
#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

enum { EVENT_BYTES = 16 << 10, WAIT_MS = 5000, HOLD_MS_MAX = 1000, HOLD_POLL_MS = 2 };

struct directory_watch {
    const struct server_options *options;
    struct bucket_directories *found;
    int fd;
    int descriptors[OPTIONS_DIRECTORIES_MAX]; /* of the watches, by drive */
    struct admin *admin;
    struct poller *poller;
    struct lane *lane;
    _Atomic uint64_t hold_until_ns; /* 0: requests do not wait */
};

static void warn_of_failure(void)
{
    log_warn("server: cannot watch for new directories: %s; they become buckets at the next start",
             strerrordesc_np(errno));
}

static void add_watch(struct directory_watch *watch, uint32_t index)
{
    const char *drive = watch->options->directories[index];
    if (!drive_path_is_hidden(drive))
        return;
    AUTO_STRING path = drive_path_data_directory(drive);
    watch->descriptors[index] = inotify_add_watch(watch->fd, path, IN_CREATE | IN_MOVED_TO);
    if (watch->descriptors[index] < 0 && errno != ENOENT)
        warn_of_failure();
}

struct directory_watch *directory_watch_new(const struct server_options *options,
                                            struct bucket_directories *found)
{
    int fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (fd < 0) {
        warn_of_failure();
        return NULL;
    }
    struct directory_watch *watch = mem_new(struct directory_watch);
    *watch = (struct directory_watch){.options = options, .found = found, .fd = fd};
    for (uint32_t i = 0; i < options->directory_count; i++)
        add_watch(watch, i);
    return watch;
}

void directory_watch_free(struct directory_watch *watch)
{
    if (watch != NULL)
        (void)close(watch->fd); /* it was only read */
    mem_free(watch);
}

/* The node has created the data directories that were missing. */
static void add_missing_watches(struct lane *lane, void *argument)
{
    struct directory_watch *watch = argument;
    assert(lane_is_current(lane));
    for (uint32_t i = 0; i < watch->options->directory_count; i++) {
        if (watch->descriptors[i] >= 0)
            continue;
        add_watch(watch, i);
        bucket_directories_rescan(watch->options, i, watch->found);
    }
}

static void read_events(struct lane *lane, void *argument)
{
    struct directory_watch *watch = argument;
    _Alignas(struct inotify_event) char buffer[EVENT_BYTES];
    assert(lane_is_current(lane));
    ssize_t bytes = read(watch->fd, buffer, sizeof buffer);
    for (ssize_t at = 0; at < bytes;) {
        const struct inotify_event *event = (const void *)(buffer + at);
        at += (ssize_t)(sizeof *event + event->len);
        if ((event->mask & IN_Q_OVERFLOW) != 0)
            log_warn("server: too many new directories; some become buckets at the next start");
        for (uint32_t i = 0; i < watch->options->directory_count; i++) {
            if (event->len > 0 && event->wd == watch->descriptors[i])
                bucket_directories_add(watch->options, i, event->name, watch->found);
        }
    }
}

static enum err create_buckets(struct io *io, struct directory_watch *watch)
{
    AUTO(provision_plan) plan = NULL;
    AUTO_VALUE(provision_report) report = {0};
    TRY(lane_run(io, watch->lane, read_events, watch));
    if (watch->found->unseen.bytes == 0)
        return OK;
    AUTO_STRING names = slice_to_text(bytes_slice(&watch->found->unseen));
    plan = provision_plan_new();
    TRY(provision_plan_add_buckets(plan, "mkdir", names, &report.error));
    TRY(startup_provision_try(io, watch->admin, plan, &report));
    bucket_directories_record(io, watch->options, watch->found);
    return OK;
}

static enum err step(struct io *io, struct task *task)
{
    struct directory_watch *watch = task->owner;
    if (task->steps == 1)
        TRY(lane_run(io, watch->lane, add_missing_watches, watch));
    if (watch->found->unseen.bytes == 0) {
        enum err err = poller_wait(io, watch->poller, io_now_ns(io) + WAIT_MS * IO_NS_PER_MS);
        if (err != OK)
            return err == ERR_TIMEOUT ? OK : err;
    }
    if (task->failures == 0)
        watch->hold_until_ns = io_now_ns(io) + HOLD_MS_MAX * IO_NS_PER_MS;
    enum err err = create_buckets(io, watch);
    /* `mkdir a b` can take two steps. */
    if (err != OK || poll(&(struct pollfd){.fd = watch->fd, .events = POLLIN}, 1, 0) <= 0)
        watch->hold_until_ns = 0;
    return err;
}

static const struct task_type WATCH_TASK = TASK("bucket-directories", step, 0, .retry_ms = 1000);

enum err directory_watch_start(struct io *io, struct directory_watch *watch, struct admin *admin)
{
    if (watch == NULL)
        return OK;
    TRY(poller_new(io, watch->fd, &watch->poller));
    watch->admin = admin;
    watch->lane = lane_new_on_demand(io, "directories", WAIT_MS);
    return task_start(io, &WATCH_TASK, watch, NULL);
}

void directory_watch_stop(struct io *io, struct directory_watch *watch)
{
    if (watch == NULL || watch->poller == NULL)
        return;
    task_stop(io, &WATCH_TASK, watch);
    poller_free(io, TAKE(watch->poller));
    lane_free(TAKE(watch->lane));
}

void directory_watch_wait(struct io *io, const struct directory_watch *watch)
{
    uint64_t until_ns = watch != NULL ? watch->hold_until_ns : 0;
    while (until_ns != 0 && watch->hold_until_ns != 0 && io_now_ns(io) < until_ns) {
        if (io_sleep_ms(io, HOLD_POLL_MS) != OK)
            return;
    }
}
