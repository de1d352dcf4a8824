/* See sim_renames.h. */
#include "sim_renames.h"

#include "attributes.h"
#include "base/crc.h"
#include "base/mem.h"
#include "linearizability.h"
#include "meta/best_effort_list.h"
#include "meta/bucket_snapshots.h"
#include "meta/events.h"
#include "meta/paths.h"
#include "meta/prefix_rename.h"
#include "meta/ranges.h"
#include "s3/uri.h"
#include "sim_snapshots.h"

#include <stdlib.h>

enum {
    RACERS = 3,
    STEPS_PER_BURST = 3, /* of one racer, at most */
    BURSTS = 3,
    SNAPSHOTS_MAX = 2,
    UNKNOWN_CALLS_MAX = 4, /* more end the round, since each doubles the search */
    NAME_BYTES = 64,
    LISTED_ROUNDS = 12,
    FINISH_S = 15, /* for the task that finishes abandoned renames */
    READ_ATTEMPTS = 1000,
};
#define RENAME_NS_MAX (500 * IO_NS_PER_MS)
/* The last step of a racer can be four calls, and a round begins with up to two. */
static_assert(RACERS * (STEPS_PER_BURST + 3) * BURSTS + 2 + HISTORY_KEYS + SNAPSHOTS_MAX <=
              HISTORY_CALLS_MAX);

/* Each round has keys of its own, which a late request of an earlier one cannot disturb. */
struct round {
    struct world *world;
    unsigned number;
    bool has_directories; /* otherwise it has only one key for each */
    bool is_spread;       /* see name_object */
    struct history history;
    unsigned unknown_count, token_count, label_count;
    struct call last_rename;
    uint32_t sizes[HISTORY_KEYS]; /* a guess */
    uint64_t rename_ns;           /* how long the last one took that succeeded */
    struct taken_snapshot *snapshots[SNAPSHOTS_MAX];
    unsigned snapshot_count;
};

static unsigned key_count(const struct round *round)
{
    return round->has_directories ? HISTORY_KEYS : HISTORY_DIRECTORIES;
}

/* The digit chooses the encryption. `rest` is empty, or starts with a directory's letter. */
static struct slice name_in_tree(const struct round *round, const char *rest, char *out,
                                 size_t size)
{
    snprintf(out, size, "d/%u-%04u%s", round->number % 4, round->number, rest);
    return slice_of_text(out);
}

/* Without the bucket. If the round is spread, a bound between its directories also separates those
 * of all later ones. Otherwise they are neighbors, which one listing returns. */
static struct slice name_object(const struct round *round, unsigned key, char out[NAME_BYTES / 2])
{
    char file[] = {(char)('a' + key % HISTORY_DIRECTORIES), '/',
                   (char)('x' + key / HISTORY_DIRECTORIES), '\0'};
    if (!round->is_spread)
        return name_in_tree(round, file, out, NAME_BYTES / 2);
    snprintf(out, NAME_BYTES / 2, "%c/%u-%04u%s", file[0], round->number % 4, round->number,
             round->has_directories ? file + 1 : "");
    return slice_of_text(out);
}

/* The prefix of the directory with this number. */
static struct slice name_directory(const struct round *round, unsigned directory,
                                   char out[NAME_BYTES / 2])
{
    out[name_object(round, directory, out).bytes - 1] = '\0';
    return slice_of_text(out);
}

