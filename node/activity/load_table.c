/* See load_table.h. A cache's mutex is taken before a set's. */
#include "load_table.h"

#include "base/hash.h"
#include "base/mem.h"

#include <pthread.h>

enum {
    CACHE_SLOTS = 64,
    WAYS = 16,
    SETS = LOAD_TABLE_NAMES_MAX / WAYS,
    MINUTE_TICKS = 60 / LOAD_TICK_S,
    MINUTE_SLOTS = MINUTE_TICKS + 1,
    HOUR_SLOT_TICKS = 5 * MINUTE_TICKS,
    HOUR_SLOTS = 60 * MINUTE_TICKS / HOUR_SLOT_TICKS + 1,
    BYTES_PER_WEIGHT = 64 << 10, /* weigh as much as a request */
};

struct tally {
    uint64_t hash;
    struct load load; /* without requests: unused */
    bool exists;
    char name[LOAD_NAME_BYTES_MAX + 1];
    uint64_t team;       /* a hash */
    uint64_t charged_id; /* of the bucket of `charged`; 0: that is unused */
    struct meter_reading charged;
};

struct windows {
    struct load minute[MINUTE_SLOTS], hour[HOUR_SLOTS];
};

struct entry {
    char name[LOAD_NAME_BYTES_MAX + 1];
    struct load total;
    struct windows windows;
};

struct set {
    pthread_mutex_t mutex;
    uint64_t tick;
    unsigned count;
    uint64_t hashes[WAYS], weights[WAYS], teams[WAYS];
    struct entry *entries[WAYS];
    struct windows *replaced; /* the sum of former entries, or NULL */
};

struct cache {
    pthread_mutex_t mutex;
    struct tally slots[CACHE_SLOTS];
};

struct load_table {
    struct set sets[SETS];
    struct meter *meter;
    unsigned cache_count;
    struct cache caches[];
};

struct load_table *load_table_new(unsigned reactor_count, struct meter *meter)
{
    struct load_table *table = mem_alloc(sizeof *table + reactor_count * sizeof(struct cache));
    table->meter = meter;
    table->cache_count = reactor_count;
    for (unsigned i = 0; i < reactor_count; i++)
        pthread_mutex_init(&table->caches[i].mutex, NULL);
    for (unsigned i = 0; i < SETS; i++)
        pthread_mutex_init(&table->sets[i].mutex, NULL);
    return table;
}

void load_table_free(struct load_table *table)
{
    if (table == NULL)
        return;
    for (unsigned i = 0; i < table->cache_count; i++)
        pthread_mutex_destroy(&table->caches[i].mutex);
    for (struct set *set = table->sets; set < table->sets + SETS; set++) {
        for (unsigned way = 0; way < set->count; way++)
            mem_free(set->entries[way]);
        mem_free(set->replaced);
        pthread_mutex_destroy(&set->mutex);
    }
    mem_free(table);
}

/* --- counting --- */

/* The lightest way of the accounts that have the most, with the newcomer. */
static unsigned choose_victim(const struct set *set, uint64_t newcomer)
{
    unsigned victim = 0, most = 0;
    for (unsigned way = 0; way < WAYS; way++) {
        unsigned share = set->teams[way] == newcomer;
        for (unsigned other = 0; other < WAYS; other++)
            share += set->teams[other] == set->teams[way];
        if (share > most || (share == most && set->weights[way] < set->weights[victim])) {
            victim = way;
            most = share;
        }
    }
    return victim;
}

static unsigned make_room(struct set *set, uint64_t team)
{
    if (set->count < WAYS) {
        set->entries[set->count] = mem_new(struct entry);
        return set->count++;
    }
    unsigned lightest = choose_victim(set, team);
    if (set->replaced == NULL)
        set->replaced = mem_new(struct windows);
    struct entry *entry = set->entries[lightest];
    for (unsigned i = 0; i < MINUTE_SLOTS; i++)
        load_add(&set->replaced->minute[i], &entry->windows.minute[i]);
    for (unsigned i = 0; i < HOUR_SLOTS; i++)
        load_add(&set->replaced->hour[i], &entry->windows.hour[i]);
    *entry = (struct entry){0};
    return lightest;
}

/* False: the name is unknown. */
static bool store(struct load_table *table, const struct tally *tally)
{
    struct set *set = &table->sets[tally->hash / CACHE_SLOTS % SETS];
    const struct load *load = &tally->load;
    pthread_mutex_lock(&set->mutex);
    unsigned way = 0;
    while (way < set->count &&
           (set->hashes[way] != tally->hash || strcmp(set->entries[way]->name, tally->name) != 0))
        way++;
    if (way == set->count && tally->exists) {
        way = make_room(set, tally->team);
        set->teams[way] = tally->team;
        set->hashes[way] = tally->hash;
        memcpy(set->entries[way]->name, tally->name, sizeof tally->name);
    }
    bool is_known = way < set->count;
    if (is_known) {
        struct entry *entry = set->entries[way];
        load_add(&entry->total, load);
        load_add(&entry->windows.minute[set->tick % MINUTE_SLOTS], load);
        load_add(&entry->windows.hour[set->tick / HOUR_SLOT_TICKS % HOUR_SLOTS], load);
        set->weights[way] +=
            load->requests + (load->received_bytes + load->sent_bytes) / BYTES_PER_WEIGHT;
    }
    pthread_mutex_unlock(&set->mutex);
    return is_known;
}

