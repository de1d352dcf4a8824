/* See network.h. */
#include "network.h"

#include "base/encode.h"
#include "base/log.h"
#include "base/mem.h"
#include "run.h"
#include "site.h"

#include <stdio.h>

enum {
    MESSAGE_BYTES_MAX = 32 << 20,
    LATENCY_MS_MAX = 40,
    DUPLICATE_DELAY_MS_MAX = 20000,
    POLL_MS_MAX = 100,
};

/* Shared by its sender, which can give up or crash at any time, and its courier. */
struct message {
    unsigned references;
    struct sim_site *to;
    bool https;
    char *method, *target;
    struct bytes head, body;

    uint64_t delay_ms;
    size_t cut_at; /* of the body; SIZE_MAX: it arrives whole */
    bool is_duplicated;

    bool has_ended;
    unsigned status;                           /* 0: no response */
    struct bytes response_head, response_body; /* names and values end in NUL */
};

static void message_unref(struct message *message)
{
    if (message == NULL || --message->references > 0)
        return;
    mem_free(message->method);
    mem_free(message->target);
    bytes_deinit(&message->head);
    bytes_deinit(&message->body);
    bytes_deinit(&message->response_head);
    bytes_deinit(&message->response_body);
    mem_free(message);
}

static void append_field(struct bytes *head, struct slice name, struct slice value)
{
    bytes_append(head, name);
    bytes_append_byte(head, 0);
    bytes_append(head, value);
    bytes_append_byte(head, 0);
}

static void visit_fields(const struct bytes *head, http_header_fn *visit, void *context)
{
    for (struct slice rest = bytes_slice(head); rest.bytes > 0;) {
        const char *name = (const char *)slice_take_field(&rest, 0).data;
        visit(context, name, (const char *)slice_take_field(&rest, 0).data);
    }
}

/* --- the receiving side --- */

static void add_header(void *memory, const char *name, const char *value)
{
    memory_exchange_header(memory, name, slice_of_text(value));
}

static void keep_response(struct message *message, const struct memory_exchange *memory)
{
    struct slice name, value;
    for (size_t at = 0; exchange_next_header(&memory->exchange, &at, &name, &value);)
        append_field(&message->response_head, name, value);
    bytes_append(&message->response_body, bytes_slice(&memory->answer));
    message->status = memory->exchange.status;
}

static enum err deliver(struct io *io, struct host *host, void *argument)
{
    struct message *message = argument;
    struct memory_exchange memory;
    AUTO_VALUE(s3_failure) failure = {0};
    memory_exchange_init(&memory, message->method, slice_of_text(message->target),
                         bytes_slice(&message->body), MESSAGE_BYTES_MAX);
    visit_fields(&message->head, add_header, &memory);
    if (memory_exchange_ready(&memory, &failure) != S3_OK)
        run_fail(host->site->run, "the head of %s %s is invalid", message->method, message->target);
    memory.abort_at = message->cut_at;
    memory.read_bytes_max = 512 + run_draw(host->site->run, 200000);
    memory.exchange.head.tls = message->https;
    memory.exchange.request_id = run_draw(host->site->run, UINT32_MAX);
    memory.exchange.started_ns = io_now_ns(io);
    if (!site_serve(io, node_site(host->node), &memory.exchange))
        gateway_serve(io, node_gateway(host->node), &memory.exchange);
    log_info("network: %s %s %zu%s -> %u %.*s", message->method, message->target,
             message->body.bytes, message->has_ended ? " again" : "", memory.exchange.status,
             SLICE_PRINT(slice_first(bytes_slice(&memory.answer), 300)));
    if (!message->has_ended && memory.exchange.responded && !memory.client_gone && !io_canceled(io))
        keep_response(message, &memory);
    memory_exchange_deinit(&memory);
    return OK;
}

