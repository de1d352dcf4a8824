/* See sim_room.h. */
#include "sim_room.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    TICK_MS = 250,
    CHECK_MS = 2000,
    RESTART_MS = 5000, /* between the starts of a host that exits by itself */
    READY_S_MAX = 120,
    STOP_S_MAX = 100,
    BRIEF_FAULT_MS_MAX = 3000,
    LONG_FAULT_MS_MAX = 2 * ROOM_OUT_S * 1000, /* its jobs are given to others, its drives up */
};

void room_say(const struct room *room, const char *format, ...)
{
    if (!room->world->verbose)
        return;
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "%" PRIu64 " -- ", sim_now_ns(room->world->sim));
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
}

static uint64_t after_ms(const struct room *room, uint64_t ms)
{
    return sim_now_ns(room->world->sim) + ms * IO_NS_PER_MS;
}

unsigned room_draw_host(struct room *room, uint32_t hosts)
{
    assert(hosts != 0);
    for (uint64_t skip = draw(room->world, (uint64_t)__builtin_popcount(hosts)); skip > 0; skip--)
        hosts &= hosts - 1;
    return (unsigned)__builtin_ctz(hosts);
}

unsigned room_prefer_coordinator(struct room *room, uint32_t hosts)
{
    for (unsigned i = 0; i < room->world->host_count; i++) {
        const struct host *host = &room->world->hosts[i];
        if ((hosts & host_bit(i)) != 0 && host->node != NULL &&
            gauge_of(host, "shale_meta_leader") == 1)
            return i;
    }
    return room_draw_host(room, hosts);
}

/* --- starting and stopping --- */

void room_list_hosts(struct room *room, uint32_t more)
{
    struct world *world = room->world;
    uint32_t listed =
        (room->members | room->oracle->leaving | room->oracle->destroyed) & ~room->oracle->removed;
    world->list = (struct host_list){0};
    for (unsigned i = 0; i < world->host_count; i++) {
        char address[24];
        snprintf(address, sizeof address, "%s:9100", world->hosts[i].name);
        if (((listed | more) & host_bit(i)) != 0 &&
            host_list_add(&world->list, slice_of_text(address)) != OK)
            die(world, "address", address);
    }
}

void room_start(struct room *room, unsigned number)
{
    struct world *world = room->world;
    room_list_hosts(room, host_bit(number));
    room_say(room, "%s starts", world->hosts[number].name);
    room->powered |= host_bit(number);
    room->off_until_ns[number] = after_ms(room, RESTART_MS);
    world->hosts[number].is_alone = world->host_count == 1;
    host_start(&world->hosts[number]);
}

static bool has_ended(void *context)
{
    return !((const struct host *)context)->running;
}

void room_stop(struct room *room, unsigned number)
{
    struct host *host = &room->world->hosts[number];
    room_say(room, "%s stops", host->name);
    room->powered &= ~host_bit(number);
    if (host->node == NULL) /* a signal interrupts the start */
        host_end(host, false);
    host->stopping = true;
    if (!sim_run(room->world->sim, has_ended, host, after_ms(room, STOP_S_MAX * 1000)))
        die(room->world, "host does not stop:", host->name);
}

void room_destroy(struct room *room, unsigned number)
{
    room_say(room, "%s is destroyed", room->world->hosts[number].name);
    room->workload.expects_service = false;
    room->faults_end_ns = after_ms(room, 0);
    room->powered &= ~host_bit(number);
    room->members &= ~host_bit(number);
    room->oracle->destroyed |= host_bit(number);
    room->workload.hosts &= ~host_bit(number);
    host_end(&room->world->hosts[number], true);
}

void room_discard(struct room *room, unsigned number)
{
    room->workload.hosts &= ~host_bit(number);
    host_end(&room->world->hosts[number], false);
    if (draw(room->world, 3) == 0)
        room_start(room, number);
    room->powered &= ~host_bit(number);
}

/* --- faults --- */

enum blow { BLOW_KILL, BLOW_POWER, BLOW_ISOLATE, BLOW_MUTE, BLOW_PAUSE, BLOWS };

static void strike(struct room *room, unsigned number, enum blow blow, uint64_t ms)
{
    static const char *const texts[BLOWS] = {"is killed", "loses power", "is cut off",
                                             "cannot send", "stands still"};
    struct host *host = &room->world->hosts[number];
    struct sim_link cut = {.cut_until_ns = after_ms(room, ms)};
    room_say(room, "%s %s for %" PRIu64 " ms", host->name, texts[blow], ms);
    room->workload.expects_service = false;
    if (cut.cut_until_ns > room->faults_end_ns)
        room->faults_end_ns = cut.cut_until_ns;
    room->counts->faults++;
    room->counts->faults_in_jobs += room->oracle->jobs_running > 0;
    switch (blow) {
    case BLOW_KILL:
    case BLOW_POWER:
        host_end(host, blow == BLOW_POWER);
        room->off_until_ns[number] = cut.cut_until_ns;
        break;
    case BLOW_ISOLATE:
        sim_set_link(NULL, host->machine, &cut);
        sim_set_link(host->machine, NULL, &cut);
        break;
    case BLOW_MUTE:
        sim_set_link(host->machine, NULL, &cut);
        break;
    case BLOW_PAUSE:
    case BLOWS:
        sim_pause(host->machine, cut.cut_until_ns);
        break;
    }
}

