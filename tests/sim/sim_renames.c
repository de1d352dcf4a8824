/* See sim_renames.h. */
#include "sim_renames.h"

#include "base/crc.h"
#include "base/mem.h"
#include "linearizability.h"

#include <stdlib.h>

enum {
    RACERS = 3,
    STEPS_PER_BURST = 3, /* of one racer, at most */
    BURSTS = 3,
    UNKNOWN_CALLS_MAX = 4, /* more end the round, since each doubles the search */
    NAME_BYTES = 64,
    LISTED_ROUNDS = 12,
    FINISH_S = 15, /* for the task that finishes abandoned renames */
    READ_ATTEMPTS = 1000,
};
#define RENAME_NS_MAX (500 * IO_NS_PER_MS)
/* The last step of a racer can be four calls. */
static_assert(RACERS * (STEPS_PER_BURST + 3) * BURSTS + HISTORY_KEYS <= HISTORY_CALLS_MAX);

/* Each round has keys of its own, which a late request of an earlier one cannot disturb. */
struct round {
    struct world *world;
    unsigned number;
    struct history history;
    unsigned unknown_count, token_count;
    struct call last_rename;
    uint32_t sizes[HISTORY_KEYS]; /* a guess */
    uint64_t rename_ns;           /* how long the last one took that succeeded */
};

/* A bound between key ranges separates the keys of all later rounds. The digit chooses the
 * encryption. */
static void name_key(const struct round *round, unsigned key, const char *query, char *out)
{
    snprintf(out, NAME_BYTES, "/" RENAMES_BUCKET "/%c/%u-%04u%s", 'a' + key, round->number % 4,
             round->number, query);
}

/* In the version row, inline, packed or in a block. */
static uint32_t draw_bytes(struct world *world)
{
    static const uint32_t sizes[] = {1, 300, 1100, 1100, 6000, 17000, 17000};
    return sizes[draw(world, sizeof sizes / sizeof sizes[0])] + (uint32_t)draw(world, 200);
}

/* --- one call --- */

static void record(struct round *round, struct call call, unsigned status)
{
    struct world *world = round->world;
    bool is_read = call.kind == CALL_GET || call.kind == CALL_LIST;
    bool is_answered = status / 100 == 2 || status == 400 || status == 404 || status == 412;
    if (!is_answered && status / 100 == 4)
        die(world, "a valid request is rejected in", RENAMES_BUCKET);
    if (status == 503 || status == 507 || (is_read && !is_answered))
        return;
    call.status = is_answered ? status : 0;
    call.ended_ns = sim_now_ns(world->sim);
    round->unknown_count += !is_answered;
    round->history.calls[round->history.count++] = call;
    world->renames += call.kind == CALL_RENAME && status == 200;
    world->appends += call.kind == CALL_APPEND && status == 200;
}

static unsigned perform(struct io *io, struct round *round, struct operation *operation)
{
    operation->host = some_host(round->world);
    if (operation->host->node == NULL)
        return 503; /* the connection is refused */
    operation_run(io, operation);
    return operation->status;
}

static bool get(struct io *io, struct round *round, unsigned key)
{
    char target[NAME_BYTES];
    AUTO_VALUE(bytes) body = {.max = REQUEST_ANSWER_BYTES_MAX};
    struct call call = {.kind = CALL_GET, .key = key, .began_ns = sim_now_ns(round->world->sim)};
    name_key(round, key, "", target);
    unsigned status = perform(
        io, round,
        &(struct operation){.request = {.method = "GET", .target = target}, .out_body = &body});
    if (status == 200)
        call.value = (struct value){crc32c_update(0, bytes_slice(&body)), (uint32_t)body.bytes};
    if (status == 200 || status == 404)
        round->sizes[key] = call.value.bytes;
    record(round, call, status);
    return status == 200 || status == 404;
}