static void drain_charges(struct load_table *table, struct tally *tally)
{
    if (tally->charged_id == 0)
        return;
    meter_add(table->meter, &tally->charged);
    memset(tally->charged.counts, 0, sizeof tally->charged.counts);
    tally->charged_id = 0;
}

static void add_charge(struct load_table *table, struct tally *tally, struct request_charge charge,
                       const struct load *load)
{
    struct meter_reading *charged = &tally->charged;
    if (tally->charged_id != charge.bucket->id) { /* the name can have passed to another account */
        drain_charges(table, tally);
        tally->charged_id = charge.bucket->id;
        memcpy(charged->owner, charge.bucket->owner, sizeof charged->owner);
        memcpy(charged->bucket, charge.bucket->name, sizeof charged->bucket);
    }
    charged->counts[charge.kind] += load->requests;
    charged->counts[METER_BYTES_IN] += load->received_bytes;
    charged->counts[METER_BYTES_OUT] += load->sent_bytes;
}

static void drain(struct load_table *table, struct tally *tally)
{
    drain_charges(table, tally);
    if (tally->load.requests > 0 && !store(table, tally)) {
        struct tally unnamed = {.hash = hash64_of(SLICE_LITERAL(LOAD_NO_NAME)),
                                .load = tally->load,
                                .exists = true,
                                .name = LOAD_NO_NAME};
        bool stored = store(table, &unnamed);
        assert(stored);
    }
    tally->load = (struct load){0};
    tally->exists = false;
}

void load_table_add(struct load_table *table, unsigned reactor, const struct load_source *source,
                    const struct load *load)
{
    assert(reactor < table->cache_count);
    assert(load->requests > 0);
    struct slice name = source->name;
    if (name.bytes == 0 || name.bytes > LOAD_NAME_BYTES_MAX)
        name = SLICE_LITERAL(LOAD_NO_NAME);
    uint64_t hash = hash64_of(name);
    struct cache *cache = &table->caches[reactor];
    struct tally *tally = &cache->slots[hash % CACHE_SLOTS];
    pthread_mutex_lock(&cache->mutex);
    if (tally->hash != hash || !slice_equal_text(name, tally->name)) {
        drain(table, tally);
        tally->hash = hash;
        memcpy(tally->name, name.data, name.bytes);
        tally->name[name.bytes] = '\0';
    }
    load_add(&tally->load, load);
    if (source->exists && !tally->exists) {
        tally->exists = true;
        tally->team = source->team.bytes > 0 ? hash64_of(source->team) : 0;
    }
    if (source->charge.bucket != NULL)
        add_charge(table, tally, source->charge, load);
    pthread_mutex_unlock(&cache->mutex);
}

/* Names that exist go first, so that those of all reactors are known to the rest. */
void load_table_drain(struct load_table *table)
{
    for (unsigned i = 0; i < 2 * table->cache_count; i++) {
        struct cache *cache = &table->caches[i % table->cache_count];
        pthread_mutex_lock(&cache->mutex);
        for (unsigned slot = 0; slot < CACHE_SLOTS; slot++) {
            if (cache->slots[slot].exists || i >= table->cache_count)
                drain(table, &cache->slots[slot]);
        }
        pthread_mutex_unlock(&cache->mutex);
    }
}

/* --- time --- */

static void advance(struct windows *windows, uint64_t tick)
{
    windows->minute[tick % MINUTE_SLOTS] = (struct load){0};
    if (tick % HOUR_SLOT_TICKS == 0)
        windows->hour[tick / HOUR_SLOT_TICKS % HOUR_SLOTS] = (struct load){0};
}

void load_table_tick(struct load_table *table)
{
    load_table_drain(table);
    for (struct set *set = table->sets; set < table->sets + SETS; set++) {
        pthread_mutex_lock(&set->mutex);
        set->tick++;
        for (unsigned way = 0; way < set->count; way++) {
            advance(&set->entries[way]->windows, set->tick);
            if (set->tick % HOUR_SLOT_TICKS == 0)
                set->weights[way] /= 2; /* past load must not hold a place for ever */
        }
        if (set->replaced != NULL)
            advance(set->replaced, set->tick);
        pthread_mutex_unlock(&set->mutex);
    }
}

static void add_period(struct load *sum, const struct windows *windows, enum load_period period)
{
    for (unsigned i = 0; period == LOAD_MINUTE && i < MINUTE_SLOTS; i++)
        load_add(sum, &windows->minute[i]);
    for (unsigned i = 0; period == LOAD_HOUR && i < HOUR_SLOTS; i++)
        load_add(sum, &windows->hour[i]);
}

void load_table_read(struct load_table *table, enum load_period period, struct load_list *list)
{
    load_table_drain(table);
    for (struct set *set = table->sets; set < table->sets + SETS; set++) {
        pthread_mutex_lock(&set->mutex);
        for (unsigned way = 0; way < set->count; way++) {
            const struct entry *entry = set->entries[way];
            struct load load = period == LOAD_TOTAL ? entry->total : (struct load){0};
            add_period(&load, &entry->windows, period);
            if (load.requests > 0)
                load_list_add(list, entry->name, &load);
        }
        if (set->replaced != NULL)
            add_period(&list->other, set->replaced, period);
        pthread_mutex_unlock(&set->mutex);
    }
}
