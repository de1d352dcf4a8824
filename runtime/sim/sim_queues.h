/* The queues of disks and network interfaces. See runtime/sim_hardware.h for the models. */
#pragma once
#include "runtime/sim_hardware.h"
#include "scheduler.h"

enum {
    SIM_DISK_QUEUES_MAX = 256,
    SIM_TURN_BYTES = 64 << 10, /* of one connection at an interface with limited bandwidth */
};

/* A buffered read that the disk has served, or will have at `ready_ns`. */
struct sim_cached_read {
    struct list_node node;
    uint64_t file_hash, offset, bytes, ready_ns;
};

struct sim_disk_queue {
    uint64_t directory_hash;
    bool has_model;
    struct sim_disk_model model;
    struct sim_disk_totals totals;
    uint64_t busy_until_ns;
    uint64_t spin_up_ns; /* 0: it spins */
    uint64_t head_file_hash, head_offset;
    uint64_t dirty_bytes;
    struct list cache; /* oldest first */
    uint64_t cached_bytes;
};

struct sim_queues {
    struct sim_disk_queue disks[SIM_DISK_QUEUES_MAX];
    unsigned disk_count;
    uint64_t sending_until_ns, receiving_until_ns;
};

/* Count the operation and queue it at its disk. Returns when the disk will have served it. */
uint64_t sim_queue_operation(struct sim_machine *machine, const struct io_operation *operation);
/* Returns when so many bytes will have passed both interfaces. */
uint64_t sim_queue_packet(struct sim_machine *from, struct sim_machine *to, size_t bytes);
/* The machine's operations in flight were abandoned, and its caches are lost. */
void sim_queues_clear(struct sim_machine *machine);