static void write_key(struct io *io, struct round *round, enum call_kind kind, unsigned key)
{
    struct world *world = round->world;
    char target[NAME_BYTES];
    char offset[16];
    uint32_t bytes = kind == CALL_DELETE ? 0 : draw_bytes(world);
    uint8_t *body = mem_alloc(bytes + 8);
    content_fill(body, bytes, ++world->next_seed);
    struct call call = {.kind = kind,
                        .key = key,
                        .value = {crc32c_update(0, slice_of(body, bytes)), bytes},
                        .offset = kind == CALL_APPEND ? round->sizes[key] : 0,
                        .began_ns = sim_now_ns(world->sim)};
    name_key(round, key, "", target);
    snprintf(offset, sizeof offset, "%u", call.offset);
    struct operation operation = {.request = {.method = kind == CALL_DELETE ? "DELETE" : "PUT",
                                              .target = target,
                                              .body = slice_of(body, bytes),
                                              .headers = {{"x-amz-write-offset-bytes",
                                                           kind == CALL_APPEND ? offset : NULL}}}};
    unsigned status = perform(io, round, &operation);
    mem_free(body);
    if (kind != CALL_APPEND && status / 100 == 4)
        die(world, "a valid write is rejected:", target);
    if (status / 100 == 2)
        round->sizes[key] = call.offset + bytes;
    record(round, call, status);
}

/* The gateway gives up after `timeout_ns`, unless that is 0. Returns the status. */
static unsigned rename_key(struct io *io, struct round *round, struct call call,
                           uint64_t timeout_ns)
{
    struct world *world = round->world;
    char target[NAME_BYTES];
    char source[NAME_BYTES];
    char token[NAME_BYTES];
    name_key(round, call.key, "?renameObject", target);
    name_key(round, call.source, "", source);
    snprintf(token, sizeof token, "%u-%u", round->number, call.token);
    round->last_rename = call;
    call.began_ns = sim_now_ns(world->sim);
    struct operation operation = {
        .request = {.method = "PUT",
                    .target = target,
                    .headers = {{"x-amz-rename-source", source},
                                {"x-amz-client-token", token},
                                {"if-none-match", call.only_if_new ? "*" : NULL}}},
        .timeout_ns = timeout_ns};
    unsigned status = perform(io, round, &operation);
    if (status == 200) {
        round->sizes[call.key] = round->sizes[call.source];
        round->sizes[call.source] = 0;
    }
    record(round, call, status);
    return status;
}

/* Rename there and back, and abandon the second halfway: it takes about as long as the first.
 * Returns whether its outcome is unknown. */
static bool abandon(struct io *io, struct round *round, struct call there)
{
    struct world *world = round->world;
    uint64_t began_ns = sim_now_ns(world->sim);
    if (rename_key(io, round, there, 0) != 200)
        return false;
    round->rename_ns = (sim_now_ns(world->sim) - began_ns) % RENAME_NS_MAX;
    struct call back = {.kind = CALL_RENAME,
                        .key = there.source,
                        .source = there.key,
                        .token = round->token_count++};
    return rename_key(io, round, back, 1 + round->rename_ns * (40 + draw(world, 40)) / 100) == 500;
}

static struct call new_rename(struct round *round, unsigned source)
{
    unsigned key = (source + 1 + (unsigned)draw(round->world, HISTORY_KEYS - 1)) % HISTORY_KEYS;
    return (struct call){.kind = CALL_RENAME,
                         .key = key,
                         .source = source,
                         .token = round->token_count++,
                         .only_if_new = draw(round->world, 4) == 0};
}

/* If the destination has the object, the source must not. */
static void abandon_and_read(struct io *io, struct round *round, struct call there)
{
    if (abandon(io, round, there) && get(io, round, there.source))
        (void)get(io, round, there.key);
}

/* --- rounds --- */

static void race(struct io *io, void *argument)
{
    struct round *round = argument;
    struct world *world = round->world;
    for (uint64_t steps = 1 + draw(world, STEPS_PER_BURST); steps > 0; steps--) {
        (void)io_sleep_until(io, io_now_ns(io) +
                                     draw(world, 1 + round->rename_ns)); /* never canceled here */
        unsigned key = (unsigned)draw(world, HISTORY_KEYS);
        uint64_t choice = draw(world, 20);
        if (round->sizes[key] == 0 && choice >= 10 && draw(world, 4) > 0)
            choice = 5;
        if (choice < 5)
            (void)get(io, round, key);
        else if (choice < 11)
            write_key(io, round,
                      choice == 10  ? CALL_DELETE
                      : choice == 9 ? CALL_PUT
                                    : CALL_APPEND,
                      key);
        else if (choice < 13 && round->token_count > 0)
            (void)rename_key(io, round, round->last_rename, 0);
        else if (choice < 15 || steps > 1)
            (void)rename_key(io, round, new_rename(round, key), 0);
        else
            abandon_and_read(io, round, new_rename(round, key));
    }
}

