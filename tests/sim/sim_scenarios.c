/* See sim_scenarios.h. Each scenario starts from a cluster that reports itself healthy, and leaves
 * every host running. What it may do, and what it expects, comes from the oracle alone. */
#include "sim_scenarios.h"

#include "base/mem.h"
#include "sim_splits.h"
#include "sim_trial.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

enum {
    FIRST_OBJECTS = 20, /* enough to land on most volumes */
    MORE_OBJECTS = 6,
    STOP_S_MAX = 100,
    LOG_SEGMENT_BYTES = 512 << 10,
    LOG_FILLING_OBJECTS = 80, /* inline ones: more than the log has allocated ahead */
    DAY_MS = 480000,          /* a month outlasts any trial */
    EXPIRY_WAIT_S = 25,       /* lifecycle rules are applied 24 times a day */
};
#define YEAR_MS (INT64_C(365) * 86400 * 1000)

static const char UNREADABLE[] = "promise broken: cannot read";

static uint32_t bit(unsigned host)
{
    return UINT32_C(1) << host;
}

static struct host *host_of(struct trial *trial, unsigned number)
{
    return &trial->world->hosts[number];
}

static bool chance(struct trial *trial, unsigned one_in)
{
    return draw(trial->world, one_in) == 0;
}

/* --- layouts --- */

static void draw_redundancy(struct trial *trial, unsigned parity_min)
{
    struct site *site = &trial->site;
    unsigned drives = site_drives(site, site_hosts(site));
    unsigned parity = drives > 2 && (parity_min > 1 || chance(trial, 2)) ? 2 : 1;
    unsigned data_max = drives - parity < 4 ? drives - parity : 4;
    site->parity_shards = parity;
    site->data_shards = data_max - (chance(trial, 2) ? (unsigned)draw(trial->world, data_max) : 0);
}

static void draw_site(struct trial *trial, unsigned hosts, bool zones, bool flags)
{
    static const unsigned char counts[] = {2, 3, 3, 3, 3, 4, 5, 5, 6, 6};
    struct world *world = trial->world;
    struct site *site = &trial->site;
    site->host_count = hosts != 0 ? hosts : counts[draw(world, sizeof counts)];
    unsigned drives_max = site->host_count <= 3 ? PROMISE_DRIVES_MAX : 2;
    unsigned usual = 1 + (chance(trial, 2) ? 0 : (unsigned)draw(world, drives_max - 1) + 1);
    bool unequal = chance(trial, 2);
    unsigned zone_count = zones && chance(trial, 3) ? 2 + (unsigned)draw(world, 3) : 0;
    for (unsigned i = 0; i < site->host_count; i++) {
        bool differs = unequal && chance(trial, 3);
        site->drives[i] = differs ? 1 + (unsigned)draw(world, drives_max + 1) % 4 : usual;
        site->zones[i] = zone_count == 0  ? 0
                         : i < zone_count ? 1 + i
                                          : 1 + (unsigned)draw(world, zone_count);
    }
    if (chance(trial, 5)) { /* one large host among small ones */
        for (unsigned i = 0; i < site->host_count; i++)
            site->drives[i] = 1;
        site->drives[draw(world, site->host_count)] = 2 + (unsigned)draw(world, 3);
    }
    if (flags && chance(trial, 4))
        draw_redundancy(trial, 1);
}

/* The command line of the host's next start follows the site. */
static void configure(struct trial *trial, unsigned number)
{
    const struct site *site = &trial->site;
    struct host *host = host_of(trial, number);
    host->drive_count = site->drives[number];
    host->zone = site->zones[number];
    host->redundancy =
        (struct redundancy){(uint8_t)site->data_shards, (uint8_t)site->parity_shards};
}

/* --- actions --- */

static void isolate(struct trial *trial, unsigned number, bool isolated)
{
    struct sim_link link = {.cut_until_ns = isolated ? UINT64_MAX : 0};
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        if (i == number)
            continue;
        struct sim_link between = link;
        if ((trial->isolated & bit(i)) != 0)
            between.cut_until_ns = UINT64_MAX;
        sim_set_link(host_of(trial, number)->machine, host_of(trial, i)->machine, &between);
        sim_set_link(host_of(trial, i)->machine, host_of(trial, number)->machine, &between);
    }
    trial->isolated = isolated ? trial->isolated | bit(number) : trial->isolated & ~bit(number);
}