static void courier_fiber(struct io *io, void *argument)
{
    struct message *message = argument;
    struct run *run = message->to->run;
    run_sleep(io, message->delay_ms);
    (void)host_call(io, site_ready_host(message->to), deliver, message); /* it has no status */
    message->has_ended = true;
    if (message->is_duplicated) {
        bool is_kept = run_draw(run, 2) == 0;
        run_sleep(io, is_kept ? 0 : run_draw(run, DUPLICATE_DELAY_MS_MAX));
        while (is_kept && run->network.keeps_duplicates)
            run_sleep(io, 1000 + run_draw(run, 1000));
        run->totals[TOTAL_DUPLICATES] +=
            host_call(io, site_ready_host(message->to), deliver, message) == OK;
    }
    message_unref(message);
    run->network.courier_count--;
}

/* --- the sending side --- */

struct channel {
    struct http_channel base;
    struct sim_site *from;
    char *address;
    bool https;
    struct message *last; /* or NULL */
};
static_assert(offsetof(struct channel, base) == 0);

static enum err compose(struct io *io, struct channel *channel, const struct http_call *call)
{
    struct message *message = mem_new(struct message);
    *message = (struct message){.references = 1,
                                .to = site_peer(channel->from),
                                .https = channel->https,
                                .method = mem_format("%s", call->method),
                                .target = mem_format("%s", call->target),
                                .head.max = MESSAGE_BYTES_MAX,
                                .body.max = MESSAGE_BYTES_MAX,
                                .cut_at = SIZE_MAX,
                                .response_head.max = MESSAGE_BYTES_MAX,
                                .response_body.max = MESSAGE_BYTES_MAX};
    message_unref(channel->last);
    channel->last = message;
    bytes_append(&message->body, call->body);
    while (call->upload != NULL && message->body.bytes < call->upload->bytes) {
        struct slice piece;
        TRY(call->upload->next(io, call->upload->context, &piece));
        bytes_append(&message->body, piece);
    }
    AUTO_STRING length = mem_format("%zu", message->body.bytes);
    append_field(&message->head, SLICE_LITERAL("host"), slice_of_text(channel->address));
    if (message->body.bytes > 0 || strcmp(call->method, "PUT") == 0)
        append_field(&message->head, SLICE_LITERAL("content-length"), slice_of_text(length));
    for (struct slice lines = call->headers; lines.bytes > 0;) {
        struct slice line = slice_take_field(&lines, '\n');
        line.bytes--;
        struct slice name = slice_take_field(&line, ':');
        append_field(&message->head, name, slice_trim(line));
    }
    return OK;
}

/* A change has a length, a descriptor of that length, and perhaps data. */
static void count(struct network *network, const struct message *message)
{
    if (strcmp(message->method, "PUT") != 0 ||
        strstr(message->target, "?shale-replication") == NULL)
        return;
    network->change_count++;
    network->data_bytes += message->body.bytes - sizeof(uint32_t) - load_u32(message->body.data);
}

/* Returns whether the response is lost. */
static bool mistreat(struct run *run, struct message *message)
{
    message->is_duplicated = strcmp(message->method, "GET") != 0 && run_draw(run, 3) == 0;
    switch (run_draw(run, 8)) {
    case 0:
        message->cut_at =
            message->body.bytes > 0 ? run_draw(run, (unsigned)message->body.bytes) : SIZE_MAX;
        run->totals[TOTAL_CUT_BODIES] += message->body.bytes > 0;
        return message->body.bytes > 0; /* the sender notices, while the target may wait for more */
    case 1:
        return true;
    case 2:
    case 3:
        message->delay_ms = run_draw(run, 2000);
        return false;
    default: /* the rest of the draw */
        return false;
    }
}

static enum err pause_before_deadline(struct io *io, unsigned *ms)
{
    if (io_now_ns(io) >= io_deadline(io))
        return ERR_TIMEOUT;
    *ms += *ms < POLL_MS_MAX ? 1 + *ms / 2 : 0;
    return io_sleep_ms(io, *ms);
}