static void run_bursts(struct io *io, struct round *round)
{
    for (unsigned i = 0; i < BURSTS && round->unknown_count < UNKNOWN_CALLS_MAX; i++) {
        struct fiber_group racers;
        fiber_group_init(&racers);
        for (unsigned j = 0; j < RACERS; j++) {
            if (fiber_group_spawn(io, &racers, race, round) != OK)
                die(round->world, "no fiber", "");
        }
        fiber_group_wait(io, &racers);
        (void)io_sleep_ms(io, draw(round->world, 2000)); /* some objects get packed */
    }
}

static bool list(struct io *io, struct round *round, unsigned key)
{
    char target[2 * NAME_BYTES];
    AUTO_VALUE(bytes) body = {.max = REQUEST_ANSWER_BYTES_MAX};
    struct call call = {.kind = CALL_LIST, .key = key, .began_ns = sim_now_ns(round->world->sim)};
    snprintf(target, sizeof target, "/" RENAMES_BUCKET "?prefix=%c%%2F%u-%04u", 'a' + key,
             round->number % 4, round->number);
    if (perform(io, round,
                &(struct operation){.request = {.method = "GET", .target = target},
                                    .out_body = &body}) != 200)
        return false;
    AUTO_STRING text = slice_to_text(bytes_slice(&body));
    const char *size = strstr(text, "<Size>");
    call.value.bytes = size == NULL ? 0 : (uint32_t)strtoul(size + strlen("<Size>"), NULL, 10);
    record(round, call, 200);
    return true;
}

static void read_all(struct io *io, struct round *round,
                     bool (*read)(struct io *io, struct round *round, unsigned key))
{
    for (unsigned key = 0, attempts = 0; key < HISTORY_KEYS; attempts++) {
        if (attempts == READ_ATTEMPTS)
            die(round->world, "a key cannot be read in", RENAMES_BUCKET);
        if (read(io, round, key))
            key++;
        else
            (void)io_sleep_ms(io, 200); /* never canceled here */
    }
}

static void check(struct io *io, struct round *round)
{
    read_all(io, round, get);
    if (history_is_linearizable(&round->history))
        return;
    fprintf(stderr, "round %u:\n", round->number);
    history_print(&round->history, stderr);
    die(round->world, "a history is not linearizable in", RENAMES_BUCKET);
}

/* In a healthy cluster, listings become right although no request names the source any more. */
static void abandon_and_list(struct io *io, struct world *world, unsigned number)
{
    struct round *rounds = mem_alloc_array(LISTED_ROUNDS, sizeof *rounds);
    for (unsigned i = 0; i < LISTED_ROUNDS; i++) {
        rounds[i] = (struct round){.world = world, .number = number + i};
        write_key(io, &rounds[i], CALL_PUT, 0);
        (void)abandon(io, &rounds[i], new_rename(&rounds[i], 0));
    }
    (void)io_sleep_ms(io, FINISH_S * 1000); /* never canceled here */
    for (unsigned i = 0; i < LISTED_ROUNDS; i++) {
        read_all(io, &rounds[i], list);
        check(io, &rounds[i]);
    }
    mem_free(rounds);
}

void renames_client_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct round *round = mem_new(struct round);
    unsigned number = 0;
    request_insist(io, world, &(struct request){.method = "PUT", .target = "/" RENAMES_BUCKET});
    for (; !world->clients_end; number++) {
        *round = (struct round){.world = world, .number = number, .rename_ns = round->rename_ns};
        run_bursts(io, round);
        check(io, round);
    }
    mem_free(round);
    abandon_and_list(io, world, number);
    world->clients_running--;
}