static void take_down(struct trial *trial, uint32_t hosts)
{
    static const char *const ways[] = {"killed", "loses power", "is cut off"};
    trial->down |= hosts;
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        if ((hosts & bit(i)) == 0)
            continue;
        uint64_t way = draw(trial->world, 3);
        trial_say(trial, "%s %s", host_of(trial, i)->name, ways[way]);
        if (way == 2)
            isolate(trial, i, true);
        else
            host_end(host_of(trial, i), way == 1);
    }
}

static void bring_back(struct trial *trial, uint32_t hosts)
{
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        if ((hosts & bit(i)) == 0)
            continue;
        trial_say(trial, "%s is back", host_of(trial, i)->name);
        if ((trial->isolated & bit(i)) != 0)
            isolate(trial, i, false);
        if (!host_of(trial, i)->running)
            host_start(host_of(trial, i));
    }
    trial->down &= ~hosts;
}

static bool has_ended(void *context)
{
    return !((const struct host *)context)->running;
}

static void stop(struct trial *trial, unsigned number)
{
    struct sim *sim = trial->world->sim;
    struct host *host = host_of(trial, number);
    host->stopping = true;
    if (!sim_run(sim, has_ended, host, sim_now_ns(sim) + STOP_S_MAX * IO_NS_PER_S))
        die(trial->world, "host does not stop:", host->name);
}

/* One after the other, each with the flags that the site has now. */
static void restart_in_turn(struct trial *trial, uint32_t hosts)
{
    while (hosts != 0) {
        unsigned number = trial_draw_host(trial, hosts);
        hosts &= ~bit(number);
        trial_say(trial, "%s restarts", host_of(trial, number)->name);
        stop(trial, number);
        configure(trial, number);
        host_start(host_of(trial, number));
        trial_await_ready(trial);
    }
}

/* Faults of the leader matter most. */
static unsigned draw_victim(struct trial *trial)
{
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        if (gauge_of(host_of(trial, i), "shale_meta_leader") == 1 && chance(trial, 2))
            return i;
    }
    return trial_draw_host(trial, site_hosts(&trial->site));
}

/* --- what the oracle allows and expects --- */

/* Hosts that can go down in addition to those that are, none of `spared`, so that no further one
 * could with reads still promised. 0: not even one. */
static uint32_t draw_outage(struct trial *trial, uint32_t spared)
{
    uint32_t outage = 0;
    for (uint32_t left = site_hosts(&trial->site) & ~trial->down & ~spared; left != 0;) {
        unsigned one = trial_draw_host(trial, left);
        unsigned other = trial_draw_host(trial, left); /* large hosts fail more often */
        uint32_t host = bit(trial->site.drives[one] > trial->site.drives[other] ? one : other);
        left &= ~host;
        if (promised_service(&trial->site, trial->stored, trial->down | outage | host) !=
            SERVICE_NONE)
            outage |= host;
    }
    return outage;
}

static void check_service(struct trial *trial, uint32_t failed)
{
    enum service service = promised_service(&trial->site, trial->stored, failed);
    assert(service != SERVICE_NONE);
    trial_check_reads(trial, UNREADABLE);
    if (service == SERVICE_ALL)
        trial_check_writes(trial, MORE_OBJECTS, failed);
}

/* Take hosts down under writes, and let the others notice. */
static void begin_outage(struct trial *trial, uint32_t hosts)
{
    trial_start_writes(trial, trial->down | hosts);
    take_down(trial, hosts);
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
}

/* --- scenarios; false: this layout does not allow it --- */

/* As many hosts as promised, or a zone; then others, which tests what was written meanwhile. */
static bool run_outage(struct trial *trial)
{
    uint32_t outage = draw_outage(trial, 0);
    for (unsigned round = 0; round < 2 && outage != 0; round++) {
        if (round > 0)
            trial_await_healthy(trial);
        begin_outage(trial, outage);
        check_service(trial, outage);
        bring_back(trial, outage);
        outage = draw_outage(trial, outage);
    }
    return true;
}

static void take_down_any(struct trial *trial, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        take_down(trial, bit(trial_draw_host(trial, trial_serving(trial))));
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    trial->world->claims_checked++;
}

