/* What the metadata of three hosts say to each other, on the simulator's network. The groups are
 * stand-ins, linked in the place of those of meta/. */
#include "base/encode.h"
#include "base/mem.h"
#include "cluster/metadata_peers.h"
#include "runtime/sim.h"
#include "runtime/sync.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

enum { HOSTS = 3, HOME = 0, LONG_BYTES = 300 << 10, FLOOD = 20000, POOL_BYTES = 64 << 20 };
static const char *const names[HOSTS] = {"a", "b", "c"};

/* --- a group that remembers --- */

struct meta_group {
    struct io *home;
    unsigned message_count;
    uint32_t last_message; /* the number that it begins with */
    size_t last_bytes;
    unsigned serving;
    bool in_order;
    bool slow;
};

struct io *meta_group_reactor_for(struct io *io, struct slice input)
{
    (void)input;
    return io_reactor(io, 0);
}

void meta_group_receive(struct meta_group *group, struct slice message)
{
    assert_true(message.bytes >= 4);
    uint32_t number = load_u32(message.data);
    group->in_order = group->in_order && number > group->last_message;
    group->last_message = number;
    group->last_bytes = message.bytes;
    group->message_count++;
}

/* Answers with the question, twice when that is short. */
enum err meta_group_serve(struct io *io, struct meta_group *group, struct slice request,
                          struct bytes *out_reply)
{
    assert_ptr_equal(io, group->home);
    if (request.bytes == 0)
        return ERR_INVALID;
    group->serving++;
    enum err result = group->slow ? io_sleep_ms(io, 500) : OK;
    group->serving--;
    bytes_append(out_reply, request);
    if (request.bytes < 100)
        bytes_append(out_reply, request);
    return result;
}

/* --- hosts --- */

struct host {
    uint64_t node_id;
    struct sim_machine *machine;
    const struct members *members;
    struct connections *connections;
    struct metadata_peers *peers;
    struct meta_peers seam;
    struct meta_group group;
    bool on, ending, ended;
};

struct world {
    struct sim *sim;
    struct members members;
    struct host hosts[HOSTS];
};

/* Who shows a number is let in as that host; 0 is a stranger that may look around. */
static enum err judge(struct io *io, void *context, struct rpc_identity *peer,
                      struct bytes *out_reason)
{
    (void)io, (void)context, (void)out_reason;
    peer->id = peer->hello.data[0];
    return OK;
}

static void be_host(struct io *io, void *argument)
{
    struct host *host = argument;
    uint8_t hello = (uint8_t)host->node_id;
    struct buf_pool *pool = buf_pool_new(POOL_BYTES);
    struct metrics *metrics = metrics_new();
    struct rpc_options options = {
        .listen = ":9100", .hello = slice_of(&hello, 1), .judge = judge, .pool = pool};
    struct rpc *rpc = NULL;
    assert_int_equal(rpc_new(io, &options, &rpc), OK);
    assert_int_equal(connections_new(io, rpc, metrics, &host->connections), OK);
    host->peers = metadata_peers_new(io, rpc, host->connections);
    host->seam = metadata_peers_seam(host->peers, host->node_id);
    host->group = (struct meta_group){.home = io, .in_order = true};
    host->seam.attach(io, host->seam.context, &host->group);
    connections_follow(io, host->connections, host->members, host->node_id);
    (void)io_set_deadline(io, UINT64_MAX);
    host->on = true;
    while (!host->ending)
        assert_int_equal(io_sleep_ms(io, 5), OK);
    host->seam.attach(io, host->seam.context, NULL);
    rpc_stop(io, rpc);
    connections_free(io, host->connections);
    rpc_free(io, rpc);
    metadata_peers_free(host->peers);
    metrics_free(metrics);
    buf_pool_free(pool);
    host->ended = true;
}

static bool is_connected(void *context)
{
    const struct world *world = context;
    struct host_state states[CLUSTER_HOSTS_MAX];
    for (unsigned i = 0; i < HOSTS; i++) {
        uint32_t here = 0;
        if (!world->hosts[i].on)
            return false;
        for (uint32_t j = connections_show(world->hosts[i].connections, states); j > 0; j--)
            here += states[j - 1].here;
        if (here < HOSTS - 1)
            return false;
    }
    return true;
}

static void run_until(struct world *world, bool (*done)(void *context), void *context)
{
    assert_true(sim_run(world->sim, done, context, sim_now_ns(world->sim) + 60 * IO_NS_PER_S));
}

