/* See sim_transitions.h. Each round uses keys and rules of its own. A request that fails ends the
 * round without further claims, since it may still take effect later. */
#include "sim_transitions.h"

#include "base/mem.h"

#include <assert.h>
#include <stdio.h>

enum {
    ROUNDS = 3,
    CLAIMS_MAX = 3 * ROUNDS,
    KEY_BYTES = 32,
    POLL_MS = 4,
    PASS_MS_MAX = 5000,
};

enum race { RACE_OVERWRITE, RACE_DELETE, RACE_RETAG, RACE_DELETE_RULES, RACE_COUNT };

struct claim {
    char key[KEY_BYTES];
    struct content content; /* seed 0: the key is deleted */
    bool is_cold;
};

struct client {
    struct world *world;
    struct claim claims[CLAIMS_MAX];
    unsigned claim_count;
};

struct call {
    struct host *host;
    struct request request;
    unsigned status;
    struct bytes body;
};

static void call_deinit(struct call *call)
{
    bytes_deinit(&call->body);
}

static void perform(struct io *io, void *argument)
{
    struct call *call = argument;
    struct host *host = call->host;
    struct requester requester = {.sim = host->world->sim,
                                  .node = host_acquire_node(io, host),
                                  .is_timed = host->world->is_timed,
                                  .encrypts = host->world->encrypts,
                                  .verbose = host->world->verbose};
    struct memory_exchange memory;
    if (requester.node == NULL)
        return;
    (void)io_set_deadline(io, io_now_ns(io) + 20 * IO_NS_PER_S);
    unsigned status = 0;
    request_perform(io, &requester, &call->request, &memory, &status);
    bool is_cut_off = strcmp(call->request.method, "GET") == 0 && status == 200 &&
                      memory.exchange.content_bytes != memory.answer_bytes;
    call->status = is_cut_off ? 0 : status;
    call->body = (struct bytes){.max = REQUEST_ANSWER_BYTES_MAX};
    bytes_append(&call->body, bytes_slice(&memory.answer));
    memory_exchange_deinit(&memory);
    host_release_node(io, host);
}

static bool run(struct io *io, struct client *client, struct call *call)
{
    call->host = some_host(client->world);
    io_call(io, sim_machine_io(call->host->machine, 0), perform, call);
    /* A fault can cut a request short; any other 400 would end every round without a claim. */
    AUTO_STRING error = slice_to_text(slice_first(bytes_slice(&call->body), 200));
    if (call->status == 400 && strstr(error, "RequestTimeout") == NULL &&
        strstr(error, "IncompleteBody") == NULL)
        die(client->world, "a valid request was refused", call->request.target);
    return call->status / 100 == 2;
}

static bool succeeds(struct io *io, struct client *client, struct request request)
{
    AUTO_VALUE(call) call = {.request = request};
    return run(io, client, &call);
}

/* The text after the first `tag` of the response, which has one. The caller frees it. */
static char *text_after(const struct call *call, const char *tag)
{
    AUTO_STRING body = slice_to_text(bytes_slice(&call->body));
    const char *at = strstr(body, tag);
    assert(at != NULL);
    at += strlen(tag);
    return slice_to_text(slice_of(at, strcspn(at, "<")));
}

/* Write new content to claim->key, in one request or as an upload of one part. */
static bool write_object(struct io *io, struct client *client, struct claim *claim,
                         const char *tags)
{
    struct world *world = client->world;
    claim->content =
        (struct content){.seed = ++world->next_seed, .bytes = 1 + (uint32_t)draw(world, 60000)};
    claim->is_cold = false;
    AUTO_VALUE(bytes) data = {.max = claim->content.bytes + 8};
    body_fill_distinct(bytes_extend(&data, data.max), claim->content.bytes, claim->content.seed);
    struct request put = {.method = "PUT",
                          .target = claim->key,
                          .body = slice_of(data.data, claim->content.bytes),
                          .headers = {{"x-amz-tagging", tags}}};
    if (draw(world, 2) == 0)
        return succeeds(io, client, put);

    AUTO_STRING uploads = mem_format("%s?uploads", claim->key);
    AUTO_VALUE(call)
    create = {.request = {.method = "POST", .target = uploads, .headers = {put.headers[0]}}};
    if (!run(io, client, &create))
        return false;
    AUTO_STRING id = text_after(&create, "<UploadId>");
    AUTO_STRING upload = mem_format("%s?uploadId=%s", claim->key, id);
    AUTO_STRING first = mem_format("%s&partNumber=1", upload);
    AUTO_VALUE(call) parts = {.request = {.method = "GET", .target = upload}};
    if (!succeeds(io, client,
                  (struct request){.method = "PUT", .target = first, .body = put.body}) ||
        !run(io, client, &parts))
        return false;
    AUTO_STRING etag = text_after(&parts, "<ETag>");
    AUTO_STRING list =
        mem_format("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s"
                   "</ETag></Part></CompleteMultipartUpload>",
                   etag);
    return succeeds(
        io, client,
        (struct request){.method = "POST", .target = upload, .body = slice_of_text(list)});
}