/* Whatever is reported, in good times and in bad, must hold. */
static bool run_status(struct trial *trial)
{
    uint32_t outage = chance(trial, 3) ? 0 : draw_outage(trial, 0);
    if (outage != 0) {
        begin_outage(trial, bit(trial_draw_host(trial, outage)));
        check_service(trial, trial->down);
        trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    }
    trial_check_reported_data(trial);
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000); /* shards that seemed bad are rewritten */
    unsigned data = trial_reported_hosts(trial, "data");
    unsigned metadata = trial_reported_hosts(trial, "metadata");
    unsigned both = data < metadata ? data : metadata;
    if (both > 0) {
        take_down_any(trial, both);
        trial_check_reads(trial, "status overclaims hosts: without them cannot read");
    }
    if (metadata > both)
        take_down_any(trial, metadata - both);
    if (metadata > 0)
        trial_check_inline_writes(trial, 1);
    bring_back(trial, trial->down);
    return true;
}

/* Drives return errors until their host is restarted. */
static bool run_drives(struct trial *trial)
{
    unsigned count = promised_drive_failures(&trial->site, trial->stored);
    if (count == 0)
        return false;
    for (unsigned i = 0; i < count; i++) {
        unsigned number = trial_draw_host(trial, trial_serving(trial));
        const char *drive = sim_directories[draw(trial->world, trial->site.drives[number])];
        trial_say(trial, "%s:%s fails", host_of(trial, number)->name, drive);
        host_of(trial, number)->hurt = true;
        sim_set_fault(
            host_of(trial, number)->machine,
            &(struct sim_fault){.prefix = drive, .read_fails = true, .write_fails = true});
        trial->impaired |= bit(number);
    }
    trial_start_writes(trial, trial->impaired); /* so that the errors show */
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    trial_check_reads(trial, UNREADABLE);
    if (promised_service(&trial->site, trial->stored, trial->impaired) == SERVICE_ALL)
        trial_check_writes(trial, MORE_OBJECTS, trial->impaired);
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        if ((trial->impaired & bit(i)) == 0)
            continue;
        host_end(host_of(trial, i), false);
        sim_clear_faults(host_of(trial, i)->machine);
        host_of(trial, i)->hurt = false;
    }
    bring_back(trial, trial->impaired);
    trial->impaired = 0;
    return true;
}

/* A host is lost for good, perhaps long enough to be rebuilt elsewhere, and comes back empty while
 * as many others are down as the promise allows. */
static bool run_replace(struct trial *trial)
{
    uint32_t outage = draw_outage(trial, 0);
    if (outage == 0)
        return false;
    unsigned lost = trial_draw_host(trial, outage);
    begin_outage(trial, bit(lost));
    if (chance(trial, 2))
        trial_wait_ms(trial, (OUT_SECONDS + 20) * 1000);
    check_service(trial, bit(lost));
    if (outage != bit(lost) && chance(trial, 2))
        begin_outage(trial, outage & ~bit(lost));
    trial_say(trial, "%s is emptied", host_of(trial, lost)->name);
    host_empty(host_of(trial, lost));
    uint32_t failed = trial->down;
    bring_back(trial, bit(lost));
    trial_await_ready(trial);
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    check_service(trial, failed);
    bring_back(trial, trial->down);
    return true;
}

static void check_reshaped(struct trial *trial)
{
    trial->reshaped = true;
    trial->stored = durability_of_both(trial->stored, promised_durability(&trial->site, 0));
    trial_await_healthy(trial);
    check_service(trial, 0);
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    trial_check_reported_data(trial);
}

/* One host gets another drive, or the cluster another host. */
static bool run_add(struct trial *trial)
{
    struct site *site = &trial->site;
    unsigned number = trial_draw_host(trial, site_hosts(site));
    if (site->drives[number] < PROMISE_DRIVES_MAX && chance(trial, 3)) {
        site->drives[number]++;
        restart_in_turn(trial, bit(number));
    } else if (site->host_count < PROMISE_HOSTS_MAX) {
        uint32_t former = site_hosts(site);
        unsigned added = site->host_count++;
        site->drives[added] = site->drives[number];
        site->zones[added] = site->zones[number];
        trial_say(trial, "a host is added");
        world_add_host(trial->world);
        configure(trial, added);
        trial->impaired = bit(added);
        host_start(host_of(trial, added));
        restart_in_turn(trial, former);
        trial->impaired = 0;
        trial_await_ready(trial);
    }
    check_reshaped(trial);
    return true;
}

