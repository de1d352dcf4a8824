/* Whether the cost of a PUT depends on the number of volumes: real storage and metadata services on
 * one directory, with more and more sealed volumes.
 *
 * usage: bench_volumes [DIRECTORY [VOLUMES [SECONDS]]]     (default: /tmp 100000 10; what is made
 * there is removed)
 *
 * A PUT writes a block of 20 KiB and commits its object. The processor time is that of the whole
 * process, so it includes the coordinator's background work and the audit that a host runs every
 * two seconds. Each sealed volume has one block in the metadata, but none on the drive. */
#include "base/log.h"
#include "base/mem.h"
#include "meta/features.h"
#include "meta/group.h"
#include "meta/volumes.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "storaged/audit.h"
#include "storaged/client.h"
#include "storaged/server.h"
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

enum { PUT_BYTES = 20 << 10, PUT_FIBERS = 16, FILL_FIBERS = 128, AUDIT_MS = 2000 };

struct bench {
    const char *directory;
    uint64_t volumes_max, run_ns;
    struct storage *storage;
    struct storage_client *client;
    struct meta_client *meta;
    struct buf *contents;
    struct drive_id drive;
    uint64_t bucket_id;
    uint64_t volumes, volumes_wanted;
    uint64_t keys, puts, until_ns;
};

static void check(enum err err, const char *what)
{
    if (err == OK)
        return;
    fprintf(stderr, "bench_volumes: %s: %s\n", what, err_text(err));
    exit(1);
}

static enum err commit(struct io *io, struct bench *bench, const struct block_ref *ref,
                       const struct lease *lease)
{
    AUTO_STRING key = mem_format("%016" PRIx64, ++bench->keys * UINT64_C(0x9e3779b97f4a7c15));
    struct object_put put = {.bucket_id = bench->bucket_id,
                             .key = slice_of_text(key),
                             .bytes = ref->bytes,
                             .blocks = ref,
                             .leases = lease,
                             .block_count = 1};
    struct object_written written;
    return meta_object_put(io, bench->meta, &put, &written);
}

/* A class of their own keeps the volumes from taking writes while they are open. */
static void fill_fiber(struct io *io, void *argument)
{
    struct bench *bench = argument;
    while (bench->volumes < bench->volumes_wanted) {
        struct volume volume;
        struct lease lease;
        bench->volumes++;
        check(meta_volume_create_in_class(io, bench->meta, 1, 1, 0, &bench->drive, &volume),
              "create");
        check(meta_lease_open(io, bench->meta, volume.id, 1, 1, &lease), "lease");
        check(meta_volume_seal(io, bench->meta, volume.id, &volume), "seal");
        struct block_ref ref = {.id = {volume.id, lease.from}, .bytes = PUT_BYTES};
        check(commit(io, bench, &ref, &lease), "commit");
        check(meta_lease_close(io, bench->meta, &lease), "close");
    }
}

static void put_fiber(struct io *io, void *argument)
{
    struct bench *bench = argument;
    struct block_hint hint = {.bucket_name = SLICE_LITERAL("bench"), .key = SLICE_LITERAL("key")};
    for (; io_now_ns(io) < bench->until_ns; bench->puts++) {
        AUTO(block_writer) writer = NULL;
        struct block_ref ref;
        struct lease lease;
        check(block_writer_open(io, bench->client, &hint, PUT_BYTES, &writer), "open");
        check(block_writer_append(io, writer, bench->contents, 0, PUT_BYTES), "append");
        check(block_writer_finish(io, writer, &ref, &lease), "finish");
        check(commit(io, bench, &ref, &lease), "commit");
    }
}

static void audit_fiber(struct io *io, void *argument)
{
    struct bench *bench = argument;
    while (io_now_ns(io) < bench->until_ns) {
        AUTO(audit) audit = NULL;
        struct assessment worst;
        check(audit_open(io, bench->storage, &audit), "audit");
        check(audit_all(io, audit, &worst), "audit");
        check(io_sleep_ms(io, AUDIT_MS), "sleep");
    }
}

static void spawn(struct io *io, struct fiber_group *group, fiber_fn *fn, struct bench *bench,
                  unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        check(fiber_group_spawn(io, group, fn, bench), "fiber");
}