static struct world *world_new(uint64_t seed)
{
    struct world *world = mem_new(struct world);
    world->sim = sim_new(&(struct sim_options){.seed = seed});
    for (unsigned i = 0; i < HOSTS; i++) {
        struct member member = {.node_id = i + 1};
        (void)snprintf(member.address, sizeof member.address, "%s:9100", names[i]);
        world->members.of[world->members.count++] = member;
        struct host *host = &world->hosts[i];
        *host = (struct host){.node_id = i + 1, .members = &world->members};
        host->machine = sim_machine_new(world->sim, 2);
        sim_machine_set_names(host->machine, names[i]);
    }
    for (unsigned i = 0; i < HOSTS; i++)
        assert_int_equal(sim_spawn(world->hosts[i].machine, HOME, be_host, &world->hosts[i]), OK);
    run_until(world, is_connected, world);
    return world;
}

static bool is_off(void *context)
{
    const struct world *world = context;
    return world->hosts[0].ended && world->hosts[1].ended && world->hosts[2].ended;
}

static void world_free(struct world *world)
{
    for (unsigned i = 0; i < HOSTS; i++)
        world->hosts[i].ending = true;
    run_until(world, is_off, world);
    sim_free(world->sim);
    mem_free(world);
}

/* --- messages --- */

struct messages {
    struct host *from;
    struct host *to;
    uint32_t count;
    size_t bytes;
    uint32_t expected;
};

static void send_messages(struct io *io, void *argument)
{
    (void)io;
    const struct messages *messages = argument;
    uint8_t *message = mem_alloc(messages->bytes);
    for (uint32_t i = 1; i <= messages->count; i++) {
        store_u32(message, i);
        messages->from->seam.send(io, messages->from->seam.context, messages->to->node_id,
                                  slice_of(message, messages->bytes));
    }
    mem_free(message);
}

static bool have_come(void *context)
{
    const struct messages *messages = context;
    return messages->to->group.message_count >= messages->expected;
}

static void messages_arrive_in_their_order(void **state)
{
    (void)state;
    static const size_t lengths[] = {4, RPC_HEAD_BYTES_MAX, RPC_HEAD_BYTES_MAX + 1, LONG_BYTES};
    struct world *world = world_new(1);
    for (unsigned i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        struct host *to = &world->hosts[1 + i % 2];
        to->group = (struct meta_group){.home = to->group.home, .in_order = true};
        struct messages messages = {&world->hosts[0], to, 10, lengths[i], 10};
        assert_int_equal(sim_spawn(messages.from->machine, HOME, send_messages, &messages), OK);
        run_until(world, have_come, &messages);
        assert_int_equal(to->group.last_bytes, lengths[i]);
        assert_true(to->group.in_order);
    }
    world_free(world);
}

static void what_is_too_much_is_dropped(void **state)
{
    (void)state;
    struct world *world = world_new(2);
    struct host *to = &world->hosts[1];
    struct messages messages = {&world->hosts[0], to, FLOOD, 4096, 1};
    assert_int_equal(sim_spawn(messages.from->machine, HOME, send_messages, &messages), OK);
    messages.expected = FLOOD;
    assert_false(
        sim_run(world->sim, have_come, &messages, sim_now_ns(world->sim) + 60 * IO_NS_PER_S));
    assert_true(to->group.message_count > 0);
    assert_true(to->group.in_order);
    to->group.last_message = 0; /* what comes later gets through */
    messages = (struct messages){&world->hosts[0], to, 1, 8, to->group.message_count + 1};
    assert_int_equal(sim_spawn(messages.from->machine, HOME, send_messages, &messages), OK);
    run_until(world, have_come, &messages);
    world_free(world);
}

/* --- questions --- */

struct question {
    struct host *host;
    uint64_t to_host;
    size_t bytes;
    uint64_t patience_ns;
    size_t reply_bytes;
    enum err result;
    bool done;
};

static void ask(struct io *io, void *argument)
{
    struct question *question = argument;
    AUTO_VALUE(bytes) text = {.max = META_REQUEST_BYTES_MAX};
    AUTO_VALUE(bytes) reply = {.max = META_REQUEST_BYTES_MAX};
    if (question->bytes > 0)
        memset(bytes_extend(&text, question->bytes), 7, question->bytes);
    if (question->patience_ns != 0)
        (void)io_set_deadline(io, io_now_ns(io) + question->patience_ns);
    const struct meta_peers *seam = &question->host->seam;
    question->result = seam->call(io, seam->context, question->to_host, bytes_slice(&text), &reply);
    question->reply_bytes = reply.bytes;
    question->done = true;
}

static bool is_answered(void *context)
{
    const struct question *question = context;
    return question->done;
}

