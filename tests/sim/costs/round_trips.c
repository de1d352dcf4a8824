/* The round trips that requests on metadata wait for, through a follower. A proposal needs two:
 * one to the leader, and one from there to a majority. */
#include "cost.h"
#include "stories.h"

#include "base/mem.h"

#include <stdio.h>

enum { UPLOADS = 6, DELETED_KEYS = 1000, TEXT_BYTES = 160 };

struct s3_call {
    struct request request;
    const char *element; /* of the response, whose text goes to `text` */
    char text[TEXT_BYTES];
};

static enum err perform(struct io *io, struct host *host, void *argument)
{
    struct s3_call *call = argument;
    struct requester requester = {
        .sim = host->world->sim, .node = host->node, .at_once = true, .signs_body = true};
    struct memory_exchange memory;
    unsigned status = 0;
    request_perform(io, &requester, &call->request, &memory, &status);
    bytes_append_byte(&memory.answer, 0);
    const char *response = (const char *)memory.answer.data;
    CHECK(host->world, status / 100 == 2 && strstr(response, "<Error>") == NULL);
    if (call->element != NULL) {
        const char *text = strstr(response, call->element);
        CHECK(host->world, text != NULL);
        text += strlen(call->element);
        snprintf(call->text, sizeof call->text, "%.*s", (int)strcspn(text, "<"), text);
    }
    memory_exchange_deinit(&memory);
    return OK;
}

static void send_call(struct host *host, void *call)
{
    CHECK(host->world, on(host, perform, call) == OK);
}

/* The count varies by a fraction with the moment of the request. */
static void expect_round_trips(const struct host *host, const char *what, double count,
                               unsigned limit)
{
    expect_at_most(host->world, what, count, limit + 0.2);
    CHECK(host->world, count > 0.8);
}

static void expect_request(struct host *host, const char *what, struct request request,
                           unsigned limit)
{
    struct s3_call call = {.request = request};
    pass_time(host->world, 3 * SECOND_NS); /* a quiet host has no bucket lease */
    expect_round_trips(host, what, count_round_trips(host, send_call, &call), limit);
}

void small_requests_take_few_round_trips(struct world *world)
{
    static const uint8_t zeros[4096];
    struct host *host = voting_follower(world);
    struct request request = {
        .method = "PUT", .target = "/bucket/key", .body = slice_of(zeros, sizeof zeros)};
    expect_request(host, "PUT", request, 3);
    expect_request(host, "GET", (struct request){.method = "GET", .target = "/bucket/key"}, 2);
    expect_request(host, "LIST", (struct request){.method = "GET", .target = "/bucket?list-type=2"},
                   3);
    struct request copy = {.method = "PUT", .target = "/bucket/copy"};
    copy.headers[0].name = "x-amz-copy-source";
    copy.headers[0].value = "/bucket/key";
    expect_request(host, "CopyObject", copy, 4);
    expect_request(host, "DELETE", (struct request){.method = "DELETE", .target = "/bucket/key"},
                   3);
}

/* count_round_trips runs each step once for each of them. */
struct uploads {
    char ids[UPLOADS][TEXT_BYTES];
    unsigned next;
};

static void create_upload(struct host *host, void *argument)
{
    struct uploads *uploads = argument;
    struct s3_call call = {.request = {.method = "POST", .target = "/bucket/key?uploads="},
                           .element = "<UploadId>"};
    send_call(host, &call);
    memcpy(uploads->ids[uploads->next++ % UPLOADS], call.text, sizeof call.text);
}

static void upload_part(struct host *host, void *argument)
{
    struct uploads *uploads = argument;
    AUTO_STRING target =
        mem_format("/bucket/key?partNumber=1&uploadId=%s", uploads->ids[uploads->next++ % UPLOADS]);
    struct s3_call call = {
        .request = {.method = "PUT", .target = target, .body = SLICE_LITERAL("a")}};
    send_call(host, &call);
}

static void complete_upload(struct host *host, void *argument)
{
    struct uploads *uploads = argument;
    AUTO_STRING target =
        mem_format("/bucket/key?uploadId=%s", uploads->ids[uploads->next++ % UPLOADS]);
    struct slice body = SLICE_LITERAL("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
                                      "<ETag>0cc175b9c0f1b6a831c399e269772661</ETag>"
                                      "</Part></CompleteMultipartUpload>");
    struct s3_call call = {.request = {.method = "POST", .target = target, .body = body}};
    send_call(host, &call);
}

void multipart_requests_take_few_round_trips(struct world *world)
{
    struct host *host = voting_follower(world);
    struct uploads uploads = {0};
    expect_round_trips(host, "create", count_round_trips(host, create_upload, &uploads), 3);
    expect_round_trips(host, "part", count_round_trips(host, upload_part, &uploads), 8);
    expect_round_trips(host, "complete", count_round_trips(host, complete_upload, &uploads), 5);
}

void deleting_1000_keys_takes_ten_round_trips(struct world *world)
{
    struct host *host = voting_follower(world);
    AUTO_VALUE(bytes) body = {.max = 1 << 20};
    char target[OBJECT_TARGET_BYTES];
    bytes_append_text(&body, "<Delete>");
    for (uint32_t i = 0; i < DELETED_KEYS; i++) {
        object_target(target, i);
        bytes_append_format(&body, "<Object><Key>%s</Key></Object>", target + strlen("/bucket/"));
    }
    bytes_append_text(&body, "</Delete>");
    struct request request = {
        .method = "POST", .target = "/bucket?delete=", .body = bytes_slice(&body)};
    for (uint32_t ranges = 1; ranges <= 4; ranges *= 4) {
        send_requests(host, (struct requests){"PUT", 0, DELETED_KEYS, SMALL, 32});
        split_evenly(host, ranges);
        expect_request(host, "DeleteObjects", request, 10);
        for (uint32_t i = 0; i < DELETED_KEYS; i++) {
            object_target(target, i);
            CHECK(world, lacks(host, target));
        }
    }
}
