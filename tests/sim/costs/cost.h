/* The cost of work in a simulated cluster, in counts that depend only on the seed. A story measures
 * the same work at two scales and compares the results. */
#pragma once
#include "runtime/sim_hardware.h"
#include "sim_story_ranges.h"

/* Summed over all hosts and gateways. */
struct cost {
    double seconds; /* of virtual time */
    double messages, bytes_sent;
    double reads;                           /* of the metadata stores and the drives' indexes */
    double bytes_written;                   /* to files and stores */
    double flushes;                         /* of stores */
    double disk_reads, disk_flushes, seeks; /* see runtime/sim_hardware.h */
};

struct cost cost_so_far(const struct world *world);
/* Since cost_so_far returned `start`. */
struct cost cost_since(const struct world *world, struct cost start);
/* Let the cluster idle for so long. Returns the cost of one minute. */
struct cost cost_of_idle_minute(struct world *world, unsigned seconds);
/* Of each of `count` operations, without what `idle_minute` would have cost in the same time. */
struct cost cost_of_each(struct cost total, struct cost idle_minute, uint64_t count);
/* Print both costs, and fail unless each count of `large` is within `factor` of that of `small`. */
void expect_cost_within(const struct world *world, const char *what, struct cost small,
                        struct cost large, double factor);

/* Print the count, and fail if it exceeds the limit. */
void expect_at_most(const struct world *world, const char *what, double count, double limit);
/* A voter of the root that does not lead it. A learner needs two round trips for each lookup. */
struct host *voting_follower(struct world *world);
/* The round trips between hosts that `work` waits for: the time that it takes longer over long
 * links, as the median of three runs. The links have no delay afterwards. */
double count_round_trips(struct host *host, void (*work)(struct host *host, void *argument),
                         void *argument);

/* The target of an object of /bucket. Consecutive numbers are spread evenly over the keys. */
enum { OBJECT_TARGET_BYTES = 32 };
void object_target(char out[OBJECT_TARGET_BYTES], uint32_t number);
/* One successful request for each of the objects [first, first + count), through `host`, with
 * `concurrency` in flight. A PUT writes, and a GET expects, `bytes` with the number as seed. */
struct requests {
    const char *method;
    uint32_t first, count, bytes;
    uint32_t concurrency; /* 0: 1 */
};
void send_requests(struct host *host, struct requests requests);
/* count_round_trips of send_requests. */
double round_trips_of(struct host *host, struct requests requests);
/* Divide the keys of object_target into `count` equal ranges. `count` is a power of two, and the
 * ranges so far are the result of this function. */
void split_evenly(struct host *host, uint32_t count);