static double processor_us(void)
{
    struct rusage usage;
    (void)getrusage(RUSAGE_SELF, &usage); /* it cannot fail */
    return 1e6 * (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
}

/* Returns the processor time in microseconds. */
static double run_for_a_while(struct io *io, struct bench *bench, unsigned put_fibers)
{
    struct fiber_group group;
    fiber_group_init(&group);
    double before_us = processor_us();
    bench->puts = 0;
    bench->until_ns = io_now_ns(io) + bench->run_ns;
    spawn(io, &group, audit_fiber, bench, 1);
    spawn(io, &group, put_fiber, bench, put_fibers);
    fiber_group_wait(io, &group);
    return processor_us() - before_us;
}

static void measure(struct io *io, struct bench *bench, uint64_t volumes)
{
    struct fiber_group group;
    fiber_group_init(&group);
    bench->volumes_wanted = volumes;
    spawn(io, &group, fill_fiber, bench, FILL_FIBERS);
    fiber_group_wait(io, &group);
    double seconds = (double)bench->run_ns / (double)IO_NS_PER_S;
    (void)run_for_a_while(io, bench, 0); /* compactions and the first plan */
    double idle_us = run_for_a_while(io, bench, 0);
    double busy_us = run_for_a_while(io, bench, PUT_FIBERS);
    printf("%7" PRIu64 " volumes: %7.0f PUT/s  %6.1f us of processor per PUT  idle %5.2f %%\n",
           volumes, (double)bench->puts / seconds, busy_us / (double)bench->puts,
           idle_us / seconds / 1e4);
    fflush(stdout);
}

static void prepare(struct io *io, struct bench *bench)
{
    struct bucket bucket;
    struct drive_status status;
    check(meta_feature_level_raise(io, bench->meta, FEATURE_LEVEL_LATEST), "feature level");
    check(meta_bucket_create(io, bench->meta, SLICE_LITERAL("bench"), SLICE_LITERAL("me"),
                             SLICE_LITERAL(""), &bucket),
          "bucket");
    check(storage_start(io, bench->storage, bench->meta), "start");
    (void)storage_drives(io, bench->storage, &status, 1); /* there is one */
    bench->bucket_id = bucket.id;
    bench->drive = status.id;
    bench->client = storage_client_new(bench->storage);
}

static void run(struct io *io, void *argument)
{
    struct bench *bench = argument;
    AUTO(metrics) metrics = metrics_new();
    AUTO_STRING replica = mem_format("%s/meta", bench->directory);
    struct storage_options options = {.directories = &bench->directory,
                                      .directory_count = 1,
                                      .kv = kv_provider_rocks(),
                                      .metrics = metrics};
    struct meta_group_options group_options = {
        .create = true, .group_id = 1, .kv = kv_provider_rocks(), .metrics = metrics};
    struct meta_group_drive drive = {.directory = replica, .usable = true};
    struct meta_group *group = NULL;
    check(storage_open(io, &options, &bench->storage), "open the drive");
    check(meta_group_start(io, &group_options, &drive, 1, &group), "start the metadata");
    bench->meta = meta_client_new(group);
    prepare(io, bench);
    measure(io, bench, 10);
    for (uint64_t volumes = 10000; volumes < bench->volumes_max; volumes *= 10)
        measure(io, bench, volumes);
    measure(io, bench, bench->volumes_max);
    storage_client_free(bench->client);
    storage_stop(io, bench->storage);
    meta_client_free(bench->meta);
    meta_group_stop(io, group);
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status, (void)type, (void)walk;
    return remove(path);
}

int main(int argc, char **argv)
{
    AUTO_STRING path = mem_format("%s/bench-volumes-XXXXXX", argc > 1 ? argv[1] : "/tmp");
    struct bench bench = {.directory = path,
                          .volumes_max = argc > 2 ? strtoull(argv[2], NULL, 10) : 100000,
                          .run_ns = (argc > 3 ? strtoull(argv[3], NULL, 10) : 10) * IO_NS_PER_S};
    if (bench.volumes_max == 0 || bench.run_ns == 0 || mkdtemp(path) == NULL) {
        fprintf(stderr, "usage: bench_volumes [DIRECTORY [VOLUMES [SECONDS]]]\n");
        return 2;
    }
    log_set_level(LOG_ERROR);
    struct buf_pool *pool = buf_pool_new(1 << 20);
    check(buf_pool_get(pool, PUT_BYTES, &bench.contents), "buffer");
    memset(bench.contents->data, 7, PUT_BYTES);
    AUTO(runtime) runtime = NULL;
    check(runtime_new(&(struct runtime_options){.reactor_count = 1}, &runtime), "runtime");
    runtime_run(runtime, run, &bench);
    buf_unref(bench.contents);
    buf_pool_free(pool);
    return nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS) == 0 ? 0 : 1;
}