static void name_key(const struct round *round, unsigned key, const char *query, char *out)
{
    char name[NAME_BYTES / 2];
    (void)name_object(round, key, name);
    snprintf(out, NAME_BYTES, "/" RENAMES_BUCKET "/%s%s", name, query);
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
    bool is_read = call.kind == CALL_GET || call.kind == CALL_LIST || call.kind == CALL_LIST_ALL;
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
    world->directory_renames += call.kind == CALL_RENAME_DIRECTORY && status == 200;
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
    struct operation operation = {.request = {.method = "GET", .target = target},
                                  .out_body = &body};
    unsigned status = perform(io, round, &operation);
    if (status == 200)
        call.value = (struct value){crc32c_update(0, bytes_slice(&body)), (uint32_t)body.bytes,
                                    operation.label};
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
    body_fill_distinct(body, bytes, ++world->next_seed);
    struct call call = {.kind = kind,
                        .key = key,
                        .value = {.crc = crc32c_update(0, slice_of(body, bytes)), .bytes = bytes},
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
    return rename_key(io, round, back, 1 + round->rename_ns * (45 + draw(world, 45)) / 100) == 500;
}

static struct call new_rename(struct round *round, unsigned source)
{
    unsigned key =
        (source + 1 + (unsigned)draw(round->world, key_count(round) - 1)) % key_count(round);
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

static bool list(struct io *io, struct round *round, unsigned key)
{
    char name[NAME_BYTES / 2];
    AUTO_VALUE(bytes) target = {.max = 4 * (size_t)NAME_BYTES};
    AUTO_VALUE(bytes) body = {.max = REQUEST_ANSWER_BYTES_MAX};
    struct call call = {.kind = CALL_LIST, .key = key, .began_ns = sim_now_ns(round->world->sim)};
    bytes_append_text(&target, "/" RENAMES_BUCKET "?prefix=");
    s3_uri_encode(&target, name_object(round, key, name), false);
    AUTO_STRING url = slice_to_text(bytes_slice(&target));
    if (perform(io, round,
                &(struct operation){.request = {.method = "GET", .target = url},
                                    .out_body = &body}) != 200)
        return false;
    AUTO_STRING text = slice_to_text(bytes_slice(&body));
    const char *size = strstr(text, "<Size>");
    call.value.bytes = size == NULL ? 0 : (uint32_t)strtoul(size + strlen("<Size>"), NULL, 10);
    record(round, call, 200);
    return true;
}

/* --- calls that S3 lacks, to the metadata of some host --- */

struct meta_call {
    struct round *round;
    struct host *host;
    unsigned (*run)(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                    struct meta_call *call);
    struct call call;
    uint64_t timeout_ns; /* 0: ten seconds */
    unsigned status;
};

static void run_on_host(struct io *io, void *argument)
{
    struct meta_call *call = argument;
    struct node *node = host_acquire_node(io, call->host);
    struct bucket bucket;
    if (node == NULL)
        return;
    (void)io_set_deadline(io, io_now_ns(io) + 10 * IO_NS_PER_S);
    if (meta_bucket_find(io, node_meta_client(node), SLICE_LITERAL(RENAMES_BUCKET), &bucket) ==
        OK) {
        if (call->timeout_ns != 0)
            (void)io_set_deadline(io, io_now_ns(io) + call->timeout_ns);
        AUTO(meta_client) own = NULL; /* as a request has it */
        if (bucket.generation != 0 || call->call.kind == CALL_DELETE_DIRECTORY) {
            own = meta_client_with_origin(node_meta_client(node), &(struct event_origin){0});
            meta_client_set_generation(own, &bucket);
        }
        call->status = 500; /* if the host dies */
        call->status = call->run(io, own != NULL ? own : node_meta_client(node), bucket.id, call);
    }
    host_release_node(io, call->host);
}

static unsigned call_meta(struct io *io, struct meta_call call)
{
    struct world *world = call.round->world;
    call.host = some_host(world);
    call.status = 503;
    call.call.began_ns = sim_now_ns(world->sim);
    if (call.host->node != NULL)
        io_call(io, sim_machine_io(call.host->machine, 0), run_on_host, &call);
    record(call.round, call.call, call.status);
    return call.status;
}

/* The pause stands for authorization, and lets writes come between a page and its entry. */
static enum err examine(struct io *io, const struct object *object, bool is_open, uint64_t index,
                        void *world)
{
    (void)index;
    (void)is_open;
    (void)object;
    return io_sleep_ms(io, draw(world, 3)) == OK ? OK : ERR_TIMEOUT;
}

static unsigned run_rename(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                           struct meta_call *call)
{
    struct world *world = call->round->world;
    char names[2][NAME_BYTES / 2];
    struct prefix_rename request = {
        .bucket_id = bucket_id,
        .source = name_directory(call->round, call->call.source, names[0]),
        .destination = name_directory(call->round, call->call.key, names[1]),
        .step_keys = draw(world, 4) == 0 ? 2 : 1};
    enum err err = meta_prefix_rename(io, meta, &request, examine, world);
    return err == OK                    ? 200
           : err == ERR_NOT_FOUND       ? 404
           : err == ERR_NOT_EMPTY       ? 412
           : err == ERR_OUTCOME_UNKNOWN ? 500
                                        : 503;
}

/* The guard always holds, also if its facts are in several ranges. */
static unsigned run_deletion(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                             struct meta_call *call)
{
    char name[NAME_BYTES / 2];
    struct slice prefix = name_directory(call->round, call->call.key, name);
    struct prefix_rename request = {.bucket_id = bucket_id, .source = prefix, .step_keys = 1};
    struct path_guard guard = {.paths = {{slice_first(prefix, prefix.bytes - 1),
                                          .forbidden = PATH_OPEN | PATH_BELOW_FILE}},
                               .count = 1};
    meta_client_set_guard(meta, &guard);
    enum err err =
        meta_prefix_delete(io, meta, &request, examine, call->round->world, &(uint64_t){0});
    meta_client_set_guard(meta, NULL);
    assert(guard.unmet == 0);
    return err == OK ? 200 : err == ERR_NOT_FOUND ? 404 : err == ERR_OUTCOME_UNKNOWN ? 500 : 503;
}

/* A gateway can also copy objects to another range, but takes no small steps. */
static unsigned rename_at_gateway(struct io *io, struct round *round, struct call call,
                                  uint64_t timeout_ns)
{
    char source[NAME_BYTES / 2];
    char destination[NAME_BYTES / 2];
    char target[NAME_BYTES];
    (void)name_directory(round, call.source, source);
    (void)name_directory(round, call.key, destination);
    snprintf(target, sizeof target, "/" RENAMES_BUCKET "/%s?renameObject", destination);
    call.began_ns = sim_now_ns(round->world->sim);
    struct operation operation = {.request = {.method = "PUT",
                                              .target = target,
                                              .headers = {{"x-amz-rename-source", source}}},
                                  .timeout_ns = timeout_ns};
    unsigned status = perform(io, round, &operation);
    record(round, call, status);
    return status;
}

/* Each patch has attributes of its own. */
static unsigned run_patch(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                          struct meta_call *call)
{
    char name[NAME_BYTES / 2];
    AUTO_VALUE(bytes) attributes = {.max = META_ATTRIBUTES_BYTES_MAX};
    char label[16];
    snprintf(label, sizeof label, "%u", call->call.value.label);
    if (attributes_add(&attributes, "x-amz-meta-label", slice_of_text(label)) != S3_OK)
        die(call->round->world, "cannot encode the label", label);
    enum err err = meta_object_attributes_put(
        io, meta, bucket_id, name_object(call->round, call->call.key, name),
        &(struct write_conditions){0}, bytes_slice(&attributes));
    return err == OK ? 200 : err == ERR_NOT_FOUND ? 404 : err == ERR_OUTCOME_UNKNOWN ? 500 : 503;
}

/* A split is recorded before it happens. */
static bool is_in_one_range(struct io *io, struct meta_client *meta, struct key_position prefix)
{
    AUTO(range_directory) directory = NULL;
    bool is_whole = meta_ranges_list(io, meta, &directory) == OK;
    for (uint32_t i = 0; is_whole && i < directory->count; i++) {
        const struct range_entry *entry = &directory->entries[i];
        struct key_position end =
            key_bound_position(entry->pending_child != 0 ? &entry->pending_at : &entry->range.end);
        struct key_position start = key_bound_position(&entry->range.start);
        is_whole =
            !(start.bucket_id == prefix.bucket_id && slice_starts_with(start.key, prefix.key)) &&
            !(end.bucket_id == prefix.bucket_id && slice_starts_with(end.key, prefix.key));
    }
    return is_whole;
}

static unsigned run_list_all(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                             struct meta_call *call)
{
    char name[NAME_BYTES / 2];
    AUTO(list_page) page = NULL;
    struct list_query query = {.bucket_id = bucket_id,
                               .prefix = name_in_tree(call->round, "", name, sizeof name),
                               .max = HISTORY_KEYS};
    if (meta_object_list(io, meta, &query, &page) != OK)
        return 503;
    for (uint32_t i = 0; i < page->count; i++) {
        const uint8_t *file = page->entries[i].key.data + query.prefix.bytes;
        call->call.sizes[file[0] - 'a' + HISTORY_DIRECTORIES * (file[2] - 'x')] =
            (uint32_t)page->entries[i].bytes;
    }
    /* Across ranges it is no snapshot, but it shows each key as it was at some time of the call. */
    if (!is_in_one_range(io, meta, (struct key_position){bucket_id, query.prefix})) {
        call->call.kind = CALL_LIST;
        call->call.value.bytes = call->call.sizes[call->call.key];
    }
    return 200;
}

/* This kind of listing completes no rename between ranges. */
static unsigned run_list_stored(struct io *io, struct meta_client *meta, uint64_t bucket_id,
                                struct meta_call *call)
{
    char name[NAME_BYTES / 2];
    AUTO(list_page) page = NULL;
    bool skipped = false;
    struct list_query query = {
        .bucket_id = bucket_id, .prefix = name_object(call->round, call->call.key, name), .max = 1};
    if (meta_version_list_available(io, meta, &query, &skipped, &page) != OK || skipped)
        return 503;
    call->call.value.bytes = page->count > 0 ? (uint32_t)page->entries[0].bytes : 0;
    return 200;
}

static bool list_stored(struct io *io, struct round *round, unsigned key)
{
    return call_meta(io, (struct meta_call){round, .run = run_list_stored,
                                            .call = {.kind = CALL_LIST, .key = key}}) == 200;
}

static void list_all(struct io *io, struct round *round, unsigned key)
{
    (void)call_meta(io, (struct meta_call){round, .run = run_list_all,
                                           .call = {.kind = CALL_LIST_ALL, .key = key}});
}

static void patch(struct io *io, struct round *round, unsigned key)
{
    struct call call = {.kind = CALL_PATCH, .key = key, .value.label = ++round->label_count};
    (void)call_meta(io, (struct meta_call){round, .run = run_patch, call});
}

static bool seems_empty(const struct round *round, unsigned directory)
{
    return round->sizes[directory] == 0 && round->sizes[directory + HISTORY_DIRECTORIES] == 0;
}

/* Usually one that can succeed. If it `is_abandoned`, that happens at any of its steps. */
static void rename_directory(struct io *io, struct round *round, bool is_abandoned)
{
    struct world *world = round->world;
    struct call call = {.kind = CALL_RENAME_DIRECTORY};
    assert(round->has_directories);
    for (unsigned i = 0;
         i < 6 && (seems_empty(round, call.source) || !seems_empty(round, call.key)); i++) {
        call.source = (unsigned)draw(world, HISTORY_DIRECTORIES);
        call.key = (call.source + 1 + (unsigned)draw(world, 2)) % HISTORY_DIRECTORIES;
    }
    uint64_t began_ns = sim_now_ns(world->sim);
    uint64_t timeout_ns = is_abandoned ? 1 + draw(world, 1 + round->rename_ns) : 0;
    unsigned status =
        round->is_spread || draw(world, 4) == 0
            ? rename_at_gateway(io, round, call, timeout_ns)
            : call_meta(io, (struct meta_call){round, .run = run_rename, call, timeout_ns});
    if (status != 200)
        return;
    if (!is_abandoned)
        round->rename_ns = (sim_now_ns(world->sim) - began_ns) % RENAME_NS_MAX;
    for (unsigned file = 0; file < HISTORY_KEYS; file += HISTORY_DIRECTORIES) {
        round->sizes[file + call.key] = round->sizes[file + call.source];
        round->sizes[file + call.source] = 0;
    }
}

static void delete_directory(struct io *io, struct round *round, unsigned directory)
{
    struct call call = {.kind = CALL_DELETE_DIRECTORY, .key = directory};
    uint64_t timeout_ns = draw(round->world, 2) ? 1 + draw(round->world, 1 + round->rename_ns) : 0;
    if (call_meta(io, (struct meta_call){round, .run = run_deletion, call, timeout_ns}) == 200)
        round->sizes[directory] = round->sizes[directory + HISTORY_DIRECTORIES] = 0;
}

/* --- rounds --- */

static void race(struct io *io, void *argument)
{
    struct round *round = argument;
    struct world *world = round->world;
    for (uint64_t steps = 1 + draw(world, STEPS_PER_BURST); steps > 0; steps--) {
        (void)io_sleep_until(io, io_now_ns(io) +
                                     draw(world, 1 + round->rename_ns)); /* never canceled here */
        unsigned key = (unsigned)draw(world, key_count(round));
        uint64_t choice = draw(world, round->has_directories ? 50 : 20);
        if (round->sizes[key] == 0 && choice >= 10 && choice < 20 && draw(world, 4) > 0)
            choice = 5;
        /* Directories can be renamed only while one of them stays empty. */
        if (round->has_directories && choice >= 5 && choice < 10 &&
            seems_empty(round, key % HISTORY_DIRECTORIES) && draw(world, 4) > 0)
            choice = 0;
        if (round->sizes[key] > 0 && draw(world, 10) == 0)
            patch(io, round, key);
        else if (choice >= 42 && round->is_spread)
            (void)list(io, round, key);
        else if (choice >= 42)
            list_all(io, round, key);
        else if (choice >= 26)
            rename_directory(io, round, choice >= 36);
        else if (choice >= 24)
            delete_directory(io, round, key % HISTORY_DIRECTORIES);
        else if (choice < 5 || choice >= 20)
            (void)(draw(world, 4) == 0 ? list : get)(io, round, key);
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

/* A rename that begins after the request is simply excluded, so some must be under way by then. */
static void take_snapshot(struct io *io, void *argument)
{
    struct round *round = argument;
    uint64_t delay_ns = draw(round->world, 2 * round->rename_ns + 10 * IO_NS_PER_MS);
    (void)io_sleep_until(io, io_now_ns(io) + delay_ns); /* never canceled here */
    struct taken_snapshot *snapshot = snapshots_take(io, round->world, RENAMES_BUCKET);
    if (snapshot != NULL)
        round->snapshots[round->snapshot_count++] = snapshot;
}

static void run_bursts(struct io *io, struct round *round)
{
    struct world *world = round->world;
    (void)name_object(round, 1 + (unsigned)draw(world, key_count(round) - 1), world->raced_key);
    if (round->has_directories) {
        write_key(io, round, CALL_PUT, 0);
        write_key(io, round, CALL_PUT, HISTORY_DIRECTORIES);
    }
    for (unsigned i = 0; i < BURSTS && round->unknown_count < UNKNOWN_CALLS_MAX; i++) {
        struct fiber_group racers;
        fiber_group_init(&racers);
        bool takes =
            world->snapshots != NULL && round->snapshot_count < SNAPSHOTS_MAX && draw(world, 3) > 0;
        if (takes && fiber_group_spawn(io, &racers, take_snapshot, round) != OK)
            die(world, "no fiber", "");
        for (unsigned j = 0; j < RACERS; j++) {
            if (fiber_group_spawn(io, &racers, race, round) != OK)
                die(round->world, "no fiber", "");
        }
        fiber_group_wait(io, &racers);
        (void)io_sleep_ms(io, draw(round->world, 2000)); /* some objects get packed */
    }
}

static void read_all(struct io *io, struct round *round,
                     bool (*read)(struct io *io, struct round *round, unsigned key))
{
    for (unsigned key = 0, attempts = 0; key < key_count(round); attempts++) {
        if (attempts == READ_ATTEMPTS)
            die(round->world, "a key cannot be read in", RENAMES_BUCKET);
        if (read(io, round, key))
            key++;
        else
            (void)io_sleep_ms(io, 200); /* never canceled here */
    }
}

/* P10: a snapshot that has both names of a rename, or neither, fits nowhere in the history. */
static void read_snapshots(struct io *io, struct round *round)
{
    for (unsigned i = 0; i < round->snapshot_count; i++) {
        struct call call = snapshot_as_call(round->snapshots[i]);
        for (unsigned key = 0; key < key_count(round); key++) {
            char name[NAME_BYTES / 2];
            (void)name_object(round, key, name);
            call.values[key] = snapshots_read_key(io, round->world, round->snapshots[i], name);
        }
        round->history.calls[round->history.count++] = call;
        round->snapshots[i]->is_in_use = false;
    }
}

static void check(struct io *io, struct round *round)
{
    read_snapshots(io, round);
    read_all(io, round, get);
    if (history_is_linearizable(&round->history))
        return;
    fprintf(stderr, "round %u:\n", round->number);
    history_print(&round->history, stderr);
    die(round->world, "a history is not linearizable in", RENAMES_BUCKET);
}

/* In a healthy cluster, renames are completed although no request names the source any more. */
static void abandon_and_list(struct io *io, struct world *world, unsigned number)
{
    struct round *rounds = mem_alloc_array(LISTED_ROUNDS, sizeof *rounds);
    for (unsigned i = 0; i < LISTED_ROUNDS; i++) {
        rounds[i] = (struct round){.world = world, .number = number + i, .is_spread = true};
        write_key(io, &rounds[i], CALL_PUT, 0);
        (void)abandon(io, &rounds[i], new_rename(&rounds[i], 0));
    }
    (void)io_sleep_ms(io, FINISH_S * 1000); /* never canceled here */
    for (unsigned i = 0; i < LISTED_ROUNDS; i++) {
        read_all(io, &rounds[i], list_stored);
        check(io, &rounds[i]);
    }
    mem_free(rounds);
}

void renames_client_fiber(struct io *io, void *argument)
{
    struct world *world = argument;
    struct round *round = mem_new(struct round);
    unsigned number = 0;
    uint64_t rename_ns[3] = {0};
    request_insist(io, world, &(struct request){.method = "PUT", .target = "/" RENAMES_BUCKET});
    for (; !world->clients_end; number++) {
        uint64_t kind = draw(world, 3);
        *round = (struct round){.world = world,
                                .number = number,
                                .has_directories = kind > 0,
                                .is_spread = kind != 1,
                                .rename_ns = rename_ns[kind]};
        run_bursts(io, round);
        rename_ns[kind] = round->rename_ns;
        check(io, round);
        client_await_work(io, world);
    }
    mem_free(round);
    abandon_and_list(io, world, number);
    world->clients_running--;
}
