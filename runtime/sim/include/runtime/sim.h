/* The simulator back end: machines with disks, a virtual clock and seeded randomness, one thread.
 *
 * Same seed and same program = same trace hash. A machine has reactors (struct io) and a file
 * system in memory. sim_power_cut ends a life: from then on every wait and file operation of its
 * fibers returns ERR_CANCELED without effect, so they unwind and free what they own; what the
 * disk then holds is drawn from what was durable and a random subset, tearing and order of what
 * was not. */
#pragma once
#include "runtime/io.h"

struct sim;
struct sim_machine;

struct sim_options {
    uint64_t seed;
    /* File latencies are drawn between these virtual nanoseconds; 0 = defaults, 20 us .. 2 ms. */
    uint64_t disk_ns_min;
    uint64_t disk_ns_max;
    /* Probabilities in parts per million, per operation. */
    uint32_t latency_spike_ppm;     /* the operation takes up to 2 s longer */
    uint32_t read_error_ppm;        /* ERR_IO */
    uint32_t write_error_ppm;       /* ERR_IO, contents undefined */
    uint32_t sync_error_ppm;        /* ERR_IO once, the file's unsynced writes are lost */
    uint32_t flip_ppm;              /* a read finds a flipped bit, which stays flipped */
    uint32_t misdirected_write_ppm; /* OK, but the bytes land elsewhere in the file */
    uint32_t misdirected_read_ppm;  /* the bytes come from elsewhere in the file */
    uint32_t phantom_write_ppm;     /* OK, but the disk keeps what it had */
    uint32_t clock_jump_ppm;        /* wall clock jumps at a wall clock read */
    uint32_t clock_rate_ppm;        /* error of each machine's clock, at most */
    uint64_t disk_bytes;            /* capacity per machine, 0 = 64 GiB (sparse) */
    /* A packet takes between these, 0 = defaults, 30 us .. 300 us. */
    uint64_t net_ns_min;
    uint64_t net_ns_max;
    uint32_t net_window_bytes; /* sent and not yet read, at most; 0 = drawn, 4 KiB .. 1 MiB */
    /* Per send between machines. */
    uint32_t net_clog_ppm;  /* the link is held up for up to 2 s, one way or both */
    uint32_t net_cut_ppm;   /* the same for up to a minute */
    uint32_t net_reset_ppm; /* the connection is reset */
};

struct sim *sim_new(const struct sim_options *options);
void sim_free(struct sim *sim);
DEFINE_AUTO(sim, sim_free)

/* `reactor_count` 1..8. Lives as long as the sim; its disk survives power cuts. */
struct sim_machine *sim_machine_new(struct sim *sim, unsigned reactor_count);
struct io *sim_machine_io(struct sim_machine *machine, unsigned index);
/* Start a fiber on a reactor of a machine that is on. */
enum err sim_spawn(struct sim_machine *machine, unsigned reactor_index, fiber_fn *fn,
                   void *argument);
/* Cut the power; runs the machine's fibers until all ended (asserts that they do within a bound
 * of turns), then decides what its disk holds. Not to be called from a fiber of that machine. */
void sim_power_cut(struct sim_machine *machine);
/* End the process at once, like sim_power_cut, but what was written stays (page cache).
 * Operations in flight may take effect or not. */
void sim_kill(struct sim_machine *machine);
/* Nothing happens on the machine before this virtual time. */
void sim_pause(struct sim_machine *machine, uint64_t until_ns);
/* From now on the wall clock of the machine is this far ahead, or behind if negative. */
void sim_set_clock_offset(struct sim_machine *machine, int64_t offset_ms);
/* Switch on again: spawning is allowed, the clock goes on, file locks are gone. */
void sim_power_on(struct sim_machine *machine);
/* End of an orderly life: asserts no fiber is left; the disk keeps everything written, synced or
 * not. */
void sim_stop(struct sim_machine *machine);
bool sim_is_on(const struct sim_machine *machine);

/* Run events until `done(context)` is true or virtual time `until_ns` is reached or nothing is
 * left to happen. True when done. */
bool sim_run(struct sim *sim, bool (*done)(void *context), void *context, uint64_t until_ns);
/* Virtual time; io_now_ns differs from it on machines with a wrong clock rate. */
uint64_t sim_now_ns(const struct sim *sim);
/* Draw from the simulator's own randomness, for test drivers: uniform in [0, bound). */
uint64_t sim_draw(struct sim *sim, uint64_t bound);
/* Hash over every event so far. */
uint64_t sim_trace_hash(const struct sim *sim);
/* Events run so far; a power cut at a random event count hits every kind of moment. */
uint64_t sim_event_count(const struct sim *sim);
/* What all machines have done so far. */
struct sim_totals {
    uint64_t sends, bytes_sent; /* on streams */
    uint64_t bytes_written;     /* to files */
};
struct sim_totals sim_totals(const struct sim *sim);
/* How often a fault class fired, by name ("torn_write", "lost_write", "flip", ...); 0 for unknown
 * names. */