static struct question ask_and_wait(struct world *world, struct question question)
{
    assert_int_equal(sim_spawn(question.host->machine, HOME, ask, &question), OK);
    run_until(world, is_answered, &question);
    return question;
}

static void questions_are_answered_or_say_why_not(void **state)
{
    (void)state;
    static const struct {
        uint64_t to_host;
        size_t bytes, reply_bytes;
        enum err result;
    } cases[] = {
        {2, 1, 2, OK},
        {3, RPC_HEAD_BYTES_MAX, RPC_HEAD_BYTES_MAX, OK},
        {2, META_REQUEST_BYTES_MAX, META_REQUEST_BYTES_MAX, OK},
        {2, 0, 0, ERR_INVALID},  /* as that group says */
        {1, 1, 0, ERR_CLOSED},   /* itself */
        {999, 1, 0, ERR_CLOSED}, /* nobody's */
    };
    struct world *world = world_new(3);
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct question question = {
            .host = &world->hosts[0], .to_host = cases[i].to_host, .bytes = cases[i].bytes};
        question = ask_and_wait(world, question);
        assert_int_equal(question.result, cases[i].result);
        assert_int_equal(question.reply_bytes, cases[i].reply_bytes);
    }
    world_free(world);
}

static void nobody_waits_longer_than_the_deadline(void **state)
{
    (void)state;
    struct world *world = world_new(4);
    world->hosts[1].group.slow = true;
    uint64_t before_ns = sim_now_ns(world->sim);
    struct question question = {
        .host = &world->hosts[0], .to_host = 2, .bytes = 1, .patience_ns = 100 * IO_NS_PER_MS};
    assert_int_equal(ask_and_wait(world, question).result, ERR_TIMEOUT);
    assert_true(sim_now_ns(world->sim) < before_ns + 200 * IO_NS_PER_MS);
    world_free(world);
}

/* --- groups that come and go --- */

struct departure {
    struct host *host;
    unsigned serving_after;
    bool done;
};

static void leave(struct io *io, void *argument)
{
    struct departure *departure = argument;
    struct host *host = departure->host;
    while (host->group.serving == 0)
        assert_int_equal(io_sleep_ms(io, 1), OK);
    host->seam.attach(io, host->seam.context, NULL);
    departure->serving_after = host->group.serving;
    departure->done = true;
}

static void a_group_leaves_when_its_answers_left(void **state)
{
    (void)state;
    struct world *world = world_new(5);
    struct departure departure = {.host = &world->hosts[1], .serving_after = 1};
    world->hosts[1].group.slow = true;
    assert_int_equal(sim_spawn(departure.host->machine, HOME, leave, &departure), OK);
    struct question question = {.host = &world->hosts[0], .to_host = 2, .bytes = 1};
    assert_int_equal(ask_and_wait(world, question).result, OK);
    assert_true(departure.done);
    assert_int_equal(departure.serving_after, 0);
    assert_int_equal(ask_and_wait(world, question).result, ERR_CLOSED);
    world_free(world);
}

static bool is_on(void *context)
{
    const struct host *host = context;
    return host->on;
}

static bool has_ended(void *context)
{
    const struct host *host = context;
    return host->ended;
}

static void strangers_are_not_heard(void **state)
{
    (void)state;
    struct world *world = world_new(6);
    struct sim_machine *machine = sim_machine_new(world->sim, 2);
    sim_machine_set_names(machine, "d");
    struct host stranger = {.machine = machine, .members = &world->members};
    assert_int_equal(sim_spawn(machine, HOME, be_host, &stranger), OK);
    run_until(world, is_on, &stranger);
    struct question question = {.host = &stranger, .to_host = 2, .bytes = 1};
    assert_int_equal(ask_and_wait(world, question).result, ERR_MISMATCH);
    struct messages messages = {&stranger, &world->hosts[1], 5, 8, 1};
    assert_int_equal(sim_spawn(machine, HOME, send_messages, &messages), OK);
    assert_false(
        sim_run(world->sim, have_come, &messages, sim_now_ns(world->sim) + 2 * IO_NS_PER_S));
    stranger.ending = true;
    run_until(world, has_ended, &stranger);
    world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_arrive_in_their_order),
        cmocka_unit_test(what_is_too_much_is_dropped),
        cmocka_unit_test(questions_are_answered_or_say_why_not),
        cmocka_unit_test(nobody_waits_longer_than_the_deadline),
        cmocka_unit_test(a_group_leaves_when_its_answers_left),
        cmocka_unit_test(strangers_are_not_heard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