void room_take_down(struct room *room, unsigned host, uint64_t ms)
{
    strike(room, host, (enum blow)draw(room->world, BLOW_ISOLATE + 1), ms);
}

/* The worker of a job is the host of one of its destinations. */
static void strike_job(struct room *room)
{
    struct world *world = room->world;
    uint32_t destinations = room->oracle->last_job.destinations & room->powered;
    uint32_t sources = room->oracle->last_job.sources & room->powered;
    uint64_t aim = draw(world, 8);
    uint64_t ms = draw(world, draw(world, 4) == 0 ? LONG_FAULT_MS_MAX : BRIEF_FAULT_MS_MAX);
    if (aim == 0) {
        for (unsigned i = 0; i < world->host_count; i++) {
            if ((room->powered & host_bit(i)) != 0)
                strike(room, i, BLOW_POWER, draw(world, 1000));
        }
        return;
    }
    unsigned victim = aim <= 4 && destinations != 0 ? room_draw_host(room, destinations)
                      : aim == 5 && sources != 0    ? room_draw_host(room, sources)
                                                    : room_prefer_coordinator(room, room->powered);
    bool is_alone = world->host_count == 1;
    strike(room, victim, (enum blow)draw(world, is_alone ? BLOW_POWER + 1 : BLOWS),
           is_alone ? ms % 1000 : ms);
}

/* --- time --- */

static uint64_t job_events(const struct room *room)
{
    return room->oracle->jobs_started + room->oracle->jobs_ended;
}

static bool never(void *context)
{
    (void)context;
    return false;
}

static bool has_job_event(void *context)
{
    const struct room *room = context;
    return job_events(room) != room->jobs_seen;
}

/* Up to a tick. A job takes between milliseconds and a second, so each scale is equally likely. */
static bool run_into_job(struct room *room, uint64_t until_ns)
{
    struct sim *sim = room->world->sim;
    room->jobs_seen = job_events(room);
    if (!sim_run(sim, has_job_event, room, until_ns))
        return false;
    uint64_t delay_ns = draw(room->world, IO_NS_PER_MS << draw(room->world, 9));
    (void)sim_run(sim, never, NULL, sim_now_ns(sim) + delay_ns); /* it is never done */
    return true;
}

static void do_rounds(struct room *room)
{
    uint64_t now_ns = sim_now_ns(room->world->sim);
    for (unsigned i = 0; i < room->world->host_count; i++) {
        if ((room->powered & host_bit(i)) != 0 && !room->world->hosts[i].running &&
            now_ns >= room->off_until_ns[i])
            room_start(room, i);
        const struct host *host = &room->world->hosts[i];
        if ((room->oracle->removed & host_bit(i)) != 0 && host->node != NULL &&
            node_ready(host->node))
            die(room->world, "a removed host serves again:", host->name);
    }
    if (now_ns >= room->next_check_ns) {
        layout_oracle_check_records(room->oracle);
        room->next_check_ns = after_ms(room, CHECK_MS);
    }
}

static uint64_t next_tick_ns(const struct room *room, uint64_t until_ns)
{
    return after_ms(room, TICK_MS) < until_ns ? after_ms(room, TICK_MS) : until_ns;
}

void room_wait_ms(struct room *room, uint64_t ms)
{
    struct sim *sim = room->world->sim;
    for (uint64_t until_ns = after_ms(room, ms); sim_now_ns(sim) < until_ns; do_rounds(room)) {
        if (room->faults_armed == 0 || room->powered == 0) {
            (void)sim_run(sim, never, NULL, next_tick_ns(room, until_ns)); /* it is never done */
        } else if (run_into_job(room, next_tick_ns(room, until_ns)) && draw(room->world, 2) == 0) {
            room->faults_armed--;
            strike_job(room);
        }
    }
}

bool room_await_job(struct room *room, uint64_t ms)
{
    for (uint64_t until_ns = after_ms(room, ms); sim_now_ns(room->world->sim) < until_ns;
         do_rounds(room)) {
        if (run_into_job(room, next_tick_ns(room, until_ns)))
            return true;
    }
    return false;
}

void room_await_ready(struct room *room, uint32_t hosts)
{
    uint64_t since_ns = sim_now_ns(room->world->sim);
    for (unsigned i = 0; i < room->world->host_count;) {
        const struct host *host = &room->world->hosts[i];
        since_ns = room->faults_end_ns > since_ns ? room->faults_end_ns : since_ns;
        if ((hosts & host_bit(i)) == 0 || (host->node != NULL && node_ready(host->node)))
            i++;
        else if (sim_now_ns(room->world->sim) > since_ns + READY_S_MAX * IO_NS_PER_S)
            die(room->world, "promise broken: never ready:", host->name);
        else
            room_wait_ms(room, TICK_MS);
    }
}