static bool put_rules(struct io *io, struct client *client, unsigned round)
{
    AUTO_STRING rules =
        mem_format("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><And>"
                   "<Prefix>%u/</Prefix><Tag><Key>cool</Key><Value>yes</Value></Tag>"
                   "<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter><Transition>"
                   "<Date>1971-01-01T00:00:00Z</Date><StorageClass>GLACIER</StorageClass>"
                   "</Transition></Rule></LifecycleConfiguration>",
                   round);
    return succeeds(io, client,
                    (struct request){.method = "PUT",
                                     .target = "/cooling?lifecycle",
                                     .body = slice_of_text(rules)});
}

static bool observe_class(struct io *io, struct client *client, struct claim *claim)
{
    AUTO_STRING target = mem_format("%s?attributes", claim->key);
    AUTO_VALUE(call)
    call = {.request = {.method = "GET",
                        .target = target,
                        .headers = {{"x-amz-object-attributes", "StorageClass"}}}};
    if (!run(io, client, &call))
        return false;
    AUTO_STRING name = text_after(&call, "<StorageClass>");
    claim->is_cold = strcmp(name, "GLACIER") == 0;
    return true;
}

static bool wait_until_cold(struct io *io, struct client *client, struct claim *claim)
{
    for (unsigned ms = 0; ms < PASS_MS_MAX && observe_class(io, client, claim); ms += POLL_MS) {
        if (claim->is_cold)
            return true;
        (void)io_sleep_ms(io, POLL_MS); /* never canceled here */
    }
    return false;
}

/* Makes `target` what must hold from now on. */
static bool intervene(struct io *io, struct client *client, struct claim *target)
{
    AUTO_STRING tagging = mem_format("%s?tagging", target->key);
    struct request request = {.method = "DELETE", .target = "/cooling?lifecycle"};
    switch ((enum race)draw(client->world, RACE_COUNT)) {
    case RACE_OVERWRITE:
        return write_object(io, client, target, NULL);
    case RACE_DELETE:
        request.target = target->key;
        target->content.seed = 0;
        return succeeds(io, client, request);
    case RACE_RETAG:
        request.target = tagging;
        break;
    case RACE_DELETE_RULES:
    case RACE_COUNT:
        break;
    }
    return succeeds(io, client, request) && observe_class(io, client, target);
}

static void run_round(struct io *io, struct client *client, unsigned round)
{
    struct claim decoy = {0};
    struct claim target = {0};
    snprintf(decoy.key, sizeof decoy.key, "/cooling/%u/decoy", round);
    snprintf(target.key, sizeof target.key, "/cooling/%u/target", round);
    if (!write_object(io, client, &decoy, "cool=yes") ||
        !write_object(io, client, &target, "cool=yes"))
        return;
    struct claim copy = decoy;
    snprintf(copy.key, sizeof copy.key, "/cooling/copy-%u", round);
    if (succeeds(io, client,
                 (struct request){.method = "PUT",
                                  .target = copy.key,
                                  .headers = {{"x-amz-copy-source", decoy.key}}}))
        client->claims[client->claim_count++] = copy;
    if (!put_rules(io, client, round) || !wait_until_cold(io, client, &decoy))
        return;
    client->claims[client->claim_count++] = decoy;
    if (intervene(io, client, &target))
        client->claims[client->claim_count++] = target;
}

/* False: no host could respond. */
static bool check_claim(struct io *io, struct client *client, const struct claim *claim)
{
    AUTO_VALUE(call) call = {.request = {.method = "GET", .target = claim->key}};
    if (!run(io, client, &call) && call.status != 404)
        return false;
    if ((call.status == 404) != (claim->content.seed == 0))
        die(client->world, "a transition lost an object or undid a deletion", claim->key);
    if (call.status == 404)
        return true;
    AUTO_VALUE(bytes) data = {.max = claim->content.bytes + 8};
    body_fill_distinct(bytes_extend(&data, data.max), claim->content.bytes, claim->content.seed);
    if (!slice_equal(bytes_slice(&call.body), slice_of(data.data, claim->content.bytes)))
        die(client->world, "a transition changed the bytes of an object", claim->key);
    struct claim now = *claim;
    if (!observe_class(io, client, &now))
        return false;
    if (now.is_cold != claim->is_cold)
        die(client->world, "an object changed its class although no rule says so", claim->key);
    return true;
}

void transition_client_fiber(struct io *io, void *argument)
{
    struct client client = {.world = argument};
    for (unsigned round = 0; round < ROUNDS; round++) {
        /* It may exist already; if it does not exist afterwards, the round ends. */
        (void)succeeds(io, &client, (struct request){.method = "PUT", .target = "/cooling"});
        run_round(io, &client, round);
        (void)io_sleep_ms(io, PASS_MS_MAX); /* the pass ends; never canceled here */
    }
    uint64_t until_ns = io_now_ns(io) + 120 * IO_NS_PER_S;
    for (unsigned i = 0; i < client.claim_count; i++) {
        while (!check_claim(io, &client, &client.claims[i])) {
            if (io_now_ns(io) > until_ns)
                die(client.world, "cannot read an object after a transition", client.claims[i].key);
            (void)io_sleep_ms(io, 50); /* never canceled here */
        }
        client.world->verified++;
    }
    client.world->clients_running--;
}
