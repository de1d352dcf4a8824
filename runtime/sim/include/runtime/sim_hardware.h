/* The speed of simulated links and disks. Unlike the faults of sim.h, these are resources that
 * concurrent operations share, so queues form. Each setting holds until it is changed. */
#pragma once
#include "runtime/sim.h"

/* Connections take turns at each machine's interface, which is full duplex. */
struct sim_network_model {
    uint64_t round_trip_ns; /* between any two machines */
    uint64_t bytes_per_s;   /* of each interface; 0: no limit */
};
/* Also widens the windows of all connections to 8 MiB, so that TCP is not the limit. */
void sim_set_network_model(struct sim *sim, struct sim_network_model model);

/* Each top-level directory of a machine is a disk that serves one operation at a time, in order.
 *
 * A read or a direct write seeks unless it begins within 1 MiB after the previous one in the same
 * file. Buffered writes wait for the disk's next flush, and cost it one seek.
 * A flush (io_sync or WRITE_DURABLE) seeks once more, to the journal. Operations on names are
 * counted but free, and the stores of kv/memory.h do not use the disk. */
struct sim_disk_model {
    uint64_t seek_ns;
    uint64_t bytes_per_s; /* 0: the disk has no queue, and operations are only counted */
};
#define SIM_HARD_DISK ((struct sim_disk_model){8 * IO_NS_PER_MS, 200000000})
/* Of all disks that have no model of their own, also those of later machines. */
void sim_set_default_disk_model(struct sim *sim, struct sim_disk_model model);
/* `directory` is for example "/d1". */
void sim_set_disk_model(struct sim_machine *machine, const char *directory,
                        struct sim_disk_model model);
/* The next operation that the disk has to serve takes `spin_up_ns` longer, and later ones queue. */
void sim_spin_down(struct sim_machine *machine, const char *directory, uint64_t spin_up_ns);
/* From now on, each disk has a cache of the last `bytes` that buffered reads fetched from it. It
 * starts empty, and reads from it are neither counted nor queued. By default there is none. */
void sim_set_page_cache(struct sim *sim, uint64_t bytes);

struct sim_disk_totals {
    uint64_t reads, writes, flushes, seeks;
    uint64_t read_bytes; /* requested */
    uint64_t lookups;    /* io_open and io_stat */
};
/* Of one disk so far, or of all disks of the machine if `directory` is NULL. */
struct sim_disk_totals sim_disk_totals(const struct sim_machine *machine, const char *directory);
/* The files whose paths start with `prefix` and that would prevent an unmount. */
uint32_t sim_open_file_count(const struct sim_machine *machine, const char *prefix);

/* Draw hard disks, round trips of 2 to 20 ms, and links of 100 to 1,000 Mbit/s. */
void sim_draw_slow_hardware(struct sim *sim);