uint64_t sim_fault_count(const struct sim *sim, const char *name);

/* Directed faults on paths that start with `prefix`, until changed; prefix "" = all. */
struct sim_fault {
    const char *prefix;
    bool read_fails;           /* io_read */
    uint64_t bad_from, bad_to; /* the same where it touches these bytes of the file */
    bool write_fails;          /* io_write, and whatever else changes files or names */
    bool sync_fails;           /* io_sync and writes with WRITE_DURABLE */
    bool full;                 /* writes that need new blocks get ERR_NO_SPACE */
    uint64_t taken_bytes;      /* of the machine's disk, by somebody else; summed */
    bool copies_on_write;      /* an overwrite needs new blocks too (btrfs, snapshots) */
    bool punch_unsupported;    /* io_punch gives ERR_UNSUPPORTED */
    bool frees_whole_extents;  /* io_space says so; punches still free their blocks */
    uint64_t latency_ns;       /* added to each operation */
    uint64_t sync_latency_ns;  /* and to io_sync and writes with WRITE_DURABLE */
    /* A disk that lies: the operation answers OK and nothing became durable. */
    bool sync_ignored;    /* io_sync of files and directories */
    bool durable_ignored; /* WRITE_DURABLE */
};
void sim_set_fault(struct sim_machine *machine, const struct sim_fault *fault);
void sim_clear_faults(struct sim_machine *machine);

/* --- the network (runtime/stream.h) ---
 *
 * A machine is reached by its names, or its number: 10.0.0.1 is the first one made. "localhost" and
 * 127.0.0.1 are the machine itself. Connections have ordered bytes, seeded latency and windows, and
 * reads that give less than there is. While a link is cut what was sent waits, as TCP repeats it;
 * after 30 to 45 s without an answer each end gives up by itself (ERR_CLOSED), so one may have got
 * what the other believes lost. New connections wait for the link until their deadline.
 *
 * Who loses power leaves the others without a word: they find out in the same way, or are reset
 * when they send to the machine after it came back. What sim_kill ends is closed by the machine's
 * kernel. */

/* Separated by spaces; in the place of those it had. Of machines with the same name all are tried.
 */
void sim_machine_set_names(struct sim_machine *machine, const char *names);
/* Those of the machine whose fiber or event runs, "" without one: for log sinks. */
const char *sim_running_names(const struct sim *sim);
/* From one machine to another, until changed. The way back is a link of its own. */
struct sim_link {
    uint64_t cut_until_ns; /* virtual time; UINT64_MAX: until changed; 0: open */
    uint64_t latency_ns;   /* added to each packet */
};
/* `from` or `to` NULL: all others. */
void sim_set_link(struct sim_machine *from, struct sim_machine *to, const struct sim_link *link);
/* Reset all connections between the two. */
void sim_reset_connections(struct sim_machine *a, struct sim_machine *b);

/* --- disks --- */

/* Copy a directory with all it holds, as readers see it now, to a path that does not
 * exist yet; the copy is durable at once. The machines may be the same. ERR_NOT_FOUND,
 * ERR_EXISTS, ERR_NO_SPACE (then part of the copy exists). */
enum err sim_copy_directory(struct sim_machine *from, const char *from_path, struct sim_machine *to,
                            const char *to_path);
/* A drive is pulled, or put back: rename a directory, durable at once. Files that are open stay so.
 * ERR_NOT_FOUND, ERR_INVALID, ERR_NOT_EMPTY. */
enum err sim_move_directory(struct sim_machine *machine, const char *from, const char *to);
/* Take space for something that is no simulated file, or return it if `bytes` is negative. It need
 * not fit. */
void sim_charge_disk(struct sim_machine *machine, int64_t bytes);
/* From a job on a lane of the machine: the next job there waits so long. */
void sim_occupy_lane(struct sim_machine *machine, uint64_t ns);
/* What the disk has, without the effect of faults. */
struct space_info sim_space_of(struct sim_machine *machine);
/* Flip one bit of a stored file; ERR_NOT_FOUND, ERR_INVALID beyond its end. */
enum err sim_flip_bit(struct sim_machine *machine, const char *path, uint64_t bit);
/* Simulated file tree as text, sorted: for tests. */
void sim_describe_disk(struct sim_machine *machine, struct bytes *out);