/* Another --redundancy, with no less parity, and zones where there were none. */
static bool run_flags(struct trial *trial)
{
    struct site *site = &trial->site;
    if (site->zones[0] == 0 && trial->zones && chance(trial, 2)) {
        for (unsigned i = 0; i < site->host_count; i++)
            site->zones[i] = 1 + i % 3;
    } else {
        draw_redundancy(trial, promised_durability(site, 0).drives);
    }
    restart_in_turn(trial, site_hosts(site));
    check_reshaped(trial);
    return true;
}

/* Another program fills every drive of one host. */
static bool run_full(struct trial *trial)
{
    unsigned number = draw_victim(trial);
    struct host *host = host_of(trial, number);
    if (promised_service(&trial->site, trial->stored, bit(number)) != SERVICE_ALL)
        return false;
    trial_say(trial, "%s is full", host->name);
    trial->impaired = bit(number);
    sim_set_fault(host->machine, &(struct sim_fault){.prefix = "",
                                                     .full = true,
                                                     .taken_bytes = UINT64_C(64) << 30,
                                                     .copies_on_write = chance(trial, 2)});
    kv_memory_set_full(host->stores, chance(trial, 3)); /* else its store has not had to flush */
    trial_start_writes(trial, bit(number));
    trial_churn(trial, trial_serving(trial), LOG_FILLING_OBJECTS, 16000);
    trial_wait_ms(trial, 2 * TRIAL_NOTICE_S * 1000);
    check_service(trial, bit(number));
    trial_check_readiness(trial, number);
    sim_clear_faults(host->machine);
    kv_memory_set_full(host->stores, false);
    trial->impaired = 0;
    return true;
}

/* One host can only send, or only receive. The others serve, and it does not pretend to. */
static bool run_partition(struct trial *trial)
{
    unsigned number = draw_victim(trial);
    struct sim_machine *machine = host_of(trial, number)->machine;
    if (promised_service(&trial->site, trial->stored, bit(number)) == SERVICE_NONE)
        return false;
    bool deaf = chance(trial, 2);
    trial_say(trial, "%s cannot %s", host_of(trial, number)->name, deaf ? "receive" : "send");
    trial->down = bit(number);
    trial_start_writes(trial, trial->down);
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        struct sim_machine *other = host_of(trial, i)->machine;
        if (i != number)
            sim_set_link(deaf ? other : machine, deaf ? machine : other,
                         &(struct sim_link){.cut_until_ns = UINT64_MAX});
    }
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    trial_check_readiness(trial, number);
    check_service(trial, trial->down);
    isolate(trial, number, false);
    trial->down = 0;
    return true;
}

static void insist(struct io *io, struct trial *trial, const struct request *request)
{
    struct operation operation = {.request = *request};
    for (unsigned attempt = 0; operation.status / 100 != 2 && operation.status != 409; attempt++) {
        if (attempt == 100)
            die(trial->world, "promise broken: request fails:", request->target);
        operation.host = host_of(trial, trial_draw_host(trial, trial_serving(trial)));
        operation_run(io, &operation);
        (void)io_sleep_ms(io, 100); /* never canceled here */
    }
}

static void put_expiry_rule(struct io *io, struct trial *trial)
{
    insist(io, trial,
           &(struct request){
               .method = "PUT",
               .target = "/bucket?lifecycle",
               .body = SLICE_LITERAL("<LifecycleConfiguration><Rule><Filter/><Status>Enabled"
                                     "</Status><Expiration><Days>30</Days></Expiration></Rule>"
                                     "</LifecycleConfiguration>")});
}