/* Most connections are reset when the route changes. The others last until their deadline. */
static enum err hang(struct io *io, const struct channel *channel, enum route_state state)
{
    struct run *run = channel->from->run;
    bool lasts = run_draw(run, 16) == 0;
    for (unsigned ms = POLL_MS_MAX; lasts || run->network.routes[channel->from->number] == state;)
        TRY(pause_before_deadline(io, &ms));
    return ERR_CLOSED;
}

static enum err call(struct io *io, struct http_channel *base, const struct http_call *request,
                     struct http_result *out_result)
{
    struct channel *channel = CONTAINER_OF(base, struct channel, base);
    struct run *run = channel->from->run;
    TRY(compose(io, channel, request));
    struct message *message = channel->last;
    count(&run->network, message);
    unsigned rate = run->network.bytes_per_ms;
    TRY(io_sleep_ms(io, 1 + (rate != 0 ? message->body.bytes / rate : 0)));
    enum route_state state = run->network.routes[channel->from->number];
    if (state == ROUTE_DOWN || state == ROUTE_HUNG)
        return state == ROUTE_DOWN ? ERR_CLOSED : hang(io, channel, state);
    message->delay_ms = run_draw(run, LATENCY_MS_MAX);
    bool is_lost = state == ROUTE_DEAF || (state == ROUTE_LOSSY && mistreat(run, message));
    message->references++;
    run->network.courier_count++;
    run->totals[TOTAL_LOST_RESPONSES] += is_lost;
    enum err err = sim_spawn(run->outside, 0, courier_fiber, message);
    assert(err == OK);
    if (is_lost) /* the request may arrive after its sender has given up */
        return state == ROUTE_DEAF ? hang(io, channel, state) : ERR_CLOSED;
    for (unsigned ms = 5; !message->has_ended;)
        TRY(pause_before_deadline(io, &ms));
    if (message->status == 0)
        return ERR_CLOSED;
    if (request->response_body != NULL)
        bytes_append(request->response_body, bytes_slice(&message->response_body));
    *out_result = (struct http_result){message->status, message->response_body.bytes};
    return OK;
}

static const char *failure(const struct http_channel *base)
{
    (void)base;
    return "the simulated connection has failed";
}

static void each_header(const struct http_channel *base, http_header_fn *visit, void *context)
{
    const struct message *last = ((const struct channel *)base)->last;
    if (last != NULL)
        visit_fields(&last->response_head, visit, context);
}

struct header_search {
    struct slice name, value;
};

static void match_header(void *context, const char *name, const char *value)
{
    struct header_search *search = context;
    if (slice_equal_nocase(search->name, slice_of_text(name)))
        search->value = slice_of_text(value);
}

static struct slice header(const struct http_channel *base, const char *name)
{
    struct header_search search = {.name = slice_of_text(name)};
    each_header(base, match_header, &search);
    return search.value;
}

static void close_channel(struct http_channel *base)
{
    struct channel *channel = CONTAINER_OF(base, struct channel, base);
    message_unref(channel->last);
    mem_free(channel->address);
    mem_free(channel);
}

static struct http_channel *open_channel(void *site, const struct http_client_options *options)
{
    struct channel *channel = mem_new(struct channel);
    *channel = (struct channel){.base = {call, failure, header, each_header, close_channel},
                                .from = site,
                                .address = mem_format("%s", options->address),
                                .https = options->https};
    return &channel->base;
}

struct http_transport network_transport(struct sim_site *site)
{
    return (struct http_transport){.open = open_channel, .context = site};
}

void network_set_route(struct sim_site *from, enum route_state state)
{
    static const char *const names[ROUTE_STATES] = {"open", "down", "hung", "deaf", "lossy"};
    log_info("fault: the route from %s is %s", from->name, names[state]);
    from->run->network.routes[from->number] = state;
}

void network_set_routes(struct run *run, enum route_state state)
{
    for (unsigned i = 0; i < SITES; i++)
        network_set_route(&run->sites[i], state);
}

void network_drain(struct io *io, struct run *run)
{
    run->network.keeps_duplicates = false;
    while (run->network.courier_count > 0)
        run_sleep(io, POLL_MS_MAX);
}
