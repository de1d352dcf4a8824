/* The machine room of the growth simulation: hosts that are added, restarted, switched off and
 * struck by faults. The functions are called outside any fiber.
 * Sets of hosts are masks with a bit per host of the world. */
#pragma once
#include "sim_growth.h"
#include "sim_layouts.h"
#include "sim_workload.h"

enum {
    ROOM_OUT_S = 12,            /* a drive that is offline so long is rebuilt */
    ROOM_SEAL_BYTES = 32 << 10, /* of a slot, so that a little data fills several volumes */
};

struct room {
    struct world *world;
    struct layout_oracle *oracle;
    struct workload workload;
    struct growth_counts *counts;
    uint32_t members; /* added, and neither destroyed nor being removed */
    uint32_t powered; /* are started again whenever they are off, like a service */
    uint64_t off_until_ns[HOSTS_MAX];
    uint64_t faults_end_ns; /* of all that have struck so far */
    uint64_t next_check_ns;
    unsigned faults_armed; /* strike during the next jobs */
    uint64_t jobs_seen;
};

static inline uint32_t host_bit(unsigned host)
{
    return UINT32_C(1) << host;
}

/* Print a line with --verbose. */
void room_say(const struct room *room, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* A random host of a set that is not empty. */
unsigned room_draw_host(struct room *room, uint32_t hosts);

/* The coordinator if it is in the set, and otherwise a random host of it. */
unsigned room_prefer_coordinator(struct room *room, uint32_t hosts);

/* Let time pass. Meanwhile faults strike, hosts come back, and the oracle reads the drives. */
void room_wait_ms(struct room *room, uint64_t ms);

/* Wait until all hosts of a set are ready. */
void room_await_ready(struct room *room, uint32_t hosts);

/* Stop a host in an orderly way, and leave it off. */
void room_stop(struct room *room, unsigned host);

/* From now on --cluster lists the members, the hosts being removed, and `more`. */
void room_list_hosts(struct room *room, uint32_t more);

/* Start a host that is off, with such a list. */
void room_start(struct room *room, unsigned host);

/* Kill a host, cut its power or cut its links, for so long. */
void room_take_down(struct room *room, unsigned host, uint64_t ms);

/* Cut the power of a host for good. */
void room_destroy(struct room *room, unsigned host);

/* Switch a removed host off. It may be started once more by mistake, and must then not serve. */
void room_discard(struct room *room, unsigned host);

/* Wait up to `ms` for a job to start or end, and then a random moment. False: none did. */
bool room_await_job(struct room *room, uint64_t ms);