/* One clock is a year off; a rule that expires objects after a month must find none. */
static bool run_clock(struct trial *trial)
{
    unsigned number = draw_victim(trial);
    struct host *host = host_of(trial, number);
    if (promised_service(&trial->site, trial->stored, bit(number)) != SERVICE_ALL)
        return false;
    int64_t offset_ms = chance(trial, 3) ? -YEAR_MS : YEAR_MS;
    trial_say(trial, "the clock of %s is %s", host->name, offset_ms < 0 ? "behind" : "ahead");
    trial_run(trial, put_expiry_rule);
    trial->impaired = bit(number);
    sim_set_clock_offset(host->machine, offset_ms);
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    trial_check_writes(trial, MORE_OBJECTS, 0);
    trial_wait_ms(trial, EXPIRY_WAIT_S * 1000);
    trial_check_reads(trial, UNREADABLE);
    sim_set_clock_offset(host->machine, 0);
    trial->impaired = 0;
    return true;
}

struct recovery {
    struct host *host;
    enum err result;
    bool done;
};

static void recover_fiber(struct io *io, void *argument)
{
    static const char *const directories[DRIVES_MAX] = {"/d1/meta", "/d2/meta", "/d3/meta",
                                                        "/d4/meta"};
    struct recovery *recovery = argument;
    struct meta_recover_options options = {.directories = directories,
                                           .count = recovery->host->drive_count,
                                           .kv = kv_memory_provider(recovery->host->stores),
                                           .accept_loss = true};
    recovery->result = meta_recover(io, &options);
    recovery->done = true;
}

static bool is_recovered(void *context)
{
    return ((const struct recovery *)context)->done;
}

/* The hosts that seemed lost run without the recovered one, and outgrow it in term and log. */
static void run_old_side(struct trial *trial, unsigned survivor, uint32_t others)
{
    isolate(trial, survivor, true);
    bring_back(trial, others);
    for (uint64_t restarts = draw(trial->world, 3); restarts > 0; restarts--) {
        trial_wait_ms(trial, 3000);
        for (unsigned i = 0; i < trial->site.host_count; i++) {
            if (i != survivor)
                host_end(host_of(trial, i), false);
        }
        bring_back(trial, others);
    }
    trial_wait_ms(trial, 3000);
    trial_churn(trial, others, 4 * MORE_OBJECTS, 100);
    isolate(trial, survivor, false);
}

/* All hosts but one seem lost, the operator recovers on the last, and the others return after all.
 * Nothing is in flight, so the recovered replica has everything that was acknowledged. */
static bool run_recover(struct trial *trial)
{
    const struct site *site = &trial->site;
    struct sim *sim = trial->world->sim;
    if (site->host_count > 3)
        return false;
    unsigned survivor =
        site->host_count == 2 ? 1 - site->voting_host : trial_draw_host(trial, site_hosts(site));
    uint32_t others = site_hosts(site) & ~bit(survivor);
    struct recovery recovery = {.host = host_of(trial, survivor)};
    struct split_counts *splits = splits_finish(trial->world);
    if (splits != NULL)
        trial_wait_ms(trial, 2000); /* until the last split has reached the survivor */
    take_down(trial, others);
    stop(trial, survivor);
    trial_say(trial, "%s is recovered", recovery.host->name);
    if (sim_spawn(recovery.host->machine, 0, recover_fiber, &recovery) != OK ||
        !sim_run(sim, is_recovered, &recovery, sim_now_ns(sim) + STOP_S_MAX * IO_NS_PER_S) ||
        recovery.result != OK)
        die(trial->world, "promise broken: cannot recover on", recovery.host->name);
    trial->site.voting_host = survivor;
    host_start(recovery.host);
    trial_await_ready(trial);
    if (splits != NULL) {
        splits_recover_ranges(trial->world, recovery.host);
        splits_start(trial->world, splits);
    }
    trial_check_inline_writes(trial, MORE_OBJECTS); /* one host is too few for shards */
    bool survivor_rests = chance(trial, 3);         /* then it meets the old side while it starts */
    if (survivor_rests)
        stop(trial, survivor);
    if (survivor_rests || chance(trial, 2))
        run_old_side(trial, survivor, others);
    bring_back(trial, site_hosts(site));
    trial_wait_ms(trial, TRIAL_NOTICE_S * 1000);
    trial_await_ready(trial);
    trial_check_inline_writes(trial, MORE_OBJECTS);
    trial_check_reads(trial, UNREADABLE);
    trial_await_healthy(trial);
    check_service(trial, 0);
    return true;
}

/* --- a trial --- */

static const struct scenario {
    const char *name;
    bool (*run)(struct trial *trial); /* NULL: it only widens the choice of layouts */
    bool is_default;                  /* the product passes it */
} SCENARIOS[] = {
    {"zones", NULL, true},          {"redundancy", NULL, true},
    {"outage", run_outage, true},   {"status", run_status, true},
    {"drives", run_drives, true},   {"replace", run_replace, true},
    {"add", run_add, true},         {"flags", run_flags, true},
    {"full", run_full, true},       {"clock", run_clock, true},
    {"recover", run_recover, true}, {"partition", run_partition, true},
};
enum { ZONES, REDUNDANCY, SCENARIO_COUNT = sizeof SCENARIOS / sizeof SCENARIOS[0] };
static_assert((int)SCENARIO_COUNT <= (int)SCENARIOS_MAX, "each is counted");

bool scenarios_parse(const char *names, uint32_t *out_scenarios)
{
    *out_scenarios = 0;
    for (struct slice rest = slice_of_text(names); rest.bytes > 0;) {
        struct slice name = slice_first(rest, slice_find(rest, ','));
        uint32_t named = 0;
        for (unsigned i = 0; i < SCENARIO_COUNT; i++) {
            if (slice_equal_text(name, SCENARIOS[i].name) || slice_equal_text(name, "all") ||
                (slice_equal_text(name, "default") && SCENARIOS[i].is_default))
                named |= bit(i);
        }
        if (named == 0)
            break;
        *out_scenarios |= named;
        if (name.bytes == rest.bytes)
            return true;
        rest = slice_skip(rest, name.bytes + 1);
    }
    fputs("sim_cluster: cannot parse the scenarios; give a list of default,all", stderr);
    for (unsigned i = 0; i < SCENARIO_COUNT; i++)
        fprintf(stderr, ",%s", SCENARIOS[i].name);
    fputc('\n', stderr);
    return false;
}

static void make_bucket(struct io *io, struct trial *trial)
{
    insist(io, trial, &(struct request){.method = "PUT", .target = "/bucket"});
}

/* The first of the scenarios, in random order, that the layout allows. */
static void run_step(struct trial *trial, uint32_t scenarios)
{
    while (scenarios != 0) {
        unsigned number = trial_draw_host(trial, scenarios);
        const struct scenario *scenario = &SCENARIOS[number];
        scenarios &= ~bit(number);
        trial->world->scenario = scenario->name;
        trial_say(trial, "scenario %s", scenario->name);
        if (scenario->run != NULL && scenario->run(trial)) {
            trial->world->scenarios[number]++;
            trial_await_healthy(trial);
            return;
        }
    }
}

static void verify(void *trial)
{
    trial_check_reads(trial, UNREADABLE);
}

void scenarios_run(struct world *world, uint32_t scenarios, unsigned hosts, unsigned steps)
{
    struct trial *trial = mem_new(struct trial);
    trial->world = world;
    trial->zones = (scenarios & bit(ZONES)) != 0;
    draw_site(trial, hosts, trial->zones, (scenarios & bit(REDUNDANCY)) != 0);
    world->scenarios[ZONES] += trial->site.zones[0] != 0;
    world->scenarios[REDUNDANCY] += trial->site.data_shards != 0;
    world->scenario = "start";
    world->day_ms = DAY_MS;
    world->log_segment_bytes = LOG_SEGMENT_BYTES;
    trial->stored = promised_durability(&trial->site, 0);
    for (unsigned i = 0; i < trial->site.host_count; i++) {
        world_add_host(world);
        configure(trial, i);
    }
    bring_back(trial, site_hosts(&trial->site));
    trial_await_ready(trial);
    trial_run(trial, make_bucket);
    trial_await_healthy(trial);
    trial_check_writes(trial, FIRST_OBJECTS, 0);
    trial_await_healthy(trial);
    for (unsigned i = 0; i < steps && trial->object_count < TRIAL_OBJECTS_MAX - 100; i++)
        run_step(trial, scenarios);
    trial_check_reads(trial, UNREADABLE);
    splits_finish(world);
    world_finish(world, site_hosts(&trial->site), verify, trial);
    mem_free(trial);
}

void scenarios_print(const uint64_t *counts)
{
    for (unsigned i = 0; i < SCENARIO_COUNT; i++)
        printf(" %s %llu", SCENARIOS[i].name, (unsigned long long)counts[i]);
}
